"""Peer discovery of a node that belongs to no network: the plaintext exchange of addresses and providers.

Nothing here is authenticated, so every peer is recorded as unverified. A peer is described by what it answers when
this node calls it. What a caller claims is listed only until then, and never replaces such an answer.
"""

import asyncio
import random
import time
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime

import structlog

from iarnet.config.sections import is_loopback, parse_address
from iarnet.errors import Conflict, IarnetError, NodeUnreachable, NotFound
from iarnet.models.network import NodeInfo, Peer, PeerStatus
from iarnet.network.addresses import MAX_ADDRESSES, filter_peer_addresses
from iarnet.network.base import PeerSink
from iarnet.network.description import differs_beyond_load
from iarnet.network.transport.address_book import DEAD_PEER_RETENTION_S, MAX_PEERS, AddressBook, Contact, Source
from iarnet.network.transport.exchange_client import ExchangeClient, ExchangeResult
from iarnet.network.transport.handshake import create_same_identity_error

MAX_CALLERS = 32
MAX_CALLERS_PER_HOST = 8

_FAILURES_UNTIL_DEAD = 3
# Limits the database writes that strangers can cause.
_MIN_RECORD_GAP_S = 0.5
log = structlog.get_logger()


@dataclass(frozen=True)
class ExchangeOptions:
    """The `gossip.*` settings, and how long a peer that this node cannot call may stay silent."""

    fanout: int = 3
    interval_s: float = 30.0
    timeout_s: float = 5.0
    caller_timeout_s: float = 120.0


@dataclass(frozen=True)
class _Caller:
    host: str
    called_at: float


