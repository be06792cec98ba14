"""Which instances the liveness prober probes, and which events it publishes."""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator
from datetime import UTC, datetime
from pathlib import Path

import pytest

from iarnet.errors import GatewayUnavailable
from iarnet.models.component import HealthCheck
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.provider import ProviderEvent
from iarnet.models.source import GitSource
from iarnet.monitoring.liveness import LivenessProber
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.runtime.local_health import loop_time
from iarnet.store.sql import SqlStore
from iarnet.traffic.gateway.noop import NoopGateway
from tests.support.providers.provider_harness import MemoryHarness, instance_spec
from tests.support.stores import new_store

CHECK = HealthCheck(type="tcp", interval_s=0.01, retries=2)
WITHIN_S = 10.0


class StubGateway(NoopGateway):
    """A gateway stub that reports preset health check results."""

    def __init__(self) -> None:
        self.results: dict[str, bool] = {}
        self.down = False
        self.queries: asyncio.Queue[None] = asyncio.Queue()

    async def health_check_results(self) -> dict[str, bool]:
        self.queries.put_nowait(None)
        if self.down:
            raise GatewayUnavailable("The gateway is down.")
        return dict(self.results)


class ProberHarness:
    """A prober with the running instances `one` and `two`, the spec `three`, and the published events."""

    def __init__(self, harness: MemoryHarness, store: SqlStore) -> None:
        self.store = store
        self.gateway = StubGateway()
        self.provider = MemoryProvider(faults=self._count, pause=self._hang)
        self.hanging: set[str] = set()
        names = ("one", "two", "three")
        self.one, self.two, self.three = (instance_spec(harness, component=name, health=CHECK) for name in names)
        self.probes: Counter[str] = Counter()
        self.unhealthy: list[str] = []
        self.prober = LivenessProber(self.provider, store, self.gateway, lambda: datetime.now(UTC))

    async def deploy_and_record(self, spec: InstanceSpec) -> Instance:
        await self.store.instances.record_intent(spec, self.provider.info.id)
        instance = await self.provider.deploy(spec)
        await self.store.instances.record(instance)
        return instance

    async def publish(self, event: ProviderEvent) -> None:
        assert event.kind == "unhealthy"
        self.unhealthy.append(event.instance.name)

    async def wait_rounds(self, count: int = 5) -> None:
        """Wait until `count` more probe rounds have started."""
        while not self.gateway.queries.empty():
            self.gateway.queries.get_nowait()
        async with asyncio.timeout(WITHIN_S):
            for _ in range(count):
                await self.gateway.queries.get()

    async def _hang(self, operation: str, name: str) -> None:
        if operation == "probe" and name in self.hanging:
            await asyncio.Event().wait()

    def _count(self, operation: str, name: str) -> None:
        if operation == "probe":
            self.probes[name] += 1


@pytest.fixture
def reload_interval_s() -> float:
    return 3600.0


@pytest.fixture
async def probing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, reload_interval_s: float
) -> AsyncIterator[ProberHarness]:
    monkeypatch.setattr("iarnet.monitoring.liveness._ROUND_INTERVAL_S", 0.02)
    monkeypatch.setattr("iarnet.monitoring.liveness._RELOAD_INTERVAL_S", reload_interval_s)
    store = await new_store(tmp_path / "iarnet.db", lambda: datetime.now(UTC))
    await store.apps.create("app", GitSource(url="https://example.org/app.git"))
    harness = ProberHarness(MemoryHarness("node", "app"), store)
    for spec in (harness.one, harness.two):
        await harness.deploy_and_record(spec)
    running = asyncio.create_task(harness.prober.run(harness.publish))
    yield harness
    running.cancel()
    await asyncio.wait([running])
    await store.aclose()


