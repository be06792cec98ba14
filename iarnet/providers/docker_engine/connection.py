"""Connections to a Docker engine over a Unix socket, TCP with TLS, SSH, or another process of the node."""

import socket
import ssl
import threading
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import SplitResult, urlsplit

import docker
import docker.tls
from docker.transport.unixconn import UnixHTTPAdapter
from requests.adapters import HTTPAdapter
from urllib3.connection import HTTPConnection

from iarnet.errors import InvalidInput, ProviderUnavailable
from iarnet.providers.docker_engine.ssh import SshTunnel

MIN_API_VERSION = "1.41"
"""The API version of Docker Engine 20.10."""

_TLS_PORT = 2376
_CONNECT_TIMEOUT_S = 10
_TIMEOUT_S = 60
_POOL_SIZE = 64
"""Pooled connections: one for each thread of a provider, plus some for streams."""

_KEEPALIVE = {"TCP_KEEPIDLE": 10, "TCP_KEEPINTVL": 5, "TCP_KEEPCNT": 4, "TCP_USER_TIMEOUT": 30_000}
KEEPALIVE_OPTIONS = [
    (socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1),
    # Not every platform has all of these options.
    *(
        (socket.IPPROTO_TCP, getattr(socket, name), value)
        for name, value in _KEEPALIVE.items()
        if hasattr(socket, name)
    ),
]
"""Socket options that detect a silent peer, such as a host that lost power, within about 30 s."""


@dataclass(frozen=True)
class TlsFiles:
    """Paths of the PEM files for mutual TLS with an engine."""

    ca: Path
    cert: Path
    key: Path

    def create_context(self) -> ssl.SSLContext:
        """Return a client context that verifies the engine's chain and host name. Raises `OSError`."""
        context = ssl.create_default_context(cafile=self.ca)
        # The default from Python 3.13 on. It rejects a CA without a key usage, which Docker's instructions produce.
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        context.load_cert_chain(self.cert, self.key)
        return context


class DockerEngineConnection:
    """A lazily opened SDK connection to an engine. All methods block and are thread-safe.

    `host_network` is false if the engine's socket is mounted into a container with a network of its own.
    `relay` is the local Unix socket that leads to the engine of a `process://` URL.

    Attributes:
        local: This process can connect to the engine's containers, and bind the ports of its host.
        host: The name at which the engine's published ports are reachable; empty if it is unknown.
    """

    def __init__(
        self,
        url: str,
        *,
        tls: TlsFiles | None = None,
        tunnel: SshTunnel | None = None,
        relay: Path | None = None,
        host_network: bool = True,
    ) -> None:
        parts = urlsplit(url)
        if not (relay or _is_engine_url(parts)):
            raise InvalidInput(
                f"{url!r} is not a valid Docker engine URL.",
                hint="Use unix:///path, tcp://host:2376 or ssh://user@host.",
            )
        self.url = url
        self.local = parts.scheme == "unix" and host_network
        self.host = parts.hostname or ("localhost" if host_network else "")
        self.port = parts.port or _TLS_PORT
        self.tunnel = tunnel
        self.tls = tls
        self._relay = relay
        self._lock = threading.Lock()
        self._client: docker.APIClient | None = None

    def client(self) -> docker.APIClient:
        """Return the SDK client, connecting first if necessary."""
        with self._lock:
            if self._client is None:
                self._client = self._connect()
            return self._client

    def socket_path(self) -> str:
        """Return the path of the local Unix socket for the engine, or an empty string for a TCP engine."""
        url = self._resolve_url()
        return urlsplit(url).path if url.startswith("unix:") else ""

    def reset(self) -> None:
        """Drop the client so that the next call reconnects. Open streams continue until they fail."""
        with self._lock:
            self._client = None

    def close(self) -> None:
        """Close the client and the SSH tunnel, if any."""
        with self._lock:
            if self._client is not None:
                self._client.close()
            self._client = None
            if self.tunnel is not None:
                self.tunnel.close()

    def _resolve_url(self) -> str:
        if self._relay:
            return f"unix://{self._relay}"
        return self.tunnel.open() if self.tunnel else self.url

    def _connect(self) -> docker.APIClient:
        url = self._resolve_url()
        return self._open(url, _read_api_version(self._open(url, MIN_API_VERSION, _CONNECT_TIMEOUT_S)), _TIMEOUT_S)

    def _open(self, url: str, version: str, timeout_s: int) -> docker.APIClient:
        client = docker.APIClient(base_url=url, version=version, timeout=timeout_s, tls=self._tls_config())
        # Proxy and CA bundle environment variables don't apply to the engine.
        client.trust_env = False
        client.mount(
            client.base_url,
            _KeepaliveAdapter(self.tls)
            if url.startswith("tcp:")
            else _PooledUnixAdapter(urlsplit(url).path, timeout_s),
        )
        return client

    def _tls_config(self) -> docker.tls.TLSConfig | bool:
        if self.tls is None:
            return False
        pair = (str(self.tls.cert), str(self.tls.key))
        return docker.tls.TLSConfig(client_cert=pair, ca_cert=str(self.tls.ca), verify=True)


