"""The certificate that a node generates for its API. Clients pin it; see decision 0281."""

from collections.abc import Iterable
from contextlib import suppress
from datetime import datetime, timedelta
from ipaddress import ip_address
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from iarnet.traffic.certificates.keys import generate_private_key, private_key_to_pem
from iarnet.traffic.gateway.tunnels.identity import write_private_file

_LIFETIME, _BACKDATE = timedelta(days=3650), timedelta(days=1)


def ensure_self_signed(cert_file: Path, key_file: Path, *, hosts: Iterable[str], now: datetime) -> None:
    """Write a certificate for the hosts and for loopback, unless the existing one is valid for all of them."""
    names = [*map(_to_general_name, dict.fromkeys((*filter(None, hosts), "localhost", "127.0.0.1", "::1")))]
    with suppress(FileNotFoundError, ValueError):
        known = x509.load_pem_x509_certificate(cert_file.read_bytes())
        covered = known.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        if key_file.exists() and {*names} <= {*covered} and now < known.not_valid_after_utc:
            return
    key, serial = generate_private_key(), x509.random_serial_number()
    subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, f"IARNet node {serial:x}"[:20])])
    certificate = (
        x509.CertificateBuilder(subject, subject, key.public_key(), serial)
        .not_valid_before(now - _BACKDATE)
        .not_valid_after(now + _LIFETIME)
        .add_extension(x509.SubjectAlternativeName(names), critical=False)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH]), critical=False)
        .sign(key, SHA256())
    )
    # In this order, an interruption never leaves a certificate with the wrong key.
    cert_file.unlink(missing_ok=True)
    write_private_file(key_file, private_key_to_pem(key).encode())
    write_private_file(cert_file, certificate.public_bytes(Encoding.PEM))


def _to_general_name(host: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ip_address(host))
    except ValueError:
        return x509.DNSName(host.lower())
