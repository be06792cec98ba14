"""Benchmark: how much more the policy `cost` pays than the optimum, which HiGHS finds as an integer program."""

import statistics
from collections.abc import Sequence
from pathlib import Path
from random import Random
from typing import NamedTuple

from iarnet.models.provider import ProviderState
from iarnet.models.resources import GIB, Resources
from iarnet.scheduling.queue.task_queue import plan_dispatch
from tools.bench.load_generator import LoadGenerator
from tools.bench.options import Options
from tools.bench.placement_cases import build_peer, build_queue, build_snapshot
from tools.bench.report import BenchmarkResult

CASES = 200
_GOAL = 0.02
_SOLVER_GAP = 0.001
_SOLVER_TIMEOUT_S = 2.0


class Comparison(NamedTuple):
    """The fraction that a case costs above its lower bound, and how many of its tasks were left waiting."""

    gap: float
    waiting: int


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    return [measure_gap(options.scaled(CASES))]


def measure_gap(count: int) -> BenchmarkResult:
    """Compare the cases with the seeds from 0."""
    comparisons = [compare_case(seed) for seed in range(count)]
    gaps, incomplete = [each.gap for each in comparisons], sum(each.waiting > 0 for each in comparisons)
    return BenchmarkResult(
        f"cost above the optimum, {count} random cases",
        f"mean {statistics.fmean(gaps):.2%}, max {max(gaps):.2%}; {incomplete} cases leave a task waiting",
        f"mean ≤ {_GOAL:.0%}",
        "HiGHS's lower bound",
        met=statistics.fmean(gaps) <= _GOAL,
    )


def compare_case(seed: int) -> Comparison:
    """Plan a random case, and solve it for the tasks that have started."""
    sizes, providers = draw_case(Random(seed))
    queued = build_queue(sizes)
    chosen = {each.task_id: each.provider_id for each in plan_dispatch(build_snapshot(queued, providers, "cost"))}
    attributes = {state.info.id: state.info.attributes for state in providers}
    started = [(size, chosen[task.id]) for task, size in zip(queued, sizes, strict=True) if chosen[task.id]]
    cost = sum(attributes[id].quote(size) for size, id in started)
    return Comparison(cost / _solve([size for size, _ in started], providers) - 1, len(sizes) - len(started))


def draw_case(rng: Random) -> tuple[list[Resources], list[ProviderState]]:
    """Return task sizes, and providers of which they need 40 to 80 % in sum."""
    sizes = [
        Resources(cpu_millis=500 * rng.randint(1, 8), memory_bytes=GIB * rng.randint(1, 16))
        for _ in range(rng.randint(15, 50))
    ]
    count, needed, load = rng.randint(4, 12), sum(sizes, Resources()), rng.uniform(0.4, 0.8)
    cpu, memory = ([rng.uniform(0.5, 1.5) for _ in range(count)] for _ in range(2))
    totals = (
        Resources(
            cpu_millis=1000 * round(needed.cpu_millis / 1000 / load * cpu[n] / sum(cpu)),
            memory_bytes=GIB * round(needed.memory_bytes / GIB / load * memory[n] / sum(memory)),
        )
        for n in range(count)
    )
    return sizes, [build_peer(number, total, rng) for number, total in enumerate(totals)]


def _solve(sizes: Sequence[Resources], providers: Sequence[ProviderState]) -> float:
    """Return a lower bound of the cost of placing all sizes: the generalized assignment problem."""
    import highspy

    model = highspy.Highs()  # type: ignore[no-untyped-call]
    for option, value in {"output_flag": False, "mip_rel_gap": _SOLVER_GAP, "time_limit": _SOLVER_TIMEOUT_S}.items():
        model.setOptionValue(option, value)
    placed = [[model.addBinary(obj=state.info.attributes.quote(size)) for state in providers] for size in sizes]
    for row in placed:
        model.addConstr(model.qsum(row) == 1)
    for column, state in enumerate(providers):
        for kind, unit in (("cpu_millis", 1000), ("memory_bytes", GIB)):
            terms = (getattr(size, kind) / unit * row[column] for size, row in zip(sizes, placed, strict=True))
            model.addConstr(model.qsum(terms) <= getattr(state.capacity.total, kind) / unit)
    model.run()
    return float(model.getInfo().mip_dual_bound)
