"""The results and the plot of the soak benchmark. `python -m tools.bench.soak_report` rewrites them from samples."""

import json
import re
import statistics
from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import combinations
from pathlib import Path
from typing import Any

from iarnet.models.resources import MIB
from tools.bench.report import BenchmarkResult, format_table

Samples = Sequence[dict[str, Any]]
Series = Sequence[tuple[float, float]]
"""Pairs of seconds since the start and a value."""

_ROOT = Path(__file__).parents[2]
OUTPUT_DIRECTORY = _ROOT / "build/soak"
SAMPLES_FILE = OUTPUT_DIRECTORY / "samples.jsonl"
_REPORT = _ROOT / "docs/reports/soak.md"

_GOAL = 0.02
_PROCESSES = {"node": "node", "temporal": "Temporal", "envoy": "Envoy"}
_FILES = {"store": "the store", "history": "Temporal's database", "other": "other files"}
_COUNTS = {"rows/": "Rows in the store", "workflows/open": "Open workflows", "engine/": "Docker objects"}
# Each panel shows the sum of the measurements with a prefix, divided by a unit.
_PANELS = (
    *((f"Memory of {name} (MiB)", f"memory/{key}", MIB) for key, name in _PROCESSES.items()),
    *((f"Open files of {name}", f"files/{key}", 1) for key, name in _PROCESSES.items()),
    *((f"Threads of {name}", f"threads/{key}", 1) for key, name in _PROCESSES.items()),
    *((f"Size of {name} (MiB)", f"bytes/{key}", MIB) for key, name in _FILES.items()),
    *((name, prefix, 1) for prefix, name in _COUNTS.items()),
)
_COLORS = ("#0072b2", "#d55e00", "#aaaaaa")
_COLUMNS, _WIDTH, _HEIGHT = 3, 240, 80


def write_report(*, is_full_run: bool) -> list[BenchmarkResult]:
    """Plot the samples and return the results. A full run also replaces both in the documentation."""
    samples = [json.loads(line) for line in SAMPLES_FILE.read_text().splitlines()]
    results = [_count_failures(samples), *_measure_memory(samples), *_measure_storage(samples)]
    ((_REPORT.parent if is_full_run else OUTPUT_DIRECTORY) / "soak.svg").write_text(_plot(samples))
    if is_full_run:
        load = statistics.median(sample["load_average"] for sample in samples)
        summary = (
            f"{len(samples)} cycles in {samples[-1]['time_s'] / 60:.0f} minutes, at a load average of {load:.1f}."
        )
        section = f"## Results\n\n{summary}\n\n{format_table(results)}\n\n"
        _REPORT.write_text(re.sub(r"(?s)## Results\n.*?(?=!\[)", lambda _: section, _REPORT.read_text()))
    return results


def fit_second_half(series: Series) -> tuple[float, float]:
    """Return the values at the middle and at the end of the run, on a line through its second half.

    The line has the median slope of all pairs of points (Theil-Sen), so single peaks do not move it. A series with
    fewer than two points there yields its last value twice.
    """
    end_s = series[-1][0]
    if len(half := [(time_s, value) for time_s, value in series if time_s >= end_s / 2]) < 2:
        return series[-1][1], series[-1][1]
    slope = statistics.median((v2 - v1) / (t2 - t1) for (t1, v1), (t2, v2) in combinations(half, 2))
    intercept = statistics.median(value - slope * time_s for time_s, value in half)
    return intercept + slope * end_s / 2, intercept + slope * end_s


def _count_failures(samples: Samples) -> BenchmarkResult:
    outcomes = [outcome for sample in samples for outcome in sample["outcomes"]]
    failed = Counter(outcome["operation"] for outcome in outcomes if outcome["error"])
    details = "".join(f"; {name}: {count}" for name, count in failed.items())
    value = f"{failed.total()} of {len(outcomes)}{details}"
    return BenchmarkResult("failed operations and recoveries", value, "0", met=not failed)


def _measure_memory(samples: Samples) -> Iterator[BenchmarkResult]:
    for key, name in _PROCESSES.items():
        fits = _fit_steady_nodes(samples, f"memory/{key}")
        value = "; ".join(f"{end / middle - 1:+.1%} to {end / MIB:.0f} MiB" for middle, end in fits)
        met = all(end / middle - 1 <= _GOAL for middle, end in fits)
        yield BenchmarkResult(f"memory of {name}, second half", value.replace("%", " %"), "≤ 2 %", met=met)


def _measure_storage(samples: Samples) -> Iterator[BenchmarkResult]:
    half_h = samples[-1]["time_s"] / 2 / 3600
    for key, name in _FILES.items():
        rates = [(end - middle) / half_h for middle, end in _fit_steady_nodes(samples, f"bytes/{key}")]
        yield BenchmarkResult(f"size of {name}, second half", "; ".join(f"{rate / MIB:+.1f} MiB/h" for rate in rates))


def _fit_steady_nodes(samples: Samples, prefix: str) -> list[tuple[float, float]]:
    """Leave out the last node, whose processes are killed."""
    return [fit_second_half(_select(samples, node, prefix)) for node in list(samples[0]["nodes"])[:-1]]


def _select(samples: Samples, node: str, prefix: str) -> Series:
    found = (
        (each["time_s"], [v for k, v in each["nodes"][node].items() if k.startswith(prefix)]) for each in samples
    )
    return [(time_s, sum(values)) for time_s, values in found if values]


def _plot(samples: Samples) -> str:
    nodes = list(samples[0]["nodes"])
    width, height = _COLUMNS * (_WIDTH + 60), len(_PANELS) // _COLUMNS * (_HEIGHT + 50) + 30
    labels = zip((*nodes[:-1], f"{nodes[-1]}, whose processes are killed"), _COLORS, strict=True)
    legend = "".join(f'<tspan dx="20" fill="{color}">■</tspan> {label}' for label, color in labels)
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" font-family="sans-serif"'
        f' font-size="11"><rect width="{width}" height="{height}" fill="white"/><text x="25" y="18">{legend}</text>'
    ]
    for index, (title, prefix, unit) in enumerate(_PANELS):
        row, column = divmod(index, _COLUMNS)
        lines = [[(time_s, value / unit) for time_s, value in _select(samples, node, prefix)] for node in nodes]
        position = f"{45 + column * (_WIDTH + 60)} {50 + row * (_HEIGHT + 50)}"
        parts.append(f'<g transform="translate({position})">{_plot_panel(title, lines, samples[-1]["time_s"])}</g>')
    return "\n".join([*parts, "</svg>\n"])


def _plot_panel(title: str, lines: Sequence[Series], end_s: float) -> str:
    top = max((value for line in lines for _, value in line), default=0) or 1
    parts = [
        f'<text y="-8" font-weight="bold">{title}</text>',
        f'<path d="M0 0V{_HEIGHT}H{_WIDTH}" fill="none" stroke="#555"/>',
        f'<g text-anchor="end"><text x="-4" y="5">{round(top, int(top < 10)):g}</text>',
        f'<text x="-4" y="{_HEIGHT}">0</text>',
        f'<text x="{_WIDTH}" y="{_HEIGHT + 13}">{end_s / 60:.0f} min</text></g>',
    ]
    for line, color in reversed(list(zip(lines, _COLORS, strict=True))):
        points = " ".join(f"{_WIDTH * t / end_s:.0f},{_HEIGHT * (1 - value / top):.1f}" for t, value in line)
        parts.append(f'<polyline points="{points}" fill="none" stroke="{color}"/>')
    return "".join(parts)


if __name__ == "__main__":
    print(format_table(write_report(is_full_run=True)))
