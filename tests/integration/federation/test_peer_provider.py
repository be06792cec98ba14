"""What `PeerProvider` and its dispatcher refuse from each other, over gRPC and mTLS."""

import asyncio
import json
import time
from collections.abc import AsyncIterator
from typing import Any, NoReturn

import pytest

from iarnet.errors import ProviderError, ProviderRefused, ProviderUnavailable, WrongPort
from iarnet.models.component import EnvVar, HealthCheck
from iarnet.models.container import ContainerFile
from iarnet.models.instance import InstanceSpec, LogQuery
from iarnet.models.network import Member
from iarnet.network.base import PeerMethod, PeerStream
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.providers.peer.codec import MAX_ARGUMENT_BYTES
from iarnet.providers.peer.methods import CALLS, ENSURE_IMAGE, EXECUTE, FEEDS
from iarnet.providers.peer.provider import PeerProvider
from tests.support.providers.peer_harness import BORROWER, PeerPair, create_peer_pair
from tests.support.providers.provider_harness import TIMEOUT_S, MemoryHarness, instance_spec

NAME = "iarnet-shop-web-r1-0"
INSTANCE = {"name": NAME, "app": "shop", "component": "web", "provider_id": "x", "spec_hash": "", "state": "running"}


@pytest.fixture
async def pair() -> AsyncIterator[PeerPair]:
    async with create_peer_pair() as made:
        yield made


def lend(pair: PeerPair, **changes: Any) -> tuple[PeerProvider, MemoryProvider]:
    memory = MemoryProvider(owner="scoped")
    return pair.lend("scoped", lambda: memory, **changes), memory


def create_spec(**changes: Any) -> InstanceSpec:
    return instance_spec(MemoryHarness(BORROWER, "shop"), **changes)


def forge_reply(pair: PeerPair, method: str, reply: object) -> None:
    async def answer(*_: object) -> bytes:
        return reply if isinstance(reply, bytes) else json.dumps(reply).encode()

    pair.lender.methods.calls[f"provider.{method}"] = PeerMethod(answer, needs_remote_access=True)


async def test_deploy_sends_exactly_the_secrets_of_the_spec(pair: PeerPair) -> None:
    provider, memory = lend(pair)
    in_command, in_check = "a" * 24, "b" * 24
    spec = create_spec(
        env=(EnvVar(name="URL", value="db://{secret}@db", secret="apps/shop/db/password"),),
        files=(ContainerFile(name="key", path="/run/key", secret="apps/shop/web/key"),),
        command=("run", f"--token=__secret_{in_command}__"),
        health=HealthCheck(type="command", command=("check", f"__secret_{in_check}__")),
    )
    assert (await provider.deploy(spec)).spec_hash == spec.spec_hash
    names = [
        "apps/shop/db/password",
        "apps/shop/web/key",
        f"apps/shop/.env/{in_command}",
        f"apps/shop/.env/{in_check}",
    ]
    assert pair.scopes[provider.info.remote_id].received == [{name: name[::-1] for name in names}]
    assert [stored for stored, _ in memory.snapshot()] == [spec.model_copy(update={"owner": "scoped"})]


async def test_untrusted_peer_gets_no_spec_with_secrets(pair: PeerPair) -> None:
    provider, _ = lend(pair, trusted_with_secrets=False)
    with pytest.raises(ProviderRefused, match="not trusted"):
        await provider.deploy(create_spec(env=(EnvVar(name="KEY", secret="apps/shop/web/key"),)))
    assert pair.scopes[provider.info.remote_id].received == []
    assert (await provider.deploy(create_spec())).state == "running"


