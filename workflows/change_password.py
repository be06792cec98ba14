"""The `ChangePassword` workflow, a child of `RotateCredentials`. Workflow ID: `change.{resource}`."""

from temporalio import workflow

from activities.bindings import BindingActivities
from activities.node_selection import NodeSelectionActivities
from activities.options import LOCAL_ACTIVITY_OPTIONS, SWITCH_PASSWORD_OPTIONS, node_task_queue
from iarnet.models.change_lock import change_workflow_id
from iarnet.models.deployment import DeploymentProgress
from iarnet.models.resource_binding import PasswordSwitch, RotateRequest
from iarnet.models.resource_type import RESOURCE_COMPONENT
from iarnet.models.workflow_io import ChangeRequest
from workflows.change.saga import ChangeSaga
from workflows.runtime.activity_calls import execute_on_node
from workflows.runtime.cancellation import shield_from_cancel
from workflows.runtime.interceptor import single_input_workflow_init
from workflows.runtime.search_attributes import set_search_attributes
from workflows.runtime.workflow_id import require_workflow_id


@workflow.defn
class ChangePassword:
    """Workflow that gives a resource a new password, and restarts its server with it. No payload has the password.

    The members of a replicated resource are left to `RotateCredentials`. They restart one at a time, which the
    applications must not wait for.
    """

    @single_input_workflow_init
    def __init__(self, request: RotateRequest) -> None:
        self._resource = request.resource
        self._restart: ChangeSaga | None = None

    @workflow.run
    async def run(self, request: RotateRequest) -> PasswordSwitch:
        """Store the next password, switch to it, and restart the server."""
        name = request.resource
        require_workflow_id(change_workflow_id(name))
        set_search_attributes(app=name)
        await workflow.execute_local_activity_method(
            BindingActivities.generate_password, name, **LOCAL_ACTIVITY_OPTIONS
        )
        result = await shield_from_cancel(self._switch())
        if not result.is_replicated:
            restart = ChangeRequest(
                app=name, cause="restart", fetch=False, revision=result.revision, restart=(RESOURCE_COMPONENT,)
            )
            self._restart = ChangeSaga("deploy", restart)
            await self._restart.run()
        await workflow.execute_local_activity_method(
            BindingActivities.finish_password_change, name, **LOCAL_ACTIVITY_OPTIONS
        )
        return result

    @workflow.query
    def progress(self) -> DeploymentProgress:
        """Return the current step, and the phase of the server."""
        before = DeploymentProgress(app=self._resource, step="changing the password")
        return self._restart.tracker.progress if self._restart else before

    @workflow.query
    def held_instances(self) -> list[str]:
        """Return the names of the instances that are being started or removed, which must not be healed."""
        return sorted(self._restart.held_instances) if self._restart else []

    async def _switch(self) -> PasswordSwitch:
        node = await workflow.execute_local_activity_method(
            NodeSelectionActivities.select_node, **LOCAL_ACTIVITY_OPTIONS
        )
        return await execute_on_node(
            node_task_queue(node),
            BindingActivities.switch_password,
            self._resource,
            summary="switch to the new password",
            options=SWITCH_PASSWORD_OPTIONS,
        )
