"""Restart budgets and crash-loop backoff for in-place restarts."""

from collections.abc import Iterable, Iterator

from iarnet.models.watch_state import RestartHistory

# Five restarts in ten minutes: the first immediately, then after 1 s, 2 s, 4 s and 8 s. A single crash is healed
# without delay, and a loop stays cheap.
_MAX_RESTARTS = 5
_WINDOW_S = 600.0
# After that, each delay equals the time spent failing so far, up to this limit. An instance that waits for its
# database therefore recovers soon after the database does.
_MAX_BACKOFF_S = 300.0


class RestartBudgets:
    """The restart budget of each restarted instance. All `now` arguments are Unix times in seconds."""

    def __init__(self, restarts: Iterable[RestartHistory] = ()) -> None:
        self._histories = {r.instance: r for r in restarts}

    def __iter__(self) -> Iterator[RestartHistory]:
        return iter(self._histories.values())

    def consume(self, name: str, now: float) -> float | None:
        """Consume one restart and return its delay in seconds, or None if the budget is exhausted."""
        history = self._history(name)
        recent = tuple(t for t in history.times if now - t < _WINDOW_S)
        if history.crash_looping or len(recent) >= _MAX_RESTARTS:
            return None
        self._histories[name] = RestartHistory(instance=name, times=(*recent, now))
        return float(2 ** (len(recent) - 1)) if recent else 0.0

    def refund(self, name: str) -> None:
        """Refund the last restart, which was unnecessary. The entry may have been pruned meanwhile."""
        taken = self._histories.pop(name, RestartHistory(instance=name))
        if taken.times[:-1]:
            self._histories[name] = taken.model_copy(update={"times": taken.times[:-1]})

    def is_crash_looping(self, *names: str) -> bool:
        """Return whether any of the named instances is crash-looping; with no names, any instance."""
        return any(r.crash_looping for r in self if not names or r.instance in names)

    def set_crash_looping(self, name: str, *, looping: bool = True) -> None:
        """Mark or unmark an instance as crash-looping."""
        self._histories[name] = self._history(name).model_copy(update={"crash_looping": looping})

    def backoff_s(self, name: str, now: float) -> float:
        """Return the delay in seconds between restarts of a crash-looping instance."""
        since = min(self._history(name).times, default=now)
        return min(abs(now - since), _MAX_BACKOFF_S)  # the clock may move backwards

    def reset(self, name: str) -> None:
        """Delete an instance's restart history."""
        self._histories.pop(name, None)

    def prune(self, now: float) -> None:
        """Give crash-looping instances a fresh budget, and drop histories with no recent restart."""
        recent = [r for r in self if not r.crash_looping and max(r.times, default=0.0) > now - _WINDOW_S]
        self._histories = {r.instance: r for r in recent}

    def _history(self, name: str) -> RestartHistory:
        return self._histories.get(name, RestartHistory(instance=name))
