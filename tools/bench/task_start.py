"""Benchmark: `iarnet run` of an unchanged directory, against `docker run` of the image that it has built."""

import asyncio
import os
import statistics
import subprocess
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from tests.support.node.harness import PROGRAMS, InstalledNode, NodeProcess, run_node
from tests.support.node.tasks import IMAGE
from tools.bench.docker_engine import engine_url
from tools.bench.load_generator import LoadGenerator
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult

GOAL = 1.5
_COMMAND = ("echo", "up")


class Timing(NamedTuple):
    """Seconds from the start of a command until its first line of output, and until it has exited."""

    output_s: float
    exit_s: float


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    """Alternate between the two commands, after a first run that builds the image."""
    return await asyncio.to_thread(_measure, directory, options.rounds)


def time_command(argv: Sequence[str | Path], environment: Mapping[str, str], directory: Path) -> Timing:
    """Run a command in a new process. Raises `AssertionError` if it fails."""
    with (log := directory / "stderr.log").open("wb") as errors:
        began = time.monotonic()
        with subprocess.Popen(argv, env=environment, cwd=directory, stdout=subprocess.PIPE, stderr=errors) as process:
            assert process.stdout
            process.stdout.readline()
            output_s = time.monotonic() - began
            process.stdout.read()
        exit_s = time.monotonic() - began
    assert process.returncode == 0, log.read_text()
    return Timing(output_s, exit_s)


def time_cli(node: NodeProcess, *words: str) -> Timing:
    """Run `iarnet` with a user's environment, which does not have the node's settings."""
    environment = {name: value for name, value in node.environment.items() if not name.startswith("IARNET_")}
    return time_command(
        [PROGRAMS / "iarnet", *words], environment | {"IARNET_DATA_DIR": str(node.data)}, node.directory
    )


def _measure(directory: Path, rounds: int) -> list[BenchmarkResult]:
    (source := directory / "source").mkdir()
    (source / "Dockerfile").write_text(f"FROM {IMAGE}\nCOPY . /app\n")
    environment = os.environ | {"DOCKER_HOST": engine_url()}
    with run_node(directory / "node", engine_url(), kind=InstalledNode) as node:
        time_cli(node, "run", str(source), *_COMMAND)
        image = node.api("GET", "/api/v1/tasks").json()["tasks"][0]["build"]["image"]
        docker_run = ["docker", "run", "--rm", image, *_COMMAND]
        pairs = [
            (time_cli(node, "run", str(source), *_COMMAND), time_command(docker_run, environment, directory))
            for _ in range(rounds)
        ]
    ours, theirs = (Timing(*map(statistics.median, zip(*side, strict=True))) for side in zip(*pairs, strict=True))
    return [
        BenchmarkResult(
            f"`iarnet run` of an unchanged directory, until the first output, median of {rounds}",
            f"{ours.output_s:.2f} s; {ours.output_s / theirs.output_s:.2f}×",
            f"≤ {GOAL}×",
            f"docker run --rm: {theirs.output_s:.2f} s",
            met=ours.output_s <= GOAL * theirs.output_s,
        ),
        BenchmarkResult(
            "the same, until the command exits",
            f"{ours.exit_s:.2f} s; {ours.exit_s / theirs.exit_s:.2f}×",
            baseline=f"{theirs.exit_s:.2f} s",
        ),
    ]
