"""Why a queued task waits, and what would let it start. Pure; each remedy is tried with the real scheduler."""

from collections.abc import Iterator, Sequence

from iarnet.models.component import PlacementConstraints
from iarnet.models.explanation import QueueEntry, WaitExplanation
from iarnet.models.lease import Lease
from iarnet.models.placement import PlacementDemand
from iarnet.models.preemption import MAX_PRIORITY
from iarnet.models.provider import ProviderState
from iarnet.models.quota import Quota
from iarnet.models.task import Task
from iarnet.models.task_queue import QueueSnapshot
from iarnet.scheduling.placement.filters import find_provider_rejection, without_cordon
from iarnet.scheduling.placement.provider_ranks import Ranking
from iarnet.scheduling.queue.explanations import PassReplay
from iarnet.scheduling.queue.preemption import Victim, list_leases, name_victim, release_leases, select_victims
from iarnet.scheduling.queue.task_lifecycle import build_task_lease
from iarnet.scheduling.queue.task_queue import QueueDecision, build_queued_demand, plan_dispatch

_MAX_AHEAD = 10
_MAX_NAMES = 5
_MAX_TRIED_PROVIDERS = 10
_MAX_TRIED_PRIORITIES = 4
_CONSTRAINTS = ("providers", "pool", "group", "regions", "labels", "max_price", "anti_affinity")


def explain_wait(snapshot: QueueSnapshot, task: Task) -> WaitExplanation:
    """Explain a queued task by planning a pass over the snapshot."""
    queued = {each.id: each for each in snapshot.queued}
    if task.id not in queued:
        return _explain_unplanned(snapshot, task)
    decisions, replay = plan_dispatch(snapshot), PassReplay(snapshot)
    position = next(n for n, decision in enumerate(decisions) if decision.task_id == task.id)
    # The members of a gang are decided together, with the first one.
    first = next(n for n, decision in enumerate(decisions) if decision.task_id in (task.gang or [task.id]))
    for earlier in decisions[:first]:
        replay.apply(earlier)
    decision, ranking = decisions[position], replay.rank(task, decisions[first].anchor)
    if decisions[first].awaits_quota:
        remedies = _list_quota_remedies(snapshot, task)
    else:
        remedies = () if _is_starting(snapshot, decisions[first]) else _list_remedies(snapshot, task, replay, ranking)
    return WaitExplanation(
        reason=decision.reason or f"It fits on {decision.provider_id}, and is about to be assigned.",
        position=position + 1,
        queue_length=len(decisions),
        ahead=tuple(_describe_entry(queued[each.task_id]) for each in decisions[: min(position, _MAX_AHEAD)]),
        rejections=ranking.closest_rejections,
        remedies=remedies,
    )


def format_names(names: Sequence[str]) -> str:
    """Join the first few names, and count the rest."""
    rest = len(names) - _MAX_NAMES
    return ", ".join(names[:_MAX_NAMES]) + (f" and {rest} more" if rest > 0 else "")


def _explain_unplanned(snapshot: QueueSnapshot, task: Task) -> WaitExplanation:
    """Explain a task whose provider is already known, because its owner is being asked or by its allocation."""
    if task.spec.allocation:
        remedy = f"It runs only in its allocation. See `iarnet tasks why {task.spec.allocation}`."
        return WaitExplanation(reason=task.message or "Waiting for its allocation.", remedies=(remedy,))
    asked = next((each.attempts[-1].provider_id for each in snapshot.active if each.id == task.id), "")
    return WaitExplanation(reason=f"Waiting for the owner of {asked} to answer." if asked else task.message)


def _is_starting(snapshot: QueueSnapshot, decision: QueueDecision) -> bool:
    """Return whether a task has a provider, or is getting room by preemption."""
    marks = (*(task.attempts[-1].preemption for task in snapshot.active), *(e.preemption for e in snapshot.borrowed))
    preemptors = {*snapshot.nominations, *(mark.task_id for mark in marks if mark)}
    return bool(decision.provider_id or decision.victims or decision.task_id in preemptors)


def _describe_entry(task: Task) -> QueueEntry:
    name, resources = task.spec.name or "", task.spec.resources.to_resources()
    return QueueEntry(id=task.id, kind=task.kind, name=name, priority=task.spec.priority, resources=resources)


def _list_remedies(snapshot: QueueSnapshot, task: Task, replay: PassReplay, ranking: Ranking) -> tuple[str, ...]:
    if task.id in snapshot.deferred:
        return ()
    remedies = (
        *_try_more_slots(snapshot, task),
        # The room for one member says nothing about a gang.
        *(() if task.gang or ranking.scores else _find_holders(snapshot, task, replay, ranking)),
        *_try_providers_back(snapshot, task),
        *_try_higher_priority(snapshot, task),
        *_try_fewer_constraints(snapshot, task),
    )
    return remedies or (
        "Free capacity, or add a provider. `iarnet providers simulate --add` shows whether one would help.",
    )


