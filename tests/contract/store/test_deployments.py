"""Contract of the deployment repository."""

import asyncio

import pytest

from iarnet.errors import AlreadyExists, NotFound, StaleEpoch
from iarnet.models.deployment import ComponentProgress, DeploymentFailure, DeploymentProgress
from iarnet.models.plan import Operation, Plan
from iarnet.models.source import GitSource
from iarnet.models.workflow_io import ChangeRequest
from iarnet.store.factory import open_store
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import (
    COMMIT,
    GIT,
    ManualClock,
    begin_input,
    spec,
)

FAILURE = DeploymentFailure(
    code="NotReady", message="web did not answer", component="web", log=("a \x00 b", "\u2028")
)


def progress(step: str = "starting", **values: object) -> DeploymentProgress:
    defaults = {"app": "shop", "step": step, "components": (ComponentProgress(component="web", phase="starting"),)}
    return DeploymentProgress(**defaults | values)


async def test_begin_requires_app_or_git_source(store: SqlStore) -> None:
    with pytest.raises(NotFound, match="App shop not found") as raised:
        await store.deployments.begin(begin_input())
    assert "Git URL" in raised.value.hint
    assert await store.deployments.list("shop") == []


async def test_begin_with_another_repository_changes_nothing(store: SqlStore) -> None:
    await store.deployments.begin(begin_input(git=GIT))
    with pytest.raises(AlreadyExists):
        await store.deployments.begin(begin_input(git=GitSource(url="https://example.org/other.git")))
    assert (await store.apps.get("shop")).epoch == 1
    assert [d.status for d in await store.deployments.list("shop")] == ["running"]


@pytest.mark.parametrize(("cause", "status"), [("stop", "stopping"), ("delete", "deleting"), ("heal", "deploying")])
async def test_begin_increments_epoch_and_sets_app_status(store: SqlStore, cause: str, status: str) -> None:
    first = await store.deployments.begin(begin_input(git=GIT))
    await store.deployments.finish(first.id, "succeeded", progress(), None)
    await store.apps.set_running("shop", 3, COMMIT, first.epoch)
    second = await store.deployments.begin(begin_input(cause=cause, node="here"))
    assert (first.id, first.number, first.epoch) == ("shop.1", 1, 1)
    assert (second.id, second.number, second.epoch, second.previous_revision) == ("shop.2", 2, 2, 3)
    assert second.node == "here"
    app = await store.apps.get("shop")
    assert (app.epoch, app.status) == (2, status)
    assert (await store.deployments.get("shop.1")).status == "succeeded"


async def test_stores_request(store: SqlStore) -> None:
    request = ChangeRequest(app="shop", cause="scale", revision=2, settings={"web.replicas": "3"})
    without_request = await store.deployments.begin(begin_input(git=GIT))
    with_request = await store.deployments.begin(begin_input(request=request))
    assert [await store.deployments.get_request(id) for id in (without_request.id, with_request.id, "shop.9")] == [
        None,
        request,
        None,
    ]


async def test_stopped_app_has_no_rollback_revision(store: SqlStore) -> None:
    before: list[int] = []
    for cause, status in (("deploy", "succeeded"), ("stop", "failed"), ("stop", "succeeded"), ("start", "cancelled")):
        started = await store.deployments.begin(begin_input(git=GIT, cause=cause))
        before.append(started.previous_revision)
        await store.deployments.finish(started.id, status, progress(), None)
        if cause == "deploy":
            await store.apps.set_running("shop", 3, COMMIT, started.epoch)
    assert before == [0, 3, 3, 0]
    assert (await store.deployments.begin(begin_input(cause="start"))).previous_revision == 0


async def test_begin_is_idempotent_per_run(store: SqlStore, clock: ManualClock) -> None:
    request = begin_input(git=GIT)
    first = await store.deployments.begin(request)
    clock.advance(5)
    again = await asyncio.gather(*(store.deployments.begin(request) for _ in range(10)))
    assert again == [first] * 10
    assert await store.deployments.find_by_run(request.run_id) == first
    assert await store.deployments.find_by_run("another") is None
    assert (await store.apps.get("shop")).epoch == 1


async def test_concurrent_runs_get_distinct_numbers(url: str, store: SqlStore, clock: ManualClock) -> None:
    await store.apps.create("shop", GIT)
    other = await open_store(url, clock)
    started = await asyncio.gather(*((store, other)[n % 2].deployments.begin(begin_input()) for n in range(20)))
    await other.aclose()
    assert sorted(d.number for d in started) == sorted(d.epoch for d in started) == list(range(1, 21))
    running = [d.number for d in await store.deployments.list("shop") if d.status == "running"]
    assert running == [20]


