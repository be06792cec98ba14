"""The parts of a binding that depend on providers: the address of its resource, and the location of its volume."""

from collections.abc import Callable, Iterable, Mapping

from iarnet.errors import InsufficientCapacity
from iarnet.models.app import Revision
from iarnet.models.component import EnvVar
from iarnet.models.firewall import GATEWAY_HOST
from iarnet.models.instance import InstanceSpec
from iarnet.models.model_binding import HOST_PLACEHOLDER, MODELS_APP, MODELS_COMPONENT
from iarnet.models.placement import MODEL_ACCESS, PlacementDemand, Requirement
from iarnet.models.resource_binding import ResourceBinding, format_address_placeholder
from iarnet.models.resource_type import RESOURCE_COMPONENT

GetServiceHost = Callable[[str, str], str]
"""Returns the name of a cluster's Service for an application and a component."""

_CONNECTION = Requirement("allow-app", "is bound to a resource")


def map_addresses(revision: Revision, get_service_host: GetServiceHost | None = None) -> dict[str, str]:
    """Return the value of each address placeholder: in a cluster with `get_service_host`, else behind a gateway."""
    found = map_model_address(get_service_host) if any(each.binding.model for each in revision.bindings) else {}
    for binding in _select_connected(each.binding for each in revision.bindings):
        host = get_service_host(binding.resource, RESOURCE_COMPONENT) if get_service_host else GATEWAY_HOST
        port = binding.port if get_service_host else binding.access_port
        found[format_address_placeholder(binding.resource, "host")] = host
        found[format_address_placeholder(binding.resource, "port")] = str(port)
        if binding.read_port:
            port = binding.read_port if get_service_host else binding.read_access_port
            found[format_address_placeholder(binding.resource, "read_port")] = str(port)
    return found


def map_model_address(get_service_host: GetServiceHost | None = None) -> dict[str, str]:
    """Return the value of the placeholder for the host that serves models, as `map_addresses` does."""
    return {HOST_PLACEHOLDER: get_service_host(MODELS_APP, MODELS_COMPONENT) if get_service_host else GATEWAY_HOST}


def insert_addresses(spec: InstanceSpec, addresses: Mapping[str, str]) -> InstanceSpec:
    """Return a spec with the result of `map_addresses` in its environment variables."""

    def resolve(variable: EnvVar) -> EnvVar:
        value = variable.value or ""
        for placeholder, address in addresses.items():
            value = value.replace(placeholder, address)
        return variable.model_copy(update={"value": value}) if variable.value else variable

    return spec.model_copy(update={"env": tuple(map(resolve, spec.env))}) if addresses else spec


def constrain_demand(demand: PlacementDemand, revision: Revision, locations: Mapping[str, str]) -> PlacementDemand:
    """Restrict a component to the providers that can open a path to its resources, and that have their volumes.

    Args:
        demand: The component's demand, already pinned to its own data.
        revision: The component's revision.
        locations: The ID of the provider that has each mounted resource's volume, by resource name. It is empty for a
            resource that the change will create.

    Raises:
        InsufficientCapacity: A volume does not exist, or the component needs volumes on different providers.
    """
    bindings = revision.list_bindings(demand.component) if demand.replicas else []
    if _select_connected(bindings):
        demand = demand.model_copy(update={"requirements": (*demand.requirements, _CONNECTION)})
    if demand.replicas and any(
        each.binding.model and demand.component in each.components for each in revision.bindings
    ):
        demand = demand.model_copy(update={"requirements": (*demand.requirements, MODEL_ACCESS)})
    for name in (binding.resource for binding in bindings if binding.mount and locations.get(binding.resource) != ""):
        pins = {*demand.replica_pins.values(), *filter(None, [demand.pinned])}
        if name not in locations or pins - {locations[name]}:
            problem = "has no volume yet"
            if name in locations:
                problem = f"is on {locations[name]}, but it must run on {min(pins)}: {demand.pinned_because}"
            raise InsufficientCapacity(
                f"{demand.component} mounts {name}, which {problem}.",
                component=demand.component,
                where=name,
                hint="Bind a resource on the same provider, "
                f"or run `iarnet resources unbind -a {revision.app} {name}`.",
            )
        pin = {"pinned": locations[name], "replica_pins": {}, "pinned_because": f"the volume of {name} is there"}
        demand = demand.model_copy(update=pin)
    return demand


def _select_connected(bindings: Iterable[ResourceBinding]) -> list[ResourceBinding]:
    return [binding for binding in bindings if binding.port]
