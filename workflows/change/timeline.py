"""Start and end times of a change's steps and operations."""

from datetime import datetime

from iarnet.models.deployment import OperationSpan, OperationState, StepSpan, Timeline
from iarnet.models.plan import Operation


class TimelineRecorder:
    """Collects a `Timeline`. The operations of a plan that was replaced are kept, because they took time too."""

    def __init__(self) -> None:
        self._steps: list[StepSpan] = []
        self._operations: dict[tuple[int, bool, str], OperationSpan] = {}
        self._attempt = 0

    @property
    def timeline(self) -> Timeline:
        """The spans so far, in the order in which they were reported."""
        return Timeline(steps=tuple(self._steps), operations=tuple(self._operations.values()), attempt=self._attempt)

    def begin_step(self, step: str, time: datetime) -> None:
        """End the current step, and begin the next."""
        self.end_step(time)
        self._steps.append(StepSpan(step=step, started_at=time))

    def end_step(self, time: datetime) -> None:
        """End the current step. An operation that still runs was interrupted without a result."""
        if self._steps and self._steps[-1].finished_at is None:
            self._steps[-1] = self._steps[-1].model_copy(update={"finished_at": time})
        for key, span in self._operations.items():
            if span.state == "running":
                self._operations[key] = _finish_span(span, "cancelled", time)

    def begin_attempt(self) -> None:
        """Attribute the following operations to a new plan."""
        self._attempt += 1

    def record(self, operation: Operation, state: OperationState, time: datetime, *, rollback: bool = False) -> None:
        """Record that an operation entered `state`. One that is started again keeps its first start time."""
        key = (self._attempt, rollback, operation.id)
        span = self._operations.get(key) or OperationSpan(
            id=operation.id,
            kind=operation.kind,
            component=operation.component,
            instance=operation.instance,
            provider_id=operation.provider_id,
            attempt=self._attempt,
            rollback=rollback,
            started_at=time,
        )
        self._operations[key] = span if state == "running" else _finish_span(span, state, time)


def _finish_span(span: OperationSpan, state: OperationState, time: datetime) -> OperationSpan:
    # The start may have been measured by a batch and the end by the workflow, whose clock advances only with tasks.
    return span.model_copy(update={"state": state, "finished_at": max(time, span.started_at)})
