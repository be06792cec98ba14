"""A node whose own provider is a test cluster, and the objects that it leaves there."""

from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import httpx

from iarnet.providers.kubernetes.names import APP_LABEL, COMPONENT_LABEL, OWNER_LABEL
from tests.support.node.harness import HTTP, NodeProcess, run_node, until
from tests.support.providers.docker_engine import IMAGE, engine_url
from tests.support.providers.kubernetes_cluster import KubernetesCluster

CONTROLLERS = "deployments,statefulsets,jobs"
ALL_KINDS = (
    f"namespaces,{CONTROLLERS},replicasets,pods,services,secrets,configmaps,persistentvolumeclaims,"
    "poddisruptionbudgets,networkpolicies,ingresses"
)


@contextmanager
def run_cluster_node(directory: Path, cluster: KubernetesCluster, **settings: str) -> Iterator[NodeProcess]:
    """Run a node in the mode `k8s`, without a Docker engine, that gives each application a namespace."""
    cluster.push_image(IMAGE)
    defaults = {
        "IARNET_DOCKER__HOST": "none",
        "IARNET_KUBERNETES__KUBECONFIG": str(cluster.kubeconfig),
        "IARNET_KUBERNETES__NAMESPACE_PER_APP": "true",
        "IARNET_KUBERNETES__STORAGE_CLASS": cluster.create_volumes(4),
        "IARNET_BUILDS__REGISTRY": cluster.registry,
    }
    with run_node(directory, engine_url(), **(defaults | settings)) as node:
        cluster.delete_later("namespace", f"--selector={OWNER_LABEL}={node.owner}")
        yield node


def get_when_routed(url: str) -> httpx.Response:
    """Return the first response from a node port. kube-proxy routes it to a replacement pod only after a delay."""

    def try_request() -> list[httpx.Response]:
        try:
            return [HTTP.get(url)]
        except httpx.ConnectError:
            return []

    return until(try_request, f"{url} accepts connections")[0]


def list_objects(cluster: KubernetesCluster, node: NodeProcess, app: str, kinds: str = ALL_KINDS) -> list[Any]:
    """Return the objects of a node's application, including those that are being deleted."""
    selector = f"--selector={OWNER_LABEL}={node.owner},{APP_LABEL}={app}"
    return list(cluster.get(kinds, "--all-namespaces", selector)["items"])


def count_objects(
    cluster: KubernetesCluster, node: NodeProcess, app: str, kinds: str = ALL_KINDS
) -> Counter[tuple[str, str]]:
    """Count the objects of a node's application by kind and component."""
    found = list_objects(cluster, node, app, kinds)
    return Counter((each["kind"], each["metadata"]["labels"].get(COMPONENT_LABEL, "")) for each in found)