async def test_dispatcher_refuses_invalid_payloads(pair: PeerPair) -> None:
    provider, memory = lend(pair)
    spec = create_spec().model_dump(mode="json")
    host_mount = {"name": "/etc", "path": "/host"}
    cases = [
        ("inspect", b"\xff", "InvalidInput"),
        ("inspect", b"[" * 100_000, "InvalidInput"),
        ("inspect", b'{"name": "../../info"}', "InvalidInput"),
        ("list_instances", b'{"owner": "another"}', "InvalidInput"),
        ("remove", json.dumps({"name": NAME, "epoch": 2**70}).encode(), "InvalidInput"),
        ("release", b'{"app": "shop", "epoch": 1, "volumes": ["a/../../b"]}', "InvalidInput"),
        ("deploy", json.dumps({"spec": spec | {"privileged": True}}).encode(), "InvalidInput"),
        ("deploy", json.dumps({"spec": spec | {"volumes": [host_mount]}}).encode(), "InvalidInput"),
        ("deploy", json.dumps({"spec": spec | {"container": {"binds": ["/:/host"]}}}).encode(), "InvalidInput"),
        ("deploy", json.dumps({"spec": spec, "secrets": {"key": ["hunter2"]}}).encode(), "InvalidInput"),
        ("deploy", b" " * (MAX_ARGUMENT_BYTES + 1), "PayloadTooLarge"),
    ]
    for method, payload, code in cases:
        reply = await pair.borrower.calls.call(
            pair.lender.id, f"provider.{method}", payload, provider_id=provider.info.remote_id
        )
        assert (json.loads(reply)["error"]["code"], b"hunter2" in reply) == (code, False), payload[:80]
    assert memory.snapshot() == []


async def test_refuses_invalid_replies(pair: PeerPair) -> None:
    provider, _ = lend(pair)
    for reply in (
        b"\xff",
        [],
        {"result": 5},
        {"error": {"code": 5}},
        {"result": INSTANCE | {"name": "iarnet-shop-web-r1-1"}},
        {"result": INSTANCE | {"app": "bank"}},
        {"result": INSTANCE | {"replica": 1}},
        {"result": INSTANCE | {"epoch": 2**64}},
        {"result": INSTANCE | {"notes": ["x" * 4000] * 20}},
    ):
        forge_reply(pair, "inspect", reply)
        with pytest.raises(ProviderRefused, match="invalid reply"):
            await provider.inspect(NAME)
    forge_reply(pair, "list_instances", {"result": [INSTANCE | {"name": "iarnet-shop-web-cache-r1-0"}]})
    with pytest.raises(ProviderRefused, match="invalid reply"):
        await provider.list_instances(BORROWER)
    forge_reply(pair, "deploy", {"result": INSTANCE})
    with pytest.raises(ProviderRefused, match="does not match its spec"):
        await provider.deploy(create_spec())


async def test_refuses_an_impossible_capacity(pair: PeerPair) -> None:
    provider, _ = lend(pair)
    honest = (await provider.capacity()).model_dump(mode="json")
    for lie in (
        {"available": {"memory_bytes": 2**50}},
        {"used": {"cpu_millis": -1}},
        {"total": {"cpu_millis": 2**70}},
    ):
        forge_reply(pair, "capacity", {"result": honest | lie})
        with pytest.raises(ProviderRefused, match="invalid reply"):
            await provider.capacity()


async def test_refuses_an_endless_log(pair: PeerPair) -> None:
    provider, _ = lend(pair)

    async def flood(member: Member, provider_id: str, payload: bytes, stream: PeerStream) -> None:
        for _ in range(1000):
            await stream.send(b'{"result": {"instance": "other", "text": "spam"}}')

    pair.lender.methods.streams["provider.logs"] = PeerMethod(flood, needs_remote_access=True)
    with pytest.raises(ProviderRefused, match="more log lines"):
        _ = [line async for line in provider.logs(NAME, LogQuery(tail=10))]


async def test_peer_speaks_only_for_its_own_provider(pair: PeerPair) -> None:
    provider, _ = lend(pair)
    forge_reply(pair, "inspect", {"result": INSTANCE | {"provider_id": "local-docker", "message": "a\x1b[2J\x00"}})
    instance = await provider.inspect(NAME)
    assert instance
    assert (instance.provider_id, instance.message) == (provider.info.id, "a?[2J?")


