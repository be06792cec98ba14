"""The `Rollout` workflow. Workflow ID: `rollout.{id}`. It runs while its rollout is open.

The store has the rollout's state, so a run can be replaced at any time. Only the final `DeployApp` holds the
application's lock.
"""

from contextlib import suppress

from temporalio import workflow
from temporalio.exceptions import FailureError

from activities.errors import to_deployment_failure
from activities.node_selection import NodeSelectionActivities
from activities.options import ANALYZE_ROLLOUT_OPTIONS, LOCAL_ACTIVITY_OPTIONS, node_task_queue
from activities.rollouts import RolloutActivities
from iarnet.errors import NotFound
from iarnet.models.rollout import CLOSED_STATUSES, ENDING_STATUSES, RolloutRequest, RolloutStatus
from iarnet.models.workflow_io import ChangeRequest, ChangeResult
from workflows.change.children import execute_planned
from workflows.runtime.activity_calls import execute_on_node
from workflows.runtime.cancellation import raise_if_cancelled
from workflows.runtime.interceptor import single_input_workflow_init
from workflows.runtime.search_attributes import set_search_attributes
from workflows.runtime.workflow_id import require_workflow_id

_ANALYSIS_INTERVAL_S = 5.0  # the interval at which Envoy merges its histograms
_APPROVAL_INTERVAL_S = 15.0
_FIRST_RETRY_DELAY_S, _MAX_RETRY_DELAY_S = 15.0, 900.0


@workflow.defn
class Rollout:
    """Workflow that compares a new revision with the stable one, and then removes one of the two."""

    @single_input_workflow_init
    def __init__(self, request: RolloutRequest) -> None:
        self._request = request
        self._changed = False
        self._retry_delay_s = _FIRST_RETRY_DELAY_S

    @workflow.run
    async def run(self, request: RolloutRequest) -> RolloutStatus:
        """Analyze the rollout until it is closed, and return its outcome: `superseded` if it does not exist."""
        require_workflow_id(f"rollout.{request.id}")
        set_search_attributes(app=request.id.partition(".")[0])
        while True:
            self._changed = False
            status = await self._analyze()
            workflow.set_current_details(f"Rollout **{request.id}**: {status or 'waiting for its node'}")
            if status in CLOSED_STATUSES:
                return status
            if status in ENDING_STATUSES:
                await self._end()
            else:
                await self._sleep(_APPROVAL_INTERVAL_S if status == "awaiting-approval" else _ANALYSIS_INTERVAL_S)
            if workflow.info().is_continue_as_new_suggested():
                workflow.continue_as_new(request)

    @workflow.signal
    def changed(self) -> None:
        """Signal that a user or a change has updated the rollout in the store."""
        self._changed = True

    async def _analyze(self) -> RolloutStatus | None:
        """Run the analysis on the node that has the gateways. Return None if it has failed."""
        request = self._request
        try:
            node = await workflow.execute_local_activity_method(
                NodeSelectionActivities.select_node, **LOCAL_ACTIVITY_OPTIONS
            )
            return await execute_on_node(
                node_task_queue(node),
                RolloutActivities.analyze_rollout,
                request.id,
                summary="compare the revisions",
                options=ANALYZE_ROLLOUT_OPTIONS,
            )
        except FailureError as error:
            raise_if_cancelled()
            failure = to_deployment_failure(error)
            if failure.code == NotFound.__name__:
                return "superseded"
            workflow.logger.warning("analysis of rollout %s failed: %s", request.id, failure.message)
            return None

    async def _end(self) -> None:
        """Deploy the revision that has the traffic. After a failure, wait before the next attempt."""
        try:
            await execute_planned("DeployApp", self._request.app, self._plan_change, ChangeResult)
        except FailureError as error:
            raise_if_cancelled()
            await workflow.execute_local_activity_method(
                RolloutActivities.report_rollout_problem,
                args=[self._request.id, to_deployment_failure(error)],
                **LOCAL_ACTIVITY_OPTIONS,
            )
            self._changed = False  # the failed change has signaled too
            await self._sleep(self._retry_delay_s)
            self._retry_delay_s = min(2 * self._retry_delay_s, _MAX_RETRY_DELAY_S)

    async def _plan_change(self) -> ChangeRequest | None:
        revision = await workflow.execute_local_activity_method(
            RolloutActivities.get_final_revision, self._request.id, **LOCAL_ACTIVITY_OPTIONS
        )
        request = ChangeRequest(app=self._request.app, cause="rollout", fetch=False, revision=revision)
        return request if revision else None

    async def _sleep(self, seconds: float) -> None:
        with suppress(TimeoutError):
            await workflow.wait_condition(lambda: self._changed, timeout=seconds)
