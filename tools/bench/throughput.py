"""Benchmark: throughput and latency of the managed gateway, compared with a statically configured Envoy."""

import statistics
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import psutil

from tools.bench.background_load import BackgroundLoad, wait_for_idle_machine
from tools.bench.gateway_fixture import cpu_s, run_gateway, run_static_envoy
from tools.bench.load_generator import LoadGenerator, LoadReport
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult

RATE = 20_000
_FALLBACK_RATES = (17_500, 15_000, 12_500, 10_000, 7_500, 5_000)
_BACKENDS = ("127.0.0.2", "127.0.0.3")
_GOAL_MS = 10
_MIN_RATE_FRACTION = 0.99


@dataclass(frozen=True)
class Target:
    name: str
    address: str
    envoy: psutil.Process


@dataclass(frozen=True)
class LoadRun:
    """One load run. `cpu_us` is Envoy's CPU time per request; `background` is the fraction of CPU used by others."""

    report: LoadReport
    cpu_us: float
    background: float


@dataclass(frozen=True)
class Round:
    """One load run against each target, back to back."""

    static: LoadRun
    managed: LoadRun

    @property
    def background(self) -> float:
        return max(self.static.background, self.managed.background)


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    async with (
        run_gateway(directory) as fixture,
        generator.run_backends(*(fixture.backend_spec(a) for a in _BACKENDS)),
    ):
        await fixture.admit(*_BACKENDS)
        async with run_static_envoy(directory, *(f"{a}:{fixture.port}" for a in _BACKENDS)) as (address, envoy):
            static, managed = Target("static", address, envoy), Target("managed", fixture.address, fixture.envoy)
            run_load = partial(_run_load, generator, options)
            for target in (static, managed):
                await run_load(target, 0)  # warm-up
            measure = partial(_run_rounds, run_load, static, managed, options)
            rate = await _sustainable_rate(run_load, static)
            maximum, fixed = _throughput_results(await measure(0)), _latency_result(RATE, await measure(RATE))
            return [*maximum, fixed, *([_latency_result(rate, await measure(rate))] if rate else [])]


async def _run_rounds(
    run_load: Callable[[Target, float], Awaitable[LoadRun]],
    static: Target,
    managed: Target,
    options: Options,
    rate: float,
) -> list[Round]:
    """Run the rounds, alternating which target goes first, and return the half with the least background load."""
    rounds = []
    for number in range(options.rounds):
        await wait_for_idle_machine(options.idle_timeout_s)
        if number % 2:
            first = await run_load(static, rate)
            rounds.append(Round(first, await run_load(managed, rate)))
        else:
            first = await run_load(managed, rate)
            rounds.append(Round(await run_load(static, rate), first))
        options.log(f"static {rounds[-1].static.report} | managed {rounds[-1].managed.report}")
    return sorted(rounds, key=lambda r: r.background)[: (len(rounds) + 1) // 2]


async def _run_load(generator: LoadGenerator, options: Options, target: Target, rate: float) -> LoadRun:
    before, background = cpu_s(target.envoy), BackgroundLoad()
    report = await generator.send_requests(target.address, seconds=options.round_s, rate=rate)
    return LoadRun(report, (cpu_s(target.envoy) - before) / report.requests * 1e6, background.fraction())


async def _sustainable_rate(run_load: Callable[[Target, float], Awaitable[LoadRun]], static: Target) -> int:
    """Return the highest rate at which the baseline meets the goal, or 0 if it does at `RATE`.

    Above that rate the benchmark measures the machine rather than the gateway.
    """
    for rate in (RATE, *_FALLBACK_RATES):
        await wait_for_idle_machine(10)
        report = (await run_load(static, rate)).report
        if report.per_s >= _MIN_RATE_FRACTION * rate and report.ms["p99"] <= _GOAL_MS:
            return rate if rate < RATE else 0
    return _FALLBACK_RATES[-1]


def _throughput_results(rounds: Sequence[Round]) -> list[BenchmarkResult]:
    ratio = statistics.median(r.managed.report.per_s / r.static.report.per_s for r in rounds)
    cpu = statistics.median(r.managed.cpu_us / r.static.cpu_us for r in rounds)
    failed = sum(r.managed.report.failed for r in rounds)
    background = statistics.median(r.background for r in rounds)
    return [
        BenchmarkResult(
            "maximum requests per second, 64 connections",
            f"{statistics.median(r.managed.report.per_s for r in rounds):,.0f}/s: {ratio:.3f}×, {failed} failed",
            "≥ 0.97×",
            f"{statistics.median(r.static.report.per_s for r in rounds):,.0f}/s; background load {background:.0%}",
            ratio >= 0.97 and not failed,
        ),
        BenchmarkResult(
            "… Envoy CPU time per request",
            f"{statistics.median(r.managed.cpu_us for r in rounds):.1f} µs: {cpu:.3f}×",
            baseline=f"{statistics.median(r.static.cpu_us for r in rounds):.1f} µs",
        ),
    ]


def _latency_result(rate: float, rounds: Sequence[Round]) -> BenchmarkResult:
    p99 = statistics.median(r.managed.report.ms["p99"] for r in rounds)
    failed = sum(r.managed.report.failed for r in rounds)
    return BenchmarkResult(
        f"p99 at {rate:,}/s",
        f"{p99:.1f} ms at {statistics.median(r.managed.report.per_s for r in rounds):,.0f}/s, {failed} failed",
        f"≤ {_GOAL_MS} ms",
        f"{statistics.median(r.static.report.ms['p99'] for r in rounds):.1f} ms"
        f" at {statistics.median(r.static.report.per_s for r in rounds):,.0f}/s;"
        f" background load {statistics.median(r.background for r in rounds):.0%}",
        p99 <= _GOAL_MS and not failed,
    )
