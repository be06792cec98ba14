"""The host address on which a published port listens. None stands for all interfaces."""

from ipaddress import ip_address
from typing import Annotated

from pydantic import AfterValidator

ALL_INTERFACES = "0.0.0.0"
_LOOPBACK = "127.0.0.1"


def parse_host_ip(text: str) -> str | None:
    """Return the canonical form of a host address, or None if it is empty or a wildcard. Raises `ValueError`."""
    address = ip_address({"": ALL_INTERFACES, "localhost": _LOOPBACK}.get(text, text.strip("[]")))
    address = getattr(address, "ipv4_mapped", None) or address
    return None if address.is_unspecified else str(address)


HostIp = Annotated[str | None, AfterValidator(lambda text: parse_host_ip(text or ""))]


def select_listen_address(host_ip: str | None, publish_address: str) -> str:
    """Return an address that is no wider than a port's `host_ip` and the operator's `publish_address`.

    If they name different interfaces, only the host itself may use both, so the result is loopback.
    """
    if host_ip is None or host_ip == publish_address:
        return publish_address
    is_narrower = ip_address(publish_address).is_unspecified or ip_address(host_ip).is_loopback
    return host_ip if is_narrower else _LOOPBACK


def join_host_port(host: str, port: int) -> str:
    """Return `host:port`, with an IPv6 address in brackets."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def describe_listen_address(host_ip: str | None, port: int) -> str:
    """Return a phrase such as `127.0.0.1:80` or `port 80 of all interfaces`."""
    return join_host_port(host_ip, port) if host_ip else f"port {port} of all interfaces"
