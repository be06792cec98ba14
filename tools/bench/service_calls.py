"""Benchmark: direct calls to a registered service, compared with a statically configured Envoy."""

import statistics
from collections.abc import Sequence
from pathlib import Path
from urllib.parse import urlsplit

from iarnet.config.services import ServiceGatewaySettings
from iarnet.config.settings import Settings
from iarnet.models.service_registry import ServiceId, ServiceSpec
from iarnet.runtime.controllers import ControllerRunner
from iarnet.traffic.service_registry.targets import KEY_HEADER
from tools.bench.background_load import BackgroundLoad, wait_for_idle_machine
from tools.bench.gateway_fixture import clock, free_port, open_store_with_app, run_static_envoy
from tools.bench.load_generator import LoadGenerator, LoadReport
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult
from workers.adapters.services import open_service_registry

RATE = 10_000
_GOAL_MS = 100
_MIN_RATE_FRACTION = 0.99
_OTHER_SERVICES = 50


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    backends = [f"127.0.0.{number}:{free_port()}" for number in (2, 3)]
    settings = Settings(data_dir=directory, service_gateway=ServiceGatewaySettings(listen_addr="127.0.0.1:0"))
    spec = ServiceSpec(endpoints=tuple(f"http://{each}" for each in backends), health_check="/health")
    # Envoy tries routes in order, and the measured service's name comes last.
    services = [ServiceId("default", f"api-{number:02}") for number in range(options.scaled(_OTHER_SERVICES) + 1)]
    async with (
        generator.run_backends(*(f"{each}={each}" for each in backends)),
        open_store_with_app(directory) as store,
        open_service_registry(settings, store, ControllerRunner(store), clock) as registry,
        run_static_envoy(directory, *backends) as (static, _),
    ):
        try:
            for service in services:
                await registry.register(service, spec, allows_private=True)
                access = await registry.expose(service, rotate=False)
            url = urlsplit(access.url)
            targets = {url.netloc: (url.path, f"{KEY_HEADER}: {access.key}"), static: ("/", "")}
            return [await _measure(generator, targets, rate, options) for rate in (0, RATE)]
        finally:
            for entry in await registry.list_services(None):
                await registry.deregister(ServiceId(entry.project, entry.name))


async def _measure(
    generator: LoadGenerator, targets: dict[str, tuple[str, str]], rate: int, options: Options
) -> BenchmarkResult:
    """Alternate between the service gateway and the baseline, each with its path and header."""
    reports: dict[str, list[LoadReport]] = {address: [] for address in targets}
    background = []
    for _ in range(options.rounds):
        await wait_for_idle_machine(options.idle_timeout_s)
        others = BackgroundLoad()
        for address, (path, header) in targets.items():
            report = await generator.send_requests(
                address, seconds=options.round_s, rate=rate, path=path, header=header
            )
            reports[address].append(report)
        background.append(others.fraction())
    managed, static = reports.values()
    per_s, p99, failed = _summarize(managed)
    return BenchmarkResult(
        f"direct calls at {rate:,}/s" if rate else "direct calls, as many as 64 connections carry",
        _describe(managed),
        f"≥ {RATE:,}/s at p99 < {_GOAL_MS} ms",
        f"{_describe(static)}; background load {statistics.median(background):.0%}",
        per_s >= (_MIN_RATE_FRACTION if rate else 1) * RATE and p99 < _GOAL_MS and not failed,
    )


def _summarize(reports: Sequence[LoadReport]) -> tuple[float, float, int]:
    """Return the median rate, the median p99 in milliseconds, and the number of failed requests."""
    per_s, p99 = (statistics.median(each) for each in zip(*((r.per_s, r.ms["p99"]) for r in reports), strict=True))
    return per_s, p99, sum(report.failed for report in reports)


def _describe(reports: Sequence[LoadReport]) -> str:
    return "{:,.0f}/s, p99 {:.1f} ms, {} failed".format(*_summarize(reports))