class PlaintextExchange:
    """Exchanges with `fanout` random peers every interval, and at once when there is news."""

    def __init__(
        self,
        own: NodeInfo,
        sink: PeerSink,
        options: ExchangeOptions,
        clock: Callable[[], datetime],
        rng: random.Random,
    ) -> None:
        self._own = own
        self._sink = sink
        self._options = options
        self._clock = clock
        self._rng = rng
        self._book = AddressBook(options.fanout, options.interval_s, rng)
        self._client = ExchangeClient(options.timeout_s)
        self._peers: dict[str, Peer] = {}
        self._callers: dict[str, _Caller] = {}
        self._unrecorded: set[str] = set()
        self._recording = asyncio.Lock()
        self._has_changes = asyncio.Event()
        self._has_work = asyncio.Event()

    async def run(self) -> None:
        """Exchange and record peers until cancelled."""
        try:
            async with asyncio.TaskGroup() as tasks:
                tasks.create_task(self._record_continuously())
                tasks.create_task(self._schedule_rounds())
                while True:
                    self._has_work.clear()
                    for contact in self._book.start_due(time.monotonic()):
                        tasks.create_task(self._try_exchange(contact))
                    with suppress(TimeoutError):
                        delay_s = min(self._book.find_next_due() - time.monotonic(), self._options.interval_s)
                        async with asyncio.timeout(delay_s):
                            await self._has_work.wait()
        finally:
            await self._client.aclose()

    def configure_addresses(self, addresses: Collection[str]) -> None:
        """Replace the valid `host:port` addresses that an operator gave. They are never dropped."""
        self._book.configure(addresses, time.monotonic())
        self._has_work.set()

    def add_addresses(self, addresses: Sequence[str]) -> None:
        """Add addresses that discovery found."""
        self._learn(addresses, Source("discovery"), allow_loopback=True)

    def publish(self, info: NodeInfo) -> None:
        """Advertise this node's description. A change of anything but the load is spread at once."""
        is_news = differs_beyond_load(info, self._own)
        self._own = info
        if is_news:
            self._start_round()

    def list_peers(self) -> Sequence[Peer]:
        """Return all known peers."""
        return list(self._peers.values())

    async def add_peer(self, address: str) -> Peer:
        """Exchange with a valid address now, and return the recorded peer. Raises like `ExchangeClient.exchange`."""
        node_id = await self._exchange(self._book.contacts.get(address) or Contact(address))
        peer = self._peers[node_id]
        await self._record_changes()
        return peer

    async def ping(self, node_id: str) -> float:
        """Exchange with a peer now, and return the round-trip time in seconds. Raises like `NetworkControl.ping`."""
        if node_id not in self._peers:
            raise NotFound(
                f"The peer {node_id[:100]!r} is unknown.", where="node", hint="See `iarnet network peers`."
            )
        name, contact = self._peers[node_id].info.name, self._book.find_node(node_id)
        if contact is None or await self._exchange(contact) != node_id:
            hint = "Give it a `peer_listen_addr` that this node can reach."
            raise NodeUnreachable(f"The peer {name} answers at no known address.", where=name, hint=hint)
        return self._peers[node_id].rtt_s or 0.0

    def answer_peers(self, known_peers: Sequence[str], host: str) -> Sequence[str]:
        """Learn the addresses that the caller at the IP address `host` names, and return this node's."""
        self._learn(known_peers, Source("caller", host), allow_loopback=is_loopback(host))
        return self._list_known_addresses()

    def answer_providers(self, caller: NodeInfo, host: str) -> NodeInfo:
        """Note the description that the caller at the IP address `host` claims, and return this node's."""
        if caller.id == self._own.id:
            return self._own
        addresses = filter_peer_addresses([caller.address], allow_loopback=is_loopback(host))
        contact, known = self._book.find_node(caller.id), self._peers.get(caller.id)
        if not (contact and contact.is_working):
            self._learn(addresses, Source("caller", host), allow_loopback=is_loopback(host))
        if contact is None or known is None:
            self._note_caller(caller.model_copy(update={"address": "".join(addresses)}), host)
        elif contact.failures or differs_beyond_load(
            known.info, caller.model_copy(update={"address": contact.address})
        ):
            self._book.schedule(contact, time.monotonic())
            self._has_work.set()
        return self._own

    async def _schedule_rounds(self) -> None:
        while True:
            await asyncio.sleep(self._options.interval_s)
            self._expire_peers(time.monotonic())
            self._start_round()

    def _start_round(self) -> None:
        self._book.schedule_round(time.monotonic())
        self._has_work.set()

    def _learn(self, addresses: Sequence[str], source: Source, *, allow_loopback: bool) -> None:
        valid = filter_peer_addresses(addresses, allow_loopback=allow_loopback)
        others = [address for address in valid if address != self._own.address]
        self._book.learn(others, source, time.monotonic(), allow_loopback=allow_loopback)
        self._has_work.set()

    def _list_known_addresses(self) -> list[str]:
        """Return only addresses that work, so that a stranger's list is not passed on."""
        working = [contact.address for contact in self._book.list_working()]
        chosen = self._rng.sample(working, min(len(working), MAX_ADDRESSES - 1))
        return [self._own.address, *chosen] if self._own.address else chosen

    async def _try_exchange(self, contact: Contact) -> None:
        with suppress(IarnetError):
            await self._exchange(contact)

    async def _exchange(self, contact: Contact) -> str:
        """Exchange with an address, record the result, and return the ID of the node that answered."""
        others = [address for address in self._list_known_addresses() if address != contact.address]
        try:
            result = await self._client.exchange(
                contact.address, self._own, others, allow_loopback=contact.allow_loopback
            )
            self._accept(contact, result)
        except IarnetError as error:
            self._record_failure(contact, error)
            raise
        finally:
            self._has_work.set()
        return result.info.id

    def _accept(self, contact: Contact, result: ExchangeResult) -> None:
        node_id, now = result.info.id, time.monotonic()
        if node_id == self._own.id:
            raise create_same_identity_error(self._own.name)
        if not self._book.has_room_for(contact):
            raise Conflict(
                f"This node already has {MAX_PEERS} peers.", where=contact.address, hint="Create a network."
            )
        if contact.node_id not in ("", node_id):
            self._update_peer(contact.node_id, None)
            contact.node_id = ""
        previous = self._book.find_node(node_id)
        if previous is not None and previous is not contact:
            if previous.is_working:
                # A second address of a known node, or an impostor. It takes over only if the first one fails.
                self._book.record_duplicate(contact, now)
                self._client.disconnect(contact.address)
                return
            previous.node_id = ""
        is_news = not contact.is_working
        if contact.is_reported:
            contact.is_reported = False
            log.info("peer exchange recovered", address=contact.address)
        self._book.record_success(contact, node_id, now)
        self._callers.pop(node_id, None)
        self._update_peer(node_id, self._create_peer(result.info, rtt_s=result.rtt_s))
        allow_loopback = is_loopback(parse_address(contact.address).host)
        self._learn(result.known_peers, Source("peer", contact.address), allow_loopback=allow_loopback)
        if is_news:
            self._start_round()

    def _record_failure(self, contact: Contact, error: IarnetError) -> None:
        self._client.disconnect(contact.address)
        self._book.record_failure(contact, time.monotonic())
        # One warning per outage. Addresses that strangers named, and that never answered, get none.
        threshold = 1 if self._book.is_configured(contact) else _FAILURES_UNTIL_DEAD
        if contact.source is None and contact.failures >= threshold and not contact.is_reported:
            contact.is_reported = True
            log.warning("peer exchange failed", address=contact.address, reason=error.message, hint=error.hint)
        self._set_status(contact.node_id, "dead" if contact.failures >= _FAILURES_UNTIL_DEAD else "suspect")

    def _note_caller(self, info: NodeInfo, host: str) -> None:
        known = self._callers.get(info.id)
        if known is None and not self._make_room_for_caller(host):
            return
        if known is None or known.host == host or self._peers[info.id].status == "dead":
            self._callers[info.id] = _Caller(host, time.monotonic())
            self._update_peer(info.id, self._create_peer(info, rtt_s=None))

    def _make_room_for_caller(self, host: str) -> bool:
        rivals = [node_id for node_id, caller in self._callers.items() if caller.host == host]
        if len(rivals) < MAX_CALLERS_PER_HOST:
            if len(self._callers) < MAX_CALLERS:
                return True
            rivals = list(self._callers)
        dead = next((node_id for node_id in rivals if self._peers[node_id].status == "dead"), None)
        if dead is not None:
            self._update_peer(dead, None)
        return dead is not None

    def _expire_peers(self, now: float) -> None:
        for contact in self._book.remove_expired(now):
            self._update_peer(contact.node_id, None)
        for node_id, caller in list(self._callers.items()):
            if now - caller.called_at > DEAD_PEER_RETENTION_S:
                self._update_peer(node_id, None)
            elif now - caller.called_at > self._options.caller_timeout_s:
                self._set_status(node_id, "dead")

    def _create_peer(self, info: NodeInfo, *, rtt_s: float | None) -> Peer:
        connected = rtt_s is not None
        return Peer(
            info=info, status="alive", verified=False, last_seen=self._clock(), rtt_s=rtt_s, is_connected=connected
        )

    def _set_status(self, node_id: str, status: PeerStatus) -> None:
        if peer := self._peers.get(node_id):
            self._update_peer(
                node_id, peer.model_copy(update={"status": status, "is_connected": False, "rtt_s": None})
            )

    def _update_peer(self, node_id: str, peer: Peer | None) -> None:
        """Replace a peer, or remove it if `peer` is None."""
        if self._peers.get(node_id) == peer:
            return
        if peer is None:
            del self._peers[node_id]
            self._callers.pop(node_id, None)
        else:
            self._peers[node_id] = peer
        self._unrecorded.add(node_id)
        self._has_changes.set()

    async def _record_continuously(self) -> None:
        while True:
            await self._has_changes.wait()
            try:
                await self._record_changes()
            except IarnetError as error:
                log.warning("recording peers failed", reason=error.message)
                await asyncio.sleep(self._options.timeout_s)
            await asyncio.sleep(_MIN_RECORD_GAP_S)

    async def _record_changes(self) -> None:
        async with self._recording:
            node_ids, self._unrecorded = self._unrecorded, set()
            self._has_changes.clear()
            changed = [self._peers[node_id] for node_id in node_ids if node_id in self._peers]
            try:
                await self._sink.record(changed, [node_id for node_id in node_ids if node_id not in self._peers])
            except BaseException:
                self._unrecorded |= node_ids
                self._has_changes.set()
                raise
