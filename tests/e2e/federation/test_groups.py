"""A group of three hosts. Only `node2` has an engine, which runs one task at a time, and `node3` is behind NAT."""

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.federation.test_tasks_on_peers import (
    describe_waiting_task,
    get_reserved_mib,
    list_started,
    record_events,
    release_tasks,
)
from tests.support.node.cluster import ClusterNode, create_cluster, start_network, start_nodes
from tests.support.node.harness import until
from tests.support.node.tasks import IMAGE, MIB, describe_script, get_task, submit, wait_for_end, wait_for_output

_IN_GROUP = {"placement": {"group": "lab"}, "resources": {"cpu_millis": 100, "memory_bytes": 32 * MIB}}


@pytest.fixture
def nodes(tmp_path: Path, docker_url: str) -> Iterator[tuple[ClusterNode, ...]]:
    with create_cluster(tmp_path / "nodes") as cluster:
        lending = {"IARNET_RESOURCE_LIMITS__MEMORY": "32Mi", "IARNET_SHARING__IMAGES": IMAGE}
        created = (
            cluster.add_node(),
            cluster.add_node_with_engine(None, [IMAGE], IARNET_GATEWAY__ENABLED="false", **lending),
            cluster.add_node(cluster.internet.add_host_behind_nat(), IARNET_NETWORK__ADVERTISE_ADDR="none"),
        )
        for number, node in enumerate(created, 1):
            node.name = f"node{number}"
        start_network(*created)
        yield created


@pytest.mark.timeout(600)
def test_new_leader_starts_the_work_of_two_members_in_order(nodes: tuple[ClusterNode, ...], tmp_path: Path) -> None:
    founder, owner, borrower = nodes
    founder.ok("network", "groups", "create", "lab", "--max-members", "3")
    for node in (borrower, owner):
        founder.ok("network", "groups", "invite", "lab", node.name)
        assert "invited by node1" in node.ok("network", "groups").out
        node.ok("network", "groups", "join", "lab")
    wait_for_leader(nodes, "node1", term=1)
    until(lambda: borrower.api("GET", "/api/v1/providers/node2").is_success, "node3 sees the engine", 90)

    with record_events([owner], tmp_path) as read_events:
        # Its priority keeps it from being preempted.
        (blocker,) = submit(owner, describe_waiting_task(priority=100) | _IN_GROUP)
        wait_for_output(owner, blocker, "ready")
        # Without the leader, the owner would start all of its own tasks first.
        plan = ((borrower, 0), (owner, 0), (owner, 5), (borrower, 9), (borrower, 0))
        ids = [submit(node, describe_script("true", priority=priority, **_IN_GROUP))[0] for node, priority in plan]
        expected = [ids[position] for position in (3, 2, 0, 1, 4)]
        until(lambda: list_queue(founder) == expected[:2], "the first leader has ordered the queue", 90)
        until(lambda: "for its turn in group lab" in get_task(owner, ids[2])["message"], "a task says why it waits")

        founder.kill()
        wait_for_leader((owner, borrower), "node3", term=2)
        until(lambda: list_queue(owner) == list_queue(borrower) == expected[:2], "the queue is sent again", 90)
        assert expected[0] in owner.ok("network", "groups", "show", "lab").out
        release_tasks(owner)
        assert [wait_for_end(node, id)["error"] for (node, _), id in zip(plan, ids, strict=True)] == [None] * 5
        until(lambda: len(list_started(read_events())) == 6, "the engine has reported all starts")
    assert list_started(read_events()) == [blocker, *expected]

    start_nodes(founder)
    wait_for_leader(nodes, "node3", term=2)

    half = {"resources": {"cpu_millis": 100, "memory_bytes": 16 * MIB}}
    (id,) = submit(borrower, describe_waiting_task(retries=1) | _IN_GROUP | half)
    options = ("--group", "lab", "--cpu", "0.1", "-m", "16Mi", "--timeout", "5m")
    allocation_id = borrower.ok("--json", "providers", "allocations", "create", *options).json["allocation_id"]
    allocation = f"/api/v1/allocations/{allocation_id}"
    wait_for_output(borrower, id, "ready")
    owner.ok("network", "groups", "leave", "lab", "--yes")
    until(lambda: get_task(borrower, id)["state"] == "queued", "the task is queued again", 120)
    assert get_task(borrower, id)["attempts"][0]["error"]["code"] == "GroupMemberLeft"
    until(lambda: borrower.api("GET", allocation).json()["status"] == "pending", "the allocation is queued again")
    assert (owner.list_containers(), get_reserved_mib(owner)) == ([], 0)
    workflow = ("--workflow-id", f"group.{get_group(borrower)['id']}", "-o", "json")
    queried = borrower.temporal("workflow", "query", "--type", "membership", *workflow).json["queryResult"]
    assert queried == [{"name": "lab", "members": ["node1", "node3"], "leader": "node3", "term": 2}]

    borrower.ok("network", "groups", "leave", "lab", "--yes")
    assert get_task(borrower, id)["state"] == "stopped"
    assert borrower.api("GET", allocation).json()["status"] == "released"
    assert borrower.temporal("workflow", "result", *workflow).code == 0
    wait_for_leader([founder], "node1", term=3)


def get_group(node: ClusterNode) -> Any:
    return node.api("GET", "/api/v1/groups/lab").raise_for_status().json()


def list_queue(node: ClusterNode) -> list[str]:
    return [entry["task_id"] for entry in get_group(node)["queue"]]


def wait_for_leader(nodes: Sequence[ClusterNode], leader: str, *, term: int) -> None:
    def follows(node: ClusterNode) -> bool:
        group = get_group(node)
        return (group["leader"], group["term"], group["is_ordered"]) == (leader, term, True)

    for node in nodes:
        try:
            until(lambda node=node: follows(node), f"{node.name} follows {leader} in term {term}", 120)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{get_group(node)}\n{node.tail()}") from None
