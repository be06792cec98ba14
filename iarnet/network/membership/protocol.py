"""The JSON messages of the join listener. Binary fields are base64, and certificates and public keys are DER."""

import json
from datetime import datetime
from typing import Any, Self

from pydantic import Field

from iarnet.errors import ClockSkew
from iarnet.models.base import Timestamp, Value
from iarnet.models.membership import NodeReference
from iarnet.network.compatibility import (
    PROTOCOL_RANGE,
    ProtocolRange,
)
from iarnet.network.membership.certificates import MAX_CLOCK_SKEW, PrivateKey, hash_authority, sign_data
from iarnet.network.membership.state import Base64

AUTHORITY_PATH = "/nodes/authority"
REGISTER_PATH = "/nodes/register"
RENEW_PATH = "/nodes/renew"
ROTATION_PATH = "/nodes/rotation"
AUTHORITY_KEY_CONTEXT = b"iarnet CA key"


class Versioned(Value):
    """The sender's range of protocol versions. Every version has these fields, so that a mismatch can be named."""

    min_protocol_version: int = Field(default=PROTOCOL_RANGE.oldest, ge=0, lt=2**32)
    protocol_version: int = Field(default=PROTOCOL_RANGE.newest, ge=0, lt=2**32)

    @property
    def protocol_range(self) -> ProtocolRange:
        """The versions that the sender supports."""
        return ProtocolRange(self.min_protocol_version, self.protocol_version)


class Message(Versioned):
    """A message with the sender's time."""

    time: Timestamp


class AuthorityResponse(Message):
    """The answer to `GET /nodes/authority`. The caller compares the certificate with a hash that it already has."""

    authority: Base64
    node_id: str


class SignedRequest(Message):
    """A request whose signature proves that the caller holds the key to be certified."""

    signature: Base64 = b""

    def dump_fields(self) -> dict[str, Any]:
        """Return the fields to send: the versions, and the others unless they have their defaults."""
        versions = self.model_dump(include={*Versioned.model_fields})
        return self.model_dump(mode="json", exclude_defaults=True) | versions

    def encode_signed_data(self, authority: bytes) -> bytes:
        """Return the signed bytes: the kind of request, the network, and all other fields."""
        fields = json.dumps(self.dump_fields() | {"signature": ""}, sort_keys=True)
        return f"iarnet {type(self).__name__}\0".encode() + hash_authority(authority) + fields.encode()

    def sign(self, key: PrivateKey, authority: bytes) -> Self:
        """Return the request with its signature."""
        return self.model_copy(update={"signature": sign_data(key, self.encode_signed_data(authority))})


class RegisterRequest(SignedRequest):
    """The body of `POST /nodes/register`. `secret` comes from the join token."""

    name: NodeReference
    public_key: Base64
    secret: Base64 = Field(repr=False)


class RenewRequest(SignedRequest):
    """The body of `POST /nodes/renew`. The certificate may have expired."""

    certificate: Base64


class RotationRequest(RenewRequest):
    """The body of `POST /nodes/rotation`. Its signature is not valid for a renewal."""


class RotationResponse(Value):
    """The signed document of the CA's latest rotation, or empty."""

    rotation: Base64


class CertificateResponse(Value):
    """The answer to a registration or a renewal.

    Attributes:
        sealed_keys: For an admin node that joins or has an earlier CA's certificate, the keys of all CAs, ending with
            the current one. They are encrypted to the node's key, so replaying its request reveals nothing.
        recovery_public_key: Only for a registration, like `rotation`.
    """

    node_id: str
    certificate: Base64
    sealed_keys: tuple[Base64, ...] = ()
    recovery_public_key: str = ""
    rotation: Base64 = b""
    revocations: Base64
    seed_addresses: tuple[str, ...]
    admin_addresses: dict[str, str]


def check_clocks(*, admin_time: datetime, node_time: datetime) -> None:
    """Raise `ClockSkew` if the clocks differ so much that certificates could be refused."""
    skew = node_time - admin_time
    if abs(skew) > MAX_CLOCK_SKEW:
        raise ClockSkew(
            f"Clock skew: this node's clock is {abs(skew).total_seconds():.0f} s "
            f"{'ahead of' if node_time > admin_time else 'behind'} the admin node's; at most "
            f"{MAX_CLOCK_SKEW.total_seconds():.0f} s are allowed.",
            where="system clock",
            hint="Synchronize the clocks of both machines, for example with NTP.",
        )
