"""Members of a network on hosts in network namespaces, one of them behind NAT, with the default gossip settings."""

import shutil
import socket
import ssl
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from cryptography import x509

from tests.support.node.cluster import (
    PEER_PORT,
    Cluster,
    ClusterNode,
    create_cluster,
    start_nodes,
    wait_for_convergence,
    wait_for_statuses,
)
from tests.support.node.harness import until


@dataclass(frozen=True)
class Members:
    admin: ClusterNode
    public: ClusterNode
    natted: ClusterNode

    def __iter__(self) -> Iterator[ClusterNode]:
        return iter((self.admin, self.public, self.natted))

    def list_others(self, node: ClusterNode) -> list[ClusterNode]:
        return [other for other in self if other is not node]

    def wait_until_listed(self, node: ClusterNode, status: str) -> None:
        """Wait until both other nodes list `node` with this status, and each other as alive."""
        first, second = self.list_others(node)
        wait_for_statuses(first, {node.name: status, second.name: "alive"})
        wait_for_statuses(second, {node.name: status, first.name: "alive"})

    def heal_partitions(self) -> None:
        for node in self:
            node.host.accept_all_packets()


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Cluster]:
    with create_cluster(tmp_path) as created:
        yield created


@pytest.fixture
def members(cluster: Cluster) -> Iterator[Members]:
    """Create a network. One node joins by command, and the one behind NAT with only a token in its environment."""
    admin, public = cluster.add_node(), cluster.add_node()
    start_nodes(admin, public)
    token = admin.ok("--json", "network", "create").json["token"]
    natted = cluster.add_node(cluster.internet.add_host_behind_nat(), IARNET_NETWORK__JOIN_TOKEN=admin.create_token())
    natted.start()
    public.ok("network", "join", token, "--timeout", "60s")
    natted.wait_until_up()
    wait_for_convergence(admin, public, natted)
    yield Members(admin, public, natted)
    for node in (admin, public, natted):
        assert [line for line in node.log.read_text().splitlines() if '"level": "error"' in line] == []


def find_peer(observer: ClusterNode, node: ClusterNode) -> Any:
    return next(peer for peer in observer.list_peers() if peer["info"]["name"] == node.name)


