"""The outputs of an attempt that was given up on an unreachable provider."""

from collections.abc import AsyncIterator
from functools import partial
from pathlib import Path

import pytest

from api.context import ApiContext
from iarnet.errors import NotFound
from iarnet.scheduling.queue.output_lifecycle import set_collecting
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


@pytest.mark.parametrize(("output", "default"), [("log", "log"), ("", "result")])
async def test_result_survives_a_failed_retry_and_replaces_nothing(
    queue: QueueHarness, output: str, default: str
) -> None:
    id = await lose_attempt(queue, 1, exit_code=0)
    assert await clean_up(queue) == ["exited"]
    await run_retry(queue, id, 1, output)
    assert [each.exit_code for each in (await queue.store.tasks.get(id)).attempts] == [0, 1]
    assert (await collect(queue, id, 1), await collect(queue, id)) == (["result"], [default])
    await queue.service.remove(id)
    assert not [*queue.service.policy.files.directory.iterdir()]


async def test_successful_retry_supersedes_the_instance(queue: QueueHarness) -> None:
    id = await lose_attempt(queue, 1)
    await run_retry(queue, id, 0, "newer")
    assert (await clean_up(queue), await collect(queue, id)) == ([], ["newer"])
    with pytest.raises(NotFound, match="no outputs of attempt 1"):
        await collect(queue, id, 1)


async def test_instance_is_removed_with_its_task(queue: QueueHarness) -> None:
    await queue.service.remove(await lose_attempt(queue, 0))
    assert await clean_up(queue) == []
