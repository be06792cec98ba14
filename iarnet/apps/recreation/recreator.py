"""Recording a missing application or resource from a manifest, so that a restore can fill and start it."""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import aclosing, suppress
from dataclasses import dataclass
from pathlib import Path

from iarnet.apps.prepare.revisions import RevisionResolver
from iarnet.apps.recreation.adaptation import (
    build_predecessor,
    lift_constraints,
    omit_borrowed_domains,
    pause_triggers,
    rename_secrets,
)
from iarnet.apps.recreation.resources import ResourceRecreator, map_resource_names
from iarnet.apps.recreation.secrets import add_secrets, map_credential_scopes, map_secret_names
from iarnet.data.backups.manifests import list_job_versions, read_manifest
from iarnet.data.backups.restic import ResticRepository
from iarnet.data.backups.targets import BackupTargets
from iarnet.data.configuration.writer import ConfigurationWriter, list_required_actions
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.data.resources.creation import build_deploy_request
from iarnet.errors import NotFound
from iarnet.models.app import AppOverrides, Revision
from iarnet.models.app_configuration import AppConfiguration
from iarnet.models.backup import Backup, Restore, RestoreRequest, build_undescribed_app_error
from iarnet.models.backup_manifest import BackupManifest, RevisionInputs
from iarnet.models.source import GitSource
from iarnet.models.volume import build_volume_key
from iarnet.planning.privileges import require_approved_privileges
from iarnet.runtime import fault_injection
from iarnet.secrets.base import SecretStore, credential_secret_name, webhook_secret_name
from iarnet.sources.base import CommitArchiving
from iarnet.sources.local_urls import reads_node_files
from iarnet.store.base import Store

# The other sections cannot be set for a resource.
_RESOURCE_SECTIONS = ("firewall_rules", "alert_rules", "service_configs", "exposed_services", "backup_schedule")


async def needs_recreation(store: Store, backup: Backup, app: str) -> bool:
    """Return whether a restore first creates `app` from the manifest. A resource's copy has only its settings."""
    if not backup.manifest or any(each.name == app for each in await store.apps.list()):
        return False
    is_resource = await store.resources.find(app) is not None
    return is_resource and app == backup.app if backup.resource else not is_resource


