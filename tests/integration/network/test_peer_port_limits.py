"""Callers that stall or flood the plaintext port and the mTLS port, over real gRPC on loopback."""

import asyncio
import socket
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from dataclasses import dataclass
from pathlib import Path

import grpc
import pytest

from api.rpc.peer import PeerServicer
from api.rpc.server import create_grpc_server
from iarnet.config.settings import Settings
from iarnet.models.network import NodeInfo
from iarnet.network.base import TlsIdentity
from iarnet.network.transport import server_limits
from iarnet.network.transport.channels import PEER_SERVICE, open_channel
from iarnet.network.transport.listener import create_member_server
from iarnet.rpc.peer_pb2 import ExchangeRequest
from tests.integration.network.test_peer_exchange import Table
from tests.integration.network.test_peer_links import listen
from tests.support.network.member_credentials import Network, now
from workers.adapters.network_modes import MemberMode
from workers.process.grpc_server import run_in_background

EXCHANGE = f"/{PEER_SERVICE}/ExchangePeers"
HEALTH = "/grpc.health.v1.Health/Check"
DEADLINE_S = 60


@dataclass
class Port:
    stack: AsyncExitStack
    settings: Settings
    is_member: bool
    address: str = ""
    identity: TlsIdentity | None = None

    async def start(self) -> None:
        self.network = Network()
        self.own, self.caller = self.network.add("own"), self.network.add("caller")
        self.mode = MemberMode(self.settings, NodeInfo(id="own", name="own"), Table(), now, self.own)
        credentials = self.own if self.is_member else None
        methods = PeerServicer(self.mode, credentials).create_handlers()
        if credentials:
            server = create_member_server(credentials, self.mode.engine.serve_link, now, methods)
            self.identity = self.caller.tls
        else:
            server = await create_grpc_server(lambda _: None, None, methods)
        self.address = await listen(self.stack, server, credentials)

    async def connect(self) -> grpc.aio.Channel:
        return await self.stack.enter_async_context(await open_channel(self.address, self.identity))

    async def stall(self, method: str = EXCHANGE, connections: int = 1, calls: int = 1) -> list[asyncio.Task]:
        """Start calls that send no request, and return tasks that yield their details."""
        channels = [await self.connect() for _ in range(connections)]
        started = [channel.stream_stream(method)() for channel in channels for _ in range(calls)]
        return [asyncio.create_task(call.details()) for call in started]

    async def call(self, request: bytes = b"") -> grpc.StatusCode:
        return await (await self.connect()).unary_unary(EXCHANGE)(request, timeout=DEADLINE_S).code()


@pytest.fixture(params=[False, True], ids=["plaintext", "mtls"])
async def port(request: pytest.FixtureRequest, tmp_path: Path) -> AsyncIterator[Port]:
    async with AsyncExitStack() as stack:
        yield Port(stack, Settings(data_dir=tmp_path), request.param)


async def test_stalled_calls_make_room_for_others(port: Port, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(server_limits, "REQUEST_TIMEOUT_S", 10 * DEADLINE_S)
    await port.start()
    stalled = await port.stall(connections=20, calls=16)
    finished = asyncio.as_completed(stalled, timeout=DEADLINE_S)
    for _ in range(len(stalled) - server_limits.MAX_WAITING_CALLS):
        assert "did not arrive" in await next(finished)
    assert await port.call() == grpc.StatusCode.OK


async def test_stalled_call_times_out(port: Port, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(server_limits, "REQUEST_TIMEOUT_S", 0.1)
    await port.start()
    for method in (EXCHANGE,) if port.is_member else (EXCHANGE, HEALTH):
        (stalled,) = await port.stall(method)
        assert "did not arrive" in await asyncio.wait_for(stalled, DEADLINE_S)


async def test_malformed_request_is_refused(port: Port) -> None:
    await port.start()
    assert await port.call(b"\xff" * 10) == grpc.StatusCode.INVALID_ARGUMENT


async def test_connections_are_limited(port: Port, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(server_limits, "MAX_CONNECTIONS", 4)
    await port.start()
    channels = [await port.connect() for _ in range(5)]
    codes = [await channel.unary_unary(EXCHANGE)(b"", timeout=DEADLINE_S).code() for channel in channels]
    assert codes == [grpc.StatusCode.OK] * 4 + [grpc.StatusCode.UNAVAILABLE]


@pytest.mark.parametrize("port", [True], indirect=True)
async def test_revoked_member_cannot_keep_a_call_open(port: Port) -> None:
    await port.start()
    port.network.revoke(port.caller, known_to=port.own)
    (stalled,) = await port.stall()
    assert "was revoked" in await asyncio.wait_for(stalled, DEADLINE_S)


@pytest.mark.parametrize("port", [True], indirect=True)
async def test_member_cannot_name_addresses_to_dial(port: Port) -> None:
    await port.start()
    await port.stack.enter_async_context(run_in_background(port.mode.run(), "gossip"))
    named, configured = (port.stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(2))
    request = ExchangeRequest(known_peers=[f"127.0.0.1:{named.getsockname()[1]}"])
    assert await port.call(request.SerializeToString()) == grpc.StatusCode.OK
    port.mode.configure_addresses([f"127.0.0.1:{configured.getsockname()[1]}"])
    configured.settimeout(DEADLINE_S)
    (await asyncio.to_thread(configured.accept))[0].close()
    named.setblocking(False)
    with pytest.raises(BlockingIOError):
        named.accept()
