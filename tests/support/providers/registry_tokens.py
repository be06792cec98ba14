"""A token service for `docker-registry`, with which accounts can have different permissions.

Protocol: https://distribution.github.io/distribution/spec/auth/jwt/
"""

import json
import secrets
import threading
import time
from base64 import b64encode, urlsafe_b64encode
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import padding, rsa
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding

_NAME = "test"


@contextmanager
def run_token_service(
    directory: Path, host: str, accounts: Mapping[tuple[str, str], Sequence[str]]
) -> Iterator[dict[str, str]]:
    """Yield a registry's `auth.token` settings. `accounts` has the allowed actions by username and password."""
    key, now = rsa.generate_private_key(65537, 2048), datetime.now(UTC)
    name = x509.Name.from_rfc4514_string(f"CN={_NAME}")
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, now - timedelta(1), now + timedelta(1))
    certificate = builder.add_extension(x509.BasicConstraints(True, None), critical=True).sign(key, SHA256())
    (bundle := directory / "tokens.crt").write_bytes(certificate.public_bytes(Encoding.PEM))
    header = {"typ": "JWT", "alg": "RS256", "x5c": [b64encode(certificate.public_bytes(Encoding.DER)).decode()]}
    allowed = {f"Basic {b64encode(':'.join(login).encode()).decode()}": each for login, each in accounts.items()}

    def issue_token(scopes: Sequence[str], actions: Sequence[str]) -> str:
        access = [
            {"type": kind, "name": resource, "actions": [each for each in wanted.split(",") if each in actions]}
            for kind, resource, wanted in (scope.split(":") for scope in scopes)
        ]
        times = {"nbf": int(time.time()) - 60, "exp": int(time.time()) + 3600}
        claims = {"iss": _NAME, "aud": _NAME, "jti": secrets.token_hex(8), "access": access, **times}
        signed = b".".join(_encode(json.dumps(part).encode()) for part in (header, claims))
        return (signed + b"." + _encode(key.sign(signed, padding.PKCS1v15(), SHA256()))).decode()

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            if (actions := allowed.get(self.headers.get("Authorization", ""))) is None:
                self.send_error(401)
                return
            scopes = " ".join(parse_qs(urlsplit(self.path).query).get("scope", ())).split()
            self.send_response(200)
            self.end_headers()
            self.wfile.write(json.dumps({"token": issue_token(scopes, actions)}).encode())

        def do_POST(self) -> None:
            """Decline OAuth, which containerd tries first."""
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            self.send_error(404)

    with ThreadingHTTPServer((host, 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        realm = f"http://{host}:{server.server_port}/token"
        try:
            yield {"realm": realm, "service": _NAME, "issuer": _NAME, "rootcertbundle": str(bundle)}
        finally:
            server.shutdown()


def _encode(data: bytes) -> bytes:
    return urlsafe_b64encode(data).rstrip(b"=")
