"""A rate limit per key, with a fixed window and bounded memory."""

import ipaddress
import math
from collections.abc import Callable
from datetime import datetime
from functools import cached_property
from hashlib import sha256
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from limits import RateLimitItem
    from limits.strategies import FixedWindowRateLimiter

MAX_KEYS = 20_000
"""Keys that one limit tracks. The one that was used least recently makes room for a new one."""


class RateLimit:
    """Counts events per key in this process. `rate` is in the notation of `limits`, such as `5/15minutes`.

    A key's window starts with its first event. Events that exceed the limit do not extend it.
    """

    def __init__(self, rate: str, clock: Callable[[], datetime]) -> None:
        self._rate = rate
        self._clock = clock

    def hit(self, key: str) -> int:
        """Count an event. Return 0 if it is within the limit, and otherwise the seconds until the window ends."""
        limiter, item = self._limiter
        digest = _shorten_key(key)
        if limiter.test(item, digest) and limiter.hit(item, digest):
            return 0
        return max(1, math.ceil(limiter.get_window_stats(item, digest).reset_time - self._clock().timestamp()))

    def refund(self, key: str) -> None:
        """Take back an event that `hit` has allowed."""
        limiter, item = self._limiter
        limiter.hit(item, _shorten_key(key), cost=-1)

    @cached_property
    def _limiter(self) -> tuple["FixedWindowRateLimiter", "RateLimitItem"]:
        # Imported lazily: a node whose only client has the local token never counts anything.
        from limits import parse
        from limits.strategies import FixedWindowRateLimiter

        from iarnet.runtime.rate_limit_storage import BoundedStorage

        return FixedWindowRateLimiter(BoundedStorage(self._clock, MAX_KEYS)), parse(self._rate)


def get_address_key(address: str) -> str:
    """Return the key of a client's IP address. For IPv6 it is the /64 prefix, which one host can use as a whole."""
    if ":" not in address:
        return address
    try:
        parsed = ipaddress.IPv6Address(address)
    except ValueError:
        return address
    return str(parsed.ipv4_mapped or ipaddress.IPv6Network((int(parsed), 64), strict=False))


def _shorten_key(key: str) -> str:
    """Return a digest, so that a long key takes no more memory, and a password typed as a name is not kept."""
    return sha256(key.encode("utf-8", "replace")).hexdigest()[:32]
