"""Input validation and failure mapping for all workflows, so that runs fail fast and with a hint."""

import functools
from collections.abc import Callable, Sequence
from typing import Any

from temporalio import workflow
from temporalio.exceptions import ActivityError, ChildWorkflowError, is_cancelled_exception
from temporalio.worker import (
    ExecuteWorkflowInput,
    Interceptor,
    WorkflowInboundInterceptor,
    WorkflowInterceptorClassInput,
)

from activities.errors import failure_to_application_error, to_application_error, to_deployment_failure
from iarnet.errors import InvalidInput
from workflows.runtime.resets import ResetInterceptor


def single_input_workflow_init(init: Callable[..., None]) -> Callable[..., None]:
    """Decorate `__init__` like `workflow.init`, and fail the run unless it has exactly one input.

    Without the check, a wrong number of inputs makes the workflow task retry forever.
    """

    @functools.wraps(init)
    def checked(self: Any, *inputs: Any) -> None:
        _require_single_input(inputs)
        init(self, *inputs)

    return workflow.init(checked)


class WorkflowFailureInterceptor(Interceptor):
    """Re-raises the failure of a step as the workflow's own, so that the list of runs shows the error code."""

    def workflow_interceptor_class(self, input: WorkflowInterceptorClassInput) -> type[WorkflowInboundInterceptor]:
        """Return the interceptor that checks the input count, handles resets and maps failures."""
        return _WorkflowInbound


class _WorkflowInbound(ResetInterceptor):
    async def execute_workflow(self, input: ExecuteWorkflowInput) -> Any:
        _require_single_input(input.args)
        try:
            return await super().execute_workflow(input)
        except (ActivityError, ChildWorkflowError) as error:
            if is_cancelled_exception(error):
                raise
            raise failure_to_application_error(to_deployment_failure(error)) from None


def _require_single_input(inputs: Sequence[Any]) -> None:
    """Fail the run with `InvalidInput` unless it has exactly one input."""
    if len(inputs) != 1:
        raise to_application_error(
            InvalidInput(
                f"A workflow takes exactly one input, a JSON object, but got {len(inputs)}.",
                where="input",
                hint='For example --input \'{"app":"shop"}\'.',
            )
        )
