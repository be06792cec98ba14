"""Real nodes that find each other through a real Consul agent, with the documented configuration."""

import subprocess
from collections.abc import Iterator
from contextlib import ExitStack
from ctypes import CDLL
from functools import partial
from pathlib import Path

import pytest

from tests.integration.network.discovery.harness import HTTP, create_consul, find_program
from tests.support.node import node_fork
from tests.support.node.cluster import (
    PEER_PORT,
    Cluster,
    ClusterNode,
    create_cluster,
    start_nodes,
    wait_for_convergence,
)
from tests.support.node.harness import Process, until
from tests.support.node.hosts import Host

_CLONE_NEWNS = 0x20000
CONSUL_IP = "10.130.0.1"
DOCUMENTED_CONFIG = """
discovery:
  method: "consul"
  consul:
    address: "consul:8500"
    service_name: "iarnet"
"""


class ConsulNode(ClusterNode):
    """A node with the documented `config.yaml`, for which the name `consul` leads to the test's agent."""

    def launch(self) -> Process:
        (self.directory / "config.yaml").write_text(DOCUMENTED_CONFIG)
        (self.directory / "hosts").write_text(f"127.0.0.1 localhost\n{CONSUL_IP} consul\n")
        run = partial(run_with_hosts_file, self.host, self.directory / "hosts")
        variables = {"IARNET_RESPAWN": "false", "IARNET_CONFIG": "config.yaml"}
        return node_fork.fork(run, variables | self.environment, self.directory, self.log)

    def list_addresses(self) -> set[str]:
        nodes = self.api("GET", "/peer/nodes").json()["nodes"]
        return {node["address"] for node in nodes if node["status"] == "active"}

    def has_logged(self, *words: str) -> bool:
        return any(all(word in line for word in words) for line in self.log.read_text().splitlines())


def run_with_hosts_file(host: Host, file: Path) -> None:
    assert CDLL(None).unshare(_CLONE_NEWNS) == 0
    # Without this, the next mount would propagate to the machine.
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)
    subprocess.run(["mount", "--bind", file, "/etc/hosts"], check=True)
    with host.enter():
        node_fork.run_command("up")


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Cluster]:
    """Yield a cluster whose first host runs Consul."""
    consul = create_consul(find_program("consul"), tmp_path, client_addr="0.0.0.0")
    with ExitStack() as stack, create_cluster(tmp_path, ConsulNode) as created:
        host = created.internet.add_host()
        assert host.ip == CONSUL_IP
        with host.enter():
            stack.enter_context(consul.run())
        yield created


def list_registrations(node: ClusterNode) -> set[str]:
    with node.host.enter():
        services = HTTP.get(f"http://{CONSUL_IP}:8500/v1/agent/services").json().values()
    return {f"{service['Address']}:{service['Port']}" for service in services}


def test_nodes_find_each_other_and_deregister(cluster: Cluster) -> None:
    hosts = [cluster.internet.add_host() for _ in range(3)]
    addresses = [f"{host.ip}:{PEER_PORT}" for host in hosts]
    nodes = [cluster.add_node(h, IARNET_PEER_LISTEN_ADDR=a) for h, a in zip(hosts, addresses, strict=True)]
    start_nodes(*nodes)
    for node, own in zip(nodes, addresses, strict=True):
        until(lambda n=node, o=own: n.list_addresses() == set(addresses) - {o}, f"{node.name} lists the others")
        assert [peer["verified"] for peer in node.list_peers()] == [False, False]
    assert list_registrations(nodes[0]) == set(addresses)
    assert nodes[2].down() == 0
    assert list_registrations(nodes[0]) == set(addresses[:2])


def test_members_find_each_other_but_trust_no_other_discovered_node(cluster: Cluster) -> None:
    admin, member, foreigner = cluster.add_node(), cluster.add_node(), cluster.add_node()
    stranger = cluster.add_node(IARNET_PEER_LISTEN_ADDR=f"0.0.0.0:{PEER_PORT}")
    start_nodes(admin, member, foreigner)
    foreigner.ok("network", "create")
    member.ok("network", "join", admin.ok("--json", "network", "create").json["token"], "--timeout", "60s")

    # Both members move to another port, so only Consul knows where they are.
    for node in (admin, member):
        assert node.down() == 0
        node.extra["IARNET_PEER_LISTEN_ADDR"] = ":50060"
    start_nodes(admin, member, stranger)
    wait_for_convergence(admin, member)

    for outsider in (foreigner, stranger):
        refusal = partial(admin.has_logged, "cannot connect to a peer", f"{outsider.host.ip}:{PEER_PORT}")
        until(refusal, f"the admin node has tried {outsider.name}")
        assert outsider.api("POST", "/peer/nodes", {"address": f"{admin.host.ip}:50060"}).is_error
    until(partial(foreigner.has_logged, "another network", f"{member.host.ip}:50060"), "it has tried the member")
    assert [peer["info"]["name"] for peer in admin.list_peers()] == [member.name]
    assert [peer["info"]["name"] for peer in member.list_peers()] == [admin.name]
    assert foreigner.list_peers() == []
    assert stranger.list_peers() == []
