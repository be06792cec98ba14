"""Where ports are published: the limits that the operator and the repository set, and warnings about exposure."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from ipaddress import ip_address, ip_network

from iarnet.errors import InvalidComponent
from iarnet.models.component import Component, Port
from iarnet.models.listen_address import ALL_INTERFACES, describe_listen_address, select_listen_address
from iarnet.models.plan import WARNING_PREFIX
from iarnet.planning.desired_state import port_ledger_key

_DATA_KINDS = ("database", "cache", "queue")


@dataclass(frozen=True)
class PublishPolicy:
    """The operator's limits on published ports.

    Attributes:
        address: The host address that published ports bind to, unless a port asks for a narrower one.
        ports: The host ports that a preferred port must be among. None allows all.
        network_pool: The range of the application networks, in CIDR notation.
        gateway_ports: The TCP ports that are reserved for the gateway.
        has_base_domain: The local gateway always needs those ports.
    """

    address: str = ALL_INTERFACES
    ports: range | None = None
    network_pool: str = "10.210.0.0/16"
    gateway_ports: tuple[int, ...] = ()
    has_base_domain: bool = False

    def allows(self, host_port: int) -> bool:
        """Return whether the host port is within the operator's range."""
        return self.ports is None or host_port in self.ports

    def resolve_addresses(self, component: Component) -> Component:
        """Set `host_ip` of each published port to the address that it will listen on. None means all interfaces.

        Raises:
            InvalidComponent: A port asks for an address in an application's network.
        """
        ports = tuple(self._resolve_address(component.name, port) for port in component.ports)
        return component.model_copy(update={"ports": ports})

    def _resolve_address(self, name: str, port: Port) -> Port:
        if port.publish == "no":
            return port.model_copy(update={"host_ip": None})
        if port.host_ip and ip_address(port.host_ip) in ip_network(self.network_pool):
            raise InvalidComponent(
                f"{name} cannot publish port {port.port} on {port.host_ip}, which belongs to docker.network_pool.",
                component=name,
                where=f"{name}.ports",
                hint="Use 127.0.0.1 or the address of one of the host's network interfaces.",
            )
        address = select_listen_address(port.host_ip, self.address)
        return port.model_copy(update={"host_ip": None if address == ALL_INTERFACES else address})


def data_exposure_warnings(components: Iterable[Component], host_ports: Mapping[str, int]) -> list[str]:
    """Return a warning for each published port of a database, cache or queue, whose `host_ip` must be resolved."""
    return [
        f"{WARNING_PREFIX}{c.name}, a {c.kind}, is published on "
        f"{describe_listen_address(port.host_ip, host_port)}. "
        f"Other components don't need this; to keep it private, use --set {c.name}.publish=false"
        for c in components
        if c.kind in _DATA_KINDS
        for port in c.ports
        if (host_port := host_ports.get(port_ledger_key(c.name, port.port, port.transport)))
    ]
