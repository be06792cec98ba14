"""Workflow ID validation. The ID acts as a lock, so a run under the wrong ID has no mutual exclusion."""

from temporalio import workflow

from activities.errors import to_application_error
from iarnet.errors import WrongWorkflowId


def require_workflow_id(*expected: str) -> None:
    """Fail the run with `WrongWorkflowId` unless its ID is one of `expected`. A trailing `*` matches any suffix."""
    actual = workflow.info().workflow_id
    if any(actual == e or (e.endswith("*") and actual.startswith(e[:-1])) for e in expected):
        return
    info = workflow.info()
    raise to_application_error(
        WrongWorkflowId(
            f"{info.workflow_type} was started as {actual}, but its workflow ID must be {' or '.join(expected)}.",
            where=actual,
            hint=f"temporal workflow start --type {info.workflow_type} --task-queue {info.task_queue}"
            f" --workflow-id {expected[0].rstrip('*') + ('1' if expected[0].endswith('*') else '')} --input '…'",
        )
    )
