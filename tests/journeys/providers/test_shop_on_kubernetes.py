"""A team deploys the shop to its cluster, updates it and rolls it back under load, and loses the database's pod."""

from collections.abc import Iterator
from pathlib import Path

import httpx
import pytest

from iarnet.providers.kubernetes.names import OWNER_LABEL
from tests.support.node.engine import list_engine_objects
from tests.support.node.harness import HTTP, InstalledNode, NodeProcess, run_node, until
from tests.support.node.kubernetes_node import CONTROLLERS, count_objects, list_objects
from tests.support.node.load import generate_load
from tests.support.node.repository import example
from tests.support.providers.kubernetes_cluster import KubernetesCluster
from tests.support.shop import assert_processed, keep_ordering

APP = "cluster-shop"
COMPONENTS = ("web", "api", "worker", "postgres", "redis")
OLD_TITLE, NEW_TITLE = "<title>Shop</title>", "<title>Changed</title>"


@pytest.fixture
def node(tmp_path: Path, docker_url: str, kube: KubernetesCluster) -> Iterator[NodeProcess]:
    """Run a node that builds on its Docker engine, with the cluster as the provider `cluster`."""
    for image in ("postgres:15", "redis:7"):
        kube.push_image(image)
    with run_node(tmp_path / "node", docker_url, kind=InstalledNode, IARNET_BUILDS__REGISTRY=kube.registry) as made:
        kube.delete_later("namespace", f"--selector={OWNER_LABEL}={made.owner}")
        storage = f"--config-value=storage_class={kube.create_volumes(2)}"
        made.ok("providers", "create", "cluster", f"--kubeconfig={kube.kubeconfig}", storage)
        yield made


@pytest.mark.timeout(1800)
def test_shop_on_kubernetes(node: NodeProcess, kube: KubernetesCluster, tmp_path: Path, docker_url: str) -> None:
    source = example("shop", tmp_path)
    placement = [f"--set={component}.placement.provider=cluster" for component in COMPONENTS]
    node.ok("deploy", source.url, "--name", APP, *placement, timeout_s=600)
    assert count_objects(kube, node, APP, CONTROLLERS) == {
        **{("Deployment", component): 1 for component in ("web", "api", "worker")},
        **{("StatefulSet", component): 1 for component in ("postgres", "redis")},
    }
    url = httpx.URL(node.address(APP, "web"))
    assert url.port
    assert OLD_TITLE in HTTP.get(url).text

    # A new commit and its rollback replace only what has changed, and no request fails.
    source.replace("web/page.js", OLD_TITLE, NEW_TITLE).replace(
        "api/main.py", '@app.get("/health")', '\n@app.get("/health")'
    )
    source.commit()
    before = node.containers(APP)
    with generate_load(url.port, host=url.host, path="/api/products", per_s=20) as load:
        until(lambda: load.count, "the load has begun")
        node.ok("deploy", APP)
        assert NEW_TITLE in HTTP.get(url).text
        assert {name for name, ids in node.containers(APP).items() if ids != before[name]} == {"web", "api"}
        node.ok("rollback", APP)
        assert OLD_TITLE in HTTP.get(url).text
        answered = load.count
        until(lambda: load.count > answered + 20, "the load continues after the rollback")
    assert load.failures == []

    # The database's pod is deleted while customers order. Its successor has every confirmed order.
    pods = (pod["metadata"] for pod in list_objects(kube, node, APP, "pods"))
    (database,) = (pod for pod in pods if "postgres" in pod["name"])
    with keep_ordering(str(url)) as orders:
        kube.kubectl("delete", "pod", database["name"], f"--namespace={database['namespace']}", "--now")

    # The orders also outlast a stop.
    node.ok("apps", "stop", APP)
    assert not count_objects(kube, node, APP, CONTROLLERS)
    # A stop waits until the pods have ended. The kubelet deletes their objects a moment later.
    assert {pod["status"]["phase"] for pod in list_objects(kube, node, APP, "pods")} <= {"Succeeded", "Failed"}
    until(lambda: not count_objects(kube, node, APP, "pods"), "the kubelet deletes the pods")
    node.ok("apps", "start", APP)
    assert_processed(node.address(APP, "web"), orders)

    node.ok("apps", "rm", APP, "--yes", "--delete-data")
    until(lambda: not count_objects(kube, node, APP), "nothing is left in the cluster", 120)
    assert list_engine_objects(docker_url, APP) == []
