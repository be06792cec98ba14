"""The two modes of a node's peer service: the plaintext exchange outside a network, and gossip as a member."""

import asyncio
import random
from collections.abc import Callable, Collection, Sequence
from datetime import datetime
from functools import partial
from typing import Protocol

import grpc

from api.rpc.peer import PeerServicer
from api.rpc.peer_calls import CallDispatcher
from iarnet.config.sections import SocketAddress
from iarnet.config.settings import Settings
from iarnet.errors import NodeUnreachable
from iarnet.models.network import NodeInfo, Peer
from iarnet.network.addresses import MAX_ADDRESSES
from iarnet.network.base import NodeCredentials, PeerMethods, PeerSink
from iarnet.network.engine import GossipEngine
from iarnet.network.transport.call_client import CallClient
from iarnet.network.transport.connections import ConnectionPool
from iarnet.network.transport.dialer import GrpcDialer
from iarnet.network.transport.exchange import ExchangeOptions, PlaintextExchange
from iarnet.network.transport.listener import create_member_server, create_server_credentials
from iarnet.network.transport.relay import Relay
from workers.process.grpc_server import GrpcServers, OnBind

_POLL_INTERVAL_S = 0.05


class NetworkMode(Protocol):
    """The interface of both modes."""

    async def serve(self, servers: GrpcServers, address: SocketAddress, on_bind: OnBind) -> None:
        """Serve the peer port until cancelled."""

    async def add_peer(self, address: str) -> Peer:
        """Contact a valid address now, and return the peer. Raises `IarnetError`."""

    def configure_addresses(self, addresses: Collection[str]) -> None:
        """Set the valid addresses that an operator or an admin node gave."""

    async def run(self) -> None:
        """Contact other nodes and record them until cancelled."""

    def add_addresses(self, addresses: Sequence[str]) -> None:
        """Add untrusted addresses to try."""

    def publish(self, info: NodeInfo) -> None:
        """Advertise this node's description."""

    def list_peers(self) -> Sequence[Peer]:
        """Return the known peers."""

    async def ping(self, node_id: str) -> float:
        """Probe a peer now. See `NetworkControl.ping`."""


class PlaintextMode(PlaintextExchange):
    """The mode of a node outside a network."""

    def __init__(self, settings: Settings, info: NodeInfo, sink: PeerSink, clock: Callable[[], datetime]) -> None:
        gossip = settings.gossip
        # A caller may use the default interval, whatever this node's is.
        caller_timeout_s = 4 * max(gossip.interval_s, ExchangeOptions.interval_s)
        options = ExchangeOptions(gossip.fanout, gossip.interval_s, gossip.timeout_s, caller_timeout_s)
        super().__init__(info, sink, options, clock, random.Random())

    async def serve(self, servers: GrpcServers, address: SocketAddress, on_bind: OnBind) -> None:
        """Answer anyone's exchanges until cancelled."""
        await servers.serve_strangers(address, PeerServicer(self).create_handlers(), on_bind)


class MemberMode:
    """The mode of a member: gossip over links, calls, and the two exchanges for other members.

    Attributes:
        engine: The gossip engine.
        calls: Calls other members while `run` is running.
    """

    def __init__(
        self,
        settings: Settings,
        info: NodeInfo,
        sink: PeerSink,
        clock: Callable[[], datetime],
        credentials: NodeCredentials,
        methods: PeerMethods | None = None,
        allows_remote_access: Callable[[], bool] = lambda: True,
        is_leader: Callable[[], bool] = lambda: True,
    ) -> None:
        self._info = info
        self._clock = clock
        self._credentials = credentials
        self._timeout_s = settings.gossip.timeout_s
        self._dialer = GrpcDialer(credentials, clock, self._timeout_s)
        self.engine = GossipEngine(credentials, self._dialer, sink, settings.gossip.to_preset(), clock, is_leader)
        self._relay = Relay(credentials, self.engine.locate_member, self._timeout_s)
        self._dialer.on_callback = self._relay.answer_callback
        self._pool = ConnectionPool(credentials, self._relay.list_routes, self._timeout_s)
        self.calls = CallClient(credentials, self.engine.locate_member, self._pool)
        dispatcher = CallDispatcher(
            credentials, (self._relay.methods, methods or PeerMethods()), allows_remote_access
        )
        self._handlers = PeerServicer(self, credentials, dispatcher).create_handlers()
        self._handlers["OpenStream"] = dispatcher.create_stream_handler()
        self._relay.set_handlers(self._handlers)

    def create_server(self) -> grpc.aio.Server:
        """Create the server of the peer port."""
        serve_link = partial(self._relay.serve_link, self.engine.serve_link)
        return create_member_server(self._credentials, serve_link, self._clock, self._handlers)

    async def serve(self, servers: GrpcServers, address: SocketAddress, on_bind: OnBind) -> None:
        """Accept members until cancelled."""
        credentials = create_server_credentials(self._credentials)
        await servers.serve_members(address, self.create_server(), credentials, on_bind)

    async def run(self) -> None:
        """Gossip until cancelled, then end the calls and send what the links have queued."""
        try:
            await self.engine.run()
        finally:
            await self._pool.aclose()
            await self._relay.aclose()
            await self._dialer.aclose()

    async def probe_address(self, address: str) -> str:
        """Open and close a link, and return the member's ID. Raises like `Dialer.dial`."""
        link = await self._dialer.dial(address)
        link.close("the address was checked")
        return link.peer.id

    async def add_peer(self, address: str) -> Peer:
        """Check an address, pass it to gossip, and wait until the member there is known to be alive."""
        node_id = await self.probe_address(address)
        self.engine.add_addresses([address])
        try:
            async with asyncio.timeout(2 * self._timeout_s):
                while not (found := [p for p in self.list_peers() if (p.info.id, p.status) == (node_id, "alive")]):  # noqa: ASYNC110
                    await asyncio.sleep(_POLL_INTERVAL_S)
        except TimeoutError:
            message = f"The member at {address} accepts connections, but has not described itself."
            raise NodeUnreachable(message, where=address, hint="See `iarnet network show` on that node.") from None
        return found[0]

    def configure_addresses(self, addresses: Collection[str]) -> None:
        """Pass addresses to gossip, which keeps them until it needs the room."""
        self.engine.add_addresses(list(addresses))

    def add_addresses(self, addresses: Sequence[str]) -> None:
        """Pass discovered addresses to gossip."""
        self.engine.add_addresses(addresses)

    def publish(self, info: NodeInfo) -> None:
        """Advertise this node's description."""
        self._info = info
        self.engine.publish(info)

    def list_peers(self) -> Sequence[Peer]:
        """Return the members that gossip knows."""
        return self.engine.list_peers()

    async def ping(self, node_id: str) -> float:
        """Probe a member. See `NetworkControl.ping`."""
        return await self.engine.ping(node_id)

    def answer_peers(self, known_peers: Sequence[str], host: str) -> Sequence[str]:
        """Return the addresses of live members. The caller's are ignored, so that it cannot direct dials."""
        live = (peer.info.address for peer in self.list_peers() if peer.status == "alive")
        return [address for address in (self._info.address, *live) if address][:MAX_ADDRESSES]

    def answer_providers(self, caller: NodeInfo, host: str) -> NodeInfo:
        """Return this node's description. The caller's is ignored, because its signed one arrives by gossip."""
        return self._info
