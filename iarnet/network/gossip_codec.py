"""The wire format of gossip (`proto/gossip.proto`), and the signing and verification of its statements."""

import hashlib
import json
from collections.abc import Iterable
from functools import reduce
from operator import getitem
from typing import NamedTuple

from google.protobuf.message import DecodeError
from pydantic import ValidationError

from iarnet.errors import InvalidInput, Unauthorized
from iarnet.models.network import Member, NodeInfo, NodeMode
from iarnet.network.base import MAX_MESSAGE_BYTES, NodeCredentials
from iarnet.network.gossip import messages
from iarnet.network.gossip.messages import MAX_RELAYS, MAX_REPLACED, Claim, Entry, Message, Stamp, Suspicion
from iarnet.network.gossip.replication import MAX_STAMPS
from iarnet.network.gossip.table import BUCKETS
from iarnet.rpc import gossip_pb2 as pb

MAX_INFO_BYTES = 88 * 1024
MAX_ENTRY_BYTES = 96 * 1024
"""A page of `PAGE_BYTES` plus one such entry and its suspicions fits into a message."""

CLAIM_PURPOSE = b"iarnet.gossip.v1.claim\0"
SUSPICION_PURPOSE = b"iarnet.gossip.v1.suspicion\0"
_CHALLENGE_PURPOSE = b"iarnet.gossip.v1.challenge\0"
_MAX_SUSPICION_BYTES = 4096
_MAX_ID_LENGTH = 64
_MAX_SIGNATURE_BYTES = 512
_HASH_BYTES = 16
_HINT = "Check the release of IARNet on the node that sent the message, or revoke that node."


class UnverifiedEntry(NamedTuple):
    """An entry that is parsed far enough for the version check."""

    signed: pb.Signed
    claim: pb.Claim
    digest: int


class UnverifiedSuspicion(NamedTuple):
    """A suspicion that is parsed far enough for the version check."""

    signed: pb.Signed
    suspicion: pb.Suspicion


class UnverifiedUpdate(NamedTuple):
    """An `Update` as it arrives."""

    entries: list[UnverifiedEntry]
    suspicions: list[UnverifiedSuspicion]


class Notary:
    """Signs this node's statements (the core's `Signer`) and verifies those of other members.

    The `verify_*` methods raise `Unauthorized` for a forgery and `InvalidInput` for a malformed statement.
    """

    def __init__(self, credentials: NodeCredentials) -> None:
        self._credentials = credentials

    def sign_claim(self, claim: Claim) -> Entry:
        """Return the claim as a signed entry."""
        certificate = self._credentials.certificate
        body = pb.Claim(
            node_id=claim.info.id,
            version=claim.version,
            incarnation=claim.incarnation,
            has_left=claim.has_left,
            info=encode_info(claim.info),
            certificate=certificate,
            relays=claim.relays,
            replaced=claim.replaced,
            is_cloned=claim.is_cloned,
        ).SerializeToString()
        return Entry(claim, hash_bytes(body), certificate, self._sign(CLAIM_PURPOSE, body))

    def sign_suspicion(self, node_id: str, version: int) -> Suspicion:
        """Return this node's suspicion of one version of an entry."""
        accuser, certificate = self._credentials.member.id, self._credentials.certificate
        body = pb.Suspicion(node_id=node_id, version=version, accuser=accuser, certificate=certificate)
        return Suspicion(node_id, version, accuser, self._sign(SUSPICION_PURPOSE, body.SerializeToString()))

    def sign_challenge(self, challenge: int) -> bytes:
        """Return the signature that answers an indirect probe."""
        return self._credentials.sign(_CHALLENGE_PURPOSE + challenge.to_bytes(8))

    def verify_entry(self, unverified: UnverifiedEntry) -> Entry:
        """Return an entry that its owner signed, and whose ID, name and mode are those of its certificate."""
        signed, claim, digest = unverified
        owner = self._credentials.verify(claim.certificate, CLAIM_PURPOSE + signed.body, signed.signature)
        info = _decode_info(claim.info)
        if (claim.node_id, info.id, info.name, info.mode) != (owner.id, owner.id, owner.name, find_mode(owner)):
            message = f"Node {owner.name} signed an entry whose ID, name or mode differs from its certificate."
            raise Unauthorized(message, where="entry", hint=_HINT)
        if len(claim.relays) > MAX_RELAYS or len(claim.replaced) > MAX_REPLACED:
            raise _malformed_error("an entry lists too many relays or incarnations")
        verified = Claim(
            info=info,
            version=claim.version,
            incarnation=claim.incarnation,
            has_left=claim.has_left,
            relays=tuple(claim.relays),
            replaced=tuple(claim.replaced),
            is_cloned=claim.is_cloned,
        )
        return Entry(verified, digest, claim.certificate, _encode_signed(signed.body, signed.signature))

    def verify_suspicion(self, unverified: UnverifiedSuspicion) -> Suspicion:
        """Return a suspicion that its accuser signed."""
        signed, body = unverified
        accuser = self._credentials.verify(body.certificate, SUSPICION_PURPOSE + signed.body, signed.signature)
        if accuser.id != body.accuser:
            message = f"Node {accuser.name} signed a suspicion in the name of another node."
            raise Unauthorized(message, where="suspicion", hint=_HINT)
        return Suspicion(body.node_id, body.version, body.accuser, _encode_signed(signed.body, signed.signature))

    def verify_challenge(self, target: Entry, challenge: int, signature: bytes) -> None:
        """Check that the owner of `target` answered an indirect probe."""
        self._credentials.verify(target.certificate, _CHALLENGE_PURPOSE + challenge.to_bytes(8), signature)

    def _sign(self, purpose: bytes, body: bytes) -> bytes:
        return _encode_signed(body, self._credentials.sign(purpose + body))


