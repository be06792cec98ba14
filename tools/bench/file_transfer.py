"""Benchmark: copying a large file to and from a volume and downloading it as a task's output, against `scp`."""

import asyncio
import filecmp
import os
import statistics
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from threading import Event

import psutil

from tests.support.node.harness import InstalledNode, NodeProcess, run_node
from tests.support.node.tasks import IMAGE, MIB
from tests.support.providers.sshd import Sshd, make_key
from tools.bench.docker_engine import engine_url
from tools.bench.load_generator import LoadGenerator
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult
from tools.bench.task_start import Timing, time_cli, time_command

FILE_MIB = 512
GOAL = 0.7
MEMORY_GOAL_MIB = 100
_MAX_ROUNDS = 3
_SAMPLE_INTERVAL_S = 0.02
_COPY_INPUT = "cp $IARNET_INPUT_DIR/source $IARNET_OUTPUT_DIR/copy"


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    """Alternate between each command and `scp` in the same direction. Every copy is a new file."""
    return await asyncio.to_thread(_measure, directory, options.scaled(FILE_MIB), min(options.rounds, _MAX_ROUNDS))


def _measure(directory: Path, size_mib: int, rounds: int) -> list[BenchmarkResult]:
    source, copy = directory / "source", directory / "copy"
    with source.open("wb") as file:
        file.writelines(os.urandom(MIB) for _ in range(size_mib))

    def measure_rate(command: Callable[..., Timing], *words: str) -> float:
        os.sync()  # or it would compete with the writes of the previous copy
        return size_mib / command(*words).exit_s

    def measure_local_copy(command: Callable[..., Timing], *words: str) -> float:
        rate = measure_rate(command, *words)
        assert filecmp.cmp(source, copy, shallow=False)
        copy.unlink()
        return rate

    with run_node(directory / "node", engine_url(), kind=InstalledNode) as node, _open_scp(directory) as scp:
        cli = partial(time_cli, node)
        cli("volumes", "create", "data")
        # The first copy may build the image of the helper.
        tiny_s = [cli("volumes", "cp", str(directory / "key.pub"), f"data:key{n}").exit_s for n in range(2)][-1]
        with _sample_memory(node) as samples:
            cli("run", "--keep-outputs", f"--input={source}", IMAGE, "sh", "-c", _COPY_INPUT)
            task_id = node.api("GET", "/api/v1/tasks").json()["tasks"][0]["id"]
            rates = [
                (
                    measure_rate(cli, "volumes", "cp", str(source), f"data:{n}"),
                    measure_local_copy(scp, str(source), f"host:{copy}"),
                    measure_local_copy(cli, "volumes", "cp", f"data:{n}", str(copy)),
                    measure_local_copy(scp, f"host:{source}", str(copy)),
                    measure_local_copy(cli, "tasks", "download", task_id, "--output", str(directory)),
                )
                for n in range(rounds)
            ]
    up, scp_up, down, scp_down, output = map(statistics.median, zip(*rates, strict=True))
    results = [
        BenchmarkResult(
            f"{metric}, {size_mib} MiB, median of {rounds}",
            f"{ours:.0f} MiB/s; {ours / theirs:.2f}×",
            f"≥ {GOAL}×",
            f"scp: {theirs:.0f} MiB/s",
            met=ours >= GOAL * theirs,
        )
        for metric, ours, theirs in (
            ("`volumes cp` to a volume", up, scp_up),
            ("`volumes cp` from it", down, scp_down),
            ("`tasks download`", output, scp_down),
        )
    ]
    added_mib = (max(samples) - samples[0]) / MIB
    memory = BenchmarkResult(
        "peak memory that these and the task's input and output add to the node",
        f"{added_mib:.0f} MiB",
        f"≤ {MEMORY_GOAL_MIB} MiB",
        f"before: {samples[0] / MIB:.0f} MiB",
        met=added_mib <= MEMORY_GOAL_MIB,
    )
    return [*results, BenchmarkResult("`volumes cp` of a tiny file", f"{tiny_s:.2f} s"), memory]


@contextmanager
def _open_scp(directory: Path) -> Iterator[Callable[[str, str], Timing]]:
    """Yield a function that runs `scp` with its default cipher and protocol. `host` is a server on loopback."""
    with Sshd(directory / "sshd") as server:
        server.allow(make_key(directory / "key"))
        (directory / "known_hosts").write_text(server.known_hosts)
        settings = {
            "HostName": "127.0.0.1",
            "Port": server.port,
            "IdentityFile": directory / "key",
            "UserKnownHostsFile": directory / "known_hosts",
            "BatchMode": "yes",
        }
        argv = ["scp", "-F", "none", *(f"-o{name}={value}" for name, value in settings.items())]
        yield lambda source, target: time_command([*argv, source, target], os.environ, directory)


@contextmanager
def _sample_memory(node: NodeProcess) -> Iterator[list[int]]:
    """Yield a list that receives the resident bytes of the node's process during the block."""
    process, is_done = psutil.Process(node.pid), Event()
    samples = [process.memory_info().rss]

    def sample() -> None:
        while not is_done.wait(_SAMPLE_INTERVAL_S):
            samples.append(process.memory_info().rss)

    with ThreadPoolExecutor(1) as pool:
        sampler = pool.submit(sample)
        try:
            yield samples
        finally:
            is_done.set()
        sampler.result()
