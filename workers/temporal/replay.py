"""Replays workflow histories to check that the current code is compatible with them."""

from collections.abc import AsyncIterator, Sequence

from temporalio.client import Client, WorkflowExecution, WorkflowHistory
from temporalio.service import RPCError, RPCStatusCode
from temporalio.worker import Replayer, WorkflowReplayResult

from iarnet.errors import NotFound
from iarnet.models.workflow_io import ReplayReport
from workers.payload_converter import DATA_CONVERTER
from workers.sandbox import create_workflow_runner
from workflows.registry import WORKFLOWS
from workflows.runtime.interceptor import WorkflowFailureInterceptor


def create_replayer(workflows: Sequence[type] = WORKFLOWS) -> Replayer:
    """Create a replayer with a sandbox and the workers' interceptors."""
    return Replayer(
        workflows=list(workflows),
        workflow_runner=create_workflow_runner(),
        data_converter=DATA_CONVERTER,
        interceptors=[WorkflowFailureInterceptor()],
    )


async def replay_workflow(
    client: Client, workflow_id: str, run_id: str | None, workflows: Sequence[type] = WORKFLOWS
) -> ReplayReport:
    """Replay a run against the current code and report any nondeterminism.

    Raises:
        NotFound: Temporal has no such run.
    """
    handle = client.get_workflow_handle(workflow_id, run_id=run_id)
    try:
        history = await handle.fetch_history()
    except RPCError as error:
        if error.status in (RPCStatusCode.NOT_FOUND, RPCStatusCode.INVALID_ARGUMENT):
            raise NotFound(
                f"Workflow {workflow_id} not found in Temporal.",
                where=workflow_id,
                hint="Histories are kept for 30 days. Run `temporal workflow list` to see the available ones.",
            ) from error
        raise
    replayer = create_replayer(workflows)
    result = await replayer.replay_workflow(history, raise_on_replay_failure=False)
    return _build_report(result)


async def replay_workflows(client: Client, runs: Sequence[WorkflowExecution]) -> list[ReplayReport]:
    """Replay runs against the current code, with one history in memory at a time. Raises `RPCError`."""

    async def fetch_histories() -> AsyncIterator[WorkflowHistory]:
        for run in runs:
            yield await client.get_workflow_handle(run.id, run_id=run.run_id).fetch_history()

    async with create_replayer().workflow_replay_iterator(fetch_histories()) as results:
        return [_build_report(result) async for result in results]


def _build_report(result: WorkflowReplayResult) -> ReplayReport:
    history, difference = result.history, str(result.replay_failure) if result.replay_failure else ""
    return ReplayReport(
        workflow_id=history.workflow_id, run_id=history.run_id, same=not difference, difference=difference
    )
