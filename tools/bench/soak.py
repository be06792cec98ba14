"""Benchmark: what grows while three nodes repeat deployments, requests, tasks, backups and faults for an hour."""

import asyncio
import json
import os
import shutil
import time
from pathlib import Path

from iarnet.models.volume_helper import HELPER_IMAGE
from tests.support.providers.docker_engine import IMAGE
from tools.bench.load_generator import LoadGenerator
from tools.bench.options import Options
from tools.bench.peer_network import run_network
from tools.bench.report import BenchmarkResult
from tools.bench.soak_report import OUTPUT_DIRECTORY, SAMPLES_FILE, write_report
from tools.bench.soak_samples import sample_node
from tools.bench.soak_workload import Workload

_DURATION_S = 3600
_CYCLE_S = 60
# The default limits are not reached within an hour, so their removals would never run.
_SETTINGS = {"IARNET_RETENTION__IMAGES": "2", "IARNET_TASKS__RETENTION": "5m"}


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    await asyncio.to_thread(_record_samples, directory, options)
    return write_report(is_full_run=options.scale >= 1)


def _record_samples(directory: Path, options: Options) -> None:
    """Append a line to the samples after each cycle. A cycle that takes too long delays the next one."""
    OUTPUT_DIRECTORY.mkdir(parents=True, exist_ok=True)
    with (
        run_network(directory, 3, (IMAGE, HELPER_IMAGE), **_SETTINGS) as (_, nodes),
        SAMPLES_FILE.open("w") as samples,
    ):
        workload = Workload(nodes, directory / "repositories")
        workload.deploy_sites()
        started_at, cycle = time.monotonic(), 0
        while (cycle_started_at := time.monotonic()) < started_at + _DURATION_S * options.scale:
            outcomes = workload.run_cycle(cycle)
            for outcome in (each for each in outcomes if each.error):
                options.log(f"cycle {cycle}: {outcome.operation} failed: {outcome.error}")
            time.sleep(max(0, cycle_started_at + _CYCLE_S - time.monotonic()))
            sample = {
                "time_s": round(time.monotonic() - started_at, 1),
                "load_average": os.getloadavg()[0],
                "outcomes": [outcome._asdict() for outcome in outcomes],
                "nodes": {node.name: sample_node(node) for node in nodes},
            }
            print(json.dumps(sample), file=samples, flush=True)
            cycle += 1
        for node in nodes:
            shutil.copy(node.log, OUTPUT_DIRECTORY / f"{node.name}.log")
