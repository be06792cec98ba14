"""Which links a node keeps, and which addresses it dials."""

from collections.abc import Iterable
from dataclasses import dataclass, field
from itertools import islice

from iarnet.network.gossip.context import Context
from iarnet.network.gossip.messages import MAX_RELAYS, Close, Dial, Goodbye, Message, Send
from iarnet.network.gossip.rate_limit import TokenBucket
from iarnet.network.gossip.table import Record, Table

MAX_SEEDS = 256
MAX_DIALS = 64
_MAX_SEED_DIALS = 8
_MAX_LINKS_PER_PEER = 4
_MAX_BACKOFFS = 4096
_MAX_ATTEMPTS = 16
_MAX_PROVEN_LINKS = 2
_CANDIDATES = 32
_NO_ATTEMPTS = 0, float("-inf")


@dataclass(slots=True, eq=False)
class Neighbor:
    """An open link.

    Attributes:
        address: What this node dialed; empty if the peer opened the link.
        is_overflow: The link exceeds the limit of the end that accepted it.
        is_proven: The link delivered a suspicion of this node, so it reaches members that other links may not.
        unanswered_since: When the oldest unanswered ping was sent.
        requests: Limits the messages that make this node dial, sign or scan its table.
    """

    link: int
    peer_id: str
    address: str
    opened_at: float
    incarnation: int | None = None
    is_overflow: bool = False
    is_proven: bool = False
    unanswered_since: float | None = None
    requests: TokenBucket = field(default_factory=lambda: TokenBucket(rate=20, burst=128))


