"""Placement of an application on several providers that are connected by tunnels."""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass

from iarnet.models.placement import PlacementDemand, ProviderAssignment
from iarnet.models.provider import ProviderState
from iarnet.models.scheduler import PlacementContext
from iarnet.scheduling.placement.affinity import add_workloads, get_failure_domain
from iarnet.scheduling.placement.capacity import add_reservation
from iarnet.scheduling.placement.failure import build_placement_error
from iarnet.scheduling.placement.filters import sum_resources
from iarnet.scheduling.placement.provider_ranks import Ranking, rank_providers

NO_TUNNELS = "provider has no tunnels to the rest of the application"


@dataclass(frozen=True, eq=False)
class _Unit:
    """A unit that must run on one provider: a single replica, or all replicas of components that share volumes.

    `replica` is None in the second case. `current` lists the providers where it runs, the preferred one first.
    """

    demands: tuple[PlacementDemand, ...]
    replica: int | None
    current: tuple[str, ...]
    is_spread: bool = False

    @property
    def component(self) -> str:
        return self.demands[0].component


class SplitScheduler:
    """Places one application once, moving as few replicas and adding as few providers as a greedy choice can.

    `preferred` are the providers that the application already uses.
    """

    def __init__(
        self,
        states: Sequence[ProviderState],
        context: PlacementContext,
        app: str,
        preferred: Collection[str],
    ) -> None:
        self._states = {state.info.id: state for state in states}
        self._context = context
        self._app = app
        self._preferred = preferred
        self._obstacles = {
            id: NO_TUNNELS for id, state in self._states.items() if not state.info.capabilities.tunnels
        }
        self._chosen: dict[_Unit, str] = {}
        self._rankings: dict[str, Ranking] = {}

    def place(self, groups: Sequence[Sequence[PlacementDemand]]) -> list[ProviderAssignment]:
        """Return an assignment for each demand. Raises `InsufficientCapacity`."""
        units = [unit for group in groups for unit in _split_into_units(group)]
        # Of two that must no longer share a node, the one that has its data there stays.
        for unit in sorted((u for u in units if not u.is_spread), key=lambda u: not any(d.pinned for d in u.demands)):
            if provider_id := next((id for id in unit.current if self._can_stay(unit, id)), None):
                self._assign(unit, provider_id)
        for unit in (u for u in units if u not in self._chosen and any(d.pinned for d in u.demands)):
            self._assign_best(unit)
        for component in dict.fromkeys(u.component for u in units if u.is_spread):
            self._spread([u for u in units if u.is_spread and u.component == component])
        self._place_remaining([u for u in units if u not in self._chosen])
        return [self._to_assignment(demand, len(group)) for group in groups for demand in group]

    def _can_stay(self, unit: _Unit, provider_id: str) -> bool:
        """Check a provider where the unit runs. A shortage there evicts only what needs more than it has."""
        if provider_id not in self._states or provider_id in self._obstacles:
            return False
        rejecting = rank_providers(unit.demands, [self._states[provider_id]], self._context).rejections
        return not rejecting or (rejecting[0].filter == "resources" and not any(d.has_grown for d in unit.demands))

    def _spread(self, pending: list[_Unit]) -> None:
        """Give each replica to a domain with the fewest so far, preferring a replica that already runs there."""
        demand = pending[0].demands[0]
        while pending:
            used = self._list_providers(demand.component)
            load, nodes = Counter(self._get_domain(id, demand) for id in used), Counter(map(self._get_node, used))
            eligible = self._rank(pending[:1]).eligible
            # A replica with a surplus instance has a choice, so the others go first.
            by_choice = sorted(pending, key=lambda u: len(u.current))
            options = [(u, id) for u in by_choice for id in u.current if self._can_stay(u, id)]
            crowding = Counter(u.current[:1] for u in pending)
            movable = min(pending, key=lambda u: (bool(u.current), -crowding[u.current[:1]]))
            options += [(movable, id) for id in eligible]
            if not options:
                raise build_placement_error(movable.demands, self._rank([movable]), self._states.values(), self._app)
            unit, provider_id = min(
                options, key=lambda o: (load[self._get_domain(o[1], demand)], nodes[self._get_node(o[1])])
            )
            self._assign(unit, provider_id)
            pending.remove(unit)

    def _place_remaining(self, units: list[_Unit]) -> None:
        """Add the units to a provider of the application, or else one by one, those with few choices first."""
        best = next(iter(self._rank(units).eligible), None) if units else None
        if best and best in {*self._chosen.values(), *self._preferred}:
            for unit in units:
                self._assign(unit, best)
            return
        order = {u: (len(self._rank([u]).scores), -sum_resources(u.demands).memory_bytes) for u in units}
        for unit in sorted(units, key=order.__getitem__):
            self._assign_best(unit)

    def _assign_best(self, unit: _Unit) -> None:
        ranking = self._rank([unit])
        if not ranking.scores:
            raise build_placement_error(unit.demands, ranking, self._states.values(), self._app)
        self._assign(unit, ranking.eligible[0])

    def _assign(self, unit: _Unit, provider_id: str) -> None:
        if unit.component not in self._rankings:
            self._rankings |= dict.fromkeys((d.component for d in unit.demands), self._rank([unit]))
        self._chosen[unit] = provider_id
        instances = [demand.resources for demand in unit.demands for _ in range(demand.replicas)]
        self._states[provider_id] = add_reservation(self._states[provider_id], instances)
        node = self._get_node(provider_id)
        self._context = add_workloads(self._context, [(node, d.names) for d in unit.demands if d.replicas])

    def _rank(self, units: Sequence[_Unit]) -> Ranking:
        return rank_providers(
            [demand for unit in units for demand in unit.demands],
            self._states.values(),
            self._context,
            preferred=(set(self._list_providers(units[0].component)), set(self._chosen.values()), self._preferred),
            obstacles=self._obstacles,
        )

    def _get_node(self, provider_id: str) -> str:
        return get_failure_domain(self._states[provider_id].info)

    def _get_domain(self, provider_id: str, demand: PlacementDemand) -> str:
        return get_failure_domain(self._states[provider_id].info, demand.constraints.spread_domain)

    def _list_units(self, component: str) -> list[_Unit]:
        units = (u for u in self._chosen if any(d.component == component for d in u.demands))
        return sorted(units, key=lambda unit: unit.replica or 0)

    def _list_providers(self, component: str) -> list[str]:
        return [self._chosen[unit] for unit in self._list_units(component)]

    def _to_assignment(self, demand: PlacementDemand, group_size: int) -> ProviderAssignment:
        providers, ranking = self._list_providers(demand.component), self._rankings[demand.component]
        if demand.is_spread:
            domains = {self._get_domain(id, demand) for id in providers}
            reason = f"{demand.replicas} replicas spread over {len(domains)} {demand.constraints.spread_domain}(s)"
        elif demand.pinned:
            reason = demand.pinned_because
        elif all(self._chosen[unit] in unit.current for unit in self._list_units(demand.component)):
            reason = "already running there"
        elif len(set(providers)) > 1:
            reason = "its replicas do not fit on one provider"
        elif group_size > 1:
            reason = f"shares a volume with {group_size - 1} other component(s)"
        else:
            reason = f"best of {len(ranking.scores)} eligible provider(s), preferring those of the application"
        return ranking.to_assignment(demand.component, providers, reason)


def _split_into_units(group: Sequence[PlacementDemand]) -> Iterator[_Unit]:
    first = group[0]
    if len(group) > 1 or first.needs_volumes or not first.replicas:
        current = (id for demand in group for ids in demand.current.values() for id in ids)
        # A group that gains a replica or a component needs more than it has.
        grown = [d.model_copy(update={"has_grown": d.has_grown or len(d.current) < d.replicas}) for d in group]
        yield _Unit(tuple(grown), None, tuple(dict.fromkeys(current)))
        return
    for replica in range(first.replicas):
        pinned = first.replica_pins.get(replica, first.pinned)
        demand = first.model_copy(update={"replicas": 1, "pinned": pinned, "replica_pins": {}})
        yield _Unit((demand,), replica, first.current.get(replica, ()), is_spread=first.is_spread and not pinned)