def find_mode(member: Member) -> NodeMode:
    """Return the mode that a member's certificate entitles it to."""
    return "Master" if member.admin else "Slave"


def hash_bytes(data: bytes) -> int:
    """Return a 128-bit hash."""
    return int.from_bytes(hashlib.blake2b(data, digest_size=_HASH_BYTES).digest())


def encode_info(info: NodeInfo) -> bytes:
    """Serialize a node's description."""
    return info.model_dump_json(exclude_defaults=True).encode()


def encode_message(message: Message) -> bytes:
    """Serialize a message for a link."""
    match message:
        case messages.Ping(nonce, challenge):
            envelope = pb.Envelope(ping=pb.Ping(nonce=nonce, challenge=challenge))
        case messages.Ack(nonce, signature, time_ms):
            envelope = pb.Envelope(ack=pb.Answer(nonce=nonce, signature=signature, time_ms=time_ms))
        case messages.Offer(stamps):
            envelope = pb.Envelope(offer=_encode_stamps(stamps))
        case messages.Update(entries, suspicions):
            update = pb.Update(entries=[e.encoded for e in entries], suspicions=[s.encoded for s in suspicions])
            envelope = pb.Envelope(update=update)
        case messages.Request(stamps):
            envelope = pb.Envelope(request=_encode_stamps(stamps))
        case messages.PingRequest(nonce, node_id):
            envelope = pb.Envelope(ping_request=pb.PingRequest(nonce=nonce, node_id=node_id))
        case messages.PingReply(nonce, signature):
            envelope = pb.Envelope(ping_reply=pb.Answer(nonce=nonce, signature=signature))
        case messages.Summary(root, revocations):
            summary = pb.Summary(root=root.to_bytes(_HASH_BYTES), revocations=revocations.to_bytes(_HASH_BYTES))
            envelope = pb.Envelope(summary=summary)
        case messages.Buckets(hashes, is_reply):
            encoded = {bucket: value.to_bytes(_HASH_BYTES) for bucket, value in hashes.items()}
            envelope = pb.Envelope(buckets=pb.Buckets(hashes=encoded, is_reply=is_reply))
        case messages.Hello(incarnation, is_full):
            envelope = pb.Envelope(hello=pb.Hello(incarnation=incarnation, is_full=is_full))
        case messages.Goodbye():
            envelope = pb.Envelope(goodbye=pb.Goodbye())
        case messages.Revocations(document):
            envelope = pb.Envelope(revocations=document)
        case messages.CaRotation(document):
            envelope = pb.Envelope(rotation=document)
    return envelope.SerializeToString()


def decode_message(data: bytes) -> Message | UnverifiedUpdate | None:
    """Parse a message without verifying signatures. Return None for a kind that this release does not know.

    Raises:
        InvalidInput: The message is malformed or exceeds a limit.
    """
    if len(data) > MAX_MESSAGE_BYTES:
        raise _malformed_error(f"it has more than {MAX_MESSAGE_BYTES} bytes")
    try:
        return _decode_envelope(pb.Envelope.FromString(data))
    except DecodeError:
        raise _malformed_error("it is not a valid protocol buffer") from None


def _decode_envelope(envelope: pb.Envelope) -> Message | UnverifiedUpdate | None:
    match envelope.WhichOneof("kind"):
        case "ping":
            return messages.Ping(envelope.ping.nonce, envelope.ping.challenge)
        case "ack":
            return messages.Ack(*_decode_answer(envelope.ack), envelope.ack.time_ms)
        case "offer":
            return messages.Offer(_decode_stamps(envelope.offer))
        case "update":
            return _decode_update(envelope.update)
        case "request":
            return messages.Request(_decode_stamps(envelope.request))
        case "ping_request":
            return messages.PingRequest(envelope.ping_request.nonce, envelope.ping_request.node_id)
        case "ping_reply":
            return messages.PingReply(*_decode_answer(envelope.ping_reply))
        case "summary":
            return messages.Summary(_decode_hash(envelope.summary.root), _decode_hash(envelope.summary.revocations))
        case "buckets":
            if len(envelope.buckets.hashes) > BUCKETS:
                raise _malformed_error(f"it has more than {BUCKETS} buckets")
            hashes = {bucket: _decode_hash(value) for bucket, value in envelope.buckets.hashes.items()}
            return messages.Buckets(hashes, envelope.buckets.is_reply)
        case "hello":
            return messages.Hello(envelope.hello.incarnation, envelope.hello.is_full)
        case "goodbye":
            return messages.Goodbye()
        case "revocations":
            return messages.Revocations(envelope.revocations)
        case "rotation":
            return messages.CaRotation(envelope.rotation)
    return None


