"""A node with a cluster in place of a Docker engine, and what its applications survive without it."""

from collections.abc import Iterator
from pathlib import Path

import httpx
import pytest

from iarnet.providers.kubernetes.names import COMPONENT_LABEL
from tests.support.node.busybox import application, server
from tests.support.node.harness import HTTP, NodeProcess, until
from tests.support.node.kubernetes_node import count_objects, get_when_routed, list_objects, run_cluster_node
from tests.support.node.load import generate_load
from tests.support.providers.kubernetes_cluster import KubernetesCluster, run_private_cluster

# BusyBox's httpd ignores SIGTERM as process 1.
STOPS_AT_ONCE = {"stop_grace_period": "1s"}


@pytest.fixture
def private_cluster(tmp_path: Path) -> Iterator[KubernetesCluster]:
    with run_private_cluster(tmp_path / "cluster") as cluster:
        yield cluster


def test_deploys_and_deletes_an_application(kube: KubernetesCluster, tmp_path: Path) -> None:
    app = "in-cluster"
    with run_cluster_node(tmp_path / "node", kube) as node:
        node.ok("deploy", application(tmp_path / app, server(**STOPS_AT_ONCE)).url, "--name", app)
        assert HTTP.get(node.address(app)).text == "ok\n"
        assert count_objects(kube, node, app, "deployments,pods") == {("Deployment", "web"): 1, ("Pod", "web"): 1}
        node.ok("apps", "rm", app, "--yes", "--delete-data")
        assert not count_objects(kube, node, app, "deployments,services")
        # A deletion waits until the pods have ended. The kubelet deletes their objects a moment later.
        assert {pod["status"]["phase"] for pod in list_objects(kube, node, app, "pods")} <= {"Succeeded", "Failed"}
        until(lambda: not count_objects(kube, node, app, "pods"), "the kubelet deletes the pod")


@pytest.mark.timeout(600)
def test_application_survives_pod_deletion_and_drain_without_its_node(
    private_cluster: KubernetesCluster, tmp_path: Path
) -> None:
    app, cluster = "drained", private_cluster
    with run_cluster_node(tmp_path / "node", cluster) as node:
        cluster.kubectl("cordon", "node-2")
        source = application(tmp_path / app, server(replicas="2", **STOPS_AT_ONCE), server("single", **STOPS_AT_ONCE))
        node.ok("deploy", source.url, "--name", app)
        url, single_url, instances = (
            httpx.URL(node.address(app, "web")),
            node.address(app, "single"),
            node.instances(app),
        )
        assert url.port
        assert node.down() == 0

        (deleted,) = find_ready_pods(cluster, node, app, "single")
        cluster.kubectl("delete", "pods", "--all-namespaces", f"--selector={COMPONENT_LABEL}=single")
        assert deleted not in until(lambda: find_ready_pods(cluster, node, app, "single"), "the pod comes back")

        cluster.kubectl("uncordon", "node-2")
        with generate_load(url.port, host=url.host, per_s=20) as load:
            until(lambda: load.count, "the load has begun")
            cluster.kubectl("drain", "node-1", "--delete-emptydir-data", "--timeout=200s")
            until(lambda: len(find_ready_pods(cluster, node, app, "web")) == 2, "both replicas are ready")
        assert load.failures == [], "the disruption budget keeps one replica ready"
        until(lambda: find_ready_pods(cluster, node, app, "single"), "the component without replicas is ready")
        assert {pod["spec"]["nodeName"] for pod in list_objects(cluster, node, app, "pods")} == {"node-2"}
        assert get_when_routed(single_url).is_success

        pods = find_ready_pods(cluster, node, app, "web")
        node.up()
        node.ok("node", "reconcile")
        until(lambda: node.api("GET", f"/api/v1/apps/{app}").json()["status"] == "running", "it is running")
        assert node.instances(app) == instances
        assert find_ready_pods(cluster, node, app, "web") == pods, "the node accepts the pods that Kubernetes created"


def find_ready_pods(cluster: KubernetesCluster, node: NodeProcess, app: str, component: str) -> set[str]:
    return {
        pod["metadata"]["uid"]
        for pod in list_objects(cluster, node, app, "pods")
        if pod["metadata"]["labels"][COMPONENT_LABEL] == component
        and "deletionTimestamp" not in pod["metadata"]
        and ("Ready", "True") in [(each["type"], each["status"]) for each in pod["status"].get("conditions", ())]
    }
