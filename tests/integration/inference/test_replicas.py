"""A node's replicas with their controller, a real store, and fake engines in processes of their own."""

import asyncio
import json
from collections.abc import AsyncIterator, Iterator
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, cast

import pytest

from iarnet.data.bindings.connections import describe_connection, name_password_secret
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.errors import InvalidInput, ServiceError, ServiceUnavailable
from iarnet.inference.attached_servers import attach_server, parse_server_url
from iarnet.inference.engine_client import parse_model_list
from iarnet.inference.replicas import ReplicaPool
from iarnet.models.activity_io import BeginChangeInput
from iarnet.models.inference import MAX_SERVER_MODELS, ModelReplica
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.provider import ProviderCapabilities, ProviderInfo
from iarnet.models.resource_binding import BindingOptions
from iarnet.models.source import GitSource
from iarnet.providers.base import ByteStream, Providers
from iarnet.providers.port_relay import SocketStream
from iarnet.runtime.controllers import ControllerRunner
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from iarnet.store.base import Store
from tests.support.conditions import wait_until
from tests.support.inference.fake_engine import FakeEngine, run_fake_engine
from tests.support.stores import new_store

KEY, SERVER = "sk-engine", "smol"
CHAT = {"model": "ignored", "messages": [{"role": "user", "content": "one two"}]}


def now() -> datetime:
    return datetime.now(UTC)


class ForwardingProvider:
    """A peer's provider whose instances all lead to one port, and the registry that has only this provider."""

    def __init__(self, port: int) -> None:
        capabilities = ProviderCapabilities(port_forwarding=True)
        self.info = ProviderInfo(id="far", name="docker on far", type="peer", node_id="1", capabilities=capabilities)
        self.port = port
        self.connections = 0
        self.stale: set[int] = set()

    def get(self, provider_id: str) -> "ForwardingProvider":
        return self

    def all(self) -> list["ForwardingProvider"]:
        return [self]

    @asynccontextmanager
    async def connect(self, name: str, port: int) -> AsyncIterator[ByteStream]:
        reader, writer = await asyncio.open_connection("127.0.0.1", self.port)
        number = self.connections = self.connections + 1
        stale = self.stale

        class Stream(SocketStream):
            async def send(self, data: bytes) -> None:
                await (self.close_send() if number in stale else super().send(data))

        try:
            yield Stream(reader, writer)
        finally:
            writer.close()


@dataclass
class Node:
    store: Store
    secrets: EncryptedSecretStore
    provider: ForwardingProvider
    pool: ReplicaPool

    @property
    def replica(self) -> ModelReplica:
        return self.pool.list_replicas()[0]

    async def wait_for_status(self, status: str) -> None:
        await wait_until(lambda: [each.status for each in self.pool.list_replicas()] == [status])

    async def attach(self, engine: FakeEngine) -> None:
        options: dict[str, Any] = {"project": "default", "actor": "ann", "take_from": None, "now": now()}
        url = parse_server_url(engine.url.replace("127.0.0.1", "localhost"), KEY)
        await attach_server(self.store, self.secrets, self.pool, name=SERVER, url=url, allows_local=True, **options)

    async def serve(self) -> None:
        """Store a server of llama.cpp with a running instance."""
        await self.secrets.put(name_password_secret(SERVER), KEY)
        resource = ManagedResource(name=SERVER, type="llama-cpp", model="org/Smol", created_at=now())
        await self.store.resources.create(resource)
        await self.store.apps.create(SERVER, GitSource(url=f"resource:{SERVER}", declaration="{}"), SERVER)
        change = BeginChangeInput(app=SERVER, cause="deploy", workflow_id="change.smol", run_id="1")
        epoch = (await self.store.deployments.begin(change)).epoch
        fields: dict[str, Any] = {"name": "smol-0", "app": SERVER, "component": "server", "revision": 1, "replica": 0}
        spec = InstanceSpec(**fields, kind="database", owner="here", epoch=epoch, image="engine")
        await self.store.instances.record_intent(spec, "far")
        await self.store.instances.record(
            Instance(**fields, epoch=epoch, provider_id="far", spec_hash=spec.spec_hash, state="pending")
        )
        await self.start_instance()

    async def start_instance(self) -> None:
        (instance,) = await self.store.instances.list(app=SERVER)
        running = {"state": "running", "address": "10.9.9.9", "started_at": now()}
        await self.store.instances.record(instance.model_copy(update=running))

    async def ask(self, **fields: Any) -> tuple[int, bytes]:
        async with self.pool.send(self.replica, "chat/completions", CHAT | fields) as response:
            return response.status, b"".join([chunk async for chunk in response.body])


@pytest.fixture
def engine() -> Iterator[FakeEngine]:
    with run_fake_engine([SERVER], key=KEY) as running:
        yield running


