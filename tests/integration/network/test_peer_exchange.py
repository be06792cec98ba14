"""The documented methods of the peer service, over real gRPC on loopback."""

import asyncio
import random
import tracemalloc
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import AsyncExitStack, closing
from dataclasses import dataclass, field
from typing import Any

import grpc
import pytest
from structlog.testing import capture_logs

from api.rpc.peer import PeerServicer
from api.rpc.peer_calls import CallDispatcher
from api.rpc.server import create_grpc_server
from iarnet.errors import Conflict, NodeUnreachable, NotFound, StoreUnavailable
from iarnet.models.network import AdvertisedProvider, Member, NodeInfo, Peer
from iarnet.models.resources import Resources
from iarnet.network.base import PeerMethods
from iarnet.network.transport.address_book import SLOTS_PER_SOURCE
from iarnet.network.transport.channels import PEER_SERVICE_NAMES, open_channel
from iarnet.network.transport.exchange import MAX_CALLERS_PER_HOST, ExchangeOptions, PlaintextExchange
from iarnet.network.transport.listener import create_member_server, create_server_credentials
from iarnet.network.transport.messages import encode_node
from iarnet.rpc.peer_pb2 import ProviderExchangeRequest
from tests.support.network.documented_peer import call_documented, get_message_types
from tests.support.network.member_credentials import Network, now
from tests.support.node.harness import until
from tests.support.ports import find_free_address
from workers.process.grpc_server import run_in_background

DOCUMENTED_PROVIDER = {"id": "docker-001", "name": "lab", "type": "docker", "host": "lab", "port": 2376, "status": 1}


@dataclass
class Table:
    """A `PeerSink`."""

    peers: dict[str, Peer] = field(default_factory=dict)
    failures: int = 0

    async def record(self, changed: Sequence[Peer], removed: Sequence[str]) -> None:
        if self.failures:
            self.failures -= 1
            raise StoreUnavailable("The database does not respond.")
        kept = {key: peer for key, peer in self.peers.items() if key not in removed}
        self.peers = kept | {peer.info.id: peer for peer in changed}

    def list_statuses(self) -> dict[str, str]:
        return {peer.info.name: peer.status for peer in self.peers.values()}


@dataclass
class Node:
    info: NodeInfo
    exchange: PlaintextExchange
    table: Table
    channel: grpc.aio.Channel
    stack: AsyncExitStack

    @property
    def address(self) -> str:
        return self.info.address


Start = Callable[..., Awaitable[Node]]


def describe(name: str, address: str = "") -> NodeInfo:
    provider = AdvertisedProvider(
        id=f"{name}-docker", type="docker", labels={"a": "b"}, total=Resources(cpu_millis=1)
    )
    return NodeInfo(id=f"id-{name}", name=name, address=address, region="eu", providers=(provider,))


async def wait_for(condition: Callable[[], object], description: str) -> None:
    """Wait for less than the default interval, so that only an immediate exchange can satisfy the condition."""
    await asyncio.to_thread(until, condition, description, 25)


@pytest.fixture
async def stack() -> AsyncIterator[AsyncExitStack]:
    async with AsyncExitStack() as opened:
        yield opened


@pytest.fixture
def start(stack: AsyncExitStack) -> Start:
    async def start_node(name: str, *knows: str, address: str = "127.0.0.1:0", **options: float) -> Node:
        own, table = await stack.enter_async_context(AsyncExitStack()), Table()
        exchange = PlaintextExchange(describe(name), table, ExchangeOptions(**options), now, random.Random(0))
        server = await create_grpc_server(lambda _: None, None, PeerServicer(exchange).create_handlers())
        info = describe(name, f"127.0.0.1:{server.add_insecure_port(address)}")
        await server.start()
        own.push_async_callback(server.stop, None)
        exchange.publish(info)
        exchange.configure_addresses(knows)
        await own.enter_async_context(run_in_background(exchange.run(), "exchange"))
        channel = await own.enter_async_context(await open_channel(info.address, None))
        return Node(info, exchange, table, channel, own)

    return start_node


