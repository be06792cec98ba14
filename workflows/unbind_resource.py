"""The `UnbindResource` workflow. Workflow ID: `bind.{app}`, which `BindResource` shares."""

import asyncio

from temporalio import workflow
from temporalio.exceptions import FailureError

from activities.bindings import BindingActivities
from activities.errors import failure_to_application_error, to_deployment_failure
from activities.options import LOCAL_ACTIVITY_OPTIONS
from iarnet.models.deployment import DeploymentProgress
from iarnet.models.resource_binding import BindingResult, UnbindRequest
from workflows.change.bindings import BindingChange
from workflows.runtime.cancellation import raise_if_cancelled, shield_from_cancel
from workflows.runtime.interceptor import single_input_workflow_init
from workflows.runtime.search_attributes import set_search_attributes
from workflows.runtime.workflow_id import require_workflow_id


@workflow.defn
class UnbindResource:
    """Workflow that removes a binding. If the application does not start without it, the binding stays."""

    @single_input_workflow_init
    def __init__(self, request: UnbindRequest) -> None:
        self._change = BindingChange(request)

    @workflow.run
    async def run(self, request: UnbindRequest) -> BindingResult:
        """Deploy the application without the binding, then delete the binding."""
        require_workflow_id(f"bind.{request.app}")
        set_search_attributes(app=request.app)
        phase = await workflow.execute_local_activity_method(
            BindingActivities.check_unbinding, request, **LOCAL_ACTIVITY_OPTIONS
        )
        try:
            return await self._change.remove(f"deploying without {request.resource}")
        except (FailureError, asyncio.CancelledError) as error:
            # A binding that was never complete must not take effect now.
            if phase == "bound":
                await shield_from_cancel(self._change.set_phase("bound"))
            raise_if_cancelled()
            raise failure_to_application_error(to_deployment_failure(error)) from None

    @workflow.query
    def progress(self) -> DeploymentProgress:
        """Return the current step."""
        return self._change.progress
