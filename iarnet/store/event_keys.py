"""Idempotency keys of events, so that a step that is executed again does not record its events again."""

import hashlib
import json
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field

from iarnet.models.app import AppEvent


@dataclass
class _Execution:
    step: str
    occurrences: Counter[str] = field(default_factory=Counter)
    has_ended: bool = False


_execution: ContextVar[_Execution | None] = ContextVar("execution", default=None)


@contextmanager
def deduplicate_events(step: str) -> Iterator[None]:
    """Skip the events of the block that another execution of `step`, in any process, has recorded.

    Events are compared by subject, kind and message. One that occurs twice in one execution is recorded twice.
    """
    execution = _Execution(step)
    token = _execution.set(execution)
    try:
        yield
    finally:
        # Background tasks that the block has started keep a copy of its context.
        execution.has_ended = True
        _execution.reset(token)


def assign_event_key(event: AppEvent) -> str | None:
    """Count an occurrence of the event and return its key, or None outside `deduplicate_events`."""
    execution = _execution.get()
    if execution is None or execution.has_ended:
        return None
    identity = json.dumps([execution.step, event.app, event.component, event.instance, event.kind, event.message])
    execution.occurrences[identity] += 1
    return hashlib.sha256(f"{identity}{execution.occurrences[identity]}".encode()).hexdigest()
