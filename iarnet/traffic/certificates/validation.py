"""Validation of a certificate chain and private key for a domain, before Envoy or a client can reject them.

Hostnames are matched according to RFC 9525: only subject alternative names count, and `*` matches one label.
"""

from datetime import datetime
from itertools import pairwise

from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.asymmetric.types import PrivateKeyTypes, PublicKeyTypes
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat, load_pem_private_key
from cryptography.x509.oid import ExtendedKeyUsageOID

from iarnet.errors import InvalidCertificate
from iarnet.models.domains import Certificate

_MIN_RSA_BITS = 2048
_SUPPORTED_CURVES = ("secp256r1", "secp384r1", "secp521r1")
_INSECURE_HASHES = ("md5", "sha1")
_MAX_CHAIN_LENGTH = 10
_CHAIN, _KEY = "chain", "key"


def validate_certificate(chain_pem: str, key_pem: str, host: str, now: datetime) -> Certificate:
    """Validate a PEM certificate chain and private key for a host, and return the certificate record to store.

    The record contains only the certificates from `chain_pem`; any other PEM content is dropped.

    Raises:
        InvalidCertificate: A check failed. Its `where` is `chain` or `key`.
    """
    chain = _parse_chain(chain_pem)
    leaf = chain[0]
    _check_key(_parse_private_key(key_pem), chain)
    _check_names(leaf, host)
    _check_purpose(leaf)
    for certificate in chain:
        _check_validity_period(certificate, now)
    _check_order(chain)
    return Certificate(
        host=host,
        chain="".join(each.public_bytes(Encoding.PEM).decode() for each in chain),
        key=f"tls/{host}/{leaf.fingerprint(SHA256()).hex()[:16]}",
        not_before=leaf.not_valid_before_utc,
        not_after=leaf.not_valid_after_utc,
        issuer=leaf.issuer.rfc4514_string(),
    )


def _parse_chain(pem: str) -> list[x509.Certificate]:
    try:
        chain = x509.load_pem_x509_certificates(pem.encode())
    except ValueError:
        raise InvalidCertificate(
            "The chain contains no PEM certificate.",
            where=_CHAIN,
            hint="Provide the domain's certificate followed by its issuers, each starting with -----BEGIN "
            "CERTIFICATE-----.",
        ) from None
    if len(chain) > _MAX_CHAIN_LENGTH:
        raise InvalidCertificate(
            f"The chain contains {len(chain)} certificates, which looks like a CA bundle.",
            where=_CHAIN,
            hint="Provide only the domain's certificate and its issuers.",
        )
    return chain


def _parse_private_key(pem: str) -> PrivateKeyTypes:
    try:
        return load_pem_private_key(pem.encode(), password=None)
    except TypeError:
        raise InvalidCertificate(
            "The private key is encrypted.", where=_KEY, hint="Decrypt it: openssl pkey -in KEY -out PLAIN_KEY"
        ) from None
    except (ValueError, UnsupportedAlgorithm):
        raise InvalidCertificate(
            "The key contains no PEM private key.",
            where=_KEY,
            hint="A PEM private key starts with -----BEGIN PRIVATE KEY-----.",
        ) from None


def _check_key(key: PrivateKeyTypes, chain: list[x509.Certificate]) -> None:
    public_key = _public_key_der(key.public_key())
    matching = [
        index for index, certificate in enumerate(chain) if _public_key_der(certificate.public_key()) == public_key
    ]
    if not matching:
        raise InvalidCertificate(
            f"The private key does not match the certificate of {_subject(chain[0])}.",
            where=_KEY,
            hint="Provide the key that was used to request the certificate.",
        )
    if matching[0]:
        raise InvalidCertificate(
            "The certificate that matches the private key is not first in the chain.",
            where=_CHAIN,
            hint="Put the domain's certificate first, followed by its issuer.",
        )
    _check_strength(key)


