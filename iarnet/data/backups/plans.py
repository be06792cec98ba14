"""Checks of requests, and what a backup or a restore consists of. The API and the workflows share them."""

from collections.abc import Collection, Sequence
from datetime import datetime

from iarnet.data.backups.fence import describe_incomplete
from iarnet.errors import Conflict, InvalidComponent, InvalidInput
from iarnet.models.access import Resource
from iarnet.models.backup import (
    Backup,
    BackupRequest,
    ResourceOrigin,
    RestoreRequest,
    backup_not_found_error,
    derive_record_id,
)
from iarnet.models.backup_target import LOCAL_TARGET, NO_TARGET
from iarnet.store.base import Store
from iarnet.store.named_volumes import require_unmounted


async def build_backup(store: Store, request: BackupRequest, *, run_id: str, actor: str, now: datetime) -> Backup:
    """Return the record of a new backup.

    Raises:
        NotFound: The target does not exist, or neither the application nor a volume of it.
        Conflict: An instance is paused, or a restore has left incomplete data.
        InvalidInput: The name is that of a resource whose data IARNet does not hold, or of a model server.
    """
    await require_no_model_server(store, request.app)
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
        resource=resource
        and ResourceOrigin(type=resource.type, settings=resource.settings, primary=resource.last_primary),
        target=target,
        cause=request.cause,
        parent_id=request.parent_id,
        actor=actor,
        run_id=run_id,
        created_at=now,
    )


async def check_restore(store: Store, request: RestoreRequest) -> Backup:
    """Return the backup of a request, after the checks that need no instance.

    Raises:
        NotFound: The application's project has no such backup, or no such target for the safety backup.
        Conflict: The backup is incomplete, or running applications or tasks mount the resource.
        InvalidInput: The resource has another type, or none that holds data, or is a model server.
    """
    backup = await store.backups.get(request.backup_id)
    if await store.projects.find_project(Resource(kind="app", name=request.app)) != backup.project:
        raise backup_not_found_error(request.backup_id)
    backup.require_complete()
    require_components(request.components, {part.component for part in backup.parts}, f"Backup {backup.id}")
    if backup.has_member_files and len(request.components) > 1 and not request.verify_only:
        message = f"The members in backup {backup.id} have copies of the same data, of which a restore takes one."
        raise InvalidInput(message, where="components", hint="Name one member, or none to get the primary's copy.")
    if request.safety_backup and request.safety_backup not in (LOCAL_TARGET, NO_TARGET):
        await store.backup_policies.get_target(backup.project, request.safety_backup)
    resource = await store.resources.find(request.app)
    if request.verify_only or resource is None:
        return backup
    await require_no_model_server(store, request.app)
    if resource.kind != "template" or (backup.resource and backup.resource.type != resource.type):
        hint = "Restore it under a new name, with --as."
        raise InvalidInput(f"The backup does not fit the type of {request.app}.", where=request.app, hint=hint)
    await require_unmounted(store, request.app)
    for binding in await store.resource_bindings.list_bindings(resource=request.app):
        if binding.mount and await store.instances.list(app=binding.app):
            hint = f"Stop it with `iarnet apps stop {binding.app}`, and start it again after the restore."
            raise Conflict(f"{binding.app} has the files of {request.app} open.", where=binding.app, hint=hint)
    return backup


async def require_no_model_server(store: Store, name: str) -> None:
    """Raise `InvalidInput` for a model server, which is neither backed up nor restored."""
    if (resource := await store.resources.find(name)) and resource.is_model_server:
        raise build_model_server_error(name)


def build_model_server_error(name: str) -> InvalidInput:
    """Return the error for a backup or a restore of a model server. Its volume holds only a copy of the weights."""
    hint = "To get a model back, run `iarnet models serve` or `iarnet models attach` again."
    return InvalidInput(f"{name} is a model server, which is neither backed up nor restored.", where=name, hint=hint)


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


def require_components(requested: Sequence[str], available: Collection[str], owner: str) -> None:
    """Raise `InvalidComponent` unless all requested components are available. `owner` is its subject."""
    if unknown := [name for name in requested if name not in available]:
        hint = f"Choose among {', '.join(sorted(available))}."
        raise InvalidComponent(f"{owner} has no data of a component {unknown[0]}.", where="components", hint=hint)
