"""The `ServeModel` workflow. Workflow ID: `serve.{resource}`."""

import asyncio

from temporalio import workflow
from temporalio.exceptions import FailureError

from activities.errors import failure_to_application_error, to_deployment_failure
from activities.model_servers import ModelServerActivities
from activities.node_selection import NodeSelectionActivities
from activities.options import COPY_VOLUMES_OPTIONS, DEPLOY_OPTIONS, LOCAL_ACTIVITY_OPTIONS, node_task_queue
from iarnet.models.deployment import DeploymentProgress
from iarnet.models.model_serving import ServeRequest
from iarnet.models.resource_changes import DeleteResourceRequest, DeployResourceRequest, ResourceResult
from workflows.change.children import execute_locked, execute_planned
from workflows.runtime.activity_calls import execute_on_node
from workflows.runtime.cancellation import raise_if_cancelled, shield_from_cancel
from workflows.runtime.interceptor import single_input_workflow_init
from workflows.runtime.search_attributes import set_search_attributes
from workflows.runtime.workflow_id import require_workflow_id

# The hints of a deployment name commands for an application, which no longer exists.
_START_HINT = "Try another --engine, or `--set memory=SIZE` if it ran out of memory."
_HINTS = dict.fromkeys(("InstanceFailed", "InstanceExited", "NotReady", "WrongPort"), _START_HINT) | {
    "InsufficientCapacity": "Free up capacity, or use another --provider."
}


@workflow.defn
class ServeModel:
    """Workflow that prepares a stored model server. After a failure, only the volume with its weights remains."""

    @single_input_workflow_init
    def __init__(self, request: ServeRequest) -> None:
        self._name = request.app

    @workflow.run
    async def run(self, request: ServeRequest) -> ResourceResult:
        """Reserve the server's capacity, fill its volume, start its engine, and send it a request."""
        require_workflow_id(f"serve.{request.app}")
        set_search_attributes(app=request.app)
        try:
            return await self._prepare(request)
        except (FailureError, asyncio.CancelledError) as error:
            note = await shield_from_cancel(self._remove())
            raise_if_cancelled()
            failure = to_deployment_failure(error)
            hint = f"{_HINTS.get(failure.code, failure.hint)} {note}".strip()
            raise failure_to_application_error(failure.model_copy(update={"hint": hint})) from None

    @workflow.query
    def progress(self) -> DeploymentProgress:
        """Return the run's application. Its step is stored with the resource, as `preparation`."""
        return DeploymentProgress(app=self._name)

    async def _prepare(self, request: ServeRequest) -> ResourceResult:
        name, activities = self._name, ModelServerActivities
        await workflow.execute_local_activity_method(activities.check_model_server, name, **LOCAL_ACTIVITY_OPTIONS)
        await execute_locked("DeployResource", name, DeployResourceRequest(resource=name), ResourceResult)
        raise_if_cancelled()
        node = await workflow.execute_local_activity_method(
            NodeSelectionActivities.select_node, **LOCAL_ACTIVITY_OPTIONS
        )
        queue = node_task_queue(node)
        await execute_on_node(
            queue, activities.fetch_weights, request, summary="fetch the weights", options=COPY_VOLUMES_OPTIONS
        )
        raise_if_cancelled()
        # The weights now occupy the space that was reserved for them, so a reservation would count it twice.
        start = DeployResourceRequest(resource=name, settings={"storage": "0"})
        await execute_locked("DeployResource", name, start, ResourceResult)
        raise_if_cancelled()
        await execute_on_node(
            queue, activities.verify_model_server, name, summary="send a request", options=DEPLOY_OPTIONS
        )
        return ResourceResult(resource=name)

    async def _remove(self) -> str:
        """Delete the server, and return a sentence about what remains."""
        try:
            is_removed = await execute_planned("DeleteResource", self._name, self._plan_removal, ResourceResult)
        except FailureError as error:
            problem = to_deployment_failure(error).message
            return f"Removing the server failed too: {problem} Run `iarnet resources rm {self._name}`."
        kept = f"The server was removed. A new one continues with the files in `iarnet volumes ls {self._name}`."
        return kept if is_removed else ""

    async def _plan_removal(self) -> DeleteResourceRequest | None:
        return await workflow.execute_local_activity_method(
            ModelServerActivities.plan_model_server_removal, self._name, **LOCAL_ACTIVITY_OPTIONS
        )
