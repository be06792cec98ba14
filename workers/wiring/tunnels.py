"""Wiring of the gateways' tunnel listeners: where they listen, and the addresses that lead to them."""

import asyncio
import socket
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from pathlib import Path

from pydantic import ValidationError

from iarnet.config.network import parse_advertised_address
from iarnet.config.settings import Settings
from iarnet.errors import GatewayUnavailable
from iarnet.gateway.base import GatewayRelays
from iarnet.gateway.mesh import GatewayMesh
from iarnet.gateway.tunnels.sync import TunnelHost
from iarnet.models.tunnels import TunnelAddress, TunnelGateway
from iarnet.network.advertised_address import detect_host

_RESOLVE_TIMEOUT_S = 5.0
_MAX_HOST_ADDRESSES = 4


def create_tunnel_host(
    settings: Settings,
    directory: Path,
    restart_envoy: Callable[[], Awaitable[None]],
    mesh: GatewayMesh | None,
    remote_host: str = "",
) -> TunnelHost:
    """Describe the surroundings of the local gateway, or of the one on `remote_host`."""
    relays = mesh.relays if mesh and not remote_host else None
    return TunnelHost(
        directory,
        partial(_list_addresses, settings, remote_host, relays),
        restart_envoy,
        is_revoked=lambda node_id: mesh is not None and mesh.is_revoked(node_id),
        on_close=relays.release if relays else lambda: None,
        port=settings.gateway.tunnel_port,
    )


async def _list_addresses(
    settings: Settings, remote_host: str, relays: GatewayRelays | None, key_hash: str, port: int
) -> list[TunnelAddress]:
    host = remote_host or _find_own_host(settings)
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
    if relays and addresses:
        addresses += await relays.list_addresses(TunnelGateway(key_hash=key_hash, addresses=tuple(addresses)))
    return addresses


def _find_own_host(settings: Settings) -> str:
    """Return the host that this node advertises to members, which remote engines use as well."""
    if (configured := settings.network.advertise_addr) not in ("", "none"):
        return parse_advertised_address(configured)[0]
    bound = settings.member_peer_address
    return bound.host if bound and bound.host not in ("", "0.0.0.0", "::") else detect_host()
