"""Counts the tokens of requests in memory, stores them in batches, and limits their rate. See decision 0334."""

import asyncio
import math
from contextlib import suppress
from typing import NamedTuple
from uuid import uuid4

import structlog

from iarnet.config.sharing import SharingSettings
from iarnet.errors import IarnetError, StoreUnavailable, TooManyRequests
from iarnet.models.cost import to_milliseconds
from iarnet.models.inference import ModelCaller, TokenUsage
from iarnet.models.token_usage import HOUR_MS, TokenCounts, TokenKey
from iarnet.network.gossip.rate_limit import TokenBucket
from iarnet.runtime.controllers import IDLE_S, Controller
from iarnet.runtime.local_health import loop_time
from iarnet.store.base import Clock, Store

_FLUSH_INTERVAL_S = 1.0
_QUOTA_LIFETIME_S = 2.0

log = structlog.get_logger()


class _Buckets(NamedTuple):
    """The rate limits of one project or member. None means no limit."""

    requests: TokenBucket | None = None
    tokens: TokenBucket | None = None


class UsageMeter:
    """The `TokenMeter` of one process. Its `controller` must run for as long as requests do."""

    def __init__(self, store: Store, clock: Clock, *, node: str, sharing: SharingSettings) -> None:
        self._store = store
        self._clock = clock
        self._node = node
        self._member_limits = (sharing.requests_per_minute, sharing.tokens_per_minute)
        self._project_limits: dict[str, tuple[int | None, int | None]] = {}
        self._limits_read_at: dict[str, float] = {}
        self._buckets: dict[tuple[str, str], _Buckets] = {}
        self._writer, self._sequence = uuid4().hex, 0
        self._pending: dict[TokenKey, TokenCounts] = {}
        self._unconfirmed: dict[TokenKey, TokenCounts] = {}
        self._lock = asyncio.Lock()
        self._is_idle = False
        self.controller = Controller("token-meter", self._reconcile, interval_s=_FLUSH_INTERVAL_S, close=self._close)

    async def admit(self, caller: ModelCaller, model: str) -> None:
        """Count a request against the caller's limits, which all models share. A refused request does not count.

        Raises:
            TooManyRequests: A limit is used up. `retry_after_s` is the time until both allow a request.
            StoreUnavailable: The project's quota has never been read, and cannot be now.
        """
        limits = self._member_limits if caller.node else await self._load_limits(caller.project)
        payer, now = _get_payer(caller), self._clock().timestamp()
        buckets = self._buckets[payer] = _Buckets(*map(_apply_limit, self._buckets.get(payer, _Buckets()), limits))
        waits = {unit: each.ready_at() - now for unit, each in buckets._asdict().items() if each}
        if waits and waits[unit := max(waits, key=waits.__getitem__)] > 0:
            raise self._create_limit_error(caller, unit, int(getattr(buckets, unit).burst), math.ceil(waits[unit]))
        if buckets.requests:
            buckets.requests.charge(now, 1)

    def record(self, caller: ModelCaller, model: str, owner: str, usage: TokenUsage) -> None:
        """Add the tokens of an answered request to the next batch, and count them against the caller's limit."""
        prompt, completion = usage.prompt_tokens, usage.completion_tokens
        project, member = payer = _get_payer(caller)
        now = self._clock()
        key = TokenKey(to_milliseconds(now) // HOUR_MS * HOUR_MS, project, model, owner, member)
        counts = TokenCounts(1, int(usage.is_estimated), prompt, completion)
        self._pending[key] = self._pending.get(key, TokenCounts()).add(counts)
        if bucket := self._buckets.get(payer, _Buckets()).tokens:
            bucket.charge(now.timestamp(), prompt + completion)
        if self._is_idle:
            self._is_idle = False
            self.controller.wakeup.set()

    async def flush(self) -> None:
        """Store all that has been recorded so far. After `StoreUnavailable` or a cancellation, nothing is lost."""
        async with self._lock:
            await self._store_batch()
            if self._pending:
                self._unconfirmed, self._pending = self._pending, {}
                self._sequence += 1
                await self._store_batch()

    def reload_limits(self, project: str) -> None:
        """Read a project's quota again for its next request. Other processes notice a change within two seconds."""
        self._limits_read_at.pop(project, None)

    async def _store_batch(self) -> None:
        # A failed write may have committed, so the batch is repeated unchanged, with the same number.
        if self._unconfirmed:
            await self._store.costs.add_tokens(self._writer, self._sequence, self._unconfirmed)
            self._unconfirmed = {}

    async def _reconcile(self) -> float | None:
        self._is_idle = not (self._pending or self._unconfirmed)
        if self._is_idle:
            return IDLE_S
        await self.flush()
        return None

    async def _close(self) -> None:
        try:
            await self.flush()
        except IarnetError as error:
            requests = sum(each.requests for batch in (self._unconfirmed, self._pending) for each in batch.values())
            log.warning("token usage was not stored before shutdown", requests=requests, problem=error.message)

    async def _load_limits(self, project: str) -> tuple[int | None, int | None]:
        if project not in self._project_limits:
            await self._read_limits(project)
        elif loop_time() - self._limits_read_at.get(project, -math.inf) >= _QUOTA_LIFETIME_S:
            with suppress(StoreUnavailable):
                await self._read_limits(project)
        return self._project_limits[project]

    async def _read_limits(self, project: str) -> None:
        # Set first, so that concurrent requests use the known limits instead of all reading them.
        self._limits_read_at[project] = loop_time()
        quota = await self._store.quotas.get(project)
        self._project_limits[project] = (quota.requests_per_minute, quota.tokens_per_minute)

    def _create_limit_error(self, caller: ModelCaller, unit: str, limit: int, wait_s: int) -> TooManyRequests:
        if caller.node:
            where = f"sharing.{unit}_per_minute"
            message = f"The node {self._node} limits each member to {limit} {unit} per minute."
            step = f"ask the owner of {self._node} to raise `{where}`"
        else:
            where = f"{unit}_per_minute"
            message = f"Project {caller.project} has reached its limit of {limit} {unit} per minute."
            step = f"raise `--{unit}-per-minute` with `iarnet admin quotas set {caller.project}`"
        error = TooManyRequests(message, where=where, hint=f"Retry in {wait_s} s, or {step}.")
        error.retry_after_s = wait_s
        return error


def _get_payer(caller: ModelCaller) -> tuple[str, str]:
    """Return the project and the member, of which one is empty."""
    return ("", caller.node) if caller.node else (caller.project, "")


def _apply_limit(bucket: TokenBucket | None, per_minute: int | None) -> TokenBucket | None:
    """Return the bucket for a limit. It starts full when the limit changes."""
    if per_minute is None:
        return None
    return bucket if bucket and bucket.burst == per_minute else TokenBucket(per_minute / 60, per_minute)