async def test_skips_instances_that_gateway_checks(probing: ProberHarness) -> None:
    probing.gateway.results = {probing.one.name: True}
    await probing.wait_rounds(1)
    probing.probes.clear()
    await probing.wait_rounds()
    assert probing.probes[probing.one.name] == 0
    assert probing.probes[probing.two.name] > 0
    assert probing.unhealthy == []


async def test_reports_each_gateway_check_failure_once(probing: ProberHarness) -> None:
    for _ in range(2):
        probing.gateway.results = {probing.one.name: False, probing.two.name: True}
        await probing.wait_rounds()
        probing.gateway.results = {probing.one.name: True, probing.two.name: True}
        await probing.wait_rounds()
    assert probing.unhealthy == [probing.one.name, probing.one.name]


async def test_probes_all_instances_when_gateway_is_down(probing: ProberHarness) -> None:
    await probing.wait_rounds()
    probing.gateway.down = True
    probing.provider.break_readiness(probing.two.name)
    async with asyncio.timeout(WITHIN_S):
        while not probing.unhealthy:
            await probing.wait_rounds(1)
    assert probing.unhealthy == [probing.two.name]
    assert probing.probes[probing.one.name] > 0


async def test_hanging_check_does_not_delay_other_instances(probing: ProberHarness) -> None:
    probing.hanging.add(probing.one.name)
    await probing.wait_rounds()
    probing.provider.break_readiness(probing.two.name)
    async with asyncio.timeout(WITHIN_S):
        while not probing.unhealthy:
            await probing.wait_rounds(1)
    assert probing.unhealthy == [probing.two.name]


async def test_probes_instance_from_start_event_until_exit(probing: ProberHarness) -> None:
    await probing.wait_rounds()
    started = await probing.deploy_and_record(probing.three)
    await probing.wait_rounds()
    assert probing.probes[probing.three.name] == 0, "the store was reloaded too early"
    probing.prober.update_instance(started)
    await probing.wait_rounds()
    assert probing.probes[probing.three.name] > 0
    probing.prober.update_instance(started.model_copy(update={"state": "exited"}))
    await probing.wait_rounds(1)
    probing.probes.clear()
    await probing.wait_rounds()
    assert probing.probes[probing.three.name] == 0
    assert probing.probes[probing.one.name] > 0


@pytest.mark.parametrize("reload_interval_s", [0.0])
async def test_finds_instance_without_events_in_store(probing: ProberHarness) -> None:
    """Covers an adopted instance, which started before the monitor did."""
    await probing.deploy_and_record(probing.three)
    async with asyncio.timeout(WITHIN_S):
        while not probing.probes[probing.three.name]:
            await probing.wait_rounds(1)


@pytest.mark.parametrize("source", ["gateway", "probe", "image"])
async def test_database_is_reported_only_if_it_stays_unready(
    probing: ProberHarness, monkeypatch: pytest.MonkeyPatch, source: str
) -> None:
    def skip_time(seconds: float) -> None:
        monkeypatch.setattr("iarnet.monitoring.liveness.loop_time", lambda: loop_time() + seconds)

    await probing.wait_rounds()
    spec = probing.three.model_copy(update={"kind": "database", "health": None if source == "image" else CHECK})
    probing.prober.update_instance(instance := await probing.deploy_and_record(spec))
    await probing.wait_rounds()
    if source == "gateway":
        for seconds, is_ready in ((0, False), (200, True), (400, False)):  # a success starts the wait again
            skip_time(seconds)
            probing.gateway.results = {spec.name: is_ready}
            await probing.wait_rounds()
    elif source == "probe":
        while probing.probes[spec.name] < 2:
            await probing.wait_rounds(1)
        probing.provider.break_readiness(spec.name)
    else:
        assert await probing.prober.defer_event(
            ProviderEvent(provider_id="memory", kind="unhealthy", instance=instance)
        )
    await probing.wait_rounds(10)
    assert probing.unhealthy == []
    skip_time(800)
    await probing.wait_rounds()
    assert probing.unhealthy == [spec.name]
