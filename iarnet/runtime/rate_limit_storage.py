"""A storage for the `limits` package. Its own memory storage has no size limit and reads the system clock."""

from collections import OrderedDict
from collections.abc import Callable
from datetime import datetime

from limits.storage import Storage


class BoundedStorage(Storage):
    """Counters of fixed windows for at most `max_keys` keys, used by one thread."""

    STORAGE_SCHEME = None

    def __init__(self, clock: Callable[[], datetime], max_keys: int) -> None:
        super().__init__()
        self._clock = clock
        self._max_keys = max_keys
        self._windows: OrderedDict[str, tuple[int, float]] = OrderedDict()

    @property
    def base_exceptions(self) -> tuple[type[Exception], ...]:
        """The errors of the backend, of which there are none."""
        return ()

    def incr(self, key: str, expiry: int, amount: int = 1) -> int:
        """Add to a counter, which does not fall below 0. A new window lasts `expiry` seconds."""
        count, ends_at = self._find_window(key) or (0, self._clock().timestamp() + expiry)
        count = max(0, count + amount)
        self._windows[key] = count, ends_at
        if len(self._windows) > self._max_keys:
            self._windows.popitem(last=False)
        return count

    def get(self, key: str) -> int:
        """Return a counter."""
        return window[0] if (window := self._find_window(key)) else 0

    def get_expiry(self, key: str) -> float:
        """Return the end of a key's window, in Unix seconds."""
        return window[1] if (window := self._find_window(key)) else self._clock().timestamp()

    def check(self) -> bool:
        """Return that the storage is healthy."""
        return True

    def reset(self) -> None:
        """Delete all counters."""
        self._windows.clear()

    def clear(self, key: str) -> None:
        """Delete a counter."""
        self._windows.pop(key, None)

    def _find_window(self, key: str) -> tuple[int, float] | None:
        if (window := self._windows.get(key)) is None:
            return None
        self._windows.move_to_end(key)
        return window if window[1] > self._clock().timestamp() else None
