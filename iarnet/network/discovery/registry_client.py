"""A client for the JSON APIs of Consul and etcd, with bounded responses and uniform errors."""

import asyncio
import ssl
from collections.abc import AsyncGenerator, AsyncIterator, Mapping
from contextlib import asynccontextmanager
from typing import Any, TypeVar

import httpx
from pydantic import BaseModel, ValidationError

from iarnet.config.discovery import RegistryTlsSettings, format_server_url
from iarnet.errors import DiscoveryFailed
from iarnet.network.discovery.base import REQUEST_TIMEOUT_S

MAX_RESPONSE_BYTES = 16 * 1024 * 1024
"""Consul needs about 1.5 kB for each instance of a service, and cannot limit their number."""

WATCH_S = 60
"""How long a watch waits for a change. It is then started again, which also detects a dead connection."""

_Model = TypeVar("_Model", bound=BaseModel)


class RegistryClient:
    """Sends requests to one of several equivalent servers, and moves on to the next one after a failure."""

    def __init__(self, key: str, servers: tuple[str, ...], tls: RegistryTlsSettings) -> None:
        """Create a client for the servers in the configuration section `key`."""
        self.headers: dict[str, str] = {}
        self._key = key
        self._urls = [format_server_url(server) for server in servers]
        self._tls = tls

    async def request(
        self, method: str, path: str, body: Any = None, *, query: Mapping[str, str] | None = None, wait_s: float = 0
    ) -> tuple[bytes, httpx.Headers]:
        """Return the body and the headers of a response. The server may hold the request for `wait_s` seconds.

        Raises:
            DiscoveryFailed: The server is unreachable, or its response is an error or too large.
        """
        async with self._open(method, path, body, query, wait_s) as response:
            content = bytearray()
            async with asyncio.timeout(REQUEST_TIMEOUT_S):
                async for chunk in response.aiter_raw():
                    content += chunk
                    self._check_size(content)
            return bytes(content), response.headers

    async def stream_lines(self, path: str, body: Any) -> AsyncGenerator[list[bytes], None]:
        """Post a request, and yield the response's lines in batches as they arrive, for up to `WATCH_S` seconds.

        Raises:
            DiscoveryFailed: As for `request`, or the server ended the stream.
        """
        deadline = asyncio.get_running_loop().time() + WATCH_S
        async with self._open("POST", path, body, None, WATCH_S) as response:
            chunks, pending = response.aiter_raw(), b""
            while True:
                try:
                    async with asyncio.timeout_at(deadline):
                        chunk = await anext(chunks, None)
                except TimeoutError:
                    return
                if chunk is None:
                    raise self.create_error("ended the watch")
                *lines, pending = (pending + chunk).split(b"\n")
                self._check_size(pending)
                if lines:
                    yield lines

    def parse(self, model: type[_Model], content: bytes) -> _Model:
        """Parse a JSON response, or raise `DiscoveryFailed`."""
        try:
            return model.model_validate_json(content)
        except ValidationError as error:
            raise self.create_error("sent a malformed response") from error

    def create_error(self, problem: str) -> DiscoveryFailed:
        """Return an error about the current server, and use the next server from now on."""
        url = self._urls.pop(0)
        self._urls.append(url)
        hint = f"Check that the server is running, and the address and credentials in {self._key}."
        return DiscoveryFailed(f"{url} {problem}.", where=self._key, hint=hint)

    @asynccontextmanager
    async def _open(
        self, method: str, path: str, body: Any, query: Mapping[str, str] | None, wait_s: float
    ) -> AsyncIterator[httpx.Response]:
        url = self._urls[0]
        timeout = httpx.Timeout(REQUEST_TIMEOUT_S, read=REQUEST_TIMEOUT_S + wait_s)
        # Without compression, the size limit also bounds memory.
        headers = self.headers | {"Accept-Encoding": "identity"}
        try:
            async with (
                httpx.AsyncClient(verify=await self._create_context(url), timeout=timeout, trust_env=False) as client,
                client.stream(method, url + path, json=body, params=query, headers=headers) as response,
            ):
                if not response.is_success:
                    reason = (await anext(response.aiter_raw(), b""))[:200].decode(errors="replace").strip()
                    raise self.create_error(f"responded with status {response.status_code}: {reason!a}")
                yield response
        except (httpx.TimeoutException, TimeoutError) as error:
            raise self.create_error("did not respond in time") from error
        except (httpx.HTTPError, OSError) as error:
            raise self.create_error(f"is unreachable: {str(error).rstrip('.') or type(error).__name__}") from error

    async def _create_context(self, url: str) -> ssl.SSLContext:
        if not url.startswith("https:"):
            return ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # unused, but the default would load all CA certificates
        # The files are read for every request, so that renewed certificates need no restart.
        try:
            context = await asyncio.to_thread(ssl.create_default_context, cafile=self._tls.ca_file)
            if self._tls.cert_file:
                context.load_cert_chain(self._tls.cert_file, self._tls.key_file, password="")
        except OSError as error:
            raise DiscoveryFailed(
                f"Cannot load the TLS files: {error}.",
                where=f"{self._key}.tls",
                hint=f"Check that the files in {self._key}.tls are readable, unencrypted PEM files.",
            ) from error
        return context

    def _check_size(self, content: bytes | bytearray) -> None:
        if len(content) > MAX_RESPONSE_BYTES:
            raise self.create_error(f"sent a response of more than {MAX_RESPONSE_BYTES // 1024**2} MiB")
