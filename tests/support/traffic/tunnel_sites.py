"""A test harness: real Envoys on hosts in network namespaces, joined by tunnels, and servers behind them.

The event loop stays in the machine's namespace. Sockets are created on a host and then handed to it.
"""

import asyncio
import socket
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from iarnet.models.traffic import Endpoint, ServedPort, Service
from iarnet.models.tunnels import AppTunnels, Participant, TunnelAddress
from iarnet.traffic.gateway.envoy.config.resources import build_xds_resources
from iarnet.traffic.gateway.envoy.process import local
from iarnet.traffic.gateway.envoy.process.admin import EnvoyAdminClient
from iarnet.traffic.gateway.envoy.process.paths import prepare_envoy_paths
from iarnet.traffic.gateway.envoy.xds.server import AdsServer
from iarnet.traffic.gateway.tunnels.identity import KEY_FILE
from iarnet.traffic.gateway.tunnels.relay_envoy import RelayEnvoy
from iarnet.traffic.gateway.tunnels.sync import TunnelHost, TunnelSync
from tests.support.node.hosts import Host, Internet, create_internet
from tests.support.traffic.gateway_harness import eventually

WITHIN_S = 20.0
INSTANCE_IP = "127.0.0.2"
"""The address of an instance on every host, as engines may well use the same subnet."""

Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter]
Handler = Callable[[asyncio.StreamReader, asyncio.StreamWriter], Awaitable[None]]


class Site:
    """A host with a gateway. `name` is both its provider ID and its node ID."""

    def __init__(self, name: str, host: Host, directory: Path, stack: AsyncExitStack) -> None:
        self.name = name
        self.host = host
        self.paths = prepare_envoy_paths(directory / name)
        self.admin = EnvoyAdminClient(self.paths.admin)
        self.revoked: set[str] = set()
        self.relayed: list[TunnelAddress] = []
        self._stack = stack
        self._apps: dict[str, App] = {}
        self._create_control_plane()

    async def start(self) -> None:
        self._stack.push_async_callback(self.admin.aclose)
        self._stack.push_async_callback(self.stop_node)
        self._stack.push_async_callback(local.stop_envoy, self.paths)
        await self.start_node()
        await self.start_envoy()

    async def start_node(self) -> None:
        self._create_control_plane()
        for app in self._apps.values():
            self.tunnels.preload_app(app.name, app.tunnels)
            self.ads.put(app.name, self._build(app))
        await self.tunnels.start()
        await self.ads.start(self.paths.ads)
        self._task = asyncio.create_task(self.tunnels.run(lambda name: self.apply(self._apps[name])))

    async def stop_node(self) -> None:
        self._task.cancel()
        await self.ads.stop()

    async def start_envoy(self) -> None:
        self.envoy = await run_on(self.host, lambda: local.start_envoy(self.paths, concurrency=2))

    async def restart_envoy(self) -> None:
        await local.stop_envoy(self.paths)
        await self.start_envoy()

    async def wait_for_port(self, port: int) -> None:
        await eventually(lambda: f":{port} " in self.host.run("ss", "-ltn", "src", "127.0.0.1"), WITHIN_S)

    def create_relay(self) -> RelayEnvoy:
        directory = self.paths.directory / "relay"
        self._stack.push_async_callback(local.stop_envoy, prepare_envoy_paths(directory))
        return RelayEnvoy(directory, self.paths.directory / KEY_FILE)

    async def participant(self) -> Participant:
        return Participant(provider_id=self.name, node_id=self.name, gateway=await self.tunnels.describe())

    async def apply(self, app: "App") -> None:
        self._apps[app.name] = app
        await self.tunnels.apply_app(app.name, app.tunnels, WITHIN_S)
        self.ads.put(app.name, self._build(app))
        await self.ads.wait_until_applied(app.name, WITHIN_S)

    def open_socket(self, kind: int = socket.SOCK_STREAM) -> socket.socket:
        with self.host.enter():
            opened = self._stack.enter_context(socket.socket(socket.AF_INET, kind))
        opened.setblocking(False)
        return opened

    async def serve(self, port: int, handler: Handler) -> asyncio.Server:
        """Start a TCP server that stands in for an instance."""

        async def handle(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            self._stack.callback(writer.close)
            with suppress(OSError, asyncio.IncompleteReadError, asyncio.CancelledError):
                await handler(reader, writer)
            writer.close()

        listening = self.open_socket()
        listening.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        listening.bind((INSTANCE_IP, port))
        server = await asyncio.start_server(handle, sock=listening)
        self._stack.callback(server.close)
        return server

    async def connect(self, port: int, ip: str = "127.0.0.1", **options: Any) -> Connection:
        client = self.open_socket()
        await asyncio.get_running_loop().sock_connect(client, (ip, port))
        reader, writer = await asyncio.open_connection(sock=client, **options)
        self._stack.callback(writer.transport.abort)
        return reader, writer

    def _create_control_plane(self) -> None:
        self.ads = AdsServer()
        host = TunnelHost(self.paths.directory, self._list_addresses, self.revoked.__contains__)
        self.tunnels = TunnelSync(self.name, self.ads, self.admin, host)

    async def _list_addresses(self, _: str, port: int) -> list[TunnelAddress]:
        return [TunnelAddress(ip=self.host.ip, port=port), *self.relayed]

    def _build(self, app: "App") -> Any:
        location = {"app": app.name, "provider_id": self.name, "address": "127.0.0.1", "subnet": "127.0.0.0/8"}
        return build_xds_resources(
            [Service(**dict(port) | location) for port in app.ports],
            app.endpoints,
            (),
            publish_address="127.0.0.1",
            health_log=self.paths.health_log,
            tunnels=self.tunnels.exclude_revoked(app.tunnels),
        )


@dataclass(frozen=True)
class App:
    """An app's traffic configuration, which is the same on all its sites."""

    name: str
    ports: Sequence[ServedPort]
    endpoints: Sequence[Endpoint]
    tunnels: AppTunnels | None


@dataclass
class Sites:
    internet: Internet
    directory: Path
    stack: AsyncExitStack
    by_name: dict[str, Site] = field(default_factory=dict)

    async def add(self, name: str, host: Host | None = None) -> Site:
        site = self.by_name[name] = Site(name, host or self.internet.add_host(), self.directory, self.stack)
        await site.start()
        return site


@asynccontextmanager
async def open_sites(directory: Path) -> AsyncIterator[Sites]:
    with create_internet() as internet:
        async with AsyncExitStack() as stack:
            yield Sites(internet, directory, stack)


async def deploy(name: str, ports: Sequence[ServedPort], sites: Sequence[Site], instances: Sequence[Site]) -> App:
    """Serve an app on `sites`, with one instance of each component on each site of `instances`."""
    endpoints = [
        Endpoint(
            app=name,
            component=component,
            instance=f"{component}-{site.name}",
            provider_id=site.name,
            revision=1,
            address=INSTANCE_IP,
        )
        for component in sorted({port.component for port in ports})
        for site in instances
    ]
    tunnels = AppTunnels(id=f"origin/{name}", participants=tuple([await site.participant() for site in sites]))
    app = App(name, ports, endpoints, tunnels)
    for site in sites:
        await site.apply(app)
    return app


async def run_on(host: Host, start: Callable[[], Awaitable[Any]]) -> Any:
    """Run a coroutine that starts a process on a host. Other tasks must not create sockets meanwhile."""
    with host.enter():
        return await start()
