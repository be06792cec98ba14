"""Proxies that make the local engine look remote: behind TLS, SSH or a connection that can be cut."""

import asyncio
import getpass
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from ipaddress import ip_address
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from tests.support.providers.sshd import Sshd, make_key
from tests.support.traffic.certificate_signer import add_strict_extensions

_READ_BYTES = 1 << 16


class CertificateAuthority:
    """A certificate authority for one test. Unless `is_strict`, it omits extensions, as those of engines do."""

    def __init__(self, *, is_strict: bool = True) -> None:
        self._is_strict = is_strict
        self._key = ec.generate_private_key(ec.SECP256R1())
        self._name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "test authority")])
        self._certificate = _certificate(self._name, self._name, self._key, self._key, is_strict=is_strict)

    @property
    def pem(self) -> str:
        return self._certificate.public_bytes(Encoding.PEM).decode()

    def issue(self, name: str, address: str = "127.0.0.1") -> tuple[str, str]:
        """Return a certificate and private key for an IP address."""
        key = ec.generate_private_key(ec.SECP256R1())
        subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)])
        certificate = _certificate(subject, self._name, key, self._key, is_strict=self._is_strict, address=address)
        private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
        return certificate.public_bytes(Encoding.PEM).decode(), private.decode()


def _certificate(
    subject: x509.Name,
    issuer: x509.Name,
    key: ec.EllipticCurvePrivateKey,
    signer: ec.EllipticCurvePrivateKey,
    *,
    is_strict: bool,
    address: str = "127.0.0.1",
) -> x509.Certificate:
    now = datetime.now(UTC)
    builder = (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - timedelta(days=1))
        .not_valid_after(now + timedelta(days=1))
        .add_extension(x509.BasicConstraints(ca=key is signer, path_length=None), critical=True)
        .add_extension(x509.SubjectAlternativeName([x509.IPAddress(ip_address(address))]), critical=False)
    )
    return (add_strict_extensions(builder, key, signer) if is_strict else builder).sign(signer, hashes.SHA256())


def mutual_tls(authority: CertificateAuthority, directory: Path) -> ssl.SSLContext:
    """Return a server context that accepts only client certificates from this CA."""
    certificate, key = authority.issue("engine")
    files = {"ca.pem": authority.pem, "cert.pem": certificate, "key.pem": key}
    for name, text in files.items():
        (directory / name).write_text(text)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(directory / "cert.pem", directory / "key.pem")
    context.load_verify_locations(directory / "ca.pem")
    context.verify_mode = ssl.CERT_REQUIRED
    return context


class Relay:
    """Forwards TCP connections to the engine's socket or to `host:port`.

    `sent` counts the bytes forwarded to the engine since `start`. The relay cuts itself when they exceed `limit`.
    """

    def __init__(self, engine: str, context: ssl.SSLContext | None) -> None:
        self._engine = engine
        self._context = context
        self._server: asyncio.Server | None = None
        self._open: set[asyncio.StreamWriter] = set()
        self.port = 0
        self.sent = 0
        self.limit: int | None = None

    async def start(self) -> None:
        self.sent = 0
        self._server = await asyncio.start_server(self._forward, "127.0.0.1", self.port)
        self.port = self._server.sockets[0].getsockname()[1]

    async def cut(self) -> None:
        """Simulate a stopped engine: refuse new connections and abort the open ones."""
        if self._server is not None:
            self._server.close()
        for writer in list(self._open):
            writer.transport.abort()

    async def _forward(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        engine_reader, engine_writer = await self._dial()
        self._open |= {writer, engine_writer}
        client = _TlsEndpoint(reader, writer, self._context) if self._context else _Endpoint(reader, writer)
        engine = _Endpoint(engine_reader, engine_writer)
        await asyncio.gather(
            _copy(client, engine, engine_writer.write_eof, self._count), _copy(engine, client, client.close)
        )
        engine_writer.close()
        self._open -= {writer, engine_writer}

    async def _count(self, size: int) -> None:
        self.sent += size
        if self.limit is not None and self.sent > self.limit:
            await self.cut()

    async def _dial(self) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        if self._engine.startswith("unix://"):
            return await asyncio.open_unix_connection(self._engine.removeprefix("unix://"))
        host, port = self._engine.rsplit(":", 1)
        return await asyncio.open_connection(host, int(port))


class _Endpoint:
    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer

    async def read(self) -> bytes:
        return await self._reader.read(_READ_BYTES)

    async def write(self, data: bytes) -> None:
        self._writer.write(data)
        await self._writer.drain()

    def close(self) -> None:
        self._writer.close()


class _TlsEndpoint(_Endpoint):
    """A TLS endpoint that, like an engine and unlike asyncio, keeps writing after the client has half-closed."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, context: ssl.SSLContext) -> None:
        super().__init__(reader, writer)
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_side=True)
        self._handshake_done = asyncio.Event()

    async def read(self) -> bytes:
        try:
            while (data := self._decrypt()) is None:
                if not (encrypted := await super().read()):
                    return b""
                self._incoming.write(encrypted)
            return data
        finally:
            self._handshake_done.set()

    def _decrypt(self) -> bytes | None:
        try:
            return self._tls.read(_READ_BYTES)
        except ssl.SSLWantReadError:
            return None
        finally:
            self._writer.write(self._outgoing.read())

    async def write(self, data: bytes) -> None:
        await self._handshake_done.wait()  # a gRPC server sends data first
        self._tls.write(data)
        await super().write(self._outgoing.read())

    def close(self) -> None:
        with suppress(ssl.SSLError):
            self._tls.unwrap()
        self._writer.write(self._outgoing.read())
        super().close()


async def _ignore_size(size: int) -> None:
    return


async def _copy(
    source: _Endpoint,
    sink: _Endpoint,
    end: Callable[[], None],
    on_data: Callable[[int], Awaitable[None]] = _ignore_size,
) -> None:
    with suppress(OSError):
        while data := await source.read():
            await on_data(len(data))
            await sink.write(data)
    with suppress(OSError, RuntimeError):
        end()


@asynccontextmanager
async def relay(engine: str, context: ssl.SSLContext | None = None) -> AsyncIterator[Relay]:
    proxy = Relay(engine, context)
    await proxy.start()
    try:
        yield proxy
    finally:
        await proxy.cut()


@dataclass(frozen=True)
class SshHost:
    url: str
    key: str
    known_hosts: str


@asynccontextmanager
async def ssh_host(engine: str, directory: Path) -> AsyncIterator[SshHost]:
    """Run a private sshd on a free port that accepts one generated key."""
    with Sshd(directory) as server:
        server.allow(make_key(directory / "user"))
        url = f"ssh://{getpass.getuser()}@127.0.0.1:{server.port}{engine.removeprefix('unix://')}"
        yield SshHost(url, (directory / "user").read_text(), server.known_hosts)
