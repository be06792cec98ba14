"""Health check route. It needs no token, so it reveals nothing but the status."""

from typing import Literal

from fastapi import APIRouter, Response
from pydantic import Field

from api.deps import ContextDep
from api.permissions import PUBLIC
from iarnet.models.base import Value

router = APIRouter(tags=["node"])

DependencyStatus = Literal["ok", "unreachable"]


class NodeHealth(Value):
    """Status of the node and of each dependency."""

    status: Literal["ok", "degraded"]
    checks: dict[str, DependencyStatus] = Field(examples=[{"store": "ok", "temporal": "ok"}])
    failing_controllers: tuple[str, ...] = Field(default=(), description="The background work that keeps failing.")


@router.get(
    "/api/health",
    operation_id="getHealth",
    summary="Check node health",
    responses={503: {"model": NodeHealth, "description": "A dependency is unreachable."}},
    dependencies=[PUBLIC],
)
async def get_health(context: ContextDep, response: Response) -> NodeHealth:
    """Check the store and Temporal, which is `unreachable` whenever workflows cannot start. No token is required.

    A failing controller makes the node `degraded`, but the response stays 200: a readiness probe must not take away
    the API with which the cause is fixed.
    """
    checks: dict[str, DependencyStatus] = {
        "store": await _check_store(context),
        "temporal": "ok" if await context.temporal_health.can_start_workflows() else "unreachable",
    }
    healthy = all(check == "ok" for check in checks.values())
    response.status_code = 200 if healthy else 503
    failing = tuple(each.name for each in context.controllers.list_statuses() if each.is_failing)
    return NodeHealth(
        status="ok" if healthy and not failing else "degraded", checks=checks, failing_controllers=failing
    )


async def _check_store(context: ContextDep) -> DependencyStatus:
    try:
        await context.store.providers.list_registrations()
    except Exception:
        return "unreachable"
    return "ok"
