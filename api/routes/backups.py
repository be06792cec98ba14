"""Routes that make, list, verify, restore and delete backups."""

from typing import Annotated

from fastapi import Body, Path, Query, Request
from pydantic import Field

from api.context import ApiContext
from api.deps import ContextDep, StarterDep
from api.errors import error_responses
from api.permissions import AccessDep, VisibleProjectsDep, authorize_resource, require
from api.router import Router
from api.runs.starter import RunAccepted, WorkflowStarter
from iarnet.apps.recreation.resources import create_resource_like
from iarnet.data.backups.backup_plan import plan_backup
from iarnet.data.backups.bound_resources import describe_kept_resources, list_resource_backups, plan_resource_backups
from iarnet.data.backups.coverage import MissingBackup, list_missing_backups
from iarnet.data.backups.inventory import load_data_instances
from iarnet.data.backups.plans import build_backup, check_restore
from iarnet.data.backups.restore_plan import plan_start
from iarnet.errors import (
    AlreadyExists,
    BackupCorrupt,
    BackupTooNew,
    ChangeInProgress,
    ConfirmationRequired,
    Conflict,
    IarnetError,
    InvalidComponent,
    NotFound,
    PrerequisiteMissing,
)
from iarnet.models.access import ACTION_RULES, Resource
from iarnet.models.backup import (
    BACKUP_ID_PATTERN,
    BACKUP_WORKFLOW,
    RESTORE_WORKFLOW,
    Backup,
    BackupId,
    BackupOptions,
    BackupRequest,
    Restore,
    RestoreRequest,
    build_undescribed_app_error,
    derive_record_id,
    require_no_verification,
)
from iarnet.models.backup_target import TargetName
from iarnet.models.base import AppName, ComponentName, StrictBoolean, Value
from iarnet.models.workload import is_task_app

router = Router(prefix="/api/v1", tags=["backups"])

BackupIdPath = Annotated[str, Path(pattern=BACKUP_ID_PATTERN, examples=["3f9c1a7be204"])]
_START_ERRORS = (
    BackupCorrupt,
    BackupTooNew,
    NotFound,
    Conflict,
    ChangeInProgress,
    InvalidComponent,
    PrerequisiteMissing,
)


class BackupList(Value):
    """Backups, newest first."""

    backups: list[Backup]


class MissingBackupList(Value):
    """The data without a backup: first that of the application, then that of its bound resources."""

    missing_backups: list[MissingBackup]


class RestoreList(Value):
    """Restores and verifications, newest first."""

    restores: list[Restore]


class BackupRunAccepted(Value):
    """A started run. `id` is that of the backup or restore, which is listed as soon as the run has begun."""

    id: BackupId
    app: AppName
    run: RunAccepted


class RestoreOptions(Value):
    """The destination of a restore."""

    into: AppName | None = Field(
        default=None,
        description="The application or resource that gets the data; by default the one that it came from. An "
        "unused name is created from the backup.",
    )
    components: tuple[ComponentName, ...] = Field(default=(), max_length=100, description="By default, all.")
    replace: StrictBoolean = Field(default=False, description="Confirms that existing data is replaced.")
    allow_damaged: StrictBoolean = Field(default=False, description="Also restore damaged SQLite databases.")
    safety_backup: TargetName | None = Field(
        default=None,
        description="The target for a backup of the data that is replaced, or `none` to discard that data. By "
        "default, the first that works of the schedule's target, `local` and the target of the restored backup.",
    )


@router.get(
    "/backups",
    operation_id="listBackups",
    summary="List backups",
    responses=error_responses(NotFound),
    dependencies=[require("backup.read", "backup")],
)
async def list_backups(context: ContextDep, projects: VisibleProjectsDep, app: AppName | None = None) -> BackupList:
    """Return all backups, or those of one application or resource, including deleted ones."""
    return BackupList(backups=await context.store.backups.list_backups(projects, app=app))


@router.get(
    "/apps/{app}/missing-backups",
    operation_id="listMissingBackups",
    summary="List data that has no backup",
    responses=error_responses(NotFound),
    dependencies=[require("app.read", "app")],
)
async def list_missing(app: AppName, context: ContextDep) -> MissingBackupList:
    """Return the volumes and bound resources that no usable backup holds, except external ones and a preview's."""
    return MissingBackupList(missing_backups=await list_missing_backups(context.store, context.resource_catalog, app))


@router.post(
    "/backups",
    operation_id="createBackup",
    summary="Back up an application or a resource",
    status_code=202,
    responses=error_responses(*_START_ERRORS),
    dependencies=[require("backup.create", "app")],
)
async def create_backup(
    body: Annotated[BackupOptions, Body(examples=[{"app": "main"}, {"app": "shop", "target": "offsite"}])],
    context: ContextDep,
    access: AccessDep,
    starter: StarterDep,
) -> BackupRunAccepted:
    """Start a backup. It holds the application's lock, so no deployment can run at the same time."""
    await access.authorize("app", body.app)
    store, request = context.store, BackupRequest(**dict(body))
    checked = await build_backup(store, request, run_id="0" * 12, actor=starter.actor, now=context.clock())
    resources = await plan_resource_backups(store, checked, request)
    plan_backup(checked.id, await load_data_instances(store, context.resource_catalog, body.app), request, resources)
    run = await starter.start_locked(BACKUP_WORKFLOW, request, body.app, "backup")
    return BackupRunAccepted(id=derive_record_id(run.run_id), app=body.app, run=run)


@router.get(
    "/backups/{backup_id}",
    operation_id="getBackup",
    summary="Get a backup",
    responses=error_responses(NotFound),
    dependencies=[require("backup.read", "backup")],
)
async def get_backup(backup_id: BackupIdPath, context: ContextDep) -> Backup:
    """Return a backup with its parts."""
    return await context.store.backups.get(backup_id)


