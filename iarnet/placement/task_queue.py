"""The discipline of the task queue: which tasks start now, where, and why the others wait (decision 0140)."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from iarnet.errors import InsufficientCapacity
from iarnet.models.claim_state import ClaimState
from iarnet.models.lease import Lease
from iarnet.models.placement import PlacementDemand, ProviderRejection
from iarnet.models.pod_limits import find_user_refusal
from iarnet.models.provider import ProviderState
from iarnet.models.quantity import format_milli_units, format_size
from iarnet.models.resources import Capacity, Resources
from iarnet.models.task import Task, TaskAttempt, TaskKind, TaskSpec
from iarnet.models.task_queue import QueueSnapshot
from iarnet.placement.affinity import build_array_name
from iarnet.placement.capacity import allocatable_resources, group_by_ledger
from iarnet.placement.devices import describe_device_shortage, mark_used, release_devices
from iarnet.placement.filters import find_provider_rejection
from iarnet.placement.placer import Booking, Placer
from iarnet.placement.provider_ranks import Ranking, rank_providers

_EXPLAINED_PROVIDERS = 3
_BEHIND_OTHERS = "Waiting for capacity, behind tasks that have a higher priority or were submitted earlier."


class QueueDecision(NamedTuple):
    """A task starts on `provider_id`, or waits for the `reason` and keeps later tasks off the `awaited` providers."""

    task_id: str
    provider_id: str = ""
    reason: str = ""
    awaited: frozenset[str] = frozenset()


def order_queue(tasks: Sequence[Task]) -> list[Task]:
    """Sort tasks, given in the order of their submission, by priority and then age."""
    return sorted(tasks, key=lambda task: -task.spec.priority)


def build_task_demand(spec: TaskSpec, array: str = "", claim: ClaimState | None = None) -> PlacementDemand:
    """Return the requirements of a task or a claim for placement. `array` is the result of `build_array_name`."""
    return PlacementDemand(
        component="claim" if claim else "task",
        names=tuple(filter(None, (spec.name, array))),
        array=array,
        resources=spec.resources.to_resources(),
        devices=spec.devices,
        workload=spec.type,
        needs_disk_limit=spec.resources.storage_bytes > 0,
        needs_publish=bool(spec.ports),
        needs_port_forwarding=bool(claim and claim.options.ports),
        needs_task_files=spec.uses_files,
        needs_secrets=bool(spec.secrets),
        constraints=spec.placement,
        pod_refusal=refusal.describe() if (refusal := find_user_refusal(spec.user)) else "",
    )


def plan_dispatch(snapshot: QueueSnapshot) -> list[QueueDecision]:
    """Decide for each queued task.

    A task that waits keeps later ones off the providers where it will fit once the running tasks have ended, so small
    tasks cannot starve a large one. They may still start anywhere else. The providers of one machine count as one.
    """
    max_concurrent, refusals = snapshot.max_concurrent, snapshot.refusals
    usable = [state for state in snapshot.providers if not state.info.adopted_origin_id]
    placer, bookings = Placer(map(assume_peer_limit, usable), snapshot.context), dict[str, Booking]()
    # A peer counts with its last reported share here: this node cannot drain what others hold.
    pools = group_by_ledger(usable)
    drained = {s.info.id: _without_tasks(s, pools[s.info.id], snapshot) for s in usable}
    slots, held = max_concurrent - sum(task.needs_slot for task in snapshot.active), set[str]()
    reasons: dict[str, str] = {}
    decisions: list[QueueDecision] = []
    for task in order_queue(snapshot.queued):
        if task.id in snapshot.deferred:
            decisions.append(QueueDecision(task.id, reason=snapshot.deferred[task.id]))
            continue
        if task.needs_slot and slots <= 0:
            reason = f"Waiting for a slot: tasks.max_concurrent is {max_concurrent}, and all slots are in use."
            decisions.append(QueueDecision(task.id, reason=reason))
            continue
        demand = build_task_demand(task.spec, build_array_name(task), task.claim)
        # Free capacity only shrinks during a pass, so a demand that did not fit needs no second look.
        if reason := reasons.get(key := demand.model_dump_json(), ""):
            decisions.append(QueueDecision(task.id, reason=reason))
            continue
        refused = {r.provider_id: r.reason for r in refusals if r.covers(demand.resources, demand.devices)}
        if booking := placer.place(demand, frozenset((*held, *refused)), name=task.id):
            slots -= task.needs_slot
            bookings[task.id] = booking
            decisions.append(QueueDecision(task.id))
            continue
        fitting = (id for id, state in drained.items() if not find_provider_rejection([demand], state))
        future = {sibling for id in fitting if not placer.is_avoided(demand, id) for sibling in pools[id]}
        reason = _BEHIND_OTHERS if future and future <= held else _explain_wait(placer.rank(demand), refused)
        reasons[key] = _BEHIND_OTHERS if future else reason
        held |= future
        decisions.append(QueueDecision(task.id, reason=reason, awaited=frozenset(future)))
    placer.improve()
    return [
        d._replace(provider_id=bookings[d.task_id].provider_id) if d.task_id in bookings else d for d in decisions
    ]


def assume_peer_limit(state: ProviderState) -> ProviderState:
    """Return a peer's provider as if this node were its only user, and any other provider unchanged.

    What a peer has reported as free is seconds old, so its owner is asked for each task instead (decision 0145).
    """
    if (limit := state.info.peer_limit) is None:
        return state
    capacity = Capacity(total=limit, used=Resources(), available=limit, devices=mark_used(state.capacity.devices, ()))
    peer_usage = limit.minus(allocatable_resources(state))
    return state.model_copy(update={"capacity": capacity, "managed_usage": Resources(), "peer_usage": peer_usage})


def require_possible_fit(
    spec: TaskSpec, providers: Sequence[ProviderState], kind: TaskKind = "task", claim: ClaimState | None = None
) -> None:
    """Raise `InsufficientCapacity` with the nearest fit if no provider could run a task even if it were idle."""
    demand = build_task_demand(spec, claim=claim)
    idle = [_make_idle(assume_peer_limit(state)) for state in providers if not state.info.adopted_origin_id]
    ranking = rank_providers([demand], idle)
    if ranking.scores:
        return
    subject = f"{kind.capitalize()} {spec.name}" if spec.name else f"The {kind}"
    if too_small := [s for s in idle if ranking.get_rejecting_filter(s.info.id) == "resources"]:
        nearest = min(too_small, key=lambda s: (_measure_shortfall(demand.resources, s), -_count_devices(demand, s)))
        reason = next(r.reason for r in ranking.rejections if r.provider_id == nearest.info.id)
        raise InsufficientCapacity(
            f"{subject} can never fit. The nearest fit is {nearest.info.id}, even when it is idle: {reason}.",
            where="resources",
            hint=_suggest_request(demand, nearest),
        )
    detail = _describe_rejections(ranking.closest_rejections) or f"none runs workloads of type {spec.type}"
    raise InsufficientCapacity(
        f"{subject} can run on no provider: {detail}.",
        where="placement",
        hint=f"Change the {kind}, or add a provider. See `iarnet providers ls` and `iarnet doctor`.",
    )


def _without_tasks(state: ProviderState, pool: Sequence[str], snapshot: QueueSnapshot) -> ProviderState:
    counted = (task for task in snapshot.active if not task.spec.allocation)
    own = [task.spec.resources.to_resources() for task in counted if task.attempts[-1].provider_id in pool]
    held = sum((*own, *(each.resources for each in snapshot.borrowed if each.provider_id in pool)), Resources())
    if state.granted:
        attempts = (task.attempts[-1] for task in snapshot.active if not task.spec.allocation)
        holders: tuple[TaskAttempt | Lease, ...] = (*attempts, *snapshot.borrowed)
        state = release_devices(
            state, (g for each in holders if each.provider_id == state.info.id for g in each.devices)
        )
    return state.model_copy(update={"reserved": state.reserved.minus(held)})


def _make_idle(state: ProviderState) -> ProviderState:
    # Like a provider that is unreachable, an unhealthy device may recover.
    devices = tuple(
        each.model_copy(update={"health": "healthy", "used_millis": 0}) for each in state.capacity.devices
    )
    capacity = state.capacity.model_copy(
        update={"used": Resources(), "available": state.capacity.total, "devices": devices}
    )
    machines = tuple(machine.model_copy(update={"requested": {}}) for machine in capacity.machines)
    idle = {"reserved": Resources(), "granted": (), "managed_usage": Resources(), "status": "active"}
    return state.model_copy(update=idle | {"capacity": capacity.model_copy(update={"machines": machines})})


def _list_shortages(needed: Resources, state: ProviderState) -> list[tuple[str, int, int]]:
    """Return the kind, the need and the total of each resource of which a provider has too little."""
    total, unknown = state.capacity.total, state.capacity.unknown
    return [(k, n, getattr(total, k)) for k, n in needed if k not in unknown and n > getattr(total, k)]


def _measure_shortfall(needed: Resources, state: ProviderState) -> float:
    return sum(1 - total / need for _, need, total in _list_shortages(needed, state))


def _count_devices(demand: PlacementDemand, state: ProviderState) -> int:
    return sum(device.kind in demand.devices.counts for device in state.capacity.devices)


def _suggest_request(demand: PlacementDemand, state: ProviderState) -> str:
    lacks_gpus = demand.resources.gpu_millis and not state.capacity.total.gpu_millis
    if lacks_gpus or (not _list_shortages(demand.resources, state) and describe_device_shortage([demand], state)):
        return "Request devices that `iarnet gpus` lists. If one is missing there, run `iarnet doctor` on its node."
    return f"Request at most {_describe_room(demand.resources, state)}, or add a larger provider."


def _describe_room(needed: Resources, state: ProviderState) -> str:
    amounts = (
        f"{(format_milli_units if kind.endswith('millis') else format_size)(total)} of {kind.partition('_')[0]}"
        for kind, _, total in _list_shortages(needed, state)
    )
    return " and ".join(amounts) or "what one of its machines has"


def _explain_wait(ranking: Ranking, refusals: Mapping[str, str]) -> str:
    refused = [
        ProviderRejection(provider_id=id, filter="owner", reason=refusals[id].removesuffix("."))
        for id in ranking.eligible
        if id in refusals
    ]
    shortages_first = sorted(ranking.closest_rejections, key=lambda rejection: rejection.filter != "resources")
    return f"Waiting for capacity: {_describe_rejections([*refused, *shortages_first]) or 'there is no provider'}."


def _describe_rejections(rejections: Sequence[ProviderRejection]) -> str:
    relevant = [each for each in rejections if each.filter != "workload"]
    return "; ".join(f"{each.provider_id}: {each.reason}" for each in relevant[:_EXPLAINED_PROVIDERS])
