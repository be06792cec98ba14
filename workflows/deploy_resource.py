"""The `DeployResource` workflow. Workflow ID: `change.{resource}`."""

from temporalio import workflow
from temporalio.exceptions import FailureError

from activities.options import FINISH_CHANGE_OPTIONS, LOCAL_ACTIVITY_OPTIONS, PLUGIN_OPTIONS
from activities.resources import ResourceActivities
from iarnet.models.change_lock import change_workflow_id
from iarnet.models.deployment import DeploymentProgress
from iarnet.models.plan import WARNING_PREFIX
from iarnet.models.resource_changes import DeployResourceRequest, ResourceDeployment, ResourceResult
from workflows.change.bindings import apply_read_addresses
from workflows.change.data_steps import capture_failure
from workflows.change.saga import ChangeSaga
from workflows.runtime.cancellation import shield_from_cancel
from workflows.runtime.interceptor import single_input_workflow_init
from workflows.runtime.workflow_id import require_workflow_id


@workflow.defn
class DeployResource:
    """Workflow that deploys a stored resource with changed settings. They are recorded once it runs with them."""

    @single_input_workflow_init
    def __init__(self, request: DeployResourceRequest) -> None:
        self._progress = DeploymentProgress(app=request.resource, step="deploying")
        self._change: ChangeSaga | None = None

    @workflow.run
    async def run(self, request: DeployResourceRequest) -> ResourceResult:
        """Deploy the resource's application, or call its plugin."""
        require_workflow_id(change_workflow_id(request.resource))
        plan = await workflow.execute_local_activity_method(
            ResourceActivities.plan_resource, request, **LOCAL_ACTIVITY_OPTIONS
        )
        if plan.change is None:
            await workflow.execute_activity_method(
                ResourceActivities.deploy_plugin_resource, plan.resource, **PLUGIN_OPTIONS
            )
            return ResourceResult(resource=request.resource)
        try:
            if plan.read_address == "before":
                await apply_read_addresses(plan.resource, is_deployed=False)
            self._change = ChangeSaga("deploy", plan.change)
            result = await self._change.run()
        except FailureError:
            if plan.read_address == "before":
                previous = plan.resource.model_copy(update={"settings": plan.previous_settings})
                await capture_failure(apply_read_addresses(previous))
            raise
        await shield_from_cancel(self._save_settings(plan))
        notes = result.notes
        if plan.read_address == "after" and (failure := await capture_failure(apply_read_addresses(plan.resource))):
            problem = f"A bound application did not get the address for reads: {failure.message}"
            notes += (f"{WARNING_PREFIX}{problem} Deploy it again.",)
        return ResourceResult(resource=request.resource, notes=notes)

    @workflow.query
    def progress(self) -> DeploymentProgress:
        """Return the current step, and the phase of the resource's component."""
        return self._change.tracker.progress if self._change else self._progress

    @workflow.query
    def held_instances(self) -> list[str]:
        """Return the names of the instances that are being started or removed, which must not be healed."""
        return sorted(self._change.held_instances) if self._change else []

    async def _save_settings(self, plan: ResourceDeployment) -> None:
        await workflow.execute_local_activity_method(
            ResourceActivities.save_resource_settings, plan.resource, **FINISH_CHANGE_OPTIONS
        )
