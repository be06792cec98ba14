"""The node's internal certificate authority (CA), for private domains such as `*.localhost`.

The CA's key and certificate are created on first use and stored as one secret. Trusting the CA means trusting anyone
who can read that secret, but only for the domains in its name constraints (RFC 5280, section 4.2.1.10).
"""

import asyncio
from collections.abc import Iterable
from datetime import timedelta
from ipaddress import ip_network

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, load_pem_private_key
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from iarnet.errors import AuthorityRefused, NotFound
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock
from iarnet.traffic.certificates.base import IssuedCertificate, PublishChallenge
from iarnet.traffic.certificates.keys import generate_private_key, private_key_to_pem
from iarnet.traffic.certificates.validation import validate_certificate

INTERNAL_CA_SECRET = "authority/own"
_CA_LIFETIME = timedelta(days=3650)
# Apple platforms reject lifetimes above 825 days, even from user-installed CAs.
_CERTIFICATE_LIFETIME = timedelta(days=90)
# Tolerates clients whose clock is slightly behind.
_BACKDATE = timedelta(hours=1)
_MAX_COMMON_NAME_LENGTH = 64


class InternalCA:
    """A `CertificateIssuer` that signs certificates with the node's own CA.

    `node` appears in the CA's subject, which users see in their trust store. `names` are the permitted domains;
    changing them creates a new CA, which must be trusted again.
    """

    def __init__(self, secrets: SecretStore, node: str, clock: Clock, names: Iterable[str]) -> None:
        self._secrets = secrets
        self._node = node
        self._clock = clock
        self._names = sorted(name.lower().strip(".") for name in names)
        self._lock = asyncio.Lock()

    async def certificate(self) -> str:
        """Return the CA certificate that clients must trust, in PEM format."""
        return _pem(_parse_ca_secret(await self._load_or_create())[1])

    async def issue(self, host: str, publish_challenge: PublishChallenge) -> IssuedCertificate:
        """Sign a 90-day certificate. No challenge is needed: anyone who may add a domain may have its certificate.

        Raises:
            AuthorityRefused: The host is outside the CA's permitted domains.
        """
        if not any(f".{host}".endswith(f".{name}") for name in self._names):
            raise AuthorityRefused(
                f"The internal CA only issues certificates for {', '.join(self._names)} and their "
                f"subdomains, not for {host}.",
                where="gateway.internal_ca_names",
                hint="Add the domain to gateway.internal_ca_names and trust the new CA, upload a "
                "certificate, or use `--acme`.",
            )
        ca_key, ca_certificate = _parse_ca_secret(await self._load_or_create())
        now = self._clock()
        key = generate_private_key()
        certificate = (
            x509.CertificateBuilder()
            .subject_name(_subject(host) if len(host) <= _MAX_COMMON_NAME_LENGTH else x509.Name([]))
            .issuer_name(ca_certificate.subject)
            .public_key(key.public_key())
            .serial_number(x509.random_serial_number())
            .not_valid_before(now - _BACKDATE)
            .not_valid_after(now + _CERTIFICATE_LIFETIME)
            .add_extension(
                x509.SubjectAlternativeName([x509.DNSName(host)]), critical=len(host) > _MAX_COMMON_NAME_LENGTH
            )
            .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
            .add_extension(_key_usage(digital_signature=True), critical=True)
            .add_extension(x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH]), critical=False)
            .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(ca_key.public_key()), critical=False)
            .sign(ca_key, SHA256())
        )
        pem = private_key_to_pem(key)
        return IssuedCertificate(validate_certificate(_pem(certificate), pem, host, now), pem)

    async def _load_or_create(self) -> str:
        """Return the CA's secret, creating a new CA if needed.

        A CA is replaced if its permitted domains changed or if it would expire before a new certificate does.
        """
        async with self._lock:
            try:
                stored = await self._secrets.get(INTERNAL_CA_SECRET)
                _, ca_certificate = _parse_ca_secret(stored)
                if (
                    ca_certificate.not_valid_after_utc > self._clock() + _CERTIFICATE_LIFETIME
                    and _permitted_domains(ca_certificate) == self._names
                ):
                    return stored
            except NotFound:
                pass
            created = self._create_ca()
            await self._secrets.put(INTERNAL_CA_SECRET, created)
            return created

    def _create_ca(self) -> str:
        key, name, now = generate_private_key(), _subject(f"IARNet authority of {self._node}"), self._clock()
        certificate = (
            x509.CertificateBuilder()
            .subject_name(name)
            .issuer_name(name)
            .public_key(key.public_key())
            .serial_number(x509.random_serial_number())
            .not_valid_before(now - _BACKDATE)
            .not_valid_after(now + _CA_LIFETIME)
            .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
            .add_extension(_key_usage(key_cert_sign=True), critical=True)
            .add_extension(_name_constraints(self._names), critical=True)
            .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
            .sign(key, SHA256())
        )
        return private_key_to_pem(key) + _pem(certificate)


def _parse_ca_secret(secret: str) -> tuple[ec.EllipticCurvePrivateKey, x509.Certificate]:
    key = load_pem_private_key(secret.encode(), password=None)
    assert isinstance(key, ec.EllipticCurvePrivateKey), "the internal CA always has an EC key"
    return key, x509.load_pem_x509_certificate(secret.encode())


def _name_constraints(names: Iterable[str]) -> x509.NameConstraints:
    return x509.NameConstraints(
        permitted_subtrees=[x509.DNSName(name) for name in names],
        # A name type without any constraint would be permitted.
        excluded_subtrees=[x509.IPAddress(ip_network(cidr)) for cidr in ("0.0.0.0/0", "::/0")],
    )


def _permitted_domains(ca_certificate: x509.Certificate) -> list[str]:
    extensions = (e.value for e in ca_certificate.extensions if isinstance(e.value, x509.NameConstraints))
    return [name.value for constraints in extensions for name in constraints.permitted_subtrees or ()]


def _pem(certificate: x509.Certificate) -> str:
    return certificate.public_bytes(Encoding.PEM).decode()


def _subject(common_name: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, common_name[:_MAX_COMMON_NAME_LENGTH])])


def _key_usage(*, digital_signature: bool = False, key_cert_sign: bool = False) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=digital_signature,
        key_cert_sign=key_cert_sign,
        crl_sign=key_cert_sign,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        encipher_only=False,
        decipher_only=False,
    )
