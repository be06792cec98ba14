"""The address that a node tells other nodes to dial."""

import socket
from collections.abc import Collection
from contextlib import suppress
from ipaddress import IPv4Interface, ip_address

from iarnet.config.network import parse_advertised_address
from iarnet.config.sections import SocketAddress, parse_address
from iarnet.config.settings import Settings
from iarnet.errors import InvalidConfig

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
    return next(filter(_is_routable, (str(each.ip) for each in _list_interfaces())), "127.0.0.1")


def list_own_hosts() -> set[str]:
    """Return the IP addresses that this machine has now."""
    import psutil

    found = (address for addresses in psutil.net_if_addrs().values() for address in addresses)
    return {address.address for address in found if address.family in (socket.AF_INET, socket.AF_INET6)}


def list_lost_addresses(settings: Settings, former_hosts: Collection[str]) -> list[InvalidConfig]:
    """Return a problem for each setting with an IP address that this machine has lost.

    An address that it lacks may be that of a router that forwards the port. So it counts as lost only if it is among
    `former_hosts`, or in one of the machine's subnets.
    """
    network, own = settings.network, list_own_hosts()
    configured = {
        "peer_listen_addr": (settings.peer_listen_addr, parse_address),
        "network.join_listen_addr": (network.join_listen_addr, parse_address),
        "network.advertise_addr": (network.advertise_addr, parse_advertised_address),
        "network.join_advertise_addr": (network.join_advertise_addr, parse_advertised_address),
    }
    hosts = {key: parse(text).host for key, (text, parse) in configured.items() if text not in ("", "none")}
    return [
        InvalidConfig(
            f"{key} is {host}, but this machine does not have that address. It has {detect_host()}.",
            where=key,
            hint="Unless that address forwards to this machine, correct the setting and restart the node. Without "
            "the setting, the node follows changes of its address.",
        )
        for key, host in hosts.items()
        if host not in own and (host in former_hosts or _is_in_own_subnet(host))
    ]


def _is_in_own_subnet(host: str) -> bool:
    with suppress(ValueError):  # a name
        return _is_routable(host) and any(ip_address(host) in each.network for each in _list_interfaces())
    return False


def _list_interfaces() -> list[IPv4Interface]:
    import psutil

    return [
        IPv4Interface(f"{address.address}/{address.netmask or 32}")
        for name, addresses in psutil.net_if_addrs().items()
        for address in addresses
        if address.family == socket.AF_INET and not name.startswith(_CONTAINER_INTERFACES)
    ]


def _is_routable(host: str) -> bool:
    address = ip_address(host)
    return not (address.is_loopback or address.is_link_local or address.is_unspecified)
