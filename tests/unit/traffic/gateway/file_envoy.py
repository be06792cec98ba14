"""A real Envoy that reads its resources from files."""

import asyncio
import json
import os
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import httpx
from envoy.extensions.filters.network.http_connection_manager.v3.http_connection_manager_pb2 import (
    HttpConnectionManager,
)
from google.protobuf.json_format import MessageToDict

from iarnet.traffic.gateway.envoy.config.resources import (
    CLUSTER_TYPE,
    ENDPOINTS_TYPE,
    LISTENER_TYPE,
    ROUTES_TYPE,
    XdsResources,
)
from iarnet.traffic.gateway.envoy.process.local import find_envoy_binary


class FileEnvoy:
    """An Envoy that watches resource files in a directory and applies changes while it runs."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._log = directory / "log"
        self._admin = httpx.AsyncClient(
            base_url="http://envoy", transport=httpx.AsyncHTTPTransport(uds=str(directory / "admin"))
        )
        self._process: asyncio.subprocess.Process | None = None

    def put(self, resources: XdsResources) -> None:
        """Write the resources, starting with those that clusters and listeners refer to."""
        for kind in (ENDPOINTS_TYPE, ROUTES_TYPE):
            for name, resource in resources[kind].items():
                self._write(self._file(kind, name), kind, [resource])
        self._write(
            "clusters", CLUSTER_TYPE, [self._with_file_endpoints(c) for c in resources[CLUSTER_TYPE].values()]
        )
        self._write(
            "listeners", LISTENER_TYPE, [self._with_file_routes(x) for x in resources[LISTENER_TYPE].values()]
        )

    async def start(self, resources: XdsResources) -> None:
        """Start Envoy with the resources and assert that it accepts all of them."""
        self.put(resources)
        bootstrap = {
            "node": {"id": "test", "cluster": "test"},
            "admin": {"address": {"pipe": {"path": str(self._directory / "admin")}}},
            "dynamic_resources": {
                "cds_config": self._source("clusters"),
                "lds_config": self._source("listeners"),
            },
        }
        (self._directory / "envoy.json").write_text(json.dumps(bootstrap))
        with self._log.open("wb") as log:
            self._process = await asyncio.create_subprocess_exec(
                find_envoy_binary(),
                *("-c", str(self._directory / "envoy.json"), "--disable-hot-restart", "--concurrency", "2"),
                *("--log-level", "warning"),
                stdout=log,
                stderr=log,
            )
        await self.until(self._ready)
        assert self.rejected() == []

    async def stop(self) -> None:
        await self._admin.aclose()
        if self._process is not None and self._process.returncode is None:
            self._process.kill()
            await self._process.wait()

    def rejected(self) -> list[str]:
        return [line for line in self._log.read_text().splitlines() if "rejected" in line or "deprecated" in line]

    async def stat(self, name: str) -> int:
        """Return a counter's value, or 0 if it does not exist yet."""
        response = await self._admin.get("/stats", params={"filter": f"^{name}$", "format": "json"})
        return int(next((s["value"] for s in response.json()["stats"] if s.get("name") == name), 0))

    async def until(self, condition: Callable[[], Awaitable[bool]]) -> None:
        async with asyncio.timeout(20):
            while not await condition():
                assert self._process is not None
                assert self._process.returncode is None, self._log.read_text()[-2000:]
                await asyncio.sleep(0.02)

    async def _ready(self) -> bool:
        try:
            return (await self._admin.get("/ready")).status_code == 200
        except httpx.TransportError:
            return False

    def _write(self, name: str, kind: str, resources: list[Any]) -> None:
        listed = [{"@type": kind, **MessageToDict(r, preserving_proto_field_name=True)} for r in resources]
        new = self._directory / "new"
        new.write_text(json.dumps({"resources": listed}))
        os.replace(new, self._directory / f"{name}.json")

    def _file(self, kind: str, name: str) -> str:
        return f"{kind.rpartition('.')[2]}-{name.replace('/', '_')}"

    def _source(self, name: str) -> dict[str, Any]:
        return {"resource_api_version": "V3", "path_config_source": {"path": str(self._directory / f"{name}.json")}}

    def _with_file_endpoints(self, cluster: Any) -> Any:
        copy = type(cluster)()
        copy.CopyFrom(cluster)
        copy.ClearField("metadata")  # keep all stats, since tests inspect more of them
        copy.eds_cluster_config.eds_config.path_config_source.path = self._source(
            self._file(ENDPOINTS_TYPE, cluster.name)
        )["path_config_source"]["path"]
        return copy

    def _with_file_routes(self, listener: Any) -> Any:
        copy = type(listener)()
        copy.CopyFrom(listener)
        for chain in copy.filter_chains:
            for network_filter in chain.filters:
                manager = HttpConnectionManager()
                if network_filter.typed_config.Unpack(manager):
                    path = self._source(self._file(ROUTES_TYPE, listener.name))["path_config_source"]["path"]
                    manager.rds.config_source.path_config_source.path = path
                    network_filter.typed_config.Pack(manager)
        return copy
