"""The files and the disk limit of a task on a peer that fails or refuses, over gRPC and mTLS."""

import asyncio
import io
import tarfile
from typing import Any

import pytest

from iarnet.errors import InvalidInput, PayloadTooLarge, ProviderError, ProviderUnavailable
from iarnet.models.task import Task, TaskResources
from iarnet.models.task_files import FileLimits
from iarnet.providers.peer.codec import encode_error
from iarnet.scheduling.queue.task_lifecycle import request_stop
from tests.integration.federation.test_peer_tasks import Borrower, borrower  # noqa: F401 - a fixture
from tests.support.archives import pack_files
from tests.support.providers.peer_harness import peer_harness
from tests.support.providers.provider_harness import instance_spec
from tests.workflows.owner_node import clock, until

# ruff: noqa: F811 - the fixture is a parameter


async def start_task(borrower: Borrower, **fields: Any) -> tuple[str, asyncio.Task[Task]]:
    """Start the task with more fields, and return its instance's name and its attempt."""
    name = await borrower.assign()
    await borrower.runner.providers.get("lender").check_health()
    await borrower.store.tasks.update(
        borrower.task_id, lambda task: task.model_copy(update={"spec": task.spec.model_copy(update=fields)})
    )
    attempt = asyncio.create_task(borrower.runner.run_attempt(borrower.task_id))
    await borrower.wait_for("running")
    return name, attempt


@pytest.mark.parametrize(
    ("files", "error"),
    [
        ({"../../etc/cron.d/job": b"x"}, InvalidInput),
        ({"disk": {"type": tarfile.BLKTYPE}}, InvalidInput),
        ({"link": {"type": tarfile.SYMTYPE, "linkname": "/"}}, InvalidInput),
        ({"large": bytes(1_000_000)}, PayloadTooLarge),
    ],
)
async def test_owner_stages_nothing_from_a_hostile_archive(files: dict[str, Any], error: type[Exception]) -> None:
    async with peer_harness("memory") as harness:
        harness._pair.scopes["provider-0"].file_limits = FileLimits(1000, 10)
        spec = instance_spec(harness, task_files=True)
        await harness.provider.stage_files(spec, io.BytesIO(pack_files(files)))
        with pytest.raises(error):
            await harness.provider.deploy(spec)
        assert (harness.memory.inputs, harness.memory.snapshot()) == ({}, [])


async def test_outputs_above_the_owners_limit_fail_the_task(borrower: Borrower) -> None:
    borrower.pair.scopes["provider-0"].file_limits = FileLimits(1000, 10)
    name, attempt = await start_task(borrower, outputs=True)
    borrower.engine.write_file(name, bytes(1001), "result")
    borrower.engine.exit_instance(name)
    task = await attempt
    assert task.error
    assert (task.state, task.error.code, borrower.engine.snapshot()) == ("failed", "OutputsUnavailable", [])
    assert "owner" in task.error.hint


@pytest.mark.parametrize("returns", [True, False])
async def test_task_succeeds_only_once_its_outputs_have_arrived(borrower: Borrower, returns: bool) -> None:
    name, attempt = await start_task(borrower, outputs=True)
    slots = borrower.pair.scopes["provider-0"].transfer_slots
    async with slots:
        borrower.engine.write_file(name, b"42", "result")
        borrower.engine.exit_instance(name)
        await until(lambda: has_outcome(borrower))
        borrower.engine.disconnect()
    with pytest.raises(ProviderUnavailable):
        await attempt
    (state,) = await borrower.store.providers.list_states()
    await borrower.store.providers.save_state(state.model_copy(update={"status": "unreachable"}))
    with pytest.raises(ProviderUnavailable):
        await borrower.runner.run_attempt(borrower.task_id)
    if returns:
        borrower.engine.reconnect()
    else:
        await borrower.store.tasks.update(borrower.task_id, lambda task: request_stop(task, clock()))
    task = await borrower.runner.run_attempt(borrower.task_id)
    outputs = task.attempts[0].outputs
    assert outputs
    assert (task.state, outputs.size_bytes) == (("succeeded", 2) if returns else ("failed", 0))


async def has_outcome(borrower: Borrower) -> bool:
    return bool((await borrower.store.tasks.get(borrower.task_id)).attempts[0].outcome)


async def test_task_that_cannot_be_measured_is_stopped(borrower: Borrower) -> None:
    borrower.forge("measure_disk", encode_error(ProviderError("The path is too long.")))
    _, attempt = await start_task(borrower, resources=TaskResources(storage_bytes=1000))
    task = await attempt
    assert task.error
    assert (task.state, borrower.engine.snapshot()) == ("failed", [])
    assert "cannot be enforced" in task.error.message
