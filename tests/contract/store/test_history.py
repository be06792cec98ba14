"""Deleting the expired records of an application."""

from datetime import timedelta

from iarnet.models.activity_io import BeginChangeInput
from iarnet.models.analysis import Analysis
from iarnet.models.app import AppEvent, Revision
from iarnet.models.deployment import DeploymentProgress
from iarnet.models.retention import ExpiredHistory
from iarnet.models.source import GitSource, SourceSnapshot
from iarnet.models.volume import VolumeRecord
from tests.contract.store.builders import begin_input
from tests.support.rollouts import build_rollout

GIT = GitSource(url="https://example.org/shop.git")
COMMITS = ("a" * 40, "b" * 40, "c" * 40)
EXPIRED = ExpiredHistory(app="shop", epoch=3, deployments=(1,), revisions=(1, 2), imports=COMMITS[:1], kept_events=1)
COUNTS = {"deployment": 1, "revision": 2, "import": 1, "event": 2}


async def fill(store, clock, app):
    await store.apps.create(app, GIT)
    for number, sha in enumerate(COMMITS, 1):
        await store.deployments.begin(BeginChangeInput(app=app, cause="deploy", workflow_id="w", run_id=app + sha))
        await store.revisions.save_source(SourceSnapshot(app=app, git=GIT, commit=sha, tree=sha, fetched_at=clock()))
        await store.revisions.save_analysis(app, Analysis(tree=f"{sha}:a@b", variables_digest="0f" * 8))
        await store.revisions.save_analysis(app, Analysis(tree=sha))
        await store.revisions.save(
            Revision(app=app, number=number, commit=sha, tree=sha, components=(), created_at=clock())
        )
        await store.events.add(AppEvent(time=clock(), app=app, kind="test", message=sha[0]))


async def describe(store, app):
    return (
        [each.number for each in await store.history.list_outcomes(app)],
        [each.number for each in await store.revisions.list(app)],
        sorted(each.commit[0] for each in await store.history.list_sources(app)),
        sorted(each.tree[0] for each in await store.revisions.list_analyses(app)),
        [each.message for each in await store.events.list(app)],
    )


async def test_deletes_only_the_expired_records_of_one_app(store, clock):
    for app in ("shop", "blog"):
        await fill(store, clock, app)
    before = await describe(store, "blog")
    assert await store.history.delete_expired(EXPIRED, dry_run=True) == COUNTS
    assert await describe(store, "shop") == before
    assert await store.history.delete_expired(EXPIRED, dry_run=False) == COUNTS
    assert await describe(store, "shop") == ([3, 2], [3], ["b", "c"], ["b", "b", "c", "c"], ["c"])
    assert await describe(store, "blog") == before


async def test_deletes_nothing_once_a_newer_change_has_begun(store, clock):
    await fill(store, clock, "shop")
    before = await describe(store, "shop")
    assert await store.history.delete_expired(EXPIRED.model_copy(update={"epoch": 2}), dry_run=False) == {}
    assert await describe(store, "shop") == before


async def test_deletes_a_finished_rollout_with_its_deployment(store, clock):
    await fill(store, clock, "shop")
    for number in (1, 2, 3):
        await store.rollouts.start(build_rollout(id=f"shop.{number}"))
    await store.history.delete_expired(EXPIRED.model_copy(update={"deployments": (1, 3)}), dry_run=False)
    assert [(each.id, each.is_open) for each in await store.rollouts.list_rollouts("shop")] == [
        ("shop.3", True),
        ("shop.2", False),
    ]


async def test_deletes_the_old_history_of_a_deleted_app_without_data(store, clock):
    async def record(app, cause):
        await store.apps.create(app, GIT)
        await store.events.add(AppEvent(time=clock(), app=app, kind="test", message=cause))
        deployment = await store.deployments.begin(begin_input(app=app, cause=cause))
        await store.deployments.finish(deployment.id, "succeeded", DeploymentProgress(app=app), None)
        return deployment

    await store.events.add(AppEvent(time=clock(), app="", kind="test", message="about the node"))
    await record("running", "deploy")
    await record("with-data", "delete")
    await store.volumes.record([VolumeRecord(app="with-data", key="db/data", provider_id="memory", epoch=1)])
    last = await record("old", "delete")
    clock.advance(60)
    await record("recent", "delete")
    kept = {app: await describe(store, app) for app in ("", "running", "with-data", "recent")}
    expected = {"old": {"deployment": 1, "event": len(await store.events.list("old"))}}
    before = clock() - timedelta(seconds=30)
    assert await store.history.delete_abandoned(before, dry_run=True) == expected
    assert await store.history.delete_abandoned(before, dry_run=False) == expected
    assert not any(await describe(store, "old"))
    assert {app: await describe(store, app) for app in kept} == kept
    again = await record("old", "deploy")
    assert (again.number, again.epoch) == (last.number + 1, last.epoch + 1)