async def test_chain_converges_and_spreads_news_without_waiting_for_the_interval(start: Start) -> None:
    late = find_free_address()
    nodes = [await start("n0", late)]
    for number in range(1, 4):
        nodes.append(await start(f"n{number}", nodes[-1].address))
    nodes.append(await start("late", address=late))

    def has_converged() -> bool:
        expected = {node.info.id: node.info for node in nodes}
        return all({k: p.info for k, p in n.table.peers.items()} | {n.info.id: n.info} == expected for n in nodes)

    await wait_for(has_converged, "all nodes list each other")
    assert not any(peer.verified for node in nodes for peer in node.table.peers.values())
    nodes[0].exchange.publish(nodes[0].info.model_copy(update={"providers": ()}))
    await wait_for(
        lambda: sum(not n.table.peers["id-n0"].info.providers for n in nodes[1:]) >= 3, "the fan-out knows"
    )


async def test_failure_of_a_configured_address_is_logged_at_once_and_only_once(start: Start) -> None:
    address = find_free_address()
    with capture_logs() as logs:
        a = await start("a", address, interval_s=0.05)
        contact = a.exchange._book.contacts[address]
        await wait_for(lambda: contact.failures >= 1, "the first exchange has failed")
        assert [entry["event"] for entry in logs] == ["peer exchange failed"]
        await wait_for(lambda: contact.failures >= 5, "more exchanges have failed")
        await start("b", address=address)
        await wait_for(lambda: contact.is_working, "b has answered")
    assert [(entry["event"], entry["address"]) for entry in logs] == [
        ("peer exchange failed", address),
        ("peer exchange recovered", address),
    ]


async def test_dead_peer_is_marked_and_returns(start: Start) -> None:
    a = await start("a", interval_s=0.2)
    b = await start("b", a.address)
    await wait_for(lambda: any(peer.is_connected for peer in a.table.peers.values()), "a has called b")
    assert await a.exchange.ping("id-b") > 0
    await b.stack.aclose()
    await wait_for(lambda: a.table.list_statuses() == {"b": "dead"}, "b is dead")
    with pytest.raises(NodeUnreachable):
        await a.exchange.ping("id-b")
    with pytest.raises(NotFound):
        await a.exchange.ping("nobody")
    await start("b", address=b.address)
    await wait_for(lambda: a.table.list_statuses() == {"b": "alive"}, "b is back")


async def test_add_peer_reports_the_result(start: Start) -> None:
    a, b = await start("a"), await start("b")
    assert (await a.exchange.add_peer(b.address)).info == b.info == a.table.peers["id-b"].info
    assert (await a.exchange.add_peer(b.address.replace("127.0.0.1", "localhost"))).info == b.info
    with pytest.raises(Conflict, match="its own"):
        await a.exchange.add_peer(a.address)
    with pytest.raises(NodeUnreachable, match="Connection refused"):
        await a.exchange.add_peer(find_free_address())
    assert a.table.list_statuses() == {"b": "alive"}


async def test_failed_write_is_repeated(start: Start) -> None:
    a = await start("a", timeout_s=0.1)
    a.table.failures = 1
    await call_documented(a.channel, "ExchangeProviders", providers=[DOCUMENTED_PROVIDER])
    await wait_for(lambda: a.table.peers, "the caller is recorded")


@pytest.mark.parametrize("service", PEER_SERVICE_NAMES)
async def test_documented_client(start: Start, service: str) -> None:
    a, b = await start("a"), await start("b")
    assert (await call_documented(a.channel, "ExchangePeers", service, known_peers=[b.address])).known_peers
    answer = await call_documented(a.channel, "ExchangeProviders", service, providers=[DOCUMENTED_PROVIDER])
    assert [(each.id, each.type, each.status) for each in answer.providers] == [("a-docker", "docker", 1)]
    await wait_for(lambda: a.table.list_statuses() == {"b": "alive", "127.0.0.1": "alive"}, "both are listed")
    caller = next(peer for peer in a.table.peers.values() if peer.info.name == "127.0.0.1")
    assert caller.info.providers == (AdvertisedProvider(**DOCUMENTED_PROVIDER | {"status": "active"}),)
    assert (await call_documented(a.channel, "ExchangePeers", service)).known_peers == [a.address, b.address]
    refusal = await call_documented(a.channel, "CallProvider", service, provider_id="a-docker", method="Deploy")
    assert (refusal.success, refusal.error.partition(":")[0]) == (False, "Unauthorized")


