"""Checks of requests, and what a backup or a restore consists of. The API and the workflows share them."""

from collections.abc import Collection, Sequence
from datetime import datetime

from iarnet.data.backups.fence import describe_incomplete
from iarnet.data.backups.inventory import DataInstance, list_users, load_data_instances
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.errors import Conflict, InvalidComponent, InvalidInput
from iarnet.models.access import Resource
from iarnet.models.backup import (
    Backup,
    BackupOptions,
    BackupPart,
    BackupPlan,
    BackupRequest,
    PartSource,
    ResourceOrigin,
    RestoreRequest,
    RestoreUnit,
    StagedVolume,
    backup_not_found_error,
    derive_record_id,
)
from iarnet.models.backup_target import LOCAL_TARGET
from iarnet.store.base import Store


async def build_backup(store: Store, request: BackupRequest, *, run_id: str, actor: str, now: datetime) -> Backup:
    """Return the record of a new backup.

    Raises:
        NotFound: The target does not exist, or neither the application nor a volume of it.
        Conflict: An instance is paused, or a restore has left incomplete data.
        InvalidInput: The name is that of a resource whose data IARNet does not hold.
    """
    resource = await store.resources.find(request.app)
    if resource and resource.kind != "template":
        hint = "Back it up with the tools of whoever runs it."
        raise InvalidInput(f"IARNet does not hold the data of {request.app}.", where=request.app, hint=hint)
    app, project = request.app, await _find_project(store, request.app)
    if request.cause != "restore":
        await _require_complete_data(store, app)
    scheduled = [each.target for each in await store.backup_policies.list_schedules(app=app) if each.enabled]
    target = request.target or next(iter(scheduled), LOCAL_TARGET)
    if target != LOCAL_TARGET:
        await store.backup_policies.get_target(project, target)
    return Backup(
        # An upgrade's run also records a restore, and the backup that precedes it has the usual ID.
        id=derive_record_id(run_id[::-1][:12] if request.cause == "upgrade" else run_id),
        app=app,
        project=project,
        resource=ResourceOrigin(type=resource.type, settings=resource.settings) if resource else None,
        target=target,
        cause=request.cause,
        actor=actor,
        run_id=run_id,
        created_at=now,
    )


def plan_backup(id: str, instances: Sequence[DataInstance], options: BackupOptions) -> BackupPlan:
    """Return one dump per component that has a dump command, and one archive per volume of the others.

    Raises:
        InvalidComponent: A requested component has no volumes.
        Conflict: The application has no volume, or a volume exists on several providers.
    """
    holders = [each for each in instances if each.keys]
    if not holders:
        hint = f"Only volumes are backed up. See `iarnet volumes ls {options.app}`."
        raise Conflict(f"{options.app} has no volume.", where=options.app, hint=hint)
    _require_components(options.components, {each.spec.component for each in holders}, options.app)
    sources: list[PartSource] = []
    covered: dict[str, str] = {}
    for each in (each for each in holders if each.spec.component in (options.components or [each.spec.component])):
        instance = each.instance
        source = PartSource(component=instance.component, instance=instance.name, provider_id=instance.provider_id)
        keys = [key for key in each.keys if key not in covered]
        for key in each.keys:
            if covered.setdefault(key, instance.provider_id) != instance.provider_id:
                hint = "Keep the component on one provider, or leave it out with --component."
                raise Conflict(f"Volume {key} exists on several providers.", where=key, hint=hint)
        is_stopped = each.is_server if options.stop is None else options.stop
        archives = [source.model_copy(update={"volume": key, "is_stopped": is_stopped}) for key in keys]
        sources += [source] if each.commands and each.is_running else archives
    stopped = {(each.provider_id, each.volume) for each in sources if each.is_stopped}
    return BackupPlan(id=id, sources=tuple(sources), paused=list_users(instances, stopped))


def plan_previous_backup(id: str, instances: Sequence[DataInstance], volumes: Sequence[StagedVolume]) -> BackupPlan:
    """Return the backup of the volumes that a restore replaces. It copies files, so it works for a broken server."""
    sources = []
    for volume in volumes:
        instance = next(
            each.instance
            for each in instances
            if volume.key in each.keys and each.instance.provider_id == volume.provider_id
        )
        place = {"instance": instance.name, "provider_id": instance.provider_id}
        sources.append(PartSource(component=instance.component, volume=volume.key, is_stopped=True, **place))
    paused = list_users(instances, {(volume.provider_id, volume.key) for volume in volumes})
    return BackupPlan(id=id, sources=tuple(sources), paused=paused)


