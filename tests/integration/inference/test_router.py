"""Routing between members, over real gossip, gRPC and mTLS. The member `far` accepts no connections."""

import asyncio
import json
from collections.abc import AsyncIterator, Iterator
from contextlib import AsyncExitStack
from dataclasses import dataclass

import pytest

from iarnet.errors import Forbidden, InvalidInput, NotFound, ServiceUnavailable, TooManyRequests
from iarnet.inference.remote_replicas import CALL_MODEL
from iarnet.models.inference import ModelCaller, TokenUsage
from iarnet.models.network import NodeInfo
from tests.support.inference.fake_engine import FakeEngine, run_fake_engine
from tests.support.inference.routers import ENGINE_MODEL, MODEL, RoutingNode, create_chat_request, create_http_client
from tests.support.network.members import DEADLINE_S, RunningMember, create_members, wait_until

CALLER = ModelCaller(name="ada", project="vision")
ENDLESS = {"stream": True, "max_tokens": 10**6, "metadata": {"delay_s": "0.2"}}


@dataclass
class Network:
    members: dict[str, RunningMember]
    nodes: dict[str, RoutingNode]
    engines: dict[str, FakeEngine]
    stack: AsyncExitStack

    async def advertise(self, name: str, *models: str, allow_remote_access: bool = True) -> None:
        member = self.members[name]
        member.allow_remote_access = allow_remote_access
        info = NodeInfo(id=member.id, name=name, address=member.address, supported_models=models)
        member.mode.publish(info.model_copy(update={"allow_remote_access": allow_remote_access}))
        await wait_until(
            lambda: any(
                (peer.info.name, peer.info.supported_models, peer.info.allow_remote_access)
                == (name, models, allow_remote_access)
                for peer in self.nodes["home"].list_peers()
            )
        )

    async def serve(self, *names: str) -> None:
        for name in names:
            self.nodes[name].add_replica("server", self.engines[name])
        await asyncio.gather(*(self.advertise(name, MODEL) for name in names if name != "home"))

    async def ask(self, **fields: object) -> str:
        """Return the label of the engine that answers."""
        async with self.nodes["home"].router.send(CALLER, create_chat_request(**fields)) as response:
            answer = json.loads(b"".join([chunk async for chunk in response.body]))
        assert answer["model"] == MODEL
        return str(answer["choices"][0]["message"]["content"].split()[0])

    async def start_stream(self, node: str = "home") -> str:
        """Leave a stream open until `stack` closes, and return the label of its engine."""
        sending = self.nodes[node].router.send(CALLER, create_chat_request(**ENDLESS))
        first = await anext((await self.stack.enter_async_context(sending)).body)
        return str(json.loads(first.splitlines()[0].removeprefix(b"data:"))["choices"][0]["delta"]["content"])


@pytest.fixture
def engines() -> Iterator[dict[str, FakeEngine]]:
    with (
        run_fake_engine([ENGINE_MODEL], label="home") as home,
        run_fake_engine([ENGINE_MODEL], label="near") as near,
        run_fake_engine([ENGINE_MODEL], label="far") as far,
    ):
        yield {"home": home, "near": near, "far": far}


@pytest.fixture
async def network(engines: dict[str, FakeEngine]) -> AsyncIterator[Network]:
    async with create_members() as started, create_http_client() as http, AsyncExitStack() as stack:
        members = {name: await started.add(name, listens=name != "far") for name in engines}
        nodes = {name: RoutingNode(name, http, each.calls, each.mode.list_peers) for name, each in members.items()}
        for name, node in nodes.items():
            node.router.register(members[name].methods)
        yield Network(members, nodes, engines, stack)


async def wait_for_count(engine: FakeEngine, name: str, count: int) -> None:
    async with asyncio.timeout(DEADLINE_S):
        while engine.read_counts()[name] != count:  # noqa: ASYNC110
            await asyncio.sleep(0.02)


async def test_requests_go_to_the_fewest_open_and_are_metered_on_both_nodes(network: Network) -> None:
    await network.serve("home", "near", "far")
    home, far = network.nodes["home"], network.nodes["far"]
    assert home.router.list_models() == {MODEL: ["far", "home", "near"]}
    for _ in range(2):
        assert {await network.start_stream() for _ in range(3)} == {"home", "near", "far"}
    await network.stack.aclose()
    for engine in network.engines.values():
        await wait_for_count(engine, "cancelled", 2)
    assert all(usage.is_estimated and usage.prompt_tokens and usage.completion_tokens for *_, usage in home.records)
    await wait_until(lambda: len(home.records) == 6 and len(far.records) == 2)

    # The owner's own clients keep it busy, which its next response reveals.
    home.update_replica("server", status="stopped")
    network.nodes["near"].untrusted.add("far")
    assert [await network.start_stream("near") for _ in range(2)] == ["near", "near"]
    answers = [await network.ask() for _ in range(12)]
    assert answers.count("near") <= 1
    usage = TokenUsage(prompt_tokens=3, completion_tokens=4)
    assert (CALLER, "far", usage) in home.records
    assert far.records[-1] == (ModelCaller(name="home", node="home"), "far", usage)
    await network.stack.aclose()