async def test_silent_caller_is_marked_dead(start: Start) -> None:
    a = await start("a", interval_s=0.1, caller_timeout_s=0.1)
    await call_documented(a.channel, "ExchangeProviders", providers=[DOCUMENTED_PROVIDER])
    await wait_for(lambda: a.table.list_statuses() == {"127.0.0.1": "dead"}, "the caller is dead")


@pytest.mark.parametrize("service", ["PeerService", "peer.PeerService"])
async def test_documented_server(start: Start, stack: AsyncExitStack, service: str) -> None:
    def create_handler(method: str, **fields: Any) -> grpc.RpcMethodHandler:
        request, response = get_message_types(method)

        async def answer(*_: object) -> Any:
            return response(**fields)

        return grpc.unary_unary_rpc_method_handler(answer, request.FromString, response.SerializeToString)

    b, server = await start("b"), grpc.aio.server()
    handlers = {
        "ExchangePeers": create_handler("ExchangePeers", known_peers=[b.address]),
        "ExchangeProviders": create_handler("ExchangeProviders", providers=[DOCUMENTED_PROVIDER]),
    }
    server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler(service, handlers)])
    address = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
    await server.start()
    stack.push_async_callback(server.stop, None)
    a = await start("a", address)
    await wait_for(lambda: a.table.list_statuses() == {"b": "alive", address: "alive"}, "both are listed")


