"""Benchmark: placements per CPU second among 1,000 providers, through the dispatcher's planning step."""

import time
from pathlib import Path
from random import Random

from iarnet.models.resources import GIB, Resources
from iarnet.models.scheduler import POLICY_NAMES
from iarnet.models.task_queue import QueueSnapshot
from iarnet.scheduling.queue.task_queue import plan_dispatch
from tools.bench.load_generator import LoadGenerator
from tools.bench.options import Options
from tools.bench.placement_cases import build_peer, build_queue, build_snapshot
from tools.bench.report import BenchmarkResult

PROVIDERS = 1000
QUEUE_LENGTHS = (10_000, 1000)
_GOAL_PER_S = 10_000
_SIZES = (
    *(Resources(cpu_millis=cpu, memory_bytes=gib * GIB) for cpu in (500, 1000, 2000) for gib in (1, 2, 4)),
    Resources(cpu_millis=1000, memory_bytes=4 * GIB, gpu_millis=500),
)


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    return [measure_rates(options.scaled(length), min(3, options.rounds)) for length in QUEUE_LENGTHS]


def measure_rates(length: int, rounds: int) -> BenchmarkResult:
    """Plan one queue by each policy."""
    rng = Random(0)
    providers = [build_peer(number, _draw_machine(number, rng), rng) for number in range(PROVIDERS)]
    queued = build_queue(rng.choices(_SIZES, k=length))
    rates = {
        policy: length / min(_time_pass(build_snapshot(queued, providers, policy)) for _ in range(rounds))
        for policy in POLICY_NAMES
    }
    return BenchmarkResult(
        f"placements per CPU second, {length:,} tasks on {PROVIDERS:,} providers",
        ", ".join(f"{policy} {rate:,.0f}" for policy, rate in rates.items()),
        f"≥ {_GOAL_PER_S:,}",
        "Nomad's published 3,750",
        met=min(rates.values()) >= _GOAL_PER_S,
    )


def _draw_machine(number: int, rng: Random) -> Resources:
    cores, gpus = (rng.choice((16, 32, 64)), 0) if number % 10 else (128, 8)
    return Resources(cpu_millis=1000 * cores, memory_bytes=4 * GIB * cores, gpu_millis=1000 * gpus)


def _time_pass(snapshot: QueueSnapshot) -> float:
    began = time.process_time()
    decisions = plan_dispatch(snapshot)
    elapsed_s = time.process_time() - began
    assert all(decision.provider_id for decision in decisions), "the providers have room for every task"
    return elapsed_s