def _list_quota_remedies(snapshot: QueueSnapshot, task: Task) -> tuple[str, ...]:
    account = snapshot.accounts[task.project]
    unlimited = account.model_copy(update={"quota": Quota(max_priority=account.quota.max_priority)})
    decision = _decide(snapshot.model_copy(update={"accounts": snapshot.accounts | {task.project: unlimited}}), task)
    advice = (
        f"Stop other work of the project, or have its quota raised. See `iarnet admin quotas show {task.project}`."
    )
    return (
        (f"Without the quota, it would start {start}.", advice) if (start := _describe_start(decision)) else (advice,)
    )


def _try_more_slots(snapshot: QueueSnapshot, task: Task) -> Iterator[str]:
    unlimited = snapshot.max_concurrent + len(snapshot.active) + len(snapshot.queued)
    if start := _describe_start(_decide(snapshot.model_copy(update={"max_concurrent": unlimited}), task)):
        yield f"With a higher tasks.max_concurrent, it would start {start}."


def _find_holders(snapshot: QueueSnapshot, task: Task, replay: PassReplay, ranking: Ranking) -> Iterator[str]:
    """Name the least running work whose end makes room."""
    options: list[tuple[list[Lease], str]] = []
    own = [build_task_lease(each) for each in snapshot.active if not each.spec.allocation]
    ledgers = {state.info.id: state.info.ledger_key for state in snapshot.providers}
    full = [rejection.provider_id for rejection in ranking.rejections if rejection.filter == "resources"]
    for id in full[:_MAX_TRIED_PROVIDERS]:
        leases = [each for each in (*own, *snapshot.borrowed) if ledgers.get(each.provider_id) == ledgers[id]]
        if holders := _select_holders(build_queued_demand(task, snapshot), replay.placer.get_state(id), leases):
            options.append((holders, id))
    if options:
        holders, id = min(options, key=lambda option: len(option[0]))
        yield f"{id} has room for it after the end of {format_names([name_victim(each) for each in holders])}."


def _select_holders(demand: PlacementDemand, state: ProviderState, leases: Sequence[Lease]) -> list[Lease]:
    demands, candidates = [demand], (Victim(0, (lease,)) for lease in leases)
    found = select_victims(
        candidates, lambda ended: not find_provider_rejection(demands, release_leases(state, ended))
    )
    return list_leases(found or ())


def _try_providers_back(snapshot: QueueSnapshot, task: Task) -> Iterator[str]:
    down = {state.info.id: "cordoned" for state in snapshot.providers if state.is_cordoned}
    down |= {state.info.id: state.status for state in snapshot.providers if state.status != "active"}
    if not down:
        return
    providers = tuple(without_cordon(state).model_copy(update={"status": "active"}) for state in snapshot.providers)
    if (id := _decide(snapshot.model_copy(update={"providers": providers}), task).provider_id) in down:
        yield f"It would start on {id}, if that provider were not {down[id]}."


def _try_higher_priority(snapshot: QueueSnapshot, task: Task) -> Iterator[str]:
    others = {each.spec.priority for each in (*snapshot.queued, *snapshot.active)}
    others |= {lease.priority for lease in snapshot.borrowed}
    higher = sorted(priority + 1 for priority in others if task.spec.priority <= priority < MAX_PRIORITY)
    for priority in dict.fromkeys((*higher[: _MAX_TRIED_PRIORITIES - 1], *higher[-1:])):
        if start := _describe_start(_decide(snapshot, task, priority=priority)):
            yield f"With priority {priority}, it would start {start}."
            return


def _try_fewer_constraints(snapshot: QueueSnapshot, task: Task) -> Iterator[str]:
    spec, unconstrained = task.spec, PlacementConstraints()
    relaxed: dict[str, dict[str, object]] = {
        f"placement.{name}": {"placement": spec.placement.model_copy(update={name: getattr(unconstrained, name)})}
        for name in _CONSTRAINTS
        if getattr(spec.placement, name) != getattr(unconstrained, name)
    }
    for name, default in (("gpu_models", ()), ("gpu_memory_bytes", 0)):
        if getattr(spec.devices, name):
            relaxed[f"devices.{name}"] = {"devices": spec.devices.model_copy(update={name: default})}
    for path, changes in relaxed.items():
        if start := _describe_start(_decide(snapshot, task, **changes)):
            yield f"Without {path}, it would start {start}."


def _decide(snapshot: QueueSnapshot, task: Task, **changes: object) -> QueueDecision:
    """Return the decision for a task if its spec, and that of its whole gang, had these fields."""
    members, spec = task.gang or (task.id,), task.spec.model_copy(update=changes)
    queued = tuple(t.model_copy(update={"spec": spec}) if t.id in members else t for t in snapshot.queued)
    return next(d for d in plan_dispatch(snapshot.model_copy(update={"queued": queued})) if d.task_id in members)


def _describe_start(decision: QueueDecision) -> str:
    if decision.victims:
        victims = format_names([name_victim(lease) for lease in decision.victims])
        return f"on {decision.victims[0].provider_id} by preempting {victims}"
    return decision.provider_id and f"on {decision.provider_id}"
