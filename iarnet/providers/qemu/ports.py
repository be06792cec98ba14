"""Allocation of the host ports that QEMU forwards to guests."""

import socket
from collections.abc import Collection, Mapping
from dataclasses import dataclass

from iarnet.errors import PortTaken, ProviderRefused
from iarnet.models.instance import InstanceSpec, PortBinding
from iarnet.models.listen_address import ALL_INTERFACES, select_listen_address
from iarnet.models.workload import is_task_app

LOOPBACK = "127.0.0.1"

_FIRST_UNPRIVILEGED_PORT = 1024
_SOCKET_TYPES = {"tcp": socket.SOCK_STREAM, "udp": socket.SOCK_DGRAM}


@dataclass(frozen=True)
class PortPool:
    """The operator's address for published ports, and the range from which they are allocated."""

    address: str
    ports: range
    gateway_ports: tuple[int, ...] = ()

    def is_free(self, port: int, protocol: str = "tcp") -> bool:
        """Return whether nothing is bound to a port on the address for published ports."""
        return _can_bind(ALL_INTERFACES if ":" in self.address else self.address, port, protocol)

    def allocate(self, spec: InstanceSpec, holders: Mapping[int, str]) -> list[PortBinding]:
        """Return the spec's ports, each with a host address and a host port. `holders` names what reserves a port.

        A port that is not published is forwarded from the loopback interface, for health checks.

        Raises:
            PortTaken: A requested port is in use, or the range is exhausted.
            ProviderRefused: QEMU cannot forward a port.
        """
        holders = {**holders, **dict.fromkeys(self.gateway_ports, "the gateway")}
        taken = {*holders, *(port.host_port for port in spec.ports if port.host_port)}
        allocated = []
        for port in spec.ports:
            address = self._select_address(port) if is_published(spec, port) else LOOPBACK
            _require_forwardable(port, address)
            if port.host_port and (port.host_port in holders or not _can_bind(address, port.host_port, "tcp")):
                raise PortTaken(
                    f"Host port {port.host_port} is in use by {holders.get(port.host_port, 'another process')}.",
                    where="ports",
                    component=spec.component,
                    hint="Free the port, or omit the host port to have one allocated.",
                )
            host_port = port.host_port or self._find_free_port(address, taken)
            taken.add(host_port)
            host_ip = None if address == ALL_INTERFACES else address
            allocated.append(port.model_copy(update={"host_port": host_port, "host_ip": host_ip}))
        return allocated

    def _select_address(self, port: PortBinding) -> str:
        return select_listen_address(port.host_ip, ALL_INTERFACES if self.address == "::" else self.address)

    def _find_free_port(self, address: str, taken: Collection[int]) -> int:
        # From the end, because applications are allocated from the beginning.
        for port in reversed(self.ports):
            if port >= _FIRST_UNPRIVILEGED_PORT and port not in taken and _can_bind(address, port, "tcp"):
                return port
        message = f"No port in the range {self.ports.start}-{self.ports.stop - 1} is free on {address}."
        raise PortTaken(message, where="ports", hint="Widen docker.publish_ports, or stop another task.")


def is_published(spec: InstanceSpec, port: PortBinding) -> bool:
    """Return whether a port of an instance is reachable for others than the node."""
    return bool(port.host_port) or is_task_app(spec.app)


def _require_forwardable(port: PortBinding, address: str) -> None:
    if port.protocol != "tcp" or ":" in address:
        message = f"Port {port.port} cannot be forwarded to a guest: only TCP over IPv4 can."
        raise ProviderRefused(message, where="ports", hint="Set docker.publish_address to an IPv4 address.")
    if port.host_port and port.host_port < _FIRST_UNPRIVILEGED_PORT:
        message = f"QEMU runs without privileges, so it cannot listen on port {port.host_port}."
        raise ProviderRefused(message, where="ports", hint=f"Choose a host port from {_FIRST_UNPRIVILEGED_PORT} on.")
    if not _can_bind(address, 0, "tcp"):
        raise ProviderRefused(f"{address} is not an address of this machine.", where="ports", hint="Omit host_ip.")


def _can_bind(address: str, port: int, protocol: str) -> bool:
    with socket.socket(socket.AF_INET, _SOCKET_TYPES[protocol]) as attempt:
        # Without this, connections in TIME_WAIT would make the port look used.
        attempt.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, int(protocol == "tcp"))
        try:
            attempt.bind((address, port))
        except OSError:
            return False
    return True
