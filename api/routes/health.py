"""Health check route. It needs no token, so it reveals nothing but the status."""

from typing import Literal

from fastapi import Response
from pydantic import Field

from api.deps import ContextDep
from api.permissions import PUBLIC
from api.router import Router
from iarnet.models.base import Value

router = Router(tags=["node"])

DependencyStatus = Literal["ok", "unreachable"]


class ProcessHealth(Value):
    """The processes of a node that can have several. `GET /api/v1/node` has their names and addresses."""

    role: Literal["leader", "follower"] = Field(description="The role of the process that has answered.")
    is_leader_reachable: bool
    epoch: int = Field(description="Increases whenever a process becomes the leader.")
    running: int
    lost: int
    unshared_directories: tuple[str, ...] = Field(
        description="The settings whose directories differ between the processes that can lead."
    )


class NodeHealth(Value):
    """Status of the node and of each dependency."""

    status: Literal["ok", "degraded"]
    checks: dict[str, DependencyStatus] = Field(examples=[{"store": "ok", "temporal": "ok"}])
    failing_controllers: tuple[str, ...] = Field(default=(), description="The background work that keeps failing.")
    processes: ProcessHealth | None = None


@router.get(
    "/api/health",
    operation_id="getHealth",
    summary="Check node health",
    responses={503: {"model": NodeHealth, "description": "A dependency is unreachable."}},
    dependencies=[PUBLIC],
)
async def get_health(context: ContextDep, response: Response) -> NodeHealth:
    """Check the store and Temporal, which is `unreachable` whenever workflows cannot start. No token is required.

    A failing controller or an unreachable leader makes the node `degraded`, but the response stays 200: a readiness
    probe must not take away the API with which the cause is fixed.
    """
    checks: dict[str, DependencyStatus] = {
        "store": await _check_store(context),
        "temporal": "ok" if await context.temporal_health.can_start_workflows() else "unreachable",
    }
    healthy = all(check == "ok" for check in checks.values())
    response.status_code = 200 if healthy else 503
    failing = tuple(each.name for each in context.controllers.list_statuses() if each.is_failing)
    in_leader = await context.check_leader() if context.check_leader else ()
    return NodeHealth(
        status="ok" if healthy and not failing and in_leader == () else "degraded",
        checks=checks,
        failing_controllers=tuple(sorted({*failing, *(in_leader or ())})),
        processes=_summarize_processes(context, is_leader_reachable=in_leader is not None),
    )


def _summarize_processes(context: ContextDep, *, is_leader_reachable: bool) -> ProcessHealth | None:
    if (table := context.get_process_table()) is None:
        return None
    return ProcessHealth(
        role="leader" if table.lease.holder == context.process_id else "follower",
        is_leader_reachable=is_leader_reachable,
        epoch=table.lease.epoch,
        running=len(table.running),
        lost=len(table.processes) - len(table.running),
        unshared_directories=table.list_unshared_directories(),
    )


async def _check_store(context: ContextDep) -> DependencyStatus:
    try:
        await context.store.providers.list_registrations()
    except Exception:
        return "unreachable"
    return "ok"
