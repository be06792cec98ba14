"""The fence that stops the steps of a move once a newer change has started."""

from contextlib import aclosing
from pathlib import Path

import pytest

from iarnet.data.volumes.lifecycle import VolumeHelpers
from iarnet.data.volumes.moves import VolumeMover
from iarnet.errors import StaleEpoch
from iarnet.models.move import Move, MovePlan, MoveStepInput
from iarnet.providers.registry import ProviderRegistry
from tests.contract.store.builders import GIT, ManualClock, begin_input
from tests.support.providers.provider_harness import PlainSecrets, SingleImageSource
from tests.support.stores import new_store

PLAN = MovePlan(components=("db",), source="near", target="far")


async def test_superseded_move_enters_no_further_step(tmp_path: Path) -> None:
    clock = ManualClock()
    providers = ProviderRegistry(node="node", owner="node", secrets=PlainSecrets())
    async with aclosing(await new_store(tmp_path / "iarnet.db", clock)) as store:
        helpers = VolumeHelpers(store, providers, SingleImageSource("busybox", []), owner="node")
        mover = VolumeMover(store, providers, helpers, clock)

        # The move belongs to the newest change.
        await store.apps.create("shop", GIT)
        deployment = await store.deployments.begin(begin_input())
        move = await store.moves.create(Move(id="0" * 12, app="shop", plan=PLAN, run_id="run", started_at=clock()))
        step = MoveStepInput(move_id=move.id, deployment=deployment)
        await mover.enter_step(step, "copying")

        # Another change starts.
        await store.deployments.begin(begin_input())
        with pytest.raises(StaleEpoch):
            await mover.enter_step(step, "stopping")
        assert (await store.moves.get(move.id)).step == "copying"
