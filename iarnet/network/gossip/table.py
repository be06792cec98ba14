"""The replicated table of entries, with the hashes that anti-entropy compares."""

import zlib
from collections.abc import Iterable
from dataclasses import dataclass, field
from random import Random

from iarnet.models.network import LIVE_STATUSES, PeerStatus
from iarnet.network.gossip.messages import Entry, Stamp, Suspicion
from iarnet.network.gossip.rate_limit import TokenBucket

BUCKETS = 256


@dataclass(slots=True, eq=False)
class Record:
    """An entry and its suspicions, which are replicated, and this node's own observations. Times are monotonic.

    Attributes:
        status_since: When the status last changed.
        clock_skew_s: How far the peer's clock is ahead of this node's, or None before the first direct probe.
        is_listed: False once a peer has been gone for the retention time. The record remains to refuse replays.
        dialed_address: Where this node last reached the peer, which may differ from what the peer advertises.
        superseded: The last entry of an older process, if the current entry is from a younger one.
        updates: Limits the versions that are accepted from the peer. It is above what an honest node publishes.
    """

    entry: Entry
    status: PeerStatus
    status_since: float
    seen_at: float
    suspicions: tuple[Suspicion, ...] = ()
    rtt_s: float | None = None
    clock_skew_s: int | None = None
    is_listed: bool = True
    dialed_address: str = ""
    superseded: Entry | None = None
    updates: TokenBucket = field(default_factory=lambda: TokenBucket(rate=4, burst=32))

    @property
    def node_id(self) -> str:
        """The ID of the entry's owner."""
        return self.entry.claim.info.id

    @property
    def stamp(self) -> Stamp:
        """The replicated state in short."""
        entry = self.entry
        return Stamp(entry.claim.info.id, entry.claim.version, entry.digest, len(self.suspicions))

    @property
    def hash(self) -> int:
        """The record's share of its bucket's hash. Nodes may keep different suspicions, so any count alike."""
        if self.status == "revoked":
            return 0
        return self.entry.digest // 3 if self.suspicions else self.entry.digest


class IdSet:
    """A set with random choice in constant time, and an order that does not depend on string hashing."""

    def __init__(self) -> None:
        self.items: list[str] = []
        self._positions: dict[str, int] = {}

    def __len__(self) -> int:
        return len(self.items)

    def set_member(self, node_id: str, is_member: bool) -> None:
        """Add or remove an ID."""
        if is_member and node_id not in self._positions:
            self._positions[node_id] = len(self.items)
            self.items.append(node_id)
        elif not is_member and node_id in self._positions:
            position, last = self._positions.pop(node_id), self.items.pop()
            if last != node_id:
                self.items[position], self._positions[last] = last, position

    def sample(self, rng: Random, count: int) -> list[str]:
        """Return up to `count` different IDs in random order."""
        return rng.sample(self.items, min(count, len(self.items)))


class Table:
    """All records, including this node's own.

    Attributes:
        live: Nodes that are alive or suspected.
        absent: Nodes that are dead or have left, and may return.
        changed: IDs whose description, status or links changed. The caller drains it.
    """

    def __init__(self) -> None:
        self.records: dict[str, Record] = {}
        self.live = IdSet()
        self.absent = IdSet()
        self.root = 0
        self.hashes: dict[int, int] = {}
        self.buckets: dict[int, dict[str, None]] = {}
        self.changed: dict[str, None] = {}

    def get(self, node_id: str) -> Record | None:
        """Return a node's record, if it has one."""
        return self.records.get(node_id)

    def is_live(self, node_id: str) -> bool:
        """Return whether a node is alive or suspected."""
        record = self.get(node_id)
        return record is not None and record.status in LIVE_STATUSES

    def put(self, entry: Entry, now: float) -> Record:
        """Store an entry in place of its predecessor."""
        node_id = entry.claim.info.id
        status: PeerStatus = "left" if entry.claim.has_left else "alive"
        record = self.get(node_id)
        if record is None:
            record = self.records[node_id] = Record(entry, status, now, now)
            self.buckets.setdefault(find_bucket(node_id), {})[node_id] = None
        else:
            self._toggle_hash(record)
            # Two claims can share a version, and a suspicion applies to both.
            if entry.claim.version != record.entry.claim.version or entry.claim.has_left:
                record.suspicions = ()
            elif record.suspicions:
                status = record.status
            previous = record.entry.claim
            if record.dialed_address == previous.info.address != entry.claim.info.address:
                record.dialed_address = ""
            if entry.claim.incarnation != previous.incarnation:
                is_younger = entry.claim.incarnation > previous.incarnation
                record.superseded = record.entry if is_younger and not previous.has_left else None
            record.entry, record.seen_at = entry, now
        self._toggle_hash(record)
        self.set_status(record, status, now)
        return record

    def add_suspicion(self, record: Record, suspicion: Suspicion) -> None:
        """Attach a suspicion to the version that it names."""
        self._toggle_hash(record)
        record.suspicions += (suspicion,)
        self._toggle_hash(record)

    def set_status(self, record: Record, status: PeerStatus, now: float) -> None:
        """Change this node's opinion of a peer."""
        if status != record.status:
            self._toggle_hash(record)
            record.status, record.status_since = status, now
            self._toggle_hash(record)
        record.is_listed = record.is_listed or status in LIVE_STATUSES
        self.live.set_member(record.node_id, status in LIVE_STATUSES)
        self.absent.set_member(record.node_id, status in ("dead", "left"))
        self.changed[record.node_id] = None

    def remove(self, record: Record) -> None:
        """Forget a node."""
        node_id = record.node_id
        self._toggle_hash(record)
        del self.records[node_id], self.buckets[find_bucket(node_id)][node_id]
        self.live.set_member(node_id, False)
        self.absent.set_member(node_id, False)
        self.changed[node_id] = None

    def list_differing(self, hashes: dict[int, int]) -> Iterable[str]:
        """Yield the IDs in the buckets whose hash differs from `hashes`."""
        for bucket, own in self.hashes.items():
            if hashes.get(bucket) != own:
                yield from self.buckets[bucket]

    def _toggle_hash(self, record: Record) -> None:
        bucket, value = find_bucket(record.node_id), record.hash
        self.root ^= value
        if combined := self.hashes.pop(bucket, 0) ^ value:
            self.hashes[bucket] = combined


def find_bucket(node_id: str) -> int:
    """Return the bucket of a node ID, from 0 to `BUCKETS` - 1."""
    return zlib.crc32(node_id.encode()) % BUCKETS
