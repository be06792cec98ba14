"""Clients without a token hold bounded memory, time and connections, and lock nobody out."""

import asyncio
import socket
from contextlib import AsyncExitStack, suppress
from dataclasses import dataclass

import grpc
import pytest
from grpc_health.v1.health_pb2 import HealthCheckRequest
from grpc_health.v1.health_pb2_grpc import HealthStub

from api.access import create_authenticator
from api.rpc import listener as grpc_listener
from api.rpc.audit import RpcAuditor
from api.rpc.server import create_grpc_server
from iarnet.access.identity.passwords import PasswordHasher
from iarnet.config.settings import Settings
from iarnet.models.source import GitSource
from iarnet.runtime.connection_limits import ConnectionLimits
from tests.support.traffic.certificate_signer import Signer
from workers.process.api_server import serve_http

MIB = 1024 * 1024
WEBHOOK = "POST /api/v1/webhooks?app=shop"
SIGNED = ("X-GitHub-Event: push", "X-Hub-Signature-256: sha256=0")
CONTINUE = ("Expect: 100-continue", "Content-Length: 2", "Content-Type: application/json")


def format_head(line: str, *headers: str) -> bytes:
    return "\r\n".join((f"{line} HTTP/1.1", "Host: localhost", *headers, "", "")).encode()


@dataclass
class Client:
    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter

    async def exchange(self, data: bytes) -> int:
        self.writer.write(data)
        async with asyncio.timeout(60):
            await self.reader.readuntil(b"HTTP/1.1 ")
            return int(await self.reader.readexactly(3))

    async def wait_for_end(self) -> None:
        with suppress(ConnectionError):
            await asyncio.wait_for(self.reader.read(), 60)


@pytest.fixture
async def stack():
    async with AsyncExitStack() as opened:
        yield opened


@pytest.fixture
def listener():
    with socket.create_server(("127.0.0.1", 0)) as bound:
        yield bound


@pytest.fixture
def connect(stack, listener):
    address = listener.getsockname()

    async def open_client(data: bytes = b"", source: str = "127.0.0.1", **options) -> Client:
        client = Client(*await asyncio.open_connection(*address, local_addr=(source, 0), **options))
        stack.callback(lambda: client.writer.is_closing() or client.writer.transport.abort())
        client.writer.write(data)
        return client

    return open_client


@pytest.fixture
async def serve(app, api_context, client, stack, listener, tmp_path):
    await api_context.store.apps.create("shop", GitSource(url="https://example.org/shop.git"))
    (await client.put("/api/v1/apps/shop/push", json={})).raise_for_status()

    async def start(settings=None, **limits) -> None:
        configured = Settings(data_dir=tmp_path, **(settings or {}))
        limited = ConnectionLimits(**{"timeout_s": None, **limits})
        await stack.enter_async_context(serve_http(configured, app, [listener], limited))

    return start


@pytest.fixture
def change(api_context) -> bytes:
    """The head of an authenticated request, which waits for its body."""
    return format_head("PUT /api/v1/apps/shop/push", f"Authorization: Bearer {api_context.token}", *CONTINUE)


@pytest.mark.parametrize(
    ("head", "status"),
    [
        (("POST /api/v1/webhooks?app=nothing", *SIGNED), 401),
        ((WEBHOOK,), 401),
        ((WEBHOOK, SIGNED[0]), 401),
        ((WEBHOOK, "X-Gitlab-Event: Push Hook", "X-Gitlab-Token: wrong"), 401),
        (("POST /api/auth/login",), 413),
    ],
)
async def test_request_is_refused_before_its_body(serve, connect, head, status):
    await serve()
    assert await (await connect()).exchange(format_head(*head, f"Content-Length: {MIB}")) == status


async def test_slow_senders_time_out(serve, connect):
    await serve(timeout_s=0.2)
    unfinished = (
        b"",
        b"GET / HT",
        format_head(WEBHOOK, *SIGNED, *CONTINUE),
        format_head("POST /api/auth/login", *CONTINUE),
    )
    for client in [await connect(data) for data in unfinished]:
        await client.wait_for_end()


async def test_bodies_share_a_budget_that_spares_small_requests(serve, connect):
    await serve(memory_bytes=3 * MIB)
    small = await connect()
    held = format_head(WEBHOOK, *SIGNED, f"Content-Length: {5 * MIB}") + bytes(2 * MIB)
    ends = [asyncio.create_task((await connect(held)).wait_for_end()) for _ in range(4)]
    while len(ends) > 1:
        done, ends = await asyncio.wait(ends, return_when=asyncio.FIRST_COMPLETED)
        await asyncio.gather(*done)
    assert await small.exchange(format_head("GET /api/auth/methods")) == 200