class AbsentEngineConnection(DockerEngineConnection):
    """Stands in for the node's local engine while another process has it. Every use raises `ProviderUnavailable`."""

    def __init__(self, provider_id: str) -> None:
        super().__init__("unix:///absent", host_network=False)
        self._provider_id = provider_id

    def client(self) -> docker.APIClient:
        """Raise `ProviderUnavailable`."""
        raise self._build_error()

    def socket_path(self) -> str:
        """Raise `ProviderUnavailable`."""
        raise self._build_error()

    def _build_error(self) -> ProviderUnavailable:
        return ProviderUnavailable(
            "The process that has this Docker engine does not lead the node.",
            where=self._provider_id,
            hint=f"Start that process. If its machine is gone, run `iarnet providers rm {self._provider_id}`.",
        )


class _KeepaliveAdapter(HTTPAdapter):
    """Enables TCP keepalive: the event stream has no timeout and can be idle for days."""

    def __init__(self, tls: TlsFiles | None) -> None:
        self._tls = tls
        super().__init__()

    def cert_verify(self, conn: Any, url: str, verify: Any, cert: Any) -> None:
        # The context has the files. urllib3 would load them into it again while other threads are using it.
        conn.ca_certs = conn.cert_file = conn.key_file = None

    def init_poolmanager(self, *args: Any, **kwargs: Any) -> None:
        if self._tls:
            kwargs["ssl_context"] = self._tls.create_context()
        super().init_poolmanager(
            *args, **kwargs, socket_options=[*HTTPConnection.default_socket_options, *KEEPALIVE_OPTIONS]
        )


class _PooledUnixAdapter(UnixHTTPAdapter):
    """Shares one connection pool.

    The SDK has one per URL, so it connects (or opens an SSH channel) for most calls.
    """

    def __init__(self, path: str, timeout_s: int) -> None:
        super().__init__(path, timeout_s, max_pool_size=_POOL_SIZE)

    def get_connection(self, url: str | bytes, proxies: Any = None) -> Any:
        return super().get_connection("", proxies)


def _read_api_version(client: docker.APIClient) -> str:
    """Negotiate as Docker's CLI does. To answer `GET /version`, the engine runs several programs."""
    headers = client.get(f"{client.base_url}/_ping", timeout=client.timeout).headers
    return str(headers.get("Api-Version") or client.version(api_version=False)["ApiVersion"])


def _is_engine_url(parts: SplitResult) -> bool:
    if parts.scheme == "unix":
        return not parts.netloc and parts.path.startswith("/")
    # ssh would parse a host that starts with a dash as an option.
    return parts.scheme in ("tcp", "ssh") and bool(parts.hostname) and not str(parts.hostname).startswith("-")
