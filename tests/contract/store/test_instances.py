"""Contract of the instance repository."""

import asyncio
from datetime import timedelta

import pytest

from iarnet.errors import SpecMismatch, StaleEpoch
from iarnet.models.component import Volume
from iarnet.models.instance import InstanceState
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import GIT, NAME, ManualClock, begin_input, instance, provider_state, spec


async def test_rejects_intent_with_stale_epoch(store: SqlStore) -> None:
    await store.deployments.begin(begin_input(git=GIT))
    await store.instances.record_intent(spec(epoch=1), "box")
    await store.deployments.begin(begin_input())
    with pytest.raises(StaleEpoch, match=r"Epoch 1 .* superseded by a newer change \(epoch 2\)"):
        await store.instances.record_intent(spec(epoch=1, image="old"), "box")
    assert await store.instances.get_spec(NAME) == spec(epoch=1)
    await store.instances.record_intent(spec(epoch=2), "box")
    assert await store.instances.get_spec(NAME) == spec(epoch=2)


async def test_concurrent_change_leaves_no_stale_intent(store: SqlStore) -> None:
    """Every accepted intent was written before the newer change started."""
    await store.deployments.begin(begin_input(git=GIT))

    async def record_intent(replica: int) -> bool:
        try:
            await store.instances.record_intent(spec(name=f"{NAME}{replica}", replica=replica, epoch=1), "box")
        except StaleEpoch:
            return False
        return True

    _, *passed = await asyncio.gather(
        store.deployments.begin(begin_input()), *(record_intent(replica) for replica in range(10))
    )
    assert len(await store.instances.list()) == sum(passed)
    assert not await record_intent(11)


async def test_an_instance_of_another_app_is_not_taken_over(store: SqlStore) -> None:
    """`shop` with the component `web-api` and `shop-web` with `api` produce the same name."""
    for app in ("shop", "shop-web"):
        await store.deployments.begin(begin_input(app=app, git=GIT))
    name = "iarnet-shop-web-api-r1-0"
    await store.instances.record_intent(spec(name=name, component="web-api"), "box")
    with pytest.raises(SpecMismatch, match="is already used by shop") as raised:
        await store.instances.record_intent(spec(name=name, app="shop-web", component="api"), "box")
    assert raised.value.hint
    assert [i.component for i in await store.instances.list("shop")] == ["web-api"]
    assert await store.instances.list("shop-web") == []


async def test_lists_instances_by_name_across_apps(store: SqlStore) -> None:
    for app in ("shop", "bank", "club"):
        await store.deployments.begin(begin_input(app=app, git=GIT))
        await store.instances.record_intent(spec(name=f"iarnet-{app}-web-r1-0", app=app), "box")
    names = {"iarnet-shop-web-r1-0", "iarnet-bank-web-r1-0", "iarnet-none-web-r1-0"}
    assert [i.app for i in await store.instances.list(names=names)] == ["bank", "shop"]
    assert [i.app for i in await store.instances.list("shop", names=names)] == ["shop"]
    assert await store.instances.list(names=()) == []


async def test_instance_is_pending_until_provider_reports_it(store: SqlStore, clock: ManualClock) -> None:
    await store.deployments.begin(begin_input(git=GIT))
    assert await store.instances.get_spec(NAME) is None
    await store.instances.record_intent(spec(), "box")
    [pending] = await store.instances.list()
    assert (pending.state, pending.provider_id, pending.spec_hash) == ("pending", "box", spec().spec_hash)
    assert (pending.image, pending.ports) == (spec().image, spec().ports)
    running = instance(started_at=clock.now, id="0123")
    await store.instances.record(running)
    assert await store.instances.list(app="shop", provider_id="box") == [running]
    assert await store.instances.list(app="other") == await store.instances.list(provider_id="other") == []
    await store.instances.record_intent(spec(), "box")
    assert await store.instances.list() == [running], "a repeated intent keeps the recorded state"


