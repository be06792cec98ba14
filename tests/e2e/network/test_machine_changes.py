"""Machines change their address, leave, and are reinstalled under their old name."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from iarnet.models.volume_helper import HELPER_IMAGE
from tests.support.node.busybox import application, component, server, worker
from tests.support.node.cluster import (
    PEER_PORT,
    Cluster,
    ClusterNode,
    create_cluster,
    start_network,
    start_nodes,
    wait_for_convergence,
)
from tests.support.node.harness import until
from tests.support.providers.docker_engine import IMAGE

STOP_AT_ONCE = {"stop_grace_period": "1s"}
SERVE_DATA = "sh -c 'test -f /data/index.html || echo empty > /data/index.html; exec httpd -f -p 8080 -h /data'"


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Cluster]:
    with create_cluster(tmp_path / "nodes") as created:
        yield created


def test_new_address_is_advertised_and_a_lost_setting_is_reported(cluster: Cluster) -> None:
    admin, host = cluster.add_node(), cluster.internet.add_host()
    fixed, late = cluster.add_node(host, IARNET_NETWORK__ADVERTISE_ADDR=host.ip), cluster.add_node()
    late.start()
    start_network(admin, fixed)
    assert fixed.describe_membership()["problems"] == []

    ip = change_address(admin)
    until(lambda: fixed.list_peers()[0]["info"]["address"] == f"{ip}:{PEER_PORT}", "the new address is known")
    assert fixed.list_peers()[0]["info"]["join_address"].startswith(f"{ip}:")
    fixed.ok("network", "renew")
    late.wait_until_up()
    late.ok("network", "join", admin.create_token(), "--timeout", "60s")
    wait_for_convergence(admin, fixed, late)
    assert admin.describe_membership()["problems"] == []

    change_address(fixed)
    assert f"network.advertise_addr is {host.ip}, but this machine does not" in fixed.ok("network", "show").out


def test_peer_changes_its_address_and_is_reinstalled(cluster: Cluster, tmp_path: Path, docker_url: str) -> None:
    m1, m2, successor = (cluster.add_node_with_engine(images=(IMAGE, HELPER_IMAGE)) for _ in range(3))
    m1.name, m2.name, successor.name = "m1", "m2", "m2"
    m2.host.run("ip", "route", "add", "default", "dev", "eth0", "mtu", "1200")
    start_network(m1, m2)
    until(lambda: "m2" in list_providers(m1), "m1 sees the provider of m2")
    on_m2 = {"placement": "{provider: m2}", **STOP_AT_ONCE}
    source = application(
        tmp_path / "depot",
        server(placement="{provider: local-docker}", **STOP_AT_ONCE),
        server("api", publish="false", **on_m2),
        component("store", SERVE_DATA, kind="web", ports="[8080]", volumes='["data:/data"]', **on_m2),
        worker("only", singleton="true", **on_m2),
    )
    m1.ok("deploy", source.url)
    assert run_in(m2, "api", "cat /sys/class/net/eth0/mtu") == "1200"
    assert run_in(m1, "web", "cat /sys/class/net/eth0/mtu") == "1500"
    run_in(m2, "store", "echo orders > /data/index.html")
    backup = m1.ok("--json", "backups", "create", "depot").json["id"]

    held, own = (node.cli("network", "leave") for node in (m2, m1))
    assert "This node holds depot for m1: instance iarnet-depot-api-" in held.err
    assert "m2 holds depot for this node: instance iarnet-depot-api-" in own.err
    for node, result in ((m2, held), (m1, own)):
        assert "data. To move it, run `iarnet providers drain m2`" in " ".join(result.err.split())
        assert node.api("POST", "/api/v1/network/leave", {"force": True}).json()["code"] == "ConfirmationRequired"

    ip = change_address(m2)
    until(lambda: list_providers(m1)["m2"]["info"]["host"] == ip, "the provider has the new host")
    # Open tunnels to the old address hang, so an answer has come through the new one.
    until(lambda: fetch(m1, "store") == "orders", "the tunnel leads to the new address")

    m2.kill_host()
    start_nodes(successor)
    m1.ok("network", "revoke", "m2", "--yes")
    successor.ok("network", "join", m1.create_token(), "--timeout", "60s")
    until(lambda: fetch(m1, "api") == "ok" and successor.list_containers("depot"), "api runs on the successor", 120)
    providers = list_providers(m1)
    (retired,) = (id for id, state in providers.items() if state["info"]["is_revoked"])
    assert providers["m2"]["info"]["node_id"] == successor.describe_membership()["node_id"]
    assert providers[retired]["reserved"]["memory_bytes"] == 0
    assert [retired, "peer", "revoked"] in [line.split()[:3] for line in m1.ok("providers", "ls").out.splitlines()]

    status = until(lambda: read_degraded_status(m1), "the failover has ended")
    assert f"store waits, because revoked provider {retired} has its volume" in status
    assert f"only waits, because revoked provider {retired} may still run" in status
    assert "run `iarnet deploy depot --no-fetch --force`" in status
    m1.cli("deploy", "depot", "--no-fetch")
    assert [name.split("-")[2] for name in successor.list_containers("depot", stopped=True)] == ["api"]

    m1.ok("deploy", "depot", "--no-fetch", "--force")
    assert fetch(m1, "store") == "empty"
    m1.ok("backups", "ls", "depot")
    m1.ok("backups", "restore", backup, "--component", "store", "--yes")
    until(lambda: fetch(m1, "store") == "orders", "the data is back")
    (old,) = (v for v in m1.ok("--json", "volumes", "ls").json["volumes"] if v["provider_id"] == retired)
    m1.ok("volumes", "rm", old["name"], "--provider", retired, "--force", "--yes")
    until(lambda: retired not in list_providers(m1), "the revoked provider is forgotten")


def change_address(node: ClusterNode) -> str:
    """Replace the address of a node's host, and return the new one."""
    subnet, _, number = node.host.ip.rpartition(".")
    ip = f"{subnet}.{100 + int(number)}"
    node.host.run("ip", "address", "del", f"{node.host.ip}/24", "dev", "eth0")
    node.host.run("ip", "address", "add", f"{ip}/24", "dev", "eth0")
    return ip


def list_providers(node: ClusterNode) -> dict[str, Any]:
    return {state["info"]["id"]: state for state in node.api("GET", "/api/v1/providers").json()["providers"]}


def read_degraded_status(node: ClusterNode) -> str:
    """Return the output of `iarnet status` if it says degraded. Another automatic change may start at any time."""
    status = " ".join(node.cli("status", "depot").out.split())
    return status if status.startswith("depot degraded") else ""


def run_in(node: ClusterNode, name: str, script: str) -> str:
    container = node.engine.docker("ps", "--quiet", "--filter", f"label=iarnet.component={name}").split()[0]
    return node.engine.docker("exec", container, "sh", "-c", script).strip()


def fetch(node: ClusterNode, name: str) -> str:
    """Request a component from `web`, and return the answer or nothing."""
    return run_in(node, "web", f"timeout 2 wget -qO- http://{name}:8080/ || true")
