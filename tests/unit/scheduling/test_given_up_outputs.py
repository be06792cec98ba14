"""The outputs of an attempt that was retried, or given up on an unreachable provider."""

from collections.abc import AsyncIterator
from functools import partial
from pathlib import Path

import pytest

from api.context import ApiContext
from iarnet.errors import NotFound
from iarnet.models.preemption import Preemption
from iarnet.scheduling.queue.output_lifecycle import set_collecting
from iarnet.scheduling.queue.task_lifecycle import mark_preempted
from tests.unit.scheduling.queue_harness import QueueHarness, describe_task, open_queue


@pytest.fixture
async def queue(api_context: ApiContext, tmp_path: Path) -> AsyncIterator[QueueHarness]:
    async with open_queue(api_context, tmp_path) as made:
        await made.add_provider("a", 4)
        yield made


async def lose_attempt(queue: QueueHarness, retries: int, exit_code: int | None = None) -> str:
    """Return a task whose first attempt has written `result`, and was given up."""
    (id,) = await queue.submit(describe_task(outputs=True, retries=retries))
    await queue.settle()
    await queue.start_instances()
    queue.providers["a"].write_file(f"iarnet-task-{id}-1", b"model", "result")
    if exit_code is not None:
        queue.providers["a"].exit_instance(f"iarnet-task-{id}-1", exit_code)
    await queue.lose("a")
    return id


async def run_retry(queue: QueueHarness, id: str, exit_code: int, output: str) -> None:
    await queue.add_provider("b", 4)
    await queue.settle()
    await queue.start_instances()
    queue.providers["b"].write_file(f"iarnet-task-{id}-2", b"text", output)
    queue.providers["b"].exit_instance(f"iarnet-task-{id}-2", exit_code)
    await queue.runner.run_attempt(id)


async def clean_up(queue: QueueHarness) -> list[str]:
    """Let the lost provider return, and return the states of the instances that stay."""
    queue.providers["a"].reconnect()
    await queue.service.janitor.clean_up(queue.providers["a"])
    return [instance.state for _, instance in queue.providers["a"].snapshot()]


async def reactivate(queue: QueueHarness) -> None:
    """Record that the lost provider responds, but keep new work off it."""
    state = next(each for each in await queue.store.providers.list_states() if each.info.id == "a")
    info = state.info.model_copy(
        update={"capabilities": state.info.capabilities.model_copy(update={"task_files": False})}
    )
    await queue.store.providers.save_state(state.model_copy(update={"status": "active", "info": info}))


async def collect(queue: QueueHarness, id: str, attempt: int | None = None) -> list[str]:
    await queue.store.tasks.update(id, partial(set_collecting, number=attempt, is_collecting=True))
    await queue.runner.outputs.request(id)
    await queue.runner.outputs.collect_again(id)
    await queue.service.files.delete_unused()
    return [each.path for each in await queue.service.files.list_outputs(await queue.store.tasks.get(id), attempt)]


@pytest.mark.parametrize("retries", [0, 1])
async def test_returned_instance_is_stopped_and_keeps_the_only_outputs(queue: QueueHarness, retries: int) -> None:
    id = await lose_attempt(queue, retries)
    task = await queue.service.stop(id)
    with pytest.raises(NotFound, match="They stay on a"):
        await queue.service.files.list_outputs(task)
    assert await clean_up(queue) == ["exited"]
    assert await collect(queue, id) == ["result"]
    assert (await clean_up(queue), (await queue.store.tasks.get(id)).state) == ([], "stopped" if retries else "lost")


@pytest.mark.parametrize(("output", "default"), [("log", ["log", "result"]), ("", ["result"])])
async def test_result_survives_a_failed_retry(queue: QueueHarness, output: str, default: list[str]) -> None:
    id = await lose_attempt(queue, 1, exit_code=0)
    assert await clean_up(queue) == ["exited"]
    await reactivate(queue)
    await run_retry(queue, id, 1, output)
    assert [each.exit_code for each in (await queue.store.tasks.get(id)).attempts] == [0, 1]
    assert (await collect(queue, id, 1), await collect(queue, id)) == (["result"], default)
    await queue.service.remove(id)
    assert not [*queue.service.policy.files.directory.iterdir()]