def read_served_expiry(node: ClusterNode) -> object:
    """Return the expiry of the certificate on the peer port. TLS 1.3 shows it before the client is refused."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_alpn_protocols(["h2"])
    with (
        node.host.enter(),
        context.wrap_socket(socket.create_connection((node.host.ip, PEER_PORT), 60)) as connection,
    ):
        return x509.load_der_x509_certificate(connection.getpeercert(binary_form=True) or b"").not_valid_after_utc


@pytest.mark.main_path
def test_members_see_each_other_until_one_is_revoked(members: Members) -> None:
    admin, public, natted = members
    assert [find_peer(natted, node)["info"]["mode"] for node in (admin, public)] == ["Master", "Slave"]
    for node in members:
        for other in members.list_others(node):
            assert node.api("GET", f"/api/v1/peers/{other.name}/health").json()["reachable"]
    assert natted.api("POST", "/peer/nodes", {"address": f"{public.host.ip}:{PEER_PORT}"}).status_code == 201
    natted.ok("network", "remote-access", "off")
    until(lambda: not find_peer(public, natted)["info"]["allow_remote_access"], "the switch is gossiped")

    connections = public.list_peer_connections()
    assert connections
    admin.ok("network", "revoke", public.name, "--yes")
    members.wait_until_listed(public, "revoked")
    until(lambda: not connections & public.list_peer_connections(), "the revoked node's connections are closed")
    until(lambda: not public.describe_membership()["connected_peers"], "the revoked node has no link")
    refused = public.api("POST", "/peer/nodes", {"address": f"{admin.host.ip}:{PEER_PORT}"})
    assert (refused.status_code, "revoked" in refused.json()["detail"]) == (409, True)


def test_stopped_and_killed_nodes_return(members: Members) -> None:
    for node in members:
        node_id = node.describe_membership()["node_id"]
        node.kill()
        members.wait_until_listed(node, "dead")
        node.up()
        wait_for_convergence(*members)
        assert node.describe_membership()["node_id"] == node_id
    assert members.natted.down() == 0
    members.wait_until_listed(members.natted, "left")
    members.natted.up()
    wait_for_convergence(*members)


def test_tables_converge_after_partitions(members: Members) -> None:
    admin, public, natted = members

    def isolate(node: ClusterNode) -> None:
        node.host.drop_packets_from(*(other.host for other in members.list_others(node)))
        for other in members.list_others(node):
            other.host.drop_packets_from(node.host)

    def switch_remote_access(node: ClusterNode, enabled: bool) -> None:
        node.ok("network", "remote-access", "on" if enabled else "off")

    def heal_and_wait(node: ClusterNode, enabled: bool) -> None:
        members.heal_partitions()
        wait_for_convergence(*members)
        others = members.list_others(node)
        until(
            lambda: all(find_peer(o, node)["info"]["allow_remote_access"] == enabled for o in others), "it is known"
        )

    # Two-way: each side declares the other dead, and a change on one side arrives afterwards.
    isolate(natted)
    members.wait_until_listed(natted, "dead")
    wait_for_statuses(natted, {admin.name: "dead", public.name: "dead"})
    switch_remote_access(natted, False)
    heal_and_wait(natted, False)

    # One-way: the node can send, but hears nothing.
    public.host.drop_packets_from(admin.host, natted.host)
    switch_remote_access(public, False)
    members.wait_until_listed(public, "dead")
    heal_and_wait(public, False)

    # Flapping: the partition ends as soon as it is noticed, and returns as soon as one node has recovered.
    for flap in range(5):
        isolate(admin)
        until(lambda: public.list_statuses()[admin.name] != "alive", "the partition is noticed")
        switch_remote_access(admin, bool(flap % 2))
        members.heal_partitions()
        until(lambda: public.list_statuses()[admin.name] == "alive", "one node has recovered")
    heal_and_wait(admin, False)


def test_restarted_node_finds_the_network_without_its_inviter(cluster: Cluster) -> None:
    admin, early, late = cluster.add_node(), cluster.add_node(IARNET_PEER_LISTEN_ADDR="none"), cluster.add_node()
    start_nodes(admin, early, late)
    admin.ok("network", "create")
    # In this order, the only address that `early` receives when it joins is the inviter's.
    for node in (early, late):
        node.ok("network", "join", admin.create_token(), "--timeout", "60s")
    wait_for_convergence(admin, early, late)
    early.kill()
    admin.kill()
    early.up()
    wait_for_statuses(early, {admin.name: "dead", late.name: "alive"})
    wait_for_statuses(late, {admin.name: "dead", early.name: "alive"})


def test_cloned_data_directory_is_reported(cluster: Cluster, members: Members) -> None:
    admin, public, natted = members
    clone = cluster.add_node()
    clone.name = public.name
    shutil.copytree(public.data / "network", clone.data / "network")
    start_nodes(clone)
    for node in (admin, natted):
        until(lambda node=node: "clone" in find_peer(node, public)["problem"], f"{node.name} reports the clone")
    for node in (public, clone):
        until(lambda node=node: "clone" in node.cli("network", "show").out, "both copies report it")
    until(lambda: "is disconnected from the network" in clone.cli("network", "show").out, "the clone is refused")
    assert not clone.host.run("ss", "--no-header", "--tcp", "--listening", f"sport = {PEER_PORT}")
    assert natted.api("GET", f"/api/v1/peers/{public.name}/health").json()["reachable"]
    clone.down()
    until(lambda: find_peer(admin, public)["info"]["address"].startswith(public.host.ip), "the original is listed")
    members.wait_until_listed(public, "alive")
    # The original keeps reporting its clone for up to ten intervals.
    until(lambda: public.list_statuses().items() >= {(admin.name, "alive"), (natted.name, "alive")}, "it has peers")


def test_certificates_are_renewed_without_a_restart(cluster: Cluster) -> None:
    admin, member = cluster.add_node(IARNET_NETWORK__CERTIFICATE_LIFETIME_S="12"), cluster.add_node()
    late = cluster.add_node(cluster.internet.add_host_behind_nat())
    start_nodes(admin, member, late)
    admin.ok("network", "create")
    member.ok("network", "join", admin.create_token(), "--timeout", "60s")
    expiries: dict[str, set[object]] = {admin.name: set(), member.name: set()}

    def has_outlived_first_certificates() -> bool:
        for node in (admin, member):
            expiries[node.name].add(read_served_expiry(node))
        return all(len(seen) >= 4 for seen in expiries.values())

    until(has_outlived_first_certificates, "both ports have served three renewed certificates", 120)
    late.ok("network", "join", admin.create_token(), "--timeout", "60s")
    wait_for_convergence(admin, member, late)
    assert late.api("POST", "/peer/nodes", {"address": f"{member.host.ip}:{PEER_PORT}"}).status_code == 201


def test_providers_follow_their_owner(cluster: Cluster, docker_url: str) -> None:
    admin, owner = cluster.add_node(), cluster.add_node(cluster.internet.add_host_behind_nat(), docker_url)
    start_nodes(admin, owner)
    admin.ok("network", "create")
    owner.ok("network", "join", admin.create_token(), "--timeout", "60s")

    def wait_for_providers(*expected: dict[str, str]) -> None:
        def list_providers() -> list[list[Any]]:
            return [node["providers"] for node in admin.api("GET", "/peer/nodes").json()["nodes"]]

        until(lambda: list_providers() == [list(expected)], f"/peer/nodes lists {expected}")
        until(lambda: (owner.name in admin.ok("providers").out) == bool(expected), "the Gossip workflow follows")

    provider = {"id": "local-docker", "type": "docker", "status": "active"}
    wait_for_providers(provider)
    owner.ok("network", "remote-access", "off")
    wait_for_providers()
    owner.ok("network", "remote-access", "on")
    wait_for_providers(provider)
    owner.kill()
    wait_for_providers()
    owner.up()
    wait_for_providers(provider)
    admin.ok("network", "deny", "add", owner.name)
    until(lambda: not owner.describe_membership()["connected_peers"], "the denied node has no link")
    wait_for_providers()
    admin.ok("network", "deny", "rm", owner.name)
    wait_for_providers(provider)


def test_peer_port_follows_the_membership(cluster: Cluster) -> None:
    admin = cluster.add_node(
        IARNET_PEER_LISTEN_ADDR=f"0.0.0.0:{PEER_PORT}", IARNET_GRPC__ANALYSIS_LISTEN_ADDR=":50053"
    )
    node = cluster.add_node(IARNET_INITIAL_PEERS=f"{admin.host.ip}:{PEER_PORT}")
    start_nodes(admin, node)

    def list_trust(observer: ClusterNode) -> list[bool]:
        return [peer["verified"] for peer in observer.list_peers()]

    until(lambda: list_trust(admin) == list_trust(node) == [False], "both are unverified peers")
    assert (node.data / "grpc_address").read_text() == f"127.0.0.1:{PEER_PORT}"
    admin.ok("network", "create")
    assert admin.list_peers() == []
    assert (admin.data / "grpc_address").read_text() == "127.0.0.1:50053"

    # A socket on one of the host's addresses keeps the member from binding all of them.
    with node.host.enter(), socket.create_server((node.host.ip, PEER_PORT)):
        node.ok("network", "join", admin.create_token(), "--timeout", "60s")
        wait_for_convergence(admin, node)
        assert "only dials out" in node.cli("network", "show").out
        assert find_peer(admin, node)["info"]["address"] == ""
    until(lambda: find_peer(admin, node)["info"]["address"] == f"{node.host.ip}:{PEER_PORT}", "the port is bound")
    assert node.describe_membership()["problems"] == []
    assert not (node.data / "grpc_address").exists()
    assert "grpc.analysis_listen_addr" in node.log.read_text()

    node.ok("network", "leave", "--yes")
    wait_for_statuses(admin, {node.name: "left"})
    assert node.list_peers() == []
    assert (node.data / "grpc_address").read_text() == f"127.0.0.1:{PEER_PORT}"
    refused = node.api("POST", "/peer/nodes", {"address": f"{admin.host.ip}:{PEER_PORT}"})
    assert "accepts only members" in refused.json()["detail"]
    node.ok("network", "join", admin.create_token(), "--timeout", "60s")
    wait_for_convergence(admin, node)
