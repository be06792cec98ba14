"""Routes that manage providers and report their capacity."""

from typing import Annotated

from fastapi import Query, Response
from pydantic import Field

from api.deps import ContextDep, StarterDep
from api.errors import error_responses
from api.permissions import PrincipalDep, VisibleAppsDep, VisibleProjectsDep, require
from api.provider_registration import check_registration, edit_provider, register_provider, unregister_provider
from api.router import Router
from api.runs.starter import RPC_TIMEOUT
from api.schemas.providers import ComputeResource, ConnectionTest, ProviderChanges, WorkloadList
from api.views import resources
from api.views.drains import load_drain, load_drain_plan
from iarnet.errors import (
    AlreadyExists,
    ChangeInProgress,
    Conflict,
    NotFound,
    PrerequisiteMissing,
    ProviderRefused,
    ProviderUnavailable,
)
from iarnet.models.base import PlainText, Value
from iarnet.models.drain import Drain, DrainMoveProgress, DrainMoves, DrainPlan, DrainRequest, drain_workflow_id
from iarnet.models.peer_feed import DiscoveredProvider
from iarnet.models.project import is_visible
from iarnet.models.provider import (
    ProviderHealth,
    ProviderRegistration,
    ProviderState,
)
from iarnet.models.resources import Resources
from iarnet.providers.capabilities import check_provider_access
from iarnet.scheduling.placement.capacity import select_distinct_machines

router = Router(prefix="/api/v1", tags=["providers"])


class ProviderList(Value):
    """The state of all `providers`, the `registrations` that users added, and the providers `discovered` on peers."""

    providers: list[ProviderState]
    registrations: list[ProviderRegistration]
    discovered: list[DiscoveredProvider]


class DrainBody(Value):
    """The moves of a confirmed plan, in order. Each has the plan's `components`, and its `target` as `to`."""

    moves: DrainMoves = Field(examples=[[{"app": "shop", "components": ["db"], "to": "cluster"}]])


class LatestDrain(Value):
    """A provider's running or most recent drain, if it has one."""

    drain: Drain | None


class ProviderAdded(Value):
    """A registered provider and the result of its first health check."""

    id: str = Field(examples=["rack-2"])
    health: ProviderHealth


class CapacityView(Value):
    """Capacity summed over active providers. `reserved` is claimed by IARNet's instances and plans."""

    total: Resources
    used: Resources
    available: Resources
    reserved: Resources


@router.get(
    "/providers",
    operation_id="listProviders",
    summary="List providers",
    responses=error_responses(),
    dependencies=[require("provider.read", "provider")],
)
async def list_providers(context: ContextDep) -> ProviderList:
    """Return all providers and registrations, and the providers that live peers advertise."""
    rows = context.store.providers
    return ProviderList(
        providers=await rows.list_states(),
        registrations=await rows.list_registrations(),
        discovered=await context.store.peers.list_providers(context.node) if context.network else [],
    )


@router.post(
    "/providers",
    operation_id="addProvider",
    summary="Add a provider",
    status_code=201,
    responses=error_responses(AlreadyExists, NotFound, ProviderRefused, ProviderUnavailable),
    dependencies=[require("provider.manage", "provider")],
)
async def add_provider(
    body: ProviderRegistration, context: ContextDep, principal: PrincipalDep, response: Response
) -> ProviderAdded:
    """Register a provider and connect to it. Credentials in `config` are stored as secrets."""
    health = await register_provider(context, principal, body)
    response.headers["Location"] = f"/api/v1/providers/{body.id}"
    return ProviderAdded(id=body.id, health=health)


@router.post(
    "/connection-tests",
    operation_id="testConnection",
    summary="Test a provider before adding it",
    responses=error_responses(),
    dependencies=[require("provider.manage", "provider")],
)
async def test_connection(body: ProviderRegistration, context: ContextDep, principal: PrincipalDep) -> ConnectionTest:
    """Connect to a provider without registering it, and return the result of each check. Nothing is stored."""
    return await check_registration(context, principal, body)


