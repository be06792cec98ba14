"""A network of nodes for the benchmarks, each on its own host with its own Docker engine."""

import os
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.support.node.cluster import Cluster, ClusterNode, create_cluster, start_network
from tests.support.node.harness import until
from tests.support.providers.docker_engine import IMAGE
from tools.bench.docker_engine import engine_url


@contextmanager
def run_network(
    directory: Path, size: int, images: Collection[str] = (IMAGE,), **extra: str
) -> Iterator[tuple[Cluster, list[ClusterNode]]]:
    """Yield the nodes `node1`, `node2` and so on, once the first knows the providers of the others."""
    os.environ["DOCKER_HOST"] = engine_url()  # the hosts get their images from this engine
    settings = {"IARNET_SHARING__IMAGES": "*", "IARNET_DOCKER__PUBLISH_PORTS": "20000-20999", **extra}
    with create_cluster(directory) as cluster:
        nodes = [cluster.add_node_with_engine(None, images, **settings) for _ in range(size)]
        for number, node in enumerate(nodes, 1):
            node.name = f"node{number}"
        start_network(*nodes)
        until(lambda: has_active_providers(nodes[0], size - 1), "node1 knows all providers")
        yield cluster, nodes


def has_active_providers(node: ClusterNode, peers: int) -> bool:
    """Return whether the node has discovered this many providers, and all its providers are active."""
    listing = node.api("GET", "/api/v1/providers").json()
    return len(listing["discovered"]) == peers and all(state["status"] == "active" for state in listing["providers"])