def _decode_answer(answer: pb.Answer) -> tuple[int, bytes]:
    if len(answer.signature) > _MAX_SIGNATURE_BYTES:
        raise _malformed_error("a signature is too long")
    return answer.nonce, answer.signature


def _decode_update(update: pb.Update) -> UnverifiedUpdate:
    if len(update.entries) + len(update.suspicions) > MAX_STAMPS:
        raise _malformed_error(f"it has more than {MAX_STAMPS} statements")
    entries = [_decode_signed(encoded, MAX_ENTRY_BYTES) for encoded in update.entries]
    suspicions = [_decode_signed(encoded, _MAX_SUSPICION_BYTES) for encoded in update.suspicions]
    return UnverifiedUpdate(
        [UnverifiedEntry(signed, pb.Claim.FromString(signed.body), hash_bytes(signed.body)) for signed in entries],
        [UnverifiedSuspicion(signed, pb.Suspicion.FromString(signed.body)) for signed in suspicions],
    )


def _encode_signed(body: bytes, signature: bytes) -> bytes:
    return pb.Signed(body=body, signature=signature).SerializeToString()


def _decode_signed(encoded: bytes, max_bytes: int) -> pb.Signed:
    if len(encoded) > max_bytes:
        raise _malformed_error(f"a statement has more than {max_bytes} bytes")
    return pb.Signed.FromString(encoded)


def _decode_info(encoded: bytes) -> NodeInfo:
    try:
        info = _parse_info(encoded)
    except ValidationError as error:
        raise _malformed_error(f"a node's description is invalid ({error.errors()[0]['type']})") from None
    # A value that a database cannot store would block the writes of all peers.
    amounts = [info.resources, info.load, *(r for p in info.providers for r in (p.total, p.available, p.share) if r)]
    has_nul = b"\\u0000" in encoded.replace(b"\\\\", b"")
    if has_nul or any(value >= 2**63 for amount in amounts for value in vars(amount).values()):
        raise _malformed_error("a node's description has a NUL character or a number that is too large")
    return info


def _parse_info(encoded: bytes) -> NodeInfo:
    """Parse the part of a description that this release understands. Raises `ValidationError`.

    Unknown fields are ignored. An unknown choice removes the innermost list item that has it: one kind of workload, a
    device, or at most a provider.
    """
    try:
        return NodeInfo.model_validate_json(encoded, extra="ignore")
    except ValidationError as error:
        paths = [each["loc"] for each in error.errors() if each["type"] == "literal_error"]
        ends = [max((n for n, part in enumerate(path, 1) if isinstance(part, int)), default=0) for path in paths]
        if not paths or not all(ends):
            raise
    document = json.loads(encoded)
    # From the last to the first, so that a removal does not shift the items that are still to be removed.
    for *parents, index in sorted({path[:end] for path, end in zip(paths, ends, strict=True)}, reverse=True):
        del reduce(getitem, parents, document)[index]
    return NodeInfo.model_validate_json(json.dumps(document), extra="ignore")


def _encode_stamps(stamps: Iterable[Stamp]) -> pb.Stamps:
    encoded = pb.Stamps()
    for node_id, version, digest, accusers in stamps:
        encoded.stamps.add(node_id=node_id, version=version, digest=digest.to_bytes(_HASH_BYTES), accusers=accusers)
    return encoded


def _decode_stamps(encoded: pb.Stamps) -> tuple[Stamp, ...]:
    if len(encoded.stamps) > MAX_STAMPS:
        raise _malformed_error(f"it has more than {MAX_STAMPS} stamps")
    stamps = tuple(Stamp(s.node_id, s.version, _decode_hash(s.digest), s.accusers) for s in encoded.stamps)
    if any(len(stamp.node_id) > _MAX_ID_LENGTH for stamp in stamps):
        raise _malformed_error("a node ID is too long")
    return stamps


def _decode_hash(encoded: bytes) -> int:
    if len(encoded) != _HASH_BYTES:
        raise _malformed_error(f"a hash does not have {_HASH_BYTES} bytes")
    return int.from_bytes(encoded)


def _malformed_error(problem: str) -> InvalidInput:
    return InvalidInput(f"A gossip message is malformed: {problem}.", where="gossip", hint=_HINT)
