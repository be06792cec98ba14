"""Node keys, node IDs, and the X.509 certificates of a network's certificate authority (CA) and its members.

`x509` is imported on demand: it is slow to import, and a node that is not a member starts without it.
"""

import hashlib
import re
import uuid
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from iarnet.errors import InvalidInput, Unauthorized
from iarnet.models.network import Member
from iarnet.network.base import PEER_SERVER_NAME

if TYPE_CHECKING:
    from cryptography import x509

PrivateKey = ec.EllipticCurvePrivateKey
PublicKey = ec.EllipticCurvePublicKey

MAX_CLOCK_SKEW = timedelta(minutes=5)
"""The largest difference between the clocks of a node and an admin node at which a certificate is issued."""

BACKDATE = 2 * MAX_CLOCK_SKEW
"""How long before its issue a certificate is valid. Two members can differ from the issuer in opposite directions."""

_AUTHORITY_LIFETIME = timedelta(days=30 * 365)
_ADMIN_UNIT = "admin"
_MEMBER_UNIT = "member"
_NODE_ID = re.compile(r"[0-9a-f]{8}-[0-9a-f]{4}-8[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}")


@dataclass(frozen=True)
class MemberCertificate:
    """The contents of a certificate that the network's CA issued."""

    member: Member
    public_key: PublicKey
    not_before: datetime

    @property
    def renews_at(self) -> datetime:
        """The middle of the certificate's lifetime, which leaves the other half for retries."""
        issued_at = self.not_before + BACKDATE
        return issued_at + (self.member.expires_at - issued_at) / 2


@dataclass(frozen=True)
class Authority:
    """A network's CA with its private key, as held by admin nodes. `certificate` is DER."""

    key: PrivateKey = field(repr=False)
    certificate: bytes

    def issue(self, public_key: PublicKey, name: str, *, admin: bool, now: datetime, lifetime: timedelta) -> bytes:
        """Sign a member's certificate, for TLS clients and servers, and return it as DER."""
        from cryptography import x509
        from cryptography.x509.oid import ExtendedKeyUsageOID

        node_id = derive_node_id(public_key)
        subject = [
            x509.NameAttribute(x509.NameOID.ORGANIZATIONAL_UNIT_NAME, _ADMIN_UNIT if admin else _MEMBER_UNIT),
            x509.NameAttribute(x509.NameOID.COMMON_NAME, name),
        ]
        names = [x509.DNSName(format_server_name(node_id)), x509.DNSName(PEER_SERVER_NAME)]
        purposes = [ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]
        return (
            _start_certificate(public_key, now, lifetime)
            .subject_name(x509.Name(subject))
            .issuer_name(x509.load_der_x509_certificate(self.certificate).subject)
            .add_extension(x509.SubjectAlternativeName(names), critical=False)
            .add_extension(_key_usage(is_authority=False), critical=True)
            .add_extension(x509.ExtendedKeyUsage(purposes), critical=False)
            .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(self.key.public_key()), critical=False)
            .sign(self.key, SHA256())
            .public_bytes(Encoding.DER)
        )


def create_authority(now: datetime) -> Authority:
    """Create the CA of a new network."""
    from cryptography import x509

    key = generate_key()
    label = f"IARNet {derive_node_id(key.public_key())[:13]}"
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, label)])
    certificate = (
        _start_certificate(key.public_key(), now, _AUTHORITY_LIFETIME)
        .subject_name(name)
        .issuer_name(name)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(_key_usage(is_authority=True), critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .sign(key, SHA256())
    )
    return Authority(key, certificate.public_bytes(Encoding.DER))


def load_authority(key: bytes, certificate: bytes) -> Authority:
    """Return the CA with this PEM key and DER certificate. Raises `ValueError` unless they belong together."""
    private_key = decode_private_key(key)
    if private_key.public_key() != read_public_key(certificate):
        raise ValueError("the key does not belong to the network's CA.")
    return Authority(private_key, certificate)


def read_member_certificate(certificate: bytes, authority: bytes | None) -> MemberCertificate:
    """Parse a member's certificate and check that `authority` signed it. Both are DER; validity is not checked.

    Without `authority`, the name and the role are unverified claims.

    Raises:
        Unauthorized: The certificate is malformed, belongs to another network, or is not a member's.
    """
    from cryptography import x509

    try:
        parsed = x509.load_der_x509_certificate(certificate)
        if authority is not None:
            parsed.verify_directly_issued_by(x509.load_der_x509_certificate(authority))
        public_key = _require_p256(parsed.public_key())
        (name,) = parsed.subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME)
        (unit,) = parsed.subject.get_attributes_for_oid(x509.NameOID.ORGANIZATIONAL_UNIT_NAME)
        check_member_name(str(name.value))
    except (
        ValueError,
        TypeError,
        InvalidInput,
        InvalidSignature,
        UnsupportedAlgorithm,
        x509.InvalidVersion,
    ) as error:
        raise Unauthorized(
            "The certificate was not issued to a member of this network.",
            where="certificate",
            hint="Compare the network IDs in `iarnet network show` on both nodes.",
        ) from error
    member = Member(
        id=derive_node_id(public_key),
        name=str(name.value),
        admin=unit.value == _ADMIN_UNIT,
        expires_at=parsed.not_valid_after_utc,
    )
    return MemberCertificate(member, public_key, parsed.not_valid_before_utc)


