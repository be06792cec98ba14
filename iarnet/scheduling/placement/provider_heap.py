"""The providers in the order of their rank for one demand, kept up to date while work is placed."""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from heapq import heapify, heappop, heappush

from iarnet.scheduling.placement.affinity import get_failure_domain
from iarnet.scheduling.placement.candidates import CPU, Candidate, Request
from iarnet.scheduling.placement.filters import passes_fixed_filters
from iarnet.scheduling.placement.policies import Rating
from iarnet.scheduling.placement.provider_ranks import count_array_elements

_Entry = tuple[int, bool, float, float, str]
"""The elements of the demand's array in a provider's failure domain, and then the provider's `SortKey`."""


class ProviderHeap:
    """Finds the best provider without looking at the others. A provider is filtered only when it is the best.

    Attributes:
        seen_changes: How far its owner's list of changed providers has been applied.
        has_terms: Whether the workloads on a provider's node matter.
    """

    def __init__(self, request: Request, candidates: Mapping[str, Candidate], seen_changes: int) -> None:
        self.request = request
        self.demand = request.demands[0]
        self.seen_changes = seen_changes
        self.has_terms = bool(request.affinity or self.demand.constraints.anti_affinity)
        self._candidates = candidates
        self._rating = Rating(request)
        self._level = self.demand.constraints.spread_domain if self.demand.array else None
        self._elements: Counter[str] = count_array_elements(request, candidates.values())
        self._suitable: dict[str, bool] = {}
        self._skipped: set[str] = set()
        self._entries = {id: self._build_entry(candidate) for id, candidate in candidates.items()}
        self._heap = [*self._entries.values()]
        heapify(self._heap)

    def find_best(self, excluded: frozenset[str], can_host: Callable[["ProviderHeap", Candidate], bool]) -> str:
        """Return the ID of the best provider, or "". One that cannot host is dropped until it is updated."""
        if not self._skipped <= excluded:
            self.update(self._candidates[id] for id in self._skipped - excluded)
            self._skipped &= excluded
        while self._heap:
            entry = self._heap[0]
            if (id := entry[-1]) in excluded:
                self._skipped.add(id)
            elif self._entries[id] is entry and can_host(self, candidate := self._candidates[id]):
                if entry[0] == self._count_elements(candidate):
                    return id
                self.update([candidate])  # its domain has gained elements, so the new entry sorts after this one
            heappop(self._heap)
        return ""

    def update(self, candidates: Iterable[Candidate]) -> None:
        """Score providers again."""
        for candidate in candidates:
            self._entries[candidate.id] = entry = self._build_entry(candidate)
            heappush(self._heap, entry)

    def add_element(self, candidate: Candidate) -> None:
        """Note that an element of the demand's array has been placed on a provider."""
        self._elements[get_failure_domain(candidate.info, self._level)] += 1

    def is_suitable(self, candidate: Candidate) -> bool:
        """Return whether a provider passes the checks whose result no placement can change."""
        if (known := self._suitable.get(candidate.id)) is None:
            state = candidate.state
            has_cores = self.request.amounts[CPU] <= candidate.total[CPU] or "cpu_millis" in state.capacity.unknown
            known = self._suitable[candidate.id] = has_cores and passes_fixed_filters(self.request.demands, state)
        return known

    def _build_entry(self, candidate: Candidate) -> _Entry:
        return (self._count_elements(candidate) if self._level else 0, *self._rating.build_sort_key(candidate))

    def _count_elements(self, candidate: Candidate) -> int:
        return self._elements[get_failure_domain(candidate.info, self._level)] if self._level else 0
