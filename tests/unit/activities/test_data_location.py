"""Components stay with their volumes, whether they are running, stopped or unreachable."""

from pathlib import Path

import pytest

from activities.errors import to_deployment_failure
from iarnet.errors import ConfirmationRequired, VolumeUnavailable
from iarnet.models.activity_io import FinishChangeInput
from iarnet.models.deployment import DeploymentProgress
from iarnet.models.volume import VolumeRecord
from iarnet.models.workflow_io import ChangeRequest
from tests.support.node.busybox import application, worker
from tests.support.node.repository import Repository, repository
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


async def test_partial_deployment_joins_the_data_of_other_components(
    harness: PlanningHarness, tmp_path: Path
) -> None:
    await harness.set_provider_status(two="active")
    source = application(tmp_path / "repository", worker("db", volumes="['data:/data']"), worker("web"))
    await harness.import_and_analyze(source)
    await harness.deploy(ChangeRequest(app="shop"))
    await harness.set_provider_status(one="active")
    await remove_instances(harness)
    plan = await harness.deploy(ChangeRequest(app="shop", components=("web",)))
    assert [(op.component, op.provider_id) for op in plan.operations] == [("web", "two")]


async def test_renamed_component_starts_after_its_predecessor_stops(harness: PlanningHarness, tmp_path: Path) -> None:
    await deploy_database_on_two(harness, tmp_path)
    source = Repository(tmp_path / "repository")
    source.replace("iarnet.yaml", "db:", "store:").commit()
    await harness.import_and_analyze(source)
    plan = await harness.plan(await harness.begin(ChangeRequest(app="shop")))
    assert [op.after for op in plan.operations if op.kind == "deploy"] == [("remove.iarnet-shop-db-r1-0",)]


async def test_leaving_data_behind_needs_confirmation(harness: PlanningHarness, tmp_path: Path) -> None:
    await deploy_database_on_two(harness, tmp_path)
    source = Repository(tmp_path / "repository")
    source.replace("iarnet.yaml", "data:/data", "other:/other").commit()
    await harness.import_and_analyze(source)
    request = ChangeRequest(app="shop", settings={"db.env.MODE": "b"})
    left = "volume db/data (/data in db) is left behind with its contents"

    assert (
        f"{left}; this needs --orphan-volumes"
        in (await harness.plan(await harness.begin(request, dry_run=True))).notes
    )
    with pytest.raises(ConfirmationRequired, match="db/data"):
        await harness.plan(await harness.begin(request))
    assert len(await harness.store.revisions.list("shop")) == 1
    assert not (await harness.store.apps.get("shop")).settings.values
    assert (await harness.deploy(ChangeRequest(app="shop", cause="heal", revision=1))).is_empty

    assert (
        left in (await harness.plan(await harness.begin(request.model_copy(update={"orphan_volumes": True})))).notes
    )


async def test_renamed_database_keeps_its_generated_password(harness: PlanningHarness, tmp_path: Path) -> None:
    await harness.set_provider_status(one="active")
    source = repository(tmp_path / "repository", **{"compose.yaml": "services:\n  db:\n    image: postgres:16\n"})
    await harness.import_and_analyze(source)
    first = await harness.deploy(ChangeRequest(app="shop"))
    source.replace("compose.yaml", "db:", "store:").commit()
    await harness.import_and_analyze(source)
    second = await harness.plan(await harness.begin(ChangeRequest(app="shop")))
    before, after = ([op.spec.secret_versions for op in plan.operations if op.spec] for plan in (first, second))
    assert before == after != [{}]
