"""The `iarnet network` commands, with real nodes on loopback."""

import json
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from tests.support.node.error_assertions import expect_cli_error
from tests.support.node.harness import NodeProcess, until

CreateNode = Callable[..., NodeProcess]


@pytest.fixture
def create_node(tmp_path: Path) -> Iterator[CreateNode]:
    """Return a function that starts a node without a Docker engine, and does not wait for it."""
    with ExitStack() as stack:

        def create(label: str, **extra: str) -> NodeProcess:
            defaults = {
                "IARNET_PEER_LISTEN_ADDR": "127.0.0.1:0",
                "IARNET_NETWORK__JOIN_LISTEN_ADDR": ":0",
                "IARNET_GATEWAY__ENABLED": "false",
                "IARNET_LOGGING__LEVEL": "debug",
            }
            node = NodeProcess(tmp_path / label, "none", extra=defaults | extra)
            stack.callback(node.cleanup)
            node.start()
            return node

        yield create


def wait_until_up(*nodes: NodeProcess) -> None:
    for node in nodes:
        until(lambda node=node: node.is_responding or node.is_dead, f"{node.name} is up")
        assert not node.is_dead, node.tail()


def get_status(node: NodeProcess) -> dict[str, Any]:
    return dict(node.api("GET", "/api/v1/network").json())


def wait_for_links(node: NodeProcess, *peers: NodeProcess) -> None:
    expected = sorted(peer.name for peer in peers)
    until(lambda: get_status(node)["connected_peers"] == expected, f"{node.name} is connected to {expected}")


def describe_problems(node: NodeProcess) -> str:
    return " ".join(problem["message"] for problem in get_status(node)["problems"])


@pytest.mark.main_path
def test_network_is_created_joined_and_left(create_node: CreateNode) -> None:
    a, b = create_node("a"), create_node("b")
    wait_until_up(a, b)
    node_id = b.ok("network", "show", "--json").json["node_id"]
    assert "not a member" in b.ok("network", "show").out
    expect_cli_error(a, "network", "tokens", "create", code="Conflict", status=5)

    token = a.ok("network", "create").out.partition("iarnet network join ")[2].split()[0]
    expect_cli_error(a, "network", "create", code="Conflict", status=5)
    expect_cli_error(b, "network", "join", token[:-9], code="InvalidJoinToken", status=3)
    assert f"is connected to {a.name}" in b.ok("network", "join", token).out
    status = get_status(b)
    assert (status["node_id"], status["role"], status["problems"]) == (node_id, "member", [])
    assert status["network_id"] in a.ok("network", "show").out
    expect_cli_error(b, "network", "join", token, code="Conflict", status=5)
    expect_cli_error(b, "network", "tokens", "create", code="Conflict", status=5)

    spare = a.ok("network", "tokens", "create", "--ttl", "2d", "--uses", "3", "--admin", "--json").json
    listed = a.ok("network", "tokens", "ls", "--json").json["tokens"]
    assert [(each["status"], each["admin"], each["used_by"]) for each in listed] == [
        ("used", False, [b.name]),
        ("active", True, []),
    ]
    assert "0/3" in a.ok("network", "tokens", "ls").out
    a.ok("network", "tokens", "rm", spare["id"])

    b.ok("network", "remote-access", "off")
    peer_path = f"/api/v1/peers/{node_id}"
    until(lambda: not a.api("GET", peer_path).json()["info"]["allow_remote_access"], "a sees the switch")
    assert "Renewed" in b.ok("network", "renew").out

    expect_cli_error(b, "network", "leave", code="InvalidInput", status=3)
    assert b.ok("network", "leave", "--yes", "--json").json["role"] == "none"
    until(lambda: a.api("GET", peer_path).json()["status"] == "left", "a sees b leave")
    expect_cli_error(b, "network", "join", spare["token"], code="InvalidJoinToken", status=3)
    expect_cli_error(a, "network", "leave", "--yes", code="ConfirmationRequired", status=5)
    a.ok("network", "leave", "--yes", "--force")

    def list_events() -> set[tuple[str, str]]:
        return {(event["kind"], event["actor"]) for event in a.ok("network", "events", "--json").lines}

    expected = {
        ("network.created", "local-admin"),
        ("network.node_registered", "system"),
        ("network.left", "local-admin"),
    }
    until(lambda: expected <= list_events(), "the membership events are stored")
    assert all(token not in node.log.read_text() for node in (a, b))


