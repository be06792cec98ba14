"""The monitors of a node, one per provider."""

import asyncio
from collections.abc import AsyncIterator, Callable, Collection
from contextlib import AbstractAsyncContextManager, nullcontext

import structlog

from iarnet.errors import IarnetError
from iarnet.models.activity_io import ProviderEventBatch
from iarnet.models.provider import ProviderEventKind, ProviderHealth, ProviderInfo
from iarnet.models.resources import Resources
from iarnet.monitoring.provider_monitor import ProviderMonitor
from iarnet.providers.base import Provider

log = structlog.get_logger()


class ProviderMonitorRegistry:
    """Runs one monitor for each attached provider. `create_monitor` gets the provider and its `sum_machine_usage`."""

    def __init__(self, create_monitor: Callable[[Provider, Callable[[], Resources]], ProviderMonitor]) -> None:
        self._create_monitor = create_monitor
        self._monitors: dict[str, ProviderMonitor] = {}
        self._tasks: dict[str, asyncio.Task[None]] = {}
        self._added = asyncio.Condition()

    async def add(self, provider: Provider) -> None:
        """Store the provider's initial state for placement, and start monitoring it."""
        monitor = self._create_monitor(provider, lambda: self._sum_machine_usage(provider.info))
        async with self._added:
            self._monitors[provider.info.id] = monitor
            self._added.notify_all()
        try:
            await monitor.initialize()
        except IarnetError as error:
            log.warning("initial provider measurement failed", provider=provider.info.id, problem=error.message)
        self._tasks[provider.info.id] = asyncio.create_task(monitor.run())

    async def remove(self, provider_id: str) -> None:
        """Stop monitoring a provider. Unknown IDs are ignored."""
        if monitor := self._monitors.pop(provider_id, None):
            await monitor.aclose()
        if task := self._tasks.pop(provider_id, None):
            task.cancel()
            await asyncio.wait([task])

    async def aclose(self) -> None:
        """Stop all monitors."""
        for provider_id in list(self._tasks):
            await self.remove(provider_id)

    async def measure(self, provider_id: str) -> None:
        """Check and measure a provider now, if it has a monitor."""
        if monitor := self._monitors.get(provider_id):
            await monitor.measure()

    async def report_unreachable(self, provider_id: str, health: ProviderHealth) -> None:
        """Report a provider as unreachable at once, if it has a monitor."""
        if monitor := self._monitors.get(provider_id):
            await monitor.report_unreachable(health)

    def expect_events(
        self, provider_id: str, instance: str, expected: Collection[ProviderEventKind]
    ) -> AbstractAsyncContextManager[None]:
        """Buffer an instance's events during an operation. Without a monitor for the provider, do nothing."""
        monitor = self._monitors.get(provider_id)
        return monitor.expect_events(instance, expected) if monitor else nullcontext()

    async def follow(self, provider_id: str, cursor: int) -> AsyncIterator[ProviderEventBatch]:
        """Yield a provider's event batches after `cursor`, waiting while the provider is not attached."""
        while True:
            async with self._added:
                await self._added.wait_for(lambda: provider_id in self._monitors)
            async for batch in self._monitors[provider_id].follow(cursor):
                cursor = batch.cursor
                yield batch

    def _sum_machine_usage(self, info: ProviderInfo) -> Resources:
        others = (monitor for id, monitor in self._monitors.items() if id != info.id)
        return sum((m.own_usage for m in others if m.provider.info.ledger_key == info.ledger_key), Resources())
