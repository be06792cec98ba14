"""Interfaces between the parts of the network: credentials, links, gossip, the peer table and calls."""

from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from typing import Generic, Protocol, TypeVar

from iarnet.models.network import Member, NodeInfo, Peer

PEER_SERVER_NAME = "peer.iarnet"
"""The DNS name in every member's certificate, so that TLS does not depend on a node's addresses."""

MAX_MESSAGE_BYTES = 256 * 1024
"""The largest message on a link, after decompression."""

MAX_PAYLOAD_BYTES = 8 * 1024 * 1024
"""The largest request or response of a call to a member, and the largest message on a `PeerStream`."""

CALL_TIMEOUT_S = 30.0


@dataclass(frozen=True)
class TlsIdentity:
    """A member's key and certificate, and the certificate of the network's CA, as PEM."""

    key: bytes = field(repr=False)
    certificate: bytes
    authority: bytes


class NodeCredentials(Protocol):
    """A member's identity and its view of who else is trusted. Renewals and list changes take effect in place.

    Certificates are DER. All methods are synchronous and perform no network I/O.
    """

    @property
    def member(self) -> Member:
        """This node's identity."""

    @property
    def certificate(self) -> bytes:
        """This node's current certificate."""

    @property
    def tls(self) -> TlsIdentity:
        """This node's current TLS identity."""

    @property
    def revocations(self) -> bytes:
        """The signed revocation list, or empty. It is opaque, and equal on nodes that know the same revocations."""

    @property
    def rotation_document(self) -> bytes:
        """The signed statement of the CA's latest rotation, or empty. It is opaque."""

    def sign(self, data: bytes) -> bytes:
        """Sign `data` with this node's key. Callers prefix the data with its purpose."""

    def verify(self, certificate: bytes, data: bytes, signature: bytes, *, allow_retired: bool = False) -> Member:
        """Return the member that signed `data`. Expiry, revocation and the access lists are not checked.

        `allow_retired` accepts all certificates of earlier CAs, for stored records that outlive their signer's
        membership. The result must then grant nothing, because the key of such a CA may be stolen.

        Raises:
            CertificateRetired: The CA was rotated, and the signer was not kept.
            Unauthorized: The network's CA did not issue the certificate, or the signature is wrong.
        """

    def admit(self, certificate: bytes) -> Member:
        """Return the member if this node may have a link with it now.

        Raises:
            Unauthorized: The certificate is foreign, expired, not yet valid or revoked.
            Forbidden: The allow and deny lists exclude the member.
        """

    def is_revoked(self, node_id: str) -> bool:
        """Return whether the node's membership was revoked."""

    def is_current(self, certificate: bytes) -> bool:
        """Return whether the current CA issued a certificate."""

    def add_rotation(self, document: bytes) -> bool:
        """Store and apply another node's `rotation_document`, and return whether this node's CA changed.

        Raises:
            Unauthorized: The recovery key did not sign the document.
        """

    def add_revocations(self, document: bytes) -> bool:
        """Merge and store another node's `revocations`, and return whether this node's list changed.

        Raises:
            Unauthorized: The document is malformed, or no admin node signed it. After a rotation, it is ignored.
        """


class SealingCredentials(NodeCredentials, Protocol):
    """Credentials that also encrypt data for the admin nodes."""

    def seal(self, data: bytes, context: bytes) -> bytes:
        """Encrypt `data` so that only admin nodes can read it, and only with the same `context`."""

    def unseal(self, sealed: bytes, context: bytes) -> bytes:
        """Decrypt the result of `seal`.

        Raises:
            Forbidden: This node is not an admin node.
            Unauthorized: The data is corrupt, or was sealed with another context or for another network.
        """


class Link(Protocol):
    """An authenticated, ordered, bidirectional stream of messages to one member."""

    @property
    def peer(self) -> Member:
        """The member at the other end."""

    @property
    def peer_certificate(self) -> bytes:
        """The certificate that the other end presented, as DER."""

    def send(self, message: bytes) -> None:
        """Queue a message without waiting. A link whose bounded queue overflows closes itself."""

    async def receive(self) -> bytes | None:
        """Return the next message, or None once the link is closed."""

    def close(self, reason: str = "") -> None:
        """Send what is queued, tell the other end the reason, and close the link. Repeated calls have no effect."""


class Dialer(Protocol):
    """Opens links."""

    async def dial(self, address: str) -> Link:
        """Open a link to the member that listens on `host:port`.

        Raises:
            IarnetError: The address is unreachable, or one side refused the other.
        """


@dataclass(frozen=True)
class MemberLocation:
    """How to reach a member: its `host:port` addresses, best first, and the IDs of its relays."""

    name: str
    certificate: bytes = field(repr=False)
    addresses: tuple[str, ...]
    relays: tuple[str, ...]


