"""Moves, and the switch that decides which copy of a volume is used."""

import pytest

from iarnet.errors import Conflict, NotFound, StaleEpoch
from iarnet.models.component import Volume
from iarnet.models.move import Move, MovePlan
from iarnet.models.source import GitSource
from iarnet.models.volume import VolumeRecord
from iarnet.models.volume_helper import HelperVolume, VolumeHelper
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import ManualClock, begin_input, spec

PLAN = MovePlan(components=("db",), source="near", target="far", volumes=(HelperVolume(key="db/data"),))
SOURCE = VolumeRecord(app="shop", key="db/data", provider_id="near")


@pytest.fixture
async def move(store: SqlStore, clock: ManualClock) -> Move:
    await store.apps.create("shop", GitSource(url="https://example.org/shop.git"))
    await store.volumes.record([SOURCE])
    await store.deployments.begin(begin_input(app="shop"))
    return await store.moves.create(Move(id="0" * 12, app="shop", plan=PLAN, run_id="run", started_at=clock()))


async def test_move_is_open_until_it_has_ended_without_a_spare_copy(store: SqlStore, move: Move) -> None:
    assert await store.moves.create(move.model_copy(update={"actor": "late"})) == move
    ended = await store.moves.update(
        move.id, lambda m: m.model_copy(update={"status": "failed", "spare_copy": "far"})
    )
    assert await store.moves.list_moves("shop", only_open=True) == [ended]
    assert await store.moves.list_moves(projects=frozenset({"other"})) == []
    await store.moves.update(move.id, lambda m: m.model_copy(update={"spare_copy": ""}))
    assert await store.moves.list_moves(only_open=True) == []


async def test_switch_needs_the_newest_epoch_and_no_instance_on_the_other_copy(store: SqlStore, move: Move) -> None:
    server = spec(app="shop", component="db", epoch=1, volumes=(Volume(name="data", path="/data"),))
    await store.instances.record_intent(server, "near")
    with pytest.raises(Conflict, match="may still use"):
        await store.moves.switch(move.id, 1, to_target=True)
    await store.instances.delete(server.name)
    with pytest.raises(StaleEpoch):
        await store.moves.switch(move.id, 0, to_target=True)
    assert await store.volumes.list() == [SOURCE]

    for _ in range(2):
        await store.moves.switch(move.id, 1, to_target=True)
    assert [(each.provider_id, each.epoch) for each in await store.volumes.list()] == [("far", 1), ("near", 0)]
    await store.instances.record_intent(server, "far")
    with pytest.raises(Conflict, match="may still use"):
        await store.moves.switch(move.id, 1, to_target=False)
    await store.instances.delete(server.name)
    await store.moves.switch(move.id, 1, to_target=False)
    assert (await store.volumes.list(), (await store.moves.get(move.id)).spare_copy) == ([SOURCE], "far")


async def test_helper_outlives_its_application_and_a_move_does_not(store: SqlStore, move: Move) -> None:
    helper = VolumeHelper(app="shop", provider_id="near", volumes=PLAN.volumes, workflow_id="w", run_id="run")
    await store.volume_helpers.record(helper)
    await store.apps.delete("shop")
    assert await store.volume_helpers.list_helpers() == [helper]
    with pytest.raises(NotFound):
        await store.moves.get(move.id)
