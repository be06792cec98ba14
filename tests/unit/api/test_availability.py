"""Availability from the recorder's samples to the API and the metrics, on a controlled clock."""

from dataclasses import replace
from typing import Any, cast

import httpx
import pytest
from fastapi import FastAPI
from prometheus_client.parser import text_string_to_metric_families

from api.context import ApiContext
from iarnet.errors import GatewayUnavailable
from iarnet.models.traffic import Endpoint, ServiceTraffic
from iarnet.monitoring.availability_recorder import AvailabilityRecorder
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.traffic.gateway.noop import NoopGateway
from tests.contract.store.builders import ManualClock

WEB, DB = "iarnet-shop-web-r2-0", "iarnet-shop-db-r2-0"


class CountingGateway(NoopGateway):
    """Reports the counters that a test sets, or is unavailable."""

    counters: tuple[int, int] | None = (0, 0)

    async def traffic_stats(self, app: str = "") -> list[ServiceTraffic]:
        if self.counters is None:
            raise GatewayUnavailable("Envoy does not respond.")
        if self.counters == (0, 0):
            return []
        good, bad = self.counters
        total = ServiceTraffic(app="shop", component="web", requests={"2xx": good, "5xx": bad}, errors_total=bad)
        return [total, total.model_copy(update={"route": "counted-twice"})]


class Observer:
    def __init__(self, context: ApiContext, client: httpx.AsyncClient, clock: ManualClock) -> None:
        self.store, self.client, self.clock = context.store, client, clock
        self.memory = cast(MemoryProvider, context.providers.get("memory"))
        self.gateways = {"near": CountingGateway(), "far": CountingGateway()}
        self.recorder = AvailabilityRecorder(self.store, lambda: self.gateways, clock)

    async def observe(self, seconds: int, *, reachable: bool = True) -> None:
        [state] = [each for each in await self.store.providers.list_states() if each.info.id == "memory"]
        health = state.health.model_copy(update={"reachable": reachable})
        for _ in range(seconds // 5):
            self.clock.advance(5)
            await self.store.providers.save_state(
                state.model_copy(update={"health": health, "seen_at": self.clock.now})
            )
            await self.recorder.record_states()

    async def restart_database(self) -> None:
        await self.store.instances.record(await self.memory.restart(DB))

    async def read(self, *keys: str, window: str = "1h") -> list[Any]:
        report = (await self.client.get("/api/v1/apps/shop/availability", params={"window": window})).json()
        [listed] = (await self.client.get("/api/v1/availability", params={"window": window})).json()["apps"]
        periods = report.pop("periods")
        assert listed == report
        for key in ("up_s", "down_s", "stopped_s", "unobserved_s", "requests"):
            assert sum(period[key] for period in periods) == pytest.approx(report[key], abs=0.1)
        return [report[key] for key in keys]


@pytest.fixture
async def observer(shop: ApiContext, app: FastAPI, client: httpx.AsyncClient) -> Observer:
    """Observe the shop from its creation on. Its database has exited."""
    clock = ManualClock()
    clock.now = (await shop.store.apps.get("shop")).created_at
    app.state.context = replace(shop, clock=clock)
    made = Observer(shop, client, clock)
    await made.recorder.record_states()
    return made


async def test_nothing_is_claimed_before_the_first_sample(observer: Observer) -> None:
    assert await observer.read("by_time", "worst_case_by_time", "by_requests") == [None, None, None]


@pytest.mark.parametrize("window", ["1h", "24h", "7d", "30d"])
async def test_time_is_divided_into_states(observer: Observer, window: str) -> None:
    await observer.observe(10)
    await observer.restart_database()
    await observer.observe(90)
    await observer.observe(20, reachable=False)
    observer.clock.advance(75)  # the node is suspended, and its next sample says nothing about this time
    await observer.observe(5)
    await observer.store.apps.set_status("shop", "stopped")
    await observer.observe(30)
    observer.clock.advance(4)
    assert await observer.read("down_s", "up_s", "unobserved_s", "stopped_s", window=window) == [10, 90, 100, 30]
    assert await observer.read("by_time", "worst_case_by_time", window=window) == [0.9, 0.45]


async def test_time_before_the_application_existed_is_not_counted(observer: Observer) -> None:
    await observer.restart_database()
    observer.clock.advance(-3)
    await observer.recorder.record_states()
    await observer.observe(10)
    assert await observer.read("up_s", "unobserved_s") == [7, 0]


async def test_time_since_the_recorder_stopped_is_unobserved(observer: Observer) -> None:
    await observer.restart_database()
    await observer.observe(60)
    observer.clock.advance(540)
    assert await observer.read("by_time", "worst_case_by_time", "unobserved_s") == [1, 0.1, 540]
    observer.clock.advance(7200)
    assert await observer.read("by_time", "worst_case_by_time") == [None, 0]
    assert await observer.read("by_time", window="24h") == [1]


async def test_running_instance_without_traffic_is_down(observer: Observer) -> None:
    await observer.restart_database()
    endpoint = Endpoint(app="shop", component="web", instance=WEB, provider_id="memory", revision=2, address="a")
    for state, seconds in (("active", 15), ("suspended", 5)):
        await observer.store.traffic.put_endpoint(endpoint.model_copy(update={"state": state}))
        await observer.observe(seconds)
    assert await observer.read("up_s", "down_s") == [15, 5]


async def test_requests_are_counted_once_across_outages_and_restarts_of_gateways(observer: Observer) -> None:
    near, far = observer.gateways.values()
    readings = [((0, 0), (7, 0)), ((500, 50), (7, 0)), ((560, 51), None), ((4, 0), (36, 0)), ((13, 1), (36, 0))]
    for near.counters, far.counters in readings:
        await observer.recorder.record_requests()
    await observer.observe(5)
    assert await observer.read("requests", "failed_requests", "by_requests") == [100, 2, 0.98]


async def test_metrics_have_every_window(observer: Observer) -> None:
    await observer.observe(5)
    await observer.restart_database()
    await observer.observe(15)
    families = text_string_to_metric_families((await observer.client.get("/metrics")).text)
    samples = [sample for family in families for sample in family.samples]
    ratios = [(s.labels, s.value) for s in samples if s.name == "iarnet_availability_ratio"]
    assert ratios == [({"app": "shop", "window": w, "by": "time"}, 0.75) for w in ("1h", "24h", "7d", "30d")]
    seconds = {s.labels["state"]: s.value for s in samples if s.name == "iarnet_availability_seconds"}
    assert seconds == {"up": 15, "down": 5, "stopped": 0, "unobserved": 0}


async def test_unknown_window_and_application_are_rejected(observer: Observer) -> None:
    assert (await observer.client.get("/api/v1/availability?window=2h")).json()["code"] == "InvalidInput"
    assert (await observer.client.get("/api/v1/apps/absent/availability")).status_code == 404
