"""The backups of bound resources that belong to the backup of an application (decision 0262)."""

from iarnet.errors import Conflict
from iarnet.models.backup import Backup, BackupRequest, RestoreRequest
from iarnet.store.base import Store


async def plan_resource_backups(store: Store, backup: Backup, request: BackupRequest) -> tuple[BackupRequest, ...]:
    """Return a request for each bound resource that has volumes, unless only some components are backed up."""
    bindings = [] if request.components else await store.resource_bindings.list_bindings(backup.app)
    names = [each.resource for each in bindings if each.phase == "bound" and await store.volumes.list(each.resource)]
    return tuple(
        BackupRequest(app=name, target=backup.target, cause="binding", parent_id=backup.id) for name in names
    )


async def list_resource_backups(store: Store, backup: Backup) -> list[Backup]:
    """Return the backups of the resources that were made together with a backup."""
    if backup.resource or backup.parent_id:
        return []
    return [each for each in await store.backups.list_backups(frozenset({backup.project})) if each.belongs_to(backup)]


async def describe_kept_resources(store: Store, backup: Backup, request: RestoreRequest) -> tuple[str, ...]:
    """Say how to restore each resource that a restore in place leaves alone, because others may use it.

    Raises:
        Conflict: The restore would therefore do nothing.
    """
    notes = tuple(
        f"The resource {each.app} is restored separately, with `iarnet backups restore {each.id}`."
        for each in await list_resource_backups(store, backup)
    )
    if not backup.parts and await store.instances.list(app=request.app):
        hint = " ".join(notes) or "Use another backup."
        raise Conflict(f"Backup {backup.id} has only the data of bound resources.", where=request.app, hint=hint)
    return notes
