"""Polling of repositories, for nodes that a Git host cannot reach."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from functools import partial

import structlog

from iarnet.apps.push.payloads import compute_delivery_id
from iarnet.apps.push.refs import find_seen_commit
from iarnet.errors import IarnetError
from iarnet.models.app import App
from iarnet.models.webhook import Delivery
from iarnet.runtime.controllers import Controller, KeyedPass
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

    @property
    def controller(self) -> Controller:
        """The controller that polls each repository at its interval."""
        return Controller("git-polling", self._list_passes, interval_s=_INTERVAL_S, wake_on={"app"})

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

    async def _list_passes(self) -> dict[str, KeyedPass]:
        # A new interval is a new key, so it does not wait for the end of the old one.
        return {
            f"{each.app} every {interval_s:g} s": partial(self._run_pass, each.app, interval_s)
            for each in await self._store.pushes.list_triggers()
            if (interval_s := each.poll_interval_s) and not each.is_paused
        }

    async def _run_pass(self, app: str, interval_s: float) -> float:
        try:
            async with self._slots:
                await self.poll(app)
                for handler in self._handlers:
                    await handler(await self._store.apps.get(app))
        except IarnetError as error:  # an early retry would burden the Git host
            log.warning("polling a repository failed", app=app, problem=error.message)
        return interval_s
