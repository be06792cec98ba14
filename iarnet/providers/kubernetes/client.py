"""Requests to a Kubernetes API server, through the official client.

Objects are plain dictionaries: the generated models cost more to build than the requests do, and drop unknown fields.
"""

import asyncio
import contextlib
import json
import math
import socket
import time
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Literal, Protocol
from urllib.parse import urlsplit

from iarnet.errors import IarnetError, NotFound, ProviderRefused, ProviderUnavailable
from iarnet.providers.kubernetes.api_errors import PermissionMissing, translate_connection_error, translate_status
from iarnet.providers.kubernetes.kinds import Kind, Object, get_kind
from iarnet.runtime.fence import confirm_leadership

if TYPE_CHECKING:
    import aiohttp
    from kubernetes.aio.client import ApiClient, Configuration

FIELD_MANAGER = "iarnet"
CONNECT_TIMEOUT_S = 5.0
REQUEST_TIMEOUT_S = 30.0
PAGE_SIZE = 500
STARTUP_GRACE_S = 10.0
"""For this long after a connection failure, a denial by RBAC is attributed to the API server's startup."""

_THROTTLED_ATTEMPTS = 4
_MAX_RETRY_AFTER_S = 5
# Well above the largest object that etcd stores by default, which is 1.5 MiB.
_MAX_EVENT_BYTES = 32 * 1024 * 1024

Query = Sequence[tuple[str, str]]
ConfigurationLoader = Callable[[], Awaitable["Configuration"]]


class ClientObserver(Protocol):
    """Receives the client's writes before they return, so that a cache can catch up with them."""

    async def observe_write(self, kind: Kind, written: Object) -> None:
        """Handle the object that a create, apply or patch returned."""

    async def observe_deletion(self, kind: Kind, namespace: str | None, name: str, uid: str) -> None:
        """Handle an accepted deletion."""

    def observe_outage(self) -> None:
        """Handle a request that got no response, or whose credentials were rejected."""


