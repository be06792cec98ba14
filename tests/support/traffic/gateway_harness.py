"""A test harness: a gateway with a real Envoy, and backend servers on loopback addresses."""

import asyncio
import json
import re
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import httpx

from iarnet.models.instance import Instance
from iarnet.models.source import GitSource
from iarnet.models.traffic import EndpointLoad, Service
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from iarnet.store.sql import SqlStore
from iarnet.traffic.gateway.envoy.config.virtual_hosts import IngressConfig
from iarnet.traffic.gateway.envoy.domains import IngressDomainSync
from iarnet.traffic.gateway.envoy.gateway import EnvoyGateway
from iarnet.traffic.gateway.envoy.process import local
from iarnet.traffic.gateway.envoy.process.admin import EnvoyAdminClient
from iarnet.traffic.gateway.envoy.process.local import EnvoyProcess
from iarnet.traffic.gateway.envoy.process.paths import EnvoyPaths, prepare_envoy_paths
from iarnet.traffic.gateway.envoy.xds.server import AdsServer
from tests.support.ports import find_free_port
from tests.support.stores import new_store

PROVIDER = "local"
WITHIN_S = 10.0
GIT = GitSource(url="https://example.org/shop.git")
_PAUSE_S = 0.01


class Replica:
    """An HTTP server that stands in for an instance.

    `/slow` responds once `release` is set, `/fail` returns 500 while `failing` is true, and a WebSocket upgrade turns
    it into an echo server. `request_count` and `last_request` exclude health checks, whose request heads are in
    `health_checks`.
    """

    def __init__(self, name: str, address: str, port: int) -> None:
        self.name = name
        self.address = address
        self.port = port
        self.release = asyncio.Event()
        self.busy = asyncio.Event()
        self.failing = False
        self.request_count = 0
        self.connection_count = 0
        self.health_checks: list[bytes] = []
        self.last_request = b""
        self._server: asyncio.Server | None = None
        self._writers: set[asyncio.StreamWriter] = set()

    async def start(self) -> None:
        self._server = await asyncio.start_server(self._serve, self.address, self.port)

    async def stop(self) -> None:
        """Stop abruptly, like a removed container."""
        if self._server is not None:
            self._server.close()
            for writer in list(self._writers):
                writer.transport.abort()
            if not self.release.is_set():  # also end the handlers that wait for it
                self.release.set()
                self.release.clear()
            await self._server.wait_closed()
            self._server = None

    def close_connections(self) -> None:
        """Close all open connections but keep serving."""
        for writer in list(self._writers):
            writer.close()

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._writers.add(writer)
        self.connection_count += 1
        with suppress(OSError, asyncio.IncompleteReadError):
            while head := await reader.readuntil(b"\r\n\r\n"):
                if b"user-agent: iarnet" in head.lower():
                    self.health_checks.append(head)
                else:
                    self.request_count += 1
                    self.last_request = head
                if b"upgrade: websocket" in head.lower():
                    await self._upgraded(reader, writer)
                    break
                if head.startswith(b"GET /slow"):
                    self.busy.set()
                    await self.release.wait()
                body = self.name.encode()
                status = b"500 Internal Server Error" if self.failing and head.startswith(b"GET /fail") else b"200 OK"
                writer.write(b"HTTP/1.1 %s\r\ncontent-length: %d\r\n\r\n%s" % (status, len(body), body))
                await writer.drain()
        writer.close()
        self._writers.discard(writer)

    async def _upgraded(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n")
        while data := await reader.read(1000):
            writer.write(data)
            await writer.drain()


class GatewayHarness:
    def __init__(self, store: SqlStore, paths: EnvoyPaths, envoy: EnvoyProcess) -> None:
        self.store = store
        self.paths = paths
        self.envoy = envoy
        self.port = find_free_port()
        self.publish_address = "127.0.0.1"
        self.ingress = IngressConfig("127.0.0.1", find_free_port(), find_free_port(), paths.access_log)
        self.secrets = EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32)
        self.ads = AdsServer()
        self.is_local = True
        self.gateway = self._gateway()
        self._replicas: list[Replica] = []

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}"

    def access_log_entries(self) -> list[dict[str, Any]]:
        """Return the complete lines of the access log; Envoy may still be writing the last one."""
        path = self.paths.access_log
        complete = path.read_text().rpartition("\n")[0] if path.exists() else ""
        return [json.loads(line) for line in complete.splitlines()]

    async def start(self) -> None:
        await self.gateway.start(self.paths.ads)
        await self.store.apps.create("shop", GIT)

    async def stop_node(self) -> None:
        """Stop the gateway's control plane. Envoy keeps running."""
        await self.gateway.aclose()

    async def start_node(self) -> None:
        self.ads = AdsServer()
        self.gateway = self._gateway()
        await self.gateway.start(self.paths.ads)

    async def serve(self, *services: Service) -> None:
        await self.gateway.serve("shop", PROVIDER, services or [self.service()])

    async def replica(self, number: int = 0, *, admitted: bool = True) -> Replica:
        """Start the `api` instance of revision `number + 1`."""
        replica = Replica(f"iarnet-shop-api-r{number + 1}-0", f"127.0.0.{number + 2}", self.port)
        await replica.start()
        self._replicas.append(replica)
        if admitted:
            await self.gateway.admit_endpoint(instance(replica))
        return replica

    async def counter(self, name: str) -> int:
        """Return the value of an Envoy stat, or 0 if it has not been used."""
        async with httpx.AsyncClient(transport=httpx.AsyncHTTPTransport(uds=str(self.paths.admin))) as http:
            response = await http.get("http://envoy/stats", params={"filter": f"^{re.escape(name)}$"})
        return int(response.text.rpartition(":")[2] or 0)

    async def retry_count(self) -> int:
        """Return how often waiting requests have tried to connect to the retry placeholders."""
        async with httpx.AsyncClient(transport=httpx.AsyncHTTPTransport(uds=str(self.paths.admin))) as http:
            clusters = (await http.get("http://envoy/clusters", params={"format": "json"})).json()
        hosts = [host for cluster in clusters["cluster_statuses"] for host in cluster.get("host_statuses", [])]
        placeholders = [host for host in hosts if host["address"].get("socket_address", {}).get("port_value") == 0]
        counts = [
            stat for placeholder in placeholders for stat in placeholder["stats"] if stat["name"] == "cx_connect_fail"
        ]
        return sum(int(stat.get("value", 0)) for stat in counts)

    async def loads(self) -> dict[str, EndpointLoad]:
        return {load.instance: load for load in await self.gateway.endpoint_loads()}

    async def close(self) -> None:
        await self.gateway.aclose()
        await local.stop_envoy(self.paths)
        for replica in self._replicas:
            await replica.stop()
        await self.store.aclose()

    def service(self, component: str = "api", **values: Any) -> Service:
        defaults = {"app": "shop", "provider_id": PROVIDER, "address": "127.0.0.1", "subnet": "127.0.0.0/8"}
        return Service(**defaults | {"component": component, "port": self.port} | values)

    def _gateway(self) -> EnvoyGateway:
        admin = EnvoyAdminClient(self.paths.admin)
        return EnvoyGateway(
            self.store.traffic,
            PROVIDER,
            self.ads,
            admin,
            IngressDomainSync(self.store.domains, self.secrets, self.ads, self.ingress, is_local=self.is_local),
            health_log=self.paths.health_log,
            access_log=self.paths.access_log,
            publish_address=self.publish_address,
            trusted_proxies=self.ingress.trusted_proxies,
            tracing=self.ingress.tracing,
        )


