"""Progress of workflow runs, read from Temporal or, after its retention period, from the store."""

import asyncio
from collections.abc import AsyncIterator, Coroutine
from dataclasses import dataclass
from datetime import timedelta
from typing import Annotated, Any

from pydantic import BeforeValidator
from temporalio.client import (
    Client,
    WorkflowExecutionDescription,
    WorkflowExecutionStatus,
    WorkflowFailureError,
    WorkflowHandle,
    WorkflowQueryFailedError,
)
from temporalio.exceptions import CancelledError, TerminatedError
from temporalio.service import RPCError, RPCStatusCode

from activities.errors import to_deployment_failure
from api.errors import to_iarnet_error
from iarnet.errors import NotFound
from iarnet.models.backup import BackupResult, RestoreResult
from iarnet.models.base import Value
from iarnet.models.control import AdoptResult
from iarnet.models.deployment import Deployment, DeploymentFailure, DeploymentProgress, DeploymentStatus
from iarnet.models.placement import Placement
from iarnet.models.plan import Plan
from iarnet.models.resource_binding import BindingResult, RotationResult
from iarnet.models.resource_changes import ResourceResult
from iarnet.models.workflow_io import AnalyzeResult, ChangeResult, ImportAppResult
from iarnet.store.base import Store

QUERY_TIMEOUT, _QUICK_QUERY_TIMEOUT = timedelta(seconds=5), timedelta(seconds=1)
# Polling intervals. A query that races with the end of a run makes a worker replay the whole history.
_MIN_POLL_INTERVAL_S, _MAX_POLL_INTERVAL_S = 0.3, 1.0
# Added polling interval per component, because each makes a query more expensive, and a batch reports once a second.
_POLL_INTERVAL_PER_COMPONENT_S = 0.05
_WORKFLOW_ID_PREFIXES = ("import", "analyze", "plan", "change", "watch", "select", "bind", "rotate", "serve")
_CLOSED_STATUSES = {
    WorkflowExecutionStatus.COMPLETED,
    WorkflowExecutionStatus.CANCELED,
    WorkflowExecutionStatus.TERMINATED,
    WorkflowExecutionStatus.FAILED,
    WorkflowExecutionStatus.TIMED_OUT,
}

RunResult = (
    ImportAppResult
    | AnalyzeResult
    | Placement
    | Plan
    | ChangeResult
    | AdoptResult
    | BackupResult
    | RestoreResult
    | ResourceResult
    | BindingResult
    | RotationResult
)


class RunEnd(Value):
    """The final event of a run. `result` is the workflow's return value, or None if it failed."""

    progress: DeploymentProgress
    # Temporal returns the result as JSON, which is passed on unchanged.
    result: Annotated[Any, BeforeValidator(lambda result: result, json_schema_input_type=RunResult | None)] = None


