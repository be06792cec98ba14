"""Planning of ports and names on a provider whose own services carry the traffic (decision 0121)."""

import zlib
from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import count

from iarnet.errors import ProviderRefused
from iarnet.models.app import Revision
from iarnet.models.component import Component, Port
from iarnet.models.gateway_pod import GATEWAY_POD_HINT
from iarnet.models.instance import InstanceSpec
from iarnet.models.plan import WARNING_PREFIX
from iarnet.models.traffic import Route, ServedPort
from iarnet.planning.desired_state import port_ledger_key, published_ports


def reject_routes(provider_id: str, routes: Sequence[Route]) -> None:
    """Raise `ProviderRefused` if there is a route, on a cluster that cannot run gateway pods.

    Placement keeps a component with a route from moving to such a cluster, but lets one stay there.
    """
    for route in routes:
        message = f"The route {route.id} needs a proxy, and {provider_id} cannot run a gateway pod."
        raise ProviderRefused(message, where=route.id, hint=GATEWAY_POD_HINT)


def adapt_published_ports(
    component: Component, provider_id: str, port_range: tuple[int, int] | None, seed: str
) -> Component:
    """Return the component with only the published ports that the provider can offer.

    A port that is limited to one host address stays private, because publishing it on all would expose more than was
    asked for. A port without a usable number prefers one that `seed` determines: installations that share a cluster
    don't see each other's claims, and would otherwise all choose the lowest free port.

    Raises:
        ProviderRefused: An exact port is outside `port_range`, or is limited to one address.
    """

    def adapt(port: Port) -> Port:
        if port.publish == "no":
            return port
        is_usable = port.host_port is not None and (
            not port_range or port_range[0] <= port.host_port <= port_range[1]
        )
        if port.publish == "exact" and (port.host_ip or (port.host_port and not is_usable)):
            raise _exact_port_error(component.name, port, provider_id, port_range)
        if port.host_ip or component.kind == "job":
            return port.model_copy(update={"publish": "no", "host_ip": None, "host_port": None})
        if is_usable or not port_range:
            return port
        offset = zlib.crc32(f"{seed}/{component.name}/{port.port}".encode()) % (port_range[1] - port_range[0] + 1)
        return port.model_copy(update={"publish": "prefer", "host_port": port_range[0] + offset})

    return component.model_copy(update={"ports": tuple(map(adapt, component.ports))})


def assign_load_balancer_ports(components: Iterable[Component]) -> dict[str, int]:
    """Return the published port by ledger key: the requested one, or else the component's own."""
    return {
        port_ledger_key(component.name, port.port, port.transport): port.host_port or port.port
        for component in components
        for port in component.ports
        if port.publish != "no"
    }


def describe_port_changes(components: Iterable[Component], host_ports: Mapping[str, int]) -> list[str]:
    """Return a note for each port of the unadapted `components` that is not published as requested."""
    notes = []
    for component in components:
        name = component.name
        for key, _, _, wanted in published_ports(component):
            if component.kind == "job":
                notes.append(f"{WARNING_PREFIX}{name}: a cluster does not publish the ports of a job")
            elif key not in host_ports:
                notes.append(
                    f"{WARNING_PREFIX}{name}: port {key.split('/')[1]} is not published, because a cluster cannot "
                    "limit a port to one host address; use `iarnet apps port-forward` to reach it"
                )
            elif wanted and wanted != host_ports[key]:
                notes.append(f"{name}: port {wanted} is not available as a node port; published on {host_ports[key]}")
    return notes


def assign_native_ports(
    components: Iterable[Component],
    host_ports: Mapping[str, int],
    before: Sequence[ServedPort],
    resolved: Collection[int],
) -> tuple[ServedPort, ...]:
    """List the ports to serve. A component keeps its address index for as long as it is served.

    A component that returns gets a new address from the platform. Its index is therefore none of those that running
    instances have `resolved`, which marks these as stale.
    """
    indexes = {port.component: port.address_index for port in before}
    used = {*indexes.values(), *resolved}
    unused = (index for index in count() if index not in used)
    served = []
    for component in (c for c in components if c.kind != "job" and c.ports):
        index = indexes[component.name] if component.name in indexes else next(unused)
        served += [
            ServedPort(
                component=component.name,
                port=port.port,
                protocol=port.protocol,
                host_port=host_ports.get(port_ledger_key(component.name, port.port, port.transport)),
                address_index=index,
                limits=component.limits,
                ejection=component.ejection,
                session_affinity=component.session_affinity,
                keep_alive=component.keep_alive,
                backends=port.backends,
            )
            for port in component.ports
        ]
    return tuple(served)


def check_native_names(
    revision: Revision,
    served: Collection[str],
    in_dns: Collection[str],
    running: Iterable[InstanceSpec],
    scope: Collection[str] | None,
) -> tuple[set[str], list[str]]:
    """Find the names that instances would not resolve. Those that are not `in_dns` are fixed at creation.

    Args:
        revision: The revision being deployed.
        served: The components that have an address after the change.
        in_dns: The component names that the platform resolves at any time.
        running: The specs of the provider's existing instances.
        scope: The components that the change may replace; None means all.

    Returns:
        The components to replace, and a warning for each name that stays unresolved. A component that has to stop
        before its successor starts is replaced only if it depends on the new component, or is part of a quorum.
    """
    components = {c.name: c for c in revision.components if c.kind != "job"}
    edges = {(edge.from_, edge.to) for edge in revision.edges if edge.type not in ("order", "volume")}
    warnings = [
        f"{WARNING_PREFIX}{name} cannot resolve {other}, which declares no port; use --set {other}.port=PORT"
        for name, other in sorted(edges)
        if other in components and not components[other].ports and other not in in_dns
    ]
    stale: set[str] = set()
    for spec in (s for s in running if s.component in components and not components[s.component].is_address_only):
        name = spec.component
        is_exclusive = components[name].singleton or any(volume.is_exclusive for volume in spec.volumes)
        has_downtime = is_exclusive and not components[name].quorum
        for other in (c for c in components.values() if c.name in served and c.name != name):
            aliases = {other.name, *other.aliases}
            known = {*spec.gateway_hosts, *({other.name} & {*in_dns})}
            if aliases <= known:
                continue
            if (scope is None or name in scope) and ((name, other.name) in edges or not has_downtime):
                stale.add(name)
            else:
                warnings.append(
                    f"{WARNING_PREFIX}{name} cannot resolve {min(aliases - known)} until you run "
                    f"`iarnet apps restart {revision.app} -c {name}`"
                )
    return stale, warnings


def _exact_port_error(name: str, port: Port, provider_id: str, port_range: tuple[int, int] | None) -> ProviderRefused:
    if port.host_ip or not port_range:
        reason = f"a cluster cannot limit a port to the address {port.host_ip}"
    else:
        reason = f"its node ports range from {port_range[0]} to {port_range[1]}"
    return ProviderRefused(
        f"{name} cannot be published on port {port.host_port} of {provider_id}, because {reason}.",
        where=f"{name}.publish",
        component=name,
        hint=f"Use --set {name}.publish=auto, or --set {name}.publish=false to keep it private.",
    )
