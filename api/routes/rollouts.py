"""Routes that list, promote and abort rollouts. An ordinary deployment starts one."""

from collections.abc import Callable
from typing import Annotated

from fastapi import Query
from pydantic import ConfigDict, Field

from activities.rollouts import wake_rollout_workflow
from api.context import ApiContext
from api.deps import ContextDep, StarterDep
from api.errors import error_responses
from api.permissions import AccessDep, VisibleProjectsDep, require
from api.router import Router
from api.views.rollouts import RolloutView, load_rollout_view
from iarnet.apps.rollouts.lifecycle import abort_rollout, promote_rollout
from iarnet.errors import Conflict, GatewayRefused, GatewayUnavailable, NotFound, PrerequisiteMissing
from iarnet.models.base import AppName, PlainText, StrictBoolean, Value
from iarnet.models.rollout import Rollout, RolloutId, build_unknown_rollout_error

router = Router(prefix="/api/v1/rollouts", tags=["rollouts"])

_DECISION_ERRORS = error_responses(NotFound, Conflict, GatewayRefused, GatewayUnavailable, PrerequisiteMissing)


class RolloutList(Value):
    """List of rollouts, newest first."""

    rollouts: list[RolloutView]


class PromoteRolloutBody(Value):
    """Options of a promotion."""

    model_config = ConfigDict(json_schema_extra={"examples": [{"force": False}]})

    force: StrictBoolean = Field(default=False, description="Skip the steps that have not passed their analysis.")


@router.get(
    "",
    operation_id="listRollouts",
    summary="List rollouts",
    responses=error_responses(),
    dependencies=[require("app.read", "app")],
)
async def list_rollouts(
    context: ContextDep,
    access: AccessDep,
    projects: VisibleProjectsDep,
    app: PlainText = "",
    limit: Annotated[int, Query(ge=1, le=1000)] = 100,
) -> RolloutList:
    """Return the newest rollouts of all applications, or of one."""
    if app:
        await access.authorize("app", app)
    found = await context.store.rollouts.list_rollouts(app or None, projects=None if app else projects, limit=limit)
    return RolloutList(rollouts=[await load_rollout_view(context, each) for each in found])


@router.get(
    "/{app}/{rollout_id}",
    operation_id="getRollout",
    summary="Get a rollout",
    responses=error_responses(NotFound),
    dependencies=[require("app.read", "app")],
)
async def get_rollout(app: AppName, rollout_id: RolloutId, context: ContextDep) -> RolloutView:
    """Return a rollout with its weights and the result of its last analysis."""
    return await load_rollout_view(context, await _load(context, app, rollout_id))


@router.post(
    "/{app}/{rollout_id}/promote",
    operation_id="promoteRollout",
    summary="Promote a rollout",
    responses=_DECISION_ERRORS,
    dependencies=[require("app.deploy", "app")],
)
async def promote(
    app: AppName,
    rollout_id: RolloutId,
    context: ContextDep,
    starter: StarterDep,
    body: PromoteRolloutBody = PromoteRolloutBody(),
) -> RolloutView:
    """Send all requests to the new revision. If it already has them, remove the stable revision now."""
    rollout, now = await _load(context, app, rollout_id), context.clock()
    return await _decide(context, rollout, lambda r: promote_rollout(r, starter.actor, now, force=body.force))


@router.post(
    "/{app}/{rollout_id}/abort",
    operation_id="abortRollout",
    summary="Abort a rollout",
    responses=_DECISION_ERRORS,
    dependencies=[require("app.operate", "app")],
)
async def abort(app: AppName, rollout_id: RolloutId, context: ContextDep, starter: StarterDep) -> RolloutView:
    """Send all requests to the stable revision, and start removing the new one."""
    rollout, now = await _load(context, app, rollout_id), context.clock()
    return await _decide(
        context, rollout, lambda r: abort_rollout(r, f"aborted by {starter.actor}", now, starter.actor)
    )


async def _load(context: ApiContext, app: str, id: str) -> Rollout:
    if id.partition(".")[0] != app:
        raise build_unknown_rollout_error(id)
    return await context.store.rollouts.get(id)


async def _decide(context: ApiContext, rollout: Rollout, decide: Callable[[Rollout], Rollout]) -> RolloutView:
    """Store a decision and apply it. It stays in force even if the gateway or Temporal does not respond."""
    rollout = await context.store.rollouts.update(rollout.id, decide)
    if not rollout.is_open:
        return await load_rollout_view(context, decide(rollout))  # raises unless it had this outcome
    try:
        if context.gateway:
            await context.gateway.refresh(rollout.app)
    finally:
        await wake_rollout_workflow(context.temporal, rollout.app, rollout.id)
    return await load_rollout_view(context, rollout)
