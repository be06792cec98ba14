"""Benchmark: time to deploy on a peer that has the image, compared with the same deployment on local Docker."""

import asyncio
import statistics
import time
from pathlib import Path

from tests.support.node.busybox import application, server
from tests.support.node.cluster import ClusterNode
from tools.bench.deploy_time import DependencyGraph, layered_graph
from tools.bench.load_generator import LoadGenerator
from tools.bench.options import Options
from tools.bench.peer_network import run_network
from tools.bench.report import BenchmarkResult

_GOAL = 1.3


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    return await asyncio.to_thread(_measure, directory, options)


def _measure(directory: Path, options: Options) -> list[BenchmarkResult]:
    graphs: list[DependencyGraph] = [{"web": ()}, layered_graph(8)]
    with run_network(directory, 2) as (_, (controller, peer)):
        return [_compare(controller, peer, graph, directory, options) for graph in graphs]


def _compare(
    controller: ClusterNode, peer: ClusterNode, graph: DependencyGraph, directory: Path, options: Options
) -> BenchmarkResult:
    """Alternate between the two providers, so that background load affects both."""
    local_app, peer_app = f"local{len(graph)}", f"peer{len(graph)}"
    hosts = {local_app: controller, peer_app: peer}
    for app, provider in ((local_app, "local-docker"), (peer_app, peer.name)):
        keys = {"publish": "false", "placement": f"{{provider: {provider}}}"}
        components = (server(name, needs=f"[{', '.join(needs)}]", **keys) for name, needs in graph.items())
        controller.ok("apps", "import", application(directory / app, *components).url, "--name", app)
        _time_deployment(
            controller, app, hosts[app], len(graph)
        )  # warm-up: the first deployment also resolves images
    seconds: dict[str, list[float]] = {app: [] for app in hosts}
    for number in range(options.rounds):
        for app in sorted(hosts, reverse=bool(number % 2)):
            seconds[app].append(_time_deployment(controller, app, hosts[app], len(graph)))
        options.log(", ".join(f"{app} {samples[-1]:.2f} s" for app, samples in seconds.items()))
    local_s, peer_s = (statistics.median(seconds[app]) for app in (local_app, peer_app))
    return BenchmarkResult(
        f"application of {len(graph)} on a peer, request to all healthy, median of {options.rounds}",
        f"{peer_s:.2f} s, {peer_s / local_s:.2f}×",
        f"≤ {_GOAL}×",
        f"local Docker: {local_s:.2f} s",
        met=peer_s <= _GOAL * local_s,
    )


def _time_deployment(controller: ClusterNode, app: str, host: ClusterNode, count: int) -> float:
    started_at = time.monotonic()
    progress = controller.wait_for_run(controller.api("POST", f"/api/v1/apps/{app}/deploy", {}))
    seconds = time.monotonic() - started_at
    assert progress["status"] == "succeeded", progress
    assert len(host.list_containers(app)) == count
    controller.wait_for_run(controller.api("POST", f"/api/v1/apps/{app}/stop", {}))
    assert host.list_containers(app, stopped=True) == []
    time.sleep(0.5)  # the cleanup after a stop must not count against the other provider
    return seconds
