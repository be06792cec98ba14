"""The `BindResource` workflow. Workflow ID: `bind.{app}`, which `UnbindResource` shares."""

import asyncio

from temporalio import workflow
from temporalio.exceptions import FailureError

from activities.bindings import BindingActivities
from activities.errors import failure_to_application_error, to_deployment_failure
from activities.options import LOCAL_ACTIVITY_OPTIONS
from iarnet.models.backup import BACKUP_WORKFLOW, BackupRequest, BackupResult
from iarnet.models.deployment import DeploymentProgress
from iarnet.models.resource_binding import BindingResult, BindInput, BindRequest, CopyRequest, CopyResult
from workflows.change.bindings import BindingChange
from workflows.change.children import execute_locked
from workflows.runtime.actor import get_run_actor
from workflows.runtime.cancellation import raise_if_cancelled, shield_from_cancel
from workflows.runtime.interceptor import single_input_workflow_init
from workflows.runtime.search_attributes import set_search_attributes
from workflows.runtime.workflow_id import require_workflow_id


@workflow.defn
class BindResource:
    """Workflow that binds a resource to an application, and takes the binding back if a step fails."""

    @single_input_workflow_init
    def __init__(self, request: BindRequest) -> None:
        self._request = request
        self._change = BindingChange(request)
        self._notes: list[str] = []

    @workflow.run
    async def run(self, request: BindRequest) -> BindingResult:
        """Store the binding, copy the data of a replaced component if requested, and deploy the application."""
        require_workflow_id(f"bind.{request.app}")
        set_search_attributes(app=request.app)
        await shield_from_cancel(self._add())
        try:
            raise_if_cancelled()
            if request.copy_data:
                await self._copy()
            result = await self._change.apply(f"deploying with {request.title}")
        except (FailureError, asyncio.CancelledError) as error:
            await shield_from_cancel(self._revert())
            raise_if_cancelled()
            failure = to_deployment_failure(error)
            hint = " ".join((failure.hint, *self._notes)).strip()
            raise failure_to_application_error(failure.model_copy(update={"hint": hint})) from None
        return result.model_copy(update={"notes": (*result.notes, *self._notes)})

    @workflow.query
    def progress(self) -> DeploymentProgress:
        """Return the current step."""
        return self._change.progress

    async def _add(self) -> None:
        bind = BindInput(request=self._request, actor=get_run_actor(), time=workflow.now())
        await workflow.execute_local_activity_method(BindingActivities.add_binding, bind, **LOCAL_ACTIVITY_OPTIONS)

    async def _copy(self) -> None:
        """Copy the replaced component's data. Until the phase changes, no revision runs its clients."""
        app, resource = self._request.app, self._request.resource
        self._change.set_step(f"backing up {resource}")
        request = BackupRequest(app=resource, cause="restore")
        backup = await execute_locked(BACKUP_WORKFLOW, resource, request, BackupResult)
        await self._change.apply(f"stopping the clients of {self._request.replaces}")
        self._change.set_step(f"copying the data to {resource}")
        self._notes.append(f"Backup {backup.id} has the earlier data of {resource}.")
        await execute_locked("CopyData", resource, CopyRequest(app=app, resource=resource), CopyResult)
        raise_if_cancelled()
        await self._change.set_phase("bound")

    async def _revert(self) -> None:
        app, resource = self._request.app, self._request.title
        try:
            await self._change.remove("reverting")
        except FailureError as error:
            problem = to_deployment_failure(error).message
            self._notes.append(f"Reverting failed too: {problem} Run `iarnet resources unbind -a {app} {resource}`.")
        else:
            self._notes.append(f"{resource} is not bound to {app}.")
