"""The asyncio driver of the gossip protocol: timers, links, dials and the peer table."""

import asyncio
import itertools
import math
from collections.abc import Callable, Coroutine, Sequence
from contextlib import suppress
from datetime import datetime
from random import SystemRandom
from typing import Any

import structlog

from iarnet.errors import Conflict, IarnetError, NodeUnreachable, NotFound, StoreUnavailable
from iarnet.models.gossip import Preset
from iarnet.models.network import NodeInfo, Peer
from iarnet.network.addresses import filter_peer_addresses, parse_peer_address
from iarnet.network.base import MAX_MESSAGE_BYTES, Dialer, Link, MemberLocation, NodeCredentials, PeerSink
from iarnet.network.gossip.messages import Close, Dial, ProbeResult, Send
from iarnet.network.gossip.overlay import MAX_SEEDS
from iarnet.network.gossip.rate_limit import TokenBucket
from iarnet.network.gossip.replication import SEND_BYTES_PER_S
from iarnet.network.gossip_codec import encode_message
from iarnet.network.gossip_gate import GossipGate
from iarnet.network.gossip_peers import CLONE_HINT, PeerView
from iarnet.network.transport.status import sanitize_text
from iarnet.runtime.local_health import loop_time

_MAX_LATENESS_S = 0.25
# Charged per received message, so that empty messages are limited too.
_MESSAGE_OVERHEAD_BYTES = 512
_BATCH_SIZE = 256
_BATCH_PAUSE_S = 0.05
_MAX_WRITE_BACKOFF_S = 5.0
_LEAVE_TIMEOUT_S = 1.0
_MAX_REMEMBERED_ERRORS = 1024
log = structlog.get_logger()


