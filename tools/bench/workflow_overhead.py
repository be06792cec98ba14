"""Benchmark: the overhead of durable execution, measured with deployments on a provider that takes no time."""

import statistics
import time
from pathlib import Path

from tests.support.node.busybox import SERVE, application, component
from tools.bench.in_process_node import InProcessNode, run_in_process_node
from tools.bench.load_generator import LoadGenerator
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult, format_latencies, p99
from tools.bench.temporal_baseline import run_baseline_worker, time_noop_activities

COMPONENTS = 100
REPETITIONS = 10
REQUESTS = 200
SIZES = (5, 50, 200)


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    async with run_in_process_node(directory) as node, run_baseline_worker(node.client):
        return [
            *await _measure_per_component(node, directory, options),
            await _measure_first_call(node, directory, options),
            *await _measure_scaling(node, directory, options),
        ]


async def _measure_per_component(node: InProcessNode, directory: Path, options: Options) -> list[BenchmarkResult]:
    """Measure the overhead per component, interleaved with the baseline so that background load affects both."""
    count = options.scaled(COMPONENTS)
    await import_test_app(node, directory, "many", count)
    await node.time_deployment("many")
    seconds, baseline, node_cpu_s, temporal_cpu_s = [], [], 0.0, 0.0
    for _ in range(repetitions := options.scaled(REPETITIONS)):
        baseline.append(await time_noop_activities(node.client, count))
        before = node.cpu_s()
        seconds.append(await node.time_deployment("many"))
        after = node.cpu_s()
        node_cpu_s, temporal_cpu_s = node_cpu_s + after[0] - before[0], temporal_cpu_s + after[1] - before[1]
    per_component_ms = statistics.median(seconds) / count * 1000
    return [
        BenchmarkResult(
            f"workflow overhead per component, {count} components, `memory` provider, median of {repetitions}",
            f"{per_component_ms:.1f} ms",
            "≤ 8 ms",
            f"sequential no-op activities: {statistics.median(baseline) / count * 1000:.1f} ms",
            met=per_component_ms <= 8,
        ),
        BenchmarkResult(
            "… CPU time per component, including its removal: node with client, and Temporal",
            " and ".join(f"{cpu_s / repetitions / count * 1000:.1f} ms" for cpu_s in (node_cpu_s, temporal_cpu_s)),
        ),
    ]


async def _measure_first_call(node: InProcessNode, directory: Path, options: Options) -> BenchmarkResult:
    await import_test_app(node, directory, "one", 1)
    await node.time_deployment("one")
    ms, baseline = [], []
    for _ in range(options.scaled(REQUESTS)):
        baseline.append(1000 * await time_noop_activities(node.client, 1))
        node.calls.times.clear()
        started_at = time.monotonic()
        await node.time_deployment("one")
        ms.append(1000 * (node.calls.times[0] - started_at))
    return BenchmarkResult(
        f"API request → first provider call, {len(ms)} times",
        format_latencies(ms),
        "p50 ≤ 25 ms, p99 ≤ 60 ms",
        f"a workflow with one activity: {format_latencies(baseline)}",
        met=statistics.median(ms) <= 25 and p99(ms) <= 60,
    )


async def _measure_scaling(node: InProcessNode, directory: Path, options: Options) -> list[BenchmarkResult]:
    """Measure the cost per component for interleaved app sizes. A deployment's fixed cost is not subtracted."""
    sizes = [options.scaled(size) for size in SIZES]
    ms: dict[int, list[float]] = {size: [] for size in sizes}
    histories: dict[int, tuple[float, float]] = {}
    for size in ms:
        await import_test_app(node, directory, f"of{size}", size)
        await node.time_deployment(f"of{size}")
    for _ in range(options.scaled(REPETITIONS)):
        for size, samples in ms.items():
            samples.append(1000 * await node.time_deployment(f"of{size}") / size)
            events, size_bytes = await node.history(f"of{size}")
            histories[size] = (events / size, size_bytes / size / 1024)
    medians = {size: statistics.median(samples) for size, samples in ms.items()}
    smallest, largest = min(medians), max(medians)
    return [
        BenchmarkResult(
            "time per component, by app size",
            ", ".join(f"{size}: {each:.1f} ms" for size, each in medians.items()),
            "flat within 1.2×",
            met=medians[largest] <= 1.2 * medians[smallest],
        ),
        BenchmarkResult(
            "workflow history per component, by app size",
            ", ".join(f"{size}: {events:.1f} events, {kib:.1f} KiB" for size, (events, kib) in histories.items()),
            "flat within 1.2×",
            met=all(histories[largest][n] <= 1.2 * histories[smallest][n] for n in (0, 1)),
        ),
    ]


async def import_test_app(node: InProcessNode, directory: Path, app: str, count: int) -> None:
    """Import an app of `count` independent components."""
    specs = [component(f"c{n}", SERVE, kind="web", ports="[8080]", publish="false") for n in range(count)]
    await node.import_app(app, application(directory / app, *specs).url)
