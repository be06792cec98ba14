"""The fence that keeps instances off volumes that a restore has partly overwritten (decision 0189).

It is part of the restore's record, so it outlasts the workflow, later changes and the application's deletion.
"""

from iarnet.errors import Conflict
from iarnet.store.base import Store
from iarnet.store.named_volumes import list_incomplete


async def is_fenced(store: Store, app: str, instance: str) -> bool:
    """Return whether an instance must stay stopped, because it is paused or mounts an incomplete volume."""
    if await store.backups.is_paused(app, instance):
        return True
    incomplete = await list_incomplete(store, app)
    rows = await store.instances.list(app=app, names=[instance]) if incomplete else []
    return any(v.provider_id == row.provider_id and v.key in row.volumes for v in incomplete for row in rows)


async def describe_incomplete(store: Store, app: str) -> Conflict | None:
    """Return the error that says how to recover an application's incomplete volumes, or None if it has none."""
    if not (incomplete := await list_incomplete(store, app)):
        return None
    restore = min(incomplete.values(), key=lambda each: each.created_at)
    keys = ", ".join(sorted(each.key for each in incomplete))
    message = f"A restore has left incomplete data in {keys}, so {app} is not started on it."
    hint = f"Repeat it with `iarnet backups restore {restore.backup_id} --as {app}`."
    if restore.previous_backup_id:
        hint += f" To get the earlier data back, run `iarnet backups restore {restore.previous_backup_id}`."
    return Conflict(message, where=app, hint=hint)


async def require_complete_volumes(store: Store, app: str) -> None:
    """Raise `Conflict` if an application has incomplete volumes, or mounts a resource that has or may get some."""
    mounted = [each.resource for each in await store.resource_bindings.list_bindings(app=app) if each.mount]
    for name in (app, *mounted):
        if error := await describe_incomplete(store, name):
            raise error
    for name in mounted:
        restores = await store.backups.list_restores(app=name, is_open=True)
        if any(each.status == "running" and not each.verify_only for each in restores):
            hint = "Try again when the restore has ended."
            raise Conflict(f"{app} mounts {name}, which is being restored.", where=name, hint=hint)
