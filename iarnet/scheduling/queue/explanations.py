"""The reasons behind the decisions of `plan_dispatch` (decision 0161).

Planning looks only at the best provider. The others are ranked here, by booking the same decisions in the same order.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import cached_property

from iarnet.models.devices import GPU, WHOLE_DEVICE_MILLIS, Device
from iarnet.models.explanation import DeviceOption, PlacementDecision
from iarnet.models.placement import PlacementDemand, ProviderRejection, ProviderScore
from iarnet.models.provider import ProviderState
from iarnet.models.task import Task
from iarnet.models.task_queue import QueueSnapshot
from iarnet.scheduling.placement.devices import DeviceAllocator
from iarnet.scheduling.placement.placer import Placer
from iarnet.scheduling.placement.provider_ranks import Ranking
from iarnet.scheduling.queue.gang_zones import GangZones
from iarnet.scheduling.queue.task_queue import (
    QueueDecision,
    assume_peer_limit,
    build_queued_demand,
    list_usable_providers,
)
from iarnet.scheduling.queue.volume_placement import get_volume_provider

MAX_STORED_PROVIDERS = 5
"""How many scores, and how many rejections, a decision keeps."""

_MAX_REASON_LENGTH = 300


def explain_placements(snapshot: QueueSnapshot, decisions: Sequence[QueueDecision]) -> dict[str, PlacementDecision]:
    """Return the reasons for each of a pass's decisions that starts a task, by task ID."""
    if not any(decision.provider_id for decision in decisions):
        return {}
    replay, explained = PassReplay(snapshot), dict[str, PlacementDecision]()
    for decision in decisions:
        if decision.provider_id:
            explained[decision.task_id] = replay.explain_choice(decision)
        replay.apply(decision)
    return explained


class PassReplay:
    """The providers as the next task of a pass has found them, once the earlier decisions have been applied.

    Attributes:
        placer: Holds the bookings of those decisions.
    """

    def __init__(self, snapshot: QueueSnapshot) -> None:
        usable = list_usable_providers(snapshot.providers, snapshot.queued)
        self.placer = Placer(map(assume_peer_limit, usable), snapshot.context)
        self._snapshot = snapshot
        self._devices = {state.info.id: state.capacity.devices for state in usable}
        self._tasks = {task.id: task for task in snapshot.queued}
        self._holders: dict[str, str] = {}
        self._shown: dict[str, set[str]] = {}

    def apply(self, decision: QueueDecision) -> None:
        """Book the provider of a task that starts, or note those that it keeps later tasks off."""
        if decision.provider_id:
            demand = build_queued_demand(self._tasks[decision.task_id], self._snapshot)
            self.placer.reserve(demand, decision.provider_id, name=decision.task_id)
        for provider_id in decision.held:
            self._holders.setdefault(provider_id, decision.task_id)

    def rank(self, task: Task, anchor: str = "") -> Ranking:
        """Rank all providers for a task. Those that the queue withholds from it count as rejected.

        So do those that cannot share its gang with the provider `anchor`.
        """
        return _withhold(
            self.placer.rank(build_queued_demand(task, self._snapshot)), self._list_withheld(task, anchor)
        )

    def explain_choice(self, decision: QueueDecision) -> PlacementDecision:
        """Explain the next decision, which starts a task."""
        task, chosen = self._tasks[decision.task_id], decision.provider_id
        demand, withheld = build_queued_demand(task, self._snapshot), self._list_withheld(task, chosen)
        withheld.pop(chosen, None)
        best: list[str] = []
        while len(best) < MAX_STORED_PROVIDERS and (id := self.placer.choose(demand, frozenset((*withheld, *best)))):
            best.append(id)
        best = best if chosen in best else [*best[: MAX_STORED_PROVIDERS - 1], chosen]
        # All providers are ranked once for equal demands, so that a large array stays fast among many providers.
        shown = self._shown.get(key := demand.model_dump_json(exclude={"names"}))
        ranking = _withhold(self.placer.rank(demand, None if shown is None else shown | {*best}), withheld)
        scores = {score.provider_id: score for score in ranking.scores}
        rejections = ranking.list_closest_rejections(MAX_STORED_PROVIDERS)
        self._shown[key] = {*best, *(rejection.provider_id for rejection in rejections)}
        ordered = tuple(scores[id] for id in best if id in scores)
        has_files = get_volume_provider(task) == chosen
        reason = (
            "it has the files of the previous attempt" if has_files else _describe_choice(chosen, ordered, demand)
        )
        if self._snapshot.nominations.get(task.id) == chosen:
            reason += "; its owner has preempted other work"
        return PlacementDecision(
            policy=ranking.policy,
            reason=reason,
            scores=ordered,
            rejections=tuple(r.model_copy(update={"reason": r.reason[:_MAX_REASON_LENGTH]}) for r in rejections),
            device_options=_list_device_options(demand, self._devices[chosen], self.placer.get_state(chosen)),
        )

    @cached_property
    def _zones(self) -> GangZones:
        return GangZones(self._snapshot.providers, self._snapshot.routes)

    def _list_withheld(self, task: Task, anchor: str) -> dict[str, ProviderRejection]:
        outside = self._zones.explain_outside(anchor) if task.gang and anchor else {}
        separated = (ProviderRejection(provider_id=id, filter="network", reason=text) for id, text in outside.items())
        held = (
            ProviderRejection(
                provider_id=id, filter="queue", reason=f"kept for {holder}, which is ahead in the queue"
            )
            for id, holder in self._holders.items()
        )
        refused = (
            ProviderRejection(provider_id=each.provider_id, filter="refusal", reason=each.reason.removesuffix("."))
            for each in self._snapshot.refusals
            if each.covers(task.spec)
        )
        return {rejection.provider_id: rejection for rejection in (*held, *refused, *separated)}


