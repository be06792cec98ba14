"""Owners bring their instances back after a power loss, without the controller and never as duplicates."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.support.node.busybox import application, server, worker
from tests.support.node.cluster import PEER_PORT, ClusterNode, create_cluster, start_nodes, wait_for_convergence
from tests.support.node.harness import until
from tests.support.node.three_hosts import is_controller, start_three_hosts

Nodes = tuple[ClusterNode, ClusterNode, ClusterNode]
STORE = "sh -c 'test -f /data/id || cat /proc/sys/kernel/random/uuid > /data/id; exec httpd -f -p 8080 -h /data'"
STOP_AT_ONCE = {"stop_grace_period": "1s"}


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[Nodes]:
    with create_cluster(tmp_path_factory.mktemp("nodes")) as cluster:
        yield start_three_hosts(cluster)


def test_peers_serve_again_with_their_data_and_never_undo_a_forced_replacement(nodes: Nodes, tmp_path: Path) -> None:
    n1, n2, n3 = nodes
    web = server(placement="{provider: n2}", **STOP_AT_ONCE)
    store = server(
        "store", STORE, publish="false", volumes='["data:/data"]', placement="{provider: n3}", **STOP_AT_ONCE
    )
    n1.ok("deploy", application(tmp_path / "notes", web, store).url)
    assert can_leave_network(n2)
    n1.ok("services", "firewall", "deny-egress", "notes")
    data, address = read_store(n2), inspect(n3, "store")["NetworkSettings"]["Networks"]
    assert data

    for node in nodes:
        power_off(node)
    power_on(n2, n3)
    until(lambda: read_store(n2) == data, "web reads the data of store through the tunnel", 120)
    (before,), (after,) = address.values(), inspect(n3, "store")["NetworkSettings"]["Networks"].values()
    assert after["IPAddress"] == before["IPAddress"]
    assert not can_leave_network(n2)
    assert " ago" in n3.ok("network", "leases", "ls").out

    started_at = inspect(n3, "store")["State"]["StartedAt"]
    n3.engine.docker("kill", inspect(n3, "store")["Id"])
    until(lambda: inspect(n3, "store")["State"]["StartedAt"] != started_at, "store is restarted after a crash")

    started_at = inspect(n3, "store")["State"]["StartedAt"]
    power_on(n1)
    wait_for_convergence(*nodes)
    until(lambda: describe(n1) == ("running", [("running", True)] * 2), "the controller has caught up", 120)
    assert (inspect(n3, "store")["State"]["StartedAt"], read_store(n2)) == (started_at, data)

    power_off(n3)
    assert "duplicate" not in force(n1, "notes", "store", "n2")
    power_off(n1)
    power_on(n3)
    until(lambda: "forced deployment has replaced it" in list_leases(n3), "n3 learns of the replacement from n2")
    assert n3.list_containers("notes") == []
    power_on(n1)
    wait_for_convergence(*nodes)


def test_former_controller_does_not_restart_what_its_adopter_has_replaced(nodes: Nodes, tmp_path: Path) -> None:
    n1, n2, n3 = nodes
    only = worker("only", singleton="true", placement="{provider: local-docker}", **STOP_AT_ONCE)
    n1.ok("deploy", application(tmp_path / "solo", server(**STOP_AT_ONCE), only).url, "--set=high_availability=true")
    until(lambda: "standby" not in n1.ok("status", "solo").out, "the standby is ready")

    power_off(n1)
    until(lambda: is_controller(n2, "solo"), "the standby adopts", 120)
    assert "duplicate" not in force(n2, "solo", "only", "n3")
    n1.host.drop_packets_from(n2.host, n3.host)
    power_on(n1)

    until(lambda: "only must not run twice" in n1.cli("apps", "events", "solo").out, "n1 refuses the restart", 120)
    assert not inspect(n1, "only")["State"]["Running"]


def power_off(node: ClusterNode) -> None:
    """Cut the power. The network namespace outlasts that, so delete its bridges with their filters and routes."""
    node.kill_host()
    for link in json.loads(node.host.run("ip", "-json", "link", "show", "type", "bridge")):
        node.host.run("ip", "link", "delete", link["ifname"])


def power_on(*nodes: ClusterNode) -> None:
    for node in nodes:
        node.host.power_on()
        node.engine.start()
    for node in nodes:
        node.engine.wait_until_up()
    start_nodes(*nodes)


def force(controller: ClusterNode, app: str, component: str, provider: str) -> str:
    """Replace a component as soon as it waits and no automatic change runs, and return the command's output."""
    words = ("deploy", app, "--no-fetch", "--force", f"--set={component}.placement.provider={provider}")
    until(lambda: f"{component} waits for" in controller.cli("status", app).out, f"{component} waits", 120)
    results = []
    until(lambda: results.append(controller.cli(*words)) or results[-1].code == 0, "it is forced", 120)
    assert "it is replaced although" in results[-1].out
    return results[-1].out


def inspect(node: ClusterNode, component: str) -> Any:
    id = node.engine.docker("ps", "--all", "--quiet", f"--filter=label=iarnet.component={component}").split()[0]
    return json.loads(node.engine.docker("inspect", id))[0]


def run(node: ClusterNode, component: str, script: str) -> str:
    container = inspect(node, component)
    return node.engine.docker("exec", container["Id"], "sh", "-c", script) if container["State"]["Running"] else ""


def read_store(node: ClusterNode) -> str:
    return run(node, "web", "timeout 3 wget -qO- http://store:8080/id || true").strip()


def can_leave_network(node: ClusterNode) -> bool:
    return "connected" in run(node, "web", f"nc -w 2 {node.host.ip} {PEER_PORT} -e true && echo connected || true")


def list_leases(node: ClusterNode) -> str:
    result = node.ok("network", "leases", "ls")
    return " ".join((result.out + result.err).split())


def describe(controller: ClusterNode) -> tuple[str, list[tuple[str, bool]]]:
    """Return the status of `notes`, and for each instance its state and whether a restart was counted."""
    instances = controller.api("GET", "/api/v1/apps/notes/usage").json()["instances"]
    status = controller.api("GET", "/api/v1/apps/notes").json()["status"]
    return status, [(each["state"], each["restarts"] > 0) for each in instances]