class PeerSink(Protocol):
    """Receives changes of the peer table."""

    async def record(self, changed: Sequence[Peer], removed: Sequence[str]) -> None:
        """Store changed peers and forget the IDs in `removed`. The caller repeats a failed call."""


class NetworkControl(Protocol):
    """The running node's connection to its network, whether or not it is a member."""

    async def describe_node(self) -> NodeInfo:
        """Return the description that this node advertises."""

    async def add_peer(self, address: str) -> Peer:
        """Contact `host:port` now, remember the address across restarts, and return the peer.

        Raises:
            IarnetError: The address is invalid or unreachable, or one side refused the other.
        """

    async def ping(self, node_id: str) -> float:
        """Probe a peer now and return the round-trip time in seconds.

        Raises:
            NotFound: The peer is unknown.
            NodeUnreachable: The peer did not answer within the timeout, directly or through other members.
        """


class PeerStream(Protocol):
    """One end of an ordered, flow-controlled, bidirectional stream of messages. Message boundaries are kept.

    One task may send while another receives. On the caller's end, `receive` raises the error of the member's handler,
    or `NodeUnreachable` if the connection is lost. A handler is cancelled when its caller goes away.
    """

    async def send(self, data: bytes) -> None:
        """Send a message, and wait while the other end does not read. About 256 KiB is a good size for bulk data.

        Once the handler has returned, the caller's messages are discarded. Once it has failed, its error is raised.

        Raises:
            PayloadTooLarge: The message exceeds `MAX_PAYLOAD_BYTES`.
        """

    async def close_send(self) -> None:
        """Tell the other end that no message follows. Receiving continues. Repeated calls have no effect."""

    async def receive(self) -> bytes | None:
        """Return the next message, or None after the last one. Cancelling the call loses no message.

        A handler gets None after the caller's `close_send`. A caller gets None only after the handler has returned,
        so None confirms success.
        """

    def __aiter__(self) -> AsyncIterator[bytes]:
        """Iterate over the remaining messages."""


class PeerCalls(Protocol):
    """Calls the methods that members have registered in their `PeerMethods`.

    Nothing is sent before TLS has proved that the member with `node_id` answers. No call is retried. An `IarnetError`
    of the member's handler is raised with its class, `where` and `hint`. Besides, both methods raise:

    - `NodeUnreachable`: this node is no member, the member is unknown or does not answer, the connection was lost, or
      the timeout has passed. The handler may have run.
    - `Unauthorized` or `Forbidden`: one node is revoked or denied by the other, or remote access is off.
    - `PayloadTooLarge`: a payload exceeds `MAX_PAYLOAD_BYTES`.
    - `ProviderError`: this node has too many open calls on the member. The handler has not run.
    """

    async def call(
        self,
        node_id: str,
        method: str,
        payload: bytes = b"",
        *,
        provider_id: str = "",
        timeout_s: float = CALL_TIMEOUT_S,
    ) -> bytes:
        """Call a method and return its response. A timeout or cancellation cancels the handler."""

    def open_stream(
        self, node_id: str, method: str, payload: bytes = b"", *, provider_id: str = ""
    ) -> AbstractAsyncContextManager[PeerStream]:
        """Open a stream for the block, which is entered once the member has accepted the caller and the method.

        A stream has no deadline. Leaving the block cancels the handler if it still runs.
        """


CallHandler = Callable[[Member, str, bytes], Awaitable[bytes]]
"""Receives the authenticated caller, the provider's ID and the payload, and returns the response."""

StreamHandler = Callable[[Member, str, bytes, PeerStream], Awaitable[None]]
"""Receives the arguments of a `CallHandler` and the stream, which ends when the handler returns."""

_Handler = TypeVar("_Handler")


@dataclass(frozen=True)
class PeerMethod(Generic[_Handler]):
    """A registered method. With `needs_remote_access`, it is refused and ended while remote access is off."""

    handler: _Handler
    needs_remote_access: bool


@dataclass(frozen=True)
class PeerMethods:
    """The methods that this node offers to members, by name. Everything but the caller's identity is untrusted."""

    calls: dict[str, PeerMethod[CallHandler]] = field(default_factory=dict)
    streams: dict[str, PeerMethod[StreamHandler]] = field(default_factory=dict)

    def add_call(self, name: str, handler: CallHandler, *, needs_remote_access: bool = True) -> None:
        """Register a method for `PeerCalls.call`. Raises `ValueError` if the name is taken."""
        self._check_name(name)
        self.calls[name] = PeerMethod(handler, needs_remote_access)

    def add_stream(self, name: str, handler: StreamHandler, *, needs_remote_access: bool = True) -> None:
        """Register a method for `PeerCalls.open_stream`. Raises `ValueError` if the name is taken."""
        self._check_name(name)
        self.streams[name] = PeerMethod(handler, needs_remote_access)

    def _check_name(self, name: str) -> None:
        if name in self.calls or name in self.streams:
            raise ValueError(f"the peer method {name!r} is already registered")