@asynccontextmanager
async def run_gateway_harness(directory: Path) -> AsyncIterator[GatewayHarness]:
    paths = prepare_envoy_paths(directory / "gateway")
    envoy = await local.start_envoy(paths, concurrency=2)
    store = await new_store(directory / "iarnet.db", lambda: datetime.now(UTC))
    harness = GatewayHarness(store, paths, envoy)
    try:
        await harness.start()
        yield harness
    finally:
        await harness.close()


def instance(replica: Replica, **values: Any) -> Instance:
    revision = int(replica.name.split("-r")[-1].split("-")[0])
    defaults = {"app": "shop", "component": "api", "provider_id": PROVIDER, "spec_hash": "x", "state": "running"}
    return Instance(**defaults | {"name": replica.name, "address": replica.address, "revision": revision} | values)


class ContinuousLoad:
    """Sends requests continuously. `responses` counts successes by replica, and `failed` lists the errors."""

    def __init__(self, url: str, clients: int = 8) -> None:
        self.responses: Counter[str] = Counter()
        self.failed: list[str] = []
        self._url = url
        self.clients = clients
        self._stopped = False

    async def __aenter__(self) -> "ContinuousLoad":
        self._tasks = [asyncio.create_task(self._run()) for _ in range(self.clients)]
        return self

    async def __aexit__(self, *_: object) -> None:
        self._stopped = True
        await asyncio.gather(*self._tasks)

    async def wait_for_more(self, count: int = 200) -> None:
        """Wait until `count` more requests have completed."""
        goal = self.total + count
        await eventually(lambda: self.total >= goal)

    @property
    def total(self) -> int:
        return self.responses.total() + len(self.failed)

    async def _run(self) -> None:
        connection = HttpConnection(self._url)
        while not self._stopped:
            try:
                status, text = await connection.get()
            except (OSError, EOFError) as error:
                self.failed.append(repr(error))
            else:
                if status == 200:
                    self.responses[text] += 1
                else:
                    self.failed.append(f"{status} {text}")
            await asyncio.sleep(_PAUSE_S)
        connection.close()


