"""Resets of workflow runs, as Temporal's tools request them."""

from typing import Any
from uuid import uuid4

from temporalio.api.common.v1 import WorkflowExecution
from temporalio.api.workflowservice.v1 import ResetWorkflowExecutionRequest
from temporalio.client import Client, WorkflowHandle

Run = WorkflowHandle[Any, Any]


async def get_latest_run(client: Client, workflow_id: str) -> Run:
    """Return a handle that stays with the run which is the latest now."""
    run_id = (await client.get_workflow_handle(workflow_id).describe()).run_id
    return client.get_workflow_handle(workflow_id, run_id=run_id)


async def list_reset_points(run: Run) -> list[int]:
    events = (await run.fetch_history()).events
    return [e.event_id for e in events if e.HasField("workflow_task_completed_event_attributes")]


async def reset_run(client: Client, run: Run, event_id: int) -> Run:
    response = await client.workflow_service.reset_workflow_execution(
        ResetWorkflowExecutionRequest(
            namespace=client.namespace,
            workflow_execution=WorkflowExecution(workflow_id=run.id, run_id=run.run_id or ""),
            workflow_task_finish_event_id=event_id,
            request_id=uuid4().hex,
        )
    )
    return client.get_workflow_handle(run.id, run_id=response.run_id)
