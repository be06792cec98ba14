"""Which holders get the parts of a backup, and where their earlier data goes (decision 0260)."""

from collections.abc import Sequence

from iarnet.data.backups.inventory import DataInstance, find_last_revision, load_data_instances
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.data.resources.changes import find_resource_app
from iarnet.data.resources.creation import build_deploy_request
from iarnet.errors import Conflict
from iarnet.models.backup import (
    Backup,
    BackupPart,
    BackupPlan,
    PartSource,
    Restore,
    RestoreRequest,
    RestoreUnit,
    StagedVolume,
)
from iarnet.models.backup_target import LOCAL_TARGET, NO_TARGET
from iarnet.models.members import count_replicas
from iarnet.models.volume import parse_image_volume_key
from iarnet.models.workflow_io import ChangeRequest
from iarnet.planning.data_location import is_volume_of
from iarnet.store.base import Store


async def plan_start(
    store: Store, catalog: ResourceCatalog, backup: Backup, request: RestoreRequest
) -> ChangeRequest | None:
    """Return the deployment that a restore needs, or None if all instances that use the data are running.

    Raises:
        NotFound: The application does not exist.
        Conflict: Its revision has no place for a part, or cannot read it.
    """
    await require_same_data_directory(store, catalog, backup, request.app)
    resource, app = await store.resources.find(request.app), await find_resource_app(store, request.app)
    if resource and not (app and app.revision):
        return build_deploy_request(catalog.get_type_of(resource), resource)
    app = app or await store.apps.get(request.app)
    revision, holders = await find_last_revision(store, app), await load_data_instances(store, catalog, app.name)
    is_running = bool(await store.instances.list(app=app.name))
    is_replicable = bool(resource and catalog.get_type_of(resource).replication)
    require_reachable_members(app.name, holders)
    for part in request.select_parts(backup).values():
        if users := [each for each in holders if _is_user(each, part) or _takes_any_copy(each, backup)]:
            is_running &= all(each.is_running or each.instance.is_complete(each.spec) for each in users)
        elif (
            revision is None
            or (is_replicable and backup.resource)
            or any(
                is_volume_of(c, part.volume) if part.volume else c.name == part.component for c in revision.components
            )
        ):
            is_running = False
        else:
            raise _no_place_error(app.name, part)
    if is_running:
        match_parts(backup, request, holders)
        return None
    number = app.revision or None
    return ChangeRequest(app=app.name, cause="start", fetch=False, revision=number, may_add_capabilities=False)


async def describe_fewer_replicas(store: Store, backup: Backup, name: str) -> list[str]:
    """Return a warning if a resource that has never run has fewer replicas than the origin of its backup."""
    resource, app = await store.resources.find(name), await find_resource_app(store, name)
    if not (resource and backup.resource) or (app and app.revision):
        return []
    if (count := count_replicas(backup.resource.settings)) <= count_replicas(resource.settings):
        return []
    command = f"iarnet resources set {name} --replicas {count}"
    return [f"{name} has fewer replicas than the original. Once there are {count} machines, run `{command}`."]


def match_parts(backup: Backup, request: RestoreRequest, holders: Sequence[DataInstance]) -> list[RestoreUnit]:
    """Match the parts of a backup with the holders that get them.

    Raises:
        Conflict: There is no place for a part. With `verify_only`, such a part is only read.
    """
    units: dict[tuple[str, str], RestoreUnit] = {}
    parts = request.select_parts(backup)
    placed = {part.component for part in parts.values() if any(_accepts(each, part) for each in holders)}
    for index, part in parts.items():
        matches = _find_matches(backup, request, part, holders)
        # The backup of a stopped component also has the volumes that only its earlier images declared.
        is_unused = not matches and parse_image_volume_key(part.volume) and part.component in placed
        if len({each.instance.provider_id for each in matches}) == 1:
            spec, provider_id = matches[0].spec, matches[0].instance.provider_id
            place = {"instance": spec.name, "provider_id": provider_id, "checks_health": matches[0].is_server}
            component = part.component if matches[0].is_replicable else spec.component
            unit = RestoreUnit.model_validate({"component": component, "parts": (), **place})
        elif request.verify_only or is_unused:
            unit = RestoreUnit(component=part.component, parts=())
        else:
            raise _no_place_error(request.app, part)
        unit = units.get((unit.component, unit.instance), unit)
        units[unit.component, unit.instance] = unit.model_copy(update={"parts": (*unit.parts, index)})
    return [*units.values()]