class KubernetesClient:
    """A connection to one API server, opened by the first request.

    Every request raises an `IarnetError` with Kubernetes' own reason (see `api_errors`): `ProviderUnavailable` if the
    server is unreachable or rejects the credentials, `PermissionMissing` if RBAC denies it, `InsufficientCapacity`
    for an exceeded quota, `NotFound`, `Conflict`, and `ProviderRefused` for an invalid object.

    Args:
        provider_id: Names the cluster in errors.
        load_configuration: Returns the server's address and credentials. It is called after `kubernetes.aio` has been
            imported, and again whenever the server rejects the credentials. It raises only `IarnetError`.
        timeout_s: Limit for a request that is not a stream.
    """

    def __init__(
        self, provider_id: str, load_configuration: ConfigurationLoader, *, timeout_s: float = REQUEST_TIMEOUT_S
    ) -> None:
        self.provider_id = provider_id
        self.timeout_s = timeout_s
        self.observers: list[ClientObserver] = []
        self._load_configuration = load_configuration
        self._api: ApiClient | None = None
        self._users: Counter[ApiClient] = Counter()
        self._connecting = asyncio.Lock()
        self._closing: set[asyncio.Task[None]] = set()
        self._disconnected_at = -math.inf
        self._answered_at = 0.0

    async def get(self, kind: Kind, namespace: str | None, name: str) -> Object | None:
        """Return an object from the server, or None if it doesn't exist."""
        try:
            return await self.request(
                "GET", kind.build_path(namespace, name), action=_describe("get", kind, namespace, name)
            )
        except NotFound:
            return None

    async def list(
        self, kind: Kind, namespace: str | None = None, *, labels: Mapping[str, str] | None = None, fields: str = ""
    ) -> Sequence[Object]:
        """Return the objects with all of `labels` that match the field selector; in all namespaces for None."""
        return (await self.list_with_version(kind, namespace, labels=labels, fields=fields))[0]

    async def list_with_version(
        self, kind: Kind, namespace: str | None = None, *, labels: Mapping[str, str] | None = None, fields: str = ""
    ) -> tuple[Sequence[Object], str]:
        """Return the objects as `list` does, and the resource version from which a watch continues.

        The request names no resource version, so the result is current even if the server's watch cache lags.
        """
        items: list[Object] = []
        query = [*build_selectors(labels, fields), ("limit", str(PAGE_SIZE))]
        position: Query = ()
        while True:
            page = await self.request(
                "GET",
                kind.build_path(namespace),
                query=[*query, *position],
                action=_describe("list", kind, namespace),
            )
            # The items of a list lack their kind, unlike the objects of every other response.
            items += ({"apiVersion": kind.api_version, "kind": kind.name, **item} for item in page.get("items") or ())
            metadata = page.get("metadata") or {}
            if not metadata.get("continue"):
                return items, metadata.get("resourceVersion", "")
            position = [("continue", metadata["continue"])]

    async def apply(self, manifest: Object, *, dry_run: bool = False) -> Object:
        """Create or update an object by server-side apply, and return it.

        Fields that other managers set are taken over, so first check that the object is IARNet's. With
        `metadata.uid` or `metadata.resourceVersion`, the request fails unless the existing object has them.
        """
        kind, metadata = get_kind(manifest), manifest["metadata"]
        namespace, name = metadata.get("namespace"), metadata["name"]
        query = [("fieldManager", FIELD_MANAGER), ("force", "true"), ("fieldValidation", "Strict")]
        applied = await self.request(
            "PATCH",
            kind.build_path(namespace, name),
            query=[*query, ("dryRun", "All")] if dry_run else query,
            body=manifest,
            content_type="application/apply-patch+yaml",
            action=_describe("apply", kind, namespace, name),
        )
        return applied if dry_run else await self._report_write(kind, applied)

    async def create(self, manifest: Object) -> Object:
        """Create an object and return it. Raises `AlreadyExists`."""
        kind, metadata = get_kind(manifest), manifest.get("metadata", {})
        created = await self.request(
            "POST",
            kind.build_path(metadata.get("namespace")),
            query=[("fieldManager", FIELD_MANAGER)],
            body=manifest,
            action=_describe("create", kind, metadata.get("namespace"), metadata.get("name", "")),
        )
        return await self._report_write(kind, created)

    async def patch(self, kind: Kind, namespace: str | None, name: str, changes: Object) -> Object:
        """Change some fields of an existing object by JSON merge patch (RFC 7386), and return it.

        `metadata.uid` and `metadata.resourceVersion` in `changes` are preconditions. Raises `NotFound` or `Conflict`.
        """
        patched = await self.request(
            "PATCH",
            kind.build_path(namespace, name),
            query=[("fieldManager", FIELD_MANAGER)],
            body=changes,
            content_type="application/merge-patch+json",
            action=_describe("patch", kind, namespace, name),
        )
        return await self._report_write(kind, patched)

    async def delete(
        self,
        kind: Kind,
        namespace: str | None,
        name: str,
        *,
        uid: str = "",
        resource_version: str = "",
        propagation: Literal["Background", "Foreground", "Orphan"] = "Background",
        grace_period_s: int | None = None,
    ) -> bool:
        """Start deleting an object, and return whether it existed. It remains until its finalizers have run.

        Raises:
            Conflict: The object has another `uid` or `resource_version` than the given one.
        """
        preconditions = {key: value for key, value in (("uid", uid), ("resourceVersion", resource_version)) if value}
        options: Object = {"propagationPolicy": propagation, "preconditions": preconditions}
        if grace_period_s is not None:
            options["gracePeriodSeconds"] = grace_period_s
        try:
            result = await self.request(
                "DELETE",
                kind.build_path(namespace, name),
                body=options,
                action=_describe("delete", kind, namespace, name),
            )
        except NotFound:
            existed = False
        else:
            existed = True
            # Depending on the kind, the response is the object or a Status.
            uid = (result.get("details") or result.get("metadata") or {}).get("uid", uid)
        for observer in self.observers:
            await observer.observe_deletion(kind, namespace, name, uid)
        return existed

    async def get_version(self) -> str:
        """Return the API server's version, such as `v1.34.3`."""
        return str((await self.request("GET", "/version", action="get its version")).get("gitVersion", ""))

    async def request(
        self,
        method: str,
        path: str,
        *,
        action: str,
        query: Query = (),
        body: Object | None = None,
        content_type: str = "application/json",
    ) -> Object:
        """Send a request and return its JSON response. `action` completes "Kubernetes could not ..." in errors."""
        try:
            async with self._open(method, path, action, query, body, content_type, self.timeout_s) as response:
                return self.parse_object(await response.read())
        except ProviderUnavailable as error:
            if error.__cause__:  # There was no response, as opposed to an error status.
                self._report_outage()
            raise

    @contextlib.asynccontextmanager
    async def stream(
        self,
        path: str,
        *,
        action: str,
        query: Query = (),
        timeout_s: float | None,
        max_line_bytes: int = _MAX_EVENT_BYTES,
    ) -> AsyncIterator[AsyncIterator[bytes]]:
        """Send a GET request and yield the lines of its response, without their line feeds, as they arrive.

        `timeout_s` limits the whole stream. The response must begin within the client's timeout in any case. Lines
        are truncated to `max_line_bytes`.
        """
        async with self._open("GET", path, action, query, None, "application/json", timeout_s) as response:
            if response.connection and response.connection.transport:
                _enable_keepalive(response.connection.transport.get_extra_info("socket"))
            yield _read_lines(response, max_line_bytes)

    @contextlib.asynccontextmanager
    async def open_websocket(
        self, path: str, *, action: str, query: Query, protocols: Sequence[str]
    ) -> AsyncIterator["aiohttp.ClientWebSocketResponse"]:
        """Yield a WebSocket with one of these subprotocols. Leaving the block drops the connection."""
        await confirm_leadership()
        for may_retry in (True, False):
            async with self._use_api() as api, _create_session(api) as session:
                if websocket := await self._upgrade(api, session, path, query, protocols):
                    _enable_keepalive(websocket.get_extra_info("socket"))
                    yield websocket
                    return
            # aiohttp discards the body of a refused handshake. The same request without an upgrade executes nothing,
            # and either fails with the reason or, having reloaded the credentials, only for lack of the upgrade.
            try:
                await self.request("GET", path, action=action, query=query)
            except ProviderRefused as error:
                if not may_retry or "Upgrade request required" not in error.message:
                    raise
        raise translate_status({"code": 400}, action=action, provider_id=self.provider_id)

    def parse_object(self, data: bytes) -> Object:
        """Parse a JSON object. Raises `ProviderUnavailable` for anything else, such as a proxy's login page."""
        if (parsed := _parse_json(data)) is None:
            raise ProviderUnavailable(
                "The server's response is not a Kubernetes object.",
                where=f"provider {self.provider_id}",
                hint="Check that the provider's URL is that of a Kubernetes API server.",
            )
        return parsed

    def close_in_background(self, connection: contextlib.AsyncExitStack) -> asyncio.Task[None]:
        """Start closing a connection for a caller that cannot wait. `aclose` waits for it."""
        task = asyncio.create_task(connection.aclose())
        self._closing.add(task)
        task.add_done_callback(self._closing.discard)
        return task

    async def aclose(self) -> None:
        """Close all connections."""
        await asyncio.gather(*self._closing)
        apis, self._api = {*self._users, *([self._api] if self._api else [])}, None
        for api in apis:
            await api.rest_client.close()

    async def _report_write(self, kind: Kind, written: Object) -> Object:
        for observer in self.observers:
            await observer.observe_write(kind, written)
        return written

    def _report_outage(self) -> None:
        for observer in self.observers:
            observer.observe_outage()

    @contextlib.asynccontextmanager
    async def _open(
        self,
        method: str,
        path: str,
        action: str,
        query: Query,
        body: Object | None,
        content_type: str,
        timeout_s: float | None,
    ) -> AsyncIterator["aiohttp.ClientResponse"]:
        """Yield a successful response. Retry once with reloaded credentials, and a few times if throttled."""
        has_reloaded, attempts = False, 0
        while True:
            if method != "GET":
                await confirm_leadership()
            async with self._use_api() as api:
                with self._translate_errors(api):
                    async with await self._send(api, method, path, query, body, content_type, timeout_s) as response:
                        if response.status < 300:
                            self._answered_at = time.monotonic()
                            yield response
                            return
                        status = _parse_status(response.status, await response.read())
                if response.status == 401 and not has_reloaded and self._api is api:
                    self._api = None
            attempts += 1
            if response.status == 401 and not has_reloaded:
                has_reloaded = True
            elif response.status == 429 and attempts < _THROTTLED_ATTEMPTS:
                delay = response.headers.get("Retry-After", "")
                await asyncio.sleep(min(int(delay) if delay.isdecimal() else 1, _MAX_RETRY_AFTER_S))
            else:
                if response.status == 401:
                    self._report_outage()
                raise self._translate_status(status, action)

    def _translate_status(self, status: Object, action: str) -> IarnetError:
        error = translate_status(status, action=action, provider_id=self.provider_id)
        # A restarted API server accepts requests before it has loaded the roles, and denies them all until then.
        if isinstance(error, PermissionMissing) and time.monotonic() - self._disconnected_at < STARTUP_GRACE_S:
            hint = "The API server may still be starting. IARNet reconnects automatically."
            return ProviderUnavailable(error.message, where=error.where, hint=hint)
        return error

    async def _send(
        self,
        api: "ApiClient",
        method: str,
        path: str,
        query: Query,
        body: Object | None,
        content_type: str,
        timeout_s: float | None,
    ) -> "aiohttp.ClientResponse":
        import aiohttp

        headers = {"Accept": "application/json, */*", "Content-Type": content_type}
        _, url, headers, _, _ = await api.param_serialize(
            method, path, query_params=list(query), header_params=headers, auth_settings=["BearerToken"]
        )
        timeout = aiohttp.ClientTimeout(total=timeout_s, connect=CONNECT_TIMEOUT_S)
        async with asyncio.timeout(self.timeout_s):
            result = await api.call_api(method, url, headers, body, _request_timeout=timeout)
        response: aiohttp.ClientResponse = result.response
        return response

    async def _upgrade(
        self, api: "ApiClient", session: "aiohttp.ClientSession", path: str, query: Query, protocols: Sequence[str]
    ) -> "aiohttp.ClientWebSocketResponse | None":
        """Return the WebSocket, or None if the server refuses the handshake."""
        import aiohttp

        with self._translate_errors(api), contextlib.suppress(aiohttp.WSServerHandshakeError):
            _, url, headers, _, _ = await api.param_serialize(
                "GET", path, query_params=list(query), auth_settings=["BearerToken"]
            )
            async with asyncio.timeout(self.timeout_s):
                return await session.ws_connect(
                    url,
                    headers=headers,
                    protocols=protocols,
                    proxy=api.configuration.proxy,
                    server_hostname=api.configuration.tls_server_name,
                )
        return None

    @contextlib.asynccontextmanager
    async def _use_api(self) -> AsyncIterator["ApiClient"]:
        """Yield the current API client. One that has been replaced is closed when its last stream ends."""
        api = await self._connect()
        self._users[api] += 1
        try:
            yield api
        finally:
            self._users[api] -= 1
            if not self._users[api]:
                del self._users[api]
                if api is not self._api:
                    await api.rest_client.close()

    async def _connect(self) -> "ApiClient":
        async with self._connecting:
            if self._api is None:
                create_api = await asyncio.to_thread(_import_api_client)
                configuration = await self._load_configuration()
                # Every watch and log stream holds a connection, so a bounded pool would starve other requests.
                configuration.connection_pool_maxsize = 0
                # With `trust_env`, aiohttp would send the password in the user's ~/.netrc to any registered server.
                configuration.client_session_kwargs = {"trust_env": False}
                configuration.proxy = configuration.proxy or _find_proxy(configuration.host)
                try:
                    self._api = await asyncio.to_thread(create_api, configuration)
                except OSError as error:
                    raise ProviderUnavailable(
                        f"The certificates for the Kubernetes API server could not be loaded: {error}",
                        where=f"provider {self.provider_id}",
                        hint="Check the CA certificate, client certificate and key in the provider's registration.",
                    ) from error
                self._api.user_agent = FIELD_MANAGER
            return self._api

    @contextlib.contextmanager
    def _translate_errors(self, api: "ApiClient") -> Iterator[None]:
        import aiohttp

        try:
            yield
        except (aiohttp.ClientError, OSError) as error:
            self._disconnected_at = time.monotonic()
            translated = translate_connection_error(error, host=api.configuration.host, provider_id=self.provider_id)
            # A server that accepts a request and doesn't respond is hung; that is no brief outage.
            translated.answered_at = 0.0 if isinstance(error, TimeoutError) else self._answered_at
            raise translated from error


