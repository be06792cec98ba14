"""Policies and bids on two hosts with their own engines. A core costs 4 per hour on `node1`, and 1 on `node2`."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.support.node.busybox import application, worker
from tests.support.node.cluster import ClusterNode, create_cluster, start_network, start_nodes
from tests.support.node.harness import until
from tests.support.node.tasks import IMAGE, describe_script, submit, wait_for_end


@pytest.fixture
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[ClusterNode]:
    with create_cluster(tmp_path_factory.mktemp("nodes")) as cluster:
        settings = {"IARNET_GATEWAY__ENABLED": "false", "IARNET_SCHEDULER__POLICY": "first-fit"}
        nodes = [
            cluster.add_node_with_engine(None, [IMAGE], **settings, IARNET_PROVIDER_ATTRIBUTES__CORE_PRICE=price)
            for price in ("4", "1")
        ]
        for number, each in enumerate(nodes, 1):
            each.name = f"node{number}"
        start_network(*nodes)
        wait_for_peer(nodes[0])
        yield nodes[0]


def test_policy_changes_while_running_and_the_lowest_quote_wins(node: ClusterNode, tmp_path: Path) -> None:
    assert run_task(node) == ("local-docker", 2.0)

    assert run_task(node, max_price=3) == ("node2", 0.5)
    too_low = node.api("POST", "/api/v1/tasks", {"tasks": [describe_script("true", placement={"max_price": 0.25})]})
    assert too_low.is_error
    assert "provider quotes 0.5" in too_low.text

    node.ok("providers", "policies", "set", "cost")
    assert run_task(node)[0] == "node2"
    assert run_task(node, policy="default")[0] == "local-docker"

    node.api("PUT", "/api/balancing-strategy", {"strategy": "RoundRobin"}).raise_for_status()
    node.kill()
    start_nodes(node)
    wait_for_peer(node)
    assert "is round-robin, instead of the configured first-fit" in node.ok("providers", "policies").out
    assert [run_task(node)[0] for _ in range(3)] == ["node2", "local-docker", "node2"]

    node.ok("providers", "policies", "reset")
    assert node.api("GET", "/api/balancing-strategy").json() == {"strategy": "FirstFit"}

    source = application(tmp_path / "bidder", worker("web", placement="{max_price: 9}"))
    node.ok("deploy", source.url, "--name", "bidder")
    workloads = node.api("GET", "/api/v1/workloads").json()["workloads"]
    assert [each["provider_id"] for each in workloads] == ["node2"]


def run_task(node: ClusterNode, **placement: Any) -> tuple[str, float]:
    """Run a task of half a core, and return its provider and the quote."""
    task = wait_for_end(node, submit(node, describe_script("true", placement=placement))[0])
    assert task["state"] == "succeeded", task
    return task["attempts"][0]["provider_id"], task["attempts"][0]["quote"]


def wait_for_peer(node: ClusterNode) -> None:
    def is_usable() -> bool:
        states = node.api("GET", "/api/v1/providers").json()["providers"]
        active = {state["info"]["id"] for state in states if state["status"] == "active"}
        return {"local-docker", "node2"} <= active and node.list_statuses().get("node2") == "alive"

    until(is_usable, "both engines are active", 120)
