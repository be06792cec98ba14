"""A run's side of a batch: one activity, which tells what becomes of its operations."""

from collections.abc import Callable, Sequence
from contextlib import suppress

from temporalio import workflow
from temporalio.exceptions import ActivityError

from activities.batch import Batching
from activities.options import BATCH
from iarnet.models.activity_io import BatchProgress, OperationBatch, OperationInput, Step


async def attempt(effects: Sequence[OperationInput], hear: Callable[[Step], None], *, undoing: bool) -> None:
    """Until the activity is over, in whichever way: what `hear` has not been told the end of is open still."""

    def heard(news: BatchProgress) -> None:
        for step in news.steps:
            hear(step)

    # A name of its own: one that was given up may go on telling for a moment.
    batch = OperationBatch(
        operations=tuple(effects), signal=f"batch.{workflow.uuid4().hex[:8]}", rolling_back=undoing
    )
    queue = effects[0].operation.queue
    workflow.set_signal_handler(batch.signal, heard)
    with suppress(ActivityError):
        heard(
            await workflow.execute_activity_method(
                Batching.execute_batch, batch, task_queue=queue, summary=_summary(effects), **BATCH
            )
        )
    workflow.set_signal_handler(batch.signal, None)


def _summary(effects: Sequence[OperationInput]) -> str:
    operations = [effect.operation for effect in effects if effect.operation.instance]
    if not operations:
        return f"pull {len(effects)} images"
    verb = "remove" if operations[0].kind == "remove" else "deploy"
    first, *others = dict.fromkeys(operation.component for operation in operations)
    of = f"{first} and {len(others)} more" if others else first
    return f"{verb} {len({operation.instance for operation in operations})} instances of {of}"
