"""Contract of the app repository."""

import asyncio
from datetime import UTC, timedelta

import pytest

from iarnet.errors import AlreadyExists, InvalidInput, NotFound, StaleEpoch
from iarnet.models.app import AppEvent, AppOverrides
from iarnet.models.source import GitSource
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import GIT, ManualClock, begin_input, instance, lease, revision, source, spec


async def test_missing_app_raises_not_found(store: SqlStore) -> None:
    with pytest.raises(NotFound, match="App shop not found") as raised:
        await store.apps.get("shop")
    assert raised.value.hint
    for call in (
        store.apps.set_status("shop", "running"),
        store.apps.set_overrides("shop", AppOverrides()),
        store.apps.set_git("shop", GIT),
        store.apps.set_running("shop", 1, "a" * 40, 1),
    ):
        with pytest.raises(NotFound):
            await call


@pytest.mark.parametrize("name", ["", "Shop", "-shop", "a" * 41, "shop/x"])
async def test_rejects_invalid_name(store: SqlStore, name: str) -> None:
    with pytest.raises(InvalidInput):
        await store.apps.create(name, GIT)


async def test_rejects_name_used_by_another_repository(store: SqlStore) -> None:
    await store.apps.create("shop", GIT)
    with pytest.raises(AlreadyExists, match=GIT.url) as raised:
        await store.apps.create("shop", GitSource(url="https://example.org/other.git"))
    assert raised.value.hint


async def test_create_is_idempotent_for_any_ref(store: SqlStore, clock: ManualClock) -> None:
    first = await store.apps.create("shop", GIT, "My shop")
    clock.advance(1)
    other = GIT.model_copy(update={"ref": "v2"})
    assert await store.apps.create("shop", other) == first
    await store.deployments.begin(begin_input(git=other))
    assert (await store.apps.get("shop")).git == GIT, "the ref changes only after a successful fetch"


async def test_concurrent_creates_return_the_same_app(store: SqlStore) -> None:
    created = await asyncio.gather(*(store.apps.create("shop", GIT) for _ in range(20)))
    assert created == [await store.apps.get("shop")] * 20


async def test_timestamps_are_returned_in_utc(store: SqlStore, clock: ManualClock) -> None:
    from zoneinfo import ZoneInfo

    clock.now = clock.now.astimezone(ZoneInfo("Europe/Berlin")) + timedelta(microseconds=1)
    await store.apps.create("shop", GIT)
    created = (await store.apps.get("shop")).created_at
    assert created == clock.now
    assert created.tzinfo is UTC


async def test_stale_epoch_cannot_update_app(store: SqlStore) -> None:
    old, new = await store.deployments.begin(begin_input(git=GIT)), await store.deployments.begin(begin_input())
    for call in (
        store.apps.set_status("shop", "failed", old.epoch),
        store.apps.set_running("shop", 1, "a" * 40, old.epoch),
    ):
        with pytest.raises(StaleEpoch, match=r"Epoch 1 .* superseded by a newer change \(epoch 2\)"):
            await call
    await store.apps.set_running("shop", 1, "a" * 40, new.epoch)
    app = await store.apps.get("shop")
    assert (app.status, app.revision, app.commit) == ("running", 1, "a" * 40)
    await store.apps.set_status("shop", "degraded")
    assert (await store.apps.get("shop")).status == "degraded"


async def test_replaces_overrides_and_source(store: SqlStore) -> None:
    await store.apps.create("shop", GIT)
    settings = AppOverrides(values={"web.replicas": "2"}, secrets={"web.env.KEY": "shop/web/KEY"})
    moved = GitSource(url="https://example.org/moved.git")
    await store.apps.set_overrides("shop", settings)
    await store.apps.set_git("shop", moved)
    app = await store.apps.get("shop")
    assert (app.settings, app.git) == (settings, moved)


async def test_discards_only_unused_app(store: SqlStore, clock: ManualClock) -> None:
    created = await store.apps.create("shop", GIT)
    clock.advance(1)
    await store.apps.set_overrides("shop", AppOverrides(values={"web.replicas": "2"}))
    assert not await store.apps.discard(created), "it was modified in the meantime"
    changed = await store.apps.get("shop")
    assert await store.apps.discard(changed)
    assert await store.apps.list() == []
    assert not await store.apps.discard(changed)
    again = await store.apps.create("shop", GIT)
    await store.revisions.save_source(source(clock.now))
    assert not await store.apps.discard(again), "it was imported once"


async def test_does_not_discard_app_deployed_by_another_run(store: SqlStore) -> None:
    deployment = await store.deployments.begin(begin_input(git=GIT))
    created = await store.apps.get("shop")
    assert not await store.apps.discard(created, "another run")
    assert await store.apps.discard(created, deployment.run_id), "its own run may discard it"


async def test_recent_deployments_are_those_of_existing_apps(store: SqlStore, clock: ManualClock) -> None:
    async def list_ids(**filters) -> list[str]:
        return [each.id for each in await store.deployments.list_recent(**filters)]

    for app in ("shop", "blog", "shop"):
        clock.now += timedelta(seconds=1)
        await store.deployments.begin(begin_input(app=app, git=GIT))
    assert await list_ids() == ["shop.2", "blog.1", "shop.1"]
    assert await list_ids(limit=1) == ["shop.2"]
    assert await list_ids(statuses=["failed", "rolled-back"]) == ["shop.1"]
    await store.apps.delete("shop")
    assert await list_ids() == ["blog.1"]
    clock.now += timedelta(seconds=1)
    await store.deployments.begin(begin_input(git=GIT))
    assert await list_ids() == ["shop.3", "blog.1"]


async def test_delete_keeps_history_and_never_reuses_numbers(store: SqlStore, clock: ManualClock) -> None:
    deployment = await store.deployments.begin(begin_input(git=GIT))
    event = await store.events.add(AppEvent(time=clock.now, app="shop", kind="x", message="y"))
    await store.revisions.save(revision(clock.now))
    await store.revisions.save_source(source(clock.now))
    await store.instances.record_intent(spec(epoch=1), "box")
    await store.ledger.reserve([lease("a")], {"box": lease("a").resources})
    await store.ledger.claim_port("box", "shop", "web/80/tcp", (8080, "tcp"))
    await store.apps.delete("shop")
    await store.apps.delete("shop")
    assert await store.apps.list() == []
    assert (
        await store.revisions.list("shop") == await store.instances.list() == await store.ledger.list_leases() == []
    )
    assert await store.revisions.get_source("shop") is None
    assert await store.ledger.list_ports("box") == {}
    assert await store.events.list("shop") == [event]
    assert await store.deployments.get(deployment.id) == deployment
    again = await store.deployments.begin(begin_input(git=GIT))
    assert (again.number, again.epoch) == (2, 2)
    with pytest.raises(StaleEpoch):
        await store.instances.record_intent(spec(epoch=1), "box")


async def test_rejects_writes_for_deleted_app(store: SqlStore, clock: ManualClock) -> None:
    for call in (
        store.revisions.save_source(source(clock.now)),
        store.revisions.save(revision(clock.now)),
        store.events.save_build_log("shop", "web", "image", ("line",)),
        store.instances.record_intent(spec(epoch=1), "box"),
    ):
        with pytest.raises(NotFound) as raised:
            await call
        assert raised.value.hint
    await store.instances.record(instance())
    assert await store.instances.list() == []
