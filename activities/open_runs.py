"""Finds out whether a workflow is still running."""

from datetime import timedelta

from temporalio.client import Client, WorkflowExecutionDescription, WorkflowExecutionStatus
from temporalio.service import RPCError, RPCStatusCode

_RPC_TIMEOUT = timedelta(seconds=10)


async def describe_run(
    client: Client, workflow_id: str, run_id: str | None = None
) -> WorkflowExecutionDescription | None:
    """Describe the given run, by default the latest one. Return None if it does not exist."""
    try:
        return await client.get_workflow_handle(workflow_id, run_id=run_id).describe(rpc_timeout=_RPC_TIMEOUT)
    except RPCError as error:
        if error.status == RPCStatusCode.NOT_FOUND:
            return None
        raise


async def find_open_run(client: Client, workflow_id: str, run_id: str | None = None) -> str | None:
    """Return the ID of the given run, by default the latest one, or None if it has ended or does not exist."""
    run = await describe_run(client, workflow_id, run_id)
    return run.run_id if run and run.status == WorkflowExecutionStatus.RUNNING else None


async def is_run_open(client: Client, workflow_id: str, run_id: str | None = None) -> bool:
    """Return whether the given run, by default the latest one, is still running."""
    return await find_open_run(client, workflow_id, run_id) is not None