async def test_a_newer_run_supersedes_one_that_was_terminated(store: SqlStore, clock: ManualClock) -> None:
    old = await store.deployments.begin(begin_input(git=GIT))
    clock.advance(7)
    new = await store.deployments.begin(begin_input())
    superseded = await store.deployments.get(old.id)
    assert (superseded.status, superseded.finished_at) == ("failed", clock.now)
    assert superseded.failure is not None
    assert "superseded by a newer run" in superseded.failure.message
    with pytest.raises(StaleEpoch, match=r"shop\.1 was superseded by a newer change \(shop\.2\)"):
        await store.deployments.finish(old.id, "succeeded", progress("late"), None)
    assert await store.deployments.get(old.id) == superseded
    assert (await store.deployments.get(new.id)).status == "running"


async def test_finish_is_idempotent_even_after_newer_deployment(store: SqlStore, clock: ManualClock) -> None:
    deployment = await store.deployments.begin(begin_input(git=GIT))
    await store.deployments.finish(deployment.id, "failed", progress(status="failed", revision=2), FAILURE)
    finished = await store.deployments.get(deployment.id)
    assert (finished.failure, finished.finished_at, finished.revision) == (FAILURE, clock.now, 2)
    clock.advance(1)
    await store.deployments.finish(deployment.id, "failed", progress(status="failed", revision=2), FAILURE)
    await store.deployments.begin(begin_input())
    await store.deployments.finish(deployment.id, "failed", progress(status="failed", revision=2), FAILURE)
    assert await store.deployments.get(deployment.id) == finished


async def test_repeated_finish_of_deletion_spares_recreated_app(store: SqlStore) -> None:
    await store.deployments.begin(begin_input(git=GIT))
    deletion = await store.deployments.begin(begin_input(cause="delete"))
    await store.deployments.finish(deletion.id, "succeeded", progress(), None)
    with pytest.raises(NotFound):
        await store.apps.get("shop")
    again = await store.apps.create("shop", GIT)
    await store.deployments.finish(deletion.id, "succeeded", progress(), None)
    assert await store.apps.get("shop") == again


async def test_an_app_outlives_a_deletion_that_fails(store: SqlStore) -> None:
    await store.deployments.begin(begin_input(git=GIT))
    deletion = await store.deployments.begin(begin_input(cause="delete"))
    await store.deployments.finish(deletion.id, "failed", progress(status="failed"), FAILURE)
    assert (await store.apps.get("shop")).name == "shop"


async def test_deployments_are_listed_newest_first(store: SqlStore) -> None:
    await store.deployments.begin(begin_input(git=GIT))
    for _ in range(3):
        await store.deployments.begin(begin_input())
    await store.deployments.begin(begin_input(app="other", git=GIT))
    assert [d.number for d in await store.deployments.list("shop", limit=3)] == [4, 3, 2]


async def test_last_successful_epoch_ignores_failures(store: SqlStore) -> None:
    assert await store.deployments.get_last_successful_epoch("shop") == 0
    for status, epoch in (("succeeded", 1), ("failed", 1), ("rolled-back", 1), ("succeeded", 4)):
        started = await store.deployments.begin(begin_input(git=GIT))
        await store.deployments.finish(started.id, status, progress(), None)
        assert await store.deployments.get_last_successful_epoch("shop") == epoch
    assert await store.deployments.get_last_successful_epoch("other") == 0


async def test_a_plan_belongs_to_a_deployment(store: SqlStore) -> None:
    plan = Plan(
        app="shop",
        revision=2,
        previous_revision=1,
        cause="deploy",
        operations=(Operation(id="1", kind="deploy", spec=spec()),),
    )
    for call in (
        store.deployments.save_plan("shop.1", plan),
        store.deployments.get("shop.1"),
        store.deployments.finish("shop.1", "succeeded", progress(), None),
    ):
        with pytest.raises(NotFound, match=r"Deployment shop\.1 not found"):
            await call
    deployment = await store.deployments.begin(begin_input(git=GIT))
    assert await store.deployments.get_plan(deployment.id) is None
    await store.deployments.save_plan(deployment.id, plan)
    assert await store.deployments.get_plan(deployment.id) == plan
    assert (await store.deployments.get(deployment.id)).revision == 2


async def test_deployed_revisions_include_only_successful_ones(store: SqlStore) -> None:
    await store.apps.create("shop", GIT)
    for number, status in ((1, "succeeded"), (2, "failed"), (0, "succeeded")):
        started = await store.deployments.begin(begin_input())
        await store.deployments.finish(started.id, status, progress(revision=number), None)
    assert await store.deployments.get_deployed_revisions("shop") == {1}
