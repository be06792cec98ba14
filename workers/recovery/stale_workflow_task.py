"""The task of a run that a worker was killed over.

Temporal waits for its end, 5 s (`activities.options.TASK`) and longer each time that it happens again. Only
its worker can give it up, by the token that it got with it; but all that is in there can be asked for.
"""

from collections.abc import Callable

from google.protobuf.timestamp_pb2 import Timestamp
from temporalio.api.enums.v1 import EventType, WorkflowTaskFailedCause
from temporalio.api.failure.v1 import Failure
from temporalio.api.workflowservice.v1 import DescribeNamespaceRequest, RespondWorkflowTaskFailedRequest
from temporalio.client import Client, WorkflowExecution
from temporalio.service import RPCError, RPCStatusCode

from iarnet.rpc.temporal_pb2 import Task

_GONE = (RPCStatusCode.NOT_FOUND, RPCStatusCode.INVALID_ARGUMENT)
"""It has ended meanwhile; or this server has other tokens, and the timeout has to do."""


async def give_back(client: Client, run: WorkflowExecution, is_held: Callable[[str, Timestamp], bool]) -> bool:
    """Whether it was held, by whom and since when is asked for, and somebody else gets it now."""
    handle = client.get_workflow_handle(run.id, run_id=run.run_id)
    events = {event.event_id: event async for event in handle.fetch_history_events()}
    last = events[max(events)]
    started = last.workflow_task_started_event_attributes
    if last.event_type != EventType.EVENT_TYPE_WORKFLOW_TASK_STARTED or not is_held(
        started.identity, last.event_time
    ):
        return False
    namespace = await client.workflow_service.describe_namespace(DescribeNamespaceRequest(namespace=client.namespace))
    token = Task(
        namespace_id=namespace.namespace_info.id,
        workflow_id=run.id,
        run_id=run.run_id,
        scheduled_event_id=started.scheduled_event_id,
        started_event_id=last.event_id,
        attempt=events[started.scheduled_event_id].workflow_task_scheduled_event_attributes.attempt,
        version=last.version,
    )
    try:
        await client.workflow_service.respond_workflow_task_failed(
            RespondWorkflowTaskFailedRequest(
                namespace=client.namespace,
                task_token=token.SerializeToString(),
                cause=WorkflowTaskFailedCause.WORKFLOW_TASK_FAILED_CAUSE_WORKFLOW_WORKER_UNHANDLED_FAILURE,
                failure=Failure(message="the node was restarted"),
                identity=client.identity,
            )
        )
    except RPCError as error:
        if error.status not in _GONE:
            raise
        return False
    return True