def require_reachable_members(app: str, holders: Sequence[DataInstance]) -> None:
    """Raise `Conflict` if a member's volume cannot be emptied. It would bring the earlier data back."""
    if lost := next((each.instance for each in holders if each.is_member and each.is_lost), None):
        raise Conflict(
            f"A restore replaces the data of all members, but {lost.component} is on {lost.provider_id}, which is "
            "unreachable.",
            where=app,
            hint="Wait until it has returned or was replaced, or create another resource and restore it with --as.",
        )


def rename_volume(part: BackupPart, holder: DataInstance) -> BackupPart:
    """Return a part with the key that its volume has in `holder`, which differs between members."""

    def get_name(key: str) -> str:
        return key.rpartition("/")[2].partition(".")[0]

    keys = (key for key in holder.keys if holder.is_replicable and get_name(key) == get_name(part.volume))
    return part.model_copy(update={"volume": next(keys, part.volume)}) if part.volume else part


async def list_safety_targets(store: Store, restore: Restore) -> tuple[str, ...]:
    """Return the targets to try for a restore's safety backup, in order."""
    if restore.safety_backup:
        return () if restore.safety_backup == NO_TARGET else (restore.safety_backup,)
    scheduled = [each.target for each in await store.backup_policies.list_schedules(app=restore.app) if each.enabled]
    return tuple(dict.fromkeys((*scheduled, LOCAL_TARGET, (await store.backups.get(restore.backup_id)).target)))


def plan_safety_backup(id: str, holders: Sequence[DataInstance], volumes: Sequence[StagedVolume]) -> BackupPlan:
    """Return the backup of the data that a restore replaces. It copies files, so it works for a broken server."""
    sources = []
    for volume in (each for each in volumes if each.earlier_data == "present"):
        users = (each.instance for each in holders if volume.key in each.instance.volumes)
        if not (instance := next((each for each in users if each.provider_id == volume.provider_id), None)):
            raise Conflict(f"The last revision does not mount {volume.key}.", where=volume.key, hint="Deploy it.")
        place = {"instance": instance.name, "provider_id": instance.provider_id}
        sources.append(PartSource(component=instance.component, volume=volume.key, **place))
    return BackupPlan(id=id, sources=tuple(sources))


async def require_same_data_directory(store: Store, catalog: ResourceCatalog, backup: Backup, app: str) -> None:
    """Refuse the files of another major version, next to which the server would start empty (decision 0180)."""
    resource = await store.resources.find(app)
    if not (resource and backup.resource and all(part.volume for part in backup.parts)):
        return
    resource_type = catalog.get_type_of(resource)
    before, now = (resource_type.get_major_version(each.settings) for each in (backup.resource, resource))
    if resource_type.upgrade == "restore" and before != now:
        message = f"Backup {backup.id} has the files of version {before}, which version {now} cannot read."
        raise Conflict(message, where=app, hint="Restore it under a new name, with --as.")


def _find_matches(
    backup: Backup, request: RestoreRequest, part: BackupPart, holders: Sequence[DataInstance]
) -> list[DataInstance]:
    """Return the holders that can take a part. Of several members, one gets it, and the others copy it from there."""
    servers = [each for each in holders if _takes_any_copy(each, backup) and each.keys]
    if not servers:
        return [each for each in holders if _accepts(each, part) and not each.is_member]
    server = min(servers, key=lambda each: (each.is_lost, not each.commands, each.spec.component))
    is_selected = not backup.has_member_files or part.component == request.select_member(backup)
    fits = rename_volume(part, server).volume in server.keys if part.volume else bool(server.commands)
    return [server] if is_selected and fits else []


def _takes_any_copy(holder: DataInstance, backup: Backup) -> bool:
    return holder.is_replicable and backup.resource is not None


def _is_user(holder: DataInstance, part: BackupPart) -> bool:
    return part.volume in holder.instance.volumes if part.volume else holder.spec.component == part.component


def _accepts(holder: DataInstance, part: BackupPart) -> bool:
    if part.volume:
        return part.volume in holder.keys
    return holder.spec.component == part.component and bool(holder.commands and holder.keys)


def _no_place_error(app: str, part: BackupPart) -> Conflict:
    dump = f"a single {part.component} of the same type, with a volume"
    missing = f"the volume {part.volume} on one provider" if part.volume else dump
    return Conflict(
        f"{app} cannot take the data of {part.component}: it does not have {missing}.",
        where=app,
        hint="Deploy a revision that has it, or select other components with --component.",
    )
