"""A gateway's tunnel key. Other gateways recognize it by its hash, so its certificate is self-signed."""

import os
from dataclasses import dataclass, field
from datetime import UTC, datetime
from hashlib import sha256
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    PublicFormat,
    load_pem_private_key,
)

from iarnet.errors import InvalidConfig

KEY_FILE = "tunnel.pem"

_NOT_BEFORE = datetime(2000, 1, 1, tzinfo=UTC)
_NO_EXPIRY = datetime(9999, 12, 31, 23, 59, 59, tzinfo=UTC)  # RFC 5280, section 4.1.2.5


@dataclass(frozen=True)
class TunnelIdentity:
    """A key and its certificate as PEM, and the hash that `TunnelGateway.key_hash` describes."""

    key: str = field(repr=False)
    certificate: str
    key_hash: str


def load_identity(path: Path) -> TunnelIdentity:
    """Read the identity in `path`, first creating the file if it is missing.

    Raises:
        InvalidConfig: The file is damaged, or can't be read or written.
    """
    try:
        if not path.exists():
            write_private_file(path, generate_identity_pem())
        return parse_identity(path.read_bytes())
    except (OSError, ValueError) as error:
        raise InvalidConfig(
            f"The gateway's tunnel key is unusable: {error}",
            where=str(path),
            hint="Check that the directory is writable, and delete the file. A new key is then created.",
        ) from error


def parse_identity(pem: bytes) -> TunnelIdentity:
    """Parse a key and its certificate. Raises `ValueError` if they are malformed or don't match."""
    try:
        key, certificate = load_pem_private_key(pem, password=None), x509.load_pem_x509_certificate(pem)
    except TypeError as error:  # the key is encrypted
        raise ValueError(str(error)) from error
    if not isinstance(key, ec.EllipticCurvePrivateKey) or key.public_key() != certificate.public_key():
        raise ValueError("the key does not match the certificate")
    return TunnelIdentity(
        _encode_key(key).decode(),
        certificate.public_bytes(Encoding.PEM).decode(),
        hash_certificate_key(certificate.public_bytes(Encoding.DER)),
    )


def hash_certificate_key(der: bytes) -> str:
    """Return the key hash of a certificate. Raises `ValueError` if it is malformed."""
    key = x509.load_der_x509_certificate(der).public_key()
    return sha256(key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)).hexdigest()


def generate_identity_pem() -> bytes:
    """Generate a key and its self-signed certificate, as `parse_identity` reads them."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "gateway")])
    builder = x509.CertificateBuilder(
        name, name, key.public_key(), x509.random_serial_number(), _NOT_BEFORE, _NO_EXPIRY
    )
    return _encode_key(key) + builder.sign(key, hashes.SHA256()).public_bytes(Encoding.PEM)


def _encode_key(key: ec.EllipticCurvePrivateKey) -> bytes:
    return key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())


def write_private_file(path: Path, data: bytes) -> None:
    """Replace a file atomically with one that only this user can read."""
    new = path.with_name(f"{path.name}.new")
    with os.fdopen(os.open(new, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())
    new.replace(path)
