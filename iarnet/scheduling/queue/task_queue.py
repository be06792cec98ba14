"""The discipline of the task queue: which tasks start now, where, and why the others wait (decision 0140)."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from functools import cached_property
from typing import NamedTuple

from iarnet.errors import InsufficientCapacity
from iarnet.models.claim_state import ClaimState
from iarnet.models.container import ContainerOptions
from iarnet.models.lease import Lease
from iarnet.models.placement import MODEL_ACCESS, PlacementDemand, ProviderRejection, Requirement
from iarnet.models.pod_limits import find_option_refusal, find_user_refusal
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.provider import ProviderState
from iarnet.models.quantity import format_milli_units, format_size
from iarnet.models.resources import Capacity, Resources
from iarnet.models.task import Task, TaskAttempt, TaskKind, TaskSpec
from iarnet.models.task_queue import QueueSnapshot
from iarnet.models.task_volumes import VolumeStatus
from iarnet.scheduling.placement.affinity import build_array_name, qualify_terms
from iarnet.scheduling.placement.capacity import allocatable_resources, group_by_ledger
from iarnet.scheduling.placement.devices import describe_device_shortage, mark_used, release_devices
from iarnet.scheduling.placement.filters import find_provider_rejection, without_cordon
from iarnet.scheduling.placement.machines import describe_pool_growth
from iarnet.scheduling.placement.placer import Booking, Placer
from iarnet.scheduling.placement.provider_ranks import Ranking, rank_providers
from iarnet.scheduling.placement.volumes import find_volume_obstacle, list_preferred_data
from iarnet.scheduling.queue.fair_share import FairOrder, QuotaGate, group_units
from iarnet.scheduling.queue.gang_zones import GangZones
from iarnet.scheduling.queue.preemption import PreemptionPlanner
from iarnet.scheduling.queue.volume_placement import (
    find_home_obstacle,
    list_preferred_exclusions,
)

_EXPLAINED_PROVIDERS = 3
_BEHIND_OTHERS = "Waiting for capacity, behind tasks that have a higher priority or were submitted earlier."
_BEHIND_PROJECTS = "Waiting for capacity, behind earlier or higher priority work, or projects with a smaller share."


class QueueDecision(NamedTuple):
    """A task starts on `provider_id`, or waits for the `reason`.

    Attributes:
        awaited: The providers that borrowers must leave to it.
        held: The providers that it keeps later tasks off.
        victims: The leases to preempt for it. For a gang, the first member's decision has them all.
        owners: The peers' providers whose owners are to be asked to preempt for it, in this order.
        awaits_quota: It waits for its project's quota, so the providers have not been looked at.
        is_preempting: Work that is being preempted makes room for it.
        anchor: For a gang that waits, a provider of the zone in which the most members fit.
    """

    task_id: str
    provider_id: str = ""
    reason: str = ""
    awaited: frozenset[str] = frozenset()
    victims: tuple[Lease, ...] = ()
    owners: tuple[str, ...] = ()
    held: frozenset[str] = frozenset()
    awaits_quota: bool = False
    is_preempting: bool = False
    anchor: str = ""


def order_queue(tasks: Sequence[Task]) -> list[Task]:
    """Sort tasks, given in the order of their submission, by priority and then age."""
    return sorted(tasks, key=lambda task: (-task.spec.priority, task.submitted_at))


def build_task_demand(
    spec: TaskSpec,
    array: str = "",
    claim: ClaimState | None = None,
    project: str = DEFAULT_PROJECT,
    volumes: Mapping[str, VolumeStatus] = {},
) -> PlacementDemand:
    """Return the requirements of a task or a claim for placement.

    `array` is the result of `build_array_name`, and `volumes` has the project's named volumes.
    """
    constraints, names = spec.placement, qualify_terms(project, filter(None, [spec.name]))
    if constraints.affinity or constraints.anti_affinity:
        terms = {key: qualify_terms(project, getattr(constraints, key)) for key in ("affinity", "anti_affinity")}
        constraints = constraints.model_copy(update=terms)
    if data := list_preferred_data(spec.volumes):
        constraints = constraints.model_copy(update={"data": (*constraints.data, *data)})
    uses = {
        Requirement("publish_ports", "publishes a port"): spec.ports,
        Requirement("port_forwarding", "has ports"): claim and claim.options.ports,
        Requirement("disk_limit", "has a disk limit"): spec.resources.storage_bytes,
        Requirement("task_files", "has input or output files"): spec.uses_files,
        MODEL_ACCESS: spec.models,
    }
    options = {"bandwidth_bps": spec.resources.bandwidth_bps, "pids": spec.pids_limit, **dict(spec.options)}
    refusal = find_user_refusal(spec.user) or find_option_refusal(ContainerOptions(**dict(spec.options)))
    return PlacementDemand(
        component="claim" if claim else "task",
        names=tuple(filter(None, (*names, array))),
        array=array,
        resources=spec.resources.to_resources(),
        devices=spec.devices,
        workload=spec.type,
        container_options=tuple(name for name, is_set in options.items() if is_set),
        requirements=tuple(requirement for requirement, is_used in uses.items() if is_used),
        mounts=tuple((mount, volumes.get(mount.name or "")) for mount in spec.volumes),
        needs_secrets=bool(spec.secrets or spec.models),
        constraints=constraints,
        pod_refusal=refusal.describe() if refusal else "",
    )


def build_queued_demand(task: Task, snapshot: QueueSnapshot) -> PlacementDemand:
    """Return the demand with which the queue places a row."""
    volumes = snapshot.volumes.get(task.project, {})
    demand = build_task_demand(task.spec, build_array_name(task), task.claim, task.project, volumes)
    return demand.model_copy(update={"architectures": task.build.architectures}) if task.build else demand


def plan_dispatch(snapshot: QueueSnapshot) -> list[QueueDecision]:
    """Decide for each queued task, in the order of the queue. The members of a gang are decided together.

    A task that fits nowhere preempts lower priorities if it then fits. Otherwise it keeps later tasks off the
    providers where it will fit once the running tasks have ended, so small tasks cannot starve a large one. They may
    still start anywhere else. The providers of one machine count as one.

    Projects take turns as `FairOrder` describes. A task that its project's quota does not admit neither preempts nor
    keeps other projects off a provider.
    """
    planner = _QueuePlanner(snapshot)
    decisions = [decision for members in planner.order for decision in planner.decide(members)]
    chosen = planner.finish()
    return [each._replace(provider_id=chosen.get(each.task_id, "")) for each in decisions]


class _QueuePlanner:
    """The capacity and the slots that one pass has handed out. `members` is always a single task or a gang."""

    def __init__(self, snapshot: QueueSnapshot) -> None:
        usable = list_usable_providers(snapshot.providers, snapshot.queued)
        assumed = [*map(assume_peer_limit, usable)]
        is_shared = len({task.project for task in snapshot.queued}) > 1
        totals = _sum_capacity(assumed) if is_shared else Resources()
        self.order = FairOrder(group_units(order_queue(snapshot.queued)), snapshot, totals)
        self._behind_others = _BEHIND_PROJECTS if is_shared else _BEHIND_OTHERS
        self._quotas = QuotaGate(snapshot.active, snapshot.accounts)
        self._snapshot = snapshot
        self._placer = Placer(assumed, snapshot.context)
        self._preemptions = PreemptionPlanner(snapshot, self._placer)
        self._pools = group_by_ledger(usable)
        self._peers = {state.info.id for state in usable if state.info.node_id}
        self._usable = usable
        self._adopted = {s.info.id: "It runs only adopted applications." for s in usable if s.info.adopted_origin_id}
        self._slots = snapshot.max_concurrent - sum(task.needs_slot for task in snapshot.active)
        self._bookings: dict[str, Booking] = {}
        self._demands: dict[tuple[str, str, bool, bool], tuple[PlacementDemand, str]] = {}
        self._reasons: dict[tuple[str, int, str], tuple[str, str]] = {}
        # Later tasks start on neither of these, but may preempt where an earlier one has been promised room.
        self._held: set[str] = set()
        self._promised: set[str] = set()
        self._open_to_borrowers: set[str] = set()

    def decide(self, members: Sequence[Task]) -> list[QueueDecision]:
        """Return a decision for each member. `finish` has the providers of those that start."""
        first = self._decide_unit(members)
        return [first, *(QueueDecision(task.id, reason=first.reason) for task in members[1:])]

    def finish(self) -> dict[str, str]:
        """Return the provider of each task that starts, by task ID."""
        if not self._promised:  # a task could move into the room that victims leave
            self._placer.improve()
        return {id: booking.provider_id for id, booking in self._bookings.items()}

    def _decide_unit(self, members: Sequence[Task]) -> QueueDecision:
        task = members[0]
        if reason := self._quotas.find_obstacle(members):
            return QueueDecision(task.id, reason=reason, awaits_quota=True)
        if reason := find_volume_obstacle(task.spec.volumes, self._snapshot.volumes.get(task.project, {})):
            return QueueDecision(task.id, reason=f"Waiting for a volume: {reason}.")
        if reason := self._snapshot.deferred.get(task.id) or self._find_queue_obstacle(members):
            return QueueDecision(task.id, reason=reason)
        if reason := find_home_obstacle(task, self._snapshot.providers):
            return QueueDecision(task.id, reason=reason)
        demand, shape = self._get_demand(task)
        # Free capacity and a project's priorities only shrink during a pass, so a misfit needs no second look.
        key = (shape, len(members), task.project)
        if key in self._reasons and task.id not in self._snapshot.nominations:
            reason, anchor = self._reasons[key]
            return QueueDecision(task.id, reason=reason, anchor=anchor)
        decision = self._start(members, demand) or self._preempt(members, demand)
        if decision is None:
            return self._wait(members, demand, key)
        decision = decision._replace(is_preempting=task.id not in self._bookings)
        self._slots -= task.needs_slot * len(members)
        self._quotas.charge(members)
        self.order.charge(members)
        return decision

    def _get_demand(self, task: Task) -> tuple[PlacementDemand, str]:
        """Return a task's demand and its JSON. Equal specs share them, which also spares the placer a lookup."""
        array, claim = build_array_name(task), task.claim
        key = (
            task.project + task.spec.model_dump_json() + (",".join(task.build.architectures) if task.build else ""),
            array,
            claim is not None,
            bool(claim and claim.options.ports),
        )
        if key not in self._demands:
            demand = build_queued_demand(task, self._snapshot)
            self._demands[key] = demand, demand.model_dump_json()
        return self._demands[key]

    @cached_property
    def _drained(self) -> dict[str, ProviderState]:
        """The states without running tasks. A peer keeps its last reported share: others may hold the rest."""
        return {s.info.id: _without_tasks(s, self._pools[s.info.id], self._snapshot) for s in self._usable}

    @cached_property
    def _zones(self) -> GangZones:
        return GangZones(self._usable, self._snapshot.routes)

    def _find_queue_obstacle(self, members: Sequence[Task]) -> str:
        limit, size = self._snapshot.max_concurrent, len(members)
        if size < len(members[0].gang):
            return "Waiting for the other members of its gang to stop."
        if not members[0].needs_slot or size <= self._slots:
            return ""
        if size == 1:
            return f"Waiting for a slot: tasks.max_concurrent is {limit}, and all slots are in use."
        if size <= limit:  # later tasks must not take the slots that become free
            self._slots = 0
        return f"Waiting for {size} slots for its gang: tasks.max_concurrent is {limit}, and too few are free."

    def _start(self, members: Sequence[Task], demand: PlacementDemand) -> QueueDecision | None:
        """Book a provider for every member, or for none."""
        # While a peer is asked, another task could take what the victims free.
        closed = self._held | self._promised | (self._peers if self._preemptions.has_victims(members[0]) else set())
        # Spreading is impossible on a provider that is alone in its zone.
        is_spread = members[0].gang and demand.constraints.spread
        for excluded in (closed | self._zones.list_isolated(), closed) if is_spread else (closed,):
            for bookings in self._try_zones(members, demand, excluded):
                if len(bookings) == len(members):
                    self._bookings |= {task.id: each for task, each in zip(members, bookings, strict=True)}
                    return QueueDecision(members[0].id)
        return None

    def _try_zones(
        self, members: Sequence[Task], demand: PlacementDemand, closed: Set[str]
    ) -> Iterator[list[Booking]]:
        """Book as many members as fit in each zone, the best one first. They are released before the next one."""
        while bookings := self._book(members, demand, closed):
            yield bookings
            for each in bookings:
                self._placer.release(each)
            closed = closed | self._zones.list_inside(bookings[0].provider_id)

    def _book(self, members: Sequence[Task], demand: PlacementDemand, closed: Set[str]) -> list[Booking]:
        """Book members in the zone of the first one's provider, until one does not fit."""
        bookings, counts = list[Booking](), Counter[str]()
        for task in members:
            excluded = frozenset((*closed, *self._list_refusals(task, counts)))
            tries = list_preferred_exclusions(task, self._usable)
            places = (self._placer.place(demand, excluded | others, name=task.id) for others in tries)
            if not (booking := next(filter(None, places), None)):
                break
            if task.gang:  # a move could exceed what an owner has room for
                booking.excluded = None
                closed = closed if bookings else closed | self._zones.list_outside(booking.provider_id)
            bookings.append(booking)
            counts[booking.provider_id] += 1
        return bookings

    def _preempt(self, members: Sequence[Task], demand: PlacementDemand) -> QueueDecision | None:
        """Make room on this node's providers, unless an owner is already making room."""
        task = members[0]
        peer = self._snapshot.nominations.get(task.id, "")
        if peer in self._peers - self._held and self._may_ask(task, peer):
            self._promised.add(peer)
            return QueueDecision(task.id, reason=_describe_preemption([peer]), owners=(peer,), held=frozenset([peer]))
        closed, own = {*self._held, *self._list_refusals(task)}, (s for s in self._usable if not s.info.node_id)
        zones = (
            (self._zones.list_outside(zone[0].info.id) for zone in self._zones.split(own)) if task.gang else [set()]
        )
        plans = (self._preemptions.plan(members, demand, closed | outside) for outside in zones)
        if not (plan := next(filter(None, plans), None)):
            return None
        awaited = self._add_siblings(plan.provider_ids)
        self._promised |= awaited
        reason = _describe_preemption(plan.provider_ids)
        return QueueDecision(task.id, reason=reason, awaited=awaited, victims=plan.victims, held=awaited)

    def _wait(self, members: Sequence[Task], demand: PlacementDemand, key: tuple[str, int, str]) -> QueueDecision:
        task, ranking, closed = members[0], self._placer.rank(demand), self._held | self._promised
        future, anchor = self._find_future_providers(demand, len(members)), ""
        if future and future <= closed:
            reason = self._behind_others
        elif task.gang:
            reason, anchor = self._explain_gang_wait(members, demand)
        else:
            reason = _explain_wait(ranking, self._list_refusals(task))
        growth = describe_pool_growth(self._snapshot.pools, demand, self._snapshot.context.location.region)
        self._reasons[key] = (self._behind_others if future else reason) + growth, anchor
        self._held |= future
        if future:
            self.order.charge(members)
        # An owner cannot know that the rest of a gang will fit elsewhere.
        peers = () if task.gang else (id for id in ranking.suitable if id in self._peers and id not in closed)
        owners = tuple(id for id in peers if self._may_ask(task, id))
        owners = owners if owners and self._quotas.allow_request(members) else ()
        awaited = future - self._open_to_borrowers
        return QueueDecision(
            task.id, reason=reason + growth, awaited=awaited, owners=owners, held=future, anchor=anchor
        )

    def _may_ask(self, task: Task, peer: str) -> bool:
        """Return whether an owner, which knows no projects, could choose only victims that the task outranks."""
        return not self._preemptions.has_protected_work(task, self._pools[peer])

    def _find_future_providers(self, demand: PlacementDemand, size: int) -> frozenset[str]:
        """Return the providers that a task or a gang can use once the running tasks have ended."""
        fitting = [
            state
            for id, state in self._drained.items()
            if not (find_provider_rejection([demand], state) or self._placer.is_avoided(demand, id))
        ]
        if size == 1:
            return self._add_siblings(state.info.id for state in fitting)
        zones = [zone for zone in self._zones.split(fitting) if _count_placeable(demand, zone, size) == size]
        future = self._add_siblings(state.info.id for zone in zones for state in zone)
        if all(_count_placeable(demand, [s for s in zone if not s.info.node_id], size) < size for zone in zones):
            # Otherwise two nodes could refuse each other's gangs forever (decision 0160).
            self._open_to_borrowers |= future
        return future

    def _explain_gang_wait(self, members: Sequence[Task], demand: PlacementDemand) -> tuple[str, str]:
        """Place as many members as possible. Return what hinders the next one, and the first one's provider."""
        closed = self._held | self._promised
        tried = [(len(each), each[0].provider_id) for each in self._try_zones(members, demand, closed)]
        _, anchor = max(tried, key=lambda each: each[0], default=(0, ""))
        separated = self._zones.explain_outside(anchor) if anchor else {}
        bookings = self._book(members, demand, closed | separated.keys())
        refusals = self._list_refusals(members[0], Counter(each.provider_id for each in bookings))
        obstacle = _explain_wait(self._placer.rank(demand), refusals | separated)
        for each in bookings:
            self._placer.release(each)
        return f"{obstacle} Its gang starts as a whole, and {len(bookings)} of {len(members)} members fit.", anchor

    def _list_refusals(self, task: Task, placed: Mapping[str, int] | None = None) -> dict[str, str]:
        """Return the reasons of the providers that refuse a task beside the `placed` members of its gang."""
        counts = placed or {}
        covering = (r for r in self._snapshot.refusals if r.covers(task.spec, counts.get(r.provider_id, 0) + 1))
        refusals = {each.provider_id: each.reason for each in covering}
        return refusals | ({} if task.job else self._adopted)

    def _add_siblings(self, provider_ids: Iterable[str]) -> frozenset[str]:
        return frozenset(sibling for id in provider_ids for sibling in self._pools[id])


