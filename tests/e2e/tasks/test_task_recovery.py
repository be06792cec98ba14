"""Tasks across crashes of their node, and when their workflow is started, cancelled or terminated by hand."""

import json
from collections.abc import Iterator
from contextlib import closing

import docker
import pytest

from iarnet.runtime.fault_injection import FAULT_POINTS
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.tasks import describe_script, get_task, read_output, submit, wait_for_end, wait_for_output

# `test_preemption.py` reaches the remaining one.
_TASK_POINTS = [point for point in FAULT_POINTS if point.startswith("task.") and point != "task.preempted"]
_POINTS = [*_TASK_POINTS, "container.created", "container.started"]


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    directory = tmp_path_factory.mktemp("node")
    with run_node(directory, docker_url, IARNET_FAULTS=str(directory)) as made:
        yield made


def count_leftovers(node: NodeProcess) -> int:
    """Count the node's containers, volumes and networks, and the bytes that its ledger holds."""
    labels = {"label": f"iarnet.owner={node.owner}"}
    with closing(docker.APIClient(node.docker_url)) as engine:
        objects = [*engine.containers(all=True, filters=labels), *engine.networks(filters=labels)]
        objects += engine.volumes(filters=labels)["Volumes"] or ()
    provider = node.api("GET", "/api/v1/providers/local-docker").json()
    return len(objects) + int(provider["reserved"]["memory_bytes"])


@pytest.mark.parametrize("point", _POINTS)
def test_failing_task_runs_exactly_once(node: NodeProcess, point: str) -> None:
    (node.directory / point).touch()
    spec = describe_script("echo once | tee $IARNET_OUTPUT_DIR/word; exit 5", outputs=True)
    try:
        submit(node, spec, idempotency_key=point)
    except Exception:
        until(lambda: node.is_dead, "only the crash interrupts the request")
    until(lambda: node.is_dead, f"the node crashes at {point}")
    node.up()
    (id,) = submit(node, spec, idempotency_key=point)
    task = wait_for_end(node, id)
    assert (task["exit_code"], len(task["attempts"]), read_output(node, id)) == (5, 1, ["once"])
    assert node.api("GET", f"/api/v1/tasks/{id}/download?path=word").text == "once\n"
    until(lambda: not count_leftovers(node), "nothing is left")


def test_temporal_starts_and_cancels_a_task(node: NodeProcess) -> None:
    request = json.dumps({"id": "byhand", "spec": describe_script("echo ready; sleep 1000")})
    target = ("--workflow-id", "task.byhand")
    started = node.temporal("workflow", "start", "--type", "RunTask", "-t", "iarnet", *target, "--input", request)
    assert started.code == 0, started.err
    until(lambda: node.api("GET", "/api/v1/tasks/byhand").is_success, "the task is submitted")
    wait_for_output(node, "byhand", "ready")
    assert node.temporal("workflow", "cancel", *target).code == 0
    task = wait_for_end(node, "byhand")
    assert (task["state"], task["actor"]) == ("stopped", "temporal-client")
    assert "CANCELED" in node.temporal("workflow", "result", *target).out

    node.api("DELETE", "/api/v1/tasks/byhand").raise_for_status()
    assert node.temporal("workflow", "reset", *target, "--type", "FirstWorkflowTask", "--reason", "again").code == 0
    assert "ResetRefused" in node.temporal("workflow", "result", *target).out
    assert node.api("GET", "/api/v1/tasks/byhand").status_code == 404


def test_task_finishes_although_its_workflow_is_terminated(node: NodeProcess) -> None:
    (id,) = submit(node, describe_script("echo ready; sleep 15; echo done", cleanup=False))
    wait_for_output(node, id, "ready")
    assert node.temporal("workflow", "terminate", "--workflow-id", f"task.{id}").code == 0
    assert (wait_for_end(node, id)["state"], read_output(node, id)) == ("succeeded", ["ready", "done"])
    assert get_task(node, id)["attempts"][0]["is_retained"]
    assert count_leftovers(node)
    node.api("DELETE", f"/api/v1/tasks/{id}").raise_for_status()
    until(lambda: not count_leftovers(node), "the retained container is removed")


def test_workflow_ends_although_its_task_was_deleted_before_the_last_notice(node: NodeProcess) -> None:
    target = ("--workflow-id", "task.deleted")
    request = json.dumps({"id": "deleted"})
    started = node.temporal("workflow", "start", "--type", "RunTask", "-t", "iarnet", *target, "--input", request)
    assert started.code == 0, started.err
    assert "COMPLETED" in node.temporal("workflow", "result", *target, timeout_s=180).out