async def test_outputs_on_a_lost_host_outlast_a_successful_retry(queue: QueueHarness) -> None:
    id = await lose_attempt(queue, 1)
    await run_retry(queue, id, 0, "newer")
    assert (await clean_up(queue), await collect(queue, id, 1)) == (["exited"], ["result"])
    assert (await clean_up(queue), await collect(queue, id)) == ([], ["newer"])


@pytest.mark.parametrize("has_succeeded", [False, True])
async def test_returned_pod_is_collected_before_it_is_removed(
    queue: QueueHarness, monkeypatch: pytest.MonkeyPatch, has_succeeded: bool
) -> None:
    id = await lose_attempt(queue, 1)
    if has_succeeded:
        await run_retry(queue, id, 0, "newer")
    with monkeypatch.context() as patch:
        patch.setattr("iarnet.tasks.janitor.LingeringTasks", object)
        assert await clean_up(queue) == []
    if not has_succeeded:
        await run_retry(queue, id, 0, "newer")
    assert await collect(queue, id, 1) == ["result"]


@pytest.mark.parametrize("ending", ["collected", "removed"])
@pytest.mark.parametrize("has_succeeded", [False, True])
async def test_returned_pod_stays_while_its_outputs_cannot_be_collected(
    queue: QueueHarness, monkeypatch: pytest.MonkeyPatch, has_succeeded: bool, ending: str
) -> None:
    id = await lose_attempt(queue, 1)
    if has_succeeded:
        await run_retry(queue, id, 0, "newer")
    monkeypatch.setattr("iarnet.tasks.janitor.LingeringTasks", object)
    monkeypatch.setattr("iarnet.tasks.janitor._COLLECTION_RETRY_S", 0)
    with monkeypatch.context() as patch:
        patch.setattr("iarnet.providers.file_transfer.measure_room", lambda storage: 0)
        assert [await clean_up(queue), await clean_up(queue)] == [["exited"]] * 2
    outputs = (await queue.store.tasks.get(id)).attempts[0].outputs
    assert outputs
    assert outputs.error
    assert ("has room for 0" in outputs.error.message, f"tasks rm {id}" in outputs.error.hint) == (True, True)
    if ending == "removed":
        await queue.service.stop(id)
        await queue.service.remove(id)
    assert await clean_up(queue) == []
    if ending == "collected":
        await queue.service.stop(id)
        assert await collect(queue, id, 1) == ["result"]


async def test_preempted_attempt_frees_its_capacity_before_its_outputs_are_collected(
    queue: QueueHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    (id,) = await queue.submit(describe_task(outputs=True, retries=1))
    await queue.settle()
    await queue.start_instances()
    provider, states = queue.providers["a"], []
    export = provider.export_outputs

    async def observe(name: str, offset: int = 0) -> AsyncIterator[bytes]:
        states.append((await queue.store.tasks.get(id)).state)
        async for chunk in export(name, offset):
            yield chunk

    monkeypatch.setattr(provider, "export_outputs", observe)
    provider.write_file(f"iarnet-task-{id}-1", b"model", "best")
    preemption = Preemption(task_id="other", node="node", priority=1, time=queue.clock())
    await queue.store.tasks.update(id, partial(mark_preempted, preemption=preemption))
    await queue.runner.run_attempt(id)
    assert (states, provider.snapshot()) == (["queued"], [])
    await queue.service.stop(id)
    assert await collect(queue, id) == ["best"]


async def test_instance_is_removed_with_its_task(queue: QueueHarness) -> None:
    await queue.service.remove(await lose_attempt(queue, 0))
    assert await clean_up(queue) == []
