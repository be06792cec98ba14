"""Components stay with their volumes, whether they are running, stopped or unreachable."""

from pathlib import Path

import pytest

from activities.errors import to_deployment_failure
from iarnet.errors import VolumeUnavailable
from iarnet.models.activity_io import FinishChangeInput
from iarnet.models.deployment import DeploymentProgress
from iarnet.models.volume import VolumeRecord
from iarnet.models.workflow_io import ChangeRequest
from tests.e2e.busybox import application, worker
from tests.unit.activities.test_planning import PlanningHarness, harness

__all__ = ["harness"]


async def deploy_database_on_two(harness: PlanningHarness, tmp_path: Path) -> None:
    """Deploy to `two`, then activate `one`, which wins ties."""
    await harness.set_provider_status(two="active")
    await harness.import_and_analyze(application(tmp_path / "repository", worker("db", volumes="['data:/data']")))
    await harness.deploy(ChangeRequest(app="shop"))
    await harness.set_provider_status(one="active")


async def remove_instances(harness: PlanningHarness) -> None:
    for instance in await harness.store.instances.list(app="shop"):
        await harness.providers[instance.provider_id].remove(instance.name, instance.epoch)
        await harness.store.instances.delete(instance.name, lease=instance.name)


async def test_stopped_component_starts_where_its_data_is(harness: PlanningHarness, tmp_path: Path) -> None:
    await deploy_database_on_two(harness, tmp_path)
    await remove_instances(harness)
    start = ChangeRequest(app="shop", cause="start", revision=1)

    await harness.set_provider_status(two="unreachable")
    with pytest.raises(VolumeUnavailable, match="on provider two"):
        await harness.plan(await harness.begin(start))

    await harness.set_provider_status(two="active")
    assert [op.provider_id for op in (await harness.deploy(start)).operations] == ["two"]


async def test_application_is_degraded_until_its_data_is_back(harness: PlanningHarness, tmp_path: Path) -> None:
    await deploy_database_on_two(harness, tmp_path)
    await harness.set_provider_status(two="unreachable")
    prepare = await harness.begin(ChangeRequest(app="shop", cause="migrate", avoid_providers=("two",)))
    with pytest.raises(VolumeUnavailable) as raised:
        await harness.plan(prepare)
    finish = FinishChangeInput(
        deployment=prepare.deployment,
        kind="deploy",
        status="failed",
        progress=DeploymentProgress(app="shop"),
        failure=to_deployment_failure(raised.value),
    )
    await harness.run(harness.records.finish_change, finish)
    assert (await harness.store.apps.get("shop")).status == "degraded"

    await harness.set_provider_status(two="active")
    healed = await harness.deploy(ChangeRequest(app="shop", cause="heal", revision=1))
    assert [kept.provider_id for kept in healed.kept] == ["two"]
    assert (await harness.store.apps.get("shop")).status == "running"


async def test_image_volume_pins_to_the_provider_used_last(harness: PlanningHarness, tmp_path: Path) -> None:
    await harness.set_provider_status(one="active", two="active")
    await harness.import_and_analyze(application(tmp_path / "repository", worker("db")))
    await harness.store.volumes.record(
        [
            VolumeRecord(app="shop", key="db/image.0.data-0", provider_id=provider_id, epoch=epoch)
            for provider_id, epoch in (("one", 2), ("two", 3), ("two", 1))
        ]
    )
    assert [op.provider_id for op in (await harness.deploy(ChangeRequest(app="shop"))).operations] == ["two"]


async def test_deletion_reports_data_that_it_cannot_reach(harness: PlanningHarness, tmp_path: Path) -> None:
    await deploy_database_on_two(harness, tmp_path)
    await remove_instances(harness)
    await harness.set_provider_status(two="unreachable")
    plan = await harness.plan(
        await harness.begin(ChangeRequest(app="shop", cause="delete", keep_data=False), kind="delete")
    )
    assert plan.notes == ("volume db/data is not deleted, because provider two is unavailable",)
    await harness.store.apps.delete("shop")
    assert [(r.key, r.provider_id) for r in await harness.store.volumes.list("shop")] == [("db/data", "two")]
