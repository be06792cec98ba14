"""Holds back queued work until its group's leader gives it the turn. All of this is soft state."""

import asyncio
import time
from collections.abc import Callable, Iterable, Sequence

from iarnet.models.group import QueueHead, QueueRank
from iarnet.models.provider import ProviderState
from iarnet.models.task import Task
from iarnet.scheduling.queue.group_queue import get_queue_rank, split_by_group


class GroupTurns:
    """The meeting point of the dispatcher and the exchange with other members. Groups are identified by name.

    Attributes:
        heads: This node's next workload in each group that has any.
        changed: Set when `heads` has changed.
    """

    def __init__(self, on_turn_change: Callable[[], None], leaderless_s: float) -> None:
        self.heads: dict[str, QueueHead] = {}
        self.changed = asyncio.Event()
        self._leaderless_s = leaderless_s
        self._on_turn_change = on_turn_change
        self._turns: dict[str, QueueRank | None] = {}
        self._heard_at: dict[str, float] = {}
        self._started_at = time.monotonic()

    def offer(self, queued: Sequence[Task], providers: Iterable[ProviderState]) -> None:
        """Note the node's whole queue, so that the leaders learn what it would start next."""
        heads = {name: queue.head for name, queue in split_by_group(queued, providers).items()}
        if heads != self.heads:
            self.heads = heads
            self.changed.set()

    def list_deferred(self, queued: Sequence[Task], providers: Iterable[ProviderState]) -> dict[str, str]:
        """Return the reason for each task that must not start yet, by task ID. Nothing is changed."""
        reasons: dict[str, str] = {}
        for name, (head, tasks) in split_by_group(queued, providers).items():
            if time.monotonic() - self._heard_at.get(name, self._started_at) > self._leaderless_s:
                continue
            turn = self._turns.get(name)
            # Work that outranks the holder of the turn is ahead of all other members' too.
            allowed = head.rank if turn is not None and head.rank <= turn else None
            reason = f"Waiting for its turn in group {name}. See `iarnet network groups show {name}`."
            reasons |= {task.id: reason for task in tasks if get_queue_rank(task) != allowed}
        return reasons

    def set_turn(self, name: str, turn: QueueRank | None) -> None:
        """Note the leader's word: the rank of this node's work that may start, or None if it is another's turn."""
        self._heard_at[name] = time.monotonic()
        if turn != self._turns.get(name):
            self._turns[name] = turn
            self._on_turn_change()
