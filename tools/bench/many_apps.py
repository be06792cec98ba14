"""Benchmark: a node with many idle apps. Measures one more deployment, idle resource use, and restart time."""

import asyncio
import json
import statistics
import time
from collections.abc import Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

import psutil

from tests.support.node.busybox import SERVE, application, component, server, worker
from tests.support.node.harness import InstalledNode, NodeProcess, run_node
from tools.bench.docker_engine import engine_url
from tools.bench.gateway_fixture import cpu_s
from tools.bench.load_generator import LoadGenerator
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult
from tools.chaos.environments import memory_environment

BASELINE_APPS, MEDIUM_APPS, LARGE_APPS = 10, 100, 1000
REPETITIONS = 20
MIB = 2**20
_CONCURRENCY = 8
# The slowest periodic work of a node repeats each minute.
_SETTLE_S, _IDLE_S = 10.0, 60.0
_MEASURED_APP = "measured"


class _Usage(NamedTuple):
    """The use of a process. RSS counts a shared page in full, and PSS divides it among the processes that map it."""

    name: str
    cpu_percent: float
    rss_mib: float
    pss_mib: float

    @property
    def summary(self) -> str:
        return f"{self.cpu_percent:.1f} % of a core, {self.rss_mib:.0f} MiB RSS, {self.pss_mib:.0f} MiB PSS"


@dataclass
class DeploymentTimings:
    """Timings of repeatedly deploying and stopping one app on a node that has `others` idle apps."""

    node: NodeProcess
    others: int
    wall_ms: list[float] = field(default_factory=list)
    cpu_ms: list[float] = field(default_factory=list)

    def measure(self) -> None:
        before, started_at = self._cpu_s(), time.monotonic()
        _deploy(self.node, _MEASURED_APP)
        self.wall_ms.append(1000 * (time.monotonic() - started_at))
        _post_and_wait(self.node, f"/api/v1/apps/{_MEASURED_APP}/stop", {})
        self.cpu_ms.append(1000 * (self._cpu_s() - before))

    def _cpu_s(self) -> float:
        """Return the CPU seconds of the node and its Temporal server."""
        assert self.node.process
        server = json.loads((self.node.data / "temporal" / "temporal.json").read_text())["pid"]
        return cpu_s(psutil.Process(self.node.process.pid)) + cpu_s(psutil.Process(server))

    @property
    def summary(self) -> str:
        return f"{statistics.median(self.wall_ms):.0f} ms, {statistics.median(self.cpu_ms):.0f} ms of CPU"


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    return await asyncio.to_thread(_measure, directory, options)


def _measure(directory: Path, options: Options) -> list[BenchmarkResult]:
    """Interleave with a second node that has few apps, so that background load affects both equally."""
    baseline_apps, few, app_count = (
        options.scaled(BASELINE_APPS),
        options.scaled(MEDIUM_APPS),
        options.scaled(LARGE_APPS),
    )
    components = (
        component(name, SERVE, health="{type: tcp}", kind="web", ports="[8080]", publish="false")
        for name in ("web", "worker")
    )
    url = application(directory / "repository", *components).url
    (directory / "small").mkdir()
    (directory / "large").mkdir()
    with memory_environment(directory / "small") as small, memory_environment(directory / "large") as large:
        for environment, count in ((small, baseline_apps), (large, few)):
            _deploy_apps(environment.node, url, (_MEASURED_APP, *_names(0, count)))
            _post_and_wait(environment.node, f"/api/v1/apps/{_MEASURED_APP}/stop", {})
        idle = _measure_idle(large.node, few)
        scaling = _measure_scaling(small.node, large.node, baseline_apps, few, options)
        _deploy_apps(large.node, url, _names(few, app_count))
        scaling += _measure_scaling(small.node, large.node, baseline_apps, app_count, options)
        large.node.kill()
        started = large.node.up()
    return [
        *idle,
        *_measure_whole_node(directory / "docker"),
        *scaling,
        BenchmarkResult(
            f"node with {app_count:,} apps killed and restarted: time until its API responds",
            f"{started:.2f} s",
            "≤ 5 s",
            met=started <= 5,
        ),
    ]


def _names(first: int, end: int) -> list[str]:
    return [f"app{number}" for number in range(first, end)]


def _deploy_apps(node: NodeProcess, url: str, apps: Iterable[str]) -> None:
    def import_and_deploy(app: str) -> None:
        _post_and_wait(node, "/api/v1/apps", {"url": url, "name": app})
        _deploy(node, app)

    with ThreadPoolExecutor(_CONCURRENCY) as pool:
        list(pool.map(import_and_deploy, apps))


