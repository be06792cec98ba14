"""Placement filters. Each returns why a provider cannot host a group of co-located components, or None if it can."""

from collections.abc import Callable, Sequence

from iarnet.models.image import can_execute
from iarnet.models.placement import PlacementDemand, ProviderRejection
from iarnet.models.provider import ProviderState
from iarnet.models.resources import GIB, MIB, Resources
from iarnet.scheduling.placement.affinity import matches_term
from iarnet.scheduling.placement.capabilities import describe_unmet
from iarnet.scheduling.placement.capacity import (
    MACHINE_RESOURCES,
    count_fitting_instances,
    enforced_resources,
    free_resources,
    list_free_per_machine,
)
from iarnet.scheduling.placement.devices import describe_device_shortage
from iarnet.scheduling.placement.pools import filter_by_pool
from iarnet.scheduling.placement.volumes import filter_by_volumes

PlacementFilter = Callable[[Sequence[PlacementDemand], ProviderState], str | None]


def filter_by_workload(demands: Sequence[PlacementDemand], state: ProviderState) -> str | None:
    """Reject a provider that runs another kind of workload."""
    for demand in demands:
        if demand.workload not in state.info.capabilities.workloads:
            return f"the provider does not run workloads of type {demand.workload}"
    return None


def filter_by_status(demands: Sequence[PlacementDemand], state: ProviderState) -> str | None:
    """Reject a provider that is not active."""
    if state.status == "active":
        return None
    return f"provider is {state.status}" + (f": {state.health.problem}" if state.health.problem else "")


def filter_by_pinned_provider(demands: Sequence[PlacementDemand], state: ProviderState) -> str | None:
    """Reject every provider except the one that a component is pinned to."""
    for demand in demands:
        for pinned in (demand.pinned, *demand.replica_pins.values()):
            if pinned and pinned != state.info.id:
                return f"{demand.component} is pinned to {pinned}: {demand.pinned_because}"
    return None


def filter_by_provider_id(demands: Sequence[PlacementDemand], state: ProviderState) -> str | None:
    """Reject a provider that a component's constraints do not list."""
    for demand in demands:
        if (allowed := demand.constraints.providers) and state.info.id not in allowed:
            return f"{demand.component} requires provider {' or '.join(allowed)}"
    return None


def filter_by_group(demands: Sequence[PlacementDemand], state: ProviderState) -> str | None:
    """Reject a provider whose owner is not a member of the required group."""
    for demand in demands:
        if (group := demand.constraints.group) and group not in state.groups:
            return f"{demand.component} requires group {group}, of which the provider's node is not a member"
    return None


def filter_by_region(demands: Sequence[PlacementDemand], state: ProviderState) -> str | None:
    """Reject a provider outside the required regions."""
    for demand in demands:
        if (allowed := demand.constraints.regions) and state.info.region not in allowed:
            actual = state.info.region or "none"
            return f"{demand.component} requires region {' or '.join(allowed)}, provider has {actual}"
    return None


def filter_by_labels(demands: Sequence[PlacementDemand], state: ProviderState) -> str | None:
    """Reject a provider that lacks a required label, or has one that a component avoids."""
    for demand in demands:
        for term in demand.constraints.anti_affinity:
            if matches_term(term, state.info, {}):
                return f"{demand.component} avoids label {term}"
        for key, value in demand.constraints.labels.items():
            if state.info.labels.get(key) != value:
                return (
                    f"{demand.component} requires label {key}={value}, provider has "
                    f"{state.info.labels.get(key, 'none')}"
                )
    return None


def filter_by_capabilities(demands: Sequence[PlacementDemand], state: ProviderState) -> str | None:
    """Reject a provider that lacks a capability or a container option that a component uses."""
    supported = state.info.capabilities
    for demand in demands:
        is_home = state.info.id in demand.homes
        required = (each for each in demand.requirements if not (each.may_stay and is_home))
        if demand.requirements and (problem := describe_unmet(required, state.info)):
            return f"{demand.component} {problem}"
        known = demand.container_options if supported.container_options is None else supported.container_options
        if unsupported := [name for name in demand.container_options if name not in known]:
            return f"{demand.component} sets {', '.join(unsupported)}, which the provider does not support"
        if demand.pod_refusal and state.info.type == "kubernetes":
            return f"{demand.component} {demand.pod_refusal}"
    return None


