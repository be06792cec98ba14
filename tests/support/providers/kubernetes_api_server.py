"""A fake Kubernetes API server on loopback, for what the test cluster cannot show.

That is the watch cache (bookmarks, expiry, stale answers), the Metrics API, outages and many kinds of nodes. It
stores objects without validating them, runs no controllers, and ignores field selectors.
"""

import asyncio
import json
import uuid
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from typing import Any

from aiohttp import web

from iarnet.config.kubernetes import KubernetesOptions
from iarnet.providers.kubernetes.cache import WatchTiming
from iarnet.providers.kubernetes.client import KubernetesClient
from iarnet.providers.kubernetes.cluster import Cluster
from iarnet.providers.kubernetes.kinds import POD_METRICS, Kind, Object, get_kind

OWNER = "here"
NAMESPACE = "apps"
FAST_RETRIES = WatchTiming(first_retry_s=0.01, max_retry_s=0.1)


@dataclass(frozen=True)
class Request:
    """A request, with its RBAC verb. `resource` is qualified by its group, as in `pods.metrics.k8s.io`."""

    verb: str
    resource: str
    namespace: str = ""
    name: str = ""
    query: Mapping[str, str] = field(default_factory=dict)

    def selects(self, resource: str, found: Object) -> bool:
        labels = dict(pair.split("=") for pair in self.query.get("labelSelector", "").split(",") if pair)
        metadata = found["metadata"]
        return (
            resource == self.resource
            and self.namespace in ("", metadata.get("namespace"))
            and labels.items() <= metadata.get("labels", {}).items()
        )


class FakeApiServer:
    """Serves get, list, watch, apply and delete.

    Attributes:
        token: The only token that it accepts.
        client_token: The token that its clients load.
        failures: The `Status` with which it responds to a verb and resource.
        is_lagging: New changes don't reach the open watches.
        is_frozen: It accepts requests but doesn't respond.
    """

    def __init__(self) -> None:
        self.token = self.client_token = "first"
        self.requests: list[Request] = []
        self.failures: dict[tuple[str, str], Object] = {
            ("list", _qualify(POD_METRICS)): build_status(404, "NotFound")
        }
        self.is_lagging = self.is_frozen = False
        self.page_size = 500
        self.version = 1
        self._oldest_version = 0
        self._objects: dict[tuple[str, str, str], Object] = {}
        self._history: list[tuple[str, Object]] = []
        self._watches: list[tuple[Request, asyncio.Queue[Object | None]]] = []
        self._runner: web.ServerRunner | None = None
        self._port = 0

    async def start(self) -> None:
        """Listen, on the same port as before."""
        self._runner = web.ServerRunner(web.Server(self._handle, handler_cancellation=True), shutdown_timeout=0.01)
        await self._runner.setup()
        await web.TCPSite(self._runner, "127.0.0.1", self._port).start()
        self._port = self._runner.addresses[0][1]

    async def stop(self) -> None:
        """Drop all connections and refuse new ones."""
        if runner := self._runner:
            self._runner = None
            await runner.cleanup()

    def create_client(self, **options: Any) -> KubernetesClient:
        async def load_configuration() -> Any:
            from kubernetes.aio.client import Configuration

            token = {"BearerToken": f"Bearer {self.client_token}"}
            return Configuration(host=f"http://127.0.0.1:{self._port}", api_key=token)

        return KubernetesClient("fake", load_configuration, **options)

    @asynccontextmanager
    async def connect(self, timing: WatchTiming = FAST_RETRIES, **options: Any) -> AsyncIterator[Cluster]:
        """Yield a provider's view of this server, with these `KubernetesOptions`."""
        cluster = Cluster(self.create_client(), OWNER, KubernetesOptions(namespace=NAMESPACE, **options))
        cluster.cache.timing = timing
        try:
            yield cluster
        finally:
            await cluster.aclose()

    def put(self, manifest: Object) -> Object:
        """Create or replace an object."""
        key = _get_key(manifest)
        previous = self._objects.get(key)
        uid = previous["metadata"]["uid"] if previous else str(uuid.uuid4())
        self._objects[key] = self._record("MODIFIED" if previous else "ADDED", manifest, uid=uid)
        return self._objects[key]

    def remove(self, manifest: Object) -> Object:
        return self._record("DELETED", self._objects.pop(_get_key(manifest)))

    def send(self, event_type: str, content: Object) -> None:
        """Send an event to all open watches."""
        for _, queue in self._watches:
            queue.put_nowait({"type": event_type, "object": content})

    def end_watches(self) -> None:
        for _, queue in self._watches:
            queue.put_nowait(None)

    def compact(self) -> None:
        """Forget the history, so that a watch from an earlier version has expired."""
        self._oldest_version = self.version

    def forbid(self, resource: str) -> None:
        message = f'{resource} is forbidden: User "iarnet" cannot list resource "{resource}"'
        self.failures["list", resource] = build_status(403, "Forbidden", message)

    def count(self, verb: str, resource: str = "") -> int:
        return sum(each.verb == verb and resource in ("", each.resource) for each in self.requests)

    def _record(self, event_type: str, manifest: Object, **metadata: str) -> Object:
        self.version += 1
        stored = manifest | {"metadata": manifest["metadata"] | metadata | {"resourceVersion": str(self.version)}}
        resource, event = _get_key(stored)[0], {"type": event_type, "object": stored}
        self._history.append((resource, event))
        for request, queue in self._watches:
            if request.selects(resource, stored) and not self.is_lagging:
                queue.put_nowait(event)
        return stored

    async def _handle(self, http: web.BaseRequest) -> web.StreamResponse:
        request = _parse_request(http)
        self.requests.append(request)
        if self.is_frozen:
            await asyncio.Event().wait()
        if http.headers.get("Authorization") != f"Bearer {self.token}":
            return _respond(build_status(401, "Unauthorized", "Unauthorized"))
        if failure := self.failures.get((request.verb, request.resource)):
            return _respond(failure)
        if request.resource == "version":
            return web.json_response({"gitVersion": "v1.34.0"})
        if request.verb == "watch":
            return await self._watch(http, request)
        if request.verb == "list":
            return web.json_response(self._list(request))
        if request.verb in ("patch", "create"):
            return web.json_response(self.put(json.loads(await http.read())))
        if (found := self._objects.get((request.resource, request.namespace, request.name))) is None:
            return _respond(build_status(404, "NotFound"))
        return web.json_response(self.remove(found) if request.verb == "delete" else found)

    def _list(self, request: Request) -> Object:
        items = [
            {key: value for key, value in found.items() if key not in ("apiVersion", "kind")}
            for (resource, _, _), found in self._objects.items()
            if request.selects(resource, found)
        ]
        start = int(request.query.get("continue", 0))
        end = start + self.page_size
        metadata = {"resourceVersion": str(self.version), "continue": str(end) if end < len(items) else ""}
        return {"items": items[start:end], "metadata": metadata}

    async def _watch(self, http: web.BaseRequest, request: Request) -> web.StreamResponse:
        queue: asyncio.Queue[Object | None] = asyncio.Queue()
        since = int(request.query["resourceVersion"])
        if since < self._oldest_version:
            queue.put_nowait({"type": "ERROR", "object": build_status(410, "Expired", "too old resource version")})
        for resource, event in self._history:
            changed = event["object"]
            if int(changed["metadata"]["resourceVersion"]) > since and request.selects(resource, changed):
                queue.put_nowait(event)
        response, watch = web.StreamResponse(), (request, queue)
        self._watches.append(watch)
        try:
            await response.prepare(http)
            with suppress(TimeoutError, ConnectionError):
                async with asyncio.timeout(int(request.query["timeoutSeconds"])):
                    while item := await queue.get():
                        await response.write(json.dumps(item).encode() + b"\n")
        finally:
            self._watches.remove(watch)
        return response


