"""Benchmark: route and endpoint updates under load. No request may fail, and updates must take effect quickly."""

import asyncio
import time
from bisect import bisect_left
from collections.abc import AsyncIterator
from dataclasses import dataclass
from itertools import cycle
from pathlib import Path

from iarnet.models.traffic import Route, RouteBackend
from tools.bench.background_load import BackgroundLoad, wait_for_idle_machine
from tools.bench.gateway_fixture import APP, COMPONENT, GatewayFixture, run_gateway
from tools.bench.load_generator import LoadGenerator, RequestRecord, read_request_log
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult, format_latencies, p99

RATE = 10_000
UPDATES = 1000
SECONDS = 100
_REVISIONS = {1: ("127.0.0.2", "127.0.0.3"), 2: ("127.0.0.4", "127.0.0.5")}


@dataclass(frozen=True)
class TrafficUpdate:
    """An update after which the backends in `removed` get no requests and `added` does.

    Times are ns since the epoch.
    """

    kind: str
    started_at: int
    returned_at: int
    removed: tuple[str, ...] = ()
    added: str = ""


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    """Send all requests through the route being updated, so that each response shows which backend was chosen."""
    count, seconds, log = options.scaled(UPDATES), SECONDS * options.scale, directory / "exchanges"
    async with (
        run_gateway(directory) as fixture,
        generator.run_backends(*(fixture.backend_spec(a) for addresses in _REVISIONS.values() for a in addresses)),
    ):
        for revision, addresses in _REVISIONS.items():
            await fixture.admit(*addresses, revision=revision)
        await _route_to_revision(fixture, 1)
        await wait_for_idle_machine(options.idle_timeout_s)
        background = BackgroundLoad()
        load = asyncio.create_task(generator.send_requests(fixture.address, seconds=seconds, rate=RATE, log=str(log)))
        await asyncio.sleep(0.5)
        updates = [update async for update in _apply_updates(fixture, count, (seconds - 1) / count)]
        report, background_fraction = await load, background.fraction()
    effects = _propagation_times(updates, read_request_log(log, report.responses))
    all_ms = [ms for _, ms in effects]
    for kind in ("route", "suspend", "admit"):
        options.log(f"{kind}: in effect after {format_latencies([ms for k, ms in effects if k == kind])}")
    options.log(f"load: {report}")
    return [
        BenchmarkResult(
            f"{count:,} route and endpoint updates under {RATE:,} requests/s: failed requests",
            f"{report.failed} of {report.requests:,}, at {report.per_s:,.0f}/s",
            f"0 of {RATE * seconds:,.0f}",
            met=report.failed == 0,
        ),
        BenchmarkResult(
            "… time until an update takes effect",
            format_latencies(all_ms),
            "≤ 50 ms p99",
            f"background load {background_fraction:.0%}",
            p99(all_ms) <= 50,
        ),
        BenchmarkResult(
            "… time until the update call returns",
            format_latencies([(c.returned_at - c.started_at) / 1e6 for c in updates]),
        ),
    ]


async def _apply_updates(fixture: GatewayFixture, count: int, period_s: float) -> AsyncIterator[TrafficUpdate]:
    """Apply updates at a fixed interval, or back to back if they take longer."""
    kinds, revision = cycle(("route", "suspend", "admit")), 1
    due = time.monotonic()
    for number, kind in zip(range(count), kinds):  # noqa: B905
        due += period_s
        await asyncio.sleep(max(0, due - time.monotonic()))
        address = _REVISIONS[revision][number // 6 % 2]
        started_at = time.time_ns()
        if kind == "route":
            removed, revision = _REVISIONS[revision], 3 - revision
            await _route_to_revision(fixture, revision)
            yield TrafficUpdate(kind, started_at, time.time_ns(), removed=removed)
        elif kind == "suspend":
            await fixture.gateway.suspend_endpoint(address)
            yield TrafficUpdate(kind, started_at, time.time_ns(), removed=(address,))
        else:
            await fixture.admit(address, revision=revision)
            yield TrafficUpdate(kind, started_at, time.time_ns(), added=address)


async def _route_to_revision(fixture: GatewayFixture, revision: int) -> None:
    """Route all traffic to one revision, in the same way as the API."""
    route = Route(id="main", app=APP, component=COMPONENT, to=(RouteBackend(component=COMPONENT, revision=revision),))
    await fixture.store.traffic.put_route(route)
    await fixture.gateway.refresh(APP)


def _propagation_times(updates: list[TrafficUpdate], records: list[RequestRecord]) -> list[tuple[str, float]]:
    """Return each update's kind and the milliseconds until it took effect.

    A removal takes effect when the last request to a removed backend was sent, an addition with the new backend's
    first response. If that is not seen before the next update, the whole interval counts. Responses that end after
    the next update began are ignored, because it may have caused them.
    """
    sent = [record.sent for record in records]
    ends = [*(update.started_at for update in updates[1:]), updates[-1].returned_at + 100_000_000]
    latencies = []
    for update, end in zip(updates, ends, strict=True):
        during = records[bisect_left(sent, update.started_at) : bisect_left(sent, end)]
        if update.added:
            effective_at = min((e.ended for e in during if e.backend == update.added), default=end)
        else:
            effective_at = max(
                (e.sent for e in during if e.backend in update.removed and e.ended < end), default=update.started_at
            )
        latencies.append((update.kind, (effective_at - update.started_at) / 1e6))
    return latencies
