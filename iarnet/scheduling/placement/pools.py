"""The filter for `placement.pool`, and the summed capacity of a pool."""

from collections.abc import Sequence
from typing import NamedTuple

from iarnet.models.placement import PlacementDemand
from iarnet.models.provider import ProviderState
from iarnet.models.resources import Resources
from iarnet.scheduling.placement.capacity import free_resources, select_distinct_machines


class PoolCapacity(NamedTuple):
    """The sums over `machines`, which has one active provider of each machine."""

    total: Resources
    free: Resources
    machines: list[ProviderState]


def filter_by_pool(demands: Sequence[PlacementDemand], state: ProviderState) -> str | None:
    """Reject a provider outside the required pool."""
    for demand in demands:
        if (pool := demand.constraints.pool) and pool not in state.pools:
            return f"{demand.component} requires pool {pool}, which does not contain the provider"
    return None


def sum_pool_capacity(members: Sequence[ProviderState]) -> PoolCapacity:
    """Sum the capacity of a pool's providers. A peer counts with the share that it offers to this node."""
    machines = select_distinct_machines([state for state in members if not state.info.adopted_origin_id])
    total = sum((state.capacity.total for state in machines), Resources())
    return PoolCapacity(total, sum(map(free_resources, machines), Resources()), machines)
