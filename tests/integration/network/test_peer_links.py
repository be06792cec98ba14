"""Links between members, over real gRPC and mTLS on loopback."""

import asyncio
import os
import socket
import zlib
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack
from dataclasses import dataclass, field
from datetime import timedelta

import grpc
import psutil
import pytest

from iarnet.errors import (
    ClockSkew,
    Conflict,
    Forbidden,
    IarnetError,
    InvalidInput,
    NodeUnreachable,
    ProtocolMismatch,
    Unauthorized,
)
from iarnet.network.base import MAX_MESSAGE_BYTES, Link, NodeCredentials
from iarnet.network.transport import handshake
from iarnet.network.transport.channels import PEER_SERVICE, open_channel
from iarnet.network.transport.dialer import GrpcDialer
from iarnet.network.transport.link import MAX_QUEUED_BYTES
from iarnet.network.transport.listener import (
    MAX_LINKS_PER_MEMBER,
    add_peer_methods,
    create_member_server,
    create_server_credentials,
)
from iarnet.rpc.peer_pb2 import Frame
from tests.support.network.member_credentials import Network, now
from tests.support.node.harness import until


@dataclass
class Endpoint:
    """A member that listens and dials. Incoming links stay open until one end closes them."""

    credentials: NodeCredentials
    dialer: GrpcDialer
    address: str = ""
    incoming: asyncio.Queue[Link] = field(default_factory=asyncio.Queue)
    stopped: asyncio.Event = field(default_factory=asyncio.Event)

    async def serve_link(self, link: Link) -> None:
        self.incoming.put_nowait(link)
        await self.stopped.wait()


Start = Callable[..., Awaitable[Endpoint]]


@pytest.fixture
def network() -> Network:
    return Network()


@pytest.fixture
async def stack() -> AsyncIterator[AsyncExitStack]:
    async with AsyncExitStack() as opened:
        yield opened


@pytest.fixture
def start(stack: AsyncExitStack) -> Start:
    async def start_endpoint(credentials: NodeCredentials, skew: timedelta = timedelta()) -> Endpoint:
        endpoint = Endpoint(credentials, GrpcDialer(credentials, lambda: now() + skew, timeout_s=30))
        server = create_member_server(credentials, endpoint.serve_link, lambda: now() + skew)
        endpoint.address = await listen(stack, server, credentials)
        stack.push_async_callback(endpoint.dialer.aclose)
        stack.callback(endpoint.stopped.set)
        return endpoint

    return start_endpoint


@pytest.fixture
async def a(start: Start, network: Network) -> Endpoint:
    return await start(network.add("a"))


@pytest.fixture
async def b(start: Start, network: Network) -> Endpoint:
    return await start(network.add("b"))


async def listen(stack: AsyncExitStack, server: grpc.aio.Server, credentials: NodeCredentials | None) -> str:
    if credentials:
        port = server.add_secure_port("127.0.0.1:0", create_server_credentials(credentials))
    else:
        port = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    stack.push_async_callback(server.stop, None)
    return f"127.0.0.1:{port}"


async def connect(caller: Endpoint, responder: Endpoint) -> tuple[Link, Link]:
    return await caller.dialer.dial(responder.address), await responder.incoming.get()


async def receive_all(link: Link) -> list[bytes]:
    messages = []
    while (message := await link.receive()) is not None:
        messages.append(message)
    return messages


async def open_raw_stream(
    stack: AsyncExitStack, credentials: NodeCredentials, address: str
) -> grpc.aio.StreamStreamCall:
    channel = await stack.enter_async_context(await open_channel(address, credentials.tls))
    return channel.stream_stream(f"/{PEER_SERVICE}/Link", Frame.SerializeToString, Frame.FromString)()


async def assert_refused(caller: Endpoint, address: str, kind: type[IarnetError], text: str) -> None:
    with pytest.raises(kind, match=text) as raised:
        await caller.dialer.dial(address)
    assert raised.value.hint


def count_connections(address: str) -> int:
    port = int(address.rpartition(":")[2])
    return sum(bool(each.raddr) and each.raddr.port == port for each in psutil.Process().net_connections())


async def wait_until_disconnected(address: str) -> None:
    """Wait for less than the server's idle timeout, which would close the connection in any case."""
    await asyncio.to_thread(until, lambda: not count_connections(address), "the connection is closed", 8)


@pytest.mark.parametrize("sender_is_caller", [True, False])
async def test_messages_arrive_in_order_before_the_close(a: Endpoint, b: Endpoint, sender_is_caller: bool) -> None:
    outgoing, incoming = await connect(a, b)
    assert (outgoing.peer, outgoing.peer_certificate) == (b.credentials.member, b.credentials.certificate)
    assert (incoming.peer, incoming.peer_certificate) == (a.credentials.member, a.credentials.certificate)
    sender, receiver = (outgoing, incoming) if sender_is_caller else (incoming, outgoing)
    messages = [b"", os.urandom(MAX_MESSAGE_BYTES), bytes(MAX_MESSAGE_BYTES), *(b"%d" % n for n in range(50))]
    for message in messages:
        sender.send(message)
    sender.close("done\x1b")
    sender.send(b"too late")
    assert await receive_all(receiver) == messages
    assert (receiver.close_reason, await sender.receive()) == ("done?", None)


