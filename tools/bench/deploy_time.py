"""Benchmark: time to deploy a whole app with IARNet, with optimally ordered Docker API calls, and with Compose."""

import asyncio
import shutil
import socket
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from contextlib import contextmanager
from functools import partial
from graphlib import TopologicalSorter
from pathlib import Path

import docker

from tests.support.node.busybox import SERVE, application, component
from tests.support.node.harness import InstalledNode, NodeProcess, run_node
from tests.support.providers.docker_engine import IMAGE
from tools.bench.docker_engine import engine_url
from tools.bench.load_generator import LoadGenerator
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult

APP = "ladder"
DEPTH = 4
REPETITIONS = 10
CONCURRENCY_LEVELS = (2, 4, 8)
SELECTION_ROUNDS = 3
"""Number of rounds after which only the fastest concurrency level of the Docker API baseline continues."""
_READY_TIMEOUT_S = 30.0

DependencyGraph = dict[str, tuple[str, ...]]


def layered_graph(count: int) -> DependencyGraph:
    """Return a graph of `DEPTH` layers in which each component depends on two of the previous layer."""
    width = count // DEPTH
    name = "c{}-{}".format
    return {
        name(layer, i): tuple(sorted({name(layer - 1, i), name(layer - 1, (i + 1) % width)})) if layer else ()
        for layer in range(DEPTH)
        for i in range(width)
    }


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    return await asyncio.to_thread(_measure, directory, options)


def _measure(directory: Path, options: Options) -> list[BenchmarkResult]:
    """Interleave the methods, so that background load affects all of them equally."""
    small, large = layered_graph(max(DEPTH, options.scaled(20))), layered_graph(max(DEPTH, options.scaled(100)))
    results = []
    with run_node(directory / "node", engine_url(), kind=InstalledNode) as running:
        for graph, goal in ((small, 1.10), (large, 1.05)):
            results += _compare(running, graph, directory / f"of-{len(graph)}", options.scaled(REPETITIONS), goal)
    return results


def _compare(
    running: NodeProcess, graph: DependencyGraph, directory: Path, repetitions: int, goal: float
) -> list[BenchmarkResult]:
    app = f"{APP}{len(graph)}"
    running.ok("apps", "import", application(directory / "iarnet", *_component_specs(graph)).url, "--name", app)
    methods: dict[str, Callable[[], float]] = {"iarnet": lambda: _time_iarnet(running, app)}
    baselines = {f"{n} concurrent calls": partial(_time_docker_api, graph, n) for n in CONCURRENCY_LEVELS}
    if with_compose := shutil.which("docker-compose") is not None and len(graph) <= 20:
        methods["compose"] = lambda: _time_compose(graph, directory)
    seconds: dict[str, list[float]] = {method: [] for method in methods | baselines}
    _time_iarnet(running, app)  # warm-up: the first deployment also resolves images
    for done in range(1, repetitions + 1):
        for method, deploy in (methods | baselines).items():
            seconds[method].append(deploy())
        best = min(baselines, key=lambda method: statistics.median(seconds[method]))
        if done == SELECTION_ROUNDS:
            baselines = {best: baselines[best]}
    running.wait_for_run(running.api("DELETE", f"/api/v1/apps/{app}?keep_data=false"))
    medians = {method: statistics.median(samples) for method, samples in seconds.items()}
    ratio = medians["iarnet"] / medians[best]
    label = f"{len(graph)} components, depth {DEPTH}, request to all healthy, median of {repetitions}"
    results = [
        BenchmarkResult(
            label,
            f"{medians['iarnet']:.2f} s, {ratio:.2f}×",
            f"≤ {goal:.2f}×",
            f"Docker API directly, {best}: {medians[best]:.2f} s",
            met=ratio <= goal,
        )
    ]
    if with_compose:
        speedup = medians["compose"] / medians["iarnet"]
        results.append(
            BenchmarkResult(
                label,
                f"{medians['iarnet']:.2f} s, {speedup:.2f}× as fast",
                "≥ 2× as fast",
                f"docker-compose up -d with health conditions: {medians['compose']:.2f} s",
                met=speedup >= 2,
            )
        )
    return results