def generate_key() -> PrivateKey:
    """Generate an ECDSA key on the P-256 curve, which gRPC and Envoy both support."""
    return ec.generate_private_key(ec.SECP256R1())


def derive_node_id(public_key: PublicKey) -> str:
    """Return a version 8 UUID (RFC 9562) made of the SHA-256 hash of the key's SubjectPublicKeyInfo."""
    digest = bytearray(hashlib.sha256(encode_public_key(public_key)).digest()[:16])
    digest[6] = digest[6] & 0x0F | 0x80
    digest[8] = digest[8] & 0x3F | 0x80
    return str(uuid.UUID(bytes=bytes(digest)))


def is_node_id(text: str) -> bool:
    """Return whether the text has the form of a result of `derive_node_id`."""
    return _NODE_ID.fullmatch(text) is not None


def check_member_name(name: str) -> None:
    """Raise `InvalidInput` for a name that could pass for another node's ID in an access list or a command."""
    if is_node_id(name):
        hint = "Restart the node with another `node_name`."
        raise InvalidInput(f"The name {name} has the form of a node ID.", where="node_name", hint=hint)


def format_server_name(node_id: str) -> str:
    """Return the DNS name that only this node's certificate contains."""
    return f"{node_id}.node.iarnet"


def hash_authority(authority: bytes) -> bytes:
    """Return the SHA-256 hash of a CA's DER certificate. That of the first CA identifies the network."""
    return hashlib.sha256(authority).digest()


def sign_data(key: PrivateKey, data: bytes) -> bytes:
    """Return a DER-encoded ECDSA signature of the SHA-256 hash of `data`."""
    return key.sign(data, ec.ECDSA(SHA256()))


def is_signed_by(public_key: PublicKey, data: bytes, signature: bytes) -> bool:
    """Return whether `signature` is a result of `sign_data` with the matching private key."""
    try:
        public_key.verify(signature, data, ec.ECDSA(SHA256()))
    except InvalidSignature:
        return False
    return True


def read_public_key(certificate: bytes) -> PublicKey:
    """Return the key in a DER certificate. Raises `ValueError`."""
    from cryptography import x509

    return _require_p256(x509.load_der_x509_certificate(certificate).public_key())


def encode_public_key(public_key: PublicKey) -> bytes:
    """Serialize a public key as a DER SubjectPublicKeyInfo."""
    return public_key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)


def decode_public_key(data: bytes) -> PublicKey:
    """Parse the result of `encode_public_key`. Raises `ValueError`."""
    try:
        return _require_p256(serialization.load_der_public_key(data))
    except UnsupportedAlgorithm as error:
        raise ValueError("the key is not an ECDSA P-256 key") from error


def encode_private_key(key: PrivateKey) -> bytes:
    """Serialize a private key as unencrypted PKCS #8 PEM."""
    return key.private_bytes(Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())


def decode_private_key(pem: bytes) -> PrivateKey:
    """Parse the result of `encode_private_key`. Raises `ValueError`."""
    try:
        key = serialization.load_pem_private_key(pem, password=None)
    except (TypeError, UnsupportedAlgorithm) as error:
        raise ValueError("the key is encrypted or of an unsupported type") from error
    _require_p256(key.public_key())
    assert isinstance(key, PrivateKey)
    return key


def convert_to_pem(certificate: bytes) -> bytes:
    """Convert a DER certificate to PEM."""
    from cryptography import x509

    return x509.load_der_x509_certificate(certificate).public_bytes(Encoding.PEM)


def _require_p256(key: object) -> PublicKey:
    if not isinstance(key, PublicKey) or not isinstance(key.curve, ec.SECP256R1):
        raise ValueError("the key is not an ECDSA P-256 key")
    return key


def _start_certificate(public_key: PublicKey, now: datetime, lifetime: timedelta) -> "x509.CertificateBuilder":
    from cryptography import x509

    return (
        x509.CertificateBuilder()
        .public_key(public_key)
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - BACKDATE)
        .not_valid_after(now + lifetime)
    )


def _key_usage(*, is_authority: bool) -> "x509.KeyUsage":
    from cryptography import x509

    return x509.KeyUsage(
        digital_signature=True,
        key_cert_sign=is_authority,
        crl_sign=False,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        encipher_only=False,
        decipher_only=False,
    )
