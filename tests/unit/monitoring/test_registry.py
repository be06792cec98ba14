"""Following a provider's events works across detaching and reattaching the provider."""

import asyncio
from collections.abc import AsyncIterator, Callable
from typing import Any, cast

import pytest
from temporalio.client import Client
from temporalio.testing import ActivityEnvironment

from activities.watches import WatchActivities
from iarnet.errors import NotFound
from iarnet.models.activity_io import FollowProviderInput, ProviderEventBatch
from iarnet.models.resources import Resources
from iarnet.monitoring.provider_monitor import ProviderMonitor
from iarnet.monitoring.registry import ProviderMonitorRegistry
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.providers.registry import ProviderRegistry
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from iarnet.store.sql import SqlStore
from iarnet.traffic.gateway.noop import NoopGateway
from tests.contract.store.builders import spec
from tests.unit.monitoring.conftest import clock


class SignalRecorder:
    """Stub of both the Temporal client and the workflow handle, which records the signals."""

    def __init__(self) -> None:
        self.batches: asyncio.Queue[ProviderEventBatch] = asyncio.Queue()

    def get_workflow_handle(self, id: str) -> "SignalRecorder":
        return self

    async def signal(self, name: str, batch: ProviderEventBatch) -> None:
        await self.batches.put(batch)

    async def start_workflow(self, *args: Any, **values: Any) -> None: ...


@pytest.fixture
async def monitors(store: SqlStore) -> AsyncIterator[ProviderMonitorRegistry]:
    registry = ProviderMonitorRegistry(
        lambda p, usage: ProviderMonitor(p, store, "here", clock, NoopGateway(), sum_machine_usage=usage)
    )
    yield registry
    await registry.aclose()


@pytest.fixture
def signals() -> SignalRecorder:
    return SignalRecorder()


@pytest.fixture
def follow(
    store: SqlStore, monitors: ProviderMonitorRegistry, signals: SignalRecorder
) -> Callable[[str], asyncio.Task[None]]:
    secrets = EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32)
    providers = ProviderRegistry(node="here", owner="here", secrets=secrets)
    activities = WatchActivities(store, providers, monitors, cast(Client, signals), clock)

    def start_following(provider_id: str) -> asyncio.Task[None]:
        request = FollowProviderInput(provider_id=provider_id, session="s")
        return asyncio.create_task(ActivityEnvironment().run(activities.follow_provider, request))

    return start_following


async def test_cannot_follow_unknown_provider(follow: Callable[[str], asyncio.Task[None]]) -> None:
    with pytest.raises(NotFound, match="does not monitor provider nowhere"):
        await follow("nowhere")


async def test_follows_provider_across_reattachment(
    monitors: ProviderMonitorRegistry, signals: SignalRecorder, follow: Callable[[str], asyncio.Task[None]]
) -> None:
    await monitors.add(MemoryProvider("one"))
    await monitors.remove("one")
    following = follow("one")
    cursors = []
    for _ in range(2):
        await monitors.add(MemoryProvider("one"))
        batch = await asyncio.wait_for(signals.batches.get(), 10)
        assert batch.status == "active"
        cursors.append(batch.cursor)
        await monitors.remove("one")
    assert cursors == sorted(set(cursors))
    assert not following.done()
    following.cancel()


async def test_usage_of_another_provider_on_the_machine_is_not_foreign(
    monitors: ProviderMonitorRegistry, store: SqlStore
) -> None:
    for id, machine in (("a", "local"), ("b", "local"), ("c", "")):
        provider = MemoryProvider(id)
        provider.info = provider.info.model_copy(update={"machine": machine})
        await provider.deploy(spec(owner="here", resources=Resources(memory_bytes=20)))
        await monitors.add(provider)
    await monitors.measure("b")
    assert [state.managed_usage.memory_bytes for state in await store.providers.list_states()][1:] == [20, 10]
