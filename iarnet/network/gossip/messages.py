"""Signed statements, the messages that carry them, and the effects that the core requests."""

from dataclasses import dataclass, field
from typing import NamedTuple

from iarnet.models.network import NodeInfo

MAX_RELAYS = 3
MAX_REPLACED = 8


class Stamp(NamedTuple):
    """A short form of one record. Of two stamps with one `node_id`, the greater has something new."""

    node_id: str
    version: int = 0
    digest: int = 0
    accusers: int = 0


@dataclass(frozen=True, slots=True)
class Claim:
    """A node's statement about itself.

    Attributes:
        version: Milliseconds since the Unix epoch, or more if that is needed to exceed the previous version.
        incarnation: Identifies the process. A process that started earlier has a smaller one.
        relays: Members to which the node opened links. Those who cannot dial the node probe it through them.
        replaced: Other incarnations with this ID whose entries the process has seen.
        is_cloned: Whether the process has proof that another one runs with its key.
    """

    info: NodeInfo
    version: int
    incarnation: int
    has_left: bool = False
    relays: tuple[str, ...] = ()
    replaced: tuple[int, ...] = ()
    is_cloned: bool = False


@dataclass(frozen=True, slots=True)
class Entry:
    """A verified claim. `encoded` is its signed form, and `digest` a 128-bit hash of the signed bytes."""

    claim: Claim
    digest: int
    certificate: bytes = field(repr=False)
    encoded: bytes = field(repr=False)


@dataclass(frozen=True, slots=True)
class Suspicion:
    """A verified statement that `accuser` could not reach `node_id`. A later version of the entry refutes it."""

    node_id: str
    version: int
    accuser: str
    encoded: bytes = field(repr=False)


class Hello(NamedTuple):
    """The first message on a link. `is_full` asks the dialer to close the link if it can do without."""

    incarnation: int
    is_full: bool


class Goodbye(NamedTuple):
    """The sender is closing the link on purpose, so there is no reason to probe it."""


class Ping(NamedTuple):
    """A direct probe. The answer signs a nonzero `challenge`, which is the nonce of an indirect probe."""

    nonce: int
    challenge: int = 0


class Ack(NamedTuple):
    """The answer to a `Ping`. `time_ms` is the sender's wall clock, or 0."""

    nonce: int
    signature: bytes = b""
    time_ms: int = 0


class PingRequest(NamedTuple):
    """A request to probe `node_id` on the sender's behalf."""

    nonce: int
    node_id: str


class PingReply(NamedTuple):
    """The answer to a `PingRequest`: the target's signature of the nonce, or empty if it did not answer."""

    nonce: int
    signature: bytes = b""


class Summary(NamedTuple):
    """The first step of anti-entropy: the hashes of the whole table and of the revocation list."""

    root: int
    revocations: int


class Buckets(NamedTuple):
    """The hashes of the table's nonempty buckets."""

    hashes: dict[int, int]
    is_reply: bool


class Offer(NamedTuple):
    """Stamps of what the sender has."""

    stamps: tuple[Stamp, ...]


class Request(NamedTuple):
    """The sender's own stamps of entries for which it wants something newer."""

    stamps: tuple[Stamp, ...]


class Update(NamedTuple):
    """Entries and suspicions."""

    entries: tuple[Entry, ...] = ()
    suspicions: tuple[Suspicion, ...] = ()


class Revocations(NamedTuple):
    """The sender's revocation list, which is opaque to the core."""

    document: bytes


class CaRotation(NamedTuple):
    """The signed statement of the CA's latest rotation, which is opaque to the core."""

    document: bytes


Message = (
    Hello
    | Goodbye
    | Ping
    | Ack
    | PingRequest
    | PingReply
    | Summary
    | Buckets
    | Offer
    | Request
    | Update
    | Revocations
    | CaRotation
)


class Send(NamedTuple):
    """Send a message on a link."""

    link: int
    message: Message


class Dial(NamedTuple):
    """Open a link, and report the outcome within the preset's timeout."""

    address: str


class Close(NamedTuple):
    """Close a link, which the core has already forgotten."""

    link: int
    reason: str


class ProbeResult(NamedTuple):
    """The outcome of a requested probe: the round-trip time in seconds, or None without an answer."""

    nonce: int
    rtt_s: float | None


Effect = Send | Dial | Close | ProbeResult
