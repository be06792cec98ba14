"""The transports to one engine: its Unix socket (`docker`), TCP with TLS, and SSH."""

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from urllib.parse import urlsplit

from iarnet.providers.docker_engine.connection import DockerEngineConnection, TlsFiles
from iarnet.providers.docker_engine.ssh import SshLogin, SshTunnel
from tests.support.providers.remote_engine import CertificateAuthority, Relay, mutual_tls, relay, ssh_host


@dataclass(frozen=True)
class EngineAccess:
    """Connection factories for one transport: `connect` reaches the engine, and `connect_unreachable` fails.

    `relay` is the proxy that the connections to a remote engine pass through.
    """

    connect: Callable[[], DockerEngineConnection]
    connect_unreachable: Callable[[], DockerEngineConnection]
    relay: Relay | None = None


@asynccontextmanager
async def open_engine_access(transport: str, engine: str, directory: Path) -> AsyncIterator[EngineAccess]:
    """Set up a transport. `directory` must be empty and have a short path, because it holds Unix sockets."""
    opened = {"docker": _by_socket, "tls": _by_tls, "ssh": _by_ssh}[transport]
    async with opened(engine, directory) as access:
        yield access


@asynccontextmanager
async def _by_socket(engine: str, directory: Path) -> AsyncIterator[EngineAccess]:
    yield EngineAccess(
        lambda: DockerEngineConnection(engine), lambda: DockerEngineConnection(f"unix://{directory}/none.sock")
    )


@asynccontextmanager
async def _by_tls(engine: str, directory: Path) -> AsyncIterator[EngineAccess]:
    authority, server_directory = CertificateAuthority(is_strict=False), directory / "served"
    server_directory.mkdir()
    certificate, key = authority.issue("node")
    files = TlsFiles(directory / "ca.pem", directory / "cert.pem", directory / "key.pem")
    for file, text in ((files.ca, authority.pem), (files.cert, certificate), (files.key, key)):
        file.write_text(text)
    async with relay(engine, mutual_tls(authority, server_directory)) as proxy:
        yield EngineAccess(
            lambda: DockerEngineConnection(f"tcp://127.0.0.1:{proxy.port}", tls=files),
            lambda: DockerEngineConnection("tcp://127.0.0.1:1", tls=files),
            proxy,
        )


@asynccontextmanager
async def _by_ssh(engine: str, directory: Path) -> AsyncIterator[EngineAccess]:
    async with ssh_host(engine, directory) as host, relay(f"127.0.0.1:{urlsplit(host.url).port}") as proxy:
        server, known_hosts = f"127.0.0.1:{proxy.port}", directory / "known_hosts"
        _, _, host_key = host.known_hosts.partition(" ")
        known_hosts.write_text(f"[127.0.0.1]:{proxy.port} {host_key}")
        url = urlsplit(host.url)._replace(netloc=f"{urlsplit(host.url).username}@{server}").geturl()
        login, numbers = SshLogin(directory / "user", known_hosts), count()

        def connection(url: str) -> DockerEngineConnection:
            tunnel_directory = directory / str(next(numbers))
            tunnel_directory.mkdir()
            return DockerEngineConnection(url, tunnel=SshTunnel(url, login, tunnel_directory))

        yield EngineAccess(lambda: connection(url), lambda: connection(f"{url}.missing"), proxy)
