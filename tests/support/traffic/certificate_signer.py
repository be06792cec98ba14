"""A certificate authority for tests."""

import ssl
from datetime import UTC, datetime, timedelta

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import NameOID

_DAY = timedelta(days=1)


class Signer:
    """A self-signed CA. `context()` trusts only this CA."""

    def __init__(self) -> None:
        self._key = ec.generate_private_key(ec.SECP256R1())
        self._name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "an authority for tests")])
        builder = _build_certificate(self._name, self._name, self._key.public_key(), days=3650)
        builder = builder.add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
        builder = add_strict_extensions(builder, self._key, self._key)
        self.pem = builder.sign(self._key, SHA256()).public_bytes(Encoding.PEM).decode()

    def sign(self, *hosts: str, days: int = 90, begins_in_days: int = 0) -> tuple[str, str]:
        """Return a PEM chain and its key. A negative `days` gives an expired certificate."""
        key = ec.generate_private_key(ec.SECP256R1())
        names = x509.SubjectAlternativeName([x509.DNSName(host) for host in hosts])
        builder = _build_certificate(
            x509.Name([]), self._name, key.public_key(), days=days, begins_in_days=begins_in_days
        )
        builder = add_strict_extensions(builder, key, self._key)
        chain = builder.add_extension(names, critical=True).sign(self._key, SHA256())
        pem = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
        return chain.public_bytes(Encoding.PEM).decode(), pem.decode()

    def context(self, *protocols: str) -> ssl.SSLContext:
        """Return a client context that offers `protocols` by ALPN."""
        context = ssl.create_default_context(cadata=self.pem)
        if protocols:
            context.set_alpn_protocols(list(protocols))
        return context


def add_strict_extensions(
    builder: x509.CertificateBuilder, key: ec.EllipticCurvePrivateKey, signer: ec.EllipticCurvePrivateKey
) -> x509.CertificateBuilder:
    """Add the extensions of RFC 5280 that Python 3.13 and later require. A self-signed certificate is a CA's."""
    usage = x509.KeyUsage(True, False, False, False, False, key is signer, False, False, False)
    return (
        builder.add_extension(usage, critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(signer.public_key()), critical=False)
    )


def _build_certificate(
    subject: x509.Name, issuer: x509.Name, key: ec.EllipticCurvePublicKey, *, days: int, begins_in_days: int = 0
) -> x509.CertificateBuilder:
    now = datetime.now(UTC)
    begin = now + begins_in_days * _DAY if begins_in_days else now + min(days, 0) * _DAY - _DAY
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key)
        .serial_number(x509.random_serial_number())
        .not_valid_before(begin)
        .not_valid_after(now + days * _DAY)
    )
