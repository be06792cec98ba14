"""The placement scheduler. It is deterministic for a given snapshot and records the reason for each choice."""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence

from iarnet.errors import InsufficientCapacity, InvalidInput
from iarnet.models.placement import Placement, PlacementDemand, ProviderAssignment
from iarnet.models.provider import LOCAL_CLUSTER_ID, ProviderState
from iarnet.models.scheduler import PlacementContext
from iarnet.scheduling.placement.affinity import get_failure_domain
from iarnet.scheduling.placement.candidates import select_policy
from iarnet.scheduling.placement.failure import build_placement_error
from iarnet.scheduling.placement.filters import find_provider_rejection
from iarnet.scheduling.placement.provider_ranks import MAX_EXPLAINED_PROVIDERS, Ranking, rank_providers
from iarnet.scheduling.placement.split_scheduler import NO_TUNNELS, SplitScheduler


def place_components(
    groups: Sequence[Sequence[PlacementDemand]],
    providers: Sequence[ProviderState],
    context: PlacementContext = PlacementContext(),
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
        context: The node's policy, which a demand may override for all, and the workloads that are not being placed.
        app: The application's name, for hints.
        anchors: The providers of the application's other components, which the placed ones must be able to reach.
        preferred: IDs of further providers that the application uses.
        former: IDs of the providers on which a stopped application ran. It returns there if it can.

    Raises:
        InsufficientCapacity: There is no placement. The error gives each provider's rejection and a next step.
        InvalidInput: The demands select different policies.
    """
    demands = [demand for group in groups for demand in group]
    _require_one_policy(demands, app)
    context = context.model_copy(update={"policy": select_policy(demands, context.policy)})
    if not demands:
        return Placement(policy=context.policy)
    groups = [[_share_rules(demand, demands, context) for demand in group] for group in groups]
    assignments = _assign(groups, providers, context, app, anchors=anchors, preferred=preferred, former=former)
    by_component = {demand.component: demand for demand in demands}
    quoted = tuple(_add_quote(each, by_component[each.component], providers) for each in assignments)
    return Placement(assignments=quoted, policy=context.policy)


def list_unspread_demands(
    placement: Placement, demands: Collection[PlacementDemand], states: Mapping[str, ProviderState]
) -> list[PlacementDemand]:
    """Return the demands whose replicas are to be spread but are all in one failure domain."""
    infos = {a.component: [states[id].info for id in a.provider_ids] for a in placement.assignments}
    return [
        demand
        for demand in demands
        if demand.is_spread
        if len({get_failure_domain(info, demand.constraints.spread_domain) for info in infos[demand.component]}) == 1
    ]


def require_tunnels_for_spreading(
    demand: PlacementDemand, chosen: ProviderState, providers: Sequence[ProviderState], app: str
) -> None:
    """Raise `InsufficientCapacity` if only the lack of tunnels keeps all replicas in the domain of `chosen`."""
    replica = [demand.model_copy(update={"replicas": 1})]
    level = demand.constraints.spread_domain
    elsewhere = (s for s in providers if get_failure_domain(s.info, level) != get_failure_domain(chosen.info, level))
    eligible = [state for state in elsewhere if not find_provider_rejection(replica, state)]
    if eligible and (detail := _describe_missing_tunnels([chosen, *eligible])):
        raise InsufficientCapacity(
            f"The replicas of {demand.component} cannot be spread. {detail}",
            where=f"{demand.component}.placement.spread",
            component=demand.component,
            hint=f"Add a provider with tunnels, or run `iarnet retry {app} --set "
            f"{demand.component}.placement.spread=false`.",
        )


def _assign(
    groups: Sequence[Sequence[PlacementDemand]],
    providers: Sequence[ProviderState],
    context: PlacementContext,
    app: str,
    *,
    anchors: Sequence[ProviderState],
    preferred: Collection[str],
    former: Collection[str],
) -> Sequence[ProviderAssignment]:
    demands = [demand for group in groups for demand in group]
    homes = {*(state.info.id for state in anchors), *(id for demand in demands for id in _list_homes(demand))}
    homes = homes or set(preferred)
    linked = {s.info.id for s in providers if s.status == "active" and s.info.capabilities.tunnels}
    obstacles = find_tunnel_obstacles(providers, anchors)
    ranking = rank_providers(demands, providers, context, preferred=(homes, former), obstacles=obstacles)
    if len(homes) == 1 and not homes & linked and ranking.get_rejecting_filter(min(homes)) == "resources":
        # A shortage never moves a whole application, because all its addresses would change.
        pin = {"pinned": min(homes), "pinned_because": "already running there"}
        demands = [demand if demand.pinned else demand.model_copy(update=pin) for demand in demands]
        raise _build_error(demands, rank_providers(demands, providers, context), providers, app)
    stays_together = ranking.scores and homes <= {ranking.eligible[0]} and not any(d.is_spread for d in demands)
    can_split = len(linked | {s.info.id for s in anchors}) > 1 and all(s.info.capabilities.tunnels for s in anchors)
    if can_split and not stays_together:
        try:
            return SplitScheduler(providers, context, app, homes or former).place(groups)
        except InsufficientCapacity:
            if not ranking.scores:
                raise
    if not ranking.scores:
        raise _build_error(demands, ranking, providers, app)
    return _assign_together(demands, ranking, homes, former)


def _require_one_policy(demands: Sequence[PlacementDemand], app: str) -> None:
    selected = {demand.constraints.policy: demand.component for demand in demands if demand.constraints.policy}
    if len(selected) > 1:
        (policy, first), (other_policy, second), *_ = selected.items()
        raise InvalidInput(
            f"{first} selects the policy {policy}, and {second} selects {other_policy}. An application has only one.",
            where=f"{second}.placement.policy",
            component=second,
            hint=f"Run `iarnet retry {app} --set {second}.placement.policy=any`.",
        )


def _share_rules(
    demand: PlacementDemand, demands: Sequence[PlacementDemand], context: PlacementContext
) -> PlacementDemand:
    """Give a demand the application's policy, and make it avoid those that avoid it, whichever is placed first."""
    others = (d for d in demands if d is not demand and d.names)
    avoiding = [d.names[-1] for d in others if not set(d.constraints.anti_affinity).isdisjoint(demand.names)]
    rules = {"policy": context.policy, "anti_affinity": (*demand.constraints.anti_affinity, *avoiding)}
    return demand.model_copy(update={"constraints": demand.constraints.model_copy(update=rules)})


def _add_quote(
    assignment: ProviderAssignment, demand: PlacementDemand, providers: Sequence[ProviderState]
) -> ProviderAssignment:
    replicas = Counter(assignment.replica_providers or [assignment.provider_id] * demand.replicas)
    quotes = (s.info.attributes.quote(demand.resources * n) for s in providers if (n := replicas[s.info.id]))
    return assignment.model_copy(update={"quote": sum(quotes, 0.0)})


def _list_homes(demand: PlacementDemand) -> list[str]:
    """Return the providers where the demand's replicas have their data or, without any, their instances."""
    if demand.pinned:
        return [demand.pinned]
    running = {replica: ids[0] for replica, ids in demand.current.items()}
    return list((running | demand.replica_pins).values())


def find_tunnel_obstacles(providers: Sequence[ProviderState], anchors: Sequence[ProviderState]) -> dict[str, str]:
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
    elif chosen == LOCAL_CLUSTER_ID and ranking.policy == "default" and len(ranking.scores) > 1:
        reason = "the node's own cluster is preferred"
    else:
        known = len(ranking.scores) + len(ranking.rejections)
        together = f", for all {len(demands)} components" if len(demands) > 1 else ""
        eligible = len(ranking.scores)
        choice = "the only eligible provider" if eligible == 1 else f"best of {eligible} eligible providers"
        choice += "" if ranking.policy == "default" or eligible == 1 else f" by the policy {ranking.policy}"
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
