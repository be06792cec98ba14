"""Checks of requests, and what a backup or a restore consists of. The API and the workflows share them."""

from collections.abc import Collection, Sequence
from datetime import datetime

from iarnet.data.backups.fence import describe_incomplete
from iarnet.data.backups.inventory import DataInstance, list_users
from iarnet.errors import Conflict, InvalidComponent, InvalidInput
from iarnet.models.access import Resource
from iarnet.models.backup import (
    Backup,
    BackupOptions,
    BackupPlan,
    BackupRequest,
    PartSource,
    ResourceOrigin,
    RestoreRequest,
    backup_not_found_error,
    derive_record_id,
)
from iarnet.models.backup_target import LOCAL_TARGET, NO_TARGET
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


async def check_restore(store: Store, request: RestoreRequest) -> Backup:
    """Return the backup of a request, after the checks that need no instance.

    Raises:
        NotFound: The application's project has no such backup, or no such target for the safety backup.
        Conflict: The backup is incomplete, or running applications mount the resource.
        InvalidInput: The resource has another type, or none that holds data.
    """
    backup = await store.backups.get(request.backup_id)
    if await store.projects.find_project(Resource(kind="app", name=request.app)) != backup.project:
        raise backup_not_found_error(request.backup_id)
    backup.require_complete()
    _require_components(request.components, {part.component for part in backup.parts}, f"Backup {backup.id}")
    if request.safety_backup and request.safety_backup not in (LOCAL_TARGET, NO_TARGET):
        await store.backup_policies.get_target(backup.project, request.safety_backup)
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


def _require_components(requested: Sequence[str], available: Collection[str], owner: str) -> None:
    if unknown := [name for name in requested if name not in available]:
        hint = f"Choose among {', '.join(sorted(available))}."
        raise InvalidComponent(f"{owner} has no data of a component {unknown[0]}.", where="components", hint=hint)
