"""Recovery of activities that a crashed process held. Without it, the tests would wait a minute for the timeout."""

import asyncio
from datetime import timedelta
from secrets import token_hex
from typing import Any

import pytest
from google.protobuf.duration_pb2 import Duration
from temporalio.api.command.v1 import Command, ScheduleActivityTaskCommandAttributes
from temporalio.api.common.v1 import ActivityType
from temporalio.api.enums.v1 import CommandType
from temporalio.api.taskqueue.v1 import TaskQueue
from temporalio.api.workflowservice.v1 import (
    PollActivityTaskQueueRequest,
    PollWorkflowTaskQueueRequest,
    RegisterNamespaceRequest,
    RespondWorkflowTaskCompletedRequest,
)
from temporalio.client import Client
from temporalio.service import RPCError

from activities.options import SHARED_TASK_QUEUE
from workers.recovery import stale_activities
from workers.recovery.stale_activities import StaleActivityRecovery, new_worker_identity

pytestmark = pytest.mark.timeout(50)

TASK_QUEUE = TaskQueue(name=SHARED_TASK_QUEUE)


async def test_activity_of_a_killed_process_is_retried_after_every_crash(isolated_client: Client) -> None:
    await schedule_activity(isolated_client)
    for number in range(5):
        assert await poll_activity(isolated_client, f"node@{number}") == number + 1
        await recover_as(isolated_client, "node@next")


async def test_waits_for_a_namespace_that_the_server_reports_as_missing(isolated_client: Client) -> None:
    client = Client(isolated_client.service_client, namespace=f"late-{token_hex(4)}")
    listing = asyncio.create_task(StaleActivityRecovery(client).list_open_runs())
    with pytest.raises(RPCError, match="not found"):
        await client.count_workflows()
    await client.workflow_service.register_namespace(
        RegisterNamespaceRequest(
            namespace=client.namespace, workflow_execution_retention_period=Duration(seconds=86_400)
        )
    )
    assert await listing == []


async def test_recovers_activity_of_a_previous_process_with_the_same_pid(isolated_client: Client) -> None:
    await schedule_activity(isolated_client)
    await poll_activity(isolated_client, new_worker_identity("node", 1))
    await recover_as(isolated_client, new_worker_identity("node", 1))
    assert await poll_activity(isolated_client, "node@next") == 2


@pytest.mark.parametrize("holder", ["other@1", "node@2"], ids=["another node", "this process"])
async def test_leaves_activity_of_a_live_worker_alone(isolated_client: Client, holder: str) -> None:
    await schedule_activity(isolated_client)
    await poll_activity(isolated_client, holder)
    await recover_as(isolated_client, "node@2")
    description = await isolated_client.get_workflow_handle("any").describe()
    assert [activity.attempt for activity in description.raw_description.pending_activities] == [1]


async def test_leaves_a_retry_alone_that_starts_during_recovery(
    isolated_client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    await schedule_activity(isolated_client)
    await poll_activity(isolated_client, "node@1")
    await recover_as(isolated_client, "node@2")
    describe = stale_activities._describe

    async def describe_then_start_retry(*arguments: Any) -> Any:
        found = await describe(*arguments)
        await poll_activity(isolated_client, "node@3")
        return found

    monkeypatch.setattr(stale_activities, "_describe", describe_then_start_retry)
    await recover_as(isolated_client, "node@3")
    description = await isolated_client.get_workflow_handle("any").describe()
    assert [activity.attempt for activity in description.raw_description.pending_activities] == [2]


async def schedule_activity(client: Client) -> None:
    """Start a workflow, complete its first task with one activity, and wait until the run is listed."""
    await client.start_workflow("Anything", id="any", task_queue=SHARED_TASK_QUEUE, task_timeout=timedelta(minutes=1))
    service = client.workflow_service
    task = await service.poll_workflow_task_queue(
        PollWorkflowTaskQueueRequest(namespace=client.namespace, task_queue=TASK_QUEUE)
    )
    command = Command(
        command_type=CommandType.COMMAND_TYPE_SCHEDULE_ACTIVITY_TASK,
        schedule_activity_task_command_attributes=ScheduleActivityTaskCommandAttributes(
            activity_id="1",
            activity_type=ActivityType(name="anything"),
            task_queue=TASK_QUEUE,
            start_to_close_timeout=Duration(seconds=60),
        ),
    )
    await service.respond_workflow_task_completed(
        RespondWorkflowTaskCompletedRequest(
            namespace=client.namespace, task_token=task.task_token, commands=[command]
        )
    )
    while not await StaleActivityRecovery(client).list_open_runs():
        pass


async def poll_activity(client: Client, identity: str) -> int:
    """Take the activity task as the given worker, and return its attempt number."""
    request = PollActivityTaskQueueRequest(namespace=client.namespace, task_queue=TASK_QUEUE, identity=identity)
    return (await client.workflow_service.poll_activity_task_queue(request)).attempt


async def recover_as(client: Client, identity: str) -> None:
    """Run the startup recovery as a process with the given identity."""
    recovery = StaleActivityRecovery(
        await Client.connect(client.service_client.config.target_host, identity=identity)
    )
    await recovery.recover(await recovery.list_open_runs())