def list_usable_providers(providers: Iterable[ProviderState], queued: Iterable[Task]) -> list[ProviderState]:
    """Leave out the providers of adopted applications, except those that a queued job needs."""
    needed = {id for task in queued if task.job for id in task.spec.placement.providers}
    return [state for state in providers if not state.info.adopted_origin_id or state.info.id in needed]


def assume_peer_limit(state: ProviderState) -> ProviderState:
    """Return a peer's provider as if this node were its only user, and any other provider unchanged.

    What a peer has reported as free is seconds old, so its owner is asked for each task instead (decision 0145).
    """
    if (limit := state.info.peer_limit) is None:
        return state
    capacity = Capacity(total=limit, used=Resources(), available=limit, devices=mark_used(state.capacity.devices, ()))
    peer_usage = limit.minus(allocatable_resources(state))
    return state.model_copy(update={"capacity": capacity, "managed_usage": Resources(), "peer_usage": peer_usage})


def list_possible_providers(
    spec: TaskSpec, providers: Sequence[ProviderState], claim: ClaimState | None = None
) -> list[ProviderState]:
    """Return the providers that could run a task if they were idle, wherever its volumes are now."""
    idle = [_make_idle(assume_peer_limit(without_cordon(s))) for s in providers if not s.info.adopted_origin_id]
    demand = build_task_demand(spec.model_copy(update={"volumes": ()}), claim=claim)
    eligible = rank_providers([demand], idle).eligible
    return [state for state in providers if state.info.id in eligible]


