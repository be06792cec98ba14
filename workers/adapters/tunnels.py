"""The gateways' tunnel listeners: where they listen, and the addresses that lead to them."""

from functools import partial
from pathlib import Path

from iarnet.config.network import parse_advertised_address
from iarnet.config.sections import is_loopback
from iarnet.config.settings import Settings
from iarnet.models.tunnels import MAX_TUNNEL_ADDRESSES, TunnelAddress, TunnelGateway
from iarnet.network.advertised_address import detect_host
from iarnet.traffic.gateway.base import GatewayRelays
from iarnet.traffic.gateway.mesh import GatewayMesh
from iarnet.traffic.gateway.tunnels.addresses import resolve_tunnel_addresses
from iarnet.traffic.gateway.tunnels.sync import TunnelHost


def create_tunnel_host(
    settings: Settings,
    directory: Path,
    mesh: GatewayMesh | None,
    remote_host: str = "",
) -> TunnelHost:
    """Describe the surroundings of the local gateway, or of the one on `remote_host`."""
    relays = mesh.relays if mesh and not remote_host else None
    process_host = mesh.process_host if mesh and not remote_host else ""
    return TunnelHost(
        directory,
        partial(_list_addresses, settings, remote_host, process_host, relays),
        is_revoked=lambda node_id: mesh is not None and mesh.is_revoked(node_id),
        on_close=relays.release if relays else lambda: None,
        port=settings.gateway.tunnel_port,
        save_key=mesh.save_keys if mesh else None,
    )


async def _list_addresses(
    settings: Settings, remote_host: str, process_host: str, relays: GatewayRelays | None, key_hash: str, port: int
) -> list[TunnelAddress]:
    addresses = await resolve_tunnel_addresses(remote_host or _find_own_host(settings), port)
    if process_host and not is_loopback(process_host) and ":" not in process_host:
        # The node's machines may share a private network that is not on the default route.
        addresses += [
            each for each in (await resolve_tunnel_addresses(process_host, port))[:1] if each not in addresses
        ]
    if relays and addresses:
        addresses += await relays.list_addresses(TunnelGateway(key_hash=key_hash, addresses=tuple(addresses)))
    return addresses[:MAX_TUNNEL_ADDRESSES]


def _find_own_host(settings: Settings) -> str:
    """Return the host that this node advertises to members, which remote engines use as well."""
    if (configured := settings.network.advertise_addr) not in ("", "none"):
        return parse_advertised_address(configured)[0]
    bound = settings.member_peer_address
    return bound.host if bound and bound.host not in ("", "0.0.0.0", "::") else detect_host()
