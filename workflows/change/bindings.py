"""The steps that change bindings and their applications. A binding's phase is stored before it is applied."""

from functools import partial

from temporalio import workflow

from activities.bindings import BindingActivities
from activities.options import LOCAL_ACTIVITY_OPTIONS
from iarnet.models.change_lock import change_workflow_id
from iarnet.models.deployment import DeploymentProgress
from iarnet.models.managed_resource import ManagedResource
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
        plan = partial(_plan_change, app, may_add_capabilities=self._request.may_add_capabilities)
        change = await execute_planned("DeployApp", app, plan, ChangeResult)
        outcome = {"revision": change.revision, "notes": change.notes} if change else {}
        return BindingResult.model_validate({"app": app, "resource": self._request.resource, **outcome})

    async def remove(self, step: str) -> BindingResult:
        """Take the binding out of the application, and only then close its path and release its resource."""
        await self.set_phase("unbinding")
        result = await self.apply(step)
        await self.set_phase(None)
        return result


async def apply_read_addresses(resource: ManagedResource, *, is_deployed: bool = True) -> None:
    """Point the bindings of a resource at its replicas, or at its only server, and deploy their applications.

    Unless the resource `is_deployed` with these settings, the former path still works, and is closed last.

    Raises:
        ChildWorkflowError: An application has failed.
    """
    apps = await workflow.execute_local_activity_method(
        BindingActivities.update_read_addresses, resource, **LOCAL_ACTIVITY_OPTIONS
    )
    if is_deployed:
        await _close_unused_paths(resource.name)
    parent = workflow.info().parent
    for app in apps:
        # An application that declares the resource holds its own lock, and plans again after this run.
        if not (parent and parent.workflow_id == change_workflow_id(app)):
            plan = partial(_plan_change, app, may_add_capabilities=False)
            await execute_planned("DeployApp", app, plan, ChangeResult)
    if not is_deployed:
        await _close_unused_paths(resource.name)


async def _close_unused_paths(resource: str) -> None:
    await workflow.execute_local_activity_method(
        BindingActivities.close_unused_paths, resource, **LOCAL_ACTIVITY_OPTIONS
    )


async def _plan_change(app: str, *, may_add_capabilities: bool) -> ChangeRequest | None:
    change = await workflow.execute_local_activity_method(
        BindingActivities.plan_binding_change, app, **LOCAL_ACTIVITY_OPTIONS
    )
    return change.model_copy(update={"may_add_capabilities": may_add_capabilities}) if change else None