@pytest.mark.parametrize("caller_closes", [True, False])
async def test_closing_a_link_closes_its_connection(a: Endpoint, b: Endpoint, caller_closes: bool) -> None:
    outgoing, incoming = await connect(a, b)
    assert count_connections(b.address) == 1
    (outgoing if caller_closes else incoming).close()
    await wait_until_disconnected(b.address)


async def test_only_large_messages_are_compressed(stack: AsyncExitStack, a: Endpoint, b: Endpoint) -> None:
    stream = await open_raw_stream(stack, a.credentials, b.address)
    await stream.write(Frame(hello=handshake.create_hello(b"nonce", now())))
    link = await b.incoming.get()
    link.send(bytes(100))
    link.send(bytes(100_000))
    _, small, large = [await stream.read() for _ in range(3)]
    assert (small.message, zlib.decompress(large.compressed_message)) == (bytes(100), bytes(100_000))
    assert large.ByteSize() < 1000


@pytest.mark.parametrize(
    "frame",
    [
        Frame(message=bytes(MAX_MESSAGE_BYTES + 1)),
        Frame(message=bytes(4 * MAX_MESSAGE_BYTES)),
        Frame(compressed_message=zlib.compress(bytes(MAX_MESSAGE_BYTES + 1))),
        Frame(compressed_message=zlib.compress(bytes(20_000_000))),
        Frame(compressed_message=b"not zlib"),
        Frame(),
    ],
    ids=["oversized", "far-oversized", "oversized-when-inflated", "bomb", "corrupt", "empty"],
)
async def test_bad_frame_closes_only_its_link(stack: AsyncExitStack, a: Endpoint, b: Endpoint, frame: Frame) -> None:
    outgoing, incoming = await connect(a, b)
    stream = await open_raw_stream(stack, a.credentials, b.address)
    await stream.write(Frame(hello=handshake.create_hello(b"nonce", now())))
    hostile = await b.incoming.get()
    writing = asyncio.create_task(stream.write(frame))
    assert await receive_all(hostile) == []
    await asyncio.gather(writing, return_exceptions=True)
    outgoing.send(b"still here")
    assert await incoming.receive() == b"still here"


