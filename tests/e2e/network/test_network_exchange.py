"""Nodes on loopback that have only the documented keys, and a client that has only the documented messages."""

import socket
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any

import grpc
import pytest
import yaml

from iarnet.cli.main import main
from tests.support.network.documented_peer import call_documented
from tests.support.node.harness import NodeProcess, until
from tests.support.providers.docker_engine import sweeping_client


class ConfiguredNode(NodeProcess):
    """A node that takes its peer address from `config.yaml`."""

    @property
    def environment(self) -> dict[str, str]:
        return {key: value for key, value in super().environment.items() if key != "IARNET_PEER_LISTEN_ADDR"}

    @property
    def peer_address(self) -> str:
        return "127.0.0.1" + yaml.safe_load((self.directory / "config.yaml").read_text())["peer_listen_addr"]

    def list_nodes(self) -> dict[str, Any]:
        return {node["address"]: node for node in self.api("GET", "/peer/nodes").json()["nodes"]}

    def list_statuses(self) -> dict[str, str]:
        return {address: node["status"] for address, node in self.list_nodes().items()}

    def is_connected_to(self, other: "ConfiguredNode") -> bool:
        peers = self.api("GET", "/api/v1/peers").json()["peers"]
        return any(peer["info"]["name"] == other.name and peer["is_connected"] for peer in peers)


def run_with_flags(*flags: str) -> None:
    sys.argv = ["iarnet", "up", *flags]
    main()


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[list[ConfiguredNode]]:
    """Start three nodes in a ring. The last one names its peer with the flag."""
    with ExitStack() as probes:
        ports = [probes.enter_context(socket.create_server(("", 0))).getsockname()[1] for _ in range(3)]
    with ExitStack() as stack:
        started = []
        for port, other in zip(ports, (*ports[1:], ports[0]), strict=True):
            directory: Path = tmp_path_factory.mktemp("node")
            node = ConfiguredNode(directory, docker_url, extra={"IARNET_GATEWAY__ENABLED": "false"})
            config: dict[str, Any] = {"peer_listen_addr": f":{port}", "initial_peers": [f"127.0.0.1:{other}"]}
            if port == ports[-1]:
                node.run = partial(run_with_flags, f"--initial-peers={config.pop('initial_peers')[0]}")
            (directory / "config.yaml").write_text(yaml.safe_dump(config))
            stack.enter_context(sweeping_client(docker_url, node.name))
            stack.callback(node.cleanup)
            node.start()
            started.append(node)
        for node in started:
            until(node._is_up, f"{node.name} is up")
        yield started


@pytest.mark.main_path
def test_nodes_list_each_other_and_their_providers(nodes: list[ConfiguredNode]) -> None:
    expected = {"status": "active", "providers": [{"id": "local-docker", "type": "docker", "status": "unverified"}]}

    def lists_the_others(node: ConfiguredNode) -> bool:
        found = {address: {key: each[key] for key in expected} for address, each in node.list_nodes().items()}
        return all(found.get(other.peer_address) == expected for other in nodes if other is not node)

    for node in nodes:
        until(partial(lists_the_others, node), f"{node.name} lists the others")
        assert node.peer_address not in node.list_nodes()
    assert "iarnet network create" in nodes[0].api("GET", "/peer/nodes").json()["hint"]
    until(lambda: nodes[1].name in nodes[0].ok("providers").out, "the Gossip workflow records the providers")


@pytest.mark.main_path
def test_documented_client_interoperates(nodes: list[ConfiguredNode]) -> None:
    node, provider = nodes[0], {"id": "docker-001", "type": "docker", "host": "lab", "port": 2376, "status": 1}
    until(lambda: node.list_nodes(), "the peer service runs")
    with grpc.insecure_channel(node.peer_address) as channel:
        addresses = {each.peer_address for each in nodes}
        until(lambda: set(call_documented(channel, "ExchangePeers").known_peers) == addresses, "all are known")
        answer = call_documented(channel, "ExchangeProviders", "peer.PeerService", providers=[provider])
        assert [(each.id, each.type, each.status) for each in answer.providers] == [("local-docker", "docker", 1)]
        refusal = call_documented(channel, "CallProvider", provider_id="local-docker", method="Deploy")
    assert not refusal.success
    assert "Only members" in refusal.error
    caller = until(lambda: node.list_nodes().get(""), "the client is listed")
    assert caller["providers"] == [{"id": "docker-001", "type": "docker", "status": "unverified"}]


@pytest.mark.main_path
def test_adding_a_peer_reports_the_result(nodes: list[ConfiguredNode]) -> None:
    node, other = nodes[0], nodes[2]
    until(lambda: other.list_nodes(), "the peer service runs")
    added = node.api("POST", "/peer/nodes", {"address": other.peer_address})
    assert (added.status_code, added.json()["name"]) == (201, other.name)
    refused = {"127.0.0.1:1": 503, "169.254.169.254:80": 400, "no port": 400, node.peer_address: 409}
    assert {each: node.api("POST", "/peer/nodes", {"address": each}).status_code for each in refused} == refused
    assert node.api("GET", "/api/v1/peers").json()["added_addresses"] == [other.peer_address]


def test_killed_node_is_dead_and_returns(nodes: list[ConfiguredNode]) -> None:
    *others, victim = nodes

    def wait_for_status(status: str) -> None:
        until(lambda: all(each.list_statuses().get(victim.peer_address) == status for each in others), status, 120)

    # A peer that is known only from its own calls may be behind NAT, so it has two minutes to call again.
    for observer in others:
        until(partial(observer.is_connected_to, victim), f"{observer.name} has called {victim.name}")
    victim.kill()
    wait_for_status("dead")
    assert others[0].list_nodes()[victim.peer_address]["providers"] == []
    victim.up()
    wait_for_status("active")
