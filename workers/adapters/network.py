"""Connects a node to other nodes: membership, discovery, the peer port, and gossip or the plaintext exchange.

gRPC is imported in the background, through `workers.adapters.network_modes`, so that startup does not wait for it.
"""

import asyncio
import random
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from datetime import datetime
from typing import TYPE_CHECKING

import structlog

from iarnet.config.sections import SocketAddress, is_loopback, parse_address
from iarnet.config.settings import Settings
from iarnet.errors import Conflict, IarnetError, InvalidConfig, NodeUnreachable, PortTaken, StoreUnavailable
from iarnet.models.network import NodeInfo, Peer
from iarnet.network.addresses import MAX_ADDRESSES, filter_peer_addresses, parse_peer_address
from iarnet.network.advertised_address import list_lost_addresses, list_own_hosts, resolve_advertised_address
from iarnet.network.base import NodeCredentials, PeerSink
from iarnet.network.description import check_node_id, describe_node, get_update_gap_s
from iarnet.network.discovery import check_static_addresses, run_discovery
from iarnet.network.membership.service import Membership
from iarnet.network.peer_sink import open_peer_sink
from iarnet.runtime.fence import Fence
from iarnet.runtime.release_switch import UPGRADE_MARKER
from iarnet.store.base import Store
from workers.adapters.identity import NodeIdentity
from workers.adapters.membership import open_membership
from workers.adapters.network_handle import NetworkHandle
from workers.process.grpc_server import GrpcServers, run_in_background

if TYPE_CHECKING:
    from workers.adapters.network_modes import MemberMode, NetworkMode

_REFRESH_INTERVAL_S = 2.0
_INTERVALS_WHILE_ALONE = 15
_SWITCH_TIMEOUT_S = 15.0
_RESTART_DELAY_S = 2.0
log = structlog.get_logger()


@asynccontextmanager
async def open_network(
    settings: Settings,
    store: Store,
    servers: GrpcServers,
    clock: Callable[[], datetime],
    handle: NetworkHandle,
    on_membership_change: Callable[[], Awaitable[None]],
    *,
    identity: NodeIdentity,
    fence: Fence,
) -> AsyncIterator[None]:
    """Run the node's network in the background during the block, and announce its departure at the end.

    `on_membership_change` is awaited before a change of the membership or its lists is reported as in effect.

    Raises:
        InvalidConfig: The node's identity is damaged or is not `agent.node_id`, or a configured address is refused.
    """
    check_static_addresses(settings)
    async with AsyncExitStack() as stack:
        sink = await stack.enter_async_context(open_peer_sink(store.peers, settings.node_name))
        membership = await stack.enter_async_context(open_membership(settings, clock, store.events, identity.save))
        check_node_id(settings, membership.node_id)
        service = membership.hooks = NetworkService(
            settings, store, sink, membership, servers, clock, handle, on_membership_change, fence
        )
        if settings.analysis_address:
            await stack.enter_async_context(run_in_background(servers.serve_analysis(), "gRPC server"))
        await stack.enter_async_context(run_in_background(service.run(), "network service"))
        stack.push_async_callback(service.announce_departure)
        handle.connect(service)
        yield


