"""The HTTP client of one model server. Import it in a thread, because aiohttp loads slowly.

No error repeats anything that the server has sent, which might quote a prompt.
"""

import asyncio
import json
import os
import socket
import tempfile
from collections.abc import AsyncIterator, Mapping
from contextlib import AsyncExitStack, closing, suppress
from typing import Any, Self

import aiohttp
from aiohttp.abc import AbstractResolver, ResolveResult
from pydantic import TypeAdapter, ValidationError

from iarnet.data.resources.external import require_resource_url
from iarnet.data.resources.probes import resolve_allowed_addresses
from iarnet.errors import IarnetError, NotFound, ServiceError, ServiceTimeout, ServiceUnavailable
from iarnet.inference.servers import ModelServer
from iarnet.models.devices import ModelName
from iarnet.models.inference import MAX_SERVER_MODELS, InferenceRoute
from iarnet.providers.base import Providers
from iarnet.providers.capabilities import require_port_forwarding
from iarnet.providers.port_relay import SocketStream, relay_connection

CHECK_TIMEOUT_S = 10.0
_CONNECT_TIMEOUT_S = 5.0
# The first request may load the model.
_PROBE_TIMEOUT_S = 480.0
_IDLE_CONNECTION_S = 30.0
_CHUNKS_PER_S, _MIN_PAUSE_S, _MAX_PAUSE_S = 1000, 0.03, 0.2
_LARGE_CHUNK_BYTES = 16 << 10
# On a peer, each connection is one of 256 streams. Further requests wait for a connection.
_MAX_FORWARDED_CONNECTIONS = 64
_MAX_LIST_BYTES = 4 * 1024 * 1024
# A response has no deadline, so only TCP notices a host that has lost power: after about 25 s.
_TCP_OPTIONS = {"TCP_KEEPIDLE": 10, "TCP_KEEPINTVL": 5, "TCP_KEEPCNT": 3, "TCP_USER_TIMEOUT": 25_000}
_PROBES: dict[InferenceRoute, dict[str, Any]] = {
    "completions": {"prompt": "Hi", "max_tokens": 1},
    "chat/completions": {"messages": [{"role": "user", "content": "Hi"}], "max_tokens": 1},
    "embeddings": {"input": "Hi"},
}
_MODEL_NAME: TypeAdapter[str] = TypeAdapter(ModelName)


