"""Benchmark: a node with embedded Temporal, compared with Temporal, or Temporal and the store, on PostgreSQL."""

import statistics
import time
from contextlib import AsyncExitStack
from pathlib import Path
from typing import Any

from iarnet.config.settings import load_settings
from tests.support.node.topology import Topology, run_topology
from tools.bench.in_process_node import InProcessNode, run_in_process_node
from tools.bench.load_generator import LoadGenerator
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult
from tools.bench.workflow_overhead import COMPONENTS, import_test_app

REPETITIONS = 10
REQUESTS = 50
_BASELINE = "embedded"

TimingsBySetup = dict[str, list[float]]
"""Timings in milliseconds, by server setup."""


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    """Interleave the setups in one process, so that background load affects all of them equally."""
    count = options.scaled(COMPONENTS)
    with run_topology(directory, "none") as shared:
        async with AsyncExitStack() as stack:
            nodes: dict[str, InProcessNode] = {}
            for name, overrides in _server_setups(shared).items():
                nodes[name] = await stack.enter_async_context(
                    run_in_process_node(directory / name.replace(" ", "-"), **overrides)
                )
                await import_test_app(nodes[name], directory / f"of {name}", "many", count)
                await import_test_app(nodes[name], directory / f"of {name}", "one", 1)
            per_app, _ = await _time_interleaved(nodes, "many", options.scaled(REPETITIONS))
            _, first = await _time_interleaved(nodes, "one", options.scaled(REQUESTS))
    return [
        *_compare(
            f"workflow overhead per component, {count} components, median of {options.scaled(REPETITIONS)}",
            per_app,
            count,
        ),
        *_compare(f"request → first provider call, p50 of {options.scaled(REQUESTS)}", first, 1),
    ]


def _server_setups(shared: Topology) -> dict[str, dict[str, Any]]:
    """Return each setup's node settings. PostgreSQL runs without `fsync`, as the embedded databases do."""
    setups: dict[str, dict[str, Any]] = {_BASELINE: {}}
    for database, name in (("half", "Temporal on PostgreSQL"), ("whole", "Temporal and store on PostgreSQL")):
        environment = shared.isolated_settings(database)
        temporal = load_settings(None, environment, {}).settings.temporal
        temporal = temporal.model_copy(update={"port": 0})
        setups[name] = {"temporal": temporal}
        if database == "whole":
            setups[name]["database_url"] = environment["IARNET_DATABASE_URL"]
    return setups


async def _time_interleaved(
    nodes: dict[str, InProcessNode], app: str, repetitions: int
) -> tuple[TimingsBySetup, TimingsBySetup]:
    """Return the milliseconds until all is healthy, and until the first provider call, after one warm-up round."""
    total: TimingsBySetup = {name: [] for name in nodes}
    first: TimingsBySetup = {name: [] for name in nodes}
    for _ in range(repetitions + 1):
        for name, node in nodes.items():
            node.calls.times.clear()
            started_at = time.monotonic()
            seconds = await node.time_deployment(app)
            total[name].append(1000 * seconds)
            first[name].append(1000 * (node.calls.times[0] - started_at))
    for ms in (*total.values(), *first.values()):
        ms.pop(0)
    return total, first


def _compare(metric: str, timings: TimingsBySetup, divisor: int) -> list[BenchmarkResult]:
    medians = {name: statistics.median(ms) / divisor for name, ms in timings.items()}
    return [
        BenchmarkResult(
            f"{metric}: {name}",
            f"{ms:.1f} ms, {ms / medians[_BASELINE]:.2f}×",
            "≤ 1.5×",
            f"{_BASELINE}: {medians[_BASELINE]:.1f} ms",
            met=ms <= 1.5 * medians[_BASELINE],
        )
        for name, ms in medians.items()
        if name != _BASELINE
    ]
