"""Rules that decide which updates of a peer are changes for the feed, and which of those are events."""

from typing import Any

from iarnet.models.app import AppEvent
from iarnet.models.network import LIVE_STATUSES, Peer
from iarnet.models.peer_feed import PeerChange, PeerChangeKind

_EVENT_MESSAGES: dict[PeerChangeKind, str] = {
    "joined": "joined",
    "failed": "does not respond and is considered dead",
    "returned": "is back",
    "left": "left",
    "revoked": "was revoked",
}


def resolve_status(previous: Peer | None, reported: Peer) -> Peer:
    """Return the peer to store. One that is gone stays gone while it is only `suspect`.

    A restarted node learns of a dead peer as a suspicion, and its own probes then fail. That is not a return.
    """
    if previous and previous.status not in LIVE_STATUSES and reported.status == "suspect":
        return reported.model_copy(update={"status": previous.status, "last_seen": previous.last_seen})
    return reported


def classify_change(previous: Peer | None, current: Peer) -> PeerChangeKind | None:
    """Return the kind of a change, or None if only measurements differ, such as the load or the round-trip time."""
    is_live = current.status in LIVE_STATUSES
    if previous is None:
        # A node that had gone before this node first heard of it neither joined nor failed just now.
        return "joined" if is_live else "updated"
    if previous.status == current.status:
        return None if _describe_identity(previous) == _describe_identity(current) else "updated"
    was_live = previous.status in LIVE_STATUSES
    if is_live and not was_live:
        return "returned"
    match current.status:
        case "alive":
            return "refuted"
        case "suspect":
            return "suspected"
        case "dead":
            return "failed" if was_live else "updated"
        case "left" | "revoked":
            return current.status


def create_event(node: str, change: PeerChange, peer: Peer) -> AppEvent | None:
    """Return the event that reports a change, or None if an operator need not know of it."""
    if change.kind not in _EVENT_MESSAGES:
        return None
    info = peer.info
    location = f" at {info.address}" if info.address and info.address != info.name else ""
    subject = f"{'peer' if peer.verified else 'unverified peer'} {info.name or info.id}{location}"
    return AppEvent(
        time=change.time,
        app="",
        kind=f"peer.{change.kind}",
        message=f"{''.join(c if c.isprintable() else '?' for c in subject)} {_EVENT_MESSAGES[change.kind]}",
        data={"node": node, "peer_id": info.id, "peer_name": info.name, "verified": peer.verified},
    )


def _describe_identity(peer: Peer) -> dict[str, Any]:
    free = {"available": True, "devices": {"__all__": {"used_millis"}}}
    measurements: Any = {"load": True, "providers": {"__all__": free}}
    return peer.info.model_dump(exclude=measurements) | {"verified": peer.verified}