class Overlay:
    """Keeps a random graph of links.

    A node chooses its outbound links itself, so other members cannot isolate it by occupying its inbound links.

    Attributes:
        dialing: The ID that is expected at each address being dialed, or empty for a seed.
        seeds: The ID that was found at each configured or discovered address, or empty.
        closed: The peers of recently closed links, and whether each close was orderly. The caller drains it.
    """

    def __init__(self, context: Context, table: Table) -> None:
        self._context = context
        self._table = table
        self.links: dict[int, Neighbor] = {}
        self.by_peer: dict[str, list[Neighbor]] = {}
        self.dialing: dict[str, str] = {}
        self.seeds: dict[str, str] = {}
        self.closed: list[tuple[str, bool]] = []
        self._attempts: dict[str, tuple[int, float]] = {}

    def send(self, neighbor: Neighbor, message: Message) -> None:
        """Send a message on a link."""
        self._context.effects.append(Send(neighbor.link, message))

    def find(self, node_id: str) -> Neighbor | None:
        """Return the newest link to a node."""
        links = self.by_peer.get(node_id)
        return links[-1] if links else None

    def add_seeds(self, addresses: Iterable[str]) -> None:
        """Remember addresses. Only the newer half of the list is ever replaced, so a flood keeps out no old seed."""
        for address in addresses:
            if address not in self.seeds and len(self.seeds) >= MAX_SEEDS:
                del self.seeds[next(islice(self.seeds, MAX_SEEDS // 2, None))]
            self.seeds.setdefault(address, "")

    def add(self, link: int, peer_id: str, address: str) -> Neighbor | None:
        """Register a link, or close it and return None at the hard limit."""
        context, preset = self._context, self._context.preset
        if not address and len(self.links) >= preset.max_total_links:
            context.effects.append(Close(link, f"the node already has {preset.max_total_links} links"))
            return None
        neighbor = Neighbor(link, peer_id, address, context.now)
        if address:
            if address in self.seeds:
                self.seeds[address] = peer_id
            if record := self._table.get(peer_id):
                record.dialed_address = address
        else:
            inbound = sum(not n.address and not n.is_overflow for n in self.links.values())
            neighbor.is_overflow = inbound >= preset.max_links - preset.outbound_links
        self.links[link] = neighbor
        siblings = self.by_peer.setdefault(peer_id, [])
        siblings.append(neighbor)
        if len(siblings) > _MAX_LINKS_PER_PEER:
            self.close(siblings[0], "replaced by a newer link")
        self._table.changed[peer_id] = None
        return neighbor

    def remove(self, neighbor: Neighbor, *, is_orderly: bool) -> None:
        """Forget a closed link."""
        self.closed.append((neighbor.peer_id, is_orderly))
        del self.links[neighbor.link]
        self.by_peer[neighbor.peer_id].remove(neighbor)
        if not self.by_peer[neighbor.peer_id]:
            del self.by_peer[neighbor.peer_id]
        self._table.changed[neighbor.peer_id] = None
        if neighbor.address and neighbor.is_overflow:
            self._record_attempt(neighbor.address, _MAX_ATTEMPTS)
        elif self._context.now - neighbor.opened_at > self._context.preset.timeout_s:
            # A link that closes at once counts as a failed dial.
            self._attempts.pop(neighbor.address, None)

    def close(self, neighbor: Neighbor, reason: str, *, is_orderly: bool = True) -> None:
        """Close a link. Unless the close is orderly, both ends probe each other."""
        if is_orderly:
            self.send(neighbor, Goodbye())
        self._context.effects.append(Close(neighbor.link, reason))
        self.remove(neighbor, is_orderly=is_orderly)

    def close_duplicate(self, neighbor: Neighbor) -> None:
        """Close one of two links to the same process. Only a dialer closes, and of two dialers the greater ID."""
        for other in self.by_peer[neighbor.peer_id]:
            if other is not neighbor and other.incarnation == neighbor.incarnation:
                dialed = [n for n in (other, neighbor) if n.address]
                if len(dialed) == 2 or (dialed and self._context.node_id > neighbor.peer_id):
                    self.close(dialed[0], "duplicate link")
                return

    def mark_proven(self, neighbor: Neighbor) -> None:
        """Keep an outbound link in preference to others."""
        if neighbor.address and not neighbor.is_proven:
            proven = [n for n in self.links.values() if n.is_proven]
            if len(proven) >= _MAX_PROVEN_LINKS:
                self._context.rng.choice(proven).is_proven = False
            neighbor.is_proven = True

    def dial(self, record: Record, *, max_backoff_s: float) -> bool:
        """Dial a node unless its addresses are backing off, and return whether a dial is in progress."""
        addresses = dict.fromkeys((record.dialed_address, record.entry.claim.info.address))
        started = [self._dial(address, record.node_id, max_backoff_s) for address in addresses if address]
        return any(started)

    def reset_backoff(self, record: Record) -> None:
        """Allow an immediate dial of a node that has returned."""
        self._attempts.pop(record.entry.claim.info.address, None)
        self._attempts.pop(record.dialed_address, None)

    def fill(self) -> None:
        """Dial seeds that lead to no live peer, and random live peers until there are enough outbound links."""
        context, preset, table = self._context, self._context.preset, self._table
        outbound = sum(bool(n.address) for n in self.links.values())
        self._dial_seeds(is_isolated=not outbound)
        missing = preset.outbound_links - outbound - sum(map(table.is_live, self.dialing.values()))
        if missing <= 0 or len(self.by_peer) >= len(table.live) - 1 + len(table.absent):
            return
        # An address that fails while its node is alive is probably behind NAT, and rarely worth another try.
        max_backoff_s = preset.max_backoff_s if outbound < 2 else 10 * preset.interval_s
        for node_id in table.live.sample(context.rng, _CANDIDATES):
            record = table.get(node_id)
            assert record is not None
            # A node that cannot be dialed names members that can.
            if any(
                self._dial_unlinked(candidate, max_backoff_s) for candidate in (node_id, *record.entry.claim.relays)
            ):
                missing -= 1
                if not missing:
                    return

    def redial_absent(self) -> None:
        """Dial a dead or departed peer. The chance is such that all members together try each one a few times."""
        context, table = self._context, self._table
        if table.absent and context.rng.random() * len(table.live) < 3 * len(table.absent):
            for node_id in table.absent.sample(context.rng, 4):
                record = table.get(node_id)
                if record and node_id not in self.by_peer and node_id != context.node_id:
                    max_backoff_s = context.preset.max_backoff_s * (1 if record.is_listed else 40)
                    if self.dial(record, max_backoff_s=max_backoff_s):
                        return

    def trim(self, relays: tuple[str, ...]) -> None:
        """Close surplus outbound links: those to full nodes, then the oldest. Audits open new ones."""
        context, preset = self._context, self._context.preset
        outbound = [n for n in self.links.values() if n.address]
        if len(outbound) <= preset.min_outbound_links:
            return
        outbound.sort(key=lambda n: (n.is_proven, not n.is_overflow, n.peer_id in relays or n.address in self.seeds))
        for index, neighbor in enumerate(outbound):
            is_unwelcome = neighbor.is_overflow and not neighbor.is_proven
            if len(outbound) - index <= (preset.min_outbound_links if is_unwelcome else preset.outbound_links):
                return
            if context.now - neighbor.opened_at >= preset.timeout_s:
                self.close(neighbor, "the link is no longer needed")

    def choose_relays(self, current: tuple[str, ...]) -> tuple[str, ...]:
        """Return the relays to advertise. Each change is gossiped, so a relay stays for as long as its link does."""
        usable = [n for n in self.links.values() if n.address and (n.incarnation is not None or n.peer_id in current)]
        usable.sort(key=lambda n: (not n.is_proven, n.peer_id not in current, n.is_overflow))
        return tuple(sorted(list(dict.fromkeys(n.peer_id for n in usable))[:MAX_RELAYS]))

    def _dial_seeds(self, *, is_isolated: bool) -> None:
        # The first seeds are usually the configured ones. They do not wait behind a flood of later ones.
        seeds = list(self.seeds)
        first, rest = seeds[:_MAX_SEED_DIALS], seeds[_MAX_SEED_DIALS:]
        rest.sort(key=lambda seed: self._attempts.get(seed, _NO_ATTEMPTS)[1])
        for address in first + rest:
            if address not in first and sum(not i for i in self.dialing.values()) >= 2 * _MAX_SEED_DIALS:
                return
            peer_id = self.seeds[address]
            if (is_isolated or not self._table.is_live(peer_id)) and peer_id not in self.by_peer:
                self._dial(address, "", self._context.preset.max_backoff_s)

    def _dial_unlinked(self, node_id: str, max_backoff_s: float) -> bool:
        if node_id in self.by_peer or node_id == self._context.node_id or node_id in self.dialing.values():
            return False
        record = self._table.get(node_id)
        return record is not None and record.status == "alive" and self.dial(record, max_backoff_s=max_backoff_s)

    def _dial(self, address: str, node_id: str, max_backoff_s: float) -> bool:
        context = self._context
        if address in self.dialing:
            return True
        attempts, attempted_at = self._attempts.get(address, _NO_ATTEMPTS)
        backoff_s = min(max_backoff_s, context.preset.probe_interval_s * 2 ** (attempts - 1))
        if context.now < attempted_at + backoff_s or len(self.dialing) >= MAX_DIALS:
            return False
        self._record_attempt(address, min(attempts + 1, _MAX_ATTEMPTS))
        self.dialing[address] = node_id
        context.effects.append(Dial(address))
        return True

    def _record_attempt(self, address: str, attempts: int) -> None:
        self._attempts.pop(address, None)
        self._attempts[address] = attempts, self._context.now
        if len(self._attempts) > _MAX_BACKOFFS:
            del self._attempts[next(iter(self._attempts))]
