"""PostgreSQL moves under a continuous writer, while the node is killed at every step, and loses no row."""

import json
import shlex
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import httpx
import pytest

from iarnet.models.volume_helper import HELPER_IMAGE
from iarnet.providers.docker.gateway_container import DEFAULT_BASE_IMAGE
from iarnet.runtime.fault_injection import FAULT_POINTS
from tests.support.node.cluster import Cluster, ClusterNode, create_cluster, start_network, start_nodes
from tests.support.node.harness import until
from tests.support.node.mixed_network import forward_loopback_port
from tests.support.node.repository import repository
from tests.support.providers.kubernetes_cluster import KubernetesCluster
from tests.support.providers.kubernetes_links import link_hosts

# A move restarts the node up to 14 times, and a new cluster first receives three large images.
pytestmark = pytest.mark.timeout(900)

POSTGRES = "postgres:15"
IMAGES = (POSTGRES, HELPER_IMAGE, DEFAULT_BASE_IMAGE)
WITHIN_S = 300

KILLS = (
    *("move.opened", "move.claimed", "helper.started", "move.transferring", "move.copied"),
    *("instance.drained", "container.removed", "move.transferring", "move.synchronized", "move.verified"),
    *("move.switched", "instance.intended", "instance.ready", "move.cleaned"),
)
"""In the order in which a move reaches them. The second `move.transferring` is in the final pass."""

KUBERNETES_KILLS = (
    "move.transferring",  # the helper's pod is replaced by one with the same name
    "container.removed",  # makes the next kill fall into the final pass
    "move.transferring",
    "move.switched",  # the helper still mounts the claim that the server needs
    "instance.ready",  # the server's pod exists already
    "move.cleaned",
)
"""The kills after which the recovery depends on the type of the target."""

# A row counts as acknowledged once the server has confirmed its commit.
_WRITER = (
    'n=0; while :; do n=$((n+1)); psql -qc "CREATE TABLE IF NOT EXISTS entries (n int); '
    'INSERT INTO entries VALUES ($n)" 2>/dev/null && echo $n >> /tmp/acknowledged; sleep 0.1; done'
)
_MANIFEST = {
    "components": {
        "db": {
            "kind": "database",
            "image": POSTGRES,
            "ports": ["5432/tcp"],
            "env": {"POSTGRES_HOST_AUTH_METHOD": "trust"},
            "capabilities": ["CHOWN", "DAC_OVERRIDE", "FOWNER", "SETGID", "SETUID"],
            "health": {"type": "command", "command": ["pg_isready", "-h", "127.0.0.1"]},
            "placement": {"provider": "local-docker"},
        },
        "writer": {
            "kind": "worker",
            "image": POSTGRES,
            "command": shlex.join(["sh", "-c", _WRITER]),
            "env": {"PGHOST": "db", "PGUSER": "postgres", "PGCONNECT_TIMEOUT": "3"},
            "health": "none",
            "needs": ["db"],
            "placement": {"provider": "local-docker"},
        },
    }
}


@dataclass
class Ledger:
    """The application, on a controller and at most one other place."""

    controller: ClusterNode
    app: str
    peer: ClusterNode | None = None
    kube: KubernetesCluster | None = None
    namespace: str = ""

    def deploy(self, directory: Path) -> None:
        source = repository(directory / self.app, iarnet_DOT_yaml=json.dumps(_MANIFEST))
        self.controller.ok("deploy", source.url, "--name", self.app)
        self.wait_for_writes()

    def list_servers(self) -> list[str]:
        """Ask the engines and the cluster, not the node, where a server may be running."""
        nodes = [node for node in (self.controller, self.peer) if node]
        found = [node.name for node in nodes for name in node.list_containers(self.app) if "-db-" in name]
        if self.kube:
            pods = self.kube.get("pods", f"--namespace={self.namespace}", "--selector=iarnet.component=db")
            found += ["k8s" for _ in pods["items"]]
        return found

    def list_acknowledged(self) -> set[int]:
        done = self.controller.cli("exec", "-a", self.app, "writer", "--", "cat", "/tmp/acknowledged")
        return {int(line) for line in done.out.split()} if done.code == 0 else set()

    def wait_for_writes(self) -> None:
        before = len(self.list_acknowledged())
        until(lambda: len(self.list_acknowledged()) > before + 3, "the writer's rows are committed", WITHIN_S)

    def require_all_rows(self) -> None:
        self.wait_for_writes()
        acknowledged = self.list_acknowledged()
        query = ("psql", "-U", "postgres", "-Atc", "SELECT n FROM entries")
        stored = {int(line) for line in self.controller.ok("exec", "-a", self.app, "db", "--", *query).out.split()}
        assert acknowledged - stored == set()

    def get_move(self) -> dict[str, Any]:
        return dict(self.controller.api("GET", f"/api/v1/moves?app={self.app}").json()["moves"][0])

    def has_ended(self) -> bool:
        """Return whether the node responds, and reports that the move has ended."""
        with suppress(httpx.TransportError, FileNotFoundError, ValueError):
            return bool(self.get_move()["status"] != "running")
        return False

    def move_with_kills(self, target: str, points: Sequence[str]) -> None:
        node, writer = self.controller, self.controller.containers(self.app)["writer"]
        faults = Path(node.extra["IARNET_FAULTS"])
        for number, point in enumerate(points):
            (faults / point).touch()
            if number:
                node.start()
            else:
                node.cli("apps", "move", "-a", self.app, "db", "--to", target, "--detach")
            until(lambda: node.is_dead or self.has_ended(), f"the node is killed at {point}", WITHIN_S)
            assert node.is_dead, (point, self.get_move())
            assert not (faults / point).exists(), node.tail()
            assert len(self.list_servers()) <= 1, point
        start_nodes(node)
        until(lambda: self.get_move()["status"] != "running", "the move has ended", WITHIN_S)
        assert self.get_move()["status"] == "awaiting-confirmation", self.get_move()
        until(lambda: node.api("GET", f"/api/v1/apps/{self.app}").json()["status"] == "running", "the app runs")
        assert node.containers(self.app)["writer"] == writer, "the writer's record of its rows is complete"
        self.require_all_rows()

    def list_volumes(self) -> list[str]:
        return sorted(
            v["provider_id"] for v in self.controller.ok("--json", "volumes", "ls", self.app).json["volumes"]
        )


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Cluster]:
    with create_cluster(tmp_path / "nodes") as cluster:
        yield cluster