@router.delete(
    "/backups/{backup_id}",
    operation_id="deleteBackup",
    summary="Delete a backup",
    status_code=202,
    responses=error_responses(NotFound, Conflict),
    dependencies=[require("backup.manage", "backup")],
)
async def delete_backup(
    backup_id: BackupIdPath,
    context: ContextDep,
    record_only: Annotated[bool, Query(description="Leave the data in the target, for one that is lost.")] = False,
) -> Backup:
    """Mark a backup for deletion. It is listed as `deleting` until its data has been removed from the target."""
    backup = await context.store.backups.begin_deletion(backup_id)
    if record_only:
        for each in (backup, *await list_resource_backups(context.store, backup)):
            await context.store.backups.delete(each.id)
    return backup


@router.post(
    "/backups/{backup_id}/verify",
    operation_id="verifyBackup",
    summary="Verify a backup",
    status_code=202,
    responses=error_responses(*_START_ERRORS),
    dependencies=[require("backup.create", "backup")],
)
async def verify_backup(backup_id: BackupIdPath, context: ContextDep, starter: StarterDep) -> BackupRunAccepted:
    """Restore a backup into a scratch instance and check its health. The application's data is not touched.

    If the application and its volumes are deleted, the backup is only read and compared with its checksums. A project
    verifies one backup at a time.
    """
    backup = await context.store.backups.get(backup_id)
    request = RestoreRequest(app=backup.app, backup_id=backup_id, verify_only=True)
    await check_restore(context.store, request)
    require_no_verification(await context.store.backups.list_restores(frozenset({backup.project}), is_open=True))
    return await _start_restore(starter, request)


@router.post(
    "/backups/{backup_id}/restore",
    operation_id="restoreBackup",
    summary="Restore a backup",
    status_code=202,
    responses=error_responses(*_START_ERRORS, ConfirmationRequired, AlreadyExists),
    dependencies=[require("backup.restore", "backup")],
)
async def restore_backup(
    backup_id: BackupIdPath,
    body: Annotated[RestoreOptions, Body(examples=[{"replace": True}, {"into": "main-copy"}])],
    http_request: Request,
    context: ContextDep,
    starter: StarterDep,
) -> BackupRunAccepted:
    """Verify a backup, back up the current data, and replace it. The backup stays within its project.

    An application that is not running is started. One that is missing is created with the backup's configuration,
    secrets and bound resources, which needs the same permissions as setting them. Its triggers stay paused.
    """
    store = context.store
    backup = await store.backups.get(backup_id)
    backup.require_complete()
    request = RestoreRequest(
        app=body.into or backup.app,
        backup_id=backup_id,
        denied_actions=tuple(each for each in ACTION_RULES if not starter.principal.is_allowed(each, backup.project)),
        components=body.components,
        safety_backup=body.safety_backup,
        allow_damaged=body.allow_damaged,
    )
    projects, name = frozenset({backup.project}), request.app
    is_app = any(each.name == name for each in await store.apps.list(projects))
    if exists := is_app or any(each.name == name for each in await store.resources.list_resources(projects)):
        await check_restore(store, request)
        await describe_kept_resources(store, backup, request)
        await plan_start(store, context.resource_catalog, backup, request)
    elif backup.resource:
        await authorize_resource(http_request, "resource.create", Resource(kind="backup", name=backup_id))
        return await _restore_as_new(context, starter, backup, request, replace=body.replace)
    else:
        await authorize_resource(http_request, "app.create", Resource(kind="backup", name=backup_id))
        await _claim_name(context, backup, name)
        await check_restore(store, request)
    if not body.replace and (exists or await store.volumes.list(name)):
        hint = "Confirm with --yes (API: `replace`), or restore under a new name with --as."
        raise ConfirmationRequired(f"This replaces the data of {name}.", where=name, hint=hint)
    return await _start_restore(starter, request)


@router.get(
    "/restores",
    operation_id="listRestores",
    summary="List restores and verifications",
    responses=error_responses(NotFound),
    dependencies=[require("backup.read", "backup")],
)
async def list_restores(
    context: ContextDep, projects: VisibleProjectsDep, backup: BackupId | None = None
) -> RestoreList:
    """Return all restores and verifications, or those of one backup. They are deleted with their backup."""
    return RestoreList(restores=await context.store.backups.list_restores(projects, backup_id=backup))


async def _claim_name(context: ApiContext, backup: Backup, name: str) -> None:
    if not backup.manifest or is_task_app(name):
        raise build_undescribed_app_error(backup, name)
    try:
        await context.store.projects.claim_app_name(name, backup.project)
    except AlreadyExists as error:
        raise AlreadyExists(error.message, where=name, hint="Choose another name with --as.") from error


async def _restore_as_new(
    context: ApiContext, starter: WorkflowStarter, backup: Backup, request: RestoreRequest, *, replace: bool
) -> BackupRunAccepted:
    """Store a resource like the backup's origin, and start the restore, which deploys it."""
    store, name = context.store, request.app
    await create_resource_like(
        store, context.resource_catalog, backup, name, actor=starter.actor, now=context.clock(), replace_data=replace
    )
    try:
        await check_restore(store, request)
        return await _start_restore(starter, request)
    except IarnetError:
        await store.resources.delete(name)
        raise


async def _start_restore(starter: WorkflowStarter, request: RestoreRequest) -> BackupRunAccepted:
    cause = "verify" if request.verify_only else "restore"
    run = await starter.start_locked(RESTORE_WORKFLOW, request, request.app, cause)
    return BackupRunAccepted(id=derive_record_id(run.run_id), app=request.app, run=run)