def require_possible_fit(
    spec: TaskSpec,
    providers: Sequence[ProviderState],
    kind: TaskKind = "task",
    claim: ClaimState | None = None,
    *,
    is_job: bool = False,
    volumes: Mapping[str, VolumeStatus] = {},
) -> None:
    """Raise `InsufficientCapacity` with the nearest fit if no provider could run a task even if it were idle."""
    reachable = {name: status.model_copy(update={"is_reachable": True}) for name, status in volumes.items()}
    demand = build_task_demand(spec, claim=claim, volumes=reachable)
    idle = [
        _make_idle(assume_peer_limit(without_cordon(s))) for s in providers if is_job or not s.info.adopted_origin_id
    ]
    ranking = rank_providers([demand], idle)
    if ranking.scores and spec.gang:
        _require_gang_fit(demand, idle, spec.count)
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


def _require_gang_fit(demand: PlacementDemand, idle: Sequence[ProviderState], size: int) -> None:
    counts = [_count_placeable(demand, zone, size) for zone in GangZones(idle).split(idle)]
    if max(counts) < size:
        subject = "the providers that can reach each other" if sum(counts) > max(counts) else "the providers"
        raise InsufficientCapacity(
            f"The gang can never fit. Even when they are idle, {subject} have room for {max(counts)} of its "
            f"{size} members.",
            where="count",
            hint="Use fewer or smaller members, or add a provider.",
        )


