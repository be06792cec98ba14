"""What a worker was killed over goes to the next one. Nobody waits for a timeout here, which would be a minute."""

from datetime import UTC, datetime, timedelta

import pytest
from temporalio.api.taskqueue.v1 import TaskQueue
from temporalio.api.workflowservice.v1 import PollWorkflowTaskQueueRequest
from temporalio.client import Client

from activities.options import QUEUE
from workers.recovery.stale_activities import Former, identity

pytestmark = pytest.mark.timeout(50)


async def test_a_task_that_a_killed_worker_held_is_handed_out_anew(alone: Client) -> None:
    """Also when that happens again: Temporal says less of such a task, and waits longer for it."""
    await begun(alone)
    for number in range(5):
        assert await taken(alone, f"node@{number}") == number + 1
        before = Former(await named(alone, "node@next"), datetime.now(UTC))
        await before.release(await before.runs())


async def test_a_process_that_has_the_number_of_the_former_is_not_taken_for_it(alone: Client) -> None:
    await begun(alone)
    await taken(alone, identity("node"))
    before = Former(await named(alone, identity("node")), None)
    await before.release(await before.runs())
    assert await taken(alone, "node@next") == 2


async def test_one_that_another_node_holds_stays_there(alone: Client) -> None:
    await begun(alone)
    await taken(alone, "other@1")
    before = Former(await named(alone, "node@2"), None)
    (run,) = await before.runs()
    await before.release([run])
    description = await alone.get_workflow_handle(run.id).describe()
    assert description.raw_description.pending_workflow_task.attempt == 1


async def begun(client: Client) -> None:
    await client.start_workflow("Anything", id="any", task_queue=QUEUE, task_timeout=timedelta(minutes=1))


async def taken(client: Client, identity: str) -> int:
    """Which attempt it is."""
    queue = TaskQueue(name=QUEUE)
    request = PollWorkflowTaskQueueRequest(namespace=client.namespace, task_queue=queue, identity=identity)
    return (await client.workflow_service.poll_workflow_task_queue(request)).attempt


async def named(client: Client, identity: str) -> Client:
    return await Client.connect(client.service_client.config.target_host, identity=identity)
