"""The runner of background work. It owns the loops, their retries and their shutdown; see decision 0254.

A controller only says what one pass does. No exception ends it, and one that keeps failing is reported.
"""

import asyncio
import random
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Collection, Iterable, Mapping
from contextlib import aclosing, asynccontextmanager, suppress
from dataclasses import KW_ONLY, dataclass, field
from typing import Any, Generic, Protocol, TypeVar

import structlog

from iarnet.errors import IarnetError
from iarnet.runtime.local_health import loop_time, sleep_real_time

IDLE_S = 60.0
"""The pause of a controller that has nothing to do until it is woken. It only guards against a lost notice."""

FAILING_AFTER_S = 30.0
"""A controller is failing once all its passes have failed for this long."""

STUCK_AFTER_S = 600.0
"""A controller is also failing once a pass has taken this long."""

_FIRST_RETRY_S, _MAX_RETRY_S = 1.0, 10.0

KeyedPass = Callable[[], Awaitable[float | None]]
"""A pass for one provider, application or receiver. It returns the seconds until its next one, or None if done."""

T = TypeVar("T")

log = structlog.get_logger()


@dataclass(frozen=True)
class Controller:
    """Background work, as passes that can be repeated or cancelled at any time.

    Attributes:
        name: Identifies it in the log, in health and in metrics.
        reconcile: One pass. It may return the seconds until the next. Or it returns passes by key, which run
            independently of each other for as long as it lists them; with `wake_on`, it is then idle itself.
        interval_s: The default pause before each pass.
        wake_on: The kinds of change notices that shorten a longer pause to `interval_s`.
        on_notices: Gets the kinds and names of each batch of notices, or None if anything may have changed.
        wakeup: Its owner sets this to end any pause.
        starts_at_once: There is no pause before the first pass.
        keeps_real_time: Its pauses do not grow on an overloaded node, and nothing wakes it.
        expected_errors: Faults of others. They are logged, but cause no backoff and do not make it fail.
        close: Awaited after the last pass.
    """

    name: str
    reconcile: Callable[[], Awaitable[float | Mapping[str, KeyedPass] | None]]
    _: KW_ONLY
    interval_s: float
    wake_on: Collection[str] = ()
    on_notices: Callable[[Collection[tuple[str, str]] | None], None] | None = None
    wakeup: asyncio.Event = field(default_factory=asyncio.Event)
    starts_at_once: bool = False
    keeps_real_time: bool = False
    expected_errors: tuple[type[Exception], ...] = ()
    close: Callable[[], Awaitable[None]] | None = None


@dataclass(frozen=True)
class ControllerStatus:
    """The state of a controller in this process. `errors` counts its failed passes."""

    name: str
    is_failing: bool
    errors: int


class Coordinator(Protocol):
    """The part of `iarnet.store.base.Store` that wakes controllers."""

    def watch_changes(self) -> AsyncGenerator[Collection[tuple[str, str]] | None, None]:
        """Yield the kinds and names of what has changed, or None if anything may have."""


class NoticeCache(Generic[T]):
    """A value that a periodic pass reads from the store, kept until a notice of one of `kinds` or for `IDLE_S`.

    The value lags behind the store as notices do. Nothing is kept unless a runner calls `on_notices`.
    """

    def __init__(self, load: Callable[[], Awaitable[T]], kinds: Collection[str]) -> None:
        self._load = load
        self._kinds = kinds
        self._version = 0
        self._kept: tuple[int, float, T] | None = None

    def on_notices(self, batch: Collection[tuple[str, str]] | None) -> None:
        """Discard the value if the batch may concern it. Pass this method to the controller."""
        if batch is None or any(kind in self._kinds for kind, _ in batch):
            self._version += 1

    async def get(self, *, reload: bool = False) -> T:
        """Return the value, and load it if it is outdated."""
        if self._kept and not reload:
            version, loaded_at, value = self._kept
            if version == self._version and loop_time() - loaded_at < IDLE_S:
                return value
        # The version is read first, so that a notice during the load discards its result.
        kept = self._version, loop_time(), await self._load()
        self._kept = kept if self._version else None
        return kept[2]


class ControllerRunner:
    """Runs the controllers of a process. Without a store, no notice wakes them."""

    def __init__(self, store: Coordinator | None = None) -> None:
        self._store = store
        self._loops: list[_ControllerLoop] = []
        self._watch: asyncio.Task[None] | None = None

    @asynccontextmanager
    async def run(self, *controllers: Controller) -> AsyncIterator[None]:
        """Run controllers during the block, then cancel their passes and wait for them. Blocks may be nested."""
        loops = [_ControllerLoop(each) for each in controllers]
        tasks = [asyncio.create_task(loop.run(), name=loop.controller.name) for loop in loops]
        if self._store and (self._watch is None or self._watch.done()):
            self._watch = asyncio.create_task(self._watch_changes(self._store))
            tasks.append(self._watch)
        self._loops += loops
        for each in controllers:
            if self._store and each.on_notices:
                each.on_notices(None)  # it has missed the earlier notices
        try:
            yield
        finally:
            self._loops = [loop for loop in self._loops if loop not in loops]
            await _cancel(tasks)
            await asyncio.gather(*(each.close() for each in controllers if each.close))

    def list_statuses(self) -> list[ControllerStatus]:
        """Return the status of each running controller, ordered by name."""
        return sorted((loop.get_status() for loop in self._loops), key=lambda status: status.name)

    async def _watch_changes(self, store: Coordinator) -> None:
        while True:
            try:
                async with aclosing(store.watch_changes()) as batches:
                    async for batch in batches:
                        self._notify(batch)
            except Exception as error:
                log.debug("change notices are unavailable; polling instead", problem=repr(error))
            self._notify(None)
            await asyncio.sleep(_FIRST_RETRY_S)

    def _notify(self, batch: Collection[tuple[str, str]] | None) -> None:
        kinds = None if batch is None else {kind for kind, _ in batch}
        for loop in self._loops:
            if loop.controller.on_notices:
                loop.controller.on_notices(batch)
            if any(kinds is None or kind in kinds for kind in loop.controller.wake_on):
                loop.notify()