class HttpConnection:
    """A minimal keep-alive HTTP client. A full library would be slower than Envoy and the backend together."""

    def __init__(self, url: str) -> None:
        parsed = httpx.URL(url)
        self._host, self._port = parsed.host, parsed.port
        self._request = b"GET %b HTTP/1.1\r\nhost: %b\r\n\r\n" % (parsed.raw_path, parsed.netloc)
        self._open: tuple[asyncio.StreamReader, asyncio.StreamWriter] | None = None

    async def get(self) -> tuple[int, str]:
        """Return the status and body. Raises `OSError` or `EOFError`."""
        keep_alive = False
        try:
            async with asyncio.timeout(WITHIN_S):
                reader, writer = self._open = self._open or await asyncio.open_connection(self._host, self._port)
                writer.write(self._request)
                head = await reader.readuntil(b"\r\n\r\n")
                length = re.search(rb"content-length: (\d+)", head)
                assert length, head
                body = await reader.readexactly(int(length[1]))
                keep_alive = b"connection: close" not in head
                return int(head.split()[1]), body.decode()
        finally:
            if not keep_alive:
                self.close()

    def close(self) -> None:
        if self._open:
            self._open[1].close()
            self._open = None


async def eventually(condition: Callable[[], bool | Awaitable[bool]], within_s: float = WITHIN_S) -> None:
    async with asyncio.timeout(within_s):
        while True:
            result = condition()
            if result if isinstance(result, bool) else await result:
                return
            await asyncio.sleep(0.01)


async def eventually_closed(port: int) -> None:
    """Wait until the port is closed. Envoy closes a listener only after acknowledging the change."""

    async def closed() -> bool:
        try:
            _, writer = await asyncio.open_connection("127.0.0.1", port)
        except OSError:
            return True
        writer.close()
        return False

    await eventually(closed)


async def http_get(url: str) -> str:
    """Send a request on a new connection. Return the body of a 200 response, else the status or the error."""
    connection = HttpConnection(url)
    try:
        status, text = await connection.get()
    except (OSError, EOFError) as error:
        return repr(error)
    connection.close()
    return text if status == 200 else str(status)
