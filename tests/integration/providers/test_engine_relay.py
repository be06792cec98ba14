"""The leader registers the engine of another process, and reaches it through that process."""

from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, aclosing
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from secrets import token_hex

import pytest

from iarnet.errors import Conflict, ProviderUnavailable
from iarnet.models.node_process import NodeRecord
from iarnet.models.provider import ProviderRegistration
from iarnet.providers.docker.container_spec import OWNER_LABEL
from iarnet.providers.docker.exec_stream import open_exec_stream
from iarnet.providers.docker.factory import DockerOptions
from iarnet.providers.docker_engine.client import connect_docker_engine, read_engine_id
from iarnet.providers.registry import ProviderRegistry
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from tests.support.node.linked_processes import KEY, LinkedProcess, LinkedProcesses
from tests.support.providers.docker_engine import IMAGE, engine_url, sweeping_client
from tests.support.stores import new_store
from workers.adapters.internal import OwnEngine
from workers.adapters.process_engines import ProcessEngineRegistrar

pytestmark = pytest.mark.needs("docker")


@dataclass
class Leader:
    processes: LinkedProcesses
    process: LinkedProcess
    providers: ProviderRegistry
    engine: OwnEngine

    async def add(self, registration: ProviderRegistration) -> None:
        await self.providers.register(registration)
        await self.processes.store.providers.register(registration)

    async def reconcile(self) -> list[str]:
        store = self.processes.store
        await ProcessEngineRegistrar(store, self.providers, self.add, self.providers.unregister).reconcile()
        return [each.id for each in await store.providers.list_registrations()]


@pytest.fixture
async def leader(tmp_path: Path) -> AsyncIterator[Leader]:
    now, url = datetime.now(UTC), engine_url()
    async with AsyncExitStack() as stack:
        store = await stack.enter_async_context(aclosing(await new_store(tmp_path / "store.db", lambda: now)))
        processes = LinkedProcesses(stack, store, tmp_path)
        process = await processes.start("first")
        await store.processes.initialize_node(NodeRecord(engine_id="the engine of the first process"))
        secrets, options = EncryptedSecretStore(MemoryCiphertextStore(), KEY), process.internal.relays.open_socket
        providers = ProviderRegistry(node="n", owner="n", secrets=secrets, docker=DockerOptions(open_relay=options))
        async with aclosing(providers):
            yield Leader(processes, process, providers, OwnEngine(await read_engine_id(url), url))


async def test_engine_is_reached_through_whichever_process_has_it(leader: Leader) -> None:
    second = await leader.processes.start("second", leader.engine)
    assert await leader.reconcile() == ["docker-second"]
    provider, owner = leader.providers.get("docker-second"), f"test-{token_hex(4)}"
    assert provider.info.host == "127.0.0.1"

    with sweeping_client(leader.engine.url, owner) as docker:
        container = docker.create_container(IMAGE, ["sleep", "300"], labels={OWNER_LABEL: owner})["Id"]
        docker.start(container)
        async with connect_docker_engine(provider.connection) as engine:
            session = await open_exec_stream(engine, container, ["wc", "-c"])
            for _ in range(50):
                await session.write(b"x" * 100_000)
            await session.close_stdin()
            assert (await session.read()).strip() == b"5000000"
            session.close()

    await second.stack.aclose()
    await leader.processes.store.processes.remove("second")
    await leader.processes.refresh()
    with pytest.raises(ProviderUnavailable) as lost:
        await read_engine_id(provider.connection)
    assert "iarnet doctor" in lost.value.hint

    renamed = await leader.processes.start("renamed", leader.engine)
    assert await leader.reconcile() == ["docker-second"]
    assert (await provider.check_health()).reachable

    await renamed.stack.aclose()
    leader.process.internal.engine.id, leader.process.internal.engine.url = leader.engine.id, leader.engine.url
    assert await read_engine_id(provider.connection) == leader.engine.id


async def test_engine_that_is_a_provider_is_not_registered_again(leader: Leader) -> None:
    registration = ProviderRegistration(id="rack", name="Rack", type="docker", url=leader.engine.url)
    await leader.processes.store.providers.register(registration)
    await leader.processes.start("second", leader.engine)
    await leader.processes.start("beside-the-first", OwnEngine("the engine of the first process", leader.engine.url))
    with pytest.raises(Conflict, match="until the provider rack answers"):
        await leader.reconcile()
    await leader.providers.register(registration)
    assert await leader.reconcile() == ["rack"]
    await leader.providers.unregister("rack")
    assert await leader.reconcile() == ["rack"]
