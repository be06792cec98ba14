"""The address that a node tells other nodes to dial."""

import socket
from contextlib import suppress
from ipaddress import ip_address

from iarnet.config.network import parse_advertised_address
from iarnet.config.sections import SocketAddress

# Reserved for documentation (RFC 5737), so only the default route leads there.
_DEFAULT_ROUTE_PROBE = ("203.0.113.1", 9)
_CONTAINER_INTERFACES = ("docker", "br-", "iarnet")


def resolve_advertised_address(configured: str, bound: SocketAddress | None) -> str:
    """Return the `host:port` to advertise for a listener, or "" if there is none.

    Args:
        configured: A setting such as `network.advertise_addr`: `none`, `host`, `host:port`, or empty to detect.
        bound: The listener's address with its actual port, or None if it is not listening.
    """
    if configured == "none" or bound is None:
        return ""
    if configured:
        host, port = parse_advertised_address(configured)
        return str(SocketAddress(host, port or bound.port))
    return str(SocketAddress(detect_host(), bound.port) if bound.host in ("", "0.0.0.0", "::") else bound)


def detect_host() -> str:
    """Return this machine's IPv4 address on its default route, else on its first interface, else loopback."""
    with suppress(OSError), socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        # Connecting a UDP socket only selects a route; nothing is sent.
        probe.connect(_DEFAULT_ROUTE_PROBE)
        if _is_routable(host := str(probe.getsockname()[0])):
            return host
    import psutil

    hosts = (
        address.address
        for name, addresses in psutil.net_if_addrs().items()
        for address in addresses
        if address.family == socket.AF_INET and not name.startswith(_CONTAINER_INTERFACES)
    )
    return next(filter(_is_routable, hosts), "127.0.0.1")


def _is_routable(host: str) -> bool:
    address = ip_address(host)
    return not (address.is_loopback or address.is_link_local or address.is_unspecified)
