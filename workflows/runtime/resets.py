"""Turns the reset of a failed deployment into a retry, and refuses that of any other request; see decision 0252.

A reset copies the start of a history to a new run, which would continue with an outdated plan and epoch. So that run
takes no further step: it either continues as new or fails.
"""

import asyncio
from typing import Any, TypeVar

from temporalio import workflow
from temporalio.worker import (
    ExecuteWorkflowInput,
    StartActivityInput,
    StartChildWorkflowInput,
    StartLocalActivityInput,
    WorkflowInboundInterceptor,
    WorkflowOutboundInterceptor,
)

from activities.deployments import DeploymentRecordActivities
from activities.errors import RUN_ID_HEADER, require_issuing_run, to_application_error
from activities.options import LOCAL_ACTIVITY_OPTIONS, WATCH_WORKFLOW_TYPES
from iarnet.errors import ResetRefused
from iarnet.models.access import ACTOR_MEMO_KEY, TEMPORAL_ACTOR

Step = TypeVar("Step", StartActivityInput, StartLocalActivityInput, StartChildWorkflowInput)

_COMMANDS = {
    "DeleteApp": "iarnet apps rm",
    "DeleteResource": "iarnet resources rm",
    "RestoreBackup": "iarnet backups restore",
    "RunTask": "iarnet run",
}


class _RunWasReset(BaseException):
    """Unwinds a workflow. It is not an `Exception`, so that no compensation runs."""


class ResetInterceptor(WorkflowInboundInterceptor):
    """Interceptor that ends a run once it has been reset. Watches continue: they act on the current state."""

    def init(self, outbound: WorkflowOutboundInterceptor) -> None:
        """Guard the steps of the workflow."""
        self._guard = _StepGuard(outbound)
        super().init(self._guard)

    async def execute_workflow(self, input: ExecuteWorkflowInput) -> Any:
        """Run the workflow. After a reset, retry it or fail with `ResetRefused`."""
        if parent := workflow.info().parent:
            require_issuing_run(input.headers, parent.run_id)
        try:
            self._guard.raise_if_reset()
            result = await super().execute_workflow(input)
            self._guard.raise_if_reset()
            return result
        except (_RunWasReset, Exception, asyncio.CancelledError):
            if not self._guard.is_reset:
                raise
        retry = await _plan_retry(input.args[0])
        return workflow.continue_as_new(retry, memo={ACTOR_MEMO_KEY: TEMPORAL_ACTOR})


class _StepGuard(WorkflowOutboundInterceptor):
    """Starts no step after a reset, and names the run in each step, because a reset repeats the pending ones."""

    def __init__(self, next: WorkflowOutboundInterceptor) -> None:
        super().__init__(next)
        self._is_watch = next.info().workflow_type in WATCH_WORKFLOW_TYPES
        # The seed changes at the reset's own event. The run ID differs from the start, which would break the replay.
        self._seed = workflow.random_seed()

    @property
    def is_reset(self) -> bool:
        return not self._is_watch and workflow.random_seed() != self._seed

    def raise_if_reset(self) -> None:
        if self.is_reset:
            raise _RunWasReset

    def start_activity(self, input: StartActivityInput) -> workflow.ActivityHandle[Any]:
        return super().start_activity(self._admit(input))

    def start_local_activity(self, input: StartLocalActivityInput) -> workflow.ActivityHandle[Any]:
        is_retry = input.activity == DeploymentRecordActivities.plan_retry.__name__
        return super().start_local_activity(input if is_retry else self._admit(input))

    async def start_child_workflow(self, input: StartChildWorkflowInput) -> workflow.ChildWorkflowHandle[Any, Any]:
        return await super().start_child_workflow(self._admit(input))

    def _admit(self, step: Step) -> Step:
        self.raise_if_reset()
        if not self._is_watch:
            run_id = workflow.payload_converter().to_payload(workflow.info().original_execution_run_id)
            step.headers = {**step.headers, RUN_ID_HEADER: run_id}
        return step


async def _plan_retry(request: Any) -> Any:
    info = workflow.info()
    kind = info.workflow_type
    if kind not in ("DeployApp", "DeployResource"):
        command = f"run `{_COMMANDS[kind]}`" if kind in _COMMANDS else "start a new workflow"
        raise to_application_error(
            ResetRefused(
                f"A reset does not repeat {kind}, because the data that it acted on may have changed since.",
                where=info.workflow_id,
                hint=f"Nothing was repeated. To do it again, {command}.",
            )
        )
    retry = await workflow.execute_local_activity_method(
        DeploymentRecordActivities.plan_retry,
        info.original_execution_run_id,
        summary="check that the deployment can be retried",
        **LOCAL_ACTIVITY_OPTIONS,
    )
    return retry if kind == "DeployApp" else request