async def test_flood_displaces_only_its_own_connections(serve, connect, change):
    await serve(connections=4)
    user, visitor = await connect(), await connect(source="127.0.0.2")
    assert await user.exchange(change) == 100
    for client in [await connect() for _ in range(20)][:-3]:
        await client.wait_for_end()
    assert await (await connect()).exchange(change) == 100
    assert await user.exchange(b"{}") == 200
    assert await visitor.exchange(format_head("GET /api/auth/methods")) == 200


async def test_requests_of_a_proxy_count_for_their_own_clients(serve, connect, change):
    async def hold(client: Client, source: str) -> Client:
        assert await client.exchange(format_head(WEBHOOK, *SIGNED, *CONTINUE, f"X-Forwarded-For: {source}")) == 100
        return client

    await serve({"trusted_proxies": ["127.0.0.1"]}, connections=3)
    visitor, reused = await hold(await connect(), "192.0.2.1"), await connect()
    assert (await reused.exchange(change), await reused.exchange(b"{}")) == (100, 200)
    await hold(reused, "2001:db8::1")
    for number in (2, 3):
        await hold(await connect(), f"2001:db8::{number}")
    await reused.wait_for_end()
    assert await visitor.exchange(b"{}") == 401


async def test_abandoned_sign_in_counts_until_it_is_cancelled(serve, connect, monkeypatch):
    queued = asyncio.Queue()

    async def wait_for_thread(*_):
        queued.put_nowait(result := asyncio.Future())
        await result

    monkeypatch.setattr(PasswordHasher, "verify", wait_for_thread)
    await serve(connections=1)
    body = b'{"username": "ada", "password": "guess"}'
    client = await connect(format_head("POST /api/auth/login", CONTINUE[2], f"Content-Length: {len(body)}") + body)
    hashing = await queued.get()
    client.writer.write_eof()
    await client.wait_for_end()
    assert not hashing.done()
    await connect()
    await asyncio.wait([hashing], timeout=60)
    assert hashing.cancelled()


async def test_tls_connections_count_before_their_handshake(serve, connect, change, tmp_path):
    signer = Signer()
    chain_pem, key_pem = signer.sign("localhost")
    certificate = tmp_path / "certificate"
    certificate.write_text(chain_pem)
    key = tmp_path / "key"
    key.write_text(key_pem)

    await serve({"tls": {"enabled": True, "key_file": key, "cert_file": certificate}}, memory_bytes=MIB)
    for client in [await connect() for _ in range(8)][:4]:
        await asyncio.wait_for(client.wait_for_end(), 40)  # below asyncio's own timeout
    user = await connect(ssl=signer.context(), server_hostname="localhost")
    assert (await user.exchange(change), await user.exchange(b"{}")) == (100, 200)


async def test_flood_locks_no_grpc_client_out(api_context, stack, listener, connect, monkeypatch):
    async def watch():
        channel = await stack.enter_async_context(
            grpc.aio.insecure_channel(address, [("grpc.use_local_subchannel_pool", 1)])
        )
        call = HealthStub(channel).Watch(HealthCheckRequest(), metadata=[("authorization", "Bearer secret")])
        assert (await call.read()).status
        return call

    monkeypatch.setattr(grpc_listener, "LIMITS", ConnectionLimits(connections=4, timeout_s=None))
    address, auditor = (
        f"127.0.0.1:{listener.getsockname()[1]}",
        RpcAuditor(api_context.audit, api_context.rate_limiter),
    )
    server = await create_grpc_server(create_authenticator("secret"), None, auditor=auditor)
    await stack.enter_async_context(grpc_listener.serve_grpc(server, listener, None, grace_s=None))
    stream = await watch()
    handshake = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + bytes.fromhex("000000040000000000")
    for client in [await connect(handshake) for _ in range(20)][:-4]:
        await client.wait_for_end()
    await watch()
    assert not stream.done()


async def test_grpc_handler_sees_the_address_of_the_client(listener):
    async def report(_, context):
        return grpc_listener.read_source_address(context).encode()

    handlers = grpc.method_handlers_generic_handler("Test", {"Report": grpc.unary_unary_rpc_method_handler(report)})
    address = listener.getsockname()

    async def forward(reader, writer):
        responses, requests = await asyncio.open_connection(*address, local_addr=("127.0.0.9", 0))
        copies = grpc_listener._copy(reader, requests), grpc_listener._copy(responses, writer)
        await asyncio.gather(*copies, return_exceptions=True)

    async with (
        await asyncio.start_server(forward, "127.0.0.1", 0) as router,
        grpc_listener.serve_grpc(grpc.aio.server(handlers=[handlers]), listener, None, grace_s=None),
        grpc.aio.insecure_channel(f"127.0.0.1:{router.sockets[0].getsockname()[1]}") as channel,
    ):
        assert await channel.unary_unary("/Test/Report")(b"") == b"127.0.0.9"
