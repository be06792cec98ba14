"""The commands, routes and events that show peers, with real nodes on loopback."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from tests.support.node.gossip_state import query_state
from tests.support.node.harness import NodeProcess, until
from tests.support.ports import find_free_address
from tests.support.providers.docker_engine import engine_url, sweeping_client
from tests.support.traffic.certificate_signer import Signer

StartNode = Callable[..., NodeProcess]


@pytest.fixture
def start_node(tmp_path: Path) -> Iterator[StartNode]:
    with ExitStack() as stack:

        def start(docker_url: str = "none", **extra: str) -> NodeProcess:
            defaults = {
                "IARNET_PEER_LISTEN_ADDR": find_free_address(),
                "IARNET_NETWORK__JOIN_LISTEN_ADDR": find_free_address(),
                "IARNET_GATEWAY__ENABLED": "false",
            }
            node = NodeProcess(tmp_path, docker_url, extra=defaults | extra)
            node.directory = tmp_path / node.name
            if docker_url != "none":
                stack.enter_context(sweeping_client(docker_url, node.name))
            stack.callback(node.cleanup)
            node.up()
            return node

        yield start


def get(node: NodeProcess, path: str) -> Any:
    return node.api("GET", path).raise_for_status().json()


def wait_for_statuses(observer: NodeProcess, expected: dict[str, str]) -> None:
    def list_statuses() -> dict[str, str]:
        return {peer["name"]: peer["status"] for peer in get(observer, "/peer/nodes")["nodes"]}

    until(lambda: list_statuses() == expected, f"{observer.name} lists {expected}", 90)


def wait_for_providers(observer: NodeProcess, expected: list[tuple[str, str]]) -> None:
    def list_providers() -> list[tuple[str, str]]:
        return [(found["node_name"], found["status"]) for found in get(observer, "/api/v1/providers")["discovered"]]

    until(lambda: list_providers() == expected, f"{observer.name} has discovered {expected}", 90)


def list_events(observer: NodeProcess, peer: NodeProcess) -> list[str]:
    events = get(observer, "/api/v1/node/events")["events"]
    return [event["kind"] for event in events if event["data"].get("peer_name") == peer.name]


def test_added_peer_is_unverified_and_survives_a_restart(start_node: StartNode) -> None:
    observer, peer = start_node(), start_node(engine_url())
    address = peer.extra["IARNET_PEER_LISTEN_ADDR"]
    assert observer.cli("network", "peers", "add", find_free_address()).code != 0
    assert observer.ok("network", "peers", "add", address).out == f"Added unverified peer {peer.name}.\n"

    listing = observer.ok("network", "peers")
    assert (address in listing.out, "iarnet network join" in listing.err) == (True, True)
    assert "answered in" in observer.ok("network", "peers", "test", peer.name).out
    wait_for_providers(observer, [(peer.name, "unverified")])
    assert f"{peer.name}/local-docker" in observer.ok("providers").out

    observer.kill()
    observer.up()
    wait_for_statuses(observer, {peer.name: "active"})
    assert (get(observer, "/api/v1/peers")["added_addresses"], list_events(observer, peer)) == (
        [address],
        ["peer.joined"],
    )
    assert observer.ok("--json", "network", "peers", "rm", peer.name).json == {
        "addresses": [address],
        "is_listed": True,
    }


def test_member_and_its_providers_are_followed_through_its_life(start_node: StartNode) -> None:
    observer = start_node()
    token = observer.ok("--json", "network", "create").json["token"]
    peer = start_node(engine_url(), IARNET_NETWORK__JOIN_TOKEN=token, IARNET_AGENT__REGION="west")
    witness = start_node(
        IARNET_NETWORK__JOIN_TOKEN=observer.ok("--json", "network", "tokens", "create").json["token"]
    )
    wait_for_statuses(observer, {peer.name: "active", witness.name: "active"})
    wait_for_providers(observer, [(peer.name, "active")])

    nodes = {node["name"]: node for node in get(observer, "/api/discovery/nodes")["nodes"]}
    assert (nodes[observer.name]["mode"], nodes[peer.name]["region"]) == ("Master", "west")
    assert get(observer, f"/api/v1/peers/{peer.name}/health")["response_time_ms"] > 0
    assert [link["rtt_s"] > 0 for link in get(observer, "/api/v1/topology?probe=true")["links"]] == [True, True]

    peer.kill()
    wait_for_statuses(observer, {peer.name: "dead", witness.name: "active"})
    wait_for_providers(observer, [])
    assert observer.cli("network", "peers", "test", peer.name).code == 1

    # The witness tells the restarted observer about the dead peer.
    observer.kill()
    observer.up()
    wait_for_statuses(observer, {peer.name: "dead", witness.name: "active"})
    peer.up()
    wait_for_providers(observer, [(peer.name, "active")])
    peer.down()
    wait_for_statuses(observer, {peer.name: "left", witness.name: "active"})
    wait_for_providers(observer, [])
    observer.ok("network", "revoke", peer.name, "--yes")
    wait_for_statuses(observer, {peer.name: "revoked", witness.name: "active"})

    kinds = ("joined", "failed", "returned", "left", "revoked")
    assert list_events(observer, peer) == [f"peer.{kind}" for kind in kinds]
    assert list_events(observer, witness) == ["peer.joined"]
    assert f"peer {peer.name} at " in observer.ok("network", "events").out
    until(
        lambda: query_state(observer).get("changes", {}).get("revoked") == 1, "the workflow has applied all changes"
    )
    assert query_state(observer)["tables"] == {"peers": 1, "providers": 0}


def test_nodes_with_tls_are_told_to_form_a_network(start_node: StartNode, tmp_path: Path) -> None:
    key, certificate = tmp_path / "key.pem", tmp_path / "certificate.pem"
    for path, text in zip((certificate, key), Signer().sign("localhost"), strict=True):
        path.write_text(text)
    tls = {
        "IARNET_GRPC__TLS__ENABLED": "true",
        "IARNET_GRPC__TLS__CERT_FILE": str(certificate),
        "IARNET_GRPC__TLS__KEY_FILE": str(key),
    }
    first = start_node(**tls)
    second = start_node(**tls, IARNET_INITIAL_PEERS=first.extra["IARNET_PEER_LISTEN_ADDR"])
    until(lambda: "its peer port uses TLS" in second.ok("network", "show").out, "the problem is reported")
    assert "`grpc.tls`" in second.cli("network", "peers", "add", first.extra["IARNET_PEER_LISTEN_ADDR"]).err
    assert "uses TLS" not in first.ok("network", "show").out, "a node that looks for no peers has no problem"

    second.ok("network", "join", first.ok("--json", "network", "create").json["token"])
    wait_for_statuses(first, {second.name: "active"})
    assert "its peer port uses TLS" not in second.ok("network", "show").out


def test_node_with_another_id_than_configured_does_not_start(tmp_path: Path) -> None:
    node = NodeProcess(tmp_path, "none", extra={"IARNET_AGENT__NODE_ID": "mine", "IARNET_GATEWAY__ENABLED": "false"})
    try:
        node.start()
        until(lambda: node.is_dead, "the node exits")
        assert "`agent.node_id` is mine, but the ID derived from this node's key is" in node.tail()
    finally:
        node.cleanup()
