"""Child workflows that hold an application's lock, for workflows that involve several applications."""

from collections.abc import Awaitable, Callable
from datetime import timedelta
from typing import Any, TypeVar

from temporalio import workflow
from temporalio.exceptions import WorkflowAlreadyStartedError

from activities.errors import to_application_error
from activities.options import WORKFLOW_TASK_TIMEOUT
from iarnet.errors import ChangeInProgress
from iarnet.models.access import ACTOR_MEMO_KEY
from iarnet.models.change_lock import change_workflow_id
from workflows.runtime.actor import get_run_actor

R = TypeVar("R")

_LOCK_TIMEOUT = timedelta(minutes=30)
_FIRST_RETRY_DELAY_S, _MAX_RETRY_DELAY_S = 0.5, 10.0


async def execute_locked(kind: str, app: str, request: Any, result_type: type[R]) -> R:
    """Execute a child workflow with the ID `change.{app}`. Raises as `execute_planned`."""

    async def get_request() -> Any:
        return request

    result = await execute_planned(kind, app, get_request, result_type)
    assert result is not None, "the child has run"
    return result


async def execute_planned(kind: str, app: str, plan: Callable[[], Awaitable[Any]], result_type: type[R]) -> R | None:
    """Execute a child workflow with the ID `change.{app}`, as soon as no other workflow has that ID.

    Args:
        kind: The child's workflow type.
        app: The application whose lock it holds.
        plan: Returns its input, or None if it is not needed. It is called before every attempt, because the holder
            of the lock changes the application.
        result_type: The type of its result.

    Raises:
        ApplicationError: Of type `ChangeInProgress`, if the lock is not free within 30 minutes.
        ChildWorkflowError: The child has failed or was cancelled.
    """
    deadline, delay_s = workflow.now() + _LOCK_TIMEOUT, _FIRST_RETRY_DELAY_S
    while (request := await plan()) is not None:
        try:
            # Starts a change: a workflow has no client, so it cannot use `ChangeStarter`.
            result: R = await workflow.execute_child_workflow(
                kind,
                request,
                id=change_workflow_id(app),
                result_type=result_type,
                memo={ACTOR_MEMO_KEY: get_run_actor()},
                task_timeout=WORKFLOW_TASK_TIMEOUT,
                # A change that is terminated halfway would leave its work to a recovery.
                parent_close_policy=workflow.ParentClosePolicy.ABANDON,
            )
        except WorkflowAlreadyStartedError:
            if workflow.now() >= deadline:
                message, hint = f"Another change to {app!r} is still in progress.", "Try again when it has finished."
                raise to_application_error(ChangeInProgress(message, where=app, hint=hint)) from None
            await workflow.sleep(delay_s, summary=f"wait for the lock of {app}")
            delay_s = min(2 * delay_s, _MAX_RETRY_DELAY_S)
        else:
            return result
    return None
