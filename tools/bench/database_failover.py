"""Benchmark: the pause of writes to a replicated PostgreSQL when its primary changes, and the cost of the gateway."""

import asyncio
import re
import statistics
import time
from pathlib import Path

from tests.support.data.replicated_shop import Shop, open_shop, run_in_member
from tests.support.node.cluster import ClusterNode, create_cluster
from tools.bench.load_generator import LoadGenerator
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult

REPETITIONS = 3
_SWITCHOVER_GOAL_S, _FAILOVER_GOAL_S, _THROUGHPUT_GOAL = 5.0, 30.0, 0.85
_PGBENCH = 'PGPASSWORD="$POSTGRES_PASSWORD" exec pgbench --username=app "$@" app'


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    return await asyncio.to_thread(_measure, directory, options.scaled(REPETITIONS))


def _measure(directory: Path, repetitions: int) -> list[BenchmarkResult]:
    with create_cluster(directory / "nodes") as cluster, open_shop(cluster, directory) as shop:
        throughput = _compare_throughput(shop.wait_until_replicated(), repetitions)
        with shop.keep_ordering(every_s=0.1):
            switchovers = [_time_switchover(shop) for _ in range(repetitions)]
            failovers = [_time_failover(shop) for _ in range(repetitions)]
    return [
        _summarize("switchover", switchovers, _SWITCHOVER_GOAL_S),
        _summarize("loss of the primary's host", failovers, _FAILOVER_GOAL_S),
        throughput,
    ]


def _compare_throughput(primary: ClusterNode, repetitions: int) -> BenchmarkResult:
    def count_transactions(host: str) -> float:
        output = run_in_member(primary, "sh", "-c", _PGBENCH, "sh", f"--host={host}", "--client=4", "--time=5")
        return float(re.findall(r"tps = ([\d.]+)", output)[-1])

    run_in_member(primary, "sh", "-c", _PGBENCH, "sh", "--initialize", "--scale=4", "--quiet")
    rounds = [(count_transactions("server"), count_transactions("127.0.0.1")) for _ in range(repetitions)]
    ours, direct = (statistics.median(side) for side in zip(*rounds, strict=True))
    return BenchmarkResult(
        "`pgbench` with 4 clients, through the gateway",
        f"{ours:.0f} transactions/s; {ours / direct:.2f}×",
        f"≥ {_THROUGHPUT_GOAL}×",
        f"direct: {direct:.0f} transactions/s",
        met=ours / direct >= _THROUGHPUT_GOAL,
    )


def _time_switchover(shop: Shop) -> float:
    primary = shop.wait_until_replicated()
    shop.wait_for_orders(*shop.nodes)
    began = time.monotonic()
    run_in_member(next(node for node in shop.nodes if node is not primary), "iarnet-member", "promote")
    shop.wait_for_orders(*shop.nodes)
    return shop.measure_pause_s(began)


def _time_failover(shop: Shop) -> float:
    primary = shop.wait_until_replicated()
    shop.wait_for_orders(*shop.nodes)
    began = time.monotonic()
    primary.kill_host()
    shop.wait_for_orders(*(node for node in shop.nodes if node is not primary))
    pause_s = shop.measure_pause_s(began)
    primary.restart_host()
    return pause_s


def _summarize(event: str, pauses_s: list[float], goal_s: float) -> BenchmarkResult:
    return BenchmarkResult(
        f"pause of writes in a {event}, median of {len(pauses_s)}",
        f"{statistics.median(pauses_s):.1f} s, at most {max(pauses_s):.1f} s",
        f"≤ {goal_s:g} s",
        met=statistics.median(pauses_s) <= goal_s,
    )
