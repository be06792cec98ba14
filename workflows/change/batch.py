"""Workflow side of a batch: one activity that executes many operations and signals their progress."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from textwrap import shorten

from temporalio import workflow
from temporalio.exceptions import ActivityError

from activities.batch import BatchActivities
from activities.options import BATCH_OPTIONS
from iarnet.models.activity_io import BatchProgress, BatchStep, OperationBatch, OperationInput

MAX_SUMMARY_LENGTH = 300
"""The length of an activity's summary, in characters. Temporal's limit is 400 bytes."""


async def run_operation_batch(
    inputs: Sequence[OperationInput], on_step: Callable[[BatchStep], None], *, rolling_back: bool
) -> None:
    """Run the operations as one batch activity and pass each progress step to `on_step`.

    Returns when the activity ends, even if it fails. An operation for which `on_step` got no final step is
    unfinished.
    """

    def on_progress(progress: BatchProgress) -> None:
        for step in progress.steps:
            on_step(step)

    # The signal name is unique per batch, because an abandoned attempt may keep signaling briefly.
    batch = OperationBatch(
        operations=tuple(inputs), signal=f"batch.{workflow.uuid4().hex[:8]}", rolling_back=rolling_back
    )
    queue = inputs[0].operation.queue
    workflow.set_signal_handler(batch.signal, on_progress)
    with suppress(ActivityError):
        on_progress(
            await workflow.execute_activity_method(
                BatchActivities.execute_batch, batch, task_queue=queue, summary=_summarize(inputs), **BATCH_OPTIONS
            )
        )
    workflow.set_signal_handler(batch.signal, None)


def _summarize(inputs: Sequence[OperationInput]) -> str:
    operations = [each.operation for each in inputs]
    instances = {operation.instance for operation in operations if operation.instance}
    verb = "remove" if operations[0].kind == "remove" else "deploy"
    action = f"{verb} {len(instances)} instances" if instances else f"pull {len(operations)} images"
    components = ", ".join(dict.fromkeys(operation.component for operation in operations))
    return f"{shorten(components, MAX_SUMMARY_LENGTH, placeholder=' ...')}: {action}"
