"""The data of an application that no backup holds. It is computed on request, from the store alone."""

from pydantic import Field

from iarnet.data.backups.backup_plan import list_covered_volumes
from iarnet.data.backups.inventory import DataInstance, load_data_instances
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.models.app import App
from iarnet.models.backup import BackupPart
from iarnet.models.base import AppName, Value
from iarnet.store.base import Store


class MissingBackup(Value):
    """The volumes of an application or a resource that are in no usable backup."""

    name: AppName
    is_resource: bool
    volumes: tuple[str, ...] = Field(examples=[["web/uploads"]])
    is_scheduled: bool = Field(description="Whether it has a schedule, which has not run or has failed so far.")


async def list_missing_backups(store: Store, catalog: ResourceCatalog, app: str) -> list[MissingBackup]:
    """Return the data without a backup, of an application and of its bound resources. Raises `NotFound`.

    Previews and model servers are not listed, because their data is disposable. Nor are external resources, whose
    backups IARNet cannot know.
    """
    await store.apps.get(app)
    environment = await store.environments.find(app)
    own = [] if environment and environment.preview else [app]
    found = []
    for name in (
        *own,
        *(each.resource for each in await store.resource_bindings.list_bindings(app) if not each.model),
    ):
        resource = await store.resources.find(name)
        if resource and (resource.kind != "template" or resource.preview or resource.type not in catalog.types):
            continue
        if resource and resource.is_model_server:
            continue
        if not (holders := [each for each in await load_data_instances(store, catalog, name) if each.keys]):
            continue
        parts = await _list_usable_parts(store, await store.apps.get(name))
        saved = {part.volume for part in parts} | {key for each in holders for key in _list_dumped(each, parts)}
        if volumes := tuple(sorted({key for each in holders for key in each.keys} - saved)):
            is_scheduled = any(each.enabled for each in await store.backup_policies.list_schedules(app=name))
            found.append(
                MissingBackup(name=name, is_resource=bool(resource), volumes=volumes, is_scheduled=is_scheduled)
            )
    return found


async def _list_usable_parts(store: Store, app: App) -> list[BackupPart]:
    """Return the consistent parts. A backup from before the application existed counts once it is restored."""
    restored = {
        each.backup_id
        for each in await store.backups.list_restores(app=app.name)
        if each.status == "succeeded"
        and not each.verify_only
        and (each.finished_at or each.created_at) >= app.created_at
    }
    return [
        part
        for backup in await store.backups.list_backups(frozenset({app.project}), app=app.name)
        if backup.status in ("succeeded", "partial")
        and (backup.id in restored or (backup.created_at >= app.created_at and backup.cause != "restore"))
        for part in backup.parts
        if part.is_consistent
    ]


def _list_dumped(holder: DataInstance, parts: list[BackupPart]) -> tuple[str, ...]:
    has_dump = any(part.component == holder.dump_component and not part.volume for part in parts)
    return list_covered_volumes(holder, holder.commands.paths) if has_dump and holder.commands else ()
