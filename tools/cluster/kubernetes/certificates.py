"""The cluster's certificate authority. See https://kubernetes.io/docs/setup/best-practices/certificates/."""

import base64
import ipaddress
import json
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import NameOID

_CONTEXT = "iarnet-test"


class Authority:
    """Writes `NAME.crt` and `NAME.key` to a private directory. Its own files are named `ca`."""

    def __init__(self, directory: Path, server_url: str) -> None:
        directory.mkdir(mode=0o700)
        self.directory = directory
        self._server_url = server_url
        self._key = ec.generate_private_key(ec.SECP256R1())
        self._name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, _CONTEXT)])
        self._write("ca", self._name, self._key, ())

    def issue_certificate(self, name: str, user: str, group: str = "", hosts: Sequence[str] = ()) -> None:
        """Write a certificate that authenticates a user, and a server with the names or addresses `hosts`."""
        groups = [x509.NameAttribute(NameOID.ORGANIZATION_NAME, group)] if group else []
        subject = x509.Name([*groups, x509.NameAttribute(NameOID.COMMON_NAME, user)])
        self._write(name, subject, ec.generate_private_key(ec.SECP256R1()), hosts)

    def issue_kubeconfig(self, name: str, user: str, group: str = "", hosts: Sequence[str] = ()) -> Path:
        """Issue a certificate, and return a self-contained kubeconfig that uses it."""
        self.issue_certificate(name, user, group, hosts)
        ca, certificate, key = (
            base64.b64encode((self.directory / file).read_bytes()).decode()
            for file in ("ca.crt", f"{name}.crt", f"{name}.key")
        )
        document = {
            "apiVersion": "v1",
            "kind": "Config",
            "current-context": _CONTEXT,
            "clusters": [
                {"name": _CONTEXT, "cluster": {"server": self._server_url, "certificate-authority-data": ca}}
            ],
            "users": [{"name": name, "user": {"client-certificate-data": certificate, "client-key-data": key}}],
            "contexts": [{"name": _CONTEXT, "context": {"cluster": _CONTEXT, "user": name}}],
        }
        path = self.directory / f"{name}.kubeconfig"
        path.touch(mode=0o600)
        path.write_text(json.dumps(document))
        return path

    def _write(self, name: str, subject: x509.Name, key: ec.EllipticCurvePrivateKey, hosts: Sequence[str]) -> None:
        now, is_ca = datetime.now(UTC), key is self._key
        builder = (
            x509.CertificateBuilder(self._name, subject, key.public_key(), x509.random_serial_number())
            .not_valid_before(now - timedelta(hours=1))
            .not_valid_after(now + timedelta(days=365))
            .add_extension(x509.BasicConstraints(ca=is_ca, path_length=None), critical=True)
            # Python 3.13 and later reject certificates without the next three extensions.
            .add_extension(x509.KeyUsage(True, False, False, False, False, is_ca, False, False, False), critical=True)
            .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
            .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(self._key.public_key()), critical=False)
        )
        if hosts:
            builder = builder.add_extension(x509.SubjectAlternativeName(map(_parse_host, hosts)), critical=False)
        certificate = builder.sign(self._key, hashes.SHA256())
        (self.directory / f"{name}.crt").write_bytes(certificate.public_bytes(Encoding.PEM))
        (self.directory / f"{name}.key").write_bytes(
            key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
        )


def _parse_host(host: str) -> x509.GeneralName:
    return x509.IPAddress(ipaddress.ip_address(host)) if host[0].isdigit() else x509.DNSName(host)
