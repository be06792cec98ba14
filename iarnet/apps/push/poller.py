"""Polling of repositories, for nodes that a Git host cannot reach."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress

import structlog

from iarnet.apps.push.payloads import compute_delivery_id
from iarnet.apps.push.refs import find_seen_commit
from iarnet.errors import IarnetError
from iarnet.models.app import App
from iarnet.models.webhook import Delivery
from iarnet.sources.base import SourceStore
from iarnet.store.base import Clock, Store

PollHandler = Callable[[App], Awaitable[None]]
"""Looks for other changes in an application's repository, such as those of previews, at each poll."""

_INTERVAL_S = 2.0
_MAX_CONCURRENT_POLLS = 8

log = structlog.get_logger()


class RepositoryPoller:
    """Stores a delivery when an application's ref has moved or cannot be read. The dispatcher does the rest."""

    def __init__(
        self, store: Store, sources: SourceStore, clock: Clock, handlers: Sequence[PollHandler] = ()
    ) -> None:
        self._handlers = handlers
        self._store = store
        self._sources = sources
        self._clock = clock
        self._slots = asyncio.Semaphore(_MAX_CONCURRENT_POLLS)

    async def run(self) -> None:
        """Poll each repository at its interval until cancelled."""
        polls: dict[str, tuple[float, asyncio.Task[None]]] = {}
        try:
            while True:
                await asyncio.sleep(_INTERVAL_S)
                with suppress(IarnetError):  # the store is unavailable
                    triggers = await self._store.pushes.list_triggers()
                    intervals = {each.app: each.poll_interval_s for each in triggers if each.poll_interval_s}
                    now = time.monotonic()
                    polls = {
                        app: (started_at, task)
                        for app, (started_at, task) in polls.items()
                        if not task.done() or now - started_at < intervals.get(app, 0)
                    }
                    for app in intervals.keys() - polls.keys():
                        polls[app] = now, asyncio.create_task(self._poll_logging(app))
        finally:
            for _, task in polls.values():
                task.cancel()
            await asyncio.gather(*(task for _, task in polls.values()), return_exceptions=True)

    async def poll(self, name: str) -> None:
        """Compare an application's ref with the commit at which it was last seen. Raises `NotFound`."""
        app = await self._store.apps.get(name)
        if app.status in ("stopped", "stopping", "deleting") or await self._store.pushes.list_open_deliveries(name):
            return
        try:
            found = await self._sources.resolve(app.git)
        except IarnetError as error:
            found = error.code
        if found == await find_seen_commit(self._store, name):
            return
        now, check = self._clock(), await self._store.pushes.find_last_check(name)
        # Equal for the polls of several workers. A lasting error is reported once per hour.
        key = f"{found} {app.epoch} {check.id if check else ''} {now:%F %H}"
        if trigger := await self._store.pushes.find_trigger(name):
            delivery = Delivery(id=compute_delivery_id(key.encode()), app=trigger.app, source="poll", received_at=now)
            await self._store.pushes.add_delivery(delivery)

    async def _poll_logging(self, app: str) -> None:
        try:
            async with self._slots:
                await self.poll(app)
                for handler in self._handlers:
                    await handler(await self._store.apps.get(app))
        except Exception as error:  # the next poll tries again
            log.warning("polling a repository failed", app=app, problem=repr(error))
