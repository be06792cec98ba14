"""One member's gossip state machine."""

import math
from collections.abc import Iterable

from iarnet.models.network import LIVE_STATUSES, NodeInfo
from iarnet.network.gossip.context import Context
from iarnet.network.gossip.detector import FailureDetector
from iarnet.network.gossip.messages import (
    Ack,
    Buckets,
    Close,
    Effect,
    Entry,
    Goodbye,
    Hello,
    Message,
    Offer,
    Ping,
    PingReply,
    PingRequest,
    Request,
    Revocations,
    Stamp,
    Summary,
    Suspicion,
    Update,
)
from iarnet.network.gossip.overlay import Neighbor, Overlay
from iarnet.network.gossip.publisher import Publisher
from iarnet.network.gossip.rate_limit import TokenBucket
from iarnet.network.gossip.replication import Replicator
from iarnet.network.gossip.table import Record, Table

_COSTLY_REQUEST = 16


class GossipCore:
    """Turns inputs into effects. Equal inputs, times and random numbers give equal effects.

    Set `context.now`, call one or more input methods, then carry out `take_effects()`. Call `tick` at
    `context.wake_at`. Links are numbers that the caller assigns. Signatures must be verified by the
    caller, who can skip those that `wants_entry` and `wants_suspicion` decline. The caller also merges a received
    revocation list before it passes the message on.
    """

    def __init__(self, context: Context, info: NodeInfo, table: Table | None = None) -> None:
        self.context = context
        self.table = table or Table()
        self.publisher = Publisher(context, info)
        self.overlay = Overlay(context, self.table)
        self.detector = FailureDetector(context, self.table, self.overlay, self._accuse)
        self._replicator = Replicator(context, self.table, self.overlay)
        self._revocations = b""
        self._revocations_digest = 0
        self._accusations: dict[str, TokenBucket] = {}
        self._needs_links = False
        self._round_at = context.wake_at = context.now
        self._sync_at = context.now + context.preset.interval_s * context.rng.random()
        self._expiry_at = context.now + context.preset.retention_s / 24
        self._publish()

    def take_effects(self) -> list[Effect]:
        """Return the effects of the inputs since the last call."""
        for neighbor in list(self.overlay.links.values()) if self.publisher.is_refused else ():
            self.overlay.close(neighbor, "the node is a clone")
        while self.overlay.closed:
            node_id, is_orderly = self.overlay.closed.pop()
            self.detector.handle_closed_link(node_id, is_orderly=is_orderly or self.publisher.is_absent)
        self._publish()
        if self._needs_links and not self.publisher.is_absent:
            self._needs_links = False
            self.overlay.fill()
        self._replicator.flush()
        effects, self.context.effects = self.context.effects, []
        return effects

    def tick(self) -> None:
        """Do what is due."""
        context, preset = self.context, self.context.preset
        context.wake_at = math.inf
        if context.now >= self._round_at:
            self._round_at = context.now + preset.probe_interval_s
            if not self.publisher.is_absent:
                self._run_round()
        context.schedule(self._round_at)
        self.detector.tick()

    def publish(self, info: NodeInfo) -> None:
        """Advertise a new description of this node."""
        if info != self.publisher.info:
            self.publisher.info, self.publisher.is_pending = info, True

    def set_left(self, has_left: bool) -> None:
        """Announce that this node is leaving, or that it is back."""
        if has_left != self.publisher.has_left:
            self.publisher.has_left, self.publisher.is_pending = has_left, True

    def reconnect(self) -> None:
        """Replace all links, which hang once this machine has lost its address."""
        for neighbor in list(self.overlay.links.values()):
            self.overlay.close(neighbor, "the node's address has changed", is_orderly=False)
        self._needs_links = True

    def add_seeds(self, addresses: Iterable[str]) -> None:
        """Add addresses to dial."""
        self.overlay.add_seeds(addresses)
        self._needs_links = True

    def set_revocations(self, document: bytes, digest: int, revoked: Iterable[str]) -> None:
        """Spread a changed revocation list, and mark the known nodes that it names."""
        for node_id in revoked:
            if node_id != self.context.node_id and (record := self.table.get(node_id)):
                self.table.set_status(record, "revoked", self.context.now)
        self._revocations, self._revocations_digest = document, digest
        for neighbor in self.overlay.links.values() if document else ():
            self.overlay.send(neighbor, Revocations(document))

    def reinstate(self, record: Record) -> None:
        """Forget a node whose revocation was undone, and dial it, so that it returns like a new member."""
        self.table.remove(record)
        self.add_seeds(filter(None, (record.dialed_address, record.entry.claim.info.address)))

    def open_link(self, link: int, peer_id: str, address: str = "") -> None:
        """Start using a link to another admitted member. `address` is what this node dialed, if it did."""
        self.overlay.dialing.pop(address, None)
        neighbor = self.overlay.add(link, peer_id, address)
        if neighbor is None:
            return
        self.overlay.send(neighbor, Hello(self.publisher.incarnation, neighbor.is_overflow))
        self.detector.handle_link(neighbor)
        if address:
            self._send_summary(neighbor)
            # The address may have led to another node than the expected one.
            self.detector.handle_failed_dial()

    def fail_dial(self, address: str) -> None:
        """Note that a dial failed."""
        self.overlay.dialing.pop(address, None)
        self.detector.handle_failed_dial()

    def lose_link(self, link: int) -> None:
        """Note that a link closed."""
        if neighbor := self.overlay.links.get(link):
            self.overlay.remove(neighbor, is_orderly=False)

    def close_link(self, link: int, reason: str) -> None:
        """Close a link whose peer misbehaved or is no longer admitted."""
        if neighbor := self.overlay.links.get(link):
            self.overlay.close(neighbor, reason, is_orderly=False)

    def find_entry(self, record: Record) -> Entry:
        """Return the entry that says where a node is and what it offers.

        That is the newest one, unless a link to the process that it superseded is still open. The newest one may then
        be a clone's, which the original is about to supersede.
        """
        links, previous = self.overlay.by_peer.get(record.node_id, ()), record.superseded
        if previous and any(neighbor.incarnation == previous.claim.incarnation for neighbor in links):
            return previous
        return record.entry

    def wants_entry(self, node_id: str, version: int, digest: int) -> bool:
        """Return whether an entry is newer than the stored one, within its lifetime and within the limits."""
        context = self.context
        record = self.table.get(node_id)
        if record is None:
            if len(self.table.records) >= context.preset.max_nodes:
                return False
        elif (
            (version, digest) <= (record.entry.claim.version, record.entry.digest)
            or record.status == "revoked"
            or record.updates.ready_at() > context.now
        ):
            return False
        return abs(context.time_ms - version) < context.preset.entry_lifetime_s * 1000

    def wants_suspicion(self, node_id: str, version: int, accuser: str) -> bool:
        """Return whether a suspicion concerns the stored entry, adds an accuser and is within the limits."""
        record = self.table.get(node_id)
        budget = self._accusations.get(accuser)
        return (
            record is not None
            and record.entry.claim.version == version
            and self._is_open_to_suspicion(record)
            and accuser != node_id
            and all(suspicion.accuser != accuser for suspicion in record.suspicions)
            and (budget is None or budget.ready_at() <= self.context.now)
        )

    def receive(self, link: int, message: Message) -> None:
        """Process a verified message."""
        neighbor = self.overlay.links.get(link)
        if neighbor is None:
            return
        now = self.context.now
        match message:
            case Ping(nonce, 0):
                self.overlay.send(neighbor, Ack(nonce, time_ms=self.context.time_ms))
            case Ack():
                self.detector.handle_ack(neighbor, message)
            case Offer(stamps):
                self._request_news(neighbor, stamps)
            case Update(entries, suspicions):
                for entry in entries:
                    self._accept_entry(entry, neighbor)
                for suspicion in suspicions:
                    self._accept_suspicion(suspicion, neighbor)
            case Request(stamps):
                self._replicator.answer(neighbor, stamps)
            case Ping(nonce, challenge) if neighbor.requests.take(now):
                self.overlay.send(neighbor, Ack(nonce, self.context.signer.sign_challenge(challenge)))
            case PingRequest() if neighbor.requests.take(now):
                self.detector.handle_request(neighbor, message)
            case PingReply():
                self.detector.handle_reply(neighbor, message)
            case Summary() if neighbor.requests.take(now, _COSTLY_REQUEST):
                self._compare_summary(neighbor, message)
            case Buckets(hashes, is_reply) if neighbor.requests.take(now, _COSTLY_REQUEST):
                self._replicator.offer(neighbor, self.table.list_differing(hashes))
                if not is_reply:
                    self.overlay.send(neighbor, Buckets(dict(self.table.hashes), is_reply=True))
            case Revocations(document) if document != self._revocations and neighbor.requests.take(
                now, _COSTLY_REQUEST
            ):
                self.overlay.send(neighbor, Revocations(self._revocations))
            case Hello() if neighbor.incarnation is None:
                self._greet(neighbor, message)
            case Goodbye():
                self.context.effects.append(Close(link, ""))
                self.overlay.remove(neighbor, is_orderly=True)

    def _run_round(self) -> None:
        context, preset, publisher = self.context, self.context.preset, self.publisher
        self.detector.start_round()
        self.overlay.trim(publisher.relays)
        self.overlay.redial_absent()
        self._needs_links = True
        if (relays := self.overlay.choose_relays(publisher.relays)) != publisher.relays:
            publisher.relays, publisher.is_pending = relays, True
        publisher.check_age()
        if context.now >= self._sync_at:
            self._sync_at = context.now + preset.interval_s
            self._replicator.drop_closed()
            neighbors = list(self.overlay.links.values())
            for neighbor in context.rng.sample(neighbors, min(preset.fanout, len(neighbors))):
                self._send_summary(neighbor)
        if context.now >= self._expiry_at:
            self._expiry_at = context.now + preset.retention_s / 24
            self._expire_records()

    def _expire_records(self) -> None:
        context, preset = self.context, self.context.preset
        oldest_version = context.time_ms - preset.entry_lifetime_s * 1000
        for record in list(self.table.records.values()):
            if record.status in LIVE_STATUSES or record.node_id == context.node_id:
                continue
            if record.entry.claim.version <= oldest_version:
                # From now on `wants_entry` refuses this version and all earlier ones by their age.
                self.table.remove(record)
            elif record.is_listed and context.now - record.status_since >= preset.retention_s:
                record.is_listed = False
                self.table.changed[record.node_id] = None
        self._accusations = {i: b for i, b in self._accusations.items() if b.ready_at(b.burst) > context.now}

    def _publish(self) -> None:
        if entry := self.publisher.take_entry():
            self.table.put(entry, self.context.now)
            self._replicator.spread(Stamp(self.context.node_id), to_all=entry.claim.has_left)

    def _greet(self, neighbor: Neighbor, hello: Hello) -> None:
        neighbor.incarnation = hello.incarnation
        if neighbor.address:
            neighbor.is_overflow = hello.is_full
        for other in self.overlay.by_peer[neighbor.peer_id]:
            # If the peer has restarted, its old link hangs. If it has a clone, both links answer.
            if other is not neighbor:
                self.detector.ping_link(other)
        self.overlay.close_duplicate(neighbor)

    def _send_summary(self, neighbor: Neighbor) -> None:
        self.overlay.send(neighbor, Summary(self.table.root, self._revocations_digest))

    def _compare_summary(self, neighbor: Neighbor, summary: Summary) -> None:
        if summary.revocations != self._revocations_digest:
            # A node answers a list that differs from its merged one, so this serves both directions.
            self.overlay.send(neighbor, Revocations(self._revocations))
        if summary.root != self.table.root:
            self.overlay.send(neighbor, Buckets(dict(self.table.hashes), is_reply=False))

    def _request_news(self, neighbor: Neighbor, offered: tuple[Stamp, ...]) -> None:
        wanted = []
        for stamp in offered:
            record = self.table.get(stamp.node_id)
            own = record.stamp if record else Stamp(stamp.node_id)
            if stamp > own and (
                self.wants_entry(*stamp[:3])
                or (record and stamp[:3] == own[:3] and self._is_open_to_suspicion(record))
            ):
                wanted.append(own)
        if wanted:
            self.overlay.send(neighbor, Request(tuple(wanted)))

    def _accept_entry(self, entry: Entry, source: Neighbor) -> None:
        context, claim = self.context, entry.claim
        node_id = claim.info.id
        if not self.wants_entry(node_id, claim.version, entry.digest):
            return
        known = self.table.get(node_id)
        previous_status = known.status if known else None
        record = self.table.put(entry, context.now)
        record.updates.take(context.now)
        if node_id == context.node_id:
            self.publisher.observe(claim)
        elif record.status == "alive" and previous_status not in LIVE_STATUSES:
            self.overlay.reset_backoff(record)
            self._needs_links = True
            if previous_status:
                self.detector.handle_return(record)
        elif claim.has_left and not known:
            record.is_listed = context.time_ms - claim.version < context.preset.retention_s * 1000
        self._replicator.spread(Stamp(node_id), source)

    def _is_open_to_suspicion(self, record: Record) -> bool:
        return (
            record.status not in ("left", "revoked") and len(record.suspicions) <= self.context.preset.confirmations
        )

    def _accept_suspicion(self, suspicion: Suspicion, source: Neighbor) -> None:
        context = self.context
        record = self.table.get(suspicion.node_id)
        if record is None or not self.wants_suspicion(suspicion.node_id, suspicion.version, suspicion.accuser):
            return
        self._accusations.setdefault(suspicion.accuser, TokenBucket(rate=1, burst=64)).take(context.now)
        if suspicion.node_id == context.node_id:
            self.overlay.mark_proven(source)
            self.publisher.refute()
        else:
            self._add_suspicion(record, suspicion, source)

    def _accuse(self, record: Record) -> None:
        context = self.context
        if self._is_open_to_suspicion(record) and all(s.accuser != context.node_id for s in record.suspicions):
            self._add_suspicion(
                record, context.signer.sign_suspicion(record.node_id, record.entry.claim.version), None
            )

    def _add_suspicion(self, record: Record, suspicion: Suspicion, source: Neighbor | None) -> None:
        previous = record.stamp
        self.table.add_suspicion(record, suspicion)
        self._replicator.spread(previous, source)
        self.detector.open_case(record)