async def test_link_closes_when_the_peer_does_not_read(a: Endpoint, b: Endpoint) -> None:
    outgoing, _ = await connect(a, b)
    message, closed = os.urandom(MAX_MESSAGE_BYTES), asyncio.create_task(outgoing.receive())
    for _ in range(4 * MAX_QUEUED_BYTES // MAX_MESSAGE_BYTES):
        outgoing.send(message)
        await asyncio.wait([closed], timeout=0.01)
    assert (closed.result(), outgoing.close_reason) == (None, "the send queue overflowed")


async def test_links_per_member_are_limited(start: Start, network: Network, a: Endpoint, b: Endpoint) -> None:
    for _ in range(MAX_LINKS_PER_MEMBER):
        await connect(a, b)
    await assert_refused(a, b.address, Conflict, "already has 8 links")
    await connect(await start(network.add("c")), b)


async def test_renewed_certificates_apply_to_new_links(network: Network, a: Endpoint, b: Endpoint) -> None:
    old_outgoing, old_incoming = await connect(a, b)
    network.renew(a.credentials)
    network.renew(b.credentials)
    outgoing, incoming = await connect(a, b)
    assert incoming.peer_certificate == a.credentials.certificate != old_incoming.peer_certificate
    assert outgoing.peer_certificate == b.credentials.certificate != old_outgoing.peer_certificate
    old_outgoing.send(b"still open")
    assert await old_incoming.receive() == b"still open"


@pytest.mark.parametrize("days", [-400, 400])
async def test_certificate_must_be_valid_now(start: Start, network: Network, a: Endpoint, days: int) -> None:
    stale = await start(network.add("stale", timedelta(days=days)))
    await assert_refused(a, stale.address, Unauthorized, "expired or is not yet valid")
    await assert_refused(stale, a.address, Unauthorized, "this node's certificate")
    network.renew(stale.credentials)
    await connect(a, stale)


async def test_unreachable_address(a: Endpoint) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        address = f"127.0.0.1:{silent.getsockname()[1]}"
        with pytest.raises(NodeUnreachable, match=r"no answer within 0\.1 s"):
            await GrpcDialer(a.credentials, now, timeout_s=0.1).dial(address)
    await assert_refused(a, address, NodeUnreachable, "Connection refused")
    await assert_refused(a, "169.254.169.254:80", InvalidInput, "link-local")


async def test_node_of_another_network(start: Start, a: Endpoint) -> None:
    foreign = await start(Network().add("foreign"))
    await assert_refused(a, foreign.address, Unauthorized, "another network")


async def test_node_outside_any_network(stack: AsyncExitStack, a: Endpoint) -> None:
    await assert_refused(a, await listen(stack, grpc.aio.server(), None), Unauthorized, "not a member")


async def test_server_without_links(stack: AsyncExitStack, a: Endpoint, b: Endpoint) -> None:
    await assert_refused(
        a, await listen(stack, grpc.aio.server(), b.credentials), ProtocolMismatch, "protocol version"
    )


async def test_revoked_member_in_both_directions(network: Network, a: Endpoint, b: Endpoint) -> None:
    network.revoke(b.credentials, known_to=a.credentials)
    await assert_refused(a, b.address, Unauthorized, "revoked")
    await assert_refused(b, a.address, Unauthorized, "refused this node.*revoked")
    assert a.incoming.empty()
    await wait_until_disconnected(a.address)
    await wait_until_disconnected(b.address)


async def test_denied_member_in_both_directions(network: Network, a: Endpoint, b: Endpoint) -> None:
    network.deny(b.credentials, at=a.credentials)
    await assert_refused(a, b.address, Forbidden, "den")
    await assert_refused(b, a.address, Forbidden, "refused this node.*den")
    assert a.incoming.empty()


async def test_clock_skew(start: Start, network: Network, a: Endpoint) -> None:
    ahead = await start(network.add("ahead"), timedelta(hours=1))
    await assert_refused(ahead, a.address, ClockSkew, r"clock of ahead is 3\d{3} s ahead of that of a")
    await assert_refused(a, ahead.address, ClockSkew, r"clock of a is 3\d{3} s behind")
    await connect(await start(network.add("close"), timedelta(minutes=2)), a)


@pytest.mark.parametrize(("oldest", "newest", "older"), [(98, 99, "b"), (0, 0, "a")])
async def test_no_common_protocol_version_names_the_node_to_upgrade(
    a: Endpoint, b: Endpoint, monkeypatch: pytest.MonkeyPatch, oldest: int, newest: int, older: str
) -> None:
    hello = handshake.create_hello(b"nonce", now())
    hello.min_protocol_version, hello.protocol_version = oldest, newest
    monkeypatch.setattr(handshake, "create_hello", lambda *_: hello)
    with pytest.raises(ProtocolMismatch, match=rf"a supports .*{newest}, and b .* supports version 1") as raised:
        await a.dialer.dial(b.address)
    assert raised.value.hint == f"Upgrade IARNet on {older}."


async def test_highest_common_version_is_chosen_and_signed(a: Endpoint, b: Endpoint) -> None:
    hello = handshake.create_hello(b"nonce", now())
    lowered = handshake.answer_hello(hello, caller=a.credentials.member, credentials=b.credentials, now=now())
    hello.protocol_version = 99
    welcome = handshake.answer_hello(hello, caller=a.credentials.member, credentials=b.credentials, now=now())
    assert (welcome.protocol_version, handshake.verify_welcome(welcome, hello, a.credentials).name) == (1, "b")
    with pytest.raises(Unauthorized):
        handshake.verify_welcome(lowered, hello, a.credentials)


async def test_own_address(a: Endpoint) -> None:
    await assert_refused(a, a.address, Conflict, "its own, or its data directory was cloned")


async def test_member_cannot_pose_as_another(
    stack: AsyncExitStack, network: Network, a: Endpoint, b: Endpoint
) -> None:
    mallory = network.add("mallory")

    async def relay_handshake(_: object, context: grpc.aio.ServicerContext) -> None:
        upstream = await open_raw_stream(stack, mallory, b.address)
        await context.send_initial_metadata(tuple(await upstream.initial_metadata()))
        await upstream.write(await context.read())
        await context.write(await upstream.read())

    server = grpc.aio.server()
    handler = grpc.stream_stream_rpc_method_handler(relay_handshake, Frame.FromString, Frame.SerializeToString)
    add_peer_methods(server, {"Link": handler})
    await assert_refused(a, await listen(stack, server, mallory), Unauthorized, "sign")


async def test_host_name_is_resolved_and_proxies_are_ignored(
    a: Endpoint, b: Endpoint, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in ("grpc_proxy", "https_proxy"):
        monkeypatch.setenv(name, "http://127.0.0.1:1")
    for name in ("no_grpc_proxy", "no_proxy"):
        monkeypatch.delenv(name, raising=False)
    link = await a.dialer.dial(b.address.replace("127.0.0.1", "localhost"))
    assert link.peer.name == "b"
