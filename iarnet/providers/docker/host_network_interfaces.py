"""The IPv4 network interfaces of this machine."""

import socket
from ipaddress import IPv4Interface

import psutil


def list_ipv4_interfaces() -> list[tuple[str, IPv4Interface]]:
    """Return `(interface name, address)` for every IPv4 address of this machine. Blocks."""
    return [
        (name, IPv4Interface(f"{a.address}/{a.netmask}"))
        for name, addresses in psutil.net_if_addrs().items()
        for a in addresses
        if a.family == socket.AF_INET and a.netmask
    ]
