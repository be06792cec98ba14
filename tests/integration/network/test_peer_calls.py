"""Calls and streams between members, directly and through a relay, over real gRPC and mTLS on loopback."""

import asyncio
import os
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, suppress
from dataclasses import dataclass, field, replace

import pytest

from api.rpc import peer_calls
from iarnet.errors import (
    Forbidden,
    IarnetError,
    InstanceExited,
    InvalidInput,
    NodeUnreachable,
    NotFound,
    PayloadTooLarge,
    ProviderError,
    Unauthorized,
)
from iarnet.models.network import Member
from iarnet.network.base import MAX_MESSAGE_BYTES, MAX_PAYLOAD_BYTES, MemberLocation, PeerStream
from iarnet.network.membership.access_policy import AccessLists
from iarnet.network.transport import connections, relay
from iarnet.network.transport.call_client import CallClient
from iarnet.network.transport.connections import ConnectionPool, list_direct_routes
from tests.support.network.members import DEADLINE_S, Members, RunningMember, create_members, wait_until

FAILURE = InstanceExited(
    "web exited.\nIt was killed.", where="web-0", hint="Fix it.", component="web", log=("a", "b"), observed={"k": "v"}
)


@dataclass
class Service:
    """Methods for tests. `running` counts the handlers that wait, and `sent` the bytes of `flood`."""

    running: int = 0
    sent: int = 0
    payloads: list[bytes] = field(default_factory=list)

    def register(self, member: RunningMember) -> None:
        for call in (self.echo, self.fail, self.hang):
            member.methods.add_call(call.__name__, call)
        for stream in (self.mirror, self.flood, self.fail_later, self.hang_stream):
            member.methods.add_stream(stream.__name__, stream)

    async def echo(self, caller: Member, provider_id: str, payload: bytes) -> bytes:
        self.payloads.append(payload)
        return payload or f"{caller.name} {provider_id}".encode()

    async def fail(self, caller: Member, provider_id: str, payload: bytes) -> bytes:
        if payload == b"bug":
            raise KeyError("a secret")
        raise NotFound("\x1b" * 10**6, log=("x" * 10**4,) * 1000) if payload == b"huge" else FAILURE

    async def hang(self, *_: object) -> bytes:
        self.running += 1
        try:
            return await asyncio.Future()
        finally:
            self.running -= 1

    async def hang_stream(self, *_: object) -> None:
        await self.hang()

    async def mirror(self, caller: Member, provider_id: str, payload: bytes, stream: PeerStream) -> None:
        await stream.send(f"{caller.name} {provider_id} ".encode() + payload)
        async for message in stream:
            await stream.send(message)
        await stream.send(b"end")

    async def flood(self, caller: Member, provider_id: str, payload: bytes, stream: PeerStream) -> None:
        for _ in range(int(payload)):
            await stream.send(bytes(MAX_MESSAGE_BYTES))
            self.sent += MAX_MESSAGE_BYTES

    async def fail_later(self, caller: Member, provider_id: str, payload: bytes, stream: PeerStream) -> None:
        await stream.send(b"first")
        raise FAILURE


@dataclass
class Pair:
    members: Members
    relay: RunningMember
    caller: RunningMember
    target: RunningMember
    service: Service

    async def call(self, method: str, payload: bytes = b"", timeout_s: float = DEADLINE_S) -> bytes:
        return await self.caller.calls.call(self.target.id, method, payload, provider_id="p", timeout_s=timeout_s)

    async def read_stream(self, method: str, payload: bytes = b"") -> list[bytes]:
        async with self.caller.calls.open_stream(self.target.id, method, payload) as stream:
            return [message async for message in stream]

    async def start_hanging(self) -> list[asyncio.Task]:
        tasks = [asyncio.create_task(self.call("hang")), asyncio.create_task(self.read_stream("hang_stream"))]
        await wait_until(lambda: self.service.running == 2)
        return tasks

    async def wait_until_reachable(self) -> None:
        async with asyncio.timeout(DEADLINE_S):
            while True:
                with suppress(NodeUnreachable):
                    assert await self.call("echo", b"x") == b"x"
                    return
                await asyncio.sleep(0.05)


@pytest.fixture
async def pair(request: pytest.FixtureRequest) -> AsyncIterator[Pair]:
    route = getattr(request, "param", "direct")
    async with create_members() as members:
        first = await members.add("relay" if route == "relayed" else "caller")
        caller = await members.add("caller", listens=False) if route == "relayed" else first
        target = await members.add("target", listens=route == "direct")
        (service := Service()).register(target)
        yield Pair(members, first, caller, target, service)


every_route = pytest.mark.parametrize("pair", ["direct", "reversed", "relayed"], indirect=True)
both_routes = pytest.mark.parametrize("pair", ["direct", "relayed"], indirect=True)
relayed = pytest.mark.parametrize("pair", ["relayed"], indirect=True)


