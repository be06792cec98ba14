"""The files and the disk limit of a task on a peer that fails or refuses, over gRPC and mTLS."""

import asyncio
import io
import os
import tarfile
from collections.abc import AsyncGenerator
from contextlib import aclosing
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from iarnet.errors import InvalidInput, PayloadTooLarge, ProviderError, ProviderUnavailable
from iarnet.models.resources import MIB
from iarnet.models.task import Task, TaskResources
from iarnet.models.task_files import FileStorage
from iarnet.providers.capabilities import require_task_files
from iarnet.providers.peer.codec import encode_error
from iarnet.scheduling.queue.task_lifecycle import request_stop
from iarnet.tasks.files import TaskFileService, build_archive_name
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
        (dict.fromkeys(map(str, range(12)), b""), PayloadTooLarge),
        ({"large": {"type": tarfile.CONTTYPE, "pax_headers": {"size": str(2**60)}}}, PayloadTooLarge),
    ],
)
async def test_owner_stages_nothing_from_a_hostile_archive(
    files: dict[str, Any], error: type[Exception], tmp_path: Path
) -> None:
    async with peer_harness("memory") as harness:
        harness._pair.scopes["provider-0"].file_storage = FileStorage(tmp_path, max_files=10)
        spec = instance_spec(harness, task_files=True)
        await harness.provider.stage_files(spec, io.BytesIO(pack_files(files)))
        with pytest.raises(error):
            await harness.provider.deploy(spec)
        assert (harness.memory.inputs, harness.memory.snapshot(), os.listdir(tmp_path)) == ({}, [], [])


def get_files(borrower: Borrower) -> TaskFileService:
    return TaskFileService(borrower.store, borrower.runner.policy, clock)


async def read_output(borrower: Borrower) -> bytes:
    download = await get_files(borrower).open_outputs(await borrower.store.tasks.get(borrower.task_id), "result")
    with download.file as file:
        file.seek(download.offset)
        return file.read(download.size_bytes)


async def collect_again(borrower: Borrower) -> Task:
    await borrower.runner.outputs.request(borrower.task_id)
    await borrower.runner.outputs.collect_again(borrower.task_id)
    return await borrower.store.tasks.get(borrower.task_id)


async def list_kept_instances(borrower: Borrower) -> list[Any]:
    await borrower.runner.janitor.clean_up(borrower.runner.providers.get("lender"))
    return list(borrower.engine.snapshot())


@pytest.mark.parametrize("limit", [{"reserve_bytes": 2**60}, {"max_files": 0}])
async def test_outputs_stay_on_the_peer_until_they_can_be_collected(borrower: Borrower, limit: Any) -> None:
    collector, policy = borrower.runner.outputs, borrower.runner.policy
    collector.policy = replace(policy, files=policy.files._replace(**limit))
    name, attempt = await start_task(borrower, outputs=True, retries=3)
    borrower.engine.write_file(name, b"42", "result")
    borrower.engine.exit_instance(name)
    for task in (await attempt, await collect_again(borrower)):
        assert task.error
        assert (task.state, task.error.code, len(task.attempts)) == ("failed", "OutputsUnavailable", 1)
        assert ("stay on lender" in task.error.message, "iarnet tasks download" in task.error.hint) == (True, True)
    assert await list_kept_instances(borrower)

    collector.policy = policy
    task = await collect_again(borrower)
    assert (task.state, task.error, task.message, await read_output(borrower)) == ("succeeded", None, "", b"42")
    assert await list_kept_instances(borrower) == []


@pytest.mark.parametrize("is_damaged", [False, True])
async def test_interrupted_collection_resumes_if_its_part_is_intact(
    borrower: Borrower, monkeypatch: pytest.MonkeyPatch, is_damaged: bool
) -> None:
    name, attempt = await start_task(borrower, outputs=True)
    peer, content, is_cut = borrower.runner.providers.get("lender"), os.urandom(8 * MIB), asyncio.Event()
    export, received = require_task_files(peer).export_outputs, list[int]()

    async def export_until_cut(name: str, offset: int = 0) -> AsyncGenerator[bytes, None]:
        async with aclosing(export(name, offset)) as chunks:
            async for chunk in chunks:
                received.append(len(chunk))
                yield chunk
                if sum(received) >= 6 * MIB and not is_cut.is_set():
                    await is_cut.wait()
                    raise ProviderUnavailable("The connection was lost.")

    monkeypatch.setattr(peer, "export_outputs", export_until_cut)
    borrower.engine.write_file(name, content, "result")
    borrower.engine.exit_instance(name)
    await borrower.wait_for("running", "Collecting the outputs: 6MiB received.")
    is_cut.set()
    with pytest.raises(ProviderUnavailable):
        await attempt
    (part,) = borrower.runner.policy.files.directory.iterdir()
    if is_damaged:
        part.write_bytes(bytes(6 * MIB))
    received.clear()
    task = await borrower.runner.run_attempt(borrower.task_id)
    assert (task.state, await read_output(borrower) == content) == ("succeeded", True)
    assert sum(received) // MIB == (8 if is_damaged else 2)


async def test_only_old_files_without_an_index_or_an_attempt_are_orphans(borrower: Borrower) -> None:
    async def read() -> AsyncGenerator[bytes, None]:
        yield b"data"

    await borrower.assign()
    files, directory = get_files(borrower), borrower.runner.policy.files.directory
    assert (await files.upload(read(), "file")).id == (await files.upload(read(), "file")).id
    (upload,) = os.listdir(directory)
    task = await borrower.store.tasks.get(borrower.task_id)
    kept = {upload, build_archive_name(task, task.attempts[-1]), "notes.txt"}
    for name in {*kept, f"upload.{'0' * 32}", f"outputs.{borrower.task_id}.7.0", "outputs.removed.1.0"}:
        (directory / name).touch()
        os.utime(directory / name, (0, 0))
    (directory / (arriving := f"upload.{'1' * 32}")).touch()
    await files.delete_orphans()
    assert set(os.listdir(directory)) == {*kept, arriving}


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
    borrower.engine.reconnect()
    assert len(await list_kept_instances(borrower)) == (0 if returns else 1)
    assert ((await collect_again(borrower)).state, await read_output(borrower)) == ("succeeded", b"42")


async def has_outcome(borrower: Borrower) -> bool:
    return bool((await borrower.store.tasks.get(borrower.task_id)).attempts[0].outcome)


async def test_task_that_cannot_be_measured_is_stopped(borrower: Borrower) -> None:
    borrower.forge("measure_disk", encode_error(ProviderError("The path is too long.")))
    _, attempt = await start_task(borrower, resources=TaskResources(storage_bytes=1000))
    task = await attempt
    assert task.error
    assert (task.state, borrower.engine.snapshot()) == ("failed", [])
    assert "cannot be enforced" in task.error.message
