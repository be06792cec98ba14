"""The resources that a restored application is bound to."""

from dataclasses import dataclass, field, replace
from datetime import datetime

from iarnet.data.backups.plans import build_model_server_error
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.data.resources.creation import build_resource, create_resource
from iarnet.data.resources.external import apply_url, require_allowed_host, require_resource_url, store_password
from iarnet.data.resources.members import fit_to_machines
from iarnet.errors import ConfirmationRequired, Conflict, InvalidInput, NotFound
from iarnet.models.backup import Backup, Restore, RestoreRequest
from iarnet.models.backup_manifest import BackupManifest, BoundResource
from iarnet.models.hashing import compute_hash
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.resource_url import FILE_TYPE
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Store

_MAX_NAME_LENGTH = 40


def map_resource_names(manifest: BackupManifest, app: str) -> dict[str, str]:
    """Return the name here of each bound resource. A copy gets its own, `APP-NAME`, of each that IARNet runs."""

    def rename(name: str) -> str:
        joined = f"{app}-{name}"
        return joined if len(joined) <= _MAX_NAME_LENGTH else f"{joined[:33]}-{compute_hash(joined)[:6]}"

    is_copy = app != manifest.backup.app
    return {n: rename(n) if is_copy and each.kind == "template" else n for n, each in manifest.resources.items()}


@dataclass(frozen=True, kw_only=True)
class ResourceRecreator:
    """Stores the bound resources that `project` lacks. One that it has keeps its data, which may be newer."""

    store: Store
    secrets: SecretStore
    catalog: ResourceCatalog
    request: RestoreRequest
    restore: Restore
    project: str
    notes: list[str] = field(default_factory=list)

    async def prepare(self, name: str, bound: BoundResource) -> RestoreRequest | None:
        """Make sure that a resource is stored, and return the restore that it needs first, if any.

        Raises:
            Conflict: The name has another type, or data that the restore would replace.
            NotFound: It cannot be created from the backup.
        """
        projects = frozenset({self.project})
        existing = next((r for r in await self.store.resources.list_resources(projects) if r.name == name), None)
        if existing and existing.type != bound.type:
            message = f"The backup needs a resource {name} of the type {bound.type}, but that is a {existing.type}."
            raise Conflict(message, where=name, hint="Restore it under a new name, with --as.")
        has_run = any(each.name == name and each.revision for each in await self.store.apps.list(projects))
        if existing and (has_run or existing.kind != "template"):
            command = f" Restore it with `iarnet backups restore {bound.backup_id} --as {name}`."
            self.notes.append(
                f"{name} exists, and is bound with its current data.{command if bound.backup_id else ''}"
            )
            return None
        self.request.require_allowed("resource.create")
        if bound.url:
            await self._register(name, bound)
            return None
        backup = next((b for b in await self.store.backups.list_backups(projects) if b.id == bound.backup_id), None)
        if not (backup and backup.resource):
            hint = (
                f"Restore {name} from another backup in `iarnet backups ls --refresh`, or create it. Then try again."
            )
            raise NotFound(f"The backup has no data of the bound resource {name}.", where=name, hint=hint)
        backup.require_complete()
        if not existing:
            await create_resource_like(
                self.store, self.catalog, backup, name, actor=self.restore.actor, now=self.restore.created_at
            )
        return self.request.model_copy(update={"app": name, "backup_id": backup.id, "components": ()})

    async def _register(self, name: str, bound: BoundResource) -> None:
        url = replace(require_resource_url(bound.url), password=bound.password)
        if url.type == FILE_TYPE:
            raise InvalidInput(f"{name} is a file of the node.", where=name, hint="Use another backup.")
        allows_local = "node.attach_resources" not in self.request.denied_actions
        await require_allowed_host(url, allows_local=allows_local)
        origin = {"actor": self.restore.actor, "created_at": self.restore.created_at, "allows_local": allows_local}
        fields = {"name": name, "project": self.project, "kind": "external", "type": url.type, **origin}
        resource = apply_url(ManagedResource.model_validate(fields), url)
        await create_resource(self.store, resource)
        await store_password(self.secrets, resource, url)


async def create_resource_like(
    store: Store,
    catalog: ResourceCatalog,
    backup: Backup,
    name: str,
    *,
    actor: str,
    now: datetime,
    replace_data: bool = False,
) -> None:
    """Store a resource with the type and the settings of a backup's origin. A restore then deploys it.

    With too few machines for its members, it gets one replica, so that the data can be recovered anywhere.

    Raises:
        InvalidInput: The type is unknown, holds no data or is that of a model server.
        ConfirmationRequired: The name has the volumes of a deleted resource, and `replace_data` is not set.
    """
    assert backup.resource, "the caller has checked the origin"
    origin = backup.resource
    if origin.type in catalog.types and catalog.types[origin.type].engine:
        raise build_model_server_error(backup.app)
    resource = build_resource(
        catalog, name, origin.type, origin.settings, project=backup.project, actor=actor, now=now
    )
    if resource.kind != "template":
        raise InvalidInput(f"The type {origin.type} holds no data.", where=backup.id, hint="Use another backup.")
    if not await store.volumes.list(name):  # retained volumes need their members
        resource = await fit_to_machines(store, catalog.get_type_of(resource), resource)
    try:
        await create_resource(store, resource, reuse_data=replace_data)
    except ConfirmationRequired as error:
        hint = f"To back it up and replace it, run `iarnet backups restore {backup.id} --as {name} --yes`."
        raise ConfirmationRequired(error.message, where=name, hint=hint) from error