async def collect_errors(tasks: list[asyncio.Task]) -> list[type]:
    results = await asyncio.wait_for(asyncio.gather(*tasks, return_exceptions=True), DEADLINE_S)
    return [type(result) for result in results]


@every_route
async def test_calls_and_streams_carry_their_data(pair: Pair) -> None:
    assert await pair.call("echo") == b"caller p"
    for size in (MAX_MESSAGE_BYTES, MAX_MESSAGE_BYTES + 1, MAX_PAYLOAD_BYTES):
        assert await pair.call("echo", payload := os.urandom(size)) == payload
    with pytest.raises(PayloadTooLarge):
        await pair.call("echo", bytes(MAX_PAYLOAD_BYTES + 1))

    async with pair.caller.calls.open_stream(pair.target.id, "mirror", b"hi", provider_id="p") as stream:
        assert await stream.receive() == b"caller p hi"
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(stream.receive(), 0.01)
        for message in (b"", b"a", os.urandom(2 * MAX_MESSAGE_BYTES)):
            await stream.send(message)
            assert await stream.receive() == message
        await stream.close_send()
        assert [message async for message in stream] == [b"end"]


async def test_errors_cross_intact_and_bounded(pair: Pair) -> None:
    for payload in (b"", bytes(2 * MAX_MESSAGE_BYTES)):
        with pytest.raises(InstanceExited) as raised:
            await pair.call("fail", payload)
        assert raised.value.details() == FAILURE.details()
    with pytest.raises(NotFound) as huge:
        await pair.call("fail", b"huge")
    assert set(huge.value.message) == {"?"}
    assert len(str(huge.value.details())) < 50_000
    with pytest.raises(IarnetError, match="Internal error") as bug:
        await pair.call("fail", b"bug")
    assert "secret" not in str(bug.value.details())
    for unknown in (pair.call("unknown"), pair.read_stream("unknown")):
        with pytest.raises(InvalidInput, match="does not offer the method 'unknown'"):
            await unknown


async def test_stream_error_reaches_a_reader_and_a_writer(pair: Pair) -> None:
    async def write_forever(stream: PeerStream) -> None:
        while True:
            await stream.send(bytes(MAX_MESSAGE_BYTES))

    for _ in range(20):
        async with pair.caller.calls.open_stream(pair.target.id, "fail_later") as stream:
            with pytest.raises(InstanceExited):
                await asyncio.wait_for(write_forever(stream), DEADLINE_S)
            assert await stream.receive() == b"first"
            with pytest.raises(InstanceExited):
                await stream.receive()


@both_routes
async def test_timeout_and_cancellation_stop_the_handler(pair: Pair) -> None:
    for task in await pair.start_hanging():
        task.cancel()
    await wait_until(lambda: not pair.service.running)
    with pytest.raises(NodeUnreachable, match=r"target did not answer the call hang within 0\.2 s"):
        await pair.call("hang", timeout_s=0.2)
    await wait_until(lambda: not pair.service.running)


async def test_another_member_at_the_address_receives_nothing(pair: Pair) -> None:
    impostor = await pair.members.add("impostor")
    (service := Service()).register(impostor)
    location = pair.caller.mode.engine.locate_member(pair.target.id)
    assert location
    pool = ConnectionPool(pair.caller.credentials, list_direct_routes, DEADLINE_S)
    client = CallClient(pair.caller.credentials, lambda _: replace(location, addresses=(impostor.address,)), pool)
    try:
        with pytest.raises(NodeUnreachable, match="certificate is not valid for that node"):
            await client.call(pair.target.id, "echo", b"secret")
        assert await client.call(impostor.id, "echo", b"public") == b"public"
    finally:
        await pool.aclose()
    assert service.payloads == [b"public"]


async def test_call_uses_a_route_that_is_advertised_while_it_connects(pair: Pair) -> None:
    current = pair.caller.mode.engine.locate_member(pair.target.id)
    assert current
    known = replace(current, addresses=())

    def list_routes(node_id: str, location: MemberLocation) -> list[connections.Route]:
        nonlocal known
        known = current
        return list_direct_routes(node_id, location)

    pool = ConnectionPool(pair.caller.credentials, list_routes, DEADLINE_S)
    try:
        assert await CallClient(pair.caller.credentials, lambda _: known, pool).call(pair.target.id, "echo", b"x")
    finally:
        await pool.aclose()


@both_routes
async def test_unread_stream_stalls_only_itself(pair: Pair) -> None:
    async with pair.caller.calls.open_stream(pair.target.id, "flood", b"100") as unread:
        assert len(await pair.read_stream("flood", b"100")) == 100
        assert await pair.call("echo") == b"caller p"
        await pair.caller.mode.ping(pair.target.id)
        assert pair.service.sent < (100 + 16) * MAX_MESSAGE_BYTES
        assert len([message async for message in unread]) == 100


