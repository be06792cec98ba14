"""Reporting of the restarts that a self-healing platform performs."""

from typing import Any

import pytest

from iarnet.models.instance import Instance
from iarnet.models.provider import ProviderEvent
from iarnet.models.source import GitSource
from iarnet.monitoring.platform_restarts import (
    CRASH_LOOP_EXITS,
    CRASH_LOOP_WINDOW_S,
    RECOVERED_AFTER_S,
    UNAVAILABLE_AFTER_S,
    PlatformRestartReporter,
)
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.store.sql import SqlStore
from iarnet.traffic.gateway.noop import NoopGateway
from tests.contract.store.builders import instance, spec
from tests.unit.monitoring.conftest import clock


class Platform(MemoryProvider):
    """Reports one instance in the state that a test sets, and keeps the time and the published event kinds."""

    def __init__(self, store: SqlStore) -> None:
        super().__init__("box")
        self.store = store
        self.now = 0.0
        self.published: list[str] = []
        self.current: Instance | None = instance(state="running", address="10.0.0.1")
        self.reporter = PlatformRestartReporter(self, store, NoopGateway(), clock, lambda: self.now)

    async def inspect(self, name: str) -> Instance | None:
        return self.current

    async def fail(self, **state: Any) -> None:
        self.current = instance(is_restarting=True, **state)
        self.reporter.add_failure(self.current)
        await self.advance(1)

    async def start(self, address: str = "10.0.0.1") -> None:
        self.current = instance(state="running", address=address)
        await self.advance(1)

    async def crash(self, times: int = 1) -> None:
        for _ in range(times):
            await self.fail(state="exited", exit_code=3)
            await self.start()

    async def advance(self, seconds: float) -> None:
        async def publish(event: ProviderEvent) -> None:
            self.published.append(event.kind)
            await self.store.apps.set_status("shop", "running" if event.kind == "recovered" else "degraded")

        self.now += seconds
        await self.reporter.review(publish)

    async def list_messages(self) -> list[str]:
        return [event.message for event in await self.store.events.list("shop")]


@pytest.fixture
async def platform(store: SqlStore) -> Platform:
    await store.apps.create("shop", GitSource(url="https://example.com/shop.git"))
    await store.instances.record_intent(spec(), "box")
    await store.apps.set_status("shop", "running")
    return Platform(store)


async def test_records_single_restart_without_alarm(platform: Platform) -> None:
    await platform.crash()
    assert await platform.list_messages() == ["web was restarted by box: it exited with code 3"]
    assert platform.published == []


async def test_reports_crash_loop_once_and_recovery_when_it_lasts(platform: Platform) -> None:
    await platform.crash(CRASH_LOOP_EXITS + 10)
    await platform.advance(RECOVERED_AFTER_S - 1)
    assert platform.published == ["crash-loop"]
    await platform.advance(1)
    await platform.crash()
    assert platform.published == ["crash-loop", "recovered"]


async def test_rare_exits_and_evictions_are_no_crash_loop(platform: Platform) -> None:
    for _ in range(CRASH_LOOP_EXITS):
        await platform.crash()
        await platform.advance(CRASH_LOOP_WINDOW_S / 2)
    for number in range(CRASH_LOOP_EXITS):
        await platform.fail(state="pending")
        await platform.start(f"10.0.1.{number}")
    assert platform.published == []
    assert [row.address for row in await platform.store.instances.list("shop")] == ["10.0.1.2"]


async def test_reports_pod_that_does_not_come_back(platform: Platform) -> None:
    await platform.fail(state="pending", message="Unschedulable")
    assert platform.published == []
    await platform.advance(UNAVAILABLE_AFTER_S)
    assert platform.published == ["unavailable"]


async def test_reports_only_after_a_change_has_ended(platform: Platform) -> None:
    await platform.store.apps.set_status("shop", "deploying")
    await platform.crash(CRASH_LOOP_EXITS)
    await platform.fail(state="exited", exit_code=3)
    assert platform.published == []
    await platform.store.apps.set_status("shop", "running")
    await platform.advance(1)
    assert platform.published == ["crash-loop"]


async def test_hands_stopped_instance_to_the_health_watch(platform: Platform) -> None:
    await platform.fail(state="pending")
    platform.current = instance(state="exited")
    await platform.advance(1)
    await platform.advance(UNAVAILABLE_AFTER_S)
    assert platform.published == ["died"]


async def test_reports_recovery_that_happened_while_the_node_was_down(platform: Platform) -> None:
    await platform.store.apps.set_status("shop", "degraded")
    assert platform.current
    await platform.reporter.catch_up(await platform.store.instances.list(), {platform.current.name: platform.current})
    await platform.advance(1)
    await platform.advance(RECOVERED_AFTER_S)
    assert platform.published == ["recovered"]
