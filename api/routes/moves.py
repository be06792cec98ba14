"""Routes that move components to another provider, and that list, cancel and confirm moves."""

from typing import Annotated

from fastapi import Query, Response
from pydantic import ConfigDict

from api.context import ApiContext
from api.deps import ContextDep, RunsDep, StarterDep
from api.errors import error_responses
from api.permissions import AccessDep, VisibleProjectsDep, require
from api.router import Router
from api.runs.starter import RPC_TIMEOUT, RunAccepted
from api.validation.reference_checks import require_no_rollout
from iarnet.data.volumes.moves import load_move_state
from iarnet.errors import ChangeInProgress, Conflict, NotFound, PrerequisiteMissing, ProviderError, VolumeUnavailable
from iarnet.models.base import AppName, PlainText, Value
from iarnet.models.change_lock import change_workflow_id
from iarnet.models.move import Move, MoveId, MovePlan, MoveRequest, build_unknown_move_error, derive_move_id
from iarnet.models.reconciliation import ProviderDriftReport, ReconcileRequest
from iarnet.planning.drift import CHANGING_STATUSES
from iarnet.planning.moves import plan_move, require_unused_spare_copy

router = Router(prefix="/api/v1/moves", tags=["moves"])


class MoveBody(MoveRequest):
    """The components to move, and the target. Components that share a volume with them move too."""

    model_config = ConfigDict(
        json_schema_extra={"examples": [{"app": "shop", "components": ["db"], "to": "cluster"}]}
    )


class MoveAccepted(Value):
    """A move that has started, and its run."""

    move: Move
    run: RunAccepted


class MoveList(Value):
    """List of moves, newest first."""

    moves: list[Move]


@router.get(
    "",
    operation_id="listMoves",
    summary="List moves",
    responses=error_responses(),
    dependencies=[require("app.read", "app")],
)
async def list_moves(
    context: ContextDep,
    access: AccessDep,
    projects: VisibleProjectsDep,
    app: PlainText = "",
    limit: Annotated[int, Query(ge=1, le=1000)] = 100,
) -> MoveList:
    """Return the newest moves of all applications, or of one."""
    if app:
        await access.authorize("app", app)
    found = await context.store.moves.list_moves(app or None, projects=None if app else projects, limit=limit)
    return MoveList(moves=found)


@router.post(
    "",
    operation_id="startMove",
    summary="Move components",
    status_code=202,
    responses=error_responses(NotFound, Conflict, ChangeInProgress, VolumeUnavailable, PrerequisiteMissing),
    dependencies=[require("app.move", "app")],
)
async def start_move(
    body: MoveBody, context: ContextDep, access: AccessDep, starter: StarterDep, response: Response
) -> MoveAccepted:
    """Start moving components and their volumes to another provider. The source is kept until it is confirmed."""
    await access.authorize("app", body.app)
    plan = await _plan(context, body)
    run = await starter.move(MoveRequest(**dict(body)))
    id = derive_move_id(run.run_id)
    move = Move(id=id, app=body.app, plan=plan, actor=starter.actor, run_id=run.run_id, started_at=context.clock())
    response.headers["Location"] = f"{router.prefix}/{body.app}/{id}"
    return MoveAccepted(move=await context.store.moves.create(move), run=run)


@router.post(
    "/plan",
    operation_id="planMove",
    summary="Preview a move",
    responses=error_responses(NotFound, Conflict, ChangeInProgress, VolumeUnavailable),
    dependencies=[require("app.move", "app")],
)
async def preview_move(body: MoveBody, context: ContextDep, access: AccessDep) -> MovePlan:
    """Return the components and volumes that would move. The target's capacity is checked only by the move itself."""
    await access.authorize("app", body.app)
    return await _plan(context, body)