async def run_controllers(*controllers: Controller, store: Coordinator | None = None) -> None:
    """Run controllers until cancelled. This suits those that end with their owner, such as a provider or an Envoy."""
    async with ControllerRunner(store).run(*controllers):
        await asyncio.Event().wait()


@dataclass
class _Attempts:
    """The recent passes of a controller, or of one of its keys. Times are those of the event loop."""

    key: str = ""
    running_since: float | None = None
    failing_since: float | None = None
    retry_s: float = 0.0
    problem: str = ""

    @property
    def is_failing(self) -> bool:
        limits = ((self.failing_since, FAILING_AFTER_S), (self.running_since, STUCK_AFTER_S))
        return any(since is not None and loop_time() - since >= limit_s for since, limit_s in limits)


class _ControllerLoop:
    def __init__(self, controller: Controller) -> None:
        self.controller = controller
        self._attempts = _Attempts()
        self._errors = 0
        self._is_notified = False
        self._pause: tuple[asyncio.Timeout, float] | None = None
        self._passes: Mapping[str, KeyedPass] = {}
        self._keys: dict[str, tuple[asyncio.Task[None], _Attempts]] = {}

    def get_status(self) -> ControllerStatus:
        attempts = (self._attempts, *(each for task, each in self._keys.values() if not task.done()))
        return ControllerStatus(self.controller.name, any(each.is_failing for each in attempts), self._errors)

    def notify(self) -> None:
        self._is_notified = True
        if self._pause and not self._pause[0].expired():
            (timeout, earliest), self._pause = self._pause, None
            timeout.reschedule(earliest)

    async def run(self) -> None:
        try:
            if not self.controller.starts_at_once:
                await self._wait(self.controller.interval_s)
            while True:
                self._is_notified = False
                self.controller.wakeup.clear()
                pause_s = await self._attempt(self._reconcile, self._attempts)
                await self._wait(self.controller.interval_s if pause_s is None else pause_s)
        finally:
            await _cancel(task for task, _ in self._keys.values())

    async def _wait(self, pause_s: float) -> None:
        if self.controller.keeps_real_time:
            await sleep_real_time(pause_s)
            return
        shortest_s = min(pause_s, self.controller.interval_s)
        with suppress(TimeoutError):
            async with asyncio.timeout(shortest_s if self._is_notified else pause_s) as timeout:
                self._pause = timeout, loop_time() + shortest_s
                try:
                    await self.controller.wakeup.wait()
                finally:
                    self._pause = None

    async def _reconcile(self) -> float | None:
        result = await self.controller.reconcile()
        if not isinstance(result, Mapping):
            return result
        self._run_keys(result)
        return IDLE_S if self.controller.wake_on else None

    def _run_keys(self, passes: Mapping[str, KeyedPass]) -> None:
        self._passes = dict(passes)
        for key, (task, attempts) in list(self._keys.items()):
            if task.done() or (key not in passes and attempts.running_since is None):
                task.cancel()
                del self._keys[key]
        for key in passes.keys() - self._keys.keys():
            attempts = _Attempts(key)
            self._keys[key] = asyncio.create_task(self._run_key(attempts)), attempts

    async def _run_key(self, attempts: _Attempts) -> None:
        while attempts.key in (passes := self._passes):
            if (pause_s := await self._attempt(passes[attempts.key], attempts)) is not None:
                await asyncio.sleep(pause_s)
            elif passes is self._passes:  # otherwise it was listed again, for a change that it may have missed
                return

    async def _attempt(self, run_pass: KeyedPass, attempts: _Attempts) -> float | None:
        """Return the result of a pass, or the seconds until it is retried."""
        # In a task of its own, a pass cannot end the loop by leaking a cancellation, or prolong it by swallowing one.
        task, attempts.running_since = asyncio.ensure_future(run_pass()), loop_time()
        try:
            await asyncio.wait([task])
        finally:
            attempts.running_since = None
            await _cancel([task])
        error = asyncio.CancelledError() if task.cancelled() else task.exception()
        self._log_change(attempts, error)
        if error is None or isinstance(error, self.controller.expected_errors):
            attempts.failing_since, attempts.retry_s = None, 0.0
            return self.controller.interval_s if error else task.result()
        self._errors += 1
        attempts.failing_since = attempts.failing_since or loop_time()
        attempts.retry_s = min(2 * attempts.retry_s, _MAX_RETRY_S) or min(self.controller.interval_s, _FIRST_RETRY_S)
        return attempts.retry_s * random.uniform(0.5, 1)

    def _log_change(self, attempts: _Attempts, error: BaseException | None) -> None:
        problem = error.message if isinstance(error, IarnetError) else repr(error) if error else ""
        if problem == attempts.problem:
            return
        attempts.problem = problem
        fields: dict[str, Any] = {"controller": self.controller.name} | (
            {"key": attempts.key} if attempts.key else {}
        )
        if error is None:
            log.info("controller recovered", **fields)
        elif isinstance(error, (IarnetError, OSError, *self.controller.expected_errors)):
            log.warning("controller failed; retrying", **fields, problem=problem)
        else:
            log.error("controller failed; retrying", **fields, problem=problem, exc_info=error)


async def _cancel(tasks: Iterable[asyncio.Future[Any]]) -> None:
    if cancelled := [task for task in tasks if task.cancel()]:
        await asyncio.gather(*cancelled, return_exceptions=True)
