"""Planning with the stored policy, the order of placements, and what runs where."""

from collections.abc import AsyncIterator
from contextlib import aclosing
from pathlib import Path

import pytest

from iarnet.models.lease import Lease
from iarnet.models.plan import Plan
from iarnet.models.resources import Resources
from iarnet.models.volume import VolumeRecord
from iarnet.models.workflow_io import ChangeRequest
from tests.support.node.busybox import application, worker
from tests.support.stores import new_store
from tests.unit.activities.test_planning import OWNER, PlanningHarness, clock


@pytest.fixture
async def harness(tmp_path: Path) -> AsyncIterator[PlanningHarness]:
    """Another application runs on `one`, and has a volume on `two`."""
    async with aclosing(await new_store(tmp_path / "iarnet.db", clock)) as store:
        harness = PlanningHarness(store, tmp_path)
        await harness.set_provider_status(one="active", two="active")
        names = {"id": "db", "app": "other", "component": "db", "instance": "db"}
        lease = Lease(**names, provider_id="one", resources=Resources(), state="active")
        await store.ledger.reserve([lease], {"one": Resources()})
        await store.volumes.record([VolumeRecord(app="other", key="db/data", provider_id="two")])
        yield harness


async def deploy(harness: PlanningHarness, directory: Path, placement: str) -> Plan:
    await harness.import_and_analyze(application(directory / "repository", worker("web", placement=placement)))
    return await harness.deploy(ChangeRequest(app="shop"))


@pytest.mark.parametrize(
    ("placement", "chosen"),
    [("{affinity: other}", "one"), ("{anti_affinity: other/db}", "two"), ("{data: other/db/data}", "two")],
)
async def test_terms_name_what_is_stored(
    harness: PlanningHarness, tmp_path: Path, placement: str, chosen: str
) -> None:
    await harness.store.scheduler.set_policy(OWNER, "round-robin" if chosen == "one" else "first-fit")
    assert (await deploy(harness, tmp_path, placement)).placement.provider_ids == (chosen,)


async def test_stored_policy_continues_the_rotation(harness: PlanningHarness, tmp_path: Path) -> None:
    await harness.store.scheduler.set_policy(OWNER, "round-robin")
    placement = (await deploy(harness, tmp_path, "{}")).placement
    assert (placement.policy, placement.provider_ids) == ("round-robin", ("two",))
    _, placed_at = await harness.store.scheduler.read(OWNER)
    assert placed_at["two"] > placed_at["one"]


async def test_maximum_price_reaches_the_instance(harness: PlanningHarness, tmp_path: Path) -> None:
    plan = await deploy(harness, tmp_path, "{max_price: 0.25}")
    assert (plan.placement.policy, [op.spec and op.spec.max_price for op in plan.operations]) == ("cost", [0.25])
