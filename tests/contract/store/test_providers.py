"""Contract of the provider repository."""

import pytest

from iarnet.errors import AlreadyExists
from iarnet.models.deployment import DeploymentProgress
from iarnet.models.move import Move, MovePlan
from iarnet.models.provider import ProviderRegistration
from iarnet.models.resources import Resources
from iarnet.models.volume import VolumeRecord
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import GIT, ManualClock, begin_input, instance, lease, provider_state, spec


async def test_rejects_different_registration_with_same_id(store: SqlStore, clock: ManualClock) -> None:
    registration = ProviderRegistration(id="box", name="Box", type="docker", url="tcp://box:2376", labels={"a": "b"})
    await store.providers.register(registration)
    await store.providers.register(registration)
    with pytest.raises(AlreadyExists, match="box") as raised:
        await store.providers.register(registration.model_copy(update={"url": "tcp://other:2376"}))
    assert raised.value.hint
    assert await store.providers.list_registrations() == [registration]
    await store.providers.save_state(provider_state(clock))
    await store.providers.unregister("box")
    await store.providers.unregister("box")
    assert await store.providers.list_registrations() == await store.providers.list_states() == []


async def test_keeps_most_recent_provider_state(store: SqlStore, clock: ManualClock) -> None:
    older = provider_state(clock)
    clock.advance(1)
    newer = provider_state(clock).model_copy(update={"status": "unreachable"})
    await store.providers.save_state(newer)
    await store.providers.save_state(older)
    assert await store.providers.list_states() == [newer]


async def test_retiring_waits_for_changes_and_leaves_nothing_under_the_old_id(
    store: SqlStore, clock: ManualClock
) -> None:
    state = provider_state(clock)
    retired = state.model_copy(update={"info": state.info.model_copy(update={"id": "box-old"})})
    change = await store.deployments.begin(begin_input(git=GIT))
    await store.ledger.reserve([lease("web")], {"box": Resources(memory_bytes=2**30)})
    await store.instances.record_intent(spec(), "box", lease="web")
    await store.instances.record(instance())
    await store.volumes.record([VolumeRecord(app="shop", key="db/data", provider_id="box")])
    plan = MovePlan(components=("db",), source="box", target="far", volumes=())
    move = Move(id="0" * 12, app="shop", plan=plan, run_id="run", started_at=clock())
    await store.moves.create(move)
    await store.moves.update(move.id, lambda m: m.model_copy(update={"status": "failed", "spare_copy": "box"}))
    assert not await store.providers.retire("box", retired)
    assert await store.instances.list(provider_id="box")

    progress = DeploymentProgress(app="shop", deployment_id=change.id)
    await store.deployments.finish(change.id, "succeeded", progress, None)
    assert await store.providers.retire("box", retired)
    assert await store.instances.list(provider_id="box-old") == [instance(provider_id="box-old")]
    assert [each.provider_id for each in await store.volumes.list()] == ["box-old"]
    assert [(each.plan.source, each.spare_copy) for each in await store.moves.list_moves()] == [("box-old",) * 2]
    assert await store.ledger.list_leases() == []
    assert await store.providers.list_states() == [retired]
