"""Spreading of entries: eager push, offers to the other neighbors, and paced replies to requests."""

from collections.abc import Iterable
from dataclasses import dataclass, field

from iarnet.network.gossip.context import Context
from iarnet.network.gossip.messages import Entry, Offer, Stamp, Suspicion, Update
from iarnet.network.gossip.overlay import Neighbor, Overlay
from iarnet.network.gossip.rate_limit import TokenBucket
from iarnet.network.gossip.table import Table

MAX_STAMPS = 512
PAGE_BYTES = 64 * 1024
"""A page ends with the record that takes it past this size."""

SEND_BYTES_PER_S = 1024 * 1024
_STAMP_BYTES = 72


@dataclass(slots=True)
class _Backlog:
    """The records that a neighbor is owed. It holds IDs, so it cannot outgrow the table or send stale data."""

    offers: dict[str, None] = field(default_factory=dict)
    updates: dict[str, Stamp] = field(default_factory=dict)
    budget: TokenBucket = field(default_factory=lambda: TokenBucket(rate=SEND_BYTES_PER_S, burst=4 * PAGE_BYTES))


class Replicator:
    """Sends each change in full to `fanout` neighbors, and its stamp to the others, who request it if they need it.

    Eager push alone misses a few percent of the nodes. With the stamps, a change reaches every node that a path of
    honest members leads to (lazy push, as in Plumtree: Leitão et al., SRDS 2007).
    """

    def __init__(self, context: Context, table: Table, overlay: Overlay) -> None:
        self._context = context
        self._table = table
        self._overlay = overlay
        self._backlogs: dict[int, _Backlog] = {}
        self._waiting: dict[int, _Backlog] = {}

    def spread(self, previous: Stamp, source: Neighbor | None = None, *, to_all: bool = False) -> None:
        """Announce that a record has changed from `previous`."""
        neighbors = [n for n in self._overlay.links.values() if n is not source]
        count = len(neighbors) if to_all else min(self._context.preset.fanout, len(neighbors))
        eager = self._context.rng.sample(neighbors, count)
        for neighbor in neighbors:
            if neighbor in eager or neighbor.peer_id == previous.node_id:
                self._open_backlog(neighbor).updates.setdefault(previous.node_id, previous)
            else:
                self._open_backlog(neighbor).offers[previous.node_id] = None

    def offer(self, neighbor: Neighbor, node_ids: Iterable[str]) -> None:
        """Send the stamps of records."""
        self._open_backlog(neighbor).offers.update(dict.fromkeys(node_ids))

    def answer(self, neighbor: Neighbor, stamps: Iterable[Stamp]) -> None:
        """Send whatever is newer than the neighbor's stamps."""
        self._open_backlog(neighbor).updates.update({s.node_id: s for s in stamps if self._table.get(s.node_id)})

    def flush(self) -> None:
        """Send as much of each backlog as its rate limit allows."""
        if not self._waiting:
            return
        context = self._context
        for link, backlog in list(self._waiting.items()):
            neighbor = self._overlay.links.get(link)
            while neighbor and (backlog.updates or backlog.offers):
                if not context.is_due(backlog.budget.ready_at(3 * PAGE_BYTES)):
                    break
                size = (
                    self._send_update(neighbor, backlog) if backlog.updates else self._send_offer(neighbor, backlog)
                )
                backlog.budget.take(context.now, min(size, 3 * PAGE_BYTES))
            else:
                del self._waiting[link]

    def drop_closed(self) -> None:
        """Free the backlogs of closed links."""
        for link in self._backlogs.keys() - self._overlay.links.keys():
            del self._backlogs[link]

    def _open_backlog(self, neighbor: Neighbor) -> _Backlog:
        backlog = self._backlogs.get(neighbor.link) or self._backlogs.setdefault(neighbor.link, _Backlog())
        self._waiting[neighbor.link] = backlog
        return backlog

    def _send_update(self, neighbor: Neighbor, backlog: _Backlog) -> int:
        entries: list[Entry] = []
        suspicions: list[Suspicion] = []
        size = 0
        while backlog.updates and size < PAGE_BYTES and len(entries) + len(suspicions) < MAX_STAMPS // 2:
            node_id, known = backlog.updates.popitem()
            record = self._table.get(node_id)
            if record is None or record.status == "revoked" or (stamp := record.stamp) <= known:
                continue
            if stamp[:3] != known[:3]:
                entries.append(record.entry)
                size += len(record.entry.encoded)
            for suspicion in record.suspicions:
                suspicions.append(suspicion)
                size += len(suspicion.encoded)
        if size:
            self._overlay.send(neighbor, Update(tuple(entries), tuple(suspicions)))
        return size

    def _send_offer(self, neighbor: Neighbor, backlog: _Backlog) -> int:
        stamps: list[Stamp] = []
        while backlog.offers and len(stamps) < MAX_STAMPS:
            record = self._table.get(backlog.offers.popitem()[0])
            if record and record.status != "revoked":
                stamps.append(record.stamp)
        if stamps:
            self._overlay.send(neighbor, Offer(tuple(stamps)))
        return len(stamps) * _STAMP_BYTES