async def test_ignores_outdated_instance_state(store: SqlStore, clock: ManualClock) -> None:
    await store.deployments.begin(begin_input(git=GIT))
    await store.instances.record_intent(spec(), "box")
    start = clock.now
    ended = instance(state="exited", epoch=2, started_at=start, finished_at=start + timedelta(seconds=9), exit_code=1)
    await store.instances.record(ended)
    for older in (
        instance(epoch=1, started_at=start + timedelta(seconds=99)),
        instance(epoch=2, started_at=start - timedelta(seconds=1)),
        instance(epoch=2, started_at=start),
    ):
        await store.instances.record(older)
        assert await store.instances.list() == [ended]
    for newer in (
        instance(epoch=2, started_at=start + timedelta(seconds=10)),
        instance(epoch=2, state="lost"),
        instance(epoch=3),
    ):
        await store.instances.record(newer)
        assert await store.instances.list() == [newer]


async def test_replaces_records_dated_before_clock_was_set_back(store: SqlStore, clock: ManualClock) -> None:
    await store.deployments.begin(begin_input(git=GIT))
    await store.instances.record_intent(spec(), "box")
    ahead = timedelta(hours=2)
    await store.instances.record(
        instance(state="exited", started_at=clock.now + ahead, finished_at=clock.now + ahead)
    )
    await store.providers.save_state(provider_state(clock).model_copy(update={"seen_at": clock.now + ahead}))
    running, seen = instance(started_at=clock.now), provider_state(clock)
    await store.instances.record(running)
    await store.providers.save_state(seen)
    assert await store.instances.list() == [running]
    assert await store.providers.list_states() == [seen]


@pytest.mark.parametrize("state", ["lost", "removed"])
async def test_completed_job_stays_completed_after_removal(store: SqlStore, state: InstanceState) -> None:
    """`docker system prune` removes all exited containers."""
    await store.deployments.begin(begin_input(git=GIT))
    for kind, code, after in (("job", 0, "exited"), ("job", 1, state), ("web", 0, state)):
        await store.instances.record_intent(spec(kind=kind), "box")
        await store.instances.record(instance(state="exited", exit_code=code))
        await store.instances.record(instance(state=state))
        assert [i.state for i in await store.instances.list()] == [after]
        await store.instances.record(instance(state="running"))
        assert [i.state for i in await store.instances.list()] == ["running"], "the job was run again"


async def test_late_event_does_not_restore_deleted_instance(store: SqlStore) -> None:
    await store.deployments.begin(begin_input(git=GIT))
    await store.instances.record_intent(spec(), "box")
    await store.instances.delete(NAME)
    await store.instances.delete(NAME)
    await store.instances.record(instance(state="exited"))
    assert await store.instances.list() == []


async def test_migrating_instance_exists_on_two_providers(store: SqlStore, clock: ManualClock) -> None:
    await store.deployments.begin(begin_input(git=GIT))
    await store.instances.record_intent(spec(), "box")
    await store.instances.record(instance())
    clock.advance(1)
    await store.instances.record_intent(spec(image="new"), "cloud")
    assert [(i.provider_id, i.state) for i in await store.instances.list()] == [
        ("box", "running"),
        ("cloud", "pending"),
    ]
    assert await store.instances.get_spec(NAME) == spec(image="new")
    assert await store.instances.list_specs(spec().app, "box") == [spec()]
    assert await store.instances.list_specs("other", "box") == []
    await store.instances.delete(NAME, "box")
    assert [i.provider_id for i in await store.instances.list()] == ["cloud"]
    await store.instances.delete(NAME)
    assert await store.instances.get_spec(NAME) is None


async def test_report_records_only_the_volumes_of_the_spec(store: SqlStore) -> None:
    """A peer could otherwise make any component move to it, and start there without its data."""
    await store.deployments.begin(begin_input(git=GIT))
    await store.instances.record_intent(spec(epoch=1, volumes=(Volume(name="data", path="/data"),)), "box")
    for other in ({"app": "shop-web", "component": "r1"}, {"component": "db"}, {"replica": 1}):
        await store.instances.record(instance(volumes=("web/data",), **other))
    assert ([row.state for row in await store.instances.list()], await store.volumes.list()) == (["pending"], [])

    own = ("web/data", "web/image.0.var-0a1b2c3d")
    foreign = ("db/data", "db/image.0.var-0a1b2c3d", "web/image.1.var-0a1b2c3d")
    await store.instances.record(instance(volumes=(*own, *foreign), epoch=2**40))
    assert [(each.key, each.epoch) for each in await store.volumes.list()] == [(key, 1) for key in own]
