"""An API and two workers on one machine, with the same peer port, and each with its own link to Temporal."""

import time
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.support.node.busybox import application, server
from tests.support.node.harness import NodeProcess, until
from tests.support.node.threaded_relay import ThreadedRelay, run_relay
from tests.support.node.topology import Api, Topology, Worker, run_processes, run_topology
from tests.support.ports import find_free_address

OUTAGE_S = 16
"""Longer than a leader keeps the lease without Temporal."""


@dataclass(frozen=True)
class Node:
    topology: Topology
    api: Api
    workers: tuple[Worker, Worker]
    temporal_links: dict[str, ThreadedRelay]

    def wait_for_roles(self) -> tuple[Worker, Worker]:
        """Return the leader and the other worker, once the leader answers."""
        until(lambda: self.api.api("GET", "/api/health").json()["status"] == "ok", "the leader answers")
        name = self.topology.find_leader()
        leader, follower = sorted(self.workers, key=lambda each: each.name != name)
        return leader, follower

    def list_grpc_servers(self) -> list[NodeProcess]:
        return [each for each in (self.api, *self.workers) if (each.data / "grpc_address").exists()]


@pytest.fixture(scope="module")
def running(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[Node]:
    with run_topology(tmp_path_factory.mktemp("handover"), docker_url) as topology, ExitStack() as stack:
        api, workers = topology.api("api"), (topology.worker("one"), topology.worker("other"))
        ports = {"IARNET_PEER_LISTEN_ADDR": find_free_address(), "IARNET_NETWORK__JOIN_LISTEN_ADDR": "127.0.0.1:0"}
        links = {each.name: stack.enter_context(run_relay(topology.temporal_address)) for each in workers}
        api.extra |= ports
        for each in workers:
            each.extra |= ports | {"IARNET_TEMPORAL__ADDRESS": f"127.0.0.1:{links[each.name].port}"}
        stack.enter_context(run_processes(docker_url, api, *workers))
        yield Node(topology, api, workers, links)


@pytest.fixture
def node(running: Node) -> Iterator[Node]:
    """Show all logs after a failure."""
    yield running
    for process in (running.api, *running.workers):
        print(f"--- {process.name}\n{process.tail(40)}")


def test_leader_gets_the_peer_port_although_the_api_started_first(node: Node) -> None:
    leader, _ = node.wait_for_roles()
    until(lambda: node.list_grpc_servers() == [leader], "only the leader listens")
    node.api.ok("network", "create")
    until(lambda: "peer service listening" in leader.log.read_text(), "the leader accepts members")


def test_leader_hands_over_only_if_another_process_reaches_temporal(node: Node, repositories: Path) -> None:
    leader, follower = node.wait_for_roles()
    lease = node.topology.query("SELECT holder, epoch FROM leader_lease")
    for link in node.temporal_links.values():
        link.cut()
    time.sleep(OUTAGE_S)
    assert node.topology.query("SELECT process::json->>'reaches_temporal' FROM node_processes").count("false") == 2
    assert node.topology.query("SELECT holder, epoch FROM leader_lease") == lease
    assert "handing over" not in leader.log.read_text()

    node.temporal_links[follower.name].restore()
    began = time.monotonic()
    until(lambda: node.topology.find_leader() == follower.name, "the process that reaches Temporal leads", 90)
    print(f"the lead moved after {time.monotonic() - began:.1f} s")
    node.wait_for_roles()
    node.api.ok("apps", "import", application(repositories / "handed-over", server()).url, "--name", "handed-over")
    until(lambda: "peer service listening" in follower.log.read_text(), "the peer port follows the lead")

    # The former leader can lead again.
    node.temporal_links[leader.name].restore()
    assert follower.down() == 0
    until(lambda: node.topology.find_leader() == leader.name, "the lead returns")
    node.wait_for_roles()