def _component_specs(graph: DependencyGraph) -> list[tuple[str, str]]:
    return [
        component(name, SERVE, kind="web", ports="[8080]", publish="false", needs=f"[{', '.join(needs)}]")
        for name, needs in graph.items()
    ]


def _time_iarnet(running: NodeProcess, app: str) -> float:
    started_at = time.monotonic()
    progress = running.wait_for_run(running.api("POST", f"/api/v1/apps/{app}/deploy", {}))
    seconds = time.monotonic() - started_at
    assert progress["status"] == "succeeded", progress
    running.wait_for_run(running.api("POST", f"/api/v1/apps/{app}/stop", {}))
    return seconds


def _time_docker_api(graph: DependencyGraph, concurrency: int) -> float:
    """Time the Docker API baseline: start each container as soon as its dependencies accept connections."""
    client = docker.APIClient(base_url=engine_url(), version="auto")
    with _cleanup_by_label(client, f"oracle-{len(graph)}") as label, ThreadPoolExecutor(concurrency) as pool:
        started_at = time.monotonic()
        client.create_network(label, "bridge", labels={label: ""})
        order = TopologicalSorter(graph)
        order.prepare()
        starting: dict[Future[None], str] = {}
        while order.is_active():
            starting |= {pool.submit(_start_container, client, label, name): name for name in order.get_ready()}
            for each in wait(starting, return_when=FIRST_COMPLETED).done:
                each.result()
                order.done(starting.pop(each))
        return time.monotonic() - started_at


def _start_container(client: docker.APIClient, label: str, name: str) -> None:
    aliases = {label: client.create_endpoint_config(aliases=[name])}
    container = client.create_container(
        IMAGE,
        ["sh", "-c", SERVE.removeprefix("sh -c '").removesuffix("'")],
        labels={label: ""},
        host_config=client.create_host_config(network_mode=label, mem_limit="16m", init=True),
        networking_config=client.create_networking_config(aliases),  # type: ignore[arg-type]
    )["Id"]
    client.start(container)
    (network,) = client.inspect_container(container)["NetworkSettings"]["Networks"].values()
    deadline = time.monotonic() + _READY_TIMEOUT_S
    while True:
        try:
            socket.create_connection((network["IPAddress"], 8080), timeout=1).close()
            return
        except OSError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.005)


def _time_compose(graph: DependencyGraph, directory: Path) -> float:
    file = directory / "docker-compose.yml"
    file.write_text(_compose_file(graph))
    argv = ["docker-compose", "--host", engine_url(), "-p", "iarnetbench", "-f", str(file)]
    try:
        started_at = time.monotonic()
        subprocess.run([*argv, "up", "-d"], check=True, capture_output=True)
        # Compose returns once the last layer has started, whereas IARNet waits until it is healthy.
        return time.monotonic() - started_at
    finally:
        subprocess.run([*argv, "down", "-t", "1"], check=True, capture_output=True)


def _compose_file(graph: DependencyGraph) -> str:
    common = [f"    image: {IMAGE}", f"    command: {SERVE}", "    init: true", "    mem_limit: 16m"]
    lines = ["services:"]
    for name, needs in graph.items():
        lines += [f"  {name}:", *common]
        lines += ["    healthcheck: {test: wget -q -O /dev/null http://127.0.0.1:8080/, interval: 1s, retries: 9}"]
        if needs:
            lines += ["    depends_on:", *(f"      {each}: {{condition: service_healthy}}" for each in needs)]
    return "\n".join(lines) + "\n"


@contextmanager
def _cleanup_by_label(client: docker.APIClient, label: str) -> Iterator[str]:
    try:
        yield label
    finally:
        for each in client.containers(all=True, filters={"label": label}):
            client.remove_container(each["Id"], force=True, v=True)
        for each in client.networks(filters={"label": label}):
            client.remove_network(each["Id"])
        client.close()
