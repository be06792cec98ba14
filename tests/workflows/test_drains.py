"""A drain runs its moves in order, and reports where it has stopped."""

from pathlib import Path
from types import SimpleNamespace
from typing import cast

import pytest
from temporalio.client import Client

from activities.options import SHARED_TASK_QUEUE
from api.context import ApiContext
from api.views.drains import load_drain
from iarnet.models.drain import DrainRequest
from iarnet.models.move import MoveRequest
from tests.workflows.move_harness import APP, run_move_harness
from tests.workflows.release_harness import wait_for_error


@pytest.mark.parametrize("outcome", ["failed", "cancelled"])
async def test_drain_stops_between_moves(client: Client, tmp_path: Path, outcome: str) -> None:
    async def cancel_drain(operation: str, name: str) -> None:
        if (operation, outcome) == ("start", "cancelled"):
            await client.get_workflow_handle("drain.near").cancel()

    moves = tuple(MoveRequest(app=APP, components=(name,), to="far") for name in ("web", "missing", "db"))
    async with run_move_harness(client, tmp_path) as harness:
        harness.before_step = cancel_drain
        request = DrainRequest(provider_id="near", moves=moves)
        await wait_for_error(
            await client.start_workflow("DrainProvider", request, id="drain.near", task_queue=SHARED_TASK_QUEUE)
        )
        drain = await load_drain(cast(ApiContext, SimpleNamespace(temporal=client, store=harness.store)), "near")
        assert drain
        assert (drain.status, [move.status for move in drain.moves]) == (outcome, ["succeeded", outcome, "pending"])
        assert (drain.failure and drain.failure.code) == ("NotFound" if outcome == "failed" else None)
        assert (harness.locate("web"), harness.locate("db")) == (["far", "far"], ["near"])
        assert [each.info.id for each in await harness.store.providers.list_states() if each.is_cordoned] == ["near"]