def build_selectors(labels: Mapping[str, str] | None, fields: str) -> Query:
    """Return the query parameters that select objects by the values of labels and by a field selector."""
    selector = ",".join(f"{key}={value}" for key, value in sorted((labels or {}).items()))
    return [(key, value) for key, value in (("labelSelector", selector), ("fieldSelector", fields)) if value]


def _describe(verb: str, kind: Kind, namespace: str | None, name: str = "") -> str:
    subject = f"{kind.name} {name}" if name else kind.resource
    return f"{verb} {subject}" + (f" in namespace {namespace}" if namespace and kind.namespaced else "")


def _import_api_client() -> type["ApiClient"]:
    """Import the official client, which takes seconds."""
    from kubernetes.aio.client import ApiClient

    return ApiClient


def _find_proxy(url: str) -> str | None:
    """Return the proxy that `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY` select for a URL."""
    from urllib.request import getproxies, proxy_bypass

    parts = urlsplit(url)
    return None if proxy_bypass(parts.hostname or "") else getproxies().get(parts.scheme)


def _create_session(api: "ApiClient") -> "aiohttp.ClientSession":
    """Create a session for one WebSocket. The official one cannot close stdin or set the TLS server name."""
    import aiohttp

    return aiohttp.ClientSession(
        connector=aiohttp.TCPConnector(ssl=api.rest_client.ssl_context),
        timeout=aiohttp.ClientTimeout(connect=CONNECT_TIMEOUT_S),
    )


async def _read_lines(response: "aiohttp.ClientResponse", max_bytes: int) -> AsyncIterator[bytes]:
    pending = b""
    async for chunk in response.content.iter_any():
        *lines, pending = (pending + chunk).split(b"\n")
        pending = pending[:max_bytes]
        for line in lines:
            yield line[:max_bytes]
    if pending:
        yield pending


def _parse_json(data: bytes) -> Object | None:
    try:
        parsed = json.loads(data)
    except ValueError:
        return None
    return parsed if isinstance(parsed, dict) else None


def _parse_status(code: int, data: bytes) -> Object:
    status = _parse_json(data) or {"message": data[:200].decode(errors="replace").strip()}
    return {**status, "code": code}


def _enable_keepalive(connection: Any) -> None:
    """Detect a lost connection within 25 s. A quiet stream would otherwise look the same until its timeout."""
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for name, value in (("TCP_KEEPIDLE", 10), ("TCP_KEEPINTVL", 5), ("TCP_KEEPCNT", 3)):
        if hasattr(socket, name):
            connection.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)
