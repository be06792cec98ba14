"""Placement of many single instances: greedy assignment, then local search (decision 0158)."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from iarnet.models.placement import PlacementDemand
from iarnet.models.provider import ProviderState
from iarnet.models.scheduler import PlacementContext, PolicyName
from iarnet.scheduling.placement.affinity import find_avoided_workload
from iarnet.scheduling.placement.candidates import Candidate, Request, build_candidates
from iarnet.scheduling.placement.capacity import add_reservation
from iarnet.scheduling.placement.devices import describe_device_shortage
from iarnet.scheduling.placement.filters import find_provider_rejection
from iarnet.scheduling.placement.local_search import Item, Option, reduce_cost
from iarnet.scheduling.placement.provider_heap import ProviderHeap
from iarnet.scheduling.placement.provider_ranks import Ranking, rank_candidates

_MAX_SEARCHED_BOOKINGS = 200


@dataclass(eq=False)
class Booking:
    """Capacity that a `Placer` has given to a demand.

    Attributes:
        names: What affinity terms call the instance.
        excluded: Where `Placer.improve` must not move it. If None, it stays where it is.
    """

    demand: PlacementDemand
    provider_id: str
    names: tuple[str, ...]
    excluded: frozenset[str] | None = None


def place(
    demands: Sequence[PlacementDemand],
    providers: Sequence[ProviderState],
    policy: PolicyName = "default",
    seed: int = 0,
) -> list[str]:
    """Return a provider's ID for each demand of one instance, or "" if none has room. Earlier demands come first.

    The result depends only on the arguments. The queue takes the same steps with a `Placer`.
    """
    placer = Placer(providers, PlacementContext(policy=policy, seed=seed))
    bookings = [placer.place(demand) for demand in demands]
    placer.improve()
    return [booking.provider_id if booking else "" for booking in bookings]


class Placer:
    """Places demands of one instance each, and tracks the capacity that they take.

    Equal demands share a heap of the providers, in which only those that have changed are scored again. Passing the
    same object for equal demands is faster still.
    """

    def __init__(self, providers: Iterable[ProviderState], context: PlacementContext = PlacementContext()) -> None:
        self._context = context
        self._candidates = build_candidates(providers, context)
        self._ledgers: defaultdict[str, list[Candidate]] = defaultdict(list)
        self._nodes: defaultdict[str, list[Candidate]] = defaultdict(list)
        for candidate in self._candidates.values():
            self._ledgers[candidate.ledger].append(candidate)
            self._nodes[candidate.node].append(candidate)
        self._bookings: defaultdict[str, list[Booking]] = defaultdict(list)
        self._states: dict[str, tuple[ProviderState, int]] = {}
        self._requests: dict[str, Request] = {}
        self._known_demands: dict[int, tuple[PlacementDemand, Request]] = {}
        self._heaps: dict[Request, ProviderHeap] = {}
        self._heaps_by_array: defaultdict[str, list[ProviderHeap]] = defaultdict(list)
        self._changes: list[Candidate] = []
        self._turn = len(context.turns)

    def place(
        self, demand: PlacementDemand, excluded: frozenset[str] = frozenset(), *, name: str = ""
    ) -> Booking | None:
        """Reserve capacity on the provider that `choose` returns, if any. `improve` may move the booking."""
        if not (provider_id := self.choose(demand, excluded)):
            return None
        booking = self.reserve(demand, provider_id, name=name)
        booking.excluded = excluded
        return booking

    def choose(self, demand: PlacementDemand, excluded: frozenset[str] = frozenset()) -> str:
        """Return the ID of the first provider of `rank` outside `excluded`, or "". Nothing is reserved."""
        heap = self._get_heap(demand)
        changed = set(self._changes[heap.seen_changes :])
        heap.update({each for c in changed for each in self._nodes[c.node]} if heap.has_terms else changed)
        heap.seen_changes = len(self._changes)
        return heap.find_best(excluded, self._can_host)

    def reserve(self, demand: PlacementDemand, provider_id: str, *, name: str = "") -> Booking:
        """Reserve capacity on a provider without any check. Affinity terms match `name` and the demand's names."""
        booking = Booking(demand, provider_id, (*demand.names, name) if name else demand.names)
        self._add(booking)
        self._turn += 1
        self._candidates[provider_id].turn = self._turn
        return booking

    def release(self, booking: Booking) -> None:
        """Take a booking back. Its provider keeps its new place in the order of `round-robin`."""
        ledger = self._candidates[booking.provider_id].ledger
        self._bookings[ledger].remove(booking)
        for candidate in self._ledgers[ledger]:
            self._states.pop(candidate.id, None)
        self._account(booking, -1)
        for heap in self._heaps_by_array.pop(booking.demand.array, ()):  # a whole failure domain has become better
            del self._heaps[heap.request]

    def rank(self, demand: PlacementDemand, among: Iterable[str] | None = None) -> Ranking:
        """Return the score or rejection of all providers, or of those `among` some IDs. Each of them takes time."""
        ids = self._candidates if among is None else sorted(among)
        pairs = [(self._candidates[id], self.get_state(id)) for id in ids]
        return rank_candidates(self._get_request(demand), pairs)

    def is_avoided(self, demand: PlacementDemand, provider_id: str) -> bool:
        """Return whether the demand avoids a workload on a provider's node, so that capacity would not help."""
        return bool(find_avoided_workload([demand], self._candidates[provider_id].neighbors))

    def get_state(self, provider_id: str) -> ProviderState:
        """Return a provider's state with the reservations of the bookings."""
        candidate = self._candidates[provider_id]
        state, applied = self._states.get(provider_id, (candidate.state, 0))
        bookings = self._bookings[candidate.ledger]
        for booking in bookings[applied:]:
            state = add_reservation(state, [booking.demand.resources], booking.demand.devices)
        self._states[provider_id] = state, len(bookings)
        return state

    def improve(self) -> None:
        """Move bookings of the policy `cost` to other providers where that lowers the sum of their quotes."""
        if len(bookings := self._list_movable()[:_MAX_SEARCHED_BOOKINGS]) < 2:
            return
        options: dict[tuple[Request, frozenset[str] | None], list[Option]] = {}
        items = []
        for booking in bookings:
            heap = self._get_heap(booking.demand)
            if (key := (heap.request, booking.excluded)) not in options:
                allowed = (c for id, c in self._candidates.items() if id not in (booking.excluded or ()))
                options[key] = sorted(_build_option(heap.request, c) for c in allowed if heap.is_suitable(c))
            chosen = _build_option(heap.request, self._candidates[booking.provider_id])
            items.append(Item(heap.request.amounts, options[key], chosen))
        reduce_cost(items, {key: _measure_room(candidates) for key, candidates in self._ledgers.items()})
        targets = {booking: item.chosen.provider_id for booking, item in zip(bookings, items, strict=True)}
        origins = {booking: booking.provider_id for booking, id in targets.items() if booking.provider_id != id}
        # The search knows only sums, and not the machines of a cluster or single devices.
        if not self._move({booking: targets[booking] for booking in origins}):
            self._move(origins)

    def _get_request(self, demand: PlacementDemand) -> Request:
        if known := self._known_demands.get(id(demand)):
            return known[1]
        if (key := demand.model_dump_json(exclude={"names"})) not in self._requests:
            self._requests[key] = Request([demand], self._context)
        self._known_demands[id(demand)] = demand, self._requests[key]  # holding the demand keeps its `id` unique
        return self._requests[key]

    def _get_heap(self, demand: PlacementDemand) -> ProviderHeap:
        if (request := self._get_request(demand)) not in self._heaps:
            self._heaps[request] = ProviderHeap(request, self._candidates, len(self._changes))
            if demand.array:
                self._heaps_by_array[demand.array].append(self._heaps[request])
        return self._heaps[request]

    def _can_host(self, heap: ProviderHeap, candidate: Candidate) -> bool:
        request = heap.request
        if not (candidate.has_room(request.amounts) and heap.is_suitable(candidate)):
            return False
        if heap.has_terms and find_avoided_workload(request.demands, candidate.neighbors):
            return False
        if candidate.state.capacity.machines:
            return not find_provider_rejection(request.demands, self.get_state(candidate.id))
        return not (request.needs_devices and describe_device_shortage(request.demands, self.get_state(candidate.id)))

    def _add(self, booking: Booking) -> None:
        candidate = self._candidates[booking.provider_id]
        self._bookings[candidate.ledger].append(booking)
        self._account(booking, 1)
        for heap in self._heaps_by_array.get(booking.demand.array, ()):
            heap.add_element(candidate)

    def _account(self, booking: Booking, sign: int) -> None:
        chosen, request = self._candidates[booking.provider_id], self._get_request(booking.demand)
        chosen.placed += sign
        for name in booking.names:
            chosen.neighbors[name] = chosen.neighbors.get(name, 0) + sign
        for candidate in self._ledgers[chosen.ledger]:
            candidate.reserve(request.amounts, sign)
            if request.needs_devices:
                candidate.granted = self.get_state(candidate.id).granted
            self._changes.append(candidate)

    def _list_movable(self) -> list[Booking]:
        """Return the bookings that only the cost has placed. A bid keeps the lowest quote that it has won."""
        constraints = {request: request.demands[0].constraints for request in self._requests.values()}
        terms = {term for each in constraints.values() for term in (*each.affinity, *each.anti_affinity)}
        movable = {
            request
            for request, each in constraints.items()
            if request.policy == "cost" and each.max_price is None
            if not (each.spread or each.affinity or each.anti_affinity or each.data)
        }
        bookings = (b for each in self._bookings.values() for b in each if movable and b.excluded is not None)
        return [b for b in bookings if self._get_request(b.demand) in movable and terms.isdisjoint(b.names)]

    def _move(self, targets: Mapping[Booking, str]) -> bool:
        """Move bookings to providers, and return whether all of them fit there."""
        for booking in targets:
            self.release(booking)
        fits = True
        for booking, provider_id in targets.items():
            fits &= self._can_host(self._get_heap(booking.demand), self._candidates[provider_id])
            booking.provider_id = provider_id
            self._add(booking)
        return fits


def _build_option(request: Request, candidate: Candidate) -> Option:
    return Option(candidate.attributes.quote(request.resources), candidate.id, candidate.ledger)


def _measure_room(candidates: Sequence[Candidate]) -> list[float]:
    """Return the amounts that are left on all of the providers that share a ledger."""
    rooms = ([max(0, limit - held) for limit, held in zip(c.limits, c.reserved, strict=True)] for c in candidates)
    return [min(amounts) for amounts in zip(*rooms, strict=True)]
