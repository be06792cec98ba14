"""A provider is attached completely, or not at all and retried later."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any, cast

import pytest
from temporalio.client import Client
from temporalio.service import RPCError, RPCStatusCode

from iarnet.config.settings import Settings
from iarnet.models.provider import ProviderRegistration
from iarnet.monitoring.provider_monitor import ProviderMonitor
from iarnet.monitoring.registry import ProviderMonitorRegistry
from iarnet.providers.base import Provider
from iarnet.providers.builds.pool import BuilderPool
from iarnet.providers.docker.factory import DockerOptions
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.providers.registry import ProviderRegistry
from iarnet.runtime.controllers import ControllerRunner
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from iarnet.store.sql import SqlStore
from iarnet.traffic.gateway.noop import NoopGateway
from tests.support.stores import new_store
from tests.unit.monitoring.conftest import clock
from workers.adapters.gateways import NodeGateways
from workers.adapters.providers import ProviderSupervisor
from workers.adapters.remote_gateways import DEFAULT_GATEWAY_IMAGE, RemoteGateways
from workers.node import utc_now
from workflows.runtime.search_attributes import NODE_SEARCH_ATTRIBUTE

UNREACHABLE_REGISTRATION = ProviderRegistration(
    id="far", name="Far", type="docker", url="tcp://127.0.0.1:1", config={"insecure": "true"}
)


class FakeTemporalClient:
    """A Temporal client stub that fails while `unavailable` is set."""

    def __init__(self) -> None:
        self.unavailable = True
        self.started: list[str] = []

    async def start_workflow(self, *args: Any, id: str, **values: Any) -> "FakeWatchHandle":
        if self.unavailable:
            raise RPCError("no answer", RPCStatusCode.UNAVAILABLE, b"")
        self.started.append(id)
        return FakeWatchHandle()


class FakeWatchHandle:
    async def describe(self) -> "FakeWatchHandle":
        return self

    @property
    def typed_search_attributes(self) -> dict[Any, str]:
        return {NODE_SEARCH_ATTRIBUTE: "here"}

    async def signal(self, name: str, *args: Any) -> None:
        pass


class SupervisorHarness:
    def __init__(self, store: SqlStore, directory: Path) -> None:
        secrets = EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32)
        self.temporal = FakeTemporalClient()
        self.watched: list[str] = []
        self.monitors = ProviderMonitorRegistry(self._monitor)
        self.gateways = NodeGateways(store.traffic)
        self.remotes = RemoteGateways(Settings(data_dir=directory), store, secrets, self.gateways, utc_now)
        self.providers = ProviderRegistry(
            node="here", owner="here", secrets=secrets, docker=DockerOptions(gateway_image=DEFAULT_GATEWAY_IMAGE)
        )
        self.store = store
        self.supervisor = ProviderSupervisor(
            node="here",
            providers=self.providers,
            store=store,
            monitors=self.monitors,
            builder=BuilderPool(lambda url: pytest.fail("nothing is built"), lambda: pytest.fail("nothing is built")),
            remote_gateways=self.remotes,
            client=cast(Client, self.temporal),
            local_provider_id="local-docker",
            docker_urls=(),
            clock=clock,
        )

    def ids(self) -> list[str]:
        return [provider.info.id for provider in self.providers.all()]

    def _monitor(self, provider: Provider, _: object) -> ProviderMonitor:
        self.watched.append(provider.info.id)
        return ProviderMonitor(provider, self.store, "here", clock, NoopGateway())


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[SupervisorHarness]:
    store = await new_store(tmp_path / "iarnet.db", clock)
    harness = SupervisorHarness(store, tmp_path)
    yield harness
    await harness.monitors.aclose()
    await harness.remotes.aclose()
    await harness.providers.aclose()
    await store.aclose()


async def test_provider_is_not_attached_until_its_watch_starts(node: SupervisorHarness) -> None:
    before = asyncio.all_tasks()
    with pytest.raises(RPCError):
        await node.supervisor.attach_existing(MemoryProvider("one"))
    assert node.ids() == []
    assert asyncio.all_tasks() == before, "its monitor was stopped"
    node.temporal.unavailable = False
    await node.supervisor.attach_existing(MemoryProvider("one"))
    assert (node.ids(), node.watched, node.temporal.started) == (["one"], ["one", "one"], ["provider.one"])


async def test_retries_remote_provider_with_its_gateway(node: SupervisorHarness) -> None:
    await node.store.providers.register(UNREACHABLE_REGISTRATION)
    with pytest.raises(RPCError):
        async with node.supervisor.supervise(ControllerRunner()):
            pass
    assert (node.ids(), dict(node.gateways.all())) == ([], {})
    node.temporal.unavailable = False
    async with node.supervisor.supervise(ControllerRunner()):
        assert (node.ids(), list(node.gateways.all())) == (["far"], ["far"])
    assert node.temporal.started == ["provider.far"]
