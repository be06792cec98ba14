"""The IPv4 network interfaces of this machine."""

import socket
from contextlib import suppress
from ipaddress import IPv4Interface

import psutil

# Reserved for documentation (RFC 5737), so only the default route leads there.
_DEFAULT_ROUTE_PROBE = ("203.0.113.1", 9)
_IP_MTU = 14
"""The socket option of ip(7), which Python does not name."""


def list_ipv4_interfaces() -> list[tuple[str, IPv4Interface]]:
    """Return `(interface name, address)` for every IPv4 address of this machine. Blocks."""
    return [
        (name, IPv4Interface(f"{a.address}/{a.netmask}"))
        for name, addresses in psutil.net_if_addrs().items()
        for a in addresses
        if a.family == socket.AF_INET and a.netmask
    ]


def find_default_route_mtu() -> int | None:
    """Return the MTU of this machine's default route in bytes, or None if it has none. Sends nothing."""
    with suppress(OSError), socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        probe.connect(_DEFAULT_ROUTE_PROBE)
        return probe.getsockopt(socket.IPPROTO_IP, _IP_MTU)
    return None