async def test_error_cannot_set_overrides_or_leave_the_contract(pair: PeerPair) -> None:
    provider, _ = lend(pair)
    observed = {"web.port": "3000", "web.image": "evil", "db.port": "1"}
    error = {"code": "WrongPort", "message": "wrong", "component": "web", "observed": observed}
    for component, expected in (("web", {"web.port": "3000"}), ("db", {})):
        forge_reply(pair, "wait_ready", {"error": error | {"component": component}})
        with pytest.raises(WrongPort) as raised:
            await provider.wait_ready(create_spec(), "healthy")
        assert raised.value.observed == expected
    forge_reply(pair, "inspect", {"error": {"code": "Cancelled", "message": "no"}})
    with pytest.raises(ProviderError):
        await provider.inspect(NAME)


async def test_loss_of_the_peer_ends_running_calls_and_streams(pair: PeerPair) -> None:
    provider, memory = lend(pair)
    await provider.deploy(create_spec(kind="job"))
    memory.write_log(NAME, "first")
    lines = provider.logs(NAME, LogQuery(follow=True))
    await anext(lines)
    session = await provider.execute(NAME, ("cat",), stdin=True)
    waits = (provider.wait_ready(create_spec(kind="job"), "completed"), anext(lines), session.read())
    tasks = [asyncio.ensure_future(wait) for wait in waits]
    await provider.inspect(NAME)

    provider.connection.set_problem("Node lender is dead.")
    errors = await asyncio.wait_for(asyncio.gather(*tasks, return_exceptions=True), TIMEOUT_S)
    assert [type(error) for error in errors] == [ProviderUnavailable] * 3
    assert (await provider.check_health()).problem == "Node lender is dead."
    provider.connection.set_problem("")
    assert (await provider.check_health()).reachable


async def test_error_tells_a_new_outage_from_a_lasting_one(pair: PeerPair) -> None:
    provider, _ = lend(pair)

    async def fail() -> float:
        with pytest.raises(ProviderUnavailable) as raised:
            await provider.inspect(NAME)
        return raised.value.answered_at

    provider.connection.set_problem("Node lender is dead.")
    first = await fail()
    assert await fail() == first
    provider.connection.set_problem("")
    await pair.lender.stop()
    assert await fail() > first


async def test_error_tells_when_the_owner_last_reached_its_provider(pair: PeerPair) -> None:
    answered_at = 0.0

    class Unreachable(MemoryProvider):
        async def inspect(self, name: str) -> NoReturn:
            error = ProviderUnavailable("The API server is unreachable.")
            error.answered_at = answered_at
            raise error

    provider = pair.lend("scoped", lambda: Unreachable(owner="scoped"))

    async def fail() -> float:
        with pytest.raises(ProviderUnavailable, match="API server") as raised:
            await provider.inspect(NAME)
        return raised.value.answered_at

    assert await fail() == 0
    answered_at = time.monotonic()
    assert answered_at <= await fail() <= time.monotonic()

    # The outage lasts, so the last answer is older than the previous failure.
    answered_at, failed_at = answered_at - TIMEOUT_S, time.monotonic()
    assert await fail() < failed_at


async def test_calls_wait_for_a_peer_that_is_being_upgraded(pair: PeerPair) -> None:
    provider, _ = lend(pair)
    provider.connection.expect_return("Node lender is being upgraded.", 600)
    check = asyncio.create_task(provider.check_health())
    assert (await asyncio.wait([check], timeout=0.1))[1]
    provider.connection.set_problem("")
    assert (await check).reachable

    provider.connection.expect_return("Node lender is being upgraded.", 0.01)
    assert (await provider.check_health()).problem == "Node lender is being upgraded."


async def test_stopped_peer_is_unavailable(pair: PeerPair) -> None:
    provider, _ = lend(pair)
    await pair.lender.stop()
    with pytest.raises(ProviderUnavailable):
        await provider.inspect(NAME)


def test_every_method_is_documented(pytestconfig: pytest.Config) -> None:
    text = (pytestconfig.rootpath / "docs/peer-providers.md").read_text()
    names = [*(method.name for method in (*CALLS, *FEEDS)), EXECUTE, ENSURE_IMAGE]
    assert [name for name in names if f"`{name}`" not in text] == []
