"""State transitions of the collection of a task's outputs (decisions 0319 and 0328)."""

from iarnet.errors import Conflict
from iarnet.models.quantity import format_size
from iarnet.models.task import (
    COLLECTING_MESSAGE,
    OUTPUTS_UNAVAILABLE_CODE,
    WAITING_STATES,
    Task,
    TaskAttempt,
    TaskError,
    TaskOutputs,
)


def is_collection_due(task: Task, attempt: TaskAttempt) -> bool:
    """Return whether the outputs of an attempt are to be collected now.

    They are when the attempt ends, and on request. A failed collection is also repeated while later attempts follow.
    """
    if not (current := task.find_attempt(attempt.number)):
        return False
    if not (outputs := current.outputs):
        return current == task.active_attempt
    is_followed = not (task.is_finished or current == task.active_attempt)
    return outputs.is_collecting or (outputs.is_retained and (is_followed or not outputs.error))


def defer_outputs(task: Task) -> Task:
    """Return the task whose active attempt keeps its instance, to end before its outputs are collected."""
    return task.update_attempt(outputs=task.attempts[-1].outputs or TaskOutputs(is_retained=True))


def hold_outputs(task: Task) -> Task:
    """Return the task whose active attempt is given up. If its program may have written outputs, they are kept."""
    attempt = task.attempts[-1]
    if not (task.spec.outputs and attempt.deployed_at) or attempt.outputs or task.kind != "task":
        return task
    message = (
        f"Attempt {attempt.number} was given up, so its outputs may be incomplete. "
        f"They stay on {attempt.provider_id} until they are collected or the task is removed."
    )
    hint = f"Once that provider is back, run `iarnet tasks download {task.id} --attempt {attempt.number}`."
    error = TaskError(code=OUTPUTS_UNAVAILABLE_CODE, message=message, where=attempt.provider_id, hint=hint)
    outputs = TaskOutputs(error=error, is_retained=True)
    return task.update_attempt(outputs=outputs, is_retained=True, was_given_up=True)


def report_progress(task: Task, attempt: TaskAttempt, size_bytes: int) -> Task:
    """Return the task with the progress of an attempt's collection as its message, if that is still due."""
    message = f"{COLLECTING_MESSAGE}: {format_size(size_bytes)}B received."
    return _set_message(task, message) if is_collection_due(task, attempt) else task


def record_outputs(task: Task, attempt: TaskAttempt, outputs: TaskOutputs) -> Task:
    """Return the task with the result of an attempt's collection, if that is still due.

    An attempt whose program has succeeded counts as failed for as long as it lacks its outputs.
    """
    if not is_collection_due(task, attempt):
        return task
    current = task.find_attempt(number := attempt.number)
    assert current
    task = _set_message(task.update_attempt(number, outputs=outputs), "")
    if current.outcome == "succeeded" or current.lacks_only_outputs:
        outcome = "failed" if outputs.error else "succeeded"
        task = task.update_attempt(number, outcome=outcome, error=outputs.error)
        if task.is_finished:
            task = task.model_copy(update={"state": outcome, "error": outputs.error})
    if not task.is_finished or number != task.attempts[-1].number:
        return task if outputs.is_retained else task.update_attempt(number, is_retained=False)
    if task.spec.cleanup and not (outputs.error or current.was_filling_disk):
        task = task.update_attempt(number, is_retained=False)
    return task


def describe_failed_collection(
    task: Task, attempt: TaskAttempt, cause: TaskError, *, is_retained: bool = True
) -> TaskOutputs:
    """Return the result of a collection that has failed. Without `is_retained`, the files no longer exist."""
    message, hint = f"The outputs could not be collected. {cause.message}", cause.hint
    if is_retained:
        option = f" --attempt {attempt.number}" if task.spec.retries and attempt.finished_at else ""
        message += f" They stay on {attempt.provider_id} until the task is removed."
        hint = f"{hint} Run `iarnet tasks download {task.id}{option}` to collect them again.".lstrip()
        if attempt.was_given_up:
            hint += f" To discard them and free what their instance holds, run `iarnet tasks rm {task.id}`."
    error = TaskError(code=OUTPUTS_UNAVAILABLE_CODE, message=message, where=cause.where, hint=hint)
    return TaskOutputs(error=error, is_retained=is_retained)


def find_collecting_attempt(task: Task) -> TaskAttempt | None:
    """Return the attempt whose outputs are being collected on request, or None."""
    return next((each for each in task.attempts if each.outputs and each.outputs.is_collecting), None)


def set_collecting(task: Task, number: int | None = None, *, is_collecting: bool) -> Task:
    """Return the task with or without a request to collect the outputs that an attempt holds.

    Without a number, that is the attempt which is being collected, or else `Task.find_output_attempt`.

    Raises:
        Conflict: The outputs of another attempt are being collected.
    """
    busy = find_collecting_attempt(task)
    attempt = busy if busy and number is None else task.find_output_attempt(number)
    outputs = attempt.outputs if attempt and task.is_finished else None
    if not (attempt and outputs and outputs.is_retained) or outputs.is_collecting == is_collecting:
        return task
    if busy and is_collecting:
        hint = f"Run `iarnet tasks download {task.id} --attempt {busy.number}` first."
        raise Conflict(f"The outputs of attempt {busy.number} are being collected.", where=task.id, hint=hint)
    task = task.update_attempt(attempt.number, outputs=outputs.model_copy(update={"is_collecting": is_collecting}))
    return task.model_copy(update={"message": f"{COLLECTING_MESSAGE}." if is_collecting else ""})


def _set_message(task: Task, message: str) -> Task:
    """Return the task with a message, unless it has one that says why it waits."""
    return task if task.state in WAITING_STATES else task.model_copy(update={"message": message})