def filter_by_architecture(demands: Sequence[PlacementDemand], state: ProviderState) -> str | None:
    """Reject a provider that cannot execute a component's image."""
    for demand in demands:
        actual = state.info.architecture or "unknown"
        if demand.architectures and not any(can_execute(actual, each) for each in demand.architectures):
            built = ", ".join(demand.architectures)
            return f"the image of {demand.component} is built for {built}, provider is {actual}"
    return None


def filter_by_registry(demands: Sequence[PlacementDemand], state: ProviderState) -> str | None:
    """Reject a cluster without a registry for a component that is built from source."""
    if state.info.capabilities.image_delivery != "none":
        return None
    built = next((demand.component for demand in demands if demand.is_built), None)
    return built and f"{built} is built from source, but no registry is configured for the cluster"


def filter_by_owner(demands: Sequence[PlacementDemand], state: ProviderState) -> str | None:
    """Reject a peer's provider whose owner has refused a component, or is certain to."""
    for demand in demands:
        if state.info.id in demand.refused_by:
            return f"its owner has refused {demand.component}"
        if state.info.node_id and demand.peer_refusal:
            return f"{demand.component} needs {demand.peer_refusal}, which peers do not allow"
    return None


def filter_by_trust(demands: Sequence[PlacementDemand], state: ProviderState) -> str | None:
    """Reject a provider that is not trusted with secrets for a component that uses any."""
    for demand in demands:
        if demand.needs_secrets and not state.info.trusted_with_secrets:
            return (
                f"{demand.component} uses secrets, and the provider's node is not trusted with them (run `iarnet "
                f"network trust add {state.info.node_id}`)"
            )
    return None


def filter_by_price(demands: Sequence[PlacementDemand], state: ProviderState) -> str | None:
    """Reject a provider whose quote for one instance exceeds a component's maximum price."""
    for demand in demands:
        limit = demand.constraints.max_price
        if limit is not None and (quote := state.info.attributes.quote(demand.resources)) > limit:
            return f"{demand.component} pays at most {limit:g} per hour, provider quotes {quote:g}"
    return None


def filter_by_cordon(demands: Sequence[PlacementDemand], state: ProviderState) -> str | None:
    """Reject a cordoned provider. For work that is already there, the caller passes the state `without_cordon`."""
    if not state.is_cordoned:
        return None
    return "provider is cordoned" + (" by its owner" if state.info.is_cordoned_by_owner else "")


def without_cordon(state: ProviderState) -> ProviderState:
    """Return a provider's state as if it were not cordoned."""
    return state.model_copy(update={"is_cordoned": False}) if state.is_cordoned else state


def filter_by_resources(demands: Sequence[PlacementDemand], state: ProviderState) -> str | None:
    """Reject a provider with too little free memory, storage or devices, or whose CPU limit would be exceeded.

    Without a limit, CPU is only scored, unless one instance requests more cores than the provider has. A cluster is
    also rejected if its free resources suffice only in sum.
    """
    cores = state.capacity.total.cpu_millis
    for demand in demands:
        if demand.resources.cpu_millis > cores and "cpu_millis" not in state.capacity.unknown:
            requested = demand.resources.cpu_millis
            return f"{demand.component} requests {requested / 1000:g} cores, provider has {cores / 1000:g}"
    shortages = {kind: _describe_shortage(kind, demands, state) for kind in enforced_resources(state)}
    if device_shortage := describe_device_shortage(demands, state):
        shortages["gpu_millis"] = device_shortage  # it is more specific than the sum
    return "; ".join(filter(None, shortages.values())) or _describe_fragmentation(demands, state)


def find_unfitting_demand(demands: Sequence[PlacementDemand], state: ProviderState) -> PlacementDemand | None:
    """Return a demand whose replicas cannot all fit on the machines of a cluster, together with all larger ones.

    This is a necessary condition, not bin packing: it never rejects what the cluster's scheduler could place.
    """
    if not (free := list_free_per_machine(state)):
        return None
    for demand in demands:
        needed = sum(other.replicas for other in demands if _is_at_least(other.resources, demand.resources))
        if demand.replicas and needed > count_fitting_instances(demand.resources, free):
            return demand
    return None


def sum_resources(demands: Sequence[PlacementDemand]) -> Resources:
    """Return the total resources of all replicas of the demands."""
    return sum((demand.resources * demand.replicas for demand in demands), Resources())


def largest_resource_demand(demands: Sequence[PlacementDemand], kind: str = "memory_bytes") -> PlacementDemand:
    """Return the demand that requests the most of resource `kind`, over all its replicas."""
    return max(demands, key=lambda demand: _total_demand(demand, kind))