@dataclass(frozen=True, kw_only=True)
class AppRecreator:
    """The steps that precede the restore of a missing application. Each can be repeated under its lock.

    A manifest's revision is built again from its source and overrides, with the checks of a deployment.

    Attributes:
        shared_directory: The setting `git.shared_directory`.
        watch_certificate: Starts issuing the certificate of a host.
    """

    store: Store
    secrets: SecretStore
    sources: CommitArchiving
    targets: BackupTargets
    catalog: ResourceCatalog
    revisions: RevisionResolver
    shared_directory: Path | None
    watch_certificate: Callable[[str], Awaitable[None]]

    async def prepare_resources(self, request: RestoreRequest, restore: Restore) -> list[RestoreRequest]:
        """Store the bound resources that are missing, and return their restores. Raises as `recreate`."""
        if (backup := await self.store.backups.get(request.backup_id)).resource:
            return []
        manifest = await read_manifest(await self.targets.open_for_reading(backup), backup.manifest, backup.id)
        self._check_app(request, manifest)
        recreator = ResourceRecreator(
            store=self.store,
            secrets=self.secrets,
            catalog=self.catalog,
            request=request,
            restore=restore,
            project=backup.project,
        )
        names = map_resource_names(manifest, request.app)
        found = [await recreator.prepare(names[name], bound) for name, bound in manifest.resources.items()]
        await self._add_notes(restore, recreator.notes)
        return [*filter(None, found)]

    async def recreate(self, request: RestoreRequest, restore: Restore) -> None:
        """Store the configuration and the secrets, and for an application, its source and a stopped revision.

        After an error, none of them remains.

        Raises:
            Forbidden: The caller could not set the same through the API.
            IarnetError: The manifest cannot be read, or a deployment would be refused.
        """
        await self._discard_unfinished(restore)
        if any(each.name == restore.app for each in await self.store.apps.list()):
            return
        backup = await self.store.backups.get(request.backup_id)
        repository = await self.targets.open_for_reading(backup)
        manifest = await read_manifest(repository, backup.manifest, backup.id)
        apps = map_resource_names(manifest, request.app) | {manifest.backup.app: request.app}
        names = await map_secret_names(self.store, self.secrets, manifest, project=backup.project, apps=apps)
        if manifest.secrets:
            request.require_allowed("secret.write")
        writer = ConfigurationWriter(
            store=self.store,
            catalog=self.catalog,
            app=request.app,
            project=backup.project,
            actor=restore.actor,
            now=restore.created_at,
            allows_wildcards="node.add_wildcard_domains" not in request.denied_actions,
        )
        stored = names | {webhook_secret_name(manifest.backup.app): webhook_secret_name(request.app)}
        values = {stored[name]: value for name, value in manifest.secrets.items() if name in stored}
        async with add_secrets(self.secrets, values, map_credential_scopes(manifest, names), writer.notes):
            try:
                if backup.resource:
                    configuration, revision = await self._create_resource(request, manifest, writer), None
                else:
                    configuration, inputs = _rename(*self._check_app(request, manifest), names, apps)
                    await writer.create(configuration)
                    await self._import_source(request.app, configuration.source, inputs, repository)
                    revision = await self._save_revision(
                        request, inputs, writer.notes, is_copy=request.app != backup.app
                    )
                    writer.notes.extend(_describe_missing_data(request, backup, revision))
                await self._complete(restore, writer, _retarget(configuration, manifest, backup), revision)
            except BaseException:
                await self._discard_unfinished(restore)
                raise

    async def _discard_unfinished(self, restore: Restore) -> None:
        """Delete what an attempt of this restore has recorded, unless it has reached its last step."""
        with suppress(NotFound):
            app = await self.store.apps.get(restore.app)
            if app.status == "idle" and app.created_at >= restore.created_at:
                await self.store.apps.delete(app.name)
                await self.sources.delete_app_sources(app.name)

    def _check_app(
        self, request: RestoreRequest, manifest: BackupManifest
    ) -> tuple[AppConfiguration, RevisionInputs]:
        configuration, inputs = manifest.configuration, manifest.revision
        if not (configuration and inputs) or configuration.source.declaration:
            raise build_undescribed_app_error(manifest.backup, request.app)
        request.require_allowed("app.create", "app.deploy", *sorted(list_required_actions(configuration)))
        if reads_node_files(configuration.source.url, self.shared_directory):
            request.require_allowed("node.read_files")
        return configuration, inputs

    async def _create_resource(
        self, request: RestoreRequest, manifest: BackupManifest, writer: ConfigurationWriter
    ) -> AppConfiguration:
        resource = await self.store.resources.get(request.app)
        sections = {key: value for key, value in manifest.configuration or () if key in _RESOURCE_SECTIONS}
        source = build_deploy_request(self.catalog.get_type_of(resource), resource).git
        configuration = AppConfiguration.model_validate({"source": source, **sections})
        request.require_allowed(*sorted(list_required_actions(configuration)))
        await writer.create(configuration)
        return configuration

    async def _import_source(
        self, app: str, git: GitSource, inputs: RevisionInputs, repository: ResticRepository
    ) -> None:
        saved = inputs.source.git
        if git.is_upload:  # a later upload that was not running is not in the backup
            await self.store.apps.set_git(app, git := git.model_copy(update={"ref": saved.ref}))
        elif saved.is_upload:
            git = GitSource(url=saved.url, ref=saved.ref)
        git = git.model_copy(update={"subdir": saved.subdir})
        now = (await self.store.apps.get(app)).created_at
        source = inputs.source.model_copy(update={"app": app, "git": git, "fetched_at": now})
        if inputs.archive:
            async with aclosing(repository.read(inputs.archive)) as archive:
                await self.sources.import_commit(source, archive)
        upstream = await self.sources.fetch(app, git, source.edit.base if source.edit else source.commit)
        await self.store.revisions.save_source(upstream)
        if source.edit:
            await self.store.revisions.append_edit(source, upstream.commit)

    async def _save_revision(
        self, request: RestoreRequest, inputs: RevisionInputs, notes: list[str], *, is_copy: bool
    ) -> Revision:
        store, app = self.store, await self.store.apps.get(request.app)
        predecessor = build_predecessor(app.name, inputs)
        revision = await self.revisions.rebuild(app, predecessor, inputs.overrides)
        if lifted := await lift_constraints(store, revision, is_copy=is_copy):
            await store.apps.set_overrides(app.name, _with_values(app.settings, lifted))
            revision = await self.revisions.rebuild(app, predecessor, _with_values(inputs.overrides, lifted))
        if "app.add_capabilities" in request.denied_actions:
            require_approved_privileges(revision, ())
        notes += [
            f"{key} is now `{value}`, because the earlier one is not available." for key, value in lifted.items()
        ]
        notes += [f"{name} was on an earlier commit, and now has {revision.commit[:12]}." for name in inputs.outdated]
        await store.revisions.save(revision)
        for job in (c for c in revision.components if (s := inputs.components.get(c.name)) and s.is_superseded):
            for version in (*list_job_versions(revision, job), "newer"):
                await store.apps.record_job(app.name, job.name, version, is_complete=True)
        return revision

    async def _complete(
        self,
        restore: Restore,
        writer: ConfigurationWriter,
        configuration: AppConfiguration,
        revision: Revision | None,
    ) -> None:
        app = await self.store.apps.get(restore.app)
        configuration, paused = pause_triggers(app.name, configuration, revision.components if revision else ())
        configuration, omitted = await omit_borrowed_domains(self.store, app.name, configuration)
        await writer.complete(configuration, revision)
        for domain in await self.store.domains.list(app.name):
            if domain.certificate != "none":
                await self.watch_certificate(domain.host)
        await self._add_notes(restore, (*writer.notes, *omitted, *paused))
        if revision:
            await self.store.apps.set_revision(app.name, revision.number, app.epoch, revision.commit)
        fault_injection.crash_if_fault_armed("backup.recreated")
        await self.store.apps.set_status(app.name, "stopped")

    async def _add_notes(self, restore: Restore, notes: Sequence[str]) -> None:
        await self.store.backups.update_restore(restore.id, lambda stored: stored.with_notes(notes))


