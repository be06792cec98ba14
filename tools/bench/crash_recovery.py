"""Benchmark: how soon a deployment resumes after the node is killed."""

import asyncio
import statistics
import subprocess
import sys
import time
from datetime import UTC, datetime
from pathlib import Path

import docker
import psutil

from tests.support.node.busybox import application, component, worker
from tests.support.node.engine import find_container
from tests.support.node.harness import InstalledNode, NodeProcess, run_node, until
from tests.support.node.resume_time import measure_resume_s
from tools.bench.docker_engine import engine_url
from tools.bench.load_generator import LoadGenerator
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult

APP = "resumed"
WAITING_INSTANCE = f"iarnet-{APP}-second-r1-0"
REPETITIONS = 10
_STEADY_S = 6.0
_WAIT_THEN_SERVE = "sh -c 'while ! test -e /tmp/go; do sleep 0.1; done; exec httpd -f -p 8080 -h /tmp'"


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    return await asyncio.to_thread(_measure, directory, options)


def _measure(directory: Path, options: Options) -> list[BenchmarkResult]:
    """Kill the node repeatedly while the second of two components is waiting to become healthy."""
    engine = docker.APIClient(base_url=engine_url(), version="auto")
    source = application(
        directory / "repository",
        worker("first"),
        component("second", _WAIT_THEN_SERVE, kind="web", ports="[8080]", needs="[first]"),
    )
    with run_node(directory / "node", engine_url(), kind=InstalledNode) as running:
        running.ok("deploy", source.url, "--name", APP, "--detach")
        until(lambda: running.instances(APP).get(WAITING_INSTANCE), "the second component starts")
        before = running.containers(APP)
        supervised = [_kill_node(running) for _ in range(options.scaled(REPETITIONS))]
        manual = [_kill_node_and_supervisor(running) for _ in range(options.scaled(REPETITIONS))]
        engine.exec_start(engine.exec_create(find_container(engine, WAITING_INSTANCE), ["touch", "/tmp/go"])["Id"])
        until(
            lambda: running.api("GET", f"/api/v1/apps/{APP}").json()["status"] == "running", "the deployment succeeds"
        )
        containers_unchanged = running.containers(APP) == before
    import_s = statistics.median(_import_time_s() for _ in range(options.scaled(REPETITIONS)))
    return [
        _result(
            "node killed during a deployment, {} times: time until it resumes", supervised, containers_unchanged, ""
        ),
        _result(
            "… node and its supervisor killed, {} times: time until it resumes after a manual start",
            manual,
            containers_unchanged,
            f"Python import time: {import_s:.2f} s",
        ),
    ]


def _result(label: str, seconds: list[float], containers_unchanged: bool, baseline: str) -> BenchmarkResult:
    value = f"median {statistics.median(seconds):.2f} s, max {max(seconds):.2f} s"
    return BenchmarkResult(
        label.format(len(seconds)),
        value if containers_unchanged else f"{value}; **containers have changed**",
        "≤ 1.5 s",
        baseline,
        met=max(seconds) <= 1.5 and containers_unchanged,
    )


def _kill_node(running: NodeProcess) -> float:
    time.sleep(_STEADY_S)  # avoid the supervisor's crash-loop back-off
    started_at = datetime.now(UTC)
    psutil.Process(running.pid).kill()
    return measure_resume_s(running, APP, started_at)


def _kill_node_and_supervisor(running: NodeProcess) -> float:
    running.kill()
    started_at = datetime.now(UTC)
    running.up()
    return measure_resume_s(running, APP, started_at)


def _import_time_s() -> float:
    started_at = time.monotonic()
    subprocess.run(
        [sys.executable, "-c", "import iarnet.cli.main, iarnet.cli.commands.node, workers.node"], check=True
    )
    return time.monotonic() - started_at