class EngineClient:
    """Sends requests and checks to a server, within an `async with` block. It follows no redirects.

    Attributes:
        key: The server's API key, or "".
    """

    def __init__(self, server: ModelServer, providers: Providers) -> None:
        self.key = ""
        self._server = server
        self._url = require_resource_url(server.url)
        self._providers = providers
        self._stack = AsyncExitStack()
        self._relays: set[asyncio.Task[None]] = set()
        self._relay_problem = ""
        self._open_bodies = 0

    async def __aenter__(self) -> Self:
        path = await self._start_relay() if self._server.instance else ""
        self._pooled = self._create_session(path, keepalive_timeout=_IDLE_CONNECTION_S)
        # Checks and retries neither wait for a pooled connection nor get a stale one.
        self._fresh = self._create_session(path, force_close=True)
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._stack.aclose()

    async def post(self, route: InferenceRoute, request: Mapping[str, Any]) -> aiohttp.ClientResponse:
        """Return the response once its headers have arrived. The caller closes it. Raises `ServiceUnavailable`."""
        body = json.dumps(request).encode()
        try:
            try:
                return await self._request(self._pooled, route, body)
            except (aiohttp.ClientConnectorError, aiohttp.ConnectionTimeoutError):
                raise
            except aiohttp.ClientConnectionError:  # the server may have closed an idle connection
                return await self._request(self._fresh, route, body)
        except (aiohttp.ClientError, IarnetError) as error:
            raise self._explain(error) from None

    async def read_body(self, response: aiohttp.ClientResponse) -> AsyncIterator[bytes]:
        """Yield a body as it arrives. Raises `ServiceError` if the connection is lost.

        While many responses are open, each yields several events at a time, because every write costs the same.
        """
        self._open_bodies += 1
        try:
            while chunk := await response.content.readany():
                yield chunk
                pause_s = min(self._open_bodies / _CHUNKS_PER_S, _MAX_PAUSE_S)
                if pause_s > _MIN_PAUSE_S and len(chunk) < _LARGE_CHUNK_BYTES and not response.content.is_eof():
                    await asyncio.sleep(pause_s)
        except (aiohttp.ClientError, aiohttp.http.HttpProcessingError, OSError):
            message = f"The model server {self._server.name} closed the connection during its response."
            raise ServiceError(message, where=self._server.name, hint=self._hint) from None
        finally:
            self._open_bodies -= 1

    async def list_models(self) -> list[str]:
        """Return the valid names at `/models`, sorted.

        Raises:
            ServiceUnavailable: The server cannot be reached, or is not ready.
            ServiceTimeout: It has not responded within `CHECK_TIMEOUT_S`.
            ServiceError: It refuses the key, or lists no models or more than `MAX_SERVER_MODELS`.
        """
        status, body = await self._fetch("models", None, CHECK_TIMEOUT_S)
        self._require_success(status, "the request for its models")
        if not 0 < len(names := parse_model_list(body)) <= MAX_SERVER_MODELS:
            count = f"more than {MAX_SERVER_MODELS} models" if names else "no models"
            raise ServiceError(f"The model server lists {count}.", where=self._server.name, hint=self._hint)
        return names

    async def check_key(self) -> None:
        """Check the key with an invalid request, because llama.cpp lists its models to anyone."""
        status, _ = await self._fetch("chat/completions", {"model": ""}, CHECK_TIMEOUT_S)
        if status == 401:
            self._require_success(status, "a request")

    async def probe(self, engine_model: str) -> None:
        """Ask a model for one token, or else for an embedding. Raises like `list_models`."""
        statuses = []
        for route, request in _PROBES.items():
            status, _ = await self._fetch(route, {"model": engine_model, **request}, _PROBE_TIMEOUT_S)
            if status == 200:
                return
            statuses.append(status)
        self._require_success(statuses[0], "a test request")

    @property
    def _hint(self) -> str:
        if self._server.model:
            return f"See `iarnet logs {self._server.name}`."
        return "Check that it runs, and that its URL is the prefix of its routes, such as http://HOST:8000/v1."

    async def _fetch(self, path: str, request: Mapping[str, Any] | None, timeout_s: float) -> tuple[int, bytes]:
        name, body = self._server.name, bytearray()
        try:
            async with asyncio.timeout(timeout_s):
                if not self._server.model:  # aiohttp passes no IP address to a resolver
                    await resolve_allowed_addresses(self._url, allows_local=self._server.allows_local)
                data = None if request is None else json.dumps(request).encode()
                with closing(await self._request(self._fresh, path, data)) as response:
                    while len(body) <= _MAX_LIST_BYTES and (chunk := await response.content.readany()):
                        body += chunk
                    return response.status, bytes(body)
        except (aiohttp.ClientError, aiohttp.http.HttpProcessingError, IarnetError) as error:
            raise self._explain(error) from None
        except TimeoutError:
            message = f"The model server has not responded within {timeout_s:g} s."
            raise ServiceTimeout(message, where=name, hint=self._hint) from None

    async def _request(self, session: aiohttp.ClientSession, path: str, body: bytes | None) -> aiohttp.ClientResponse:
        if session.closed:
            raise aiohttp.ClientConnectionError
        headers = {"Accept-Encoding": "identity", "Content-Type": "application/json"}
        if self.key:
            headers["Authorization"] = f"Bearer {self.key}"
        method, url = "GET" if body is None else "POST", f"{self._server.url}/{path}"
        return await session.request(method, url, data=body, headers=headers, allow_redirects=False)

    def _require_success(self, status: int, request: str) -> None:
        name = self._server.name
        if status in (401, 403):
            message = "The model server refuses the API key." if self.key else "The model server needs an API key."
            hint = self._hint if self._server.model else "Attach it with its key: `--key-file FILE`."
            raise ServiceError(message, where=name, hint=hint)
        if status != 200:
            kind = ServiceUnavailable if status == 503 else ServiceError
            raise kind(f"The model server responds to {request} with status {status}.", where=name, hint=self._hint)

    def _explain(self, error: Exception) -> ServiceUnavailable:
        if isinstance(error, IarnetError):
            reason = error.message
        elif isinstance(error, aiohttp.ClientSSLError):
            reason = "The TLS handshake failed, or its certificate is not trusted."
        elif isinstance(error, TimeoutError):
            reason = "The connection timed out."
        elif isinstance(error, OSError) and error.errno and not self._server.instance:
            reason = f"{os.strerror(error.errno)}."
        else:
            reason = self._relay_problem or "It sent no HTTP response."
        message = f"Cannot reach the model server. {reason}"
        return ServiceUnavailable(message, where=self._server.name, hint=self._hint)

    def _create_session(self, path: str, **options: Any) -> aiohttp.ClientSession:
        connector: aiohttp.BaseConnector
        if path:
            connector = aiohttp.UnixConnector(path, limit=_MAX_FORWARDED_CONNECTIONS, **options)
        else:
            resolver = _PolicyResolver(self._server)
            connector = aiohttp.TCPConnector(limit=0, resolver=resolver, socket_factory=_create_socket, **options)
        session = aiohttp.ClientSession(
            connector=connector,
            timeout=aiohttp.ClientTimeout(sock_connect=_CONNECT_TIMEOUT_S),
            cookie_jar=aiohttp.DummyCookieJar(),
            auto_decompress=False,
        )
        self._stack.push_async_callback(session.close)
        return session

    async def _start_relay(self) -> str:
        """Listen on a private Unix socket whose connections the provider forwards, and return its path."""
        path = os.path.join(self._stack.enter_context(tempfile.TemporaryDirectory(prefix="iarnet-")), "engine")
        listener = await asyncio.start_unix_server(self._accept, path, backlog=4 * _MAX_FORWARDED_CONNECTIONS)
        self._stack.push_async_callback(self._stop_relays)
        self._stack.callback(listener.close)
        return path

    def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._relays.add(task := asyncio.create_task(self._relay(_HttpClientStream(reader, writer))))
        task.add_done_callback(self._relays.discard)
        task.add_done_callback(lambda _: writer.close())

    async def _relay(self, client: SocketStream) -> None:
        server = self._server
        try:
            provider = require_port_forwarding(self._providers.get(server.provider))
        except NotFound:
            self._relay_problem = f"This process is not connected to the provider {server.provider}."
            return
        except IarnetError as error:
            self._relay_problem = error.message
            return
        try:
            async with provider.connect(server.instance, self._url.port) as stream:
                self._relay_problem = ""
                await relay_connection(client, stream)
        except (IarnetError, OSError) as error:
            self._relay_problem = error.message if isinstance(error, IarnetError) else ""

    async def _stop_relays(self) -> None:
        await asyncio.gather(*(task for task in self._relays if task.cancel()), return_exceptions=True)


