"""An in-process node with the `memory` provider, so that benchmarks measure only IARNet's own overhead."""

import json
import time
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import httpx
import psutil
from temporalio.client import Client

from iarnet.config.sections import DockerSettings, GatewaySettings, GitSettings, LoggingSettings, TemporalSettings
from iarnet.config.settings import Settings
from iarnet.config.tasks import ProcessTaskSettings, TaskSettings, VmTaskSettings
from iarnet.providers.memory.provider import MemoryProvider
from tools.bench.gateway_fixture import cpu_s
from workers.node import run_node
from workers.temporal.client import load_tls_config
from workers.temporal.embedded_server import PROXIED_ADDRESS, open_temporal_sockets

NODE = "bench"
_REQUEST_TIMEOUT_S = 300.0
_EMBEDDED_TEMPORAL = TemporalSettings(port=0, ui_port=0)


@dataclass
class ProviderCallLog:
    """Records the times of `ensure_image` calls, which are the first provider calls of a deployment."""

    times: list[float] = field(default_factory=list)

    async def record(self, operation: str, name: str) -> None:
        if operation == "ensure_image":
            self.times.append(time.monotonic())


@dataclass(frozen=True)
class InProcessNode:
    http: httpx.AsyncClient
    client: Client
    calls: ProviderCallLog
    temporal: psutil.Process | None

    async def wait_for_run(self, response: httpx.Response) -> dict[str, Any]:
        """Wait for an accepted run to finish, assert that it succeeded, and return its progress."""
        assert response.status_code == 202, response.text
        async with self.http.stream("GET", f"{response.json()['follow']}/events") as events:
            event = ""
            async for line in events.aiter_lines():
                key, _, value = line.partition(": ")
                if key == "data" and event == "done":
                    progress: dict[str, Any] = json.loads(value)["progress"]
                    assert progress["status"] == "succeeded", progress
                    return progress
                event = value if key == "event" else event
        raise AssertionError(f"event stream ended early: {response.json()}")

    async def import_app(self, app: str, url: str) -> None:
        await self.wait_for_run(await self.http.post("/api/v1/apps", json={"url": url, "name": app}))

    async def time_deployment(self, app: str) -> float:
        """Deploy and then stop the app. Return the seconds from the request until the deployment finished."""
        started_at = time.monotonic()
        response = await self.http.post(f"/api/v1/apps/{app}/deploy", json={"fetch": False})
        await self.wait_for_run(response)
        seconds = time.monotonic() - started_at
        await self.wait_for_run(await self.http.post(f"/api/v1/apps/{app}/stop", json={}))
        return seconds

    async def history(self, app: str) -> tuple[int, int]:
        """Return the history length and size in bytes of the app's latest listed deployment.

        Listing lags slightly.
        """
        query = f'WorkflowId = "change.{app}" AND WorkflowType = "DeployApp" AND ExecutionStatus = "Completed"'
        last = await anext(self.client.list_workflows(query, limit=1))
        return last.history_length, last.raw_info.history_size_bytes

    def cpu_s(self) -> tuple[float, float]:
        """Return the CPU seconds of this process, including the client, and of the embedded Temporal server."""
        return cpu_s(psutil.Process()), cpu_s(self.temporal) if self.temporal else 0.0


@asynccontextmanager
async def run_in_process_node(
    directory: Path, temporal: TemporalSettings = _EMBEDDED_TEMPORAL, **overrides: Any
) -> AsyncIterator[InProcessNode]:
    """Run a node with an embedded Temporal server and its own store, unless the arguments configure others."""
    calls = ProviderCallLog()
    settings = Settings(
        data_dir=directory / "data",
        node_name=NODE,
        mode="standalone",
        listen_addr="127.0.0.1:0",
        peer_listen_addr="none",
        temporal=temporal,
        docker=DockerSettings(host="none"),
        gateway=GatewaySettings(enabled=False),
        tasks=TaskSettings(process=ProcessTaskSettings(enabled=False), vm=VmTaskSettings(enabled=False)),
        git=GitSettings(allow_file=True),
        logging=LoggingSettings(output=str(directory / "node.log")),
        **overrides,
    )
    provider = MemoryProvider("memory", home=NODE, pause=calls.record)
    async with AsyncExitStack() as stack:
        node = await stack.enter_async_context(run_node(settings, extra_providers=[provider]))
        headers = {"Authorization": f"Bearer {node.token}"}
        http = httpx.AsyncClient(base_url=node.url, headers=headers, timeout=_REQUEST_TIMEOUT_S)
        await stack.enter_async_context(http)
        server = proxy = None
        if not temporal.address:
            server = json.loads((settings.data_dir / "temporal" / "temporal.json").read_text())
            proxy = stack.enter_context(open_temporal_sockets(settings.data_dir)).proxy
        address = temporal.address or PROXIED_ADDRESS
        client = await Client.connect(
            address, namespace=temporal.namespace, tls=load_tls_config(temporal.tls), http_connect_proxy_config=proxy
        )
        yield InProcessNode(http, client, calls, psutil.Process(server["pid"]) if server else None)