async def test_failures_before_the_first_byte_are_retried_and_avoided(network: Network) -> None:
    await network.serve("near", "far")
    home, near, far = network.nodes["home"], network.engines["near"], network.engines["far"]
    with pytest.raises(ServiceUnavailable, match="no healthy replica"):
        await network.ask(stream=True, metadata={"break_after": "0"})
    assert (near.read_counts()["requests"], far.read_counts()["requests"], home.records) == (1, 1, [])

    far.set_status(500)
    assert await network.ask() == "near"
    far.set_status(200)
    assert {await network.ask() for _ in range(10)} == {"near"}

    far.set_status(429)
    network.nodes["near"].retry_after_s = 7
    with pytest.raises(TooManyRequests) as busy:
        await network.ask()
    assert busy.value.retry_after_s == 1
    far.set_status(503)
    with pytest.raises(TooManyRequests) as limited:
        await network.ask()
    assert limited.value.retry_after_s == 7

    far.set_status(200)
    network.nodes["near"].retry_after_s = 0
    await network.members["near"].stop()
    assert {await network.ask() for _ in range(4)} == {"far"}


async def test_errors_say_why_an_owner_cannot_be_called(network: Network) -> None:
    await network.serve("far")
    home, far = network.nodes["home"], network.nodes["far"]
    home.untrusted.add("far")
    with pytest.raises(Forbidden, match="far is not trusted") as untrusted:
        await network.ask()
    assert "iarnet network trust add far" in untrusted.value.hint
    assert home.router.list_models() == {}
    home.untrusted.clear()

    network.members["far"].allow_remote_access = False
    with pytest.raises(Forbidden, match="Remote access is off on the node far"):
        await network.ask()
    await network.advertise("far", allow_remote_access=False)
    with pytest.raises(Forbidden, match="Remote access is off on the node far"):
        await network.ask()

    far.update_replica("server", status="failing")
    await network.advertise("far")
    with pytest.raises(ServiceUnavailable, match="No replica on the node far answers"):
        await network.ask()

    far.update_replica("server", status="ready")
    far.offers_models = False
    with pytest.raises(NotFound):
        await network.ask()
    assert network.engines["far"].read_counts()["requests"] == 0


async def test_owner_validates_requests_and_never_forwards_them(network: Network) -> None:
    await network.serve("far")
    request = create_chat_request().encoded
    for payload, error in (
        (b"chat/completions\n" + request, NotFound),
        (b"../api/delete\n" + request, InvalidInput),
        (b'chat/completions\n{"keep_alive":0,' + request[1:], InvalidInput),
    ):
        async with network.members["near"].calls.open_stream(
            network.members["home"].id, CALL_MODEL, payload
        ) as stream:
            with pytest.raises(error):
                await stream.receive()
    assert network.engines["far"].read_counts()["requests"] == 0


async def test_cancelled_request_without_a_stream_stops_the_engine(network: Network) -> None:
    await network.serve("far")
    asking = asyncio.create_task(network.ask(metadata={"delay_s": "600"}))
    await wait_for_count(network.engines["far"], "open", 1)
    asking.cancel()
    await wait_for_count(network.engines["far"], "cancelled", 1)
    await wait_until(lambda: network.nodes["far"].records)
    assert [usage.is_estimated for *_, usage in network.nodes["home"].records] == [True]


async def test_two_hundred_streams_and_a_large_request_reach_a_member(network: Network) -> None:
    await network.serve("far")
    assert set(await asyncio.gather(*(network.start_stream() for _ in range(200)))) == {"far"}
    assert network.engines["far"].read_counts()["open"] == 200
    assert await network.ask(messages=[{"role": "user", "content": "x" * 7_900_000}]) == "far"
    excess = await asyncio.gather(*(network.start_stream() for _ in range(60)), return_exceptions=True)
    assert {type(each) for each in excess} == {str, TooManyRequests}
    await network.stack.aclose()
    await wait_for_count(network.engines["far"], "open", 0)
