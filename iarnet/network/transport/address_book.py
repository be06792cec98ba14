"""The addresses that the plaintext exchange contacts, and when. Times are monotonic seconds; there is no I/O.

Anyone can name addresses, so an address at which no node has answered yet holds one of a few slots for ten minutes,
whatever the result. That bounds both the memory and the number of addresses that a stranger can make this node try.
Nothing is evicted to make room.
"""

import math
import random
from collections import Counter
from collections.abc import Collection, Iterable
from dataclasses import dataclass
from typing import Literal

SourceKind = Literal["caller", "peer", "discovery"]

SLOTS_PER_KIND = 64
"""Each kind of source has its own slots, so that callers cannot crowd out discovery or the peers' answers."""

SLOTS_PER_SOURCE: dict[SourceKind, int] = {"caller": 16, "peer": 32, "discovery": SLOTS_PER_KIND}
SLOT_LIFETIME_S = 600.0
MAX_PEERS = 256
DEAD_PEER_RETENTION_S = 3600.0

_MIN_GAP_S = 0.5


@dataclass(frozen=True)
class Source:
    """The origin of an address: a caller's IP address, a peer's `host:port`, or discovery."""

    kind: SourceKind
    name: str = ""


@dataclass(eq=False)
class Contact:
    """An address and the state of the exchange with it.

    Attributes:
        source: Whose slot it holds until a node answers; None if it needs no slot.
        node_id: The node that answered here, or empty.
        failures: Consecutive failed exchanges.
        due_at: When the next exchange starts; infinite if none is scheduled.
        is_reported: Whether the current failures have been logged.
    """

    address: str
    source: Source | None = None
    allow_loopback: bool = True
    expires_at: float = math.inf
    node_id: str = ""
    failures: int = 0
    attempted_at: float = -math.inf
    due_at: float = -math.inf
    is_busy: bool = False
    is_reported: bool = False

    @property
    def is_working(self) -> bool:
        """Whether a node answered the last exchange."""
        return bool(self.node_id) and not self.failures


class AddressBook:
    """Configured addresses, peers, and the addresses that others named."""

    def __init__(self, fanout: int, interval_s: float, rng: random.Random) -> None:
        self.contacts: dict[str, Contact] = {}
        self._configured: Collection[str] = ()
        self._fanout = fanout
        self._interval_s = interval_s
        self._rng = rng

    def configure(self, addresses: Collection[str], now: float) -> None:
        """Replace the addresses that an operator gave. They are retried until they answer, and never expire."""
        for address in addresses:
            if address not in self._configured:
                contact = self.contacts.setdefault(address, Contact(address, expires_at=now))
                contact.source, contact.allow_loopback = None, True
                if not contact.is_working:
                    self.schedule(contact, now)
        self._configured = frozenset(addresses)

    def learn(self, addresses: Iterable[str], source: Source, now: float, *, allow_loopback: bool) -> None:
        """Schedule an exchange with each address that is new and finds a free slot, or that is worth a retry."""
        holders = Counter(contact.source for contact in self.contacts.values() if contact.source)
        of_kind = sum(count for holder, count in holders.items() if holder.kind == source.kind)
        free = min(SLOTS_PER_KIND - of_kind, SLOTS_PER_SOURCE[source.kind] - holders[source])
        for address in addresses:
            if contact := self.contacts.get(address):
                if not contact.is_working and now >= contact.attempted_at + self._interval_s:
                    self.schedule(contact, now)
            elif free > 0:
                self.contacts[address] = Contact(address, source, allow_loopback, now + SLOT_LIFETIME_S)
                free -= 1

    def schedule(self, contact: Contact, now: float) -> None:
        """Schedule an exchange as early as the rate limit for one address allows."""
        contact.due_at = min(contact.due_at, max(now, contact.attempted_at + _MIN_GAP_S))

    def schedule_round(self, now: float) -> None:
        """Schedule an exchange with `fanout` random peers."""
        working = self.list_working()
        for contact in self._rng.sample(working, min(self._fanout, len(working))):
            self.schedule(contact, now)

    def start_due(self, now: float) -> list[Contact]:
        """Return the contacts whose exchange is due, and mark them busy until the result is recorded."""
        due = [contact for contact in self.contacts.values() if contact.due_at <= now and not contact.is_busy]
        for contact in due:
            contact.attempted_at, contact.due_at, contact.is_busy = now, math.inf, True
        return due

    def find_next_due(self) -> float:
        """Return when the next exchange is due."""
        return min((c.due_at for c in self.contacts.values() if not c.is_busy), default=math.inf)

    def is_configured(self, contact: Contact) -> bool:
        """Return whether an operator gave this address."""
        return contact.address in self._configured

    def has_room_for(self, contact: Contact) -> bool:
        """Return whether a node that answered at this address may become a peer."""
        if contact.node_id or contact.source is None:
            return True
        return sum(bool(each.node_id) for each in self.contacts.values()) < MAX_PEERS

    def record_success(self, contact: Contact, node_id: str, now: float) -> None:
        """Record that a node answered, which frees the address's slot."""
        contact.node_id, contact.source, contact.failures, contact.is_busy = node_id, None, 0, False
        contact.expires_at = now + DEAD_PEER_RETENTION_S
        self.contacts[contact.address] = contact

    def record_duplicate(self, contact: Contact, now: float) -> None:
        """Record that a node answered that already answers elsewhere. The address keeps its slot."""
        contact.failures, contact.is_busy = 0, False
        if contact.source is None:
            contact.due_at = now + self._interval_s

    def record_failure(self, contact: Contact, now: float) -> None:
        """Record a failure. Peers and configured addresses are retried, with a backoff of up to one interval."""
        contact.failures, contact.is_busy = contact.failures + 1, False
        if contact.source is None:
            backoff_s = min(_MIN_GAP_S * 2 ** min(contact.failures - 1, 20), self._interval_s)
            contact.due_at = min(contact.due_at, now + backoff_s)

    def remove_expired(self, now: float) -> list[Contact]:
        """Remove and return the addresses at which no node has answered for too long."""
        expired = [
            contact
            for contact in self.contacts.values()
            if contact.expires_at <= now
            and not (contact.is_working or contact.is_busy or contact.address in self._configured)
        ]
        for contact in expired:
            del self.contacts[contact.address]
        return expired

    def find_node(self, node_id: str) -> Contact | None:
        """Return the address at which a node answered."""
        return next((contact for contact in self.contacts.values() if contact.node_id == node_id), None)

    def list_working(self) -> list[Contact]:
        """Return the contacts that answered their last exchange."""
        return [contact for contact in self.contacts.values() if contact.is_working]
