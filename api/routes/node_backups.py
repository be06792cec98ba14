"""Routes that schedule the node's own backup to a target, and reveal its key (decision 0194)."""

from typing import Annotated

from fastapi import Body

from api.context import ApiContext
from api.deps import ContextDep, RunsDep, StarterDep
from api.errors import error_responses
from api.permissions import ProjectDep, require
from api.router import Router
from api.routes.backup_targets import OPEN_ERRORS, BackupTargetKey
from iarnet.errors import InvalidInput, NotFound
from iarnet.models.backup_recurrence import Recurrence
from iarnet.models.backup_target import LOCAL_TARGET, BackupTarget, NodeBackupRequest, NodeSchedule, TargetName

router = Router(prefix="/api/v1/backup-targets/{target}", tags=["backups"])

_PERMISSIONS = [require("node.back_up", "node"), require("backup.manage_targets", "backup_target")]


@router.put(
    "/node-schedule",
    operation_id="setNodeBackupSchedule",
    summary="Schedule the node's own backup",
    responses=error_responses(NotFound, *OPEN_ERRORS),
    dependencies=_PERMISSIONS,
)
async def set_node_schedule(
    target: TargetName,
    body: Annotated[Recurrence, Body(examples=[{"every_hours": 6}, {"enabled": False}])],
    *,
    context: ContextDep,
    project: ProjectDep,
    starter: StarterDep,
    runs: RunsDep,
) -> BackupTarget:
    """Replace the schedule on which the node's store and keys are backed up to a target.

    If it is enabled, make a backup now and wait for it. The schedule is stored even if that fails.
    """
    await _get_target(context, project, target)
    await context.store.backup_policies.update_node_schedule(
        project, target, lambda stored: (stored or NodeSchedule()).model_copy(update=dict(body))
    )
    if body.enabled:
        run = await starter.back_up_node(NodeBackupRequest(project=project, target=target))
        await runs.result(run.workflow_id, run.run_id, type(None))
    return await _get_target(context, project, target)


@router.post(
    "/node-key",
    operation_id="revealNodeBackupKey",
    summary="Reveal the key of the node's backups",
    responses=error_responses(NotFound),
    dependencies=_PERMISSIONS,
)
async def reveal_node_key(target: TargetName, context: ContextDep, project: ProjectDep) -> BackupTargetKey:
    """Return the password of the node's backups in a target, which hold every key. The request is audited."""
    name = (await _get_target(context, project, target)).node_key_secret
    if await context.secrets.get_version(name) is None:
        hint = f"Run `iarnet backups schedules set --node --target {target}`."
        raise NotFound(f"The node has never been backed up to {target}.", where=target, hint=hint)
    return BackupTargetKey(key=await context.secrets.get(name))


async def _get_target(context: ApiContext, project: str, name: str) -> BackupTarget:
    if name == LOCAL_TARGET:
        hint = "Add one on another disk or machine, with `iarnet backups targets create`."
        raise InvalidInput(f"The node cannot be backed up to its own target {name}.", where="target", hint=hint)
    return await context.store.backup_policies.get_target(project, name)