def _deploy(node: NodeProcess, app: str) -> None:
    _post_and_wait(node, f"/api/v1/apps/{app}/deploy", {"fetch": False})


def _post_and_wait(node: NodeProcess, path: str, body: dict[str, object]) -> None:
    progress = node.wait_for_run(node.api("POST", path, body))
    assert progress["status"] == "succeeded", progress


def _measure_scaling(
    small: NodeProcess, large: NodeProcess, baseline_apps: int, app_count: int, options: Options
) -> list[BenchmarkResult]:
    baseline, loaded = DeploymentTimings(small, baseline_apps), DeploymentTimings(large, app_count)
    for sample in (baseline, loaded):
        sample.measure()
        sample.wall_ms.clear()
        sample.cpu_ms.clear()
    for _ in range(options.scaled(REPETITIONS)):
        baseline.measure()
        loaded.measure()
    ratio = statistics.median(loaded.wall_ms) / statistics.median(baseline.wall_ms)
    events, size = _history(large)
    baseline_events, baseline_size = _history(small)
    return [
        BenchmarkResult(
            f"deploying a 2-component app next to {app_count:,} others: wall time, and CPU time including its stop"
            f" (node and Temporal), median of {len(loaded.wall_ms)}",
            f"{loaded.summary}: {ratio:.2f}×",
            "flat within 1.2×",
            f"next to {baseline_apps} apps: {baseline.summary}",
            met=ratio <= 1.2,
        ),
        BenchmarkResult(
            "… workflow history of the deployment",
            f"{events} events, {size / 1024:.1f} KiB",
            "flat within 1.2×",
            f"{baseline_events} events, {baseline_size / 1024:.1f} KiB",
            met=size <= 1.2 * baseline_size,
        ),
    ]


def _history(node: NodeProcess) -> tuple[int, int]:
    """Deploy once more and return the workflow history's length and size in bytes."""
    _deploy(node, _MEASURED_APP)
    described = node.temporal("workflow", "describe", "--workflow-id", f"change.{_MEASURED_APP}", "--output", "json")
    info = json.loads(described.out)["workflowExecutionInfo"]
    _post_and_wait(node, f"/api/v1/apps/{_MEASURED_APP}/stop", {})
    return int(info["historyLength"]), int(info["historySizeBytes"])


def _measure_idle(node: NodeProcess, apps: int) -> list[BenchmarkResult]:
    """Measure the node process alone, excluding its Temporal server."""
    assert node.process
    [usage] = _sample_idle([psutil.Process(node.process.pid)])
    return [
        BenchmarkResult(
            f"idle node with {apps} apps, excluding Temporal",
            f"{usage.cpu_percent:.1f} % of a core, {usage.rss_mib:.0f} MiB",
            "≤ 1 %, ≤ 220 MiB",
            met=usage.cpu_percent <= 1 and usage.rss_mib <= 220,
        )
    ]


def _measure_whole_node(directory: Path) -> list[BenchmarkResult]:
    """Measure `iarnet up` with one app on Docker: the supervisor, the node, Temporal, its relay, and Envoy."""
    url = application(directory / "repository", server(health="{type: tcp}"), worker("first"), worker("second")).url
    with run_node(directory / "node", engine_url(), kind=InstalledNode) as node:
        assert node.process
        _deploy_apps(node, url, [_MEASURED_APP])
        supervisor = psutil.Process(node.process.pid)
        parts = _sample_idle([supervisor, *supervisor.children(recursive=True)])
    total = _Usage("", *(sum(values) for values in zip(*(part[1:] for part in parts), strict=True)))
    return [
        BenchmarkResult(
            "idle node with one app on Docker, all its processes",
            total.summary,
            "≤ 3 %, ≤ 450 MiB RSS",
            met=total.cpu_percent <= 3 and total.rss_mib <= 450,
        ),
        *(BenchmarkResult(f"… {part.name}", part.summary, "") for part in parts),
    ]


def _sample_idle(processes: Sequence[psutil.Process]) -> list[_Usage]:
    time.sleep(_SETTLE_S)
    before, started_at = [cpu_s(each) for each in processes], time.monotonic()
    time.sleep(_IDLE_S)
    percents = [
        100 * (cpu_s(each) - used_s) / (time.monotonic() - started_at)
        for each, used_s in zip(processes, before, strict=True)
    ]
    return [
        _Usage(each.name(), percent, (memory := each.memory_full_info()).rss / MIB, memory.pss / MIB)
        for each, percent in zip(processes, percents, strict=True)
    ]