def test_lists_and_revocation_close_connections(create_node: CreateNode) -> None:
    a, b, c = create_node("a"), create_node("b", IARNET_NETWORK__ADVERTISE_ADDR="none"), create_node("c")
    wait_until_up(a, b, c)
    token = a.ok("network", "create", "--json").json["token"]
    a.ok("network", "deny", "add", b.name)
    error = expect_cli_error(b, "network", "join", token, "--timeout", "1s", code="NodeUnreachable", status=6)
    assert "now a member" in error["message"]
    assert f"deny list of node {a.name}" in error["message"]
    a.ok("network", "deny", "rm", b.name)
    wait_for_links(b, a)

    assert (
        "already used" in expect_cli_error(c, "network", "join", token, code="InvalidJoinToken", status=3)["message"]
    )
    c.ok("network", "join", a.ok("network", "tokens", "create", "--admin").out.strip())
    wait_for_links(a, b, c)
    a.ok("network", "allow", "add", c.name)
    wait_for_links(a, c)
    wait_for_links(b, c)

    # Two admin nodes revoke independently, and both end up with the union.
    unknown = "00000000-0000-8000-8000-000000000000"
    assert "knows no member" in a.ok("network", "revoke", unknown, "--yes").out
    revoked = c.ok("network", "revoke", b.name, "--yes", "--json").json
    for node in (a, c):
        until(lambda node=node: get_status(node)["revoked"] == [unknown, revoked["id"]], "the lists are merged")
    wait_for_links(c, a)
    wait_for_links(b)
    until(lambda: "revoked" in describe_problems(b), "b reports its revocation")
    expect_cli_error(b, "network", "renew", code="MembershipRevoked", status=5)


def test_node_joins_by_itself_and_outlives_its_certificates(create_node: CreateNode) -> None:
    a = create_node("a", IARNET_NETWORK__CERTIFICATE_LIFETIME_S="8")
    wait_until_up(a)
    created = a.ok("network", "create", "--json").json
    a.extra["IARNET_PEER_LISTEN_ADDR"] = created["address"]
    a.extra["IARNET_NETWORK__JOIN_LISTEN_ADDR"] = created["join_address"]
    a.down()

    b = create_node("b", IARNET_NETWORK__JOIN_TOKEN=created["token"])
    wait_until_up(b)
    until(lambda: "being retried" in b.ok("network", "show").out, "b reports the unreachable issuer")
    node_id = get_status(b)["node_id"]
    a.up()
    wait_for_links(b, a)
    first_expiry = get_status(b)["certificate_expires_at"]

    def has_passed(time: str) -> bool:
        return bool(a.api("GET", "/api/v1/node").json()["time"] > time)

    until(lambda: has_passed(first_expiry), "b's first certificate has expired")
    until(lambda: get_status(b)["certificate_expires_at"] > first_expiry, "b has a newer certificate")
    wait_for_links(a, b)

    # A new connection shows that both nodes present renewed certificates.
    b.kill()
    last_expiry = get_status(a)["certificate_expires_at"]
    until(lambda: has_passed(last_expiry), "a's certificate has been replaced")
    b.up()
    wait_for_links(b, a)
    assert get_status(b)["node_id"] == node_id

    b.ok("network", "leave", "--yes")
    b.down()
    b.up()
    expect_cli_error(b, "network", "renew", code="Conflict", status=5)
    assert created["token"] not in json.dumps(
        [b.log.read_text(), b.ok("node", "config").out, b.ok("node", "config", "--json").out]
    )
