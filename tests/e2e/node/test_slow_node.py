"""A node that gets a few percent of a core is slow, but finishes its changes and accuses no healthy peer."""

import time
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.support.node.busybox import application, server
from tests.support.node.cluster import ClusterNode, create_cluster, start_network
from tests.support.node.cpu_quota import limit_cpu
from tests.support.node.harness import NodeProcess, until

pytestmark = pytest.mark.timeout(1800)

GATED = "sh -c 'while ! test -e /tmp/go; do sleep 0.5; done; exec httpd -f -p 8080 -h /tmp'"
LOCAL = {"placement": "{provider: local-docker}", "stop_grace_period": "1s"}
QUOTA_DURATION_S = 240
DEADLINE_S = 900

Pair = tuple[ClusterNode, ClusterNode]


@pytest.fixture
def pair(tmp_path: Path, docker_url: str) -> Iterator[Pair]:
    with create_cluster(tmp_path) as cluster:
        node, peer = (cluster.add_node_with_engine(IARNET_SHARING__IMAGES="*") for _ in range(2))
        start_network(node, peer)
        until(lambda: peer.name in node.ok("providers").out, "the peer's provider is offered")
        yield node, peer


def test_four_minutes_at_five_percent_of_a_core(pair: Pair, tmp_path: Path) -> None:
    node, peer = pair
    # Nothing ties this application to the peer, so a failover would move it.
    node.ok("providers", "cordon", "local-docker")
    node.ok("deploy", application(tmp_path / "unmoved", server(publish="false")).url, "--name", "unmoved")
    node.ok("providers", "uncordon", "local-docker")
    before = node.instances("unmoved")
    source = application(
        tmp_path / "sluggish",
        server("api", publish="false", placement=f"{{provider: {peer.name}}}"),
        server("web", GATED, needs="[api]", health="{type: tcp, start_period: 10m}", **LOCAL),
    )
    node.ok("deploy", source.url, "--name", "sluggish", "--detach")

    with limit_cpu(node, 0.05):
        lift_at = time.monotonic() + QUOTA_DURATION_S
        wait_for(lambda: "The node is overloaded" in node.ok("status", "sluggish").out, "status says why it is slow")
        wait_for(lambda: node.list_containers("sluggish"), "the last component starts under the quota")
        assert node.api("GET", "/api/health").json()["status"] == "ok"
        time.sleep(max(0, lift_at - time.monotonic()))
    node.ok("exec", "-a", "sluggish", "web", "--", "touch", "/tmp/go")
    wait_for_changes(node, "sluggish", 1)

    until(lambda: not node.api("GET", "/api/v1/apps/sluggish").json()["is_node_overloaded"], "the node has recovered")
    for app in ("unmoved", "sluggish"):
        assert count_events(node, app) == {"import.started": 1, "change.started": 1, "change.succeeded": 1}
    assert "peer.failed" not in count_events(node, "")
    assert node.instances("unmoved") == before
    assert (node.list_containers("unmoved"), peer.list_containers("unmoved")) == ([], sorted(before))

    with limit_cpu(node, 0.05):
        wait_for(lambda: "The node is overloaded" in node.ok("status").out, "the node is overloaded again")
        peer.kill_host()
        wait_for(lambda: count_events(node, "")["peer.failed"], "a dead peer is still detected")
    wait_for(lambda: node.list_containers("unmoved"), "the application fails over")


def test_change_finishes_after_a_restart_of_its_starved_controller(pair: Pair, tmp_path: Path) -> None:
    node, peer = pair
    source = application(
        tmp_path / "sluggish",
        server("web", **LOCAL),
        server("api", publish="false", placement=f"{{provider: {peer.name}}}", stop_grace_period="1s"),
        server("store", publish="false", volumes="{data: /data}", **LOCAL),
    )
    node.ok("deploy", source.url, "--name", "sluggish")

    with limit_cpu(node, 0.04) as quota, limit_cpu(peer, 0.04):
        node.ok("env", "set", "-a", "sluggish", "V=2", "--detach")
        wait_for(lambda: "iarnet-sluggish-web-r2-0" in node.list_containers("sluggish"), "old and new instances run")
        node.kill()
        node.start()
        quota.add(node)
        wait_for(lambda: node.is_dead or (node.data / "address").exists(), "the node has started")
        assert not node.is_dead, node.tail()
        wait_for(lambda: "The node is overloaded" in node.ok("status", "sluggish").out, "status says why it is slow")
        wait_for_changes(node, "sluggish", 2)

    assert node.list_containers("sluggish") == ["iarnet-sluggish-store-r2-0", "iarnet-sluggish-web-r2-0"]
    assert peer.list_containers("sluggish") == ["iarnet-sluggish-api-r2-0"]
    assert node.ok("exec", "-a", "sluggish", "api", "--", "sh", "-c", "echo $V").out == "2\n"
    assert count_events(node, "sluggish")["change.started"] == 2
    assert "peer.failed" not in count_events(node, "")


def count_events(node: NodeProcess, app: str) -> Counter[str]:
    """Count the events of an application, or for "" those of the node, by kind."""
    path = f"/api/v1/apps/{app}/events" if app else "/api/v1/node/events"
    return Counter(event["kind"] for event in node.api("GET", path).raise_for_status().json()["events"])


def wait_for_changes(node: NodeProcess, app: str, count: int) -> None:
    def has_succeeded() -> bool:
        events = count_events(node, app)
        assert not events.keys() & {"change.failed", "change.rolled-back"}, node.cli("apps", "events", app).out
        return events["change.succeeded"] >= count

    wait_for(has_succeeded, f"the change of {app} succeeds")


def wait_for(condition: Callable[[], object], description: str) -> None:
    """Wait like `until`, but poll rarely, because each request uses the node's quota."""
    began = time.monotonic()
    while not condition():
        assert time.monotonic() < began + DEADLINE_S, f"not within {DEADLINE_S} s: {description}"
        time.sleep(3)
    print(f"{description}: after {time.monotonic() - began:.0f} s")
