"""Changes in which a peer's owner refuses what placement has assigned to it."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from temporalio.client import Client

from iarnet.errors import InsufficientCapacity
from iarnet.models.provider import ProviderHealth, ProviderState
from iarnet.providers.memory.provider import MemoryProvider
from tests.support.stores import new_store
from tests.workflows.release_harness import NODE, ReleaseHarness, all_instance_names, clock, wait_for_error


def refuse(step: str, name: str) -> None:
    if step == "create":
        raise InsufficientCapacity("The limit per peer is exceeded.", hint="Ask the operator.")


@pytest.fixture
async def harness(client: Client, tmp_path: Path) -> AsyncIterator[ReleaseHarness]:
    """A node with the provider `full` of a peer that refuses everything. It wins ties against `memory`."""
    store = await new_store(tmp_path / "iarnet.db", clock)
    harness = ReleaseHarness(client, store, tmp_path)
    full = MemoryProvider("full", home=NODE, owner=NODE, faults=refuse)
    full.info = full.info.model_copy(update={"node_id": "peer"})
    harness.providers.add(full)
    health, capacity = ProviderHealth(reachable=True), await full.capacity()
    await store.providers.save_state(
        ProviderState(info=full.info, status="active", capacity=capacity, health=health, seen_at=clock())
    )
    yield harness
    await store.aclose()


async def test_refused_application_goes_to_another_provider(harness: ReleaseHarness) -> None:
    async with harness.run_workers():
        run = await harness.deploy("refused", 1)
        assert await wait_for_error(run) is None
        assert "full refused db: The limit per peer is exceeded." in (await run.result())["notes"]
        assert set(await harness.instances("refused")) == all_instance_names("refused", 1)
        assert await harness.store.ledger.list_leases(provider_id="full") == []
        assert await harness.store.instances.list(provider_id="full") == []
        await harness.end_watches("refused")


async def test_refusal_is_reported_if_there_is_no_other_provider(harness: ReleaseHarness) -> None:
    async with harness.run_workers():
        assert await wait_for_error(await harness.deploy("stranded", 1, avoid_providers=("memory",)))
        failure = (await harness.last_deployment("stranded")).failure
        assert failure
        assert (failure.message, failure.hint) == ("The limit per peer is exceeded.", "Ask the operator.")
