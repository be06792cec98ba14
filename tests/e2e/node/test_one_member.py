"""Two processes on two hosts are one member of a network and of a group, whichever of them is lost."""

import signal
import time
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.e2e.federation.test_adoption import list_active, list_adoptable
from tests.e2e.federation.test_groups import get_group
from tests.e2e.node.test_crash import SLOW, wait_for_deployment
from tests.support.node.busybox import application, server, worker
from tests.support.node.cluster import PEER_PORT, Cluster, ClusterNode, start_nodes
from tests.support.node.harness import until
from tests.support.node.hosts import create_internet
from tests.support.node.topology import Topology, run_topology
from tests.support.providers.docker_engine import IMAGE

pytestmark = pytest.mark.timeout(900)

NODE = "one"
"""The first process names the node."""


class Process(ClusterNode):
    @property
    def token(self) -> str:
        return Path(self.extra.get("IARNET_TOKEN_FILE", self.data / "token")).read_text().strip()


@dataclass(frozen=True)
class Network:
    topology: Topology
    one: ClusterNode
    other: ClusterNode
    peer: ClusterNode

    def wait_for_leader(self, leader: ClusterNode) -> None:
        """Wait until the peer knows exactly one healthy member, at the leader's address."""
        until(lambda: self.topology.find_leader() == leader.name, f"{leader.name} leads")
        began, expected = time.monotonic(), [(NODE, f"{leader.host.ip}:{PEER_PORT}", "alive", "")]

        def list_members() -> list[tuple[str, ...]]:
            peers = self.peer.list_peers()
            return [(p["info"]["name"], p["info"]["address"], p["status"], p["problem"]) for p in peers]

        until(lambda: list_members() == expected, f"the peer lists {expected}")
        print(f"the peer knew {leader.name}'s address {time.monotonic() - began:.1f} s after it began to lead")
        until(lambda: leader.api("GET", "/api/v1/groups/lab").is_success, "the leader answers")
        for node in (leader, self.peer):
            until(lambda node=node: get_group(node)["is_ordered"], f"the group works on {node.name}", 90)
            assert {each["name"] for each in get_group(node)["members"]} == {NODE, "peer"}

    def begin_deployment(self, through: ClusterNode, directory: Path) -> str:
        """Start a deployment that waits for `finish_deployment`, and return the ID of its first container."""
        there = {"placement": "{provider: peer}"}
        source = application(directory, server("web", SLOW, **there), worker("second", needs="[web]", **there))
        through.ok("deploy", source.url, "--name", directory.name, "--detach")

        def list_started() -> list[str]:
            deployment = through.api("GET", f"/api/v1/apps/{directory.name}").json()["deployment"]
            assert not deployment or deployment["status"] == "running", deployment
            return self.list_containers(directory.name)

        return until(list_started, "the first component runs", 120)[0]

    def finish_deployment(self, survivor: ClusterNode, app: str, container: str) -> None:
        self.peer.engine.docker("exec", container, "touch", "/tmp/go")
        self.wait_for_leader(survivor)
        assert (deployment := wait_for_deployment(survivor, app))["status"] == "succeeded", deployment
        assert (len(running := self.list_containers(app)), container in running) == (2, True), running
        assert self.peer.get(survivor.address(app) + "/go").is_success
        until(lambda: app in list_adoptable(self.peer), "the peer has the record for an adoption")

    def list_containers(self, app: str) -> list[str]:
        found = self.peer.engine.docker("ps", "--format", '{{.ID}} {{.Label "iarnet.app"}}').splitlines()
        return [line.split()[0] for line in found if line.endswith(app)]


@pytest.fixture
def network(tmp_path: Path, docker_url: str) -> Iterator[Network]:
    with (
        create_internet() as internet,
        run_topology(tmp_path, docker_url, internet.connect_machine()) as topology,
        closing(Cluster(tmp_path, internet, Process)) as cluster,
    ):
        one, other = (cluster.add_node(None, "none", **topology.shared) for _ in range(2))
        peer = cluster.add_node_with_engine(IARNET_SHARING__IMAGES=IMAGE)
        one.name, other.name, peer.name = NODE, "other", "peer"
        try:
            start_nodes(one, peer)
            start_nodes(other)
            yield Network(topology, one, other, peer)
        finally:
            for node in cluster.nodes:  # pytest shows this after a failure
                print(f"--- {node.name}", *(line[:400] for line in node.tail(40).splitlines()), sep="\n")


def test_either_process_finishes_a_deployment_to_a_peer(network: Network, tmp_path: Path) -> None:
    one, other, peer = network.one, network.other, network.peer
    other.ok("network", "create")
    peer.ok("network", "join", other.ok("--json", "network", "tokens", "create", "--admin").json["token"])
    until(lambda: "peer" in list_active(one), "the node sees the peer's engine")
    one.ok("network", "groups", "create", "lab")
    one.ok("network", "groups", "invite", "lab", "peer")
    peer.ok("network", "groups", "join", "lab")
    network.wait_for_leader(one)

    container = network.begin_deployment(other, tmp_path / "lost-follower")
    other.kill()
    network.finish_deployment(one, "lost-follower", container)
    start_nodes(other)

    container = network.begin_deployment(other, tmp_path / "lost-leader")
    one.ok("network", "trust", "add", "peer")
    before = one.describe_membership()
    one.host.power_off()
    network.finish_deployment(other, "lost-leader", container)
    after = other.describe_membership()
    kept = ("node_id", "name", "network_id", "role", "trust")
    assert [after[key] for key in kept] == [before[key] for key in kept]
    tokens = other.api("GET", "/api/v1/network/tokens").json()["tokens"]
    assert [each["status"] for each in tokens if each["admin"]] == ["used"]

    # A leader that was only paused has the node's key, but must not displace its successor.
    other.ok("network", "trust", "rm", "peer")
    one.host.power_on()
    start_nodes(one)
    assert other.process
    other.process.send_signal(signal.SIGSTOP)
    try:
        network.wait_for_leader(one)
    finally:
        other.process.send_signal(signal.SIGCONT)
    until(lambda: '"leads": false' in other.log.read_text().partition("leadership lost")[2], "it follows")
    network.wait_for_leader(one)
    assert [(shown := one.describe_membership())["trust"], shown["problems"]] == [[], []], shown

    # The follower's address also leads to the node.
    until(lambda: peer.cli("network", "peers", "add", f"{other.host.ip}:{PEER_PORT}").code == 0, "it forwards")
    assert peer.list_statuses() == {NODE: "alive"}
