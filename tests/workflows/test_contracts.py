"""What holds for every workflow, whatever it does."""

import inspect
from pathlib import Path
from typing import Any

import pytest
from temporalio.client import Client
from temporalio.exceptions import ApplicationError
from temporalio.workflow import ActivityCancellationType

from activities import options
from activities.options import QUEUE
from iarnet.models.base import Value
from tests.stores import new_store
from tests.workflows.release_world import World, clock, ended
from workers.registry import WORKFLOWS
from workflows.unknown_type import TYPES

OPTIONS = {name: value for name, value in vars(options).items() if name.isupper() and isinstance(value, dict)}


@pytest.mark.parametrize("name", sorted(OPTIONS))
def test_an_activity_that_is_cancelled_is_waited_for(name: str) -> None:
    assert OPTIONS[name]["cancellation_type"] is ActivityCancellationType.WAIT_CANCELLATION_COMPLETED


@pytest.mark.parametrize("workflow", WORKFLOWS, ids=lambda workflow: workflow.__name__)
def test_a_run_takes_one_value(workflow: Any) -> None:
    """So that it can be started by hand with one JSON object."""
    parameters = list(inspect.signature(workflow.run).parameters.values())
    assert len(parameters) == 2
    assert issubclass(parameters[1].annotation, Value)


async def test_a_type_that_there_is_not_fails_and_locks_nothing(client: Client, tmp_path: Path) -> None:
    store = await new_store(tmp_path / "iarnet.db", clock)
    async with World(client, store, tmp_path).working():
        run = await client.start_workflow("Deploy", {"app": "typo"}, id="change.typo", task_queue=QUEUE)
        error = await ended(run)
    await store.aclose()
    assert isinstance(error, ApplicationError)
    assert (error.type, "There is no workflow Deploy." in error.message) == ("InvalidInput", True)
    assert tuple(workflow.__name__ for workflow in WORKFLOWS) == TYPES
