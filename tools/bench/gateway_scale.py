"""Benchmark: a gateway with many apps. Measures the initial push, a single update, and Envoy's memory."""

import asyncio
import os
import time
from collections.abc import Callable
from pathlib import Path

import psutil

from iarnet.models.provider import LOCAL_PROVIDER_ID
from iarnet.models.traffic import Endpoint, Route, RouteBackend
from iarnet.traffic.gateway.envoy.config.resources import XdsResources, build_xds_resources
from iarnet.traffic.gateway.envoy.process import local
from iarnet.traffic.gateway.envoy.process.paths import prepare_envoy_paths
from iarnet.traffic.gateway.envoy.xds.server import AdsServer
from tools.bench.background_load import BackgroundLoad, wait_for_idle_machine
from tools.bench.gateway_fixture import make_service
from tools.bench.load_generator import LoadGenerator
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult, format_latencies

APPS = 1000
MIB = 2**20
_CHANGES = 100
_APPLY_TIMEOUT_S = 120.0
_PORT = 8080

ResourceFactory = Callable[[int, int, Path], XdsResources]
"""Builds an app's resources from its number, its revision and the access log path."""


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    shapes = (("3 routes on 1 service", _with_routes), ("3 services", _with_services))
    return [result for shape in shapes for result in await _measure(directory, options, *shape)]


async def _measure(directory: Path, options: Options, label: str, make: ResourceFactory) -> list[BenchmarkResult]:
    count = options.scaled(APPS)
    paths = prepare_envoy_paths(directory / label.replace(" ", "-"))
    ads = AdsServer()
    await ads.start(paths.ads)
    try:
        envoy = psutil.Process((await local.start_envoy(paths, concurrency=os.cpu_count() or 1)).pid)
        await _put(ads, "nothing", {})
        empty = envoy.memory_info().rss
        started_at = time.perf_counter()
        app_resources = [make(number, 1, paths.access_log) for number in range(count)]
        built = time.perf_counter() - started_at
        await wait_for_idle_machine(options.idle_timeout_s)
        started_at, background = time.perf_counter(), BackgroundLoad()
        await asyncio.gather(*(_put(ads, _app(number), item) for number, item in enumerate(app_resources)))
        pushed, background_fraction = time.perf_counter() - started_at, background.fraction()
        full, anonymous = envoy.memory_info().rss, _anonymous_rss(envoy)
        changed = [(n, make(n, 2, paths.access_log)) for n in range(0, count, max(1, count // _CHANGES))]
        changes = [await _time_update(ads, *item) for item in changed]
    finally:
        await ads.stop()
        await local.stop_envoy(paths)
    return [
        BenchmarkResult(
            f"{count:,} apps × {label}: push to an empty Envoy",
            f"{pushed:.2f} s, plus {built:.2f} s to build the resources",
            "≤ 1 s",
            f"background load {background_fraction:.0%}",
            pushed <= 1,
        ),
        BenchmarkResult(
            "… Envoy's resident memory",
            f"{_format_size(full)}, empty {_format_size(empty)}; excluding the binary {_format_size(anonymous)}",
            "≤ 150 MB",
            met=full <= 150e6,
        ),
        BenchmarkResult("… a single update", format_latencies(changes)),
    ]


def _format_size(count: int) -> str:
    return f"{count / 1e6:.0f} MB ({count / MIB:.0f} MiB)"


def _anonymous_rss(envoy: psutil.Process) -> int:
    """Return Envoy's anonymous resident memory in bytes, which excludes the pages of its binary."""
    status = Path(f"/proc/{envoy.pid}/status").read_text()
    return int(next(line for line in status.splitlines() if line.startswith("RssAnon")).split()[1]) * 1024


async def _time_update(ads: AdsServer, number: int, new: XdsResources) -> float:
    """Return the milliseconds until Envoy acknowledges an update."""
    started_at = time.perf_counter()
    await _put(ads, _app(number), new)
    return (time.perf_counter() - started_at) * 1000


async def _put(ads: AdsServer, app: str, resources: XdsResources) -> None:
    ads.put(app, resources)
    await ads.wait_until_applied(app, _APPLY_TIMEOUT_S)


def _with_routes(number: int, revision: int, log: Path) -> XdsResources:
    """Build an app with three routes. Each app has its own address, as it would on its own network."""
    app, address = _app(number), _address(number)
    served = [make_service(_PORT, app=app, address=address, component="api")]
    routes = [
        Route(id=f"{app}-{n}", app=app, component="api", path=f"/{n}", to=(RouteBackend(component="api"),))
        for n in range(3)
    ]
    return build_xds_resources(
        served, _endpoints(app, "api", revision), routes, publish_address="127.0.0.1", access_log=log
    )


def _with_services(number: int, revision: int, log: Path) -> XdsResources:
    app, address = _app(number), _address(number)
    names = ("api", "web", "admin")
    served = [make_service(_PORT + n, app=app, address=address, component=c) for n, c in enumerate(names)]
    endpoints = [e for component in names for e in _endpoints(app, component, revision)]
    return build_xds_resources(served, endpoints, (), publish_address="127.0.0.1", access_log=log)


def _endpoints(app: str, component: str, revision: int) -> list[Endpoint]:
    return [
        Endpoint(
            app=app,
            component=component,
            instance=f"iarnet-{app}-{component}-r{revision}-{replica}",
            provider_id=LOCAL_PROVIDER_ID,
            revision=revision,
            address=f"127.2.{revision}.{replica + 1}",
        )
        for replica in range(2)
    ]


def _app(number: int) -> str:
    return f"app{number}"


def _address(number: int) -> str:
    return f"127.1.{number // 250}.{number % 250 + 1}"
