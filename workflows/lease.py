"""The `Lease` workflow. Workflow ID: `lease.{id}`.

It runs on the owner of a provider for as long as another member's application may run there.
"""

from contextlib import suppress
from datetime import datetime, timedelta

from temporalio import workflow
from temporalio.exceptions import ActivityError, is_cancelled_exception

from activities.errors import to_deployment_failure
from activities.leases import LeaseActivities
from activities.options import RECONCILE_OPTIONS, node_task_queue
from iarnet.models.sharing import LeaseInput
from workflows.runtime.interceptor import single_input_workflow_init
from workflows.runtime.workflow_id import require_workflow_id

_RETRY_INTERVAL = timedelta(seconds=10)
_MIN_SLEEP = timedelta(milliseconds=100)
_CHECKS_PER_RUN = 50


@workflow.defn
class Lease:
    """Workflow that ends a lease at its deadline, and removes what an ended lease leaves behind.

    Renewals are not signaled. They move the deadline in the store, where the workflow finds it when its timer fires.
    """

    @single_input_workflow_init
    def __init__(self, state: LeaseInput) -> None:
        self._state = state
        self._changed = False

    @workflow.run
    async def run(self, state: LeaseInput) -> None:
        """Check the lease whenever it is due or has changed, until it has been cleaned up."""
        require_workflow_id(f"lease.{state.lease_id}")
        for _ in range(_CHECKS_PER_RUN):
            self._changed = False
            if due_at := await self._check():
                await self._sleep(due_at)
            elif not self._changed:
                return
        # The next run starts with a check, so a pending signal is not lost.
        workflow.continue_as_new(self._state)

    @workflow.signal
    def changed(self, node: str) -> None:
        """Signal that the lease needs a check. `node` is its owner, which may have been renamed."""
        self._state = self._state.model_copy(update={"node": node})
        self._changed = True

    async def _check(self) -> datetime | None:
        try:
            due_at = await workflow.execute_activity_method(
                LeaseActivities.check_lease,
                self._state.lease_id,
                task_queue=node_task_queue(self._state.node),
                **RECONCILE_OPTIONS,
            )
        except ActivityError as error:
            if is_cancelled_exception(error):
                raise
            workflow.set_current_details(f"The check failed, and is repeated: {to_deployment_failure(error).message}")
            return workflow.now() + _RETRY_INTERVAL
        workflow.set_current_details(f"Next check at {due_at:%Y-%m-%d %H:%M:%S} UTC" if due_at else "Ended")
        return due_at

    async def _sleep(self, until: datetime) -> None:
        with suppress(TimeoutError):
            timeout = max(until - workflow.now(), _MIN_SLEEP)
            await workflow.wait_condition(lambda: self._changed, timeout=timeout, timeout_summary="deadline")