def _rename(
    configuration: AppConfiguration, inputs: RevisionInputs, secrets: Mapping[str, str], apps: Mapping[str, str]
) -> tuple[AppConfiguration, RevisionInputs]:
    """Return both with the names that their secrets and resources have here."""
    source = configuration.source
    credential = source.credential and secrets[credential_secret_name(source.credential)]
    update = {
        "source": source.model_copy(update={"credential": credential}),
        "overrides": rename_secrets(configuration.overrides, secrets),
        "bindings": tuple(
            b if b.model else b.model_copy(update={"resource": apps[b.resource]}) for b in configuration.bindings
        ),
        # A copy must not take over the resources that its original declares.
        "declared": configuration.declared if all(old == new for old, new in apps.items()) else {},
    }
    overrides = rename_secrets(inputs.overrides, secrets)
    return configuration.model_copy(update=update), inputs.model_copy(update={"overrides": overrides})


def _describe_missing_data(request: RestoreRequest, backup: Backup, revision: Revision) -> list[str]:
    restored = {part.volume or part.component for part in request.select_parts(backup).values()}
    mounts = [
        (c.name, build_volume_key(c.name, v)) for c in revision.components for v in c.volumes if not v.read_only
    ]
    missing = {key for _, key in mounts} - {key for name, key in mounts if restored & {name, key}}
    return [f"The volume {key} gets no data from this backup." for key in sorted(missing)]


def _retarget(configuration: AppConfiguration, manifest: BackupManifest, backup: Backup) -> AppConfiguration:
    """Return the configuration with the name that the backup's target has on this node."""
    schedule = configuration.backup_schedule
    if not schedule or schedule.target != manifest.backup.target:
        return configuration
    return configuration.model_copy(update={"backup_schedule": schedule.model_copy(update={"target": backup.target})})


def _with_values(overrides: AppOverrides, values: Mapping[str, str]) -> AppOverrides:
    return overrides.model_copy(update={"values": {**overrides.values, **values}})
