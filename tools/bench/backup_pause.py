"""Benchmark: how long a backup pauses the writer of a 1 GiB file, of which 1 % changes between the passes."""

import asyncio
import json
import shlex
import statistics
from pathlib import Path

from iarnet.models.volume_helper import HELPER_IMAGE
from tests.support.node.busybox import application, server
from tests.support.node.harness import run_node
from tests.support.providers.docker_engine import engine_url
from tools.bench.load_generator import LoadGenerator
from tools.bench.move_downtime import FILL_PROGRAM, SERVER_PROGRAM
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult

_GOAL_S = 2.0


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    return await asyncio.to_thread(_measure, directory, options)


def _measure(directory: Path, options: Options) -> list[BenchmarkResult]:
    size_mib, pauses = max(16, round(1024 * options.scale)), []
    command = json.dumps(shlex.join(["python3", "-c", SERVER_PROGRAM]))
    store = server("store", command, publish="false", image=HELPER_IMAGE, volumes="{data: /data}")
    with run_node(directory / "node", engine_url()) as node:
        node.ok("deploy", application(directory / "pages", store).url, "--name", "pages")
        node.ok("exec", "-a", "pages", "store", "--", "python3", "-c", FILL_PROGRAM, str(size_mib))
        for _ in range(min(options.rounds, 3)):
            (part,) = node.ok("--json", "backups", "create", "pages", timeout_s=600).json["parts"]
            pauses.append(part["frozen_s"])
            options.log(f"{part['frozen_s']:.2f} s frozen")
    median = statistics.median(pauses)
    name = f"pause for a backup of {size_mib} MiB with 1 % changed, median of {len(pauses)}"
    return [BenchmarkResult(name, f"{median:.2f} s", f"≤ {_GOAL_S:g} s", met=median <= _GOAL_S)]