def _check_strength(key: PrivateKeyTypes) -> None:
    hint = "Request a certificate for a P-256 key, or an RSA key of at least 2048 bits."
    if isinstance(key, rsa.RSAPrivateKey):
        if key.key_size < _MIN_RSA_BITS:
            raise InvalidCertificate(f"An RSA key of {key.key_size} bits is too weak.", where=_KEY, hint=hint)
    elif not isinstance(key, ec.EllipticCurvePrivateKey) or key.curve.name not in _SUPPORTED_CURVES:
        raise InvalidCertificate("Browsers don't support this key type.", where=_KEY, hint=hint)


def _check_names(leaf: x509.Certificate, host: str) -> None:
    if host.startswith("*.") and "." not in host[2:]:
        raise InvalidCertificate(
            f"Clients reject certificates for {host}: a wildcard must be followed by at least two labels.",
            where=_CHAIN,
            hint=f"Add each domain separately, or use a wildcard such as *.shop{host[1:]}.",
        )
    try:
        names = leaf.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except x509.ExtensionNotFound:
        raise InvalidCertificate(
            "The certificate has no subject alternative names (SAN), which clients require.",
            where=_CHAIN,
            hint=f"Request a certificate with the subject alternative name {host}.",
        ) from None
    dns_names = [name.lower() for name in names.get_values_for_type(x509.DNSName)]
    if not any(_covers(name, host) for name in dns_names):
        raise InvalidCertificate(
            f"The certificate is not valid for {host}. It covers {', '.join(dns_names) or 'no hostnames'}.",
            where=_CHAIN,
            hint="Provide a certificate for this domain, or add a domain that the certificate covers.",
        )


def _covers(name: str, host: str) -> bool:
    if name == host:
        return True
    return name.startswith("*.") and not host.startswith("*.") and host.partition(".")[2] == name[2:]


def _check_purpose(leaf: x509.Certificate) -> None:
    try:
        usages = leaf.extensions.get_extension_for_class(x509.ExtendedKeyUsage).value
    except x509.ExtensionNotFound:
        usages = None
    if usages is not None and ExtendedKeyUsageOID.SERVER_AUTH not in usages:
        raise InvalidCertificate(
            "The certificate is not valid for server authentication.",
            where=_CHAIN,
            hint="Request one with the extended key usage serverAuth.",
        )
    algorithm = leaf.signature_hash_algorithm
    if algorithm is not None and algorithm.name in _INSECURE_HASHES:
        raise InvalidCertificate(
            f"The certificate is signed with {algorithm.name.upper()}, which clients reject.",
            where=_CHAIN,
            hint="Request one that is signed with SHA-256.",
        )


def _check_validity_period(certificate: x509.Certificate, now: datetime) -> None:
    not_before, not_after = certificate.not_valid_before_utc, certificate.not_valid_after_utc
    if now < not_before:
        raise InvalidCertificate(
            f"The certificate of {_subject(certificate)} is not valid until {not_before:%Y-%m-%d %H:%M} UTC.",
            where=_CHAIN,
            hint="Check this machine's clock, or wait until then.",
        )
    if now >= not_after:
        raise InvalidCertificate(
            f"The certificate of {_subject(certificate)} expired on {not_after:%Y-%m-%d %H:%M} UTC.",
            where=_CHAIN,
            hint="Renew the certificate and upload the new one.",
        )


def _check_order(chain: list[x509.Certificate]) -> None:
    for certificate, issuer in pairwise(chain):
        try:
            certificate.verify_directly_issued_by(issuer)
        except (ValueError, TypeError, InvalidSignature):
            raise InvalidCertificate(
                f"The certificate of {_subject(certificate)} was not issued by the next one, {_subject(issuer)}.",
                where=_CHAIN,
                hint=f"It must be followed by the certificate of {certificate.issuer.rfc4514_string()}.",
            ) from None


def _public_key_der(key: PublicKeyTypes) -> bytes:
    return key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)


def _subject(certificate: x509.Certificate) -> str:
    """Return the certificate's subject for use in messages."""
    return certificate.subject.rfc4514_string() or "an unnamed subject"
