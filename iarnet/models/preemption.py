"""Priorities, and the record of work that has to make room for a higher one (decision 0159)."""

from typing import Annotated

from pydantic import Field

from iarnet.models.base import STRICT_NUMBER, Timestamp, Value

MAX_PRIORITY = 1000
DEFAULT_MAX_PEER_PRIORITY = 200
"""The highest named priority of an allocation. The range above it is left to the owner."""
NOMINATION_S = 30.0
"""How long an owner keeps freed capacity for the borrower's task that it was freed for, unless that asks again."""

Priority = Annotated[int, Field(ge=-MAX_PRIORITY, le=MAX_PRIORITY), STRICT_NUMBER]


class Preemption(Value):
    """The task, claim or allocation for which other work is stopped. `node` names the node that queued it.

    Work that is stopped to enforce a quota has no `task_id`, and `overuse` says why.
    """

    task_id: str = Field(max_length=128, examples=["3f9a1c07be52"])
    node: str = Field(max_length=256, examples=["node2"])
    priority: int = Field(examples=[10])
    time: Timestamp
    overuse: str = Field(default="", max_length=256)

    def describe(self) -> str:
        """Return a sentence for the victim's user."""
        if self.overuse:
            return self.overuse
        return f"Preempted by {self.task_id} of node {self.node}, which has priority {self.priority}."
