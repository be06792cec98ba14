"""Calls to activities that must run on a specific node, usually the one that runs the workflow task."""

from collections.abc import Awaitable, Callable
from typing import Any, TypeVar

from temporalio import workflow
from temporalio.exceptions import (
    ActivityError,
    ApplicationError,
    FailureError,
    TimeoutError,
    TimeoutType,
    is_cancelled_exception,
)

from activities.errors import failure_to_application_error, node_unreachable_failure
from activities.options import LOCAL_ATTEMPT_OPTIONS, ActivityOptions, node_name_from_queue

A = TypeVar("A")
R = TypeVar("R")


async def execute_on_node(
    queue: str, method: Callable[[Any, A], Awaitable[R]], argument: A, *, summary: str, options: ActivityOptions
) -> R:
    """Execute an activity on a node's task queue.

    A schedule-to-start timeout is retried once, because the node may have been down together with this worker and be
    back now.

    Raises:
        ApplicationError: Of type `NodeUnreachable`, after the second schedule-to-start timeout.
    """
    try:
        return await _execute(queue, method, argument, summary, options)
    except ActivityError as error:
        if not _is_schedule_to_start_timeout(error):
            raise
    try:
        return await _execute(queue, method, argument, summary, options)
    except ActivityError as error:
        if not _is_schedule_to_start_timeout(error):
            raise
        raise failure_to_application_error(
            node_unreachable_failure(error.activity_type, node_name_from_queue(queue))
        ) from None


async def try_local_activity(
    method: Callable[[Any, A], Awaitable[R | None]], argument: A, *, summary: str
) -> R | None:
    """Try an activity once as a local activity, which saves Temporal a task.

    Returns:
        The result, or None if the caller should fall back to a regular activity: this worker belongs to another node,
            the attempt timed out, or the error is retryable.

    Raises:
        FailureError: The error is not retryable, or the workflow was cancelled.
    """
    try:
        return await workflow.execute_local_activity_method(
            method, argument, summary=summary, **LOCAL_ATTEMPT_OPTIONS
        )
    except FailureError as error:
        # For local activities, the SDK wraps only timeouts and cancellations. Other errors arrive unwrapped.
        final = isinstance(error, ApplicationError) and error.non_retryable
        if final or is_cancelled_exception(error):
            raise
        return None


def _is_schedule_to_start_timeout(error: ActivityError) -> bool:
    return isinstance(error.cause, TimeoutError) and error.cause.type == TimeoutType.SCHEDULE_TO_START


async def _execute(
    queue: str, method: Callable[[Any, A], Awaitable[R]], argument: A, summary: str, options: ActivityOptions
) -> R:
    return await workflow.execute_activity_method(method, argument, task_queue=queue, summary=summary, **options)
