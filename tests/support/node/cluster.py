"""Members of a network as real node processes, each on its own host."""

import shutil
import signal
from collections.abc import Collection, Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path
from typing import Any

import psutil

from tests.conftest import skip_missing
from tests.support.node.harness import until
from tests.support.node.hosts import Host, HostedNode, Internet, create_internet
from tests.support.providers.docker_engine import IMAGE, engine_url, sweeping_client
from tools.cluster.engines import PROGRAMS, Engine, create_engine, ensure_template
from workers.temporal.embedded_server import find_temporal_processes

PEER_PORT = 50051


class ClusterNode(HostedNode):
    """A node with the default peer port, and views of its network."""

    engine: Engine
    """Set by `Cluster.add_node_with_engine`."""

    def kill_host(self) -> None:
        """Cut the power: the node, Temporal, Envoy, the engine and its containers end, and nothing answers."""
        assert self.process
        self.host.power_off()
        self.engine.kill()
        self.process.wait(10)
        for process in find_temporal_processes(self.data):  # they are outside the host's network namespace
            with suppress(psutil.NoSuchProcess):
                process.kill()

    def restart_host(self) -> None:
        """Start the engine and the node after `kill_host`, with their data, and wait for the API."""
        self.host.power_on()
        self.engine.start()
        self.engine.wait_until_up()
        start_nodes(self)

    def list_containers(self, app: str = "", *, stopped: bool = False) -> list[str]:
        """Ask the engine for the instance names of its running containers, whichever node manages them."""
        label = f"label=iarnet.app={app}" if app else "label=iarnet.app"
        names = self.engine.docker("ps", f"--all={stopped}", "--filter", label, '--format={{.Label "iarnet.name"}}')
        return sorted(names.split())

    def describe_membership(self) -> Any:
        return self.api("GET", "/api/v1/network").json()

    def create_token(self) -> str:
        return str(self.ok("--json", "network", "tokens", "create").json["token"])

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
        self.nodes: list[ClusterNode] = []
        self._engines = ExitStack()

    def add_node(self, host: Host | None = None, docker_url: str = "none", **extra: str) -> ClusterNode:
        """Create a node without starting it, by default on a new host that all others can reach."""
        node = self._create_node(host, docker_url, extra)
        if docker_url != "none":  # otherwise another test process takes its containers for those of a killed run
            self._engines.enter_context(sweeping_client(docker_url, node.name))
        return node

    def _create_node(self, host: Host | None, docker_url: str, extra: dict[str, str]) -> ClusterNode:
        defaults = {"IARNET_PEER_LISTEN_ADDR": f":{PEER_PORT}", "IARNET_GATEWAY__ENABLED": "false"}
        directory = self._directory / f"node{len(self.nodes)}"
        node = self._kind(directory, docker_url, extra=defaults | extra, host=host or self.internet.add_host())
        self.nodes.append(node)
        return node

    def add_node_with_engine(
        self, host: Host | None = None, images: Collection[str] = (IMAGE,), **extra: str
    ) -> ClusterNode:
        """Like `add_node`, with a gateway and a running engine that has these images of the machine's engine.

        The host reaches no registry. All its processes are killed at the end, also if the test run is killed.
        """
        if not all(map(shutil.which, PROGRAMS)):
            skip_missing(f"one of {', '.join(PROGRAMS)}")
        host = host or self.internet.add_host()
        template = ensure_template(engine_url(), images) if images else None
        engine = self._engines.enter_context(create_engine(host, template))
        engine.start()
        engine.wait_until_up()
        defaults = {"IARNET_GATEWAY__ENABLED": "true", "IARNET_GATEWAY__THREADS": "2"}
        node = self._create_node(host, engine.url, defaults | extra)
        node.engine = engine
        return node

    def close(self) -> None:
        """Stop all nodes concurrently, and remove their engines."""
        with ExitStack() as stack:
            stack.push(self._engines)
            for node in self.nodes:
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


def start_network(admin: ClusterNode, *others: ClusterNode) -> None:
    """Start the nodes, create a network on `admin`, let the others join, and wait until all know each other."""
    start_nodes(admin, *others)
    admin.ok("network", "create")
    for node in others:
        node.ok("network", "join", admin.create_token(), "--timeout", "60s")
    wait_for_convergence(admin, *others)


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