@pytest.mark.parametrize(
    ("pair", "change", "error"),
    [
        ("direct", "target revokes caller", Unauthorized),
        ("direct", "caller revokes target", Unauthorized),
        ("direct", "caller denies target", Forbidden),
        ("direct", "remote access off", Forbidden),
        ("relayed", "target denies caller", Forbidden),
    ],
    indirect=["pair"],
)
async def test_losing_access_ends_open_calls(pair: Pair, change: str, error: type[IarnetError]) -> None:
    tasks = await pair.start_hanging()
    subject, verb, other = change.split()
    if verb == "revokes":
        getattr(pair, subject).credentials.add_revocations(pair.members.network.revoke(getattr(pair, other).id))
    elif verb == "denies":
        getattr(pair, subject).credentials.access_lists = AccessLists(deny=frozenset({other}))
    else:
        pair.target.allow_remote_access = False
    tasks += [asyncio.create_task(pair.call("echo")), asyncio.create_task(pair.read_stream("mirror"))]
    assert await collect_errors(tasks) == [error] * 4
    await wait_until(lambda: not pair.service.running)
    assert not pair.service.payloads


@relayed
async def test_remote_access_switch_spares_relaying_and_exempt_methods(pair: Pair) -> None:
    pair.relay.allow_remote_access = pair.target.allow_remote_access = False
    pair.target.methods.add_call("exempt", pair.service.echo, needs_remote_access=False)
    assert await pair.call("exempt") == b"caller p"


async def test_remote_access_switch_refuses_a_call_that_arrives_as_a_stream(pair: Pair) -> None:
    pair.target.allow_remote_access = False

    # A payload that exceeds one message is sent as a stream.
    with pytest.raises(Forbidden, match="Remote access is off"):
        await pair.call("echo", bytes(MAX_MESSAGE_BYTES + 1))
    assert not pair.service.payloads


async def test_limits_apply_per_member(pair: Pair, monkeypatch: pytest.MonkeyPatch) -> None:
    other = await pair.members.add("other")
    monkeypatch.setitem(peer_calls.MEMBER_LIMITS, "buffered bytes", 2 * MAX_MESSAGE_BYTES)
    with pytest.raises(ProviderError, match="buffered bytes"):
        await pair.call("echo", bytes(MAX_PAYLOAD_BYTES))
    monkeypatch.setitem(peer_calls.MEMBER_LIMITS, "open streams", 2)
    monkeypatch.setitem(peer_calls.MEMBER_LIMITS, "open calls", 1)
    tasks = await pair.start_hanging()
    with pytest.raises(ProviderError, match="limit of 1 open calls"):
        await pair.call("echo")
    monkeypatch.setitem(peer_calls.MEMBER_LIMITS, "open streams", 1)
    with pytest.raises(ProviderError, match="limit of 1 open streams"):
        await pair.read_stream("mirror")
    assert await other.calls.call(pair.target.id, "echo") == b"other "
    for task in tasks:
        task.cancel()
    await wait_until(lambda: not pair.service.running)
    assert await pair.call("echo") == b"caller p"


async def test_burst_of_calls_waits_instead_of_failing(pair: Pair) -> None:
    payloads = [b"%d" % number for number in range(5 * connections.MAX_CONCURRENT_CALLS)]
    assert await asyncio.gather(*(pair.call("echo", payload) for payload in payloads)) == payloads


@pytest.mark.parametrize(
    ("pair", "restarted"),
    [("direct", "target"), ("direct", "caller"), ("reversed", "target"), ("relayed", "target"), ("relayed", "relay")],
    indirect=["pair"],
)
async def test_calls_fail_during_a_restart_and_then_recover(pair: Pair, restarted: str) -> None:
    tasks = await pair.start_hanging()
    await getattr(pair, restarted).stop()
    assert await collect_errors(tasks) == [NodeUnreachable] * 2
    await wait_until(lambda: not pair.service.running)
    with pytest.raises(NodeUnreachable):
        await pair.call("echo")
    await getattr(pair, restarted).start()
    await pair.wait_until_reachable()


@relayed
async def test_relay_limits_connections_and_checks_tokens(pair: Pair) -> None:
    async with AsyncExitStack() as stack:

        async def connect(node_id: str) -> bytes | None:
            opening = pair.caller.calls.open_stream(pair.relay.id, "relay.connect", node_id.encode())
            return await (await stack.enter_async_context(opening)).receive()

        for _ in range(relay.MAX_RELAYED_PER_PAIR):
            assert await connect(pair.target.id) == b""
        with pytest.raises(ProviderError, match="too many connections"):
            await connect(pair.target.id)
        with pytest.raises(NodeUnreachable, match="no link"):
            await connect("127.0.0.1:22")
        assert await pair.relay.calls.call(pair.target.id, "echo") == b"relay "
        with pytest.raises(NotFound):
            await pair.caller.calls.call(pair.relay.id, "relay.accept", bytes(2 * MAX_MESSAGE_BYTES))
    await pair.wait_until_reachable()
