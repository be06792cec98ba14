"""The text of a join token: where to redeem it, how to recognize the issuer, and a secret."""

import base64
import hashlib
import re
import struct
import uuid
import zlib
from dataclasses import dataclass, field

from iarnet.errors import InvalidInput, InvalidJoinToken, ProtocolMismatch
from iarnet.network.addresses import parse_peer_address

SECRET_BYTES = 16
MAX_TOKEN_LENGTH = 512

_VERSION = 1
_TEXT = re.compile(r"iarnet([0-9]{1,3})\.([A-Za-z0-9_-]+)")
# The CA's hash, the issuer's ID and the secret. The address and a CRC-32 of everything before it follow.
_FIELDS = struct.Struct(f"32s16s{SECRET_BYTES}s")
_CHECKSUM_BYTES = 4


@dataclass(frozen=True)
class JoinToken:
    """An invitation to a network. Its expiry and number of uses are known only to the issuer."""

    authority_hash: bytes
    issuer_id: str
    address: str
    secret: bytes = field(repr=False)

    def encode(self) -> str:
        """Return the token as text that needs no quoting in a shell, YAML or a URL."""
        data = _FIELDS.pack(self.authority_hash, uuid.UUID(self.issuer_id).bytes, self.secret) + self.address.encode()
        return f"iarnet{_VERSION}.{base64.urlsafe_b64encode(data + _checksum(data)).decode().rstrip('=')}"


def parse_token(text: str) -> JoinToken:
    """Parse the result of `JoinToken.encode`. Errors never quote the text.

    Raises:
        InvalidJoinToken: The text is not a token, or is incomplete.
        ProtocolMismatch: The token has another format version.
    """
    match = _TEXT.fullmatch(text.strip()) if len(text) <= MAX_TOKEN_LENGTH else None
    if not match:
        raise _malformed_token_error()
    if int(match[1]) != _VERSION:
        raise ProtocolMismatch(
            f"The join token has format version {match[1]}, but this node reads version {_VERSION}.",
            where="join token",
            hint="Upgrade IARNet on the older of this node and the one that created the token.",
        )
    try:
        decoded = base64.urlsafe_b64decode(match[2] + "==")
        data, checksum = decoded[:-_CHECKSUM_BYTES], decoded[-_CHECKSUM_BYTES:]
        authority_hash, issuer_id, secret = _FIELDS.unpack_from(data)
        address = parse_peer_address(data[_FIELDS.size :].decode())
    except (ValueError, struct.error, InvalidInput):
        raise _malformed_token_error() from None
    if checksum != _checksum(data):
        raise _malformed_token_error()
    return JoinToken(authority_hash, str(uuid.UUID(bytes=issuer_id)), str(address), secret)


def hash_secret(secret: bytes) -> bytes:
    """Return the hash under which a secret is stored. The secret is random, so a fast hash is enough."""
    return hashlib.sha256(secret).digest()


def hash_token(text: str) -> str:
    """Return the hash by which a node remembers that it must not use a token again."""
    return hashlib.sha256(text.strip().encode(errors="replace")).hexdigest()


def derive_token_id(secret: bytes) -> str:
    """Return the short public name of a token."""
    return hash_secret(secret).hex()[:12]


def _checksum(data: bytes) -> bytes:
    return zlib.crc32(data).to_bytes(_CHECKSUM_BYTES)


def _malformed_token_error() -> InvalidJoinToken:
    return InvalidJoinToken(
        "The join token is malformed or incomplete.",
        where="join token",
        hint=f"Copy the whole token that `iarnet network tokens create` prints. It starts with `iarnet{_VERSION}.`.",
    )
