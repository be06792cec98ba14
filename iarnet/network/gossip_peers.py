"""The gossip table as `Peer` values, with the conflicts that need an operator."""

from collections import defaultdict
from datetime import UTC, datetime

import structlog

from iarnet.models.network import LIVE_STATUSES, Peer
from iarnet.network.gossip.messages import Claim
from iarnet.network.gossip.table import Record
from iarnet.network.gossip_gate import GossipGate
from iarnet.network.membership.certificates import MAX_CLOCK_SKEW

CLONE_HINT = "Stop the copy, delete the directory `network` in its data directory, and join it under another name."

# A fifth of the limit for certificates, which leaves the time to correct a drifting clock.
_TOLERATED_SKEW_S = 60

log = structlog.get_logger()


class PeerView:
    """Derives peers from the table, logs their problems, and tracks which ones differ from what was last stored.

    A clone of this node is listed as a peer with this node's ID and without providers.
    """

    def __init__(self, gate: GossipGate) -> None:
        self._gate = gate
        self._core = gate.core
        self._live_names: dict[str, str] = {}
        self._ids_by_name: defaultdict[str, set[str]] = defaultdict(set)
        self._problems: dict[str, str] = {}
        self._stored: dict[str, tuple[Peer, float]] = {}
        self._dirty: set[str] = set()

    def absorb_changes(self) -> bool:
        """Drain the table's changes, and return whether there were any."""
        changed, self._core.table.changed = set(self._core.table.changed), {}
        for node_id in list(changed):
            changed |= self._index_name(node_id)
        for node_id in changed:
            self._log_problem(node_id)
        self._dirty |= changed
        return bool(changed)

    def list_peers(self) -> list[Peer]:
        """Return the listed peers, ordered by name."""
        peers = filter(None, map(self._describe, self._core.table.records))
        return sorted(peers, key=lambda peer: (peer.info.name, peer.info.id))

    def mark_seen(self) -> None:
        """Include the peers whose only change is a newer `last_seen` or `rtt_s` in the next batch."""
        get = self._core.table.get
        self._dirty |= {i for i, (_, seen_at) in self._stored.items() if (r := get(i)) and r.seen_at != seen_at}

    def take_batch(self, limit: int) -> tuple[list[Peer], list[str]]:
        """Return up to `limit` changed peers and removed IDs. They count as stored from now on."""
        changed: list[Peer] = []
        removed: list[str] = []
        while self._dirty and len(changed) + len(removed) < limit:
            node_id = self._dirty.pop()
            record, peer = self._core.table.get(node_id), self._describe(node_id)
            stored, seen_at = self._stored.get(node_id, (None, 0.0))
            if record is None or peer is None:
                removed += [node_id] if self._stored.pop(node_id, None) else []
            elif seen_at != record.seen_at or stored is None or _without_time(stored) != _without_time(peer):
                self._stored[node_id] = peer, record.seen_at
                changed.append(peer)
        return changed, removed

    def _describe(self, node_id: str) -> Peer | None:
        context, clone = self._core.context, self._core.publisher.clone
        record = self._core.table.get(node_id)
        if record is None or not record.is_listed:
            return None
        info = self._core.find_entry(record).claim.info
        if node_id == context.node_id:
            if clone is None:
                return None
            info = clone.info.model_copy(update={"providers": ()})
        return Peer(
            info=info,
            status=record.status,
            last_seen=datetime.fromtimestamp(record.seen_at + context.wall_offset_s, UTC),
            rtt_s=record.rtt_s if record.status in LIVE_STATUSES else None,
            clock_skew_s=record.clock_skew_s if record.status in LIVE_STATUSES else None,
            is_connected=node_id in self._core.overlay.by_peer,
            problem=self._problems.get(node_id, ""),
        )

    def _index_name(self, node_id: str) -> set[str]:
        """Track the names of live nodes, and return the nodes whose conflicts may have changed."""
        record = self._core.table.get(node_id)
        name = record.entry.claim.info.name if record and record.status in LIVE_STATUSES else None
        previous = self._live_names.get(node_id)
        affected: set[str] = set()
        if previous is not None and previous != name:
            del self._live_names[node_id]
            self._ids_by_name[previous].remove(node_id)
            affected |= self._ids_by_name[previous] or self._ids_by_name.pop(previous)
        if name is not None and previous != name:
            self._live_names[node_id] = name
            self._ids_by_name[name].add(node_id)
            affected |= self._ids_by_name[name]
        return affected

    def _log_problem(self, node_id: str) -> None:
        record = self._core.table.get(node_id)
        problem = self._find_problem(record) if record else ""
        previous = self._problems.pop(node_id, "")
        if record and problem:
            self._problems[node_id] = problem
            if problem != previous:
                log.warning("peer needs attention", peer=record.entry.claim.info.name, id=node_id, problem=problem)

    def _find_problem(self, record: Record) -> str:
        node_id, claim = record.node_id, record.entry.claim
        if node_id == self._core.context.node_id and self._core.publisher.clone:
            return _describe_clone(claim)
        if node_id in self._live_names:
            if claim.is_cloned:
                return _describe_clone(claim)
            if others := sorted(self._ids_by_name[claim.info.name] - {node_id}):
                return (
                    f"The nodes {node_id} and {others[0]} are both named {claim.info.name}. "
                    "Give one of them another `node_name` and join it again, or revoke it by its ID."
                )
        refusal = self._gate.refusals.get(node_id) if record.status != "revoked" else None
        if refusal:
            return f"{refusal.message} {refusal.hint}".strip()
        skew_s = record.clock_skew_s or 0
        return _describe_skew(skew_s) if abs(skew_s) > _TOLERATED_SKEW_S and node_id in self._live_names else ""


def _describe_clone(claim: Claim) -> str:
    return (
        f"A second process started with the identity of {claim.info.name} and was refused: its data directory was "
        f"cloned. {CLONE_HINT}"
    )


def _describe_skew(skew_s: int) -> str:
    return (
        f"Its clock is {abs(skew_s)} s {'ahead of' if skew_s > 0 else 'behind'} this node's. Certificates cannot be "
        f"renewed beyond {MAX_CLOCK_SKEW.total_seconds():g} s. Synchronize both clocks, for example with NTP."
    )


def _without_time(peer: Peer) -> dict[str, object]:
    return vars(peer) | {"last_seen": None}