@router.get(
    "/{app}/{move_id}",
    operation_id="getMove",
    summary="Get a move",
    responses=error_responses(NotFound),
    dependencies=[require("app.read", "app")],
)
async def get_move(app: AppName, move_id: MoveId, context: ContextDep) -> Move:
    """Return a move with its step and the bytes copied so far."""
    move = await context.store.moves.get(move_id)
    if move.app != app:
        raise build_unknown_move_error(move_id)
    return move


@router.post(
    "/{app}/{move_id}/cancel",
    operation_id="cancelMove",
    summary="Cancel a move",
    status_code=202,
    responses=error_responses(NotFound, Conflict, PrerequisiteMissing),
    dependencies=[require("app.move", "app")],
)
async def cancel_move(app: AppName, move_id: MoveId, context: ContextDep) -> Move:
    """Cancel a move that has not switched to its target. The components keep running, or restart, on the source."""
    move = await get_move(app, move_id, context)
    if move.status != "running" or move.is_switched:
        state = f"has switched to {move.plan.target}" if move.status == "running" else "has ended"
        hint = "To return to the source, confirm the move when it has ended, and move the components back."
        raise Conflict(f"Move {move.id} {state}.", where=move.id, hint=hint)
    await context.temporal.get_workflow_handle(change_workflow_id(app), run_id=move.run_id).cancel(
        rpc_timeout=RPC_TIMEOUT
    )
    return move


@router.post(
    "/{app}/{move_id}/confirm",
    operation_id="confirmMove",
    summary="Confirm a move",
    responses=error_responses(NotFound, Conflict, VolumeUnavailable, ProviderError, PrerequisiteMissing),
    dependencies=[require("volume.delete", "app")],
)
async def confirm_move(
    app: AppName, move_id: MoveId, *, context: ContextDep, starter: StarterDep, runs: RunsDep, force: bool = False
) -> Move:
    """Delete the copy that is not in use (`spare_copy`), which after a successful move is the source.

    If its provider is unavailable, `force` deletes only the records, and leaves the data there.
    """
    move = await get_move(app, move_id, context)
    if move.status == "running":
        raise Conflict(f"Move {move.id} is still running.", where=move.id, hint="Wait for it to end, or cancel it.")
    if not move.spare_copy:
        return move
    state = await load_move_state(context.store, app)
    require_unused_spare_copy(move, state)
    if move.spare_copy in state.active:
        for key in sorted(move.keys):
            run = await starter.reconcile(ReconcileRequest(provider_id=move.spare_copy, delete_volume=f"{app}/{key}"))
            _require_deleted(await runs.result(run.workflow_id, run.run_id, ProviderDriftReport), f"{app}/{key}")
    elif force:
        await context.store.volumes.delete(app, move.spare_copy, move.keys)
    else:
        hint = (
            "Restore the provider, or add --force to abandon the unused copy of "
            f"{', '.join(sorted(move.keys))} there. The copy in use is kept."
        )
        raise VolumeUnavailable(f"Provider {move.spare_copy} is unavailable.", where=move.spare_copy, hint=hint)
    status = "completed" if move.status == "awaiting-confirmation" else move.status
    return await context.store.moves.update(
        move.id, lambda m: m.model_copy(update={"spare_copy": "", "status": status})
    )


async def _plan(context: ApiContext, request: MoveRequest) -> MovePlan:
    state = await load_move_state(context.store, request.app)
    if state.app.status in CHANGING_STATUSES:
        hint = f"Wait for it to end; follow it with `iarnet status {request.app}`."
        raise ChangeInProgress(f"A change of {request.app} is in progress.", where=request.app, hint=hint)
    await require_no_rollout(context.store, request.app, "moved")
    return plan_move(request, state)


def _require_deleted(report: ProviderDriftReport, name: str) -> None:
    if problem := report.problem or next((f.problem for f in report.findings if f.outcome != "done"), ""):
        hint = "Remove any container that mounts it, wait for the running change, and try again."
        raise Conflict(f"Volume {name} was not deleted: {problem}", where=name, hint=hint)
