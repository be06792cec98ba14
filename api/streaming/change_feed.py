"""Distributes change notices to the clients of one API process. It does nothing while there are none."""

import asyncio
import time
from collections.abc import Iterator
from contextlib import aclosing, contextmanager

import structlog

from api.runs.status import WorkflowRunMonitor
from iarnet.models.change_notice import MAX_BATCH_SIZE, ChangeBatch, ChangeNotice
from iarnet.models.deployment import DeploymentProgress
from iarnet.store.base import Store

log = structlog.get_logger(__name__)

_RETRY_INTERVAL_S = 1.0
_MIN_PROGRESS_INTERVAL_S, _MAX_PROGRESS_INTERVAL_S = 0.15, 2.0
_PAUSE_PER_QUERY_TIME = 4
"""Progress queries share a worker with the deployments, so they get about a fifth of the time."""


class Subscription:
    """The changes that one client has not received yet. With `app`, only that application's."""

    def __init__(self, app: str | None = None) -> None:
        self._app = app
        self._pending: ChangeBatch = frozenset()
        self._is_pending = asyncio.Event()

    def add(self, batch: ChangeBatch) -> None:
        """Merge a batch into the pending one."""
        if batch and self._app:
            batch &= {ChangeNotice("app", self._app)}
        merged = None if batch is None or self._pending is None else self._pending | batch
        self._pending = None if merged is None or len(merged) > MAX_BATCH_SIZE else merged
        if self._pending != frozenset():
            self._is_pending.set()

    async def take(self) -> ChangeBatch:
        """Wait for a change, and return all that are pending."""
        await self._is_pending.wait()
        self._is_pending.clear()
        batch, self._pending = self._pending, frozenset()
        return batch


class ChangeFeed:
    """Watches the store and the progress of running deployments once, for all subscriptions."""

    def __init__(self, store: Store, runs: WorkflowRunMonitor) -> None:
        self._store = store
        self._runs = runs
        self._subscriptions: set[Subscription] = set()
        self._tasks: list[asyncio.Task[None]] = []
        self._is_watching = False
        self._may_be_deploying = asyncio.Event()

    @contextmanager
    def subscribe(self, app: str | None = None) -> Iterator[Subscription]:
        """Subscribe for the duration of the block. The first batch is None; no change after it is missed."""
        subscription = Subscription(app)
        if not self._subscriptions:
            self._tasks = [asyncio.create_task(self._watch_store()), asyncio.create_task(self._watch_progress())]
        elif self._is_watching:
            subscription.add(None)
        self._subscriptions.add(subscription)
        try:
            yield subscription
        finally:
            self._subscriptions.remove(subscription)
            if not self._subscriptions:
                self._is_watching = False
                for task in self._tasks:
                    task.cancel()

    def _publish(self, batch: ChangeBatch) -> None:
        for subscription in self._subscriptions:
            subscription.add(batch)

    async def _watch_store(self) -> None:
        while True:
            try:
                async with aclosing(self._store.watch_changes()) as batches:
                    async for batch in batches:
                        self._is_watching = True
                        self._may_be_deploying.set()
                        self._publish(batch)
            except Exception as error:
                if self._is_watching:
                    log.warning("watching the store failed", error=str(error))
                self._is_watching = False
            await asyncio.sleep(_RETRY_INTERVAL_S)

    async def _watch_progress(self) -> None:
        """Query running deployments, because their progress is in their workflows until they end."""
        known: dict[str, DeploymentProgress | None] = {}
        pause = _MIN_PROGRESS_INTERVAL_S
        while True:
            if not known:
                await self._may_be_deploying.wait()
            await asyncio.sleep(min(max(pause, _MIN_PROGRESS_INTERVAL_S), _MAX_PROGRESS_INTERVAL_S))
            self._may_be_deploying.clear()
            started = time.monotonic()
            try:
                known = await self._publish_progress(known)
                pause = (time.monotonic() - started) * _PAUSE_PER_QUERY_TIME
            except Exception as error:
                log.warning("reading deployment progress failed", error=str(error))
                pause = _MAX_PROGRESS_INTERVAL_S

    async def _publish_progress(
        self, known: dict[str, DeploymentProgress | None]
    ) -> dict[str, DeploymentProgress | None]:
        current = {}
        for deployment in await self._store.deployments.list_running():
            current[deployment.id] = (await self._runs.with_live_progress(deployment)).progress
            if current[deployment.id] != known.get(deployment.id):
                self._publish(frozenset({ChangeNotice("app", deployment.app)}))
        return current