def count_fitting_replicas(
    demands: Sequence[PlacementDemand], state: ProviderState, kind: str = "memory_bytes"
) -> int:
    """Return how many replicas of the largest demand fit on the provider alongside the other demands."""
    biggest = largest_resource_demand(demands, kind)
    others = sum(_total_demand(demand, kind) for demand in demands) - _total_demand(biggest, kind)
    return int(max(0, getattr(free_resources(state), kind) - others) // (getattr(biggest.resources, kind) or 1))


def _describe_shortage(kind: str, demands: Sequence[PlacementDemand], state: ProviderState) -> str:
    """Describe the shortage of resource `kind`, or return "" if there is enough."""
    requested, available = (
        sum(_total_demand(demand, kind) for demand in demands),
        getattr(free_resources(state), kind),
    )
    if requested <= available:
        return ""
    name, biggest = kind.partition("_")[0], largest_resource_demand(demands, kind)
    message = f"{name} {_format_amount(name, requested)} requested, {_format_amount(name, available)} free"
    if biggest.replicas == 1:
        return message
    fitting = count_fitting_replicas(demands, state, kind)
    each = _format_amount(name, getattr(biggest.resources, kind))
    return f"{message}: {fitting} of {biggest.replicas} replicas of {biggest.component} ({each} each) fit"


def _describe_fragmentation(demands: Sequence[PlacementDemand], state: ProviderState) -> str | None:
    if (demand := find_unfitting_demand(demands, state)) is None:
        return None
    free = list_free_per_machine(state)
    roomiest = max(free, key=lambda machine: machine.memory_bytes)
    return (
        f"no cluster node has room for another replica of {demand.component} ({_format_machine(demand.resources)}): "
        f"{count_fitting_instances(demand.resources, free)} of that size fit, and the node with the most free memory "
        f"has {_format_machine(roomiest)}"
    )


def _format_machine(resources: Resources) -> str:
    amounts = ((kind.partition("_")[0], getattr(resources, kind)) for kind in MACHINE_RESOURCES)
    return ", ".join(f"{name} {_format_amount(name, value)}" for name, value in amounts if value or name != "gpu")


def _is_at_least(resources: Resources, other: Resources) -> bool:
    return all(getattr(resources, kind) >= getattr(other, kind) for kind in MACHINE_RESOURCES)


def _total_demand(demand: PlacementDemand, kind: str) -> int:
    return int(getattr(demand.resources, kind)) * demand.replicas


PLACEMENT_FILTERS: tuple[tuple[str, PlacementFilter], ...] = (
    ("workload", filter_by_workload),
    ("status", filter_by_status),
    ("pinned", filter_by_pinned_provider),
    ("provider", filter_by_provider_id),
    ("volumes", filter_by_volumes),
    ("pool", filter_by_pool),
    ("group", filter_by_group),
    ("region", filter_by_region),
    ("labels", filter_by_labels),
    ("capabilities", filter_by_capabilities),
    ("registry", filter_by_registry),
    ("architecture", filter_by_architecture),
    ("owner", filter_by_owner),
    ("secrets", filter_by_trust),
    ("price", filter_by_price),
    ("cordon", filter_by_cordon),
    # Last, so that a provider that is rejected for its resources is known to pass all other filters.
    ("resources", filter_by_resources),
)
CAPACITY_FILTERS = ("resources",)
"""The filters whose result depends on what is reserved. `Placer` evaluates the others only once."""

_FIXED_FILTERS = tuple(rule for name, rule in PLACEMENT_FILTERS if name not in CAPACITY_FILTERS)


def passes_fixed_filters(demands: Sequence[PlacementDemand], state: ProviderState) -> bool:
    """Return whether a provider passes all filters but the `CAPACITY_FILTERS`."""
    return not any(rule(demands, state) for rule in _FIXED_FILTERS)


def find_provider_rejection(demands: Sequence[PlacementDemand], state: ProviderState) -> ProviderRejection | None:
    """Return the rejection from the first filter that rules out the provider, or None if all pass."""
    for name, rule in PLACEMENT_FILTERS:
        if reason := rule(demands, state):
            return ProviderRejection(provider_id=state.info.id, filter=name, reason=reason)
    return None


def _format_amount(name: str, value: int) -> str:
    if name in ("cpu", "gpu"):
        return f"{value / 1000:g}"
    return f"{value / GIB:.1f} GiB" if value >= GIB else f"{value // MIB} MiB"
