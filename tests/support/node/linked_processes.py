"""The listeners of several processes of a node in the test's own process, with real sockets, TLS and a real store."""

import socket
from contextlib import AsyncExitStack
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path

from fastapi import FastAPI

from api.internal.forwarding_api import ForwardingApi
from api.internal.leader_client import LeaderClient
from iarnet.config.settings import Settings
from iarnet.models.node_process import NodeProcess
from iarnet.runtime.connection_limits import ConnectionLimits
from iarnet.store.base import Store
from workers.adapters.internal import InternalAdapters, OwnEngine, open_internal_adapters
from workers.process.api_server import serve_http

KEY = b"k" * 32


@dataclass
class LinkedProcess:
    record: NodeProcess
    internal: InternalAdapters
    stack: AsyncExitStack


@dataclass
class LinkedProcesses:
    """Heartbeats have the time of the store's clock, so nobody is lost while that stands still."""

    stack: AsyncExitStack
    store: Store
    directory: Path
    started: list[LinkedProcess] = field(default_factory=list)

    @property
    def settings(self) -> Settings:
        return Settings(data_dir=self.directory, internal_listen_addr="127.0.0.1:0")

    async def start(self, name: str, engine: OwnEngine | None = None, key: bytes = KEY) -> LinkedProcess:
        stack = await self.stack.enter_async_context(AsyncExitStack())
        internal = await open_internal_adapters(stack, self.settings, self.store.processes, key)
        if engine:
            internal.engine.id, internal.engine.url = engine.id, engine.url
        times = dict.fromkeys(("started_at", "heartbeat_at"), datetime.now(UTC))
        record = NodeProcess(
            id=name, name=name, role="node", address=internal.address, engine_id=internal.engine.id, **times
        )
        await self.store.processes.heartbeat(record)
        self.started.append(LinkedProcess(record, internal, stack))
        await self.refresh()
        return self.started[-1]

    async def elect(self, process: LinkedProcess) -> None:
        assert await self.store.processes.acquire(process.record.id, await self.store.processes.read())
        await self.refresh()

    async def refresh(self) -> None:
        for process in self.started:
            await process.internal.watch.refresh()

    async def serve(
        self, process: LinkedProcess, local: FastAPI, limits: ConnectionLimits
    ) -> tuple[ForwardingApi, str]:
        """Start a process's public listener, and return its application and its `host:port`."""
        internal, listener = process.internal, socket.create_server(("127.0.0.1", 0))
        address = f"127.0.0.1:{listener.getsockname()[1]}"
        client = await process.stack.enter_async_context(LeaderClient(internal.tls))
        api = ForwardingApi(local, internal.api, internal.watch, client)
        await process.stack.enter_async_context(serve_http(self.settings, api, [listener], limits))
        return api, address
