"""Listens on the ports of claims, and relays each connection to the claim's current container (decision 0153)."""

import asyncio
import os
import socket
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import partial

import structlog

from iarnet.errors import IarnetError
from iarnet.models.claim_state import ClaimEndpoint, ClaimPort
from iarnet.models.listen_address import join_host_port, parse_host_ip, select_listen_address
from iarnet.models.task import Task
from iarnet.providers.base import Providers
from iarnet.providers.capabilities import require_port_forwarding
from iarnet.providers.port_relay import SocketStream, relay_connection
from iarnet.scheduling.queue.claim_lifecycle import get_claim_state
from iarnet.store.base import Clock
from iarnet.store.interfaces.tasks import TaskRepository
from iarnet.tasks.claim_use import ClaimUseRecorder, RecordedStream

# A member may have 256 open calls on another, and supervising its tasks and claims there needs up to 100 of them.
_MAX_CONNECTIONS_PER_PROVIDER = 128

log = structlog.get_logger()


@dataclass
class _Listener:
    server: asyncio.Server
    connections: set[asyncio.Task[None]] = field(default_factory=set)

    async def aclose(self) -> None:
        self.server.close()
        for connection in self.connections:
            connection.cancel()
        await asyncio.gather(*self.connections, return_exceptions=True)


class ClaimPortForwarder:
    """Keeps a listener for each port of each claim. None is wider than `publish_address`."""

    def __init__(
        self, tasks: TaskRepository, providers: Providers, clock: Clock, *, node: str, publish_address: str
    ) -> None:
        self._clock = clock
        self._tasks = tasks
        self._providers = providers
        self._node = node
        self._publish_address = publish_address
        self._listeners: dict[tuple[str, int], _Listener] = {}
        self._connection_counts = Counter[str]()

    async def serve(self, claims: Sequence[Task]) -> dict[str, tuple[ClaimEndpoint, ...]]:
        """Listen for exactly these claims, on their stored host ports if any. Return their endpoints by claim ID."""
        ids = {claim.id for claim in claims}
        for key in [key for key in self._listeners if key[0] not in ids]:
            await self._listeners.pop(key).aclose()
        endpoints = {}
        for claim in claims:
            state = get_claim_state(claim)
            host_ports = [each.host_port or 0 for each in state.endpoints or state.options.ports]
            endpoints[claim.id] = tuple(
                [await self._listen(claim.id, n, port, host_ports[n]) for n, port in enumerate(state.options.ports)]
            )
        return endpoints

    async def aclose(self) -> None:
        """Close all listeners and connections."""
        await self.serve([])

    async def _listen(self, claim_id: str, index: int, port: ClaimPort, host_port: int) -> ClaimEndpoint:
        key, host_ip = (claim_id, index), select_listen_address(parse_host_ip(port.host_ip), self._publish_address)
        describe = partial(ClaimEndpoint, port=port.port, node=self._node, host_ip=host_ip)
        if key not in self._listeners:
            try:
                server = await asyncio.start_server(partial(self._accept, key, port.port), host_ip, host_port)
            except OSError as error:
                cause = os.strerror(error.errno) if error.errno else str(error)
                problem = f"Node {self._node} cannot listen on {join_host_port(host_ip, host_port)}: {cause}."
                return describe(host_port=host_port, problem=problem)
            self._listeners[key] = _Listener(server)
        return describe(host_port=self._listeners[key].server.sockets[0].getsockname()[1])

    def _accept(
        self, key: tuple[str, int], port: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        if (listener := self._listeners.get(key)) is None:
            return writer.close()
        # A client that vanishes would otherwise hold its connection for as long as the claim exists.
        writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        connection = asyncio.create_task(self._forward(key[0], port, SocketStream(reader, writer)))
        listener.connections.add(connection)
        connection.add_done_callback(listener.connections.discard)
        connection.add_done_callback(lambda _: writer.close())
        return None

    async def _forward(self, claim_id: str, port: int, client: SocketStream) -> None:
        try:
            claim = await self._tasks.get(claim_id)
            if claim.state == "running":
                await self._relay(claim, port, client)
        except IarnetError as error:
            log.info("forwarding a connection failed", claim=claim_id, port=port, problem=error.message)

    async def _relay(self, claim: Task, port: int, client: SocketStream) -> None:
        provider_id, instance = claim.attempts[-1].provider_id, claim.attempts[-1].instance
        if self._connection_counts[provider_id] >= _MAX_CONNECTIONS_PER_PROVIDER:
            raise IarnetError(f"{_MAX_CONNECTIONS_PER_PROVIDER} connections to {provider_id} are already open.")
        self._connection_counts[provider_id] += 1
        try:
            async with require_port_forwarding(self._providers.get(provider_id)).connect(instance, port) as server:
                await relay_connection(
                    client, RecordedStream(server, ClaimUseRecorder(self._tasks, claim, self._clock))
                )
        finally:
            self._connection_counts[provider_id] -= 1
