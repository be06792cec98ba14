"""Routes that request, list, renew and release allocations."""

from collections.abc import Sequence
from secrets import token_hex
from typing import Annotated

from fastapi import Body, Query, Response

from api.context import ApiContext
from api.deps import ContextDep, ModelEndpointDep
from api.errors import error_responses
from api.idempotency import IdempotencyKeyDep
from api.permissions import PrincipalDep, ProjectDep, VisibleProjectsDep, require
from api.router import Router
from api.routes.tasks import TasksDep
from api.schemas.allocations import (
    AllocationList,
    RenewAllocationBody,
    ResourceAllocation,
    ResourceRequest,
    describe_allocation,
)
from iarnet.errors import AlreadyExists, Conflict, InsufficientCapacity, NotFound, ProviderUnavailable, QuotaExceeded
from iarnet.models.allocation import AllocationTerms
from iarnet.models.task import ACTIVE_STATES, WAITING_STATES, Task, TaskId

router = Router(prefix="/api/v1/allocations", tags=["allocations"])

_MAX_WAIT_S = 60
_UNFINISHED = (*WAITING_STATES, *ACTIVE_STATES)
_READ = [require("task.read", "task")]
_EXAMPLE = {
    "required_resources": {"cpu_cores": 2, "memory_mb": 4096, "gpu_required": True, "preferred_models": ["llama-3"]},
    "task_type": "inference",
    "priority": "high",
    "timeout_secs": 300,
}


@router.post(
    "",
    operation_id="requestAllocation",
    summary="Request an allocation",
    status_code=202,
    responses=error_responses(NotFound, AlreadyExists, Conflict, InsufficientCapacity, QuotaExceeded),
    dependencies=[require("task.run", "task")],
)
async def request_allocation(
    body: Annotated[ResourceRequest, Body(examples=[_EXAMPLE])],
    context: ContextDep,
    endpoint: ModelEndpointDep,
    tasks: TasksDep,
    principal: PrincipalDep,
    project: ProjectDep,
    key: IdempotencyKeyDep,
    response: Response,
) -> ResourceAllocation:
    """Queue a request for capacity. One that can never fit is refused."""
    terms = AllocationTerms(
        request_id=body.request_id or key or token_hex(16),
        requester_id=body.requester_id or "",
        task_type=body.task_type,
        preferred_models=body.required_resources.preferred_models,
        timeout_s=body.timeout_secs,
        duration_s=body.duration_secs,
        waiting_since=context.clock(),
    )
    row = await tasks.submit_allocation(body.to_spec(), terms, principal.name, project)
    response.headers["Location"] = f"{router.prefix}/{row.id}"
    return (await _describe(context, endpoint, [row]))[0]


@router.get(
    "",
    operation_id="listAllocations",
    summary="List allocations",
    responses=error_responses(NotFound),
    dependencies=_READ,
)
async def list_allocations(
    context: ContextDep,
    endpoint: ModelEndpointDep,
    projects: VisibleProjectsDep,
    ended: Annotated[bool, Query(description="Include the allocations that have ended.")] = True,
    limit: Annotated[int, Query(ge=1, le=1000)] = 100,
    before: Annotated[TaskId | None, Query(description="Only allocations that are older than this one.")] = None,
) -> AllocationList:
    """Return allocations, newest first. Those that have ended are kept for `tasks.retention`."""
    states = () if ended else _UNFINISHED
    rows = await context.store.tasks.list_tasks(states, limit + 1, before, kind="allocation", projects=projects)
    found = await _describe(context, endpoint, rows[:limit])
    return AllocationList(allocations=found, next=rows[limit - 1].id if len(rows) > limit else None)


@router.get(
    "/{allocation_id}",
    operation_id="getAllocation",
    summary="Get an allocation",
    responses=error_responses(NotFound, Conflict),
    dependencies=_READ,
)
async def get_allocation(
    allocation_id: TaskId,
    context: ContextDep,
    endpoint: ModelEndpointDep,
    tasks: TasksDep,
    wait_s: Annotated[float, Query(ge=0, le=_MAX_WAIT_S, description="Wait this long while it is pending.")] = 0,
) -> ResourceAllocation:
    """Return an allocation with its node, status and expiry."""
    return (await _describe(context, endpoint, [await tasks.allocations.wait_while_pending(allocation_id, wait_s)]))[
        0
    ]


@router.post(
    "/{allocation_id}/renew",
    operation_id="renewAllocation",
    summary="Renew an allocation",
    responses=error_responses(NotFound, Conflict, ProviderUnavailable),
    dependencies=[require("task.manage", "task"), require("task.run", "task")],
)
async def renew_allocation(
    allocation_id: TaskId,
    body: Annotated[RenewAllocationBody, Body(examples=[{"duration_secs": 7200}])],
    context: ContextDep,
    endpoint: ModelEndpointDep,
    tasks: TasksDep,
) -> ResourceAllocation:
    """Set the expiry of an active allocation. A peer grants at most its `sharing.max_allocation_s` at a time."""
    return (await _describe(context, endpoint, [await tasks.allocations.renew(allocation_id, body.duration_secs)]))[0]


@router.post(
    "/{allocation_id}/release",
    operation_id="releaseAllocation",
    summary="Release an allocation",
    responses=error_responses(NotFound, Conflict),
    dependencies=[require("task.manage", "task")],
)
async def release_allocation(
    allocation_id: TaskId, context: ContextDep, endpoint: ModelEndpointDep, tasks: TasksDep
) -> ResourceAllocation:
    """Give the capacity back, and wait up to 20 s for that. Running members continue, and waiting ones fail."""
    return (await _describe(context, endpoint, [await tasks.release_allocation(allocation_id)]))[0]


async def _describe(context: ApiContext, endpoint: str, rows: Sequence[Task]) -> list[ResourceAllocation]:
    providers = {state.info.id: state.info for state in await context.store.providers.list_states()}
    members = [task for task in await context.store.tasks.list_tasks(_UNFINISHED) if task.spec.allocation]
    own, now = (context.membership.node_id if context.membership else "", context.node), context.clock()
    replicas = context.inference.catalog.list_known_replicas() if context.inference else []
    return [
        describe_allocation(row, providers, members, own=own, now=now, replicas=replicas, endpoint=endpoint)
        for row in rows
    ]
