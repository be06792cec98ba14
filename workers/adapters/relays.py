"""The node's relays. Their modules are slow to import, so they are loaded with the first need."""

import asyncio
import socket
from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING

from iarnet.config.sections import parse_address
from iarnet.config.settings import Settings
from iarnet.models.network import Member, Peer
from iarnet.models.tunnels import TunnelAddress, TunnelGateway
from iarnet.network.base import PeerMethods
from iarnet.runtime.controllers import Controller
from workers.adapters.network_handle import NetworkHandle

if TYPE_CHECKING:
    from iarnet.traffic.gateway.tunnels.relays import Relays

_METHOD = "gateway.relay"
_CHECK_INTERVAL_S = 2.0
_CALL_TIMEOUT_S = 10.0
_RESOLVE_TIMEOUT_S = 2.0
_MAX_MEMBERS = 32


class NodeRelays:
    """Implements `GatewayRelays`, and answers the members that ask for a relay.

    Until the network has started, the stored relays stay as they are.
    """

    def __init__(self, settings: Settings, network: NetworkHandle) -> None:
        self._settings = settings
        self._network = network
        self._directory = settings.data_dir / "relay"
        self._relays: Relays | None = None

    def register(self, methods: PeerMethods) -> None:
        """Offer members a relay, unless the gateway is disabled."""
        if self._settings.gateway.enabled:
            methods.add_call(_METHOD, self._answer, needs_remote_access=False)

    async def list_addresses(self, gateway: TunnelGateway) -> list[TunnelAddress]:
        """Return the addresses of the local gateway's relays. Raises `IarnetError`."""
        if not (self._directory.exists() or self._network.get_credentials()):
            return []
        return await (await self._load()).list_addresses(gateway)

    def release(self) -> None:
        """Give up the local gateway's relays soon."""
        if self._relays:
            self._relays.release()

    @property
    def controller(self) -> Controller:
        """The controller that maintains the relays, starting with those of an earlier process."""
        return Controller(
            "relays",
            self._maintain,
            interval_s=_CHECK_INTERVAL_S,
            starts_at_once=True,
            close=self.aclose,
        )

    async def aclose(self) -> None:
        """Finish a pending `release`."""
        if self._relays:
            await self._relays.aclose()

    async def _maintain(self) -> None:
        if self._relays or self._directory.exists():
            await (await self._load()).maintain()

    async def _answer(self, caller: Member, _provider_id: str, payload: bytes) -> bytes:
        return await (await self._load()).answer(caller.id, payload)

    async def _load(self) -> "Relays":
        if self._relays is None:
            create = await asyncio.to_thread(self._import_relays)
            self._relays = self._relays or create()
        return self._relays

    def _import_relays(self) -> Callable[[], "Relays"]:
        from iarnet.traffic.gateway.tunnels.identity import KEY_FILE
        from iarnet.traffic.gateway.tunnels.relay_envoy import RelayEnvoy
        from iarnet.traffic.gateway.tunnels.relays import RelayNetwork, Relays

        config, key = self._settings.gateway, self._settings.data_dir / "gateway" / KEY_FILE
        network = RelayNetwork(self._list_members, self._call, self._is_excluded)
        return lambda: Relays(RelayEnvoy(self._directory, key, binary=config.binary, port=config.relay_port), network)

    async def _list_members(self) -> dict[str, TunnelAddress]:
        peers = [p for p in self._network.list_peers() if p.status == "alive" and p.info.address]
        peers.sort(key=lambda peer: (not peer.is_connected, peer.rtt_s is None, peer.rtt_s or 0))
        addresses = await asyncio.gather(*map(_resolve, peers[:_MAX_MEMBERS]))
        return {peer.info.id: address for peer, address in zip(peers, addresses, strict=False) if address}

    async def _call(self, node_id: str, payload: bytes) -> bytes:
        return await self._network.calls.call(node_id, _METHOD, payload, timeout_s=_CALL_TIMEOUT_S)

    def _is_excluded(self, node_id: str) -> bool:
        if self._network.service is None:
            return False
        credentials = self._network.get_credentials()
        return credentials is None or credentials.is_revoked(node_id)


async def _resolve(peer: Peer) -> TunnelAddress | None:
    with suppress(OSError, ValueError):
        host, port = parse_address(peer.info.address)
        async with asyncio.timeout(_RESOLVE_TIMEOUT_S):
            found = await asyncio.get_running_loop().getaddrinfo(host, port, family=socket.AF_INET)
        return TunnelAddress(ip=min(str(each[4][0]) for each in found), port=port)
    return None
