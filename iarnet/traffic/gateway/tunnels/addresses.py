"""Resolution of the hosts that lead to a tunnel listener. Other gateways dial only IP addresses."""

import asyncio
import socket
from contextlib import suppress

from pydantic import ValidationError

from iarnet.errors import GatewayUnavailable
from iarnet.models.tunnels import TunnelAddress

_RESOLVE_TIMEOUT_S = 5.0
_MAX_HOST_ADDRESSES = 4


async def resolve_tunnel_addresses(host: str, port: int) -> list[TunnelAddress]:
    """Return a host's first few IPv4 addresses that other machines can dial. Raises `GatewayUnavailable`."""
    try:
        async with asyncio.timeout(_RESOLVE_TIMEOUT_S):
            found = await asyncio.get_running_loop().getaddrinfo(host, port, family=socket.AF_INET)
    except OSError as error:
        raise GatewayUnavailable(
            f"Cannot resolve {host} to an IPv4 address for the gateway's tunnels: {error}",
            where=host,
            hint="Check the name, or use an IPv4 address.",
        ) from error
    addresses = []
    for ip in sorted({str(each[4][0]) for each in found})[:_MAX_HOST_ADDRESSES]:
        with suppress(ValidationError):
            addresses.append(TunnelAddress(ip=ip, port=port))
    return addresses