@router.get(
    "/providers/{provider_id}",
    operation_id="getProvider",
    summary="Get a provider",
    responses=error_responses(NotFound),
    dependencies=[require("provider.read", "provider")],
)
async def get_provider(provider_id: PlainText, context: ContextDep) -> ProviderState:
    """Return a provider's last known state."""
    found = next((s for s in await context.store.providers.list_states() if s.info.id == provider_id), None)
    if found is None:
        hint = "List providers with `iarnet providers ls`."
        raise NotFound(f"Provider {provider_id!r} not found.", where=provider_id, hint=hint)
    return found


@router.patch(
    "/providers/{provider_id}",
    operation_id="editProvider",
    summary="Edit a provider",
    responses=error_responses(NotFound, Conflict, ProviderRefused, ProviderUnavailable),
    dependencies=[require("provider.manage", "provider")],
)
async def patch_provider(provider_id: PlainText, body: ProviderChanges, context: ContextDep) -> ComputeResource:
    """Change a registered provider's details, labels, attributes or credentials, without restarting it."""
    await edit_provider(context, provider_id, body)
    return await resources.get_resource(context, provider_id)


@router.post(
    "/providers/{provider_id}/refresh",
    operation_id="refreshProvider",
    summary="Refresh a provider",
    responses=error_responses(NotFound, ProviderRefused, ProviderUnavailable),
    dependencies=[require("provider.manage", "provider")],
)
async def refresh_provider(provider_id: PlainText, context: ContextDep) -> ComputeResource:
    """Check and measure a provider now. If this node does not monitor it, return its last reported state."""
    await context.refresh_provider(provider_id)
    return await resources.get_resource(context, provider_id)


@router.put(
    "/providers/{provider_id}/cordon",
    operation_id="cordonProvider",
    summary="Cordon a provider",
    responses=error_responses(NotFound),
    dependencies=[require("provider.manage", "provider")],
)
async def cordon_provider(provider_id: PlainText, context: ContextDep) -> ProviderState:
    """Keep new applications, tasks, claims and allocations off a provider. What is there keeps running."""
    await get_provider(provider_id, context)
    await context.store.providers.set_cordoned(provider_id, is_cordoned=True)
    return await get_provider(provider_id, context)


@router.delete(
    "/providers/{provider_id}/cordon",
    operation_id="uncordonProvider",
    summary="Uncordon a provider",
    responses=error_responses(NotFound),
    dependencies=[require("provider.manage", "provider")],
)
async def uncordon_provider(provider_id: PlainText, context: ContextDep) -> ProviderState:
    """Remove this node's cordon. Nothing moves back, and a cordon of the provider's owner stays."""
    await get_provider(provider_id, context)
    await context.store.providers.set_cordoned(provider_id, is_cordoned=False)
    return await get_provider(provider_id, context)


@router.get(
    "/providers/{provider_id}/drain-plan",
    operation_id="planDrain",
    summary="Plan the drain of a provider",
    responses=error_responses(NotFound, Conflict),
    dependencies=[require("provider.manage", "provider")],
)
async def get_drain_plan(
    provider_id: PlainText,
    context: ContextDep,
    to: Annotated[PlainText, Query(description="The target of all moves. By default, placement chooses.")] = "",
) -> DrainPlan:
    """Return the moves that would empty a provider, and what they would leave. Nothing is changed.

    To drain the provider, pass the moves to `POST /api/v1/providers/{provider_id}/drain`.
    """
    target = await get_provider(to, context) if to else None
    return await load_drain_plan(context, await get_provider(provider_id, context), target)


@router.post(
    "/providers/{provider_id}/drain",
    operation_id="startDrain",
    summary="Drain a provider",
    status_code=202,
    responses=error_responses(NotFound, ChangeInProgress, PrerequisiteMissing),
    dependencies=[require("provider.manage", "provider"), require("app.move", "app")],
)
async def start_drain(provider_id: PlainText, body: DrainBody, context: ContextDep, starter: StarterDep) -> Drain:
    """Cordon a provider, and run the moves one at a time until one fails. This continues without the client."""
    await get_provider(provider_id, context)
    run = await starter.drain(DrainRequest(provider_id=provider_id, moves=body.moves))
    moves = tuple(DrainMoveProgress(**dict(move)) for move in body.moves)
    return Drain(provider_id=provider_id, run_id=run.run_id, status="running", moves=moves)


