"""Healing that coincides with the steps of a deployment. The provider has no monitor, so tests send its events."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from temporalio.client import Client

from iarnet.models.activity_io import ProviderEventBatch
from iarnet.models.provider import ProviderEvent
from tests.support.stores import new_store
from tests.workflows.release_harness import ReleaseHarness, all_instance_names, clock, instance_name, wait_for_error


@pytest.fixture
async def harness(client: Client, tmp_path: Path) -> AsyncIterator[ReleaseHarness]:
    store = await new_store(tmp_path / "iarnet.db", clock)
    yield ReleaseHarness(client, store, tmp_path)
    await store.aclose()


class Pause:
    """A step hook that blocks one provider step until `resume` is set."""

    def __init__(self, operation: str, name: str) -> None:
        self._step = operation, name
        self._reached, self.resume = asyncio.Event(), asyncio.Event()

    async def __call__(self, operation: str, name: str) -> None:
        if (operation, name) == self._step:
            self._reached.set()
            await self.resume.wait()

    async def wait(self) -> None:
        await asyncio.wait_for(self._reached.wait(), 60)


async def list_running(harness: ReleaseHarness, app: str) -> set[str]:
    return {name for name, instance in (await harness.instances(app)).items() if instance.state == "running"}


async def test_deployment_restores_an_instance_whose_loss_was_not_reported(harness: ReleaseHarness) -> None:
    harness.before_step = pause = Pause("create", instance_name("silent", "web", 1))
    async with harness.run_workers():
        run = await harness.deploy("silent", 1)
        await pause.wait()
        harness.provider.remove_externally(instance_name("silent", "db", 1))
        harness.provider.exit_instance(instance_name("silent", "api", 1))
        pause.resume.set()
        assert await wait_for_error(run) is None
        job = instance_name("silent", "migrate", 1)
        assert await list_running(harness, "silent") == all_instance_names("silent", 1) - {job}
        await harness.end_watches("silent")


async def test_deployment_fails_if_a_lost_instance_cannot_be_restored(harness: ReleaseHarness) -> None:
    api = instance_name("beyond", "api", 1)
    harness.before_step = pause = Pause("create", instance_name("beyond", "web", 1))
    async with harness.run_workers():
        run = await harness.deploy("beyond", 1, on_failure="hold")
        await pause.wait()
        harness.provider.remove_externally(api)
        harness.broken.add(api)
        pause.resume.set()
        assert api in str(await wait_for_error(run))
        assert (await harness.last_deployment("beyond")).status == "failed"
        await harness.end_watches("beyond")


async def test_instance_is_held_only_while_it_is_started_or_removed(harness: ReleaseHarness) -> None:
    old, new = (instance_name("held", "api", revision) for revision in (1, 2))
    async with harness.run_workers():
        assert await wait_for_error(await harness.deploy("held", 1)) is None
        starting, removing = Pause("create", new), Pause("remove", old)
        harness.before_step = starting
        run = await harness.deploy("held", 2)
        await starting.wait()
        assert {old, new, instance_name("held", "db", 2)} & {*await run.query("held_instances")} == {new}
        harness.before_step = removing
        starting.resume.set()
        await removing.wait()
        assert {old, new} & {*await run.query("held_instances")} == {old}
        removing.resume.set()
        assert await wait_for_error(run) is None
        await harness.end_watches("held")


async def test_instance_that_is_replaced_while_it_heals_stays_removed(
    client: Client, harness: ReleaseHarness
) -> None:
    """The deployment does not wait for the old instance's readiness, and the restart ends without a trace."""
    old = instance_name("raced", "db", 1)
    async with harness.run_workers():
        assert await wait_for_error(await harness.deploy("raced", 1)) is None
        harness.before_step = healing = Pause("probe", old)
        harness.provider.exit_instance(old)
        event = ProviderEvent(provider_id="memory", kind="died", instance=(await harness.instances("raced"))[old])
        watch = client.get_workflow_handle("watch.raced")
        await watch.signal("provider_events", ProviderEventBatch(provider_id="memory", cursor=1, events=(event,)))
        await healing.wait()
        assert await wait_for_error(await harness.deploy("raced", 2)) is None
        healing.resume.set()
        await watch.signal("end")
        await asyncio.wait_for(watch.result(), 60)
        assert (await harness.instances("raced")).keys() == all_instance_names("raced", 2)
        assert not [e for e in await harness.store.events.list("raced") if e.kind.startswith("instance.")]
