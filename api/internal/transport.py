"""Connections between the processes of a node. They use mutual TLS; see decision 0343."""

import asyncio
import socket
import ssl
import tempfile
from collections.abc import AsyncIterator, Iterable, Sequence
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from typing import NamedTuple

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from websockets.asyncio.client import ClientConnection, connect
from websockets.typing import Subprotocol

from iarnet.config.sections import parse_address

API_PATH, ENGINE_PATH, STATUS_PATH = "/api", "/engine", "/status"
"""The paths of the internal listener. A forwarded request's own path never selects one."""

NOT_LEADER_HEADER = "x-iarnet-not-leader"
"""Marks the response of a process that has not acted on a request, because it does not lead."""

SERVER_NAME = "iarnet-process"
CONNECT_TIMEOUT_S = 3.0

_HANDSHAKE_TIMEOUT_S = 60.0
_AUTHORITY_NAME = "IARNet processes"
# The certificates are as valid as the key from which they derive, whatever a machine's clock says.
_VALIDITY = datetime(1970, 1, 1, tzinfo=UTC), datetime(9999, 12, 31, tzinfo=UTC)
# Not `TCP_USER_TIMEOUT`, which would also end a stream whose reader is slow.
_KEEPALIVE = {"TCP_KEEPIDLE": 10, "TCP_KEEPINTVL": 5, "TCP_KEEPCNT": 3}


class InternalTls(NamedTuple):
    """The TLS contexts of a process. Each accepts only the certificates of the node's processes."""

    server: ssl.SSLContext
    client: ssl.SSLContext


def derive_internal_tls(secrets_key: bytes) -> InternalTls:
    """Issue a certificate from an authority whose key is derived from `secrets_key` with HKDF (RFC 5869)."""
    seed = HKDF(SHA256(), 32, salt=None, info=b"internal listener").derive(secrets_key)
    authority_key, key = Ed25519PrivateKey.from_private_bytes(seed), Ed25519PrivateKey.generate()
    authority = _issue(_AUTHORITY_NAME, authority_key, authority_key, x509.BasicConstraints(ca=True, path_length=0))
    certificate = _issue(SERVER_NAME, key, authority_key, x509.SubjectAlternativeName([x509.DNSName(SERVER_NAME)]))
    tls = InternalTls(ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT))
    # The `ssl` module loads a key only from a file.
    with tempfile.NamedTemporaryFile(buffering=0) as file:
        file.write(key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()) + certificate)
        for context in tls:
            context.minimum_version, context.verify_mode = ssl.TLSVersion.TLSv1_3, ssl.CERT_REQUIRED
            context.load_cert_chain(file.name)
            context.load_verify_locations(cadata=authority.decode())
    return tls


def enable_keepalive(connection: socket.socket) -> socket.socket:
    """Make an idle socket, or those that a listener accepts, notice a lost host after about 25 s. Return it."""
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for name, value in _KEEPALIVE.items():
        if hasattr(socket, name):
            connection.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)
    return connection


@asynccontextmanager
async def open_websocket(
    tls: InternalTls,
    address: str,
    path: str,
    headers: Iterable[tuple[str, str]] = (),
    subprotocols: Sequence[str] = (),
) -> AsyncIterator[ClientConnection]:
    """Open a WebSocket to the internal listener at `host:port`. If the block raises, it is not closed cleanly.

    Raises:
        OSError: The process is unreachable, or belongs to another node.
        InvalidHandshake: It has refused the request.
    """
    connection = await connect(
        f"wss://{address}{path}",
        sock=await _connect(address),
        ssl=tls.client,
        server_hostname=SERVER_NAME,
        ssl_handshake_timeout=CONNECT_TIMEOUT_S,
        additional_headers=list(headers),
        subprotocols=[Subprotocol(each) for each in subprotocols] or None,
        open_timeout=_HANDSHAKE_TIMEOUT_S,
        compression=None,
        max_size=None,
        max_queue=4,
        # The answer to a ping would wait behind the messages that a slow reader has not taken.
        ping_interval=None,
    )
    try:
        yield connection
        await connection.close()
    finally:
        connection.transport.abort()


async def _connect(address: str) -> socket.socket:
    loop = asyncio.get_running_loop()
    async with asyncio.timeout(CONNECT_TIMEOUT_S):
        family, kind, protocol, _, target = min(
            await loop.getaddrinfo(*parse_address(address), type=socket.SOCK_STREAM, proto=socket.IPPROTO_TCP)
        )
        connection = enable_keepalive(socket.socket(family, kind, protocol))
        try:
            connection.setblocking(False)
            await loop.sock_connect(connection, target)
        except BaseException:
            connection.close()
            raise
    return connection


def _issue(name: str, key: Ed25519PrivateKey, signer: Ed25519PrivateKey, extension: x509.ExtensionType) -> bytes:
    subject, issuer = (x509.Name.from_rfc4514_string(f"CN={each}") for each in (name, _AUTHORITY_NAME))
    builder = x509.CertificateBuilder().subject_name(subject).issuer_name(issuer).public_key(key.public_key())
    builder = builder.serial_number(x509.random_serial_number())
    builder = builder.not_valid_before(_VALIDITY[0]).not_valid_after(_VALIDITY[1])
    return builder.add_extension(extension, critical=True).sign(signer, None).public_bytes(Encoding.PEM)
