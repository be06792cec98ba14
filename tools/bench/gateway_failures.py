"""Benchmark: the effect on traffic of killing an instance, Envoy or the node with SIGKILL under load."""

import asyncio
import statistics
import sys
import time
from asyncio.subprocess import PIPE, Process
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import httpx

from iarnet.models.provider import LOCAL_PROVIDER_ID
from iarnet.models.traffic import Endpoint
from iarnet.traffic.gateway.envoy.process import local
from iarnet.traffic.gateway.envoy.process.paths import EnvoyPaths, prepare_envoy_paths
from tools.bench.gateway_fixture import (
    APP,
    COMPONENT,
    GatewayFixture,
    find_envoy_process,
    free_port,
    make_service,
    open_store_with_app,
    run_gateway,
    wait_for_http,
)
from tools.bench.load_generator import LoadGenerator, RequestRecord, read_request_log, stop_process
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult

RATE = 2000
RESPONSE_DELAY_MS = 5
_ADDRESSES = ("127.0.0.2", "127.0.0.3")
_POLL_INTERVAL_S = 0.005


@dataclass(frozen=True)
class KillResult:
    """The effect of killing an instance. Times count from its exit; `late` counts failed requests sent after that."""

    failed: int
    late: int
    out_ms: float
    tried_ms: float


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    results = []
    for scenario in (instance_killed, envoy_killed, node_killed):
        (directory / scenario.__name__).mkdir()
        results += await scenario(generator, directory / scenario.__name__, options)
    return results


