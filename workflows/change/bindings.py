"""The steps that `BindResource` and `UnbindResource` share. A binding's phase is stored before it is applied."""

from temporalio import workflow

from activities.bindings import BindingActivities
from activities.options import LOCAL_ACTIVITY_OPTIONS
from iarnet.models.deployment import DeploymentProgress
from iarnet.models.resource_binding import BindingPhase, BindingResult, BindingUpdate, BindRequest, UnbindRequest
from iarnet.models.workflow_io import ChangeRequest, ChangeResult
from workflows.change.children import execute_planned


class BindingChange:
    """One run's changes to a binding and its application. `progress` backs the query of that name."""

    def __init__(self, request: BindRequest | UnbindRequest) -> None:
        self._request = request
        self.progress = DeploymentProgress(app=request.app)

    def set_step(self, step: str) -> None:
        """Report what the run does now."""
        self.progress = self.progress.model_copy(update={"step": step})

    async def set_phase(self, phase: BindingPhase | None) -> None:
        """Store the binding's phase, or with None delete the binding."""
        update = BindingUpdate(app=self._request.app, resource=self._request.resource, phase=phase)
        await workflow.execute_local_activity_method(
            BindingActivities.update_binding, update, **LOCAL_ACTIVITY_OPTIONS
        )

    async def apply(self, step: str) -> BindingResult:
        """Deploy the running revision with the stored bindings. A stopped application gets them when it starts."""
        self.set_step(step)
        app = self._request.app
        change = await execute_planned("DeployApp", app, self._plan, ChangeResult)
        outcome = {"revision": change.revision, "notes": change.notes} if change else {}
        return BindingResult.model_validate({"app": app, "resource": self._request.resource, **outcome})

    async def remove(self, step: str) -> BindingResult:
        """Take the binding out of the application, and only then close its path and release its resource."""
        await self.set_phase("unbinding")
        result = await self.apply(step)
        await self.set_phase(None)
        return result

    async def _plan(self) -> ChangeRequest | None:
        change = await workflow.execute_local_activity_method(
            BindingActivities.plan_binding_change, self._request.app, **LOCAL_ACTIVITY_OPTIONS
        )
        permissions = {"may_add_capabilities": self._request.may_add_capabilities}
        return change.model_copy(update=permissions) if change else None
