"""Invariants that hold for every workflow."""

import inspect
from pathlib import Path
from typing import Any

import pytest
from temporalio.client import Client
from temporalio.exceptions import ApplicationError
from temporalio.workflow import ActivityCancellationType

from activities import options
from activities.options import SHARED_TASK_QUEUE
from iarnet.models.base import Value
from tests.support.stores import new_store
from tests.workflows.release_harness import ReleaseHarness, clock, wait_for_error
from workflows.registry import WORKFLOWS

OPTIONS = {name: value for name, value in vars(options).items() if name.isupper() and isinstance(value, dict)}


@pytest.mark.parametrize("name", sorted(OPTIONS))
def test_cancelled_activity_is_awaited(name: str) -> None:
    assert OPTIONS[name]["cancellation_type"] is ActivityCancellationType.WAIT_CANCELLATION_COMPLETED


@pytest.mark.parametrize("workflow", WORKFLOWS, ids=lambda workflow: workflow.__name__)
def test_workflow_takes_one_input_model(workflow: Any) -> None:
    """This lets an operator start any workflow manually with one JSON object."""
    parameters = list(inspect.signature(workflow.run).parameters.values())
    assert len(parameters) == 2
    assert issubclass(parameters[1].annotation, Value)


async def test_unknown_workflow_type_fails_immediately(client: Client, tmp_path: Path) -> None:
    store = await new_store(tmp_path / "iarnet.db", clock)
    async with ReleaseHarness(client, store, tmp_path).run_workers():
        run = await client.start_workflow("Deploy", {"app": "typo"}, id="change.typo", task_queue=SHARED_TASK_QUEUE)
        error = await wait_for_error(run)
    await store.aclose()
    assert isinstance(error, ApplicationError)
    assert (error.type, "Unknown workflow type Deploy." in error.message) == ("InvalidInput", True)
    assert ", ".join(workflow.__name__ for workflow in WORKFLOWS) in error.message