async def instance_killed(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    """Kill one of two instances: first with only Envoy reacting, then with the node suspending it immediately."""
    async with run_gateway(directory) as fixture:
        envoy_only = [
            await _kill_instance(generator, directory, fixture, notify_gateway=False) for _ in range(options.rounds)
        ]
        notified = [
            await _kill_instance(generator, directory, fixture, notify_gateway=True) for _ in range(options.rounds)
        ]
    results = []
    for variant, kills in (("Envoy only", envoy_only), ("node notified immediately", notified)):
        out = [kill.out_ms for kill in kills]
        late = sum(kill.late for kill in kills)
        options.log(f"{variant}: {kills}")
        results.append(
            BenchmarkResult(
                f"instance killed under {RATE:,} requests/s of {RESPONSE_DELAY_MS} ms ({variant}): ejected after",
                f"{statistics.median(out):.0f} ms, max {max(out):.0f} ms; last tried after"
                f" {max(kill.tried_ms for kill in kills):.0f} ms;"
                f" failed: {[kill.failed for kill in kills]} in flight, {late} later",
                "≤ 200 ms; only in-flight requests fail",
                met=max(out) <= 200 and not late,
            )
        )
    return results


async def _kill_instance(
    generator: LoadGenerator, directory: Path, fixture: GatewayFixture, *, notify_gateway: bool
) -> KillResult:
    log = directory / "exchanges"
    async with AsyncExitStack() as stack:
        victim, *_ = [
            await stack.enter_async_context(
                generator.run_backends(fixture.backend_spec(a), after_ms=RESPONSE_DELAY_MS)
            )
            for a in _ADDRESSES
        ]
        await fixture.admit(*_ADDRESSES)
        admin = httpx.AsyncHTTPTransport(uds=str(fixture.paths.admin))
        http = await stack.enter_async_context(httpx.AsyncClient(transport=admin))
        await _host_status(http, _ADDRESSES[0])
        load = asyncio.create_task(generator.send_requests(fixture.address, seconds=4, rate=RATE, log=str(log)))
        await asyncio.sleep(1.5)
        victim.kill()
        await victim.wait()
        died = time.time_ns()
        watcher = asyncio.create_task(_watch_ejection(http, _ADDRESSES[0], died))
        if notify_gateway:
            await fixture.gateway.suspend_endpoint(_ADDRESSES[0])
        report = await load
        out_ms, tried_ms = await watcher
    failed = [e for e in read_request_log(log, report.responses) if not e.backend]
    return KillResult(len(failed), sum(e.sent > died for e in failed), out_ms, tried_ms)


async def _watch_ejection(http: httpx.AsyncClient, address: str, died: int) -> tuple[float, float]:
    """Return the milliseconds until Envoy marks the host unhealthy, and until it stops connecting for 300 ms."""
    out_ms, tried_ms, tries = 0.0, 0.0, -1
    now = 0.0
    while now < 1000:
        host = await _host_status(http, address)
        now = (time.time_ns() - died) / 1e6
        health = dict(host["health_status"])
        counters = {stat["name"]: int(stat.get("value", 0)) for stat in host["stats"]}
        if not out_ms and (health.pop("eds_health_status") != "HEALTHY" or any(health.values())):
            out_ms = now
        if counters["cx_total"] != tries and now - tried_ms < 300:
            tries, tried_ms = counters["cx_total"], now
        await asyncio.sleep(_POLL_INTERVAL_S)
    return out_ms or now, tried_ms


async def _host_status(http: httpx.AsyncClient, address: str) -> dict[str, Any]:
    response = await http.get("http://envoy/clusters", params={"format": "json", "filter": f"^{APP}/"})
    hosts = (host for cluster in response.json()["cluster_statuses"] for host in cluster["host_statuses"])
    return next(host for host in hosts if host.get("hostname") == address)


async def envoy_killed(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    async with _stored_app(generator, directory) as (address, paths), _run_node(directory):
        await wait_for_http(f"http://{address}/")
        outages = [await _kill_envoy(generator, directory, address, paths) for _ in range(options.rounds)]
    options.log(f"downtime: {[f'{downtime:.0f} ms, {failed} failed' for downtime, failed in outages]}")
    downtime = [each for each, _ in outages]
    return [
        BenchmarkResult(
            f"Envoy killed under {RATE:,} requests/s: downtime",
            f"{statistics.median(downtime):.0f} ms, max {max(downtime):.0f} ms;"
            f" {statistics.median(failed for _, failed in outages):.0f} requests failed; instances unaffected",
            "≤ 1 s; instances unaffected",
            met=max(downtime) <= 1000,
        )
    ]


async def _kill_envoy(
    generator: LoadGenerator, directory: Path, address: str, paths: EnvoyPaths
) -> tuple[float, int]:
    """Return the milliseconds from killing Envoy to the next successful response, and the number of failures."""
    log = directory / "exchanges"
    load = asyncio.create_task(generator.send_requests(address, seconds=5, rate=RATE, log=str(log)))
    await asyncio.sleep(1.5)
    find_envoy_process(paths).kill()
    killed = time.time_ns()
    report = await load
    records = read_request_log(log, report.responses)
    return (_recovery_time(records, killed) - killed) / 1e6, report.failed


def _recovery_time(records: list[RequestRecord], killed: int) -> int:
    """Return when the restarted Envoy first responded, ignoring responses that were in flight during the kill."""
    refused = min(e.ended for e in records if not e.backend and e.sent > killed)
    return min((e.ended for e in records if e.backend and e.sent > refused), default=records[-1].ended)


async def node_killed(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    async with _stored_app(generator, directory) as (address, paths):
        seconds = max(6.0, 20 * options.scale)
        async with _run_node(directory) as node:
            await wait_for_http(f"http://{address}/")
            original_envoy = find_envoy_process(paths)
            load = asyncio.create_task(generator.send_requests(address, seconds=seconds, rate=RATE))
            await asyncio.sleep(seconds / 3)
            node.kill()
            await node.wait()
        await asyncio.sleep(seconds / 3)
        async with _run_node(directory):
            report = await load
            adopted = find_envoy_process(paths) == original_envoy
    return [
        BenchmarkResult(
            f"node killed and restarted under {RATE:,} requests/s",
            f"{report.failed} of {report.requests:,} failed; its Envoy was {'adopted' if adopted else 'replaced'}",
            "no failed requests",
            met=adopted and not report.failed,
        )
    ]


@asynccontextmanager
async def _stored_app(generator: LoadGenerator, directory: Path) -> AsyncIterator[tuple[str, EnvoyPaths]]:
    """Run two instances and store their service and endpoints. Yield the published address and Envoy's paths."""
    port, host_port = free_port(), free_port()
    paths = prepare_envoy_paths(directory / "gateway")
    async with generator.run_backends(
        *(f"{a}={a}:{port}" for a in _ADDRESSES), after_ms=RESPONSE_DELAY_MS
    ) as instances:
        async with open_store_with_app(directory) as store:
            await store.traffic.set_services(APP, LOCAL_PROVIDER_ID, [make_service(port, host_port)])
            for address in _ADDRESSES:
                await store.traffic.put_endpoint(_endpoint(address))
        try:
            yield f"127.0.0.1:{host_port}", paths
        finally:
            await local.stop_envoy(paths)
        assert instances.returncode is None


@asynccontextmanager
async def _run_node(directory: Path) -> AsyncIterator[Process]:
    """Run the gateway part of a node in a subprocess, and yield once it is up."""
    argv = [sys.executable, "-m", "tools.bench.gateway_node", str(directory)]
    running = await asyncio.create_subprocess_exec(*argv, stdout=PIPE, start_new_session=True)
    try:
        assert running.stdout
        if not await running.stdout.readline():
            raise SystemExit("The node did not start; see its output above.")
        yield running
    finally:
        await stop_process(running)


def _endpoint(address: str) -> Endpoint:
    return Endpoint(
        app=APP, component=COMPONENT, instance=address, provider_id=LOCAL_PROVIDER_ID, revision=1, address=address
    )
