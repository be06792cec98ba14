"""Gateways for benchmarks: a managed Envoy and, as the baseline, the same binary with a static configuration."""

import asyncio
import json
import os
import socket
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import httpx
import psutil

from iarnet.config.sections import DockerSettings
from iarnet.config.settings import Settings
from iarnet.models.instance import Instance
from iarnet.models.provider import LOCAL_PROVIDER_ID
from iarnet.models.source import GitSource
from iarnet.models.traffic import Service
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from iarnet.store.base import Store
from iarnet.store.factory import open_store
from iarnet.traffic.gateway.base import Gateway
from iarnet.traffic.gateway.envoy.process import local
from iarnet.traffic.gateway.envoy.process.paths import EnvoyPaths, prepare_envoy_paths
from tools.bench.load_generator import stop_process
from workers.adapters.local_envoy import start_local_gateway

APP = "shop"
COMPONENT = "api"
_GIT = GitSource(url="https://example.org/shop.git")
_READY_TIMEOUT_S = 20.0


@dataclass(frozen=True)
class GatewayFixture:
    """A node's gateway with one component. Its instances listen on `port`, and clients connect to `address`."""

    store: Store
    gateway: Gateway
    paths: EnvoyPaths
    port: int
    address: str

    @property
    def envoy(self) -> psutil.Process:
        return find_envoy_process(self.paths)

    def backend_spec(self, address: str) -> str:
        """Return the load generator's `name=address:port` for an instance, which is named after its address."""
        return f"{address}={address}:{self.port}"

    async def admit(self, *addresses: str, revision: int = 1) -> None:
        for address in addresses:
            await self.gateway.admit_endpoint(make_instance(address, revision))


@asynccontextmanager
async def run_gateway(directory: Path) -> AsyncIterator[GatewayFixture]:
    """Run a gateway that serves one component without instances, and remove everything on exit."""
    port, host_port = free_port(), free_port()
    async with AsyncExitStack() as stack:
        paths = prepare_envoy_paths(directory / "gateway")
        store = await stack.enter_async_context(open_store_with_app(directory))
        stack.push_async_callback(local.stop_envoy, paths)
        gateway = await start_local_gateway(stack, make_settings(directory), store, make_secret_store())
        await gateway.serve(APP, LOCAL_PROVIDER_ID, [make_service(port, host_port)])
        yield GatewayFixture(store, gateway, paths, port, f"127.0.0.1:{host_port}")


def make_secret_store() -> EncryptedSecretStore:
    return EncryptedSecretStore(MemoryCiphertextStore(), bytes(32))


def make_settings(directory: Path) -> Settings:
    return Settings(data_dir=directory, docker=DockerSettings(publish_address="127.0.0.1"))


def find_envoy_process(paths: EnvoyPaths) -> psutil.Process:
    return psutil.Process(json.loads(paths.pid_file.read_text())["pid"])


@asynccontextmanager
async def open_store_with_app(directory: Path) -> AsyncIterator[Store]:
    store = await open_store(f"sqlite:///{directory}/iarnet.db", clock)
    try:
        await store.apps.create(APP, _GIT)
        yield store
    finally:
        await store.aclose()


@asynccontextmanager
async def run_static_envoy(directory: Path, *backends: str) -> AsyncIterator[tuple[str, psutil.Process]]:
    """Run the baseline Envoy and yield its address and process. Each backend is `address:port`."""
    listen_address = f"127.0.0.1:{free_port()}"
    path = directory / "static.json"
    path.write_text(json.dumps(_static_config(listen_address, backends)))
    argv = [local.find_envoy_binary(), "--config-path", str(path), "--concurrency", str(os.cpu_count() or 1)]
    with (directory / "static.log").open("wb") as log:
        envoy_process = await asyncio.create_subprocess_exec(
            *argv, "--disable-hot-restart", "--log-level", "warn", stdout=log, stderr=log, start_new_session=True
        )
    try:
        await wait_for_http(f"http://{listen_address}/")
        yield listen_address, psutil.Process(envoy_process.pid)
    finally:
        await stop_process(envoy_process)


def make_service(port: int, host_port: int | None = None, **values: Any) -> Service:
    defaults = {"app": APP, "component": COMPONENT, "provider_id": LOCAL_PROVIDER_ID, "subnet": "127.0.0.0/8"}
    # As the hand-configured Envoy does, with which the gateway is compared.
    values = {"keep_alive": True} | values
    return Service(**defaults | {"address": "127.0.0.1", "port": port, "host_port": host_port} | values)


def make_instance(address: str, revision: int = 1) -> Instance:
    return Instance(
        name=address,
        app=APP,
        component=COMPONENT,
        provider_id=LOCAL_PROVIDER_ID,
        spec_hash="",
        state="running",
        address=address,
        revision=revision,
    )


async def wait_for_http(url: str) -> None:
    async with httpx.AsyncClient() as http, asyncio.timeout(_READY_TIMEOUT_S):
        while True:
            try:
                (await http.get(url)).raise_for_status()
                return
            except httpx.HTTPError:
                await asyncio.sleep(0.02)


def clock() -> datetime:
    return datetime.now(UTC)


def cpu_s(process: psutil.Process) -> float:
    times = process.cpu_times()
    return float(times.user + times.system)


def free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("0.0.0.0", 0))
        return int(probe.getsockname()[1])


def _static_config(listen_address: str, backends: tuple[str, ...]) -> dict[str, Any]:
    """Return a minimal static configuration, as in Envoy's quick start."""
    http = "envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager"
    router = "envoy.extensions.filters.http.router.v3.Router"
    manager = {
        "@type": f"type.googleapis.com/{http}",
        "stat_prefix": "http",
        "http_filters": [{"name": "router", "typed_config": {"@type": f"type.googleapis.com/{router}"}}],
        "route_config": {
            "virtual_hosts": [
                {"name": "all", "domains": ["*"], "routes": [{"match": {"prefix": "/"}, "route": {"cluster": "api"}}]}
            ]
        },
    }
    hosts = [{"endpoint": {"address": _socket_address(backend)}} for backend in backends]
    return {
        "static_resources": {
            "listeners": [
                {
                    "address": _socket_address(listen_address),
                    "filter_chains": [{"filters": [{"name": "http", "typed_config": manager}]}],
                }
            ],
            "clusters": [
                {
                    "name": "api",
                    "connect_timeout": "1s",
                    "load_assignment": {"cluster_name": "api", "endpoints": [{"lb_endpoints": hosts}]},
                }
            ],
        }
    }


def _socket_address(host_port: str) -> dict[str, Any]:
    address, _, port = host_port.rpartition(":")
    return {"socket_address": {"address": address, "port_value": int(port)}}
