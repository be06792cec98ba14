"""The placement scheduler. It is deterministic for a given snapshot and records the reason for each choice."""

from collections.abc import Collection, Mapping, Sequence

from iarnet.errors import InsufficientCapacity
from iarnet.models.placement import Placement, PlacementDemand, ProviderAssignment
from iarnet.models.provider import ProviderState
from iarnet.placement.failure import build_placement_error
from iarnet.placement.filters import find_provider_rejection
from iarnet.placement.provider_ranks import MAX_EXPLAINED_PROVIDERS, Ranking, rank_providers
from iarnet.placement.split_scheduler import NO_TUNNELS, SplitScheduler, get_failure_domain
from iarnet.providers.base import LOCAL_CLUSTER_ID


def place_components(
    groups: Sequence[Sequence[PlacementDemand]],
    providers: Sequence[ProviderState],
    policy: str = "fit",
    app: str = "APP",
    *,
    anchors: Sequence[ProviderState] = (),
    preferred: Collection[str] = (),
    former: Collection[str] = (),
) -> Placement:
    """Choose a provider for each replica of an application's components.

    The application stays together and where it runs. If capacity, constraints or spreading prevent that, it is split
    among the providers with tunnels. If that is impossible too, it moves as a whole.

    Args:
        groups: The demands. Those of a group run on the same provider.
        providers: The candidates, without the reservations of what is being placed.
        policy: The name of the scorers' weights.
        app: The application's name, for hints.
        anchors: The providers of the application's other components, which the placed ones must be able to reach.
        preferred: IDs of further providers that the application uses.
        former: IDs of the providers on which a stopped application ran. It returns there if it can.

    Raises:
        InsufficientCapacity: There is no placement. The error gives each provider's rejection and a next step.
    """
    demands = [demand for group in groups for demand in group]
    if not demands:
        return Placement(policy=policy)
    homes = {*(state.info.id for state in anchors), *(id for demand in demands for id in _list_homes(demand))}
    homes = homes or set(preferred)
    linked = {s.info.id for s in providers if s.status == "active" and s.info.capabilities.tunnels}
    obstacles = _find_obstacles(providers, anchors)
    ranking = rank_providers(demands, providers, policy, preferred=(homes, former), obstacles=obstacles)
    if len(homes) == 1 and not homes & linked and ranking.get_rejecting_filter(min(homes)) == "resources":
        # A shortage never moves a whole application, because all its addresses would change.
        pin = {"pinned": min(homes), "pinned_because": "already running there"}
        demands = [demand if demand.pinned else demand.model_copy(update=pin) for demand in demands]
        raise _build_error(demands, rank_providers(demands, providers, policy), providers, app)
    stays_together = ranking.scores and homes <= {ranking.eligible[0]} and not any(d.is_spread for d in demands)
    can_split = len(linked | {s.info.id for s in anchors}) > 1 and all(s.info.capabilities.tunnels for s in anchors)
    if can_split and not stays_together:
        try:
            assignments = SplitScheduler(providers, policy, app, homes or former).place(groups)
            return Placement(assignments=tuple(assignments), policy=policy)
        except InsufficientCapacity:
            if not ranking.scores:
                raise
    if not ranking.scores:
        raise _build_error(demands, ranking, providers, app)
    return Placement(assignments=_assign_together(demands, ranking, homes, former), policy=policy)


def list_unspread_demands(
    placement: Placement, demands: Collection[PlacementDemand], states: Mapping[str, ProviderState]
) -> list[PlacementDemand]:
    """Return the demands whose replicas are to be spread but are all on one node."""
    nodes = {
        a.component: {get_failure_domain(states[id].info) for id in a.provider_ids} for a in placement.assignments
    }
    return [demand for demand in demands if demand.is_spread and len(nodes[demand.component]) == 1]


def require_tunnels_for_spreading(
    demand: PlacementDemand, chosen: ProviderState, providers: Sequence[ProviderState], app: str
) -> None:
    """Raise `InsufficientCapacity` if only the lack of tunnels keeps all replicas on the node of `chosen`."""
    replica = [demand.model_copy(update={"replicas": 1})]
    elsewhere = (s for s in providers if get_failure_domain(s.info) != get_failure_domain(chosen.info))
    eligible = [state for state in elsewhere if not find_provider_rejection(replica, state)]
    if eligible and (detail := _describe_missing_tunnels([chosen, *eligible])):
        raise InsufficientCapacity(
            f"The replicas of {demand.component} cannot be spread. {detail}",
            where=f"{demand.component}.placement.spread",
            component=demand.component,
            hint=f"Add a provider with tunnels, or run `iarnet retry {app} --set "
            f"{demand.component}.placement.spread=false`.",
        )


def _list_homes(demand: PlacementDemand) -> list[str]:
    """Return the providers where the demand's replicas have their data or, without any, their instances."""
    if demand.pinned:
        return [demand.pinned]
    running = {replica: ids[0] for replica, ids in demand.current.items()}
    return list((running | demand.replica_pins).values())


def _find_obstacles(providers: Sequence[ProviderState], anchors: Sequence[ProviderState]) -> dict[str, str]:
    """Return why each provider that cannot exchange traffic with all anchors cannot."""
    obstacles: dict[str, str] = {}
    for info in (state.info for state in providers):
        others = [anchor.info for anchor in anchors if anchor.info.id != info.id]
        if isolated := [other.id for other in others if not other.capabilities.tunnels]:
            obstacles[info.id] = f"the rest of the application is on {isolated[0]}, which has no tunnels"
        elif others and not info.capabilities.tunnels:
            obstacles[info.id] = NO_TUNNELS
    return obstacles


def _assign_together(
    demands: Sequence[PlacementDemand], ranking: Ranking, homes: Collection[str], former: Collection[str]
) -> tuple[ProviderAssignment, ...]:
    chosen = ranking.eligible[0]
    if pinned := next((d for d in demands if d.pinned or d.replica_pins), None):
        reason = f"{pinned.component} stays on its provider: {pinned.pinned_because}"
    elif chosen in homes:
        reason = "the application is already there"
    elif chosen in former:
        reason = "the application ran there before it was stopped"
    elif chosen == LOCAL_CLUSTER_ID and len(ranking.scores) > 1:
        reason = "the node's own cluster is preferred"
    else:
        known = len(ranking.scores) + len(ranking.rejections)
        together = f", for all {len(demands)} components" if len(demands) > 1 else ""
        eligible = len(ranking.scores)
        choice = "the only eligible provider" if eligible == 1 else f"best of {eligible} eligible providers"
        reason = f"{choice} ({known} known){together}"
    return tuple(ranking.to_assignment(demand.component, [chosen], reason) for demand in demands)


def _build_error(
    demands: Sequence[PlacementDemand], ranking: Ranking, providers: Sequence[ProviderState], app: str
) -> InsufficientCapacity:
    active = [state for state in providers if state.status == "active"]
    is_divisible = len(active) > 1 and sum(demand.replicas for demand in demands) > 1
    return build_placement_error(
        demands, ranking, providers, app, _describe_missing_tunnels(active) if is_divisible else ""
    )


def _describe_missing_tunnels(states: Sequence[ProviderState]) -> str:
    ids = [state.info.id for state in states if not state.info.capabilities.tunnels][:MAX_EXPLAINED_PROVIDERS]
    return f"An application can span only providers with tunnels; these have none: {', '.join(ids)}." if ids else ""