@pytest.fixture
async def node(tmp_path: Path, engine: FakeEngine) -> AsyncIterator[Node]:
    store, provider = await new_store(tmp_path / "store.db", now), ForwardingProvider(engine.port)
    secrets = EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32)
    providers = cast(Providers, provider)
    pool = ReplicaPool(
        store=store, secrets=secrets, providers=providers, catalog=ResourceCatalog(), clock=now, node="here"
    )
    async with ControllerRunner(store).run(pool.controller):
        yield Node(store, secrets, provider, pool)
    await store.aclose()


async def test_server_is_ready_only_after_it_has_answered_since_its_start(node: Node, engine: FakeEngine) -> None:
    await node.serve()
    await node.wait_for_status("ready")
    assert (node.pool.list_offered_models(), engine.read_counts()["requests"]) == (("org/Smol",), 1)
    assert json.loads((await node.ask())[1])["model"] == SERVER

    with run_fake_engine(["another"], key=KEY) as without_model:
        node.provider.port = without_model.port
        await node.start_instance()
        await node.wait_for_status("failing")
        assert ("a test request with status 404" in node.replica.message, node.pool.list_ready_models()) == (True, ())


async def test_connections_are_reused_and_a_stale_one_fails_no_request(node: Node) -> None:
    await node.serve()
    await node.wait_for_status("ready")
    before = node.provider.connections
    for _ in range(20):
        await node.ask()
    assert node.provider.connections - before < 5

    node.provider.stale.update(range(node.provider.connections + 1))

    assert ((await node.ask())[0], node.replica.status) == (200, "ready")


async def test_server_on_an_untrusted_peer_gets_no_prompt(node: Node, engine: FakeEngine) -> None:
    await node.serve()
    await node.wait_for_status("ready")

    node.provider.info = node.provider.info.model_copy(update={"trusted_with_secrets": False})

    with pytest.raises(ServiceUnavailable):
        await node.ask()
    assert (node.replica.status, "`iarnet network trust add far`" in node.replica.message) == ("untrusted", True)
    assert engine.read_counts()["requests"] == 1


@pytest.mark.parametrize(("is_attached", "streams"), [(True, 200), (False, 64)])
async def test_open_streams_are_counted_and_cancelled_when_they_are_left(
    node: Node, engine: FakeEngine, is_attached: bool, streams: int
) -> None:
    await (node.attach(engine) if is_attached else node.serve())
    await node.wait_for_status("ready")
    request = CHAT | {"stream": True, "max_tokens": 10_000, "delay_s": 0.2}
    async with AsyncExitStack() as stack:
        for _ in range(streams):
            await stack.enter_async_context(node.pool.send(node.replica, "chat/completions", request))
        assert node.replica.open_requests == streams

    await wait_until(lambda: engine.read_counts()["cancelled"] == streams)
    assert (node.replica.open_requests, node.replica.status) == (0, "ready")


async def test_lost_connection_marks_the_replica_as_failing_at_once(node: Node, engine: FakeEngine) -> None:
    await node.attach(engine)
    request = CHAT | {"stream": True, "max_tokens": 10_000, "delay_s": 0.05}
    async with node.pool.send(node.replica, "chat/completions", request) as response:
        engine.process.kill()
        with pytest.raises(ServiceError):
            _ = [chunk async for chunk in response.body]

    assert (node.replica.status, node.pool.list_offered_models()) == ("failing", ())


async def test_replica_that_responds_with_errors_fails_until_it_answers_again(node: Node, engine: FakeEngine) -> None:
    await node.attach(engine)
    engine.set_status(500)
    assert (await node.ask())[0] == 500
    await node.wait_for_status("failing")

    engine.set_status(200)
    await node.pool.refresh(SERVER)

    assert node.replica.status == "ready"


async def test_key_of_an_attached_server_cannot_be_bound(node: Node, engine: FakeEngine) -> None:
    await node.attach(engine)
    with pytest.raises(InvalidInput, match="is a model server"):
        describe_connection(
            ResourceCatalog(), await node.store.resources.get(SERVER), BindingOptions(resource=SERVER)
        )


async def test_removed_server_finishes_its_streams(node: Node, engine: FakeEngine) -> None:
    await node.attach(engine)
    request = CHAT | {"stream": True, "max_tokens": 10, "delay_s": 0.1}
    async with node.pool.send(node.replica, "chat/completions", request) as response:
        await node.store.resources.delete(SERVER)
        await wait_until(lambda: not node.pool.list_replicas())

        assert b"[DONE]" in b"".join([chunk async for chunk in response.body])


@pytest.mark.parametrize(
    "body", [b"", b"[]", b'{"data": 1}', b'{"data": [1, {}, {"id": 2}, {"id": ""}]}', b"[" * 9999], ids=range(5)
)
def test_malformed_list_has_no_models(body: bytes) -> None:
    assert parse_model_list(body) == []


def test_long_list_is_not_read_to_its_end() -> None:
    body = json.dumps({"data": [{"id": str(number)} for number in range(10_000)]}).encode()
    assert len(parse_model_list(body)) == MAX_SERVER_MODELS + 1