@dataclass(frozen=True, kw_only=True)
class WorkflowRunMonitor:
    """Queries, follows and awaits workflow runs."""

    client: Client
    store: Store

    async def progress(self, workflow_id: str, run_id: str) -> DeploymentProgress:
        """Return a run's progress. Raises `NotFound` if neither Temporal nor the store has the run."""
        app = _app_from_workflow_id(workflow_id)
        handle = self.client.get_workflow_handle(workflow_id, run_id=run_id)
        description = await self._describe(handle)
        if description is None:
            return await self._load_stored(workflow_id, run_id)
        if description.status in _CLOSED_STATUSES:
            return (await self._wait_for_end(handle, app, run_id)).progress
        return await self._query(handle, app, run_id)

    async def with_live_progress(self, deployment: Deployment) -> Deployment:
        """Add the progress and failure of a running deployment, which the store records only at the end."""
        if deployment.status != "running":
            return deployment
        handle = self.client.get_workflow_handle(deployment.workflow_id, run_id=deployment.run_id)
        progress = await self._query(handle, deployment.app, deployment.run_id, _QUICK_QUERY_TIMEOUT)
        return deployment.model_copy(update={"progress": progress, "failure": progress.failure})

    async def check_exists(self, workflow_id: str, run_id: str) -> None:
        """Raise `NotFound` if neither Temporal nor the store has the run."""
        _app_from_workflow_id(workflow_id)
        if await self._describe(self.client.get_workflow_handle(workflow_id, run_id=run_id)) is None:
            await self._load_stored(workflow_id, run_id)

    async def check_not_inherited(self, workflow_id: str, run_id: str | None) -> None:
        """Raise `NotFound` if a run of an application started while another project had that name."""
        is_reused = "." in workflow_id and await self.store.projects.find_claim_time(workflow_id.split(".")[1])
        if is_reused and await self._describe(self.client.get_workflow_handle(workflow_id, run_id=run_id)) is None:
            raise _run_not_found_error(run_id or workflow_id)

    async def follow(self, workflow_id: str, run_id: str) -> AsyncIterator[DeploymentProgress | RunEnd]:
        """Yield each distinct progress value, then a `RunEnd`.

        Polling backs off while nothing changes. The first query is delayed, so that it does not slow down the run's
        start.
        """
        app = _app_from_workflow_id(workflow_id)
        handle = self.client.get_workflow_handle(workflow_id, run_id=run_id)
        ended = asyncio.ensure_future(self._wait_for_end(handle, app, run_id))
        last, pause = None, _MIN_POLL_INTERVAL_S
        try:
            while not (await asyncio.wait({ended}, timeout=pause))[0]:
                now = await _query_unless_ended(ended, self._query(handle, app, run_id))
                pause = min(_MAX_POLL_INTERVAL_S, pause * 1.5)
                if now and now != last:
                    yield now
                    last, pause = (
                        now,
                        min(
                            _MAX_POLL_INTERVAL_S,
                            max(_MIN_POLL_INTERVAL_S, _POLL_INTERVAL_PER_COMPONENT_S * len(now.components)),
                        ),
                    )
            yield await ended
        finally:
            ended.cancel()

    async def result(self, workflow_id: str, run_id: str, kind: type[Any]) -> Any:
        """Wait for a run and return its result as `kind`. Raises the error that the run failed with."""
        try:
            return await self.client.get_workflow_handle(workflow_id, run_id=run_id, result_type=kind).result()
        except WorkflowFailureError as error:
            raise to_iarnet_error(error) from error

    async def _describe(self, handle: WorkflowHandle[Any, Any]) -> WorkflowExecutionDescription | None:
        """Describe a run, unless it is unknown, or started while another project had its application's name."""
        try:
            description = await handle.describe(rpc_timeout=QUERY_TIMEOUT)
        except RPCError as error:
            if error.status in (RPCStatusCode.NOT_FOUND, RPCStatusCode.INVALID_ARGUMENT):
                return None
            raise
        claimed_at = await self.store.projects.find_claim_time(handle.id.split(".")[1])
        return None if claimed_at and description.start_time < claimed_at else description

    async def _query(
        self, handle: WorkflowHandle[Any, Any], app: str, run_id: str, query_timeout: timedelta = QUERY_TIMEOUT
    ) -> DeploymentProgress:
        """Query the run, falling back to the stored progress while no worker responds."""
        try:
            found: DeploymentProgress = await handle.query(
                "progress", result_type=DeploymentProgress, rpc_timeout=query_timeout
            )
        except (WorkflowQueryFailedError, RPCError):
            deployment = await self.store.deployments.find_by_run(run_id)
            return _stored_progress(deployment) if deployment else DeploymentProgress(app=app)
        if handle.id.startswith("serve."):
            return await self._with_preparation(found)
        return await self._with_build_output(found, run_id)

    async def _with_preparation(self, progress: DeploymentProgress) -> DeploymentProgress:
        """Add the step of a new model server, which changes too often for a workflow's history."""
        resource = await self.store.resources.find(progress.app)
        if not (resource and resource.preparation):
            return progress
        step = "Removing the server" if resource.is_deleting else resource.preparation.describe()
        return progress.model_copy(update={"step": step[0].lower() + step[1:].removesuffix(".")})

    async def _with_build_output(self, progress: DeploymentProgress, run_id: str) -> DeploymentProgress:
        """Add the last output line of each running build."""
        building = {c.component for c in progress.components if c.phase == "building"}
        deployment = await self.store.deployments.find_by_run(run_id) if building else None
        if deployment is None:
            return progress
        last_lines = await self.store.events.get_last_build_lines(progress.app, deployment.started_at)
        rows = [
            c.model_copy(update={"output": last_lines.get(c.component, "")}) if c.component in building else c
            for c in progress.components
        ]
        return progress.model_copy(update={"components": tuple(rows)})

    async def _wait_for_end(self, handle: WorkflowHandle[Any, Any], app: str, run_id: str) -> RunEnd:
        """Wait for the run to end and return its final event."""
        status: DeploymentStatus = "succeeded"
        failure: DeploymentFailure | None = None
        result: Any = None
        try:
            result = await handle.result()
        except WorkflowFailureError as error:
            status = "cancelled" if isinstance(error.cause, CancelledError | TerminatedError) else "failed"
            failure = to_deployment_failure(to_iarnet_error(error))
        deployment = await self.store.deployments.find_by_run(run_id)
        progress = _stored_progress(deployment) if deployment else DeploymentProgress(app=app)
        if progress.status == "running":
            progress = progress.model_copy(update={"status": status})
        return RunEnd(progress=progress.model_copy(update={"failure": progress.failure or failure}), result=result)

    async def _load_stored(self, workflow_id: str, run_id: str) -> DeploymentProgress:
        deployment = await self.store.deployments.find_by_run(run_id)
        # The request was authorized for the workflow ID alone.
        if deployment is None or deployment.workflow_id != workflow_id:
            raise _run_not_found_error(run_id)
        return _stored_progress(deployment)


async def _query_unless_ended(
    ended: asyncio.Future[Any], query: Coroutine[Any, Any, DeploymentProgress]
) -> DeploymentProgress | None:
    """Return the query's result, or None if the run ends first, which makes the query slow and pointless."""
    task = asyncio.ensure_future(query)
    try:
        await asyncio.wait({ended, task}, return_when=asyncio.FIRST_COMPLETED)
        return None if ended.done() else await task
    finally:
        task.cancel()


def _app_from_workflow_id(workflow_id: str) -> str:
    """Return the application of a workflow ID (`change.shop` -> `shop`). Raises `NotFound` for other IDs."""
    kind, _, rest = workflow_id.partition(".")
    if kind not in _WORKFLOW_ID_PREFIXES or not rest:
        raise NotFound("Run not found.", where=workflow_id, hint="Workflow IDs have the form `change.APP`.")
    return rest.partition(".")[0]


def _run_not_found_error(where: str) -> NotFound:
    return NotFound("Run not found.", where=where, hint="Finished runs are retained for 30 days.")


def _stored_progress(deployment: Deployment) -> DeploymentProgress:
    progress = deployment.progress or DeploymentProgress(app=deployment.app, revision=deployment.revision)
    stored = {"deployment_id": deployment.id, "status": deployment.status, "failure": deployment.failure}
    return progress.model_copy(update=stored)
