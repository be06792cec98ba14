"""A token bucket."""

from dataclasses import dataclass


@dataclass(slots=True)
class TokenBucket:
    """Allows `burst` units at once and `rate` units per second on average. It starts full."""

    rate: float
    burst: float
    _full_at: float = float("-inf")

    def ready_at(self, cost: float = 1.0) -> float:
        """Return the time from which `cost` units are available."""
        return self._full_at - (self.burst - cost) / self.rate

    def take(self, now: float, cost: float = 1.0) -> bool:
        """Take `cost` units if they are available, and return whether they were."""
        if now < self.ready_at(cost):
            return False
        self.charge(now, cost)
        return True

    def charge(self, now: float, cost: float) -> None:
        """Take `cost` units even if they are not available. The debt delays later ones."""
        self._full_at = max(self._full_at, now) + cost / self.rate