def add_controller(cluster: Cluster, directory: Path, **settings: str) -> ClusterNode:
    (directory / "faults").mkdir()
    return cluster.add_node_with_engine(images=IMAGES, IARNET_FAULTS=str(directory / "faults"), **settings)


def test_every_fault_point_is_visited() -> None:
    assert {point for point in FAULT_POINTS if point.startswith(("move.", "helper."))} <= {*KILLS} <= {*FAULT_POINTS}


def test_database_moves_to_another_node_and_back(cluster: Cluster, tmp_path: Path) -> None:
    controller = add_controller(cluster, tmp_path)
    peer = cluster.add_node_with_engine(images=IMAGES, IARNET_SHARING__IMAGES="*")
    start_network(controller, peer)
    until(lambda: peer.name in controller.ok("providers").out, "the peer's provider is listed")
    ledger = Ledger(controller, "nomad", peer=peer)
    ledger.deploy(tmp_path)

    ledger.move_with_kills(peer.name, KILLS)
    assert ledger.list_servers() == [peer.name]
    assert peer.name in ledger.list_volumes()
    assert (
        "iarnet volumes moves confirm"
        in controller.cli("apps", "move", "-a", "nomad", "db", "--to", "local-docker").err
    )

    controller.ok("volumes", "moves", "confirm", "-a", "nomad", "--yes")
    assert "iarnet-nomad-db" not in controller.engine.docker("volume", "ls")
    assert (
        "moved db to local-docker" in controller.ok("apps", "move", "-a", "nomad", "db", "--to", "local-docker").out
    )
    ledger.require_all_rows()
    controller.ok("volumes", "moves", "confirm", "-a", "nomad", "--yes")
    assert (ledger.get_move()["status"], ledger.list_servers()) == ("completed", [controller.name])
    assert (peer.list_containers(stopped=True), peer.engine.docker("volume", "ls", "--quiet").split()) == ([], [])


@pytest.mark.parametrize(
    "kills",
    [
        pytest.param(KUBERNETES_KILLS, id="cluster-steps"),
        pytest.param(KILLS, id="every-step", marks=pytest.mark.release),
    ],
)
def test_database_moves_from_docker_to_kubernetes(
    cluster: Cluster, kube: KubernetesCluster, tmp_path: Path, kills: Sequence[str]
) -> None:
    with ExitStack() as stack:
        namespace, storage_class = kube.create_namespace(), kube.create_volumes(1)
        controller = add_controller(cluster, tmp_path, IARNET_BUILDS__REGISTRY=kube.registry)
        stack.enter_context(link_hosts(kube, controller.host))
        stack.enter_context(forward_loopback_port(controller.host, int(kube.registry.rpartition(":")[2])))
        start_network(controller)
        options = ("--namespace", namespace, "--config-value", f"storage_class={storage_class}")
        controller.ok("providers", "create", "k8s", "--kubeconfig", str(kube.kubeconfig), *options)
        ledger = Ledger(controller, "settler", kube=kube, namespace=namespace)
        ledger.deploy(tmp_path)

        ledger.move_with_kills("k8s", kills)
        assert ledger.list_servers() == ["k8s"]
        assert (
            kube.get("statefulsets", f"--namespace={namespace}", "-l=iarnet.component=iarnet-helper")["items"] == []
        )
        controller.ok("volumes", "moves", "confirm", "-a", "settler", "--yes")
        assert "iarnet-settler-db" not in controller.engine.docker("volume", "ls")
        ledger.require_all_rows()