@router.get(
    "/providers/{provider_id}/drain",
    operation_id="getDrain",
    summary="Get a provider's latest drain",
    responses=error_responses(NotFound, PrerequisiteMissing),
    dependencies=[require("provider.manage", "provider")],
)
async def get_drain(provider_id: PlainText, context: ContextDep) -> LatestDrain:
    """Return the running or most recent drain, with the state of each move."""
    await get_provider(provider_id, context)
    return LatestDrain(drain=await load_drain(context, provider_id))


@router.post(
    "/providers/{provider_id}/drain/cancel",
    operation_id="cancelDrain",
    summary="Cancel a drain",
    status_code=202,
    responses=error_responses(NotFound, Conflict, PrerequisiteMissing),
    dependencies=[require("provider.manage", "provider")],
)
async def cancel_drain(provider_id: PlainText, context: ContextDep) -> Drain:
    """Start no further move. The running one finishes, and the provider stays cordoned."""
    drain = (await get_drain(provider_id, context)).drain
    if drain is None or drain.status != "running":
        raise Conflict(f"{provider_id} is not being drained.", where=provider_id, hint="There is nothing to cancel.")
    run = context.temporal.get_workflow_handle(drain_workflow_id(provider_id), run_id=drain.run_id)
    await run.cancel(rpc_timeout=RPC_TIMEOUT)
    return drain


@router.delete(
    "/providers/{provider_id}",
    operation_id="removeProvider",
    summary="Remove a provider",
    status_code=204,
    responses=error_responses(NotFound, Conflict),
    dependencies=[require("provider.manage", "provider")],
)
async def remove_provider(provider_id: PlainText, context: ContextDep) -> None:
    """Disconnect a provider and delete its registration and the credentials that were submitted with it."""
    await unregister_provider(context, provider_id)


@router.post(
    "/providers/{provider_id}/test",
    operation_id="testProvider",
    summary="Test a provider",
    responses=error_responses(NotFound),
    dependencies=[require("provider.manage", "provider")],
)
async def test_provider(provider_id: PlainText, context: ContextDep) -> ProviderHealth:
    """Check a provider now and return its latency and missing permissions, or why it is unreachable."""
    try:
        provider = context.providers.get(provider_id)
    except NotFound:
        health = (await get_provider(provider_id, context)).health
        if not health.problem:
            raise
        return health  # the recorded reason why connecting failed at startup
    return await check_provider_access(provider)


@router.get(
    "/workloads",
    operation_id="listWorkloads",
    summary="List what runs where",
    responses=error_responses(),
    dependencies=[require("app.read", "app"), require("task.read", "task")],
)
async def list_workloads(
    context: ContextDep, projects: VisibleProjectsDep, apps: VisibleAppsDep, provider: PlainText | None = None
) -> WorkloadList:
    """Return the instances of each component and the active tasks on each provider, or on one `provider`."""
    return WorkloadList(
        workloads=[each for each in await resources.list_workloads(context, provider) if is_visible(each.app, apps)],
        tasks=await resources.list_task_reservations(context, provider, projects),
    )


@router.get(
    "/capacity",
    operation_id="getCapacity",
    summary="Get total capacity",
    responses=error_responses(),
    dependencies=[require("provider.read", "provider")],
)
async def get_capacity(context: ContextDep) -> CapacityView:
    """Return the total, used, available and reserved capacity of all active providers, each machine once."""
    states = select_distinct_machines(await context.store.providers.list_states())
    return CapacityView(
        total=sum((s.capacity.total for s in states), Resources()),
        used=sum((s.capacity.used for s in states), Resources()),
        available=sum((s.capacity.available for s in states), Resources()),
        reserved=sum((s.reserved for s in states), Resources()),
    )
