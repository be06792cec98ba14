"""Placement of the members of a quorum, each on a machine of its own."""

from collections.abc import Collection, Mapping, Sequence

from iarnet.errors import InsufficientCapacity
from iarnet.models.placement import PlacementDemand
from iarnet.models.provider import ProviderState
from iarnet.models.scheduler import PlacementContext
from iarnet.planning.members import find_member_obstacles, identify_machines
from iarnet.scheduling.placement.provider_ranks import Ranking, rank_providers

_EXPLAINED_PROVIDERS = 5


def pin_members(
    demands: Sequence[PlacementDemand],
    providers: Collection[ProviderState],
    context: PlacementContext,
    app: str,
    others: Mapping[str, str],
) -> list[PlacementDemand]:
    """Return the demands of members, each pinned to a provider. One that is pinned already stays so.

    Args:
        providers: The candidates, including the providers of `others`.
        app: The resource's name, for errors.
        others: The provider ID of each member that is not being placed.

    Raises:
        InsufficientCapacity: There are too few machines, or a member is pinned to one that it cannot use.
    """
    infos = [state.info for state in providers]
    chosen = dict(others) | {d.component: d.pinned for d in demands if d.pinned in d.homes and d.pinned}
    pinned = []
    for demand in sorted(demands, key=lambda demand: not demand.pinned):
        name, obstacles = demand.component, find_member_obstacles(infos, chosen)
        if demand.pinned and name not in chosen and (obstacle := obstacles.get(demand.pinned)):
            raise InsufficientCapacity(
                f"{name} cannot run on {demand.pinned}, where its data is: {obstacle}.",
                where=demand.pinned,
                component=name,
                hint=f"First move the data with `iarnet apps move -a {app} COMPONENT --to PROVIDER`.",
            )
        if not demand.pinned:
            ranking = rank_providers([demand], providers, context, preferred=(demand.homes,), obstacles=obstacles)
            if not ranking.eligible:
                raise _build_error(app, len(demands) + len(others), chosen, ranking, providers)
            reason = f"best of {len(ranking.eligible)} eligible provider(s) on machines without another member"
            demand = demand.model_copy(update={"pinned": ranking.eligible[0], "pinned_because": reason})
        chosen[name] = demand.pinned or ""
        pinned.append(demand)
    return pinned


def _build_error(
    app: str, count: int, chosen: Mapping[str, str], ranking: Ranking, providers: Collection[ProviderState]
) -> InsufficientCapacity:
    machines = identify_machines([state.info for state in providers])
    used, missing = sorted(chosen.values()), count - len(chosen)
    taken = {machines.get(id) for id in used}
    rejections = [each for each in ranking.closest_rejections if each.provider_id not in used]
    rejections.sort(key=lambda each: machines[each.provider_id] in taken)
    reasons = "".join(f" {r.provider_id}: {r.reason.rstrip('.')}." for r in rejections[:_EXPLAINED_PROVIDERS])
    found = f"only {len(used)} can run one ({', '.join(used)})" if used else "none can run one"
    return InsufficientCapacity(
        f"{app} needs {count} machines, one for each member, but {found}.{reasons}",
        where="settings.replicas",
        hint=f"Add {missing} more: join each with `iarnet network tokens create` and trust it with "
        "`iarnet network trust add NODE`, or connect its Docker engine with `iarnet providers create`.",
    )
