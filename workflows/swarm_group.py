"""The `SwarmGroup` workflow. Workflow ID: `group.{id}`. It runs on each member for as long as that is a member."""

from contextlib import suppress
from datetime import timedelta

from temporalio import workflow
from temporalio.exceptions import ActivityError, is_cancelled_exception

from activities.errors import to_deployment_failure
from activities.groups import GroupActivities
from activities.options import RECONCILE_OPTIONS, node_task_queue
from iarnet.models.group import GroupMembership, SwarmGroupInput
from workflows.runtime.interceptor import single_input_workflow_init
from workflows.runtime.workflow_id import require_workflow_id

_RETRY_INTERVAL = timedelta(seconds=10)
# An assignment that was planned before a member left can be stored after the check that its departure caused.
_FOLLOW_UP_INTERVAL = timedelta(minutes=1)
_IDLE_INTERVAL = timedelta(hours=1)
_CHECKS_PER_RUN = 50


@workflow.defn
class SwarmGroup:
    """Workflow that follows this node's membership and its view of the leader, and frees resources after a departure.

    The protocol between the members runs in the node process, so heartbeats and turns add nothing to the history.
    """

    @single_input_workflow_init
    def __init__(self, state: SwarmGroupInput) -> None:
        self._state = state
        self._membership: GroupMembership | None = None
        self._changed = True

    @workflow.run
    async def run(self, state: SwarmGroupInput) -> None:
        """Reconcile the group's work whenever the group has changed, until this node is no longer a member."""
        require_workflow_id(f"group.{state.group_id}")
        for _ in range(_CHECKS_PER_RUN):
            pause = _FOLLOW_UP_INTERVAL if self._changed else _IDLE_INTERVAL
            self._changed = False
            if not await self._reconcile():
                pause = _RETRY_INTERVAL
            elif self._membership is None and not self._changed:
                return
            with suppress(TimeoutError):
                await workflow.wait_condition(lambda: self._changed, timeout=pause, timeout_summary="next check")
        # The next run starts with a check, so a pending signal is not lost.
        workflow.continue_as_new(self._state)

    @workflow.signal
    def changed(self, node: str) -> None:
        """Signal that the members or the leader have changed. `node` is this member, which may have been renamed."""
        self._state = self._state.model_copy(update={"node": node})
        self._changed = True

    @workflow.query
    def membership(self) -> GroupMembership | None:
        """Return the members, the leader and the term as of the last check; null if this node is not a member."""
        return self._membership

    async def _reconcile(self) -> bool:
        try:
            found = self._membership = await workflow.execute_activity_method(
                GroupActivities.reconcile_group,
                self._state.group_id,
                task_queue=node_task_queue(self._state.node),
                **RECONCILE_OPTIONS,
            )
        except ActivityError as error:
            if is_cancelled_exception(error):
                raise
            workflow.set_current_details(f"The check failed, and is repeated: {to_deployment_failure(error).message}")
            return False
        # The details are Markdown, so they hold no names of peers.
        details = found and f"Group **{found.name}**: {len(found.members)} members, term {found.term}"
        workflow.set_current_details(details or "Not a member")
        return True