def parse_model_list(body: bytes) -> list[str]:
    """Return the sorted names in a response to `GET /v1/models`, without those that are invalid or too long."""
    try:
        entries = json.loads(body)["data"]
    except (ValueError, TypeError, KeyError, RecursionError):
        return []
    names = set()
    for entry in entries if isinstance(entries, list) else ():
        with suppress(ValidationError, TypeError, KeyError):
            names.add(_MODEL_NAME.validate_python(entry["id"]))
        if len(names) > MAX_SERVER_MODELS:
            break
    return sorted(names)


class _HttpClientStream(SocketStream):
    async def receive(self) -> bytes | None:
        """End the relay when the client closes. An engine may go on generating for a half-closed connection."""
        if (data := await super().receive()) is None:
            raise ConnectionResetError
        return data


class _PolicyResolver(AbstractResolver):
    """Applies the address policy to the addresses that are dialed, against DNS rebinding."""

    def __init__(self, server: ModelServer) -> None:
        self._server = server

    async def resolve(
        self, host: str, port: int = 0, family: socket.AddressFamily = socket.AF_INET
    ) -> list[ResolveResult]:
        url = require_resource_url(self._server.url)
        return [
            ResolveResult(
                hostname=host,
                host=address,
                port=port,
                family=socket.AF_INET6 if ":" in address else socket.AF_INET,
                proto=0,
                flags=socket.AI_NUMERICHOST,
            )
            for address in await resolve_allowed_addresses(url, allows_local=self._server.allows_local)
        ]

    async def close(self) -> None:
        pass


def _create_socket(address: aiohttp.AddrInfoType) -> socket.socket:
    created = socket.socket(*address[:3])
    created.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for name, value in _TCP_OPTIONS.items():
        if hasattr(socket, name):
            created.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)
    return created
