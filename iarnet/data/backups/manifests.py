"""Writing the manifest of a backup to its target, and reading it as untrusted input (decision 0262)."""

import asyncio
import tempfile
from collections.abc import AsyncIterator
from dataclasses import dataclass
from io import BytesIO
from typing import IO

from pydantic import BaseModel, ValidationError

from iarnet.data.backups.inventory import find_last_revision
from iarnet.data.backups.restic import ResticRepository
from iarnet.data.configuration.reader import read_configuration
from iarnet.errors import BackupCorrupt, BackupTooNew, IarnetError, NotFound
from iarnet.models.app import App, AppEvent, Revision
from iarnet.models.app_configuration import AppConfiguration
from iarnet.models.backup import Backup, StoredStream
from iarnet.models.backup_manifest import (
    MANIFEST_VERSION,
    BackupManifest,
    BoundResource,
    ComponentState,
    RevisionInputs,
)
from iarnet.models.component import Component
from iarnet.models.source import SourceSnapshot
from iarnet.models.variables import is_variable_secret
from iarnet.planning.completed_jobs import compute_job_version
from iarnet.planning.desired_state import build_instance_specs
from iarnet.secrets.base import SecretStore, app_secret_prefix, credential_secret_name, webhook_secret_name
from iarnet.sources.base import CommitArchiving
from iarnet.store.base import Store
from iarnet.store.secret_projects import find_secret_projects

MANIFEST_TAG, MANIFEST_PATH = "manifest", "manifest.json"

_MAX_MANIFEST_BYTES = 64 << 20
_CHUNK_BYTES = 1 << 18


class _Header(BaseModel):
    version: int


@dataclass(frozen=True, kw_only=True)
class ManifestWriter:
    """Describes backups in their targets. The caller holds the application's lock."""

    store: Store
    secrets: SecretStore
    sources: CommitArchiving

    async def write(self, backup: Backup, repository: ResticRepository) -> str:
        """Store the source, and then the manifest with the record `backup`. Return the manifest's snapshot."""
        content = (await self._describe(backup, repository)).model_dump_json().encode()
        tags = [backup.tag, f"app={backup.app}", MANIFEST_TAG]
        return (await repository.write(MANIFEST_PATH, _read_chunks(BytesIO(content)), tags)).snapshot

    async def _describe(self, backup: Backup, repository: ResticRepository) -> BackupManifest:
        try:
            app = await self.store.apps.get(backup.app)
        except NotFound:
            return BackupManifest(backup=backup)
        configuration = await read_configuration(self.store, app.name)
        revision = None if backup.resource else await self._save_revision(app, backup, repository)
        credential = find_git_credential(configuration)
        return BackupManifest(
            backup=backup,
            configuration=configuration,
            revision=revision,
            resources={name: await self._describe_resource(name, backup) for name in configuration.bound_resources},
            secrets=await self._collect_secrets(app, configuration, revision),
            credential_scope=await self.secrets.get_scope(credential) if credential else None,
        )

    async def _save_revision(self, app: App, backup: Backup, repository: ResticRepository) -> RevisionInputs | None:
        revisions, rollout = self.store.revisions, await self.store.rollouts.get_open(app.name)
        serving = await revisions.get(app.name, rollout.serving_revision) if rollout else None
        revision = serving or await find_last_revision(self.store, app)
        if not (revision and (source := await revisions.get_source(app.name, revision.commit))):
            return None
        git = source.git.model_copy(update={"subdir": revision.subdir})
        return RevisionInputs(
            number=revision.number,
            source=source.model_copy(update={"git": git}),
            archive=await self._save_source(source, backup, repository),
            overrides=revision.settings,
            components={each.name: _describe_component(app, revision, each) for each in revision.components},
            undeployed=tuple(name for name, tree in revision.skipped_components.items() if not tree),
            outdated=tuple(
                name for name, tree in revision.skipped_components.items() if tree not in ("", revision.tree)
            ),
        )

    async def _save_source(
        self, source: SourceSnapshot, backup: Backup, repository: ResticRepository
    ) -> StoredStream | None:
        with tempfile.TemporaryFile(dir=repository.work_dir) as file:
            try:
                await self.sources.export_commit(source, file)
            except IarnetError as error:  # an adopter may never have had it, and the data matters more
                message = f"backup {backup.id} lacks the source, so a restore needs its repository: {error.message}"
                event = AppEvent(
                    time=backup.created_at, app=backup.app, kind="backup.source-missing", message=message
                )
                await self.store.events.add(event)
                return None
            return await repository.write("source.tar", _read_chunks(file), [backup.tag, f"app={backup.app}"])

    async def _describe_resource(self, name: str, backup: Backup) -> BoundResource:
        resource = await self.store.resources.get(name)
        saved = (b for b in await self.store.backups.list_backups(app=name) if b.belongs_to(backup) and b.manifest)
        # The node's configuration file, and a plugin, are not the project's to copy.
        is_own = resource.kind == "external" and not resource.configured_by
        return BoundResource(
            kind=resource.kind,
            type=resource.type,
            backup_id=next((each.id for each in saved), None),
            url=resource.url if is_own else "",
            password=await self.secrets.get(resource.password_secret)
            if is_own and resource.password_secret
            else None,
        )

    async def _collect_secrets(
        self, app: App, configuration: AppConfiguration, revision: RevisionInputs | None
    ) -> dict[str, str]:
        """Return the secrets in use that belong to the project, whose administrators can read the target's key."""
        names = {
            name for name in await self.secrets.names(app_secret_prefix(app.name)) if not is_variable_secret(name)
        }
        for name in list_secret_references(configuration, revision):
            scope = await self.secrets.get_scope(name)
            if not scope or (scope.purpose == "git" and name == find_git_credential(configuration)):
                names.add(name)
        own = [
            name for name, owner in (await find_secret_projects(self.store, names)).items() if owner == app.project
        ]
        return {
            name: await self.secrets.get(name)
            for name in (*sorted(own), webhook_secret_name(app.name))
            if await self.secrets.get_version(name)
        }


