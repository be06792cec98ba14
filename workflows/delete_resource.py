"""The `DeleteResource` workflow. Workflow ID: `change.{resource}`."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

from temporalio import workflow

from activities.options import FINISH_CHANGE_OPTIONS, LOCAL_ACTIVITY_OPTIONS, PLUGIN_OPTIONS
from activities.resources import ResourceActivities
from iarnet.models.change_lock import change_workflow_id
from iarnet.models.deployment import DeploymentProgress
from iarnet.models.resource_changes import DeleteResourceRequest, ResourceDeletion, ResourceResult
from iarnet.models.workflow_io import ChangeRequest
from workflows.change.saga import ChangeSaga
from workflows.runtime.cancellation import raise_if_cancelled, shield_from_cancel
from workflows.runtime.interceptor import single_input_workflow_init
from workflows.runtime.workflow_id import require_workflow_id


@workflow.defn
class DeleteResource:
    """Workflow that deletes a resource that nothing is bound to: first its application, and last its row."""

    @single_input_workflow_init
    def __init__(self, request: DeleteResourceRequest) -> None:
        self._request = request
        change = ChangeRequest(app=request.resource, fetch=False, keep_data=request.keep_data)
        self._change = ChangeSaga("delete", change)

    @workflow.run
    async def run(self, request: DeleteResourceRequest) -> ResourceResult:
        """Delete the resource. After a failure or a cancellation, it can be used again."""
        require_workflow_id(change_workflow_id(request.resource))
        deletion = await shield_from_cancel(self._begin())
        try:
            raise_if_cancelled()
            if deletion.has_app:
                await self._change.run()
            if deletion.needs_plugin:
                await workflow.execute_activity_method(
                    ResourceActivities.delete_plugin_resource, request.resource, **PLUGIN_OPTIONS
                )
        except (Exception, asyncio.CancelledError):
            await shield_from_cancel(self._conclude(ResourceActivities.abort_resource_deletion))
            raise
        await shield_from_cancel(self._conclude(ResourceActivities.finish_resource_deletion))
        return ResourceResult(resource=request.resource)

    @workflow.query
    def progress(self) -> DeploymentProgress:
        """Return the current step, and the phase of the resource's component."""
        return self._change.tracker.progress

    async def _begin(self) -> ResourceDeletion:
        return await workflow.execute_local_activity_method(
            ResourceActivities.begin_resource_deletion, self._request, **LOCAL_ACTIVITY_OPTIONS
        )

    async def _conclude(self, method: Callable[[Any, str], Awaitable[None]]) -> None:
        await workflow.execute_local_activity_method(method, self._request.resource, **FINISH_CHANGE_OPTIONS)
