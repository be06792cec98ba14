"""How often instances are restarted in place."""

from collections.abc import Iterable, Iterator

from iarnet.models.activity_io import RestartHistory

# Five restarts in ten minutes, the first at once, then 1 s, 2 s, 4 s … apart: a crash costs nothing, a loop little.
_RESTARTS = 5
_WINDOW_S = 600.0
# Afterwards a pause is as long as all that went before: what waits for a database comes back soon after it.
_LONGEST_PAUSE_S = 300.0


class Budgets:
    """One for each instance that was restarted. `now` is in seconds since the epoch."""

    def __init__(self, restarts: Iterable[RestartHistory] = ()) -> None:
        self._all = {r.instance: r for r in restarts}

    def __iter__(self) -> Iterator[RestartHistory]:
        return iter(self._all.values())

    def take(self, name: str, now: float) -> float | None:
        """Takes a restart; the seconds until it is due. None when the budget is spent."""
        before = self._of(name)
        recent = tuple(t for t in before.times if now - t < _WINDOW_S)
        if before.crash_looping or len(recent) >= _RESTARTS:
            return None
        self._all[name] = RestartHistory(instance=name, times=(*recent, now))
        return float(2 ** (len(recent) - 1)) if recent else 0.0

    def give_back(self, name: str) -> None:
        """Nothing was wrong after all: it costs nothing. A release may have cleared it meanwhile."""
        taken = self._all.pop(name, RestartHistory(instance=name))
        if taken.times[:-1]:
            self._all[name] = taken.model_copy(update={"times": taken.times[:-1]})

    def given_up(self, *names: str) -> bool:
        """Whether one of these keeps failing, or any at all."""
        return any(r.crash_looping for r in self if not names or r.instance in names)

    def give_up(self, name: str, *, given_up: bool = True) -> None:
        self._all[name] = self._of(name).model_copy(update={"crash_looping": given_up})

    def pause_s(self, name: str, now: float) -> float:
        """Between restarts of what was given up."""
        since = min(self._of(name).times, default=now)
        return min(abs(now - since), _LONGEST_PAUSE_S)  # a clock may go back

    def forget(self, name: str) -> None:
        self._all.pop(name, None)

    def renew(self, now: float) -> None:
        """What was given up has another chance, and what was not needed lately is forgotten."""
        recent = [r for r in self if not r.crash_looping and max(r.times, default=0.0) > now - _WINDOW_S]
        self._all = {r.instance: r for r in recent}

    def _of(self, name: str) -> RestartHistory:
        return self._all.get(name, RestartHistory(instance=name))