async def test_flood_of_addresses_is_bounded_and_evicts_nothing(start: Start, stack: AsyncExitStack) -> None:
    b, late = await start("b"), find_free_address()
    a = await start("a", b.address, late)
    await wait_for(lambda: a.table.peers, "a knows b")
    dialed: set[int] = set()

    def note_connection(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        dialed.add(writer.get_extra_info("sockname")[1])
        writer.close()

    victims = [
        await stack.enter_async_context(await asyncio.start_server(note_connection, "127.0.0.1")) for _ in range(50)
    ]
    for victim in victims:
        address = f"127.0.0.1:{victim.sockets[0].getsockname()[1]}"
        await call_documented(a.channel, "ExchangePeers", known_peers=["169.254.169.254:80", "unix:1", address])
    await wait_for(lambda: len(dialed) >= SLOTS_PER_SOURCE["caller"] - 1, "the first addresses are tried")
    tracemalloc.start()
    stack.callback(tracemalloc.stop)
    for batch in range(100):
        flood = [f"127.1.{batch}.{number}:1" for number in range(64)]
        answer = await call_documented(a.channel, "ExchangePeers", known_peers=flood)
    assert tracemalloc.get_traced_memory()[0] < 500_000
    tracemalloc.stop()
    assert answer.known_peers == [a.address, b.address]
    await start("late", address=late)
    await start("c", b.address)
    await wait_for(lambda: a.table.list_statuses() == dict.fromkeys(["b", "c", "late"], "alive"), "peers are found")
    assert len(dialed) <= SLOTS_PER_SOURCE["caller"]


async def test_callers_are_capped_and_cannot_replace_a_peer(start: Start) -> None:
    b = await start("b")
    a = await start("a", b.address)
    await wait_for(lambda: any(peer.is_connected for peer in a.table.peers.values()), "a has called b")
    impostor = await start("b")
    call = a.channel.unary_unary("/PeerService/ExchangeProviders", ProviderExchangeRequest.SerializeToString)
    for info in (impostor.info.model_copy(update={"providers": ()}), *(describe(f"x{n}") for n in range(50))):
        await call(encode_node(info, ProviderExchangeRequest), timeout=60)
    assert (await a.exchange.add_peer(impostor.address)).info == b.info
    assert len(a.table.peers) == 1 + MAX_CALLERS_PER_HOST


@pytest.mark.parametrize(
    ("providers", "text"),
    [
        ([DOCUMENTED_PROVIDER] * 65, "65 providers"),
        ([DOCUMENTED_PROVIDER | {"port": -1}], "`port` is invalid"),
        ([DOCUMENTED_PROVIDER | {"name": "x" * 300}], "`name` is invalid"),
    ],
)
async def test_invalid_providers_are_refused(start: Start, providers: list[dict[str, Any]], text: str) -> None:
    a = await start("a")
    with pytest.raises(grpc.aio.AioRpcError, match=text) as raised:
        await call_documented(a.channel, "ExchangeProviders", providers=providers)
    assert (raised.value.code(), a.exchange.list_peers()) == (grpc.StatusCode.INVALID_ARGUMENT, [])


@pytest.mark.parametrize("compression", [grpc.Compression.NoCompression, grpc.Compression.Gzip])
async def test_oversized_request_is_refused(start: Start, compression: grpc.Compression) -> None:
    a = await start("a")
    request = get_message_types("ExchangePeers")[0](known_peers=["x" * 5_000_000]).SerializeToString()
    call = a.channel.unary_unary("/PeerService/ExchangePeers")(request, compression=compression, timeout=60)
    assert await call.code() == grpc.StatusCode.RESOURCE_EXHAUSTED


async def test_large_messages_are_compressed_on_one_connection(start: Start, stack: AsyncExitStack) -> None:
    a, b = await start("a"), await start("b")
    providers = tuple(AdvertisedProvider(id=str(n), type="docker", name="x" * 255) for n in range(64))
    for node in (a, b):
        node.exchange.publish(node.info.model_copy(update={"providers": providers, "address": ""}))
    transferred: list[bytearray] = []

    async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        transferred.append(seen := bytearray())
        while chunk := await reader.read(65536):
            seen += chunk
            writer.write(chunk)
        writer.close()

    async def relay(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        upstream_reader, upstream_writer = await asyncio.open_connection(*b.address.split(":"))
        await asyncio.gather(copy(reader, upstream_writer), copy(upstream_reader, writer), return_exceptions=True)

    proxy = stack.enter_context(closing(await asyncio.start_server(relay, "127.0.0.1")))
    address = f"127.0.0.1:{proxy.sockets[0].getsockname()[1]}"
    for _ in range(2):
        peer = await a.exchange.add_peer(address)
    assert peer.info.providers == providers
    assert [len(direction) < 64 * 255 for direction in transferred] == [True, True]
    async with grpc.aio.insecure_channel(address) as other_client:
        await call_documented(other_client, "ExchangeProviders")
    assert len(transferred[-1]) > 64 * 255, "other clients may not support gzip"


async def test_members_answer_only_members(start: Start, stack: AsyncExitStack) -> None:
    network, a = Network(), await start("a")
    own, other = network.add("own"), network.add("other")

    async def echo(caller: Member, provider_id: str, payload: bytes) -> bytes:
        return f"{caller.name} {provider_id} ".encode() + payload

    methods = PeerMethods()
    methods.add_call("Echo", echo)
    handlers = PeerServicer(a.exchange, own, CallDispatcher(own, [methods])).create_handlers()
    server = create_member_server(own, lambda _: asyncio.sleep(0), now, handlers)
    address = f"127.0.0.1:{server.add_secure_port('127.0.0.1:0', create_server_credentials(own))}"
    await server.start()
    stack.push_async_callback(server.stop, None)
    channel = await stack.enter_async_context(await open_channel(address, other.tls))
    assert (await call_documented(channel, "ExchangeProviders")).providers[0].id == "a-docker"
    echoed = await call_documented(channel, "CallProvider", provider_id="p", method="Echo", payload=b"x")
    assert (echoed.success, echoed.response) == (True, b"other p x")
    unsupported = await call_documented(channel, "CallProvider", method="Deploy")
    assert not unsupported.success
    assert "does not offer the method 'Deploy'" in unsupported.error

    network.revoke(other, known_to=own)
    for method in handlers:
        with pytest.raises(grpc.aio.AioRpcError, match="was revoked"):
            await call_documented(channel, method)
    with pytest.raises(NodeUnreachable, match="accepts only members"):
        await a.exchange.add_peer(address)
    foreign = Network().add("foreign").tls
    for key, certificate in ((None, None), (foreign.key, foreign.certificate)):
        credentials = grpc.ssl_channel_credentials(own.tls.authority, key, certificate)
        options = [("grpc.ssl_target_name_override", "peer.iarnet"), ("grpc.enable_http_proxy", 0)]
        async with grpc.aio.secure_channel(address, credentials, options) as stranger:
            assert await call_documented(stranger, "ExchangePeers").code() == grpc.StatusCode.UNAVAILABLE
