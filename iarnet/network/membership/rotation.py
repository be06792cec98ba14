"""The statement that replaces a network's CA, and the recovery key that signs it (decision 0271). No I/O.

A document is an Ed25519 signature (RFC 8032), followed by the statement as zlib-compressed JSON.
"""

import re
import zlib
from functools import cached_property

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey

from iarnet.errors import InvalidInput, PayloadTooLarge
from iarnet.models.base import Timestamp, Value
from iarnet.models.membership import KeptMember
from iarnet.network.base import MAX_MESSAGE_BYTES
from iarnet.network.membership.state import Base64

NEW_RECOVERY_KEY_HINT = "Create one with `iarnet network rotate-ca --new-recovery-key`, and follow its instructions."

_KEY_PREFIX = "iarnet-recovery."
_PURPOSE = b"iarnet CA rotation v1\0"
_SIGNATURE_BYTES = 64
_MAX_DOCUMENT_BYTES = MAX_MESSAGE_BYTES - 1024
_MAX_STATEMENT_BYTES = 8 * 1024 * 1024


class Rotation(Value):
    """A new CA, and the members that may get a certificate from it. A node needs only the latest statement.

    Attributes:
        created_at: Orders the statements. Unlike a counter, it also grows on a node that was restored from a backup.
        authority: The new CA's certificate, as DER.
        retired: The certificates of the earlier CAs, oldest first. The first identifies the network.
        issuer_id: The node that created the CA.
        issuer_address: That node's join address.
    """

    created_at: Timestamp
    authority: Base64
    retired: tuple[Base64, ...]
    members: tuple[KeptMember, ...]
    issuer_id: str
    issuer_address: str

    @cached_property
    def members_by_id(self) -> dict[str, KeptMember]:
        """The members by their IDs, which are hashes of their own keys."""
        return {member.id: member for member in self.members}


def generate_recovery_key() -> str:
    """Generate a private recovery key as text."""
    return _KEY_PREFIX + Ed25519PrivateKey.generate().private_bytes_raw().hex()


def derive_public_key(recovery_key: str) -> str:
    """Return the public half of a recovery key, in hexadecimal. Raises `InvalidInput`."""
    return _parse_recovery_key(recovery_key).public_key().public_bytes_raw().hex()


def sign_rotation(rotation: Rotation, recovery_key: str) -> bytes:
    """Return the signed document. Raises `PayloadTooLarge` if it does not fit a gossip message."""
    body = zlib.compress(rotation.model_dump_json(exclude_defaults=True).encode())
    if len(body) > _MAX_DOCUMENT_BYTES:
        hint = "Exclude the nodes that are no longer used."
        raise PayloadTooLarge(f"A rotation cannot list {len(rotation.members)} members.", where="members", hint=hint)
    return _parse_recovery_key(recovery_key).sign(_PURPOSE + body) + body


def is_authorized(document: bytes, public_key: str) -> bool:
    """Return whether the recovery key with this public half signed the document. An empty key authorizes nothing."""
    try:
        key = Ed25519PublicKey.from_public_bytes(bytes.fromhex(public_key))
        key.verify(document[:_SIGNATURE_BYTES], _PURPOSE + document[_SIGNATURE_BYTES:])
    except (InvalidSignature, ValueError):
        return False
    return True


def parse_rotation(document: bytes) -> Rotation:
    """Return the statement in a document without checking its signature. Raises `ValueError`."""
    try:
        body = zlib.decompressobj().decompress(document[_SIGNATURE_BYTES:], _MAX_STATEMENT_BYTES)
    except zlib.error as error:
        raise ValueError("the record of the CA's rotation is damaged.") from error
    return Rotation.model_validate_json(body, extra="ignore")


def _parse_recovery_key(text: str) -> Ed25519PrivateKey:
    match = re.fullmatch(re.escape(_KEY_PREFIX) + "([0-9a-f]{64})", text.strip())
    if not match:
        hint = f"Copy the whole key that `iarnet network create` printed. It starts with `{_KEY_PREFIX}`."
        raise InvalidInput("The recovery key is malformed or incomplete.", where="recovery key", hint=hint)
    return Ed25519PrivateKey.from_private_bytes(bytes.fromhex(match[1]))