async def check_restore(store: Store, request: RestoreRequest) -> Backup:
    """Return the backup of a request, after the checks that need no instance.

    Raises:
        NotFound: The application's project has no such backup.
        Conflict: The backup is incomplete, or running applications mount the resource.
        InvalidInput: The resource has another type, or none that holds data.
    """
    backup = await store.backups.get(request.backup_id)
    if await store.projects.find_project(Resource(kind="app", name=request.app)) != backup.project:
        raise backup_not_found_error(request.backup_id)
    backup.require_complete()
    _require_components(request.components, {part.component for part in backup.parts}, f"Backup {backup.id}")
    resource = await store.resources.find(request.app)
    if request.verify_only or resource is None:
        return backup
    if resource.kind != "template" or (backup.resource and backup.resource.type != resource.type):
        hint = "Restore it under a new name, with --as."
        raise InvalidInput(f"The backup does not fit the type of {request.app}.", where=request.app, hint=hint)
    for binding in await store.resource_bindings.list_bindings(resource=request.app):
        if binding.mount and await store.instances.list(app=binding.app):
            hint = f"Stop it with `iarnet stop {binding.app}`, and start it again after the restore."
            raise Conflict(f"{binding.app} has the files of {request.app} open.", where=binding.app, hint=hint)
    return backup


async def plan_restore(store: Store, catalog: ResourceCatalog, request: RestoreRequest) -> tuple[RestoreUnit, ...]:
    """Match the parts of a backup with the instances that get them.

    Raises:
        Conflict: The application has no place for a part. With `verify_only`, such a part is only read.
        IarnetError: As `check_restore`.
    """
    backup = await check_restore(store, request)
    await _require_same_data_directory(store, catalog, backup, request)
    instances = [each for each in await load_data_instances(store, catalog, request.app) if each.is_deployed]
    units: dict[tuple[str, str], RestoreUnit] = {}
    for index, part in enumerate(backup.parts):
        if request.components and part.component not in request.components:
            continue
        matches = [each for each in instances if _accepts(each, part)]
        if len({each.instance.provider_id for each in matches}) == 1:
            spec, provider_id = matches[0].spec, matches[0].instance.provider_id
            place = {"instance": spec.name, "provider_id": provider_id, "checks_health": matches[0].is_server}
            unit = RestoreUnit.model_validate({"component": spec.component, "parts": (), **place})
        elif request.verify_only:
            unit = RestoreUnit(component=part.component, parts=())
        elif not instances and (error := await describe_incomplete(store, request.app)):
            raise error
        else:
            raise _no_place_error(request.app, part)
        unit = units.get((unit.component, unit.instance), unit)
        units[unit.component, unit.instance] = unit.model_copy(update={"parts": (*unit.parts, index)})
    for unit in units.values():
        if len(unit.parts) > 1 and not all(backup.parts[index].volume for index in unit.parts):
            hint = "Restore one component at a time, with --component."
            raise Conflict(f"{unit.component} would get both a dump and files.", where=unit.component, hint=hint)
    return tuple(units.values())


async def _require_same_data_directory(
    store: Store, catalog: ResourceCatalog, backup: Backup, request: RestoreRequest
) -> None:
    """Refuse the files of another major version, next to which the server would start empty (decision 0180)."""
    resource = await store.resources.find(request.app)
    if request.verify_only or not (resource and backup.resource and any(part.volume for part in backup.parts)):
        return
    resource_type = catalog.get_type_of(resource)
    before, now = (resource_type.get_major_version(each.settings) for each in (backup.resource, resource))
    if resource_type.upgrade == "restore" and before != now:
        message = f"Backup {backup.id} has the files of version {before}, which version {now} cannot read."
        raise Conflict(message, where=request.app, hint="Restore it under a new name, with --as.")


async def _find_project(store: Store, app: str) -> str:
    """Return the project of an application, or of the volumes that its deletion has kept. Raises `NotFound`."""
    project = await store.projects.find_project(Resource(kind="app", name=app))
    return project if project and await store.volumes.list(app) else (await store.apps.get(app)).project


async def _require_complete_data(store: Store, app: str) -> None:
    if error := await describe_incomplete(store, app):
        raise error
    for instance in await store.instances.list(app=app):
        if await store.backups.is_paused(app, instance.name):
            message = f"{instance.component} is stopped by a backup, or by a restore that has not completed."
            raise Conflict(message, where=app, hint=f"See `iarnet backups ls {app}`, and wait or restore it.")


def _accepts(holder: DataInstance, part: BackupPart) -> bool:
    if part.volume:
        return part.volume in holder.keys
    return holder.spec.component == part.component and bool(holder.commands and holder.keys)


def _no_place_error(app: str, part: BackupPart) -> Conflict:
    missing = f"the volume {part.volume} on one provider" if part.volume else f"a single {part.component} of its type"
    return Conflict(
        f"{app} cannot take the data of {part.component}: it does not run {missing}.",
        where=app,
        hint=f"Deploy or start {app} first, or select other components with --component.",
    )


def _require_components(requested: Sequence[str], available: Collection[str], owner: str) -> None:
    if unknown := [name for name in requested if name not in available]:
        hint = f"Choose among {', '.join(sorted(available))}."
        raise InvalidComponent(f"{owner} has no data of a component {unknown[0]}.", where="components", hint=hint)
