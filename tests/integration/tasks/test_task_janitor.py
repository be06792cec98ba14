"""When the janitor releases what tasks share on a provider."""

from contextlib import aclosing
from datetime import UTC, datetime
from pathlib import Path
from typing import cast

import pytest

from iarnet.models.component import Volume
from iarnet.models.volume import VolumeRecord
from iarnet.models.workload import TASK_APP, TASK_EPOCH
from iarnet.providers.base import Providers
from iarnet.store.factory import open_store
from iarnet.tasks.janitor import TaskJanitor
from tests.support.providers.provider_harness import MemoryHarness, instance_spec


@pytest.mark.parametrize(("idle_timeout_s", "left"), [(0, []), (86400, ["network"])])
async def test_network_stays_for_the_idle_timeout(tmp_path: Path, idle_timeout_s: float, left: list[str]) -> None:
    harness = MemoryHarness("me", TASK_APP)
    provider = harness.provider
    capabilities = provider.info.capabilities.model_copy(update={"task_idle_timeout_s": idle_timeout_s})
    provider.info = provider.info.model_copy(update={"capabilities": capabilities})
    await provider.deploy(instance_spec(harness, name="iarnet-task-unknown-1", kind="job", epoch=TASK_EPOCH))
    store = await open_store(f"sqlite:///{tmp_path}/state.db", lambda: datetime.now(UTC))
    providers = cast(Providers, {provider.info.id: provider})
    async with aclosing(store), aclosing(TaskJanitor(store, providers, "me")) as janitor:
        janitor.schedule_cleanup(provider.info.id)
        await janitor.clean_up(provider)
    assert [each.kind for each in await provider.list_managed_objects("me")] == left


@pytest.mark.parametrize(("is_recorded", "left"), [(True, []), (False, ["abc/home-1"])])
async def test_home_that_a_restored_store_never_knew_is_kept(
    tmp_path: Path, is_recorded: bool, left: list[str]
) -> None:
    harness = MemoryHarness("me", TASK_APP)
    provider, home = harness.provider, Volume(name="home", path="/root", key="abc/home-1")
    spec = instance_spec(harness, name="iarnet-task-abc-1", kind="job", epoch=TASK_EPOCH, volumes=(home,))
    await provider.deploy(spec)
    store = await open_store(f"sqlite:///{tmp_path}/state.db", lambda: datetime.now(UTC))
    providers = cast(Providers, {provider.info.id: provider})
    async with aclosing(store), aclosing(TaskJanitor(store, providers, "me")) as janitor:
        if is_recorded:
            await store.volumes.record([VolumeRecord(app=TASK_APP, key="abc/home-1", provider_id=provider.info.id)])
        await janitor.clean_up(provider)
    assert [each.name for each in await provider.list_managed_objects("me") if each.kind == "volume"] == left
