"""Periodic sampling of Envoy's traffic stats."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress

from iarnet.errors import GatewayUnavailable, StoreUnavailable
from iarnet.models.traffic import Service, ServiceTraffic
from iarnet.runtime.controllers import Controller, run_controllers
from iarnet.traffic.gateway.envoy.process.admin import EnvoyAdminClient
from iarnet.traffic.gateway.envoy.stats.parser import (
    SAMPLE_INTERVAL_S,
    TrafficCounters,
    TrafficKey,
    TrafficSampleWindow,
    parse_traffic_counters,
    to_service_traffic,
    traffic_stats_regex,
)
from iarnet.traffic.gateway.envoy.stats.retired_counters import RetiredCounters


class TrafficSampler:
    """Samples Envoy's counters at a fixed interval, so that rates cover the last minute however rarely they are
    read.
    """

    def __init__(self, admin: EnvoyAdminClient, services: Callable[[], Awaitable[Iterable[Service]]]) -> None:
        self._admin = admin
        self._services = services
        self._window = TrafficSampleWindow()
        self._retired = RetiredCounters()
        self._reading = asyncio.Lock()

    async def run(self) -> None:
        """Take samples until cancelled."""

        async def sample() -> None:
            # Envoy is starting or the database is busy; skip this sample.
            with suppress(GatewayUnavailable, StoreUnavailable):
                self._window.add_sample(time.monotonic(), await self._read_counters())

        await run_controllers(
            Controller("gateway-samples", sample, interval_s=SAMPLE_INTERVAL_S, starts_at_once=True)
        )

    async def traffic_stats(self, app: str = "") -> list[ServiceTraffic]:
        """Return current totals and recent rates; for all apps if `app` is empty. Raises `GatewayUnavailable`."""
        counts = await self._read_counters(app)
        return await asyncio.to_thread(self._summarize, counts, time.monotonic())

    async def sample_traffic_stats(self) -> list[ServiceTraffic]:
        """Return the statistics of all apps, and keep the reading as a sample if one is due. This replaces `run`."""
        counts, now = await self._read_counters(), time.monotonic()
        stats = self._summarize(counts, now)
        if self._window.is_due(now):
            self._window.add_sample(now, counts)
        return stats

    def _summarize(self, counts: dict[TrafficKey, TrafficCounters], now: float) -> list[ServiceTraffic]:
        return [
            to_service_traffic(key, counts[key], self._window.recent(now, key, counts[key])) for key in sorted(counts)
        ]

    async def _read_counters(self, app: str = "") -> dict[TrafficKey, TrafficCounters]:
        async with self._reading:
            text = await self._admin.stats(traffic_stats_regex(app))
            services = [*await self._services()]
            counts = await asyncio.to_thread(parse_traffic_counters, text, services)
            return self._retired.add_to(counts, {(s.app, s.component, "") for s in services}, app)
