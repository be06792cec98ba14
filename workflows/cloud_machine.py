"""The `CloudMachine` workflow. Workflow ID: `machine.{name}`.

It runs for as long as a pool has a record of the machine. All state is in that record, so a new run can take over.
"""

from temporalio import workflow
from temporalio.exceptions import ActivityError, is_cancelled_exception

from activities.errors import to_deployment_failure
from activities.machines import MachineActivities
from activities.options import RECONCILE_OPTIONS, SHARED_TASK_QUEUE
from iarnet.models.cloud import MachineRequest
from workflows.runtime.workflow_id import require_workflow_id

_RETRY_INTERVAL_S = 10.0
_STEPS_PER_RUN = 50


@workflow.defn
class CloudMachine:
    """Workflow that creates a machine, sets it up, watches it, and drains and destroys it (decision 0314)."""

    @workflow.run
    async def run(self, request: MachineRequest) -> None:
        """Take one step after another until the machine is gone."""
        require_workflow_id(request.workflow_id)
        state = None
        for _ in range(_STEPS_PER_RUN):
            try:
                progress = await workflow.execute_activity_method(
                    MachineActivities.advance_machine,
                    request,
                    task_queue=SHARED_TASK_QUEUE,
                    summary=state,
                    **RECONCILE_OPTIONS,
                )
            except ActivityError as error:
                if is_cancelled_exception(error):
                    raise
                workflow.set_current_details(f"Repeating a failed step: {to_deployment_failure(error).message}")
                await workflow.sleep(_RETRY_INTERVAL_S)
                continue
            if progress is None:
                return
            workflow.set_current_details(f"The machine is {(state := progress.state)}.")
            if progress.wait_s:
                await workflow.sleep(progress.wait_s)
        workflow.continue_as_new(request)