def _sum_capacity(states: Iterable[ProviderState]) -> Resources:
    by_ledger = {state.info.ledger_key: state.capacity.total for state in states if state.status == "active"}
    return sum(by_ledger.values(), Resources())


def _count_placeable(demand: PlacementDemand, states: Sequence[ProviderState], limit: int) -> int:
    placer = Placer(states)
    return sum(placer.place(demand) is not None for _ in range(limit))


def _without_tasks(state: ProviderState, pool: Sequence[str], snapshot: QueueSnapshot) -> ProviderState:
    """Return a provider's state once the running tasks have ended. Claims and allocations stay, like applications."""
    counted = [task for task in snapshot.active if not task.spec.allocation and (task.needs_slot or task.is_ending)]
    own = [task.spec.resources.to_resources() for task in counted if task.attempts[-1].provider_id in pool]
    borrowed = [each for each in snapshot.borrowed if not each.is_claim or each.preemption]
    held = sum((*own, *(each.resources for each in borrowed if each.provider_id in pool)), Resources())
    if state.granted:
        attempts = (task.attempts[-1] for task in counted)
        holders: tuple[TaskAttempt | Lease, ...] = (*attempts, *borrowed)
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
        return (
            "Request devices that `iarnet providers gpus` lists. If one is missing there, "
            "run `iarnet doctor` on its node."
        )
    return f"Request at most {_describe_room(demand.resources, state)}, or add a larger provider."


def _describe_room(needed: Resources, state: ProviderState) -> str:
    amounts = (
        f"{(format_milli_units if kind.endswith('millis') else format_size)(total)} of {kind.partition('_')[0]}"
        for kind, _, total in _list_shortages(needed, state)
    )
    return " and ".join(amounts) or "what one of its machines has"


def _describe_preemption(provider_ids: Iterable[str]) -> str:
    return f"Waiting for capacity: preempted work is stopping on {', '.join(sorted(set(provider_ids)))}."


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