def _withhold(ranking: Ranking, withheld: Mapping[str, ProviderRejection]) -> Ranking:
    scores = tuple(score for score in ranking.scores if score.provider_id not in withheld)
    rejections = (withheld[id] for id in ranking.eligible if id in withheld)
    return replace(ranking, scores=scores, rejections=(*rejections, *ranking.rejections))


def _describe_choice(chosen: str, scores: Sequence[ProviderScore], demand: PlacementDemand) -> str:
    if len(scores) < 2:
        return "the only eligible provider"
    first, second = scores[:2]
    if first.provider_id != chosen:
        return f"chosen together with other work, although {first.provider_id} is better for this one alone"
    if any(score.total > first.total for score in scores):
        return "its failure domain has the fewest of its array" if demand.array else "the node's own cluster"
    if first.total == second.total:
        return f"the best score, which it shares with {second.provider_id}"
    return f"the best score; {second.provider_id} came second"


def _list_device_options(
    demand: PlacementDemand, devices: Sequence[Device], state: ProviderState
) -> tuple[DeviceOption, ...]:
    """Describe the devices of the requested kinds. For a peer, `devices` has what others were reported to use."""
    kinds = {*demand.devices.counts, *([GPU] if demand.resources.gpu_millis else [])}
    allocator = DeviceAllocator(devices, state.granted)
    return tuple(
        DeviceOption(
            device_id=device.id,
            kind=device.kind,
            model=device.model,
            memory_bytes=device.memory_bytes,
            free_millis=(free := allocator.get_free_millis(device)),
            rejection=_find_device_rejection(demand, device, free),
        )
        for device in devices
        if device.kind in kinds
    )


def _find_device_rejection(demand: PlacementDemand, device: Device, free_millis: int) -> str:
    millis = demand.resources.gpu_millis if device.kind == GPU else WHOLE_DEVICE_MILLIS
    if not device.is_healthy:
        return "unhealthy"
    if device.kind == GPU and not demand.devices.accepts_gpu(device):
        return "too little memory" if device.memory_bytes < demand.devices.gpu_memory_bytes else "another model"
    if device.parent_id and millis > WHOLE_DEVICE_MILLIS:
        return "a MIG instance cannot be combined"
    return "in use" if free_millis < min(millis, WHOLE_DEVICE_MILLIS) else ""
