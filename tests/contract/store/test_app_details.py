"""The records of many applications are read together."""

from iarnet.models.analysis import Analysis
from iarnet.models.app import AppOverrides
from iarnet.models.deployment import DeploymentProgress
from iarnet.models.variables import compute_variables_digest
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import COMMIT, GIT, NAME, TREE, ManualClock, begin_input, revision, source, spec


async def test_each_app_gets_its_own_current_records(store: SqlStore, clock: ManualClock, monkeypatch) -> None:
    monkeypatch.setattr("iarnet.store.app_details._BATCH_SIZE", 2)
    for name in ("blog", "empty", "shop"):
        await store.apps.create(name, GIT)
    digest = compute_variables_digest({"MODE": "live"})
    for name in ("blog", "shop"):
        await store.revisions.save_source(source(clock.now, app=name))
        for number in (1, 2, 3):
            await store.revisions.save(revision(clock.now, number, app=name))
        for each in ("", digest):
            await store.revisions.save_analysis(name, Analysis(tree=TREE, components=(), variables_digest=each))
    await store.apps.set_overrides("shop", AppOverrides(values={"*.env.MODE": "live"}))
    ends = []
    for cause in ("deploy", "stop"):
        deployment = await store.deployments.begin(begin_input(cause=cause))
        clock.advance(60)
        await store.deployments.finish(deployment.id, "succeeded", DeploymentProgress(app="shop", revision=2), None)
        ends.append(clock.now)
    await store.apps.set_running("shop", 2, COMMIT, deployment.epoch)
    await store.instances.record_intent(spec(epoch=deployment.epoch), "box")

    blog, empty, shop = await store.app_details.load(await store.apps.list(), "local")

    assert (empty.revision, empty.analysis, empty.deployment, empty.instances) == (None, None, None, [])
    assert [each.revision and each.revision.number for each in (blog, shop)] == [3, 2]
    assert [each.analysis and each.analysis.variables_digest for each in (blog, shop)] == ["", digest]
    assert shop.deployment == await store.deployments.get("shop.2")
    assert (blog.last_deployed_at, shop.last_deployed_at) == (None, ends[0])
    assert [instance.name for instance in shop.instances] == [NAME]
    assert set(shop.instance_revisions) == {1, 2}
