"""Benchmark: time to deploy 20 components to a cluster, compared with `kubectl apply` and waiting, layer by layer."""

import asyncio
import json
import statistics
import time
from collections.abc import Mapping, Sequence
from graphlib import TopologicalSorter
from pathlib import Path
from typing import Any

from iarnet.providers.kubernetes.names import COMPONENT_LABEL
from tests.support.node.busybox import application, server
from tests.support.node.harness import NodeProcess, until
from tests.support.node.kubernetes_node import ALL_KINDS, list_objects, run_cluster_node
from tests.support.providers.kubernetes_cluster import KubernetesCluster, run_private_cluster
from tools.bench.deploy_time import DEPTH, DependencyGraph, layered_graph
from tools.bench.load_generator import LoadGenerator
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult

_APP = "cluster-ladder"
_GOAL = 1.2
_KINDS = "secrets,configmaps,services,networkpolicies,deployments"
_LAYER_LABEL = "bench.layer"

Manifests = Sequence[Mapping[str, Any]]


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    return [await asyncio.to_thread(_measure, directory, options)]


def _measure(directory: Path, options: Options) -> BenchmarkResult:
    """Alternate between the two methods, so that background load affects both."""
    graph = layered_graph(max(DEPTH, options.scaled(20)))
    keys = {"publish": "false", "resources": "{memory: 16Mi, cpu: 10m}", "stop_grace_period": "1s"}
    source = application(directory / _APP, *(server(n, needs=f"[{', '.join(d)}]", **keys) for n, d in graph.items()))
    with run_private_cluster(directory / "cluster") as cluster:
        # Both use one existing namespace, so that the baseline can apply the very objects that IARNet creates.
        namespace = cluster.create_namespace()
        settings = {"IARNET_KUBERNETES__NAMESPACE": namespace, "IARNET_KUBERNETES__NAMESPACE_PER_APP": "false"}
        with run_cluster_node(directory / "node", cluster, **settings) as node:
            node.ok("deploy", source.url, "--name", _APP)  # warm-up: both cluster nodes pull the image
            layers = _copy_layers(list_objects(cluster, node, _APP, _KINDS), graph, node.owner)
            _stop(cluster, node)
            ours, baseline = [], []
            for _ in range(options.rounds):
                baseline.append(_time_kubectl(cluster, namespace, layers))
                ours.append(_time_iarnet(cluster, node, len(graph)))
                options.log(f"IARNet {ours[-1]:.2f} s, kubectl {baseline[-1]:.2f} s")
    ours_s, baseline_s = statistics.median(ours), statistics.median(baseline)
    return BenchmarkResult(
        f"application of {len(graph)} on Kubernetes, request to all ready, median of {options.rounds}",
        f"{ours_s:.2f} s, {ours_s / baseline_s:.2f}×",
        f"≤ {_GOAL}×",
        f"kubectl apply and wait, layer by layer: {baseline_s:.2f} s",
        met=ours_s <= _GOAL * baseline_s,
    )


def _copy_layers(objects: Manifests, graph: DependencyGraph, owner: str) -> list[Manifests]:
    """Return manifests of the objects by layer, with another owner label so that the node ignores them."""
    depths: dict[str, int] = {}
    for name in TopologicalSorter(graph).static_order():
        depths[name] = max((depths[needed] + 1 for needed in graph[name]), default=0)
    layers: list[list[Mapping[str, Any]]] = [[] for _ in range(DEPTH)]
    for found in json.loads(json.dumps(objects).replace(f'"{owner}"', '"baseline"')):
        metadata = {key: found["metadata"][key] for key in ("name", "namespace", "labels")}
        depth = depths.get(metadata["labels"].get(COMPONENT_LABEL), 0)
        metadata["labels"][_LAYER_LABEL] = str(depth)
        layers[depth].append({key: value for key, value in found.items() if key != "status"} | {"metadata": metadata})
    return list(layers)


def _time_kubectl(cluster: KubernetesCluster, namespace: str, layers: Sequence[Manifests]) -> float:
    scope = f"--namespace={namespace}"
    started_at = time.monotonic()
    for depth, manifests in enumerate(layers):
        cluster.apply(*manifests)
        ready = "--for=jsonpath={.status.readyReplicas}=1"
        cluster.kubectl("wait", scope, "deployments", f"--selector={_LAYER_LABEL}={depth}", ready, "--timeout=200s")
    seconds = time.monotonic() - started_at
    cluster.kubectl("delete", scope, _KINDS, f"--selector={_LAYER_LABEL}")
    until(lambda: not cluster.get("pods", scope)["items"], "the baseline's pods are gone", 200)
    return seconds


def _time_iarnet(cluster: KubernetesCluster, node: NodeProcess, count: int) -> float:
    started_at = time.monotonic()
    progress = node.wait_for_run(node.api("POST", f"/api/v1/apps/{_APP}/deploy", {}))
    seconds = time.monotonic() - started_at
    assert progress["status"] == "succeeded", progress
    assert len(list_objects(cluster, node, _APP, "pods")) == count
    _stop(cluster, node)
    return seconds


def _stop(cluster: KubernetesCluster, node: NodeProcess) -> None:
    node.ok("apps", "stop", _APP)
    until(lambda: not list_objects(cluster, node, _APP, ALL_KINDS), "the application's objects are gone", 200)
