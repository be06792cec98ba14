"""Input validation and failure mapping for all workflows, so that runs fail fast and with a hint."""

import functools
from collections.abc import Callable, Sequence
from typing import Any

from temporalio import workflow
from temporalio.exceptions import ActivityError, is_cancelled_exception
from temporalio.worker import (
    ExecuteWorkflowInput,
    Interceptor,
    WorkflowInboundInterceptor,
    WorkflowInterceptorClassInput,
)

from activities.errors import failure_to_application_error, to_application_error, to_deployment_failure
from iarnet.errors import InvalidInput
from iarnet.models.backup_schedule import SCHEDULED_WORKFLOW
from iarnet.models.job import SCHEDULED_JOB_WORKFLOW


def single_input_workflow_init(init: Callable[..., None]) -> Callable[..., None]:
    """Decorate `__init__` like `workflow.init`, and fail the run unless it has exactly one input.

    Without the check, a wrong number of inputs makes the workflow task retry forever.
    """

    @functools.wraps(init)
    def checked(self: Any, *inputs: Any) -> None:
        require_single_input(inputs)
        init(self, *inputs)

    return workflow.init(checked)


class WorkflowFailureInterceptor(Interceptor):
    """Re-raises an activity failure as the workflow's own, so that the list of runs shows the error code."""

    def workflow_interceptor_class(self, input: WorkflowInterceptorClassInput) -> type[WorkflowInboundInterceptor]:
        """Return the interceptor that checks the input count and maps failures."""
        return _WorkflowInbound


class _WorkflowInbound(WorkflowInboundInterceptor):
    async def execute_workflow(self, input: ExecuteWorkflowInput) -> Any:
        if not is_scheduled_run(input):
            require_single_input(input.args)
        try:
            return await super().execute_workflow(input)
        except ActivityError as error:
            if is_cancelled_exception(error):
                raise
            raise failure_to_application_error(to_deployment_failure(error)) from None


def is_scheduled_run(input: ExecuteWorkflowInput) -> bool:
    """Return whether a run has no input because a Temporal Schedule may start it; see decision 0190."""
    return input.type.__name__ in (SCHEDULED_WORKFLOW, SCHEDULED_JOB_WORKFLOW) and not input.args


def require_single_input(inputs: Sequence[Any]) -> None:
    """Fail the run with `InvalidInput` unless it has exactly one input."""
    if len(inputs) != 1:
        raise to_application_error(
            InvalidInput(
                f"A workflow takes exactly one input, a JSON object, but got {len(inputs)}.",
                where="input",
                hint='For example --input \'{"app":"shop"}\'.',
            )
        )
