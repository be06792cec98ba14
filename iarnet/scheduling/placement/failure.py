"""The error for components that no provider can host, with a next step that fits the reason."""

from collections.abc import Collection, Sequence

from iarnet.errors import InsufficientCapacity
from iarnet.models.placement import PlacementDemand
from iarnet.models.provider import ProviderState
from iarnet.models.registry import REGISTRY_HINT
from iarnet.models.resources import Resources
from iarnet.scheduling.placement.capacity import (
    MACHINE_RESOURCES,
    count_fitting_instances,
    enforced_resources,
    free_resources,
    list_free_per_machine,
)
from iarnet.scheduling.placement.devices import describe_device_shortage
from iarnet.scheduling.placement.filters import (
    count_fitting_replicas,
    find_unfitting_demand,
    largest_resource_demand,
    sum_resources,
)
from iarnet.scheduling.placement.provider_ranks import Ranking

_NO_PROVIDER_HINT = (
    "Start Docker on this machine, or connect a provider with `iarnet providers create`. `iarnet "
    "providers ls` lists them."
)
_SMALL_OVERRIDES = {
    "memory_bytes": "memory=128Mi",
    "storage_bytes": "storage=1Gi",
    "gpu_millis": "gpu=0",
    "cpu_millis": "cpu=0.1",
}


def build_placement_error(
    group: Sequence[PlacementDemand], ranking: Ranking, states: Collection[ProviderState], app: str, detail: str = ""
) -> InsufficientCapacity:
    """Build the error with each provider's rejection, followed by `detail`. It names the largest demand first."""
    biggest = largest_resource_demand(group)
    names = ", ".join(d.component for d in (biggest, *(d for d in group if d is not biggest)))
    shown = ranking.closest_rejections
    reasons = "; ".join(f"{r.provider_id}: {r.reason.rstrip('.')}" for r in shown)
    if omitted := len(ranking.rejections) - len(shown):
        reasons += f"; and {omitted} more"
    message = f"No provider can host {names}: {reasons}." if shown else f"No provider is available for {names}."
    return InsufficientCapacity(
        f"{message} {detail}".rstrip(),
        where=names,
        component=biggest.component,
        hint=_choose_hint(group, ranking, states, app),
    )


def _choose_hint(
    group: Sequence[PlacementDemand], ranking: Ranking, states: Collection[ProviderState], app: str
) -> str:
    filters = {rejection.filter for rejection in ranking.rejections}
    pool = next((demand.constraints.pool for demand in group if demand.constraints.pool), None)
    if pool and not any(pool in state.pools for state in states):
        return (
            f"Pool {pool} has no provider. A deployment creates no cloud machine; get one first with "
            f"`iarnet providers allocations create --pool {pool}`."
        )
    if "registry" in filters:
        return REGISTRY_HINT
    if too_small := [state for state in states if ranking.get_rejecting_filter(state.info.id) == "resources"]:
        override = _smaller_override(group, too_small)
        return f"Request less (`iarnet retry {app} --set {override}`), free up capacity, or add a provider."
    if "cordon" in filters:
        return "Run `iarnet providers uncordon ID` on the node that has cordoned it, or add a provider."
    if "secrets" in filters:
        return "Trust the member with `iarnet network trust add`, or use a provider of this node."
    if "owner" in filters:
        return "Remove what peers do not allow, or use a provider of this node."
    if "architecture" in filters:
        return "Use an image that exists for the provider's architecture, or add a Docker engine that can build it."
    if filters & {"price", "anti-affinity", "provider", "pool", "group", "region", "labels"}:
        return (
            f"Compare the constraints with `iarnet providers ls`. To lift one, run `iarnet retry {app} --set "
            "COMPONENT.placement.FIELD=any`. A component cannot leave its volumes."
        )
    if "capabilities" in filters:
        return "Remove what the provider does not support, or use a provider that supports it."
    if len({demand.pinned for demand in group if demand.pinned}) > 1:
        return f"Their data must be on one provider. `iarnet volumes ls {app}` shows where it is."
    return _NO_PROVIDER_HINT if filters <= {"status"} else "Free up capacity, or add a provider."


def _smaller_override(group: Sequence[PlacementDemand], states: Sequence[ProviderState]) -> str:
    """Return a `KEY=VALUE` override that reduces the demand for the scarce resource."""
    cores = max(state.capacity.total.cpu_millis for state in states)
    if cores and (oversized := next((d for d in group if d.resources.cpu_millis > cores), None)):
        return f"{oversized.component}.cpu={cores / 1000:g}"
    if all(describe_device_shortage(group, state) for state in states):
        return f"{largest_resource_demand(group, 'gpu_millis').component}.{_SMALL_OVERRIDES['gpu_millis']}"
    requested = sum_resources(group)
    lacking = (
        k
        for k in _SMALL_OVERRIDES
        if all(
            k in enforced_resources(state) and getattr(requested, k) > getattr(free_resources(state), k)
            for state in states
        )
    )
    kind = next(lacking, "")
    if not kind and (override := _fit_on_one_machine(group, states)):
        return override
    kind = kind or "memory_bytes"
    biggest, fit = (
        largest_resource_demand(group, kind),
        max(count_fitting_replicas(group, state, kind) for state in states),
    )
    return f"{biggest.component}.{f'replicas={fit}' if 0 < fit < biggest.replicas else _SMALL_OVERRIDES[kind]}"


def _fit_on_one_machine(group: Sequence[PlacementDemand], states: Sequence[ProviderState]) -> str:
    """Return an override for a demand that is too large for the machines of a cluster, or "" if there is none."""
    for state in states:
        if demand := find_unfitting_demand(group, state):
            free, needs = list_free_per_machine(state), dict(demand.resources)
            fitting = {k: count_fitting_instances(Resources(**{k: needs[k]}), free) for k in MACHINE_RESOURCES}
            return f"{demand.component}.{_SMALL_OVERRIDES[min(fitting, key=fitting.__getitem__)]}"
    return ""