def build_status(code: int, reason: str, message: str = "", **details: Any) -> Object:
    return {"kind": "Status", "code": code, "reason": reason, "message": message, "details": details}


def build_object(kind: Kind, name: str, *, labels: Mapping[str, str] | None = None, **fields: Any) -> Object:
    """Return an object, in `NAMESPACE` if its kind is namespaced."""
    metadata = {"name": name, "labels": dict(labels or {})} | ({"namespace": NAMESPACE} if kind.namespaced else {})
    metadata |= fields.pop("metadata", {})
    return {"apiVersion": kind.api_version, "kind": kind.name, "metadata": metadata, **fields}


def _qualify(kind: Kind) -> str:
    return f"{kind.resource}.{kind.group}".removesuffix(".")


def _get_key(manifest: Object) -> tuple[str, str, str]:
    return _qualify(get_kind(manifest)), manifest["metadata"].get("namespace", ""), manifest["metadata"]["name"]


def _respond(status: Object) -> web.Response:
    return web.json_response(status, status=status["code"], headers={"Retry-After": "0"})


def _parse_request(http: web.BaseRequest) -> Request:
    root, *parts = http.path.strip("/").split("/")
    if root == "version":
        return Request("get", "version")
    group = parts.pop(0) if root == "apis" else ""
    parts, namespace = parts[1:], ""
    if parts[0] == "namespaces" and len(parts) > 2:
        namespace, parts = parts[1], parts[2:]
    name = "/".join(parts[1:])
    verb = {"POST": "create"}.get(http.method, http.method.lower())
    if verb == "get" and not name:
        verb = "watch" if "watch" in http.query else "list"
    return Request(verb, f"{parts[0]}.{group}".removesuffix("."), namespace, name, dict(http.query))
