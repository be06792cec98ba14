"""The smallest network with high availability: three hosts with engines, of which two are admin nodes."""

import sqlite3
from collections.abc import Collection
from contextlib import closing

from tests.support.node.cluster import Cluster, ClusterNode, start_nodes, wait_for_convergence
from tests.support.node.harness import until
from tests.support.providers.docker_engine import IMAGE


def start_three_hosts(
    cluster: Cluster, images: Collection[str] = (IMAGE,), **extra: str
) -> tuple[ClusterNode, ClusterNode, ClusterNode]:
    """Start the admin nodes `n1` and `n2` and the member `n3`, with the commands of the guide."""
    n1, n2, n3 = nodes = [
        cluster.add_node_with_engine(images=images, IARNET_DOCKER__PUBLISH_PORTS="20000-20999", **extra)
        for _ in range(3)
    ]
    for number, node in enumerate(nodes, 1):
        node.name = f"n{number}"
    start_nodes(*nodes)
    n1.ok("network", "create")
    n2.ok("network", "join", n1.ok("--json", "network", "tokens", "create", "--admin").json["token"])
    n3.ok("network", "join", n1.create_token())
    wait_for_convergence(*nodes)
    for node in (n2, n3):
        n1.ok("network", "trust", "add", node.name)
    until(lambda: {"n2", "n3"} <= _list_active_providers(n1), "n1 sees the providers of its peers")
    return n1, n2, n3


def is_controller(node: ClusterNode, app: str) -> bool:
    """Return whether an application is in a node's own store. Its API also shows those of other controllers."""
    with closing(sqlite3.connect(f"file:{node.data / 'iarnet.db'}?mode=ro", uri=True, timeout=30)) as database:
        return database.execute("SELECT 1 FROM apps WHERE name = ?", [app]).fetchone() is not None


def _list_active_providers(node: ClusterNode) -> set[str]:
    states = node.api("GET", "/api/v1/providers").json()["providers"]
    return {state["info"]["id"] for state in states if state["status"] == "active"}
