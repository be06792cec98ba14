"""Benchmark results and their formatting."""

import statistics
from collections.abc import Sequence
from dataclasses import dataclass


@dataclass(frozen=True)
class BenchmarkResult:
    """One row of the results table. `met` is None if there is no goal."""

    metric: str
    value: str
    goal: str = ""
    baseline: str = ""
    met: bool | None = None


def format_table(results: Sequence[BenchmarkResult]) -> str:
    """Format results as a Markdown table."""
    lines = ["| metric | result | baseline (same run) | goal | met |", "|---|---|---|---|---|"]
    for result in results:
        met = {None: "", True: "yes", False: "**no**"}[result.met]
        lines.append(f"| {result.metric} | {result.value} | {result.baseline} | {result.goal} | {met} |")
    return "\n".join(lines)


def p99(ms: Sequence[float]) -> float:
    return sorted(ms)[int(0.99 * (len(ms) - 1))]


def format_latencies(ms: Sequence[float]) -> str:
    """Format the median, 99th percentile and maximum of timings in milliseconds."""
    return f"p50 {statistics.median(ms):.1f} ms, p99 {p99(ms):.1f} ms, max {max(ms):.1f} ms"