class GossipEngine:
    """Runs the gossip protocol over links for one member, in one event loop. `clock` returns the wall-clock time.

    `is_leader` is that of `Publisher`. An engine that has yielded has a `StoreUnavailable` as its `refusal`.

    Attributes:
        refusal: Set for good once this process has turned out to be a clone, or has yielded. It then has no links.
        on_refusal: Called when that happens.
    """

    def __init__(
        self,
        credentials: NodeCredentials,
        dialer: Dialer,
        sink: PeerSink,
        preset: Preset,
        clock: Callable[[], datetime],
        is_leader: Callable[[], bool] = lambda: True,
    ) -> None:
        self.refusal: IarnetError | None = None
        self.on_refusal: Callable[[], None] = lambda: None
        self._dialer = dialer
        self._sink = sink
        self._preset = preset
        self._clock = clock
        self._origin = loop_time()
        # Nonces must be unpredictable, or a member could collect answers to future probes.
        self._gate = GossipGate(credentials, preset, SystemRandom(), now=0.0, wall_offset_s=clock().timestamp())
        self._core = self._gate.core
        self._core.publisher.is_leader = is_leader
        self._view = PeerView(self._gate)
        self._links: dict[int, Link] = {}
        self._link_numbers = itertools.count(1)
        self._pings: dict[int, asyncio.Future[float | None]] = {}
        self._dial_errors: dict[str, str] = {}
        self._tasks: asyncio.TaskGroup | None = None
        self._is_stopped = False
        self._timer_at = math.inf
        self._timer = asyncio.Event()
        self._has_changes = asyncio.Event()
        self._batch: tuple[list[Peer], list[str]] = [], []
        self._omitted_providers = 0

    async def run(self) -> None:
        """Dial, probe and synchronize until cancelled, then close all links."""
        if self._is_stopped:
            self._is_stopped = False
            self._core.set_left(False)
        try:
            async with asyncio.TaskGroup() as self._tasks:
                self._tasks.create_task(self._write_peers())
                try:
                    await self._run_timer()
                finally:
                    self._stop()
        finally:
            self._tasks = None

    async def serve_link(self, link: Link) -> None:
        """Use a link that another member opened, and return when it closes."""
        await self._use_link(link, "")

    def add_addresses(self, addresses: Sequence[str]) -> None:
        """Add `host:port` addresses to try. Invalid ones are dropped, and at most `MAX_SEEDS` are kept."""
        self._advance()
        own = self._core.publisher.info.address
        self._core.add_seeds(a for a in filter_peer_addresses(addresses, limit=MAX_SEEDS) if a != own)
        self._apply_effects()

    def publish(self, info: NodeInfo) -> None:
        """Advertise this node's description. Its ID, name and mode are taken from the certificate."""
        self._advance()
        omitted, previous = self._gate.publish(info), self._omitted_providers
        self._omitted_providers = omitted
        if omitted and omitted != previous:
            log.warning("providers are not advertised", count=omitted, hint="Give the providers fewer labels.")
        self._apply_effects()

    def refresh_credentials(self) -> None:
        """Spread a changed certificate or revocation list, and close the links that are no longer admitted."""
        self._advance()
        self._gate.refresh_credentials()
        self._apply_effects()

    def reconnect(self) -> None:
        """Replace all links, which hang once this machine has lost its address."""
        self._advance()
        self._core.reconnect()
        self._apply_effects()

    def list_peers(self) -> Sequence[Peer]:
        """Return all known peers. A clone of this node is among them."""
        return self._view.list_peers()

    def locate_member(self, node_id: str) -> MemberLocation | None:
        """Return how to reach another member, whatever its status, or None if it is unknown."""
        record = self._core.table.get(node_id)
        if record is None or node_id == self._core.context.node_id:
            return None
        claim = self._core.find_entry(record).claim
        addresses = tuple(dict.fromkeys(filter(None, (record.dialed_address, claim.info.address))))
        return MemberLocation(claim.info.name, record.entry.certificate, addresses, claim.relays)

    async def ping(self, node_id: str) -> float:
        """Probe a peer now and return the round-trip time in seconds. See `NetworkControl.ping`."""
        record = self._core.table.get(node_id)
        if record is None or not record.is_listed or node_id == self._core.context.node_id:
            raise NotFound(
                f"The peer {node_id[:100]!r} is unknown.", where="node", hint="See `iarnet network peers`."
            )
        rtt_s = None if record.status == "revoked" else await self._probe(node_id, self._preset.timeout_s)
        if rtt_s is None:
            name = record.entry.claim.info.name
            raise NodeUnreachable(
                f"The peer {name} did not answer, directly or through other members.",
                where=name,
                hint="Check that it is running, and see its status in `iarnet network peers`.",
            )
        return rtt_s

    async def leave(self) -> None:
        """Tell the network that this node is stopping on purpose, and wait up to a second for the neighbors."""
        self._advance()
        self._core.set_left(True)
        self._apply_effects()
        # Links are ordered, so a neighbor that answers a ping has processed the announcement.
        await asyncio.gather(*(self._probe(node_id, _LEAVE_TIMEOUT_S) for node_id in self._core.overlay.by_peer))

    async def _run_timer(self) -> None:
        loop, context = asyncio.get_running_loop(), self._core.context
        while True:
            self._advance()
            if context.now >= context.wake_at:
                self._gate.tick()
            self._apply_effects()
            self._timer_at = context.wake_at
            self._timer.clear()
            handle = loop.call_later(context.wake_at - context.now, self._timer.set)
            try:
                await self._timer.wait()
            finally:
                handle.cancel()

    def _stop(self) -> None:
        self._is_stopped, self._timer_at = True, math.inf
        for number, link in self._links.items():
            link.close("the node is stopping")
            if neighbor := self._core.overlay.links.get(number):
                self._core.overlay.remove(neighbor, is_orderly=True)
        self._core.overlay.dialing.clear()

    def _advance(self) -> None:
        """Set the core's time. It stands still while this process is stalled, because peers' answers wait unread."""
        context = self._core.context
        now = loop_time() - self._origin
        if (stall_s := now - max(self._timer_at + _MAX_LATENESS_S, context.now)) > 0:
            self._origin += stall_s
            now -= stall_s
        context.now, context.wall_offset_s = now, self._clock().timestamp() - now

    def _apply_effects(self) -> None:
        if self._tasks is None and not self._links:
            return  # the effects wait for `run`
        for effect in self._core.take_effects():
            match effect:
                case Send(number, message) if number in self._links:
                    self._links[number].send(encode_message(message))
                case Close(number, reason) if number in self._links:
                    self._links[number].close(reason)
                case Dial(address) if not self._spawn(self._dial(address)):
                    self._core.overlay.dialing.pop(address, None)
                case ProbeResult(nonce, rtt_s) if nonce in self._pings and not self._pings[nonce].done():
                    self._pings[nonce].set_result(rtt_s)
        publisher = self._core.publisher
        if publisher.has_yielded and not self.refusal:
            self.refusal = StoreUnavailable("Another process speaks for this node.", where="leader's lease")
            self.on_refusal()
        if publisher.is_refused and publisher.clone and not self.refusal:
            self.refusal = _create_clone_error(publisher.clone.info)
            self.on_refusal()
        if self._view.absorb_changes():
            self._has_changes.set()
        if self._core.context.wake_at < self._timer_at:
            self._timer.set()

    def _spawn(self, coroutine: Coroutine[Any, Any, None]) -> bool:
        # A task group refuses new tasks as soon as it is cancelled.
        with suppress(RuntimeError):
            if self._tasks and not self._is_stopped:
                self._tasks.create_task(coroutine)
                return True
        coroutine.close()
        return False

    async def _probe(self, node_id: str, timeout_s: float) -> float | None:
        record = self._core.table.get(node_id)
        if record is None:
            return None
        self._advance()
        nonce = self._core.detector.start(record, "request")
        result = self._pings[nonce] = asyncio.get_running_loop().create_future()
        try:
            self._apply_effects()
            return await asyncio.wait_for(result, timeout_s)
        except TimeoutError:
            return None
        finally:
            del self._pings[nonce]

    async def _dial(self, address: str) -> None:
        try:
            async with asyncio.timeout(self._preset.timeout_s):
                link = await self._dialer.dial(str(parse_peer_address(address)))
        except Exception as error:  # no address that a member advertises may stop the engine
            self._advance()
            self._report_dial_error(address, error)
            self._core.fail_dial(address)
            self._apply_effects()
        else:
            self._dial_errors.pop(address, None)
            await self._use_link(link, address)

    def _report_dial_error(self, address: str, error: Exception) -> None:
        overlay = self._core.overlay
        refusal = error if isinstance(error, IarnetError) and not isinstance(error, NodeUnreachable) else None
        node_id = overlay.dialing.get(address) or overlay.seeds.get(address, "")
        if refusal and node_id not in overlay.by_peer:
            self._gate.record_refusal(node_id, refusal)
        # An advertised address that does not answer is normal behind NAT.
        kind = refusal.code if refusal else "unreachable"
        if (refusal or address in overlay.seeds) and self._dial_errors.get(address) != kind:
            if len(self._dial_errors) >= _MAX_REMEMBERED_ERRORS:
                self._dial_errors.clear()
            self._dial_errors[address] = kind
            hint = error.hint if isinstance(error, IarnetError) else ""
            log.warning("cannot connect to a peer", address=address, error=str(error) or "timed out", hint=hint)

    async def _use_link(self, link: Link, address: str) -> None:
        if self._is_stopped:
            link.close("the node is stopping")
            return
        number = next(self._link_numbers)
        self._links[number] = link
        try:
            self._advance()
            self._gate.open_link(number, link.peer.id, link.peer_certificate, address)
            self._apply_effects()
            await self._read_link(number, link)
        finally:
            link.close()
            del self._links[number]
            if not self._is_stopped:
                self._advance()
                self._core.lose_link(number)
                self._apply_effects()

    async def _read_link(self, number: int, link: Link) -> None:
        context = self._core.context
        budget = TokenBucket(rate=2 * SEND_BYTES_PER_S, burst=8 * MAX_MESSAGE_BYTES)
        while number in self._core.overlay.links and (data := await link.receive()) is not None:
            cost = min(len(data), MAX_MESSAGE_BYTES) + _MESSAGE_OVERHEAD_BYTES
            self._advance()
            while not budget.take(context.now, cost):
                await asyncio.sleep(budget.ready_at(cost) - context.now)
                self._advance()
            try:
                if error := self._gate.receive(number, data):
                    log.warning("gossip rejected", peer=link.peer.name, error=error.message, hint=error.hint)
            except Exception:
                # No message may stop the engine. Storing a revocation list can fail, and anti-entropy repeats it.
                log.exception("gossip not processed", peer=link.peer.name)
            self._apply_effects()

    async def _write_peers(self) -> None:
        loop = asyncio.get_running_loop()
        refresh_at = loop.time() + self._preset.interval_s
        while True:
            self._has_changes.clear()
            if loop.time() >= refresh_at:
                refresh_at = loop.time() + self._preset.interval_s
                self._view.mark_seen()
            # A batch whose write was cancelled is repeated by the next run.
            self._batch = self._batch if any(self._batch) else self._view.take_batch(_BATCH_SIZE)
            if any(self._batch):
                await self._write_batch()
                await asyncio.sleep(_BATCH_PAUSE_S)
                continue
            with suppress(TimeoutError):
                async with asyncio.timeout_at(refresh_at):
                    await self._has_changes.wait()

    async def _write_batch(self) -> None:
        backoff_s = _BATCH_PAUSE_S
        while any(self._batch):
            try:
                await self._sink.record(*self._batch)
                self._batch = [], []
            except Exception as error:  # gossip must continue while the store is unavailable
                log.warning("peer table write failed", error=str(error), retry_in_s=backoff_s)
                await asyncio.sleep(backoff_s)
                backoff_s = min(2 * backoff_s, _MAX_WRITE_BACKOFF_S)


def _create_clone_error(original: NodeInfo) -> IarnetError:
    location = f" at {sanitize_text(original.address)}" if original.address else ""
    return Conflict(
        f"This node is disconnected from the network, because its data directory was cloned: {original.name} was "
        f"already running{location} with the same identity.",
        where=original.name,
        hint=f"{CLONE_HINT} If the other machine is the copy, restart this node afterward.",
    )
