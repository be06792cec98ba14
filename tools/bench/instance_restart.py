"""Benchmark: time until a crashed instance serves again, with IARNet and with Docker's restart policy."""

import asyncio
import statistics
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import docker
import httpx

from tests.support.node.busybox import SERVE, application, server
from tests.support.node.engine import find_container
from tests.support.node.harness import HTTP, InstalledNode, run_node, until
from tests.support.providers.docker_engine import IMAGE
from tools.bench.docker_engine import engine_url
from tools.bench.gateway_fixture import free_port
from tools.bench.load_generator import LoadGenerator
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult

APP = "restarted"
REPETITIONS = 10
_KILL = ["sh", "-c", "cat /proc/uptime; kill -9 -1"]
"""Simulates a crash from inside, because Docker's restart policy ignores containers killed through its API. It
prints the uptime first, since the engine takes about 0.1 s to start an exec.
"""
_TIMEOUT_S = 60.0


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    return await asyncio.to_thread(_measure, directory, options)


def _measure(directory: Path, options: Options) -> list[BenchmarkResult]:
    """Alternate between the two, killing each instance only once: both back off after repeated crashes."""
    engine = docker.APIClient(base_url=engine_url(), version="auto")
    names = [f"web{n}" for n in range(options.scaled(REPETITIONS))]
    source = application(directory / "repository", *(server(name) for name in names))
    iarnet_s, docker_s, starts = [], [], []
    with run_node(directory / "node", engine_url(), kind=InstalledNode) as running, _network(engine) as network:
        running.ok("deploy", source.url, "--name", APP)
        addresses = running.api("GET", f"/api/v1/apps/{APP}").json()["addresses"]
        for name in names:
            _time_until_serving(addresses[name], _uptime_s())
            iarnet_s.append(
                _time_restart(engine, find_container(engine, f"iarnet-{APP}-{name}-r1-0"), addresses[name])
            )
            with _baseline_container(engine, network) as (container, address):
                started_at = _uptime_s()
                engine.start(container)
                starts.append(_time_until_serving(address, started_at))
                docker_s.append(_time_restart(engine, container, address))
        until(
            lambda: running.api("GET", f"/api/v1/apps/{APP}").json()["status"] == "running",
            "the app is running again",
        )
    engine.close()
    start = statistics.median(starts)
    overhead = statistics.median(iarnet_s) - start
    return [
        BenchmarkResult(
            f"container killed → serving again, excluding its startup time ({start:.2f} s), {len(iarnet_s)} times",
            f"median {overhead:.2f} s, max {max(iarnet_s) - start:.2f} s",
            "≤ 0.5 s",
            f"Docker's own restart policy: median {statistics.median(docker_s) - start:.2f} s",
            met=overhead <= 0.5,
        )
    ]


def _time_restart(engine: docker.APIClient, container: str, address: str) -> float:
    output = engine.exec_start(engine.exec_create(container, _KILL)["Id"])
    return _time_until_serving(address, float(output.split()[0]))


def _uptime_s() -> float:
    """Return the machine's uptime, which is the same inside containers."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


def _time_until_serving(address: str, since: float) -> float:
    """Return the seconds from the uptime `since` until a request succeeds."""
    while _uptime_s() < since + _TIMEOUT_S:
        with suppress(httpx.HTTPError):
            if HTTP.get(address, timeout=_TIMEOUT_S).status_code == 200:
                return _uptime_s() - since
        time.sleep(0.005)
    raise AssertionError(f"{address} did not respond within {_TIMEOUT_S:g} s")


@contextmanager
def _network(engine: docker.APIClient) -> Iterator[str]:
    created = engine.create_network("iarnet-bench-restarting", "bridge")["Id"]
    try:
        yield created
    finally:
        engine.remove_network(created)


@contextmanager
def _baseline_container(engine: docker.APIClient, network: str) -> Iterator[tuple[str, str]]:
    """Create the same container directly with Docker, without starting it. Yield its ID and URL."""
    port = free_port()
    host = engine.create_host_config(
        mem_limit="16m",
        init=True,
        network_mode=network,
        restart_policy={"Name": "always"},
        port_bindings={8080: ("127.0.0.1", port)},
    )
    command = ["sh", "-c", SERVE.removeprefix("sh -c '").removesuffix("'")]
    created = engine.create_container(IMAGE, command, ports=[8080], host_config=host)["Id"]
    try:
        yield created, f"http://127.0.0.1:{port}/"
    finally:
        engine.remove_container(created, force=True, v=True)