def list_secret_references(configuration: AppConfiguration, revision: RevisionInputs | None) -> set[str]:
    """Return the stored names of the secrets that the overrides and the Git source name."""
    credential = find_git_credential(configuration)
    mounted = {*configuration.overrides.secrets.values(), *(revision.overrides.secrets.values() if revision else ())}
    return mounted | ({credential} if credential else set())


def find_git_credential(configuration: AppConfiguration) -> str | None:
    """Return the stored name of the Git source's credential, if it has one."""
    return configuration.source.credential and credential_secret_name(configuration.source.credential)


async def read_manifest(repository: ResticRepository, snapshot: str, id: str) -> BackupManifest:
    """Return the manifest of the backup `id`. Raises as `parse_manifest` and `ResticRepository.read`."""
    return parse_manifest(await repository.read_file(snapshot, MANIFEST_PATH, _MAX_MANIFEST_BYTES), id)


def parse_manifest(content: bytes, id: str) -> BackupManifest:
    """Validate the manifest of the backup `id`. No error repeats its content.

    Raises:
        BackupTooNew: It has a later version, or a field that this version would silently drop.
        BackupCorrupt: It is malformed, or describes another backup.
    """
    try:
        is_newer = _Header.model_validate_json(content).version > MANIFEST_VERSION
        if not is_newer and (manifest := BackupManifest.model_validate_json(content)).backup.id == id:
            return manifest
    except ValidationError as error:
        is_newer = any(each["type"] in ("extra_forbidden", "literal_error") for each in error.errors())
    if is_newer:
        hint = "Upgrade this node, then run `iarnet backups ls --refresh`."
        raise BackupTooNew(f"Backup {id} was made by a newer version of IARNet.", where=id, hint=hint)
    hint = "Use another backup, or read the data of this one with restic."
    raise BackupCorrupt(f"The manifest of backup {id} is invalid.", where=id, hint=hint)


def list_job_versions(revision: Revision, component: Component) -> list[str]:
    """Return the version of each instance of a job, and nothing for any other component."""
    specs = build_instance_specs(revision, component.model_copy(update={"ports": ()}), {}, "", 0)
    return [compute_job_version(spec) for spec in specs if spec.kind == "job"]


def _describe_component(app: App, revision: Revision, component: Component) -> ComponentState:
    history = app.completed_jobs.get(component.name)
    earlier = {*history.completed} - {history.last_started} if history else set()
    return ComponentState(
        volumes=component.volumes,
        image_volumes=component.image_volumes,
        image=component.image or "",
        digest=component.image_pin.digest if component.image_pin else "",
        is_superseded=bool(earlier and earlier.intersection(list_job_versions(revision, component))),
        kept_keys={v.name: v.value for v in component.env if v.name in revision.kept_keys.get(component.name, ())},
    )


async def _read_chunks(file: IO[bytes]) -> AsyncIterator[bytes]:
    file.seek(0)
    while chunk := await asyncio.to_thread(file.read, _CHUNK_BYTES):
        yield chunk
