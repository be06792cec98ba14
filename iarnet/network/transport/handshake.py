"""The first two frames of a link.

mTLS proves to the responder who calls, but to the caller only that some member answers: gRPC does not show a client
the server's certificate. So the responder sends its certificate and signs the caller's nonce and node ID. A member in
the middle cannot pass on such a proof, because the responder takes the ID from the TLS connection.

The responder chooses the protocol version from the caller's range. The signature covers both, so nobody can lower it.
"""

from datetime import datetime

from iarnet.errors import ClockSkew, Conflict, IarnetError
from iarnet.models.network import Member
from iarnet.network.base import NodeCredentials
from iarnet.network.compatibility import (
    PROTOCOL_RANGE,
    ProtocolRange,
    negotiate_protocol,
)
from iarnet.network.membership.certificates import BACKDATE
from iarnet.rpc.peer_pb2 import Hello, Welcome

MAX_CLOCK_SKEW_S = int(BACKDATE.total_seconds())
"""The largest difference between two members' clocks. Beyond it, one would reject the other's new certificates."""

ADMITTED_HEADER = ("iarnet-admitted", "true")
"""The response header that a caller waits for before it sends `hello`."""

CLOCK_HINT = "Synchronize the clocks of both machines, for example with NTP."


def create_hello(nonce: bytes, now: datetime) -> Hello:
    """Return the caller's first frame."""
    oldest, newest = PROTOCOL_RANGE
    return Hello(min_protocol_version=oldest, protocol_version=newest, nonce=nonce, time=int(now.timestamp()))


def answer_hello(hello: Hello, *, caller: Member, credentials: NodeCredentials, now: datetime) -> Welcome:
    """Return the responder's proof of identity for an admitted caller.

    Raises:
        Conflict: No protocol version is common, the clocks differ, or both ends have the same identity.
    """
    offered = ProtocolRange(hello.min_protocol_version, hello.protocol_version)
    version = negotiate_protocol(offered, other_name=caller.name, own_name=credentials.member.name)
    if caller.id == credentials.member.id:
        raise create_same_identity_error(caller.name)
    if abs(skew_s := hello.time - now.timestamp()) > MAX_CLOCK_SKEW_S:
        direction = "ahead of" if skew_s > 0 else "behind"
        raise ClockSkew(
            f"Clock skew: the clock of {caller.name} is {abs(skew_s):.0f} s {direction} that of "
            f"{credentials.member.name}, and at most {MAX_CLOCK_SKEW_S} s are allowed.",
            where=caller.name,
            hint=CLOCK_HINT,
        )
    signature = credentials.sign(_format_challenge(hello, version, caller))
    return Welcome(protocol_version=version, certificate=credentials.certificate, signature=signature)


def verify_welcome(welcome: Welcome, hello: Hello, credentials: NodeCredentials) -> Member:
    """Return the member that answered `hello`.

    Raises:
        Unauthorized: The proof is wrong, or the certificate is foreign, expired or revoked.
        Forbidden: The allow and deny lists exclude the member.
        ProtocolMismatch: The responder chose a version that this node does not support.
    """
    challenge = _format_challenge(hello, welcome.protocol_version, credentials.member)
    responder = credentials.verify(welcome.certificate, challenge, welcome.signature)
    chosen = ProtocolRange(welcome.protocol_version, welcome.protocol_version)
    negotiate_protocol(chosen, other_name=responder.name, own_name=credentials.member.name)
    return credentials.admit(welcome.certificate)


def create_same_identity_error(name: str) -> IarnetError:
    """Return the error for a connection whose two ends have the same node ID."""
    return Conflict(
        f"Both ends are the node {name}: the address is its own, or its data directory was cloned.",
        where=name,
        hint="Use the address of another node. On a clone, start with an empty data directory and join again.",
    )


def _format_challenge(hello: Hello, version: int, caller: Member) -> bytes:
    fields = ("iarnet.link.handshake", hello.min_protocol_version, hello.protocol_version, version, caller.id)
    return "".join(f"{each}\0" for each in fields).encode() + hello.nonce
