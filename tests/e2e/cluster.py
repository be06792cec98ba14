"""Members of a network as real node processes, each on its own host."""

import signal
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from typing import Any

from tests.e2e.harness import until
from tests.e2e.hosts import Host, HostedNode, Internet, create_internet

PEER_PORT = 50051


class ClusterNode(HostedNode):
    """A node with the default peer port, and views of its network."""

    def describe_membership(self) -> Any:
        return self.api("GET", "/api/v1/network").json()

    def create_token(self) -> str:
        return str(self.ok("--json", "network", "token").json["token"])

    def list_peers(self) -> list[Any]:
        return list(self.api("GET", "/api/v1/peers").json()["peers"])

    def list_statuses(self) -> dict[str, str]:
        """Return the status of each verified peer by its name."""
        return {peer["info"]["name"]: peer["status"] for peer in self.list_peers() if peer["verified"]}

    def list_peer_connections(self) -> set[tuple[str, ...]]:
        """Return both ends of the host's established TCP connections from or to a peer port."""
        lines = self.host.run("ss", "--no-header", "--tcp", "--numeric", "state", "established").splitlines()
        return {tuple(line.split()[2:4]) for line in lines if f":{PEER_PORT}" in line}

    def tail(self, lines: int = 30) -> str:
        """Return the end of the log, without the requests of the test's polling."""
        return "\n".join([line for line in super().tail(10_000).splitlines() if "api.access" not in line][-lines:])

    def wait_until_up(self) -> None:
        until(self._is_up, f"{self.name} is up", 120)


class Cluster:
    """Creates nodes, and stops them at the end. By default they have no Docker engine and no gateway."""

    def __init__(self, directory: Path, internet: Internet, kind: type[ClusterNode]) -> None:
        self.internet = internet
        self._kind = kind
        self._directory = directory
        self._nodes: list[ClusterNode] = []

    def add_node(self, host: Host | None = None, docker_url: str = "none", **extra: str) -> ClusterNode:
        """Create a node without starting it, by default on a new host that all others can reach."""
        defaults = {"IARNET_PEER_LISTEN_ADDR": f":{PEER_PORT}", "IARNET_GATEWAY__ENABLED": "false"}
        directory = self._directory / f"node{len(self._nodes)}"
        node = self._kind(directory, docker_url, extra=defaults | extra, host=host or self.internet.add_host())
        self._nodes.append(node)
        return node

    def close(self) -> None:
        """Stop all nodes concurrently."""
        with ExitStack() as stack:
            for node in self._nodes:
                stack.callback(node.cleanup)
                if node.process:
                    node.process.send_signal(signal.SIGTERM)


@contextmanager
def create_cluster(directory: Path, kind: type[ClusterNode] = ClusterNode) -> Iterator[Cluster]:
    """Yield a cluster without nodes. Skips like `create_internet`."""
    with create_internet() as internet, closing(Cluster(directory, internet, kind)) as cluster:
        yield cluster


def start_nodes(*nodes: ClusterNode) -> None:
    """Start nodes concurrently, and wait for their APIs."""
    for node in nodes:
        node.start()
    for node in nodes:
        node.wait_until_up()


def wait_for_statuses(observer: ClusterNode, expected: Mapping[str, str]) -> None:
    """Wait until the observer's table has exactly these members, by name."""
    try:
        until(lambda: observer.list_statuses() == expected, f"{observer.name} lists {expected}", 90)
    except AssertionError as error:
        raise AssertionError(f"{error}\n{observer.list_peers()}\n{observer.tail()}") from None


def wait_for_convergence(*nodes: ClusterNode) -> None:
    """Wait until each node lists all others as alive."""
    for node in nodes:
        wait_for_statuses(node, {other.name: "alive" for other in nodes if other is not node})
