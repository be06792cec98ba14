"""The `TransferFiles` workflow. Workflow ID: `transfer.{app}.{suffix}`."""

from contextlib import suppress

from temporalio import workflow
from temporalio.exceptions import FailureError

from activities.node_selection import NodeSelectionActivities
from activities.options import DEPLOY_OPTIONS, LOCAL_ACTIVITY_OPTIONS, REMOVE_OPTIONS, node_task_queue
from activities.transfers import TransferActivities
from iarnet.models.volume_transfer import IDLE_TIMEOUT_S, TransferRequest
from workflows.runtime.activity_calls import execute_on_node
from workflows.runtime.interceptor import single_input_workflow_init
from workflows.runtime.workflow_id import require_workflow_id


@workflow.defn
class TransferFiles:
    """Workflow that holds a volume helper while the API copies files through it.

    If the run fails or is cancelled, the node removes the helper afterwards.
    """

    @single_input_workflow_init
    def __init__(self, request: TransferRequest) -> None:
        self._is_ready: bool | None = None
        self._is_renewed = True
        self._is_closed = False

    @workflow.run
    async def run(self, request: TransferRequest) -> None:
        """Start the helper, and remove it when the transfer is closed or no longer renewed."""
        helper = request.build_helper(workflow.info().workflow_id, workflow.info().run_id)
        try:
            require_workflow_id(f"transfer.{request.app}.*")
            node = request.node or await workflow.execute_local_activity_method(
                NodeSelectionActivities.select_node, **LOCAL_ACTIVITY_OPTIONS
            )
            queue, start = node_task_queue(node), TransferActivities.start_transfer_helper
            await execute_on_node(queue, start, helper, summary=f"mount {request.key}", options=DEPLOY_OPTIONS)
        except FailureError:
            self._is_ready = False
            # No timeout: the update handlers return as soon as the start has failed.
            await workflow.wait_condition(workflow.all_handlers_finished)
            raise
        self._is_ready = True
        while self._is_renewed and not self._is_closed:
            self._is_renewed = False
            with suppress(TimeoutError):
                await workflow.wait_condition(lambda: self._is_renewed or self._is_closed, timeout=IDLE_TIMEOUT_S)
        remove = TransferActivities.remove_transfer_helper
        await execute_on_node(queue, remove, helper, summary=f"unmount {request.key}", options=REMOVE_OPTIONS)

    @workflow.update
    async def wait_until_ready(self) -> bool:
        """Return True once the helper runs, or False if the run is failing."""
        # No timeout: the activity that starts the helper has one.
        await workflow.wait_condition(lambda: self._is_ready is not None)
        return bool(self._is_ready)

    @workflow.signal
    def renew(self) -> None:
        """Keep the helper for another idle timeout."""
        self._is_renewed = True

    @workflow.signal
    def close(self) -> None:
        """End the transfer."""
        self._is_closed = True
