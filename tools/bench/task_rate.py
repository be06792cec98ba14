"""Benchmark: 100 short container tasks with IARNet and with Nomad, and the delay before a waiting task starts."""

import asyncio
import secrets
import statistics
import time
from collections.abc import Callable
from contextlib import ExitStack, closing
from datetime import datetime
from pathlib import Path

import docker

from tests.support.node.harness import InstalledNode, NodeProcess, run_node, until
from tests.support.node.tasks import IMAGE, MIB, describe_script, submit, wait_for_end
from tools.bench.docker_engine import engine_url
from tools.bench.load_generator import LoadGenerator
from tools.bench.nomad import NomadCluster
from tools.bench.options import Options
from tools.bench.peer_network import run_network
from tools.bench.report import BenchmarkResult
from tools.cluster.engines import ensure_template

TASKS = 100
HANDOVERS = 10
_HANDOVER_GOAL_S = 0.3
_TIMEOUT_S = 600.0


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    return [
        await asyncio.to_thread(_measure_batch, directory, options.scaled(TASKS)),
        await asyncio.to_thread(_measure_handover, directory, options.scaled(HANDOVERS)),
    ]


def _measure_batch(directory: Path, count: int) -> BenchmarkResult:
    """Give each system its own host and engine, and run one after the other, each after a warm-up."""
    with run_network(directory, 1) as (cluster, (node,)), ExitStack() as stack:
        template = ensure_template(engine_url(), [IMAGE])
        nomad = NomadCluster(stack, cluster.internet, directory / "nomad", template, clients=1)
        ours_s = _time_batch(lambda n: _run_tasks(node, n), count)
        theirs_s = _time_batch(lambda n: _run_jobs(nomad, n), count)
    return BenchmarkResult(
        f"{count} short container tasks, submission to completion",
        f"{ours_s:.1f} s; {ours_s / theirs_s:.2f}×",
        "≤ 0.95×",
        f"Nomad batch jobs: {theirs_s:.1f} s",
        met=ours_s <= 0.95 * theirs_s,
    )


def _time_batch(run_batch: Callable[[int], None], count: int) -> float:
    run_batch(1)
    began = time.monotonic()
    run_batch(count)
    return time.monotonic() - began


def _run_tasks(node: NodeProcess, count: int) -> None:
    ids = submit(node, describe_script("true", count=count))
    assert {wait_for_end(node, id, _TIMEOUT_S)["state"] for id in reversed(ids)} == {"succeeded"}


def _run_jobs(nomad: NomadCluster, count: int) -> None:
    prefix = secrets.token_hex(4)
    nomad.wait_until_ready()
    for n in range(count):
        nomad.run_batch_job(f"{prefix}-{n}", IMAGE, ["sh", "-c", "true"])

    def count_complete() -> int:
        jobs = nomad.call("GET", f"jobs?prefix={prefix}")
        return sum(group["Complete"] for job in jobs for group in job["JobSummary"]["Summary"].values())

    until(lambda: count_complete() == count, "Nomad's jobs complete", _TIMEOUT_S)


def _measure_handover(directory: Path, count: int) -> BenchmarkResult:
    """Run tasks that fit only one at a time. Both sides end with the time of the container's first output."""
    limit = {"IARNET_RESOURCE_LIMITS__MEMORY": "32Mi"}
    with run_node(directory / "node", engine_url(), kind=InstalledNode, **limit) as node:
        ids = submit(node, describe_script("echo up", count=count + 1))
        freed = [datetime.fromisoformat(wait_for_end(node, id)["finished_at"]) for id in ids]
        lines = [node.api("GET", f"/api/v1/tasks/{id}/logs").json()["lines"][0] for id in ids[1:]]
    delays = (datetime.fromisoformat(line["time"]) - before for before, line in zip(freed, lines, strict=False))
    ours_s = statistics.median(delay.total_seconds() for delay in delays)
    with closing(docker.APIClient(base_url=engine_url(), version="auto")) as engine:
        start_s = statistics.median(_time_container_start(engine) for _ in range(count))
    return BenchmarkResult(
        f"capacity freed → waiting task starts, median of {count}",
        f"{ours_s:.2f} s; +{ours_s - start_s:.2f} s",
        f"+ ≤ {_HANDOVER_GOAL_S:g} s",
        f"create and start a container: {start_s:.2f} s",
        met=ours_s - start_s <= _HANDOVER_GOAL_S,
    )


def _time_container_start(engine: docker.APIClient) -> float:
    network = engine.create_network(f"iarnet-bench-{secrets.token_hex(4)}")["Id"]
    with ExitStack() as stack:
        stack.callback(engine.remove_network, network)
        began = time.time()
        host = engine.create_host_config(network_mode=network, mem_limit=32 * MIB, init=True)
        container = engine.create_container(IMAGE, ["sh", "-c", "echo up"], host_config=host)["Id"]
        stack.callback(engine.remove_container, container, force=True)
        engine.start(container)
        engine.wait(container, timeout=60)
        stamp = engine.logs(container, timestamps=True).decode().split()[0]
    return datetime.fromisoformat(stamp).timestamp() - began
