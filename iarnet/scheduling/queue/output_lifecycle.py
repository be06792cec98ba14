"""State transitions of the collection of a task's outputs (decision 0319)."""

from iarnet.models.quantity import format_size
from iarnet.models.task import (
    COLLECTING_MESSAGE,
    OUTPUTS_UNAVAILABLE_CODE,
    Task,
    TaskAttempt,
    TaskError,
    TaskOutputs,
)


def is_collection_due(task: Task, attempt: TaskAttempt) -> bool:
    """Return whether an attempt is still the task's last one, and its outputs are to be collected now."""
    if not task.attempts or (last := task.attempts[-1]).number != attempt.number:
        return False
    return last.outputs.is_collecting if last.outputs else task.active_attempt is not None


def report_progress(task: Task, attempt: TaskAttempt, size_bytes: int) -> Task:
    """Return the task with the progress of an attempt's collection as its message, if that is still due."""
    message = f"{COLLECTING_MESSAGE}: {format_size(size_bytes)}B received."
    return task.model_copy(update={"message": message}) if is_collection_due(task, attempt) else task


def record_outputs(task: Task, attempt: TaskAttempt, outputs: TaskOutputs) -> Task:
    """Return the task with the result of an attempt's collection, if that is still due.

    An attempt whose program has succeeded counts as failed for as long as it lacks its outputs.
    """
    if not is_collection_due(task, attempt):
        return task
    last = task.attempts[-1]
    task = task.update_attempt(outputs=outputs).model_copy(update={"message": ""})
    if last.outcome == "succeeded" or last.lacks_only_outputs:
        outcome = "failed" if outputs.error else "succeeded"
        task = task.update_attempt(outcome=outcome, error=outputs.error)
        if task.is_finished:
            task = task.model_copy(update={"state": outcome, "error": outputs.error})
    if task.is_finished and task.spec.cleanup and not (outputs.error or last.was_filling_disk):
        task = task.update_attempt(is_retained=False)
    return task


def describe_failed_collection(task: Task, cause: TaskError, *, is_retained: bool = True) -> TaskOutputs:
    """Return the result of a collection that has failed. Without `is_retained`, the files no longer exist."""
    message, hint = f"The outputs could not be collected. {cause.message}", cause.hint
    if is_retained:
        message += f" They stay on {task.attempts[-1].provider_id} until the task is removed."
        hint = f"{hint} Run `iarnet tasks download {task.id}` to collect them again.".lstrip()
    error = TaskError(code=OUTPUTS_UNAVAILABLE_CODE, message=message, where=cause.where, hint=hint)
    return TaskOutputs(error=error, is_retained=is_retained)


def set_collecting(task: Task, *, is_collecting: bool) -> Task:
    """Return the task with or without a request to collect again. Only one that holds outputs changes."""
    outputs = task.attempts[-1].outputs if task.is_finished and task.attempts else None
    if not (outputs and outputs.is_retained) or outputs.is_collecting == is_collecting:
        return task
    task = task.update_attempt(outputs=outputs.model_copy(update={"is_collecting": is_collecting}))
    return task.model_copy(update={"message": f"{COLLECTING_MESSAGE}." if is_collecting else ""})