class NetworkService:
    """Implements `NetworkControl` for the API and `NetworkHooks` for the membership.

    Attributes:
        membership: The node's identity and membership.
        advertised_address: The peer address that other nodes dial, or empty.
    """

    def __init__(
        self,
        settings: Settings,
        store: Store,
        sink: PeerSink,
        membership: Membership,
        servers: GrpcServers,
        clock: Callable[[], datetime],
        handle: NetworkHandle,
        on_membership_change: Callable[[], Awaitable[None]],
        fence: Fence,
    ) -> None:
        self.membership = membership
        self.advertised_address = ""
        self._on_membership_change = on_membership_change
        self._fence = fence
        self._is_upgrading = False
        self._settings = settings
        self._store = store
        self._sink = sink
        self._servers = servers
        self._clock = clock
        self._calls = handle.calls
        self._methods = handle.methods
        self._list_models = handle.list_models
        self._mode: NetworkMode | None = None
        self._member_mode: MemberMode | None = None
        self._credentials: NodeCredentials | None = None
        self._port = 0
        self._bound: SocketAddress | None = None
        self._hosts_at_start = list_own_hosts()
        self._problems: dict[str, IarnetError] = {}
        self._published: NodeInfo | None = None
        self._published_at = 0.0
        self._peer_count = 0
        self._needs_refresh = asyncio.Event()
        self._waiters: list[asyncio.Event] = []

    async def run(self) -> None:
        """Run the mode that fits the membership until cancelled. A mode that fails is restarted."""
        await asyncio.to_thread(_import_modes)
        self._credentials = self.membership.credentials
        while not self._fence.is_closed:
            try:
                await self._fence.confirm()
                refusal = await self._run_mode(self.membership.credentials)
                if isinstance(refusal, StoreUnavailable):
                    log.warning("another process speaks for the node; disconnected until the lease is renewed")
                elif refusal:
                    await self._stay_disconnected(refusal)
            except Exception as error:
                if self._fence.is_closed:
                    return
                log.exception("network service failed; restarting it")
                message = f"The network service failed and is restarting: {error!r}"
                self._problems["mode"] = IarnetError(message, where="network", hint="See the node's log.")
                await asyncio.sleep(_RESTART_DELAY_S)

    async def describe_node(self) -> NodeInfo:
        """Return this node's current description. Raises `StoreUnavailable`."""
        membership, credentials = self.membership, self.membership.credentials
        info = await describe_node(
            self._settings,
            self._store,
            node_id=membership.node_id,
            address=self.advertised_address,
            join_address=membership.join_address,
            is_admin=credentials is not None and credentials.member.admin,
            allow_remote_access=membership.allow_remote_access,
            models=self._list_models(),
            previous=self._published,
        )
        return info.model_copy(
            update={"name": membership.name, "ca_id": membership.ca_id, "recovery_key_id": membership.recovery_key_id}
            | {"is_upgrading": self._is_upgrading}
        )

    async def add_peer(self, address: str) -> Peer:
        """Contact `host:port` now, remember it across restarts, and return the peer. See `NetworkControl`."""
        address = str(parse_peer_address(address))
        mode = await self._require_mode()
        peer = await mode.add_peer(address)
        await self._store.peers.add_address(self._settings.node_name, address, peer.info.id)
        await self._wait_until_recorded(peer)
        return peer

    async def ping(self, node_id: str) -> float:
        """Probe a peer now and return the round-trip time in seconds. See `NetworkControl`."""
        return await (await self._require_mode()).ping(node_id)

    def list_peers(self) -> Sequence[Peer]:
        """Return the members that gossip knows."""
        return self._member_mode.list_peers() if self._member_mode else ()

    def list_problems(self) -> Sequence[IarnetError]:
        """Return the errors that keep the network from working."""
        return [*self._problems.values(), *list_lost_addresses(self._settings, self._hosts_at_start)]

    async def apply_membership(self) -> None:
        """Act on a change of the membership, and return when it is in effect or the timeout has passed."""
        if self._member_mode:
            self._member_mode.engine.refresh_credentials()
        await self._wait_for_refresh()
        with suppress(StoreUnavailable):  # it also runs periodically
            await self._on_membership_change()

    async def probe_address(self, address: str) -> None:
        """Open and close a link. Raises like `Dialer.dial`."""
        await self._require_mode()
        if self._member_mode is None:
            raise Conflict("This node is not a member of a network.", where=address, hint="Join a network first.")
        await self._member_mode.probe_address(address)

    async def announce_departure(self) -> None:
        """Tell the other members that this node stops on purpose, unless it may have another leader."""
        if self._member_mode and self._fence.is_current:
            self._is_upgrading = (self._settings.data_dir / UPGRADE_MARKER).exists()
            if self._is_upgrading:
                self._member_mode.publish(await self.describe_node())
            await self._member_mode.engine.leave()

    async def _run_mode(self, credentials: NodeCredentials | None) -> IarnetError | None:
        """Run one mode until the node joins or leaves a network. If gossip ends with a refusal, return that."""
        known_addresses = await self._prepare_peer_table(credentials)
        mode = self._create_mode(credentials, await self.describe_node())
        try:
            async with AsyncExitStack() as stack:
                # Stopped in reverse order, so that the links are closed before their server.
                tasks = await self._start_server(stack, mode, is_member=credentials is not None)
                await self._publish(mode)
                tasks.append(await stack.enter_async_context(run_in_background(mode.run(), "peer exchange")))
                discovery = run_discovery(self._settings, self.describe_node, mode.add_addresses)
                tasks.append(await stack.enter_async_context(run_in_background(discovery, "discovery")))
                mode.add_addresses(known_addresses)
                self._mode = mode
                self._calls.set_client(self._member_mode.calls if self._member_mode else None)
                self._problems.pop("mode", None)
                while self.membership.credentials is credentials:
                    if self._member_mode and self._member_mode.engine.refusal:
                        return self._member_mode.engine.refusal
                    await self._refresh(mode)
                    for task in filter(asyncio.Task.done, tasks):
                        raise RuntimeError(f"the {task.get_name()} has stopped")
                return None
        finally:
            self._mode = self._member_mode = self._published = self._bound = None
            self._calls.set_client(None)
            self.advertised_address = ""
            self._problems.pop("port", None)
            self._problems.pop("tls", None)

    async def _stay_disconnected(self, refusal: IarnetError) -> None:
        """Keep the peer port closed until the node leaves the network, so that no call for the original ends here."""
        log.warning("refused as a clone", reason=refusal.message, hint=refusal.hint)
        self._problems["clone"] = refusal
        with suppress(StoreUnavailable):
            await self._store.peers.mark_unconfirmed(self._settings.node_name)
        while self.membership.credentials is self._credentials:
            self._needs_refresh.clear()
            while self._waiters:
                self._waiters.pop().set()
            await self._needs_refresh.wait()
        del self._problems["clone"]

    async def _prepare_peer_table(self, credentials: NodeCredentials | None) -> list[str]:
        """Forget the peers of another mode, and return the addresses of members that an earlier process knew."""
        stored = await self._store.peers.list_peers(self._settings.node_name)
        is_same_network = credentials is self._credentials
        kept = {p.info.id: p for p in stored if is_same_network and p.verified == (credentials is not None)}
        if removed := [peer.info.id for peer in stored if peer.info.id not in kept]:
            await self._sink.record([], removed)
        self._credentials = credentials
        members = [peer for peer in kept.values() if peer.verified and peer.status != "revoked" and peer.info.address]
        random.shuffle(members)
        members.sort(key=lambda peer: peer.status != "suspect")
        return [peer.info.address for peer in members[:MAX_ADDRESSES]]

    def _create_mode(self, credentials: NodeCredentials | None, info: NodeInfo) -> "NetworkMode":
        from workers.adapters.network_modes import MemberMode, PlaintextMode

        if credentials is None:
            return PlaintextMode(self._settings, info, self._sink, self._clock)
        self._member_mode = MemberMode(
            self._settings,
            info,
            self._sink,
            self._clock,
            credentials,
            self._methods,
            lambda: self.membership.allow_remote_access,
            lambda: self._fence.is_current,
        )
        self._member_mode.engine.on_refusal = self._needs_refresh.set
        return self._member_mode

    async def _start_server(
        self, stack: AsyncExitStack, mode: "NetworkMode", *, is_member: bool
    ) -> list[asyncio.Task[None]]:
        """Serve the peer port, and return after the first attempt to bind it."""
        address = self._settings.member_peer_address if is_member else self._settings.peer_address
        if address is None:
            return []
        # The port 0 is resolved once, so that the address stays the same across modes.
        address = address._replace(port=address.port or self._port)
        attempted = asyncio.Event()

        def on_bind(bound: SocketAddress | None) -> None:
            self._note_binding(address, bound)
            attempted.set()

        serving = run_in_background(mode.serve(self._servers, address, on_bind), "gRPC server")
        task = await stack.enter_async_context(serving)
        task.add_done_callback(lambda _: attempted.set())
        await attempted.wait()
        return [task]

    def _note_binding(self, wanted: SocketAddress, bound: SocketAddress | None) -> None:
        self._needs_refresh.set()
        if bound is None:
            hint = (
                "Free the port, or set peer_listen_addr to another address. Listening is retried until it succeeds."
            )
            message = f"Cannot listen on {wanted}, so this node only dials out."
            self._problems["port"] = PortTaken(message, where="peer_listen_addr", hint=hint)
            log.warning("the peer port is unavailable; this node only dials out", address=str(wanted))
            return
        self._problems.pop("port", None)
        self._port, self._bound = bound.port, bound
        self._update_address()

    def _update_address(self) -> None:
        """Follow the machine's address. Detecting it only asks the kernel for a route."""
        if (bound := self._bound) is None:
            return
        configured, previous = self._settings.network.advertise_addr, self.advertised_address
        # Before it joins, a node listens on loopback by default, where the configured address does not lead.
        if not self._member_mode and is_loopback(bound.host) and configured != "none":
            configured = ""
        address = resolve_advertised_address(configured, bound)
        # A machine has only loopback between two addresses.
        if address == previous or (previous and is_loopback(parse_address(address).host)):
            return
        self.advertised_address = address
        if previous:
            log.info("the peer address has changed", address=address, previous=previous)
            if self._member_mode and parse_address(previous).host not in list_own_hosts():
                self._member_mode.engine.reconnect()

    async def _refresh(self, mode: "NetworkMode") -> None:
        """Pass the current description and addresses to the mode, then wait for a change or for the interval."""
        self._needs_refresh.clear()
        waiters, self._waiters = self._waiters, []
        try:
            self._update_address()
            await self._publish(mode)
            mode.configure_addresses(addresses := await self._list_configured_addresses())
            self._check_tls(has_addresses=bool(addresses))
        except StoreUnavailable as error:
            log.debug("refreshing the node's description failed", reason=error.message)
        finally:
            for waiter in waiters:
                waiter.set()
        for _ in range(_INTERVALS_WHILE_ALONE):
            with suppress(TimeoutError):
                async with asyncio.timeout(_REFRESH_INTERVAL_S):
                    await self._needs_refresh.wait()
            if self._needs_refresh.is_set() or self.membership.credentials or self._member_mode or mode.list_peers():
                return

    def _check_tls(self, *, has_addresses: bool) -> None:
        """Report that TLS hides a node outside a network from its peers, if it looks for any."""
        settings = self._settings
        seeks_peers = has_addresses or (settings.discovery.enabled and settings.discovery.method)
        if self._member_mode or not (seeks_peers and settings.grpc_tls.enabled and settings.peer_address):
            self._problems.pop("tls", None)
        elif "tls" not in self._problems:
            message = (
                "Other nodes cannot call this node: its peer port uses TLS, and it is not a member of a network."
            )
            hint = "Run `iarnet network create` on one node, and `iarnet network join TOKEN` on the others."
            where = "grpc.tls" if settings.grpc.tls.enabled else "tls"
            self._problems["tls"] = InvalidConfig(message, where=where, hint=hint)
            log.warning("TLS prevents the peer exchange outside a network", key=where, hint=hint)

    async def _publish(self, mode: "NetworkMode") -> None:
        info, now = await self.describe_node(), time.monotonic()
        if info == self._published:
            return
        if self._published and now < self._published_at + get_update_gap_s(self._published, info, self._peer_count):
            return
        self._published, self._published_at = info, now
        # Counted only here, because listing the peers of a large network is slow.
        self._peer_count = len(mode.list_peers())
        mode.publish(info)

    async def _list_configured_addresses(self) -> list[str]:
        settings = self._settings
        static = (*settings.initial_peers, *settings.discovery.servers) if settings.discovery.enabled else ()
        added = await self._store.peers.list_addresses(settings.node_name)
        addresses = (*self.membership.seed_addresses, *static, *added)
        return filter_peer_addresses(addresses, limit=len(addresses))

    async def _wait_for_refresh(self) -> None:
        self._waiters.append(waiter := asyncio.Event())
        self._needs_refresh.set()
        with suppress(TimeoutError):
            async with asyncio.timeout(_SWITCH_TIMEOUT_S):
                await waiter.wait()

    async def _require_mode(self) -> "NetworkMode":
        if self._mode is None:
            await self._wait_for_refresh()
        if refusal := self._problems.get("clone"):
            raise Conflict(refusal.message, where=refusal.where, hint=refusal.hint)
        if self._mode is None:
            raise NodeUnreachable("The network service is not running.", where="network", hint="See the node's log.")
        return self._mode

    async def _wait_until_recorded(self, peer: Peer) -> None:
        """Wait for the mode to write a peer, so that a listing that follows the request includes it."""
        with suppress(TimeoutError):
            async with asyncio.timeout(self._settings.gossip.timeout_s):
                while True:
                    stored = await self._store.peers.list_peers(self._settings.node_name)
                    if any((each.info.id, each.status) == (peer.info.id, "alive") for each in stored):
                        return
                    await asyncio.sleep(0.05)


def _import_modes() -> None:
    import workers.adapters.network_modes  # noqa: F401
