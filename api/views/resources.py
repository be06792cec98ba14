"""Views of providers: the documented `Resource` shape, and what runs on each."""

from collections import Counter
from datetime import datetime

from api.context import ApiContext
from api.schemas.providers import ComputeResource, ResourceAmount, ResourceStatus, TaskReservation, Workload
from iarnet.errors import NotFound
from iarnet.models.project import ProjectFilter
from iarnet.models.provider import ProviderHealth, ProviderRegistration, ProviderState
from iarnet.models.resources import GIB, Capacity, ResourceKind, Resources
from iarnet.models.task import ACTIVE_STATES
from iarnet.providers.registry import registered_provider_info
from iarnet.scheduling.placement.capacity import select_distinct_machines

_MASK = "********"
_NO_CAPACITY = Capacity(total=Resources(), used=Resources(), available=Resources())


async def list_resources(context: ApiContext) -> list[ComputeResource]:
    """Return all providers, including registered ones that no node has connected to yet, sorted by ID."""
    rows, now = context.store.providers, context.clock()
    registered = {each.id: each for each in await rows.list_registrations()}
    states = {id: _create_pending_state(each, now) for id, each in registered.items()}
    states |= {state.info.id: state for state in await rows.list_states()}
    created = await rows.list_creation_times()
    counted = {state.info.id for state in select_distinct_machines([*states.values()])}
    described = (describe_resource(states[id], registered.get(id), created.get(id, now)) for id in sorted(states))
    return [each.model_copy(update={"counts_in_total": each.id in counted}) for each in described]


async def get_resource(context: ApiContext, provider_id: str) -> ComputeResource:
    """Return one provider. Raises `NotFound`."""
    found = next((each for each in await list_resources(context) if each.id == provider_id), None)
    if found is None:
        hint = "List providers with `iarnet providers ls`."
        raise NotFound(f"Provider {provider_id!r} not found.", where=provider_id, hint=hint)
    return found


def describe_resource(
    state: ProviderState, registration: ProviderRegistration | None, created_at: datetime
) -> ComputeResource:
    """Return a provider as a resource. What a user can edit comes from its registration, which is never stale."""
    info, capacity = state.info, state.capacity
    edited = registration or info
    status, problem, hint = _describe_status(state)
    return ComputeResource(
        id=info.id,
        name=edited.name or info.id,
        type=info.type,
        url=registration.url if registration else "",
        token=_MASK if registration and registration.secrets else "",
        status=status,
        cpu=_convert_amount(capacity, "cpu_millis", 1000),
        memory=_convert_amount(capacity, "memory_bytes", GIB),
        storage=_convert_amount(capacity, "storage_bytes", GIB),
        gpu=_convert_amount(capacity, "gpu_millis", 1000) if capacity.total.gpu_millis else None,
        description=registration.description if registration else "",
        tags=[f"{key}={value}" for key, value in sorted(edited.labels.items())],
        location=registration.location if registration else "",
        last_updated=state.seen_at,
        created_at=created_at,
        problem=problem,
        hint=hint,
        unmeasured=[kind.partition("_")[0] for kind in capacity.unknown],
        origin=info.origin,
        node=info.home,
        node_id=info.node_id,
        version=state.health.version,
        architecture=info.architecture,
        is_registered=registration is not None,
        credentials=registration.credential_keys if registration else [],
    )


async def list_workloads(context: ApiContext, provider_id: str | None) -> list[Workload]:
    """Count the recorded instances of each component on one provider, or on all."""
    found = await context.store.instances.list(provider_id=provider_id)
    instances = [each for each in found if not (each.state in ("exited", "removed") and each.exit_code == 0)]
    totals = Counter((each.provider_id, each.app, each.component) for each in instances)
    running = Counter((each.provider_id, each.app, each.component) for each in instances if each.state == "running")
    return [
        Workload(provider_id=key[0], app=key[1], component=key[2], instances=count, running=running[key])
        for key, count in sorted(totals.items())
    ]


async def list_task_reservations(
    context: ApiContext, provider_id: str | None, projects: ProjectFilter
) -> list[TaskReservation]:
    """Return the tasks that hold capacity on one provider, or on all."""
    return [
        TaskReservation(
            provider_id=attempt.provider_id,
            task_id=task.id,
            name=task.spec.name,
            state=task.state,
            resources=task.spec.resources,
        )
        for task in await context.store.tasks.list_tasks(ACTIVE_STATES, projects=projects)
        if (attempt := task.active_attempt) and provider_id in (None, attempt.provider_id)
    ]


def _describe_status(state: ProviderState) -> tuple[ResourceStatus, str, str]:
    health = state.health
    if state.status == "unreachable":
        has_responded = state.capacity != _NO_CAPACITY
        return "disconnected" if has_responded else "error", health.problem or "It does not respond.", health.hint
    return "error" if health.problem else "connected", health.problem, health.hint


def _convert_amount(capacity: Capacity, kind: ResourceKind, unit: int) -> ResourceAmount:
    total, used, available = (
        round(getattr(each, kind) / unit, 3) for each in (capacity.total, capacity.used, capacity.available)
    )
    # The total excludes the system reserve, which a busy machine uses too.
    return ResourceAmount(total=total, used=min(used, total), available=available)


def _create_pending_state(registration: ProviderRegistration, now: datetime) -> ProviderState:
    health = ProviderHealth(
        reachable=False, problem="No node has connected to it yet.", hint="Check that a worker is running."
    )
    info = registered_provider_info(registration, "")
    return ProviderState(info=info, status="unreachable", capacity=_NO_CAPACITY, health=health, seen_at=now)
