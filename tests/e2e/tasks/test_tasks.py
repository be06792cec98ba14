"""Container tasks on one node."""

from collections.abc import Iterator

import docker
import pytest

from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.tasks import (
    MIB,
    describe_script,
    get_task,
    read_output,
    submit,
    wait_for_end,
    wait_for_output,
)

pytestmark = pytest.mark.main_path

_WAIT = "echo ready; sleep 1000"


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    with run_node(tmp_path_factory.mktemp("node"), docker_url, IARNET_RESOURCE_LIMITS__MEMORY="128Mi") as made:
        yield made


def test_task_reports_its_output_and_exit_code_for_each_attempt(node: NodeProcess) -> None:
    node.api("PUT", "/api/v1/secrets/task-key", {"value": "sesame\nsesame"}).raise_for_status()
    script = 'echo "$IARNET_TASK_ATTEMPT $WORD $KEY ${#KEY}"; exit 3'
    (id,) = submit(node, describe_script(script, retries=1, env={"WORD": "hi"}, secrets={"KEY": "task-key"}))
    task = wait_for_end(node, id)
    assert (task["state"], task["exit_code"], len(task["attempts"])) == ("failed", 3, 2)
    assert read_output(node, id) == ["1 hi ***", "*** 13", "2 hi ***", "*** 13"]


def test_retry_finds_the_checkpoint_of_its_predecessor(node: NodeProcess) -> None:
    script = "cd $IARNET_CHECKPOINT_DIR && echo >> runs && wc -l < runs && [ $IARNET_TASK_ATTEMPT = 2 ]"
    retried, single = submit(node, describe_script(script, retries=1, user="1000"), describe_script(script))
    assert [wait_for_end(node, id)["state"] for id in (retried, single)] == ["succeeded", "failed"]
    assert [read_output(node, id) for id in (retried, single)] == [["1", "2"], ["1"]]
    assert get_task(node, single)["own_volume"] is None


@pytest.mark.parametrize(("user", "home"), [(None, "/root"), ("4242", "/home/user")])
def test_claim_keeps_the_home_directory_of_its_user(node: NodeProcess, user: str | None, home: str) -> None:
    script = "cd && echo >> runs && echo $PWD $(wc -l < runs) && [ $IARNET_TASK_ATTEMPT = 2 ] && exec sleep 1000"
    spec = {"container": describe_script(script, user=user, stop_grace_period_s=0)}
    id = node.api("POST", "/api/v1/claims", {"spec": spec}).raise_for_status().json()["id"]
    try:
        wait_for_output(node, id, f"{home} 2", 60)
    finally:
        node.api("DELETE", f"/api/v1/claims/{id}").raise_for_status()


def test_queue_serves_priority_then_age_and_says_why_tasks_wait(node: NodeProcess) -> None:
    whole = {"memory_bytes": 100 * MIB}
    (holder,) = submit(node, describe_script(_WAIT, resources=whole, preemptible=False))
    wait_for_output(node, holder, "ready")
    old, young, urgent = submit(node, *(describe_script("true", resources=whole, priority=p) for p in (0, 0, 5)))
    assert "memory 100 MiB requested" in until(lambda: get_task(node, urgent)["message"], "a reason")
    assert [t["id"] for t in node.api("GET", "/api/v1/tasks/queue").json()["tasks"]] == [urgent, old, young]
    node.api("POST", f"/api/v1/tasks/{holder}/stop").raise_for_status()
    assert wait_for_end(node, holder)["state"] == "stopped"
    starts = [wait_for_end(node, id)["attempts"][0]["assigned_at"] for id in (urgent, old, young)]
    assert starts == sorted(starts)


def test_dependents_run_after_success_and_are_skipped_after_a_timeout(node: NodeProcess) -> None:
    ids = submit(
        node,
        describe_script("echo $IARNET_TASK_INDEX", name="map", count=2),
        describe_script("trap '' TERM; sleep 1000", name="reduce", depends_on=["map"], timeout_s=1)
        | {"stop_grace_period_s": 0},
        describe_script("true", depends_on=["reduce"]),
    )
    assert [wait_for_end(node, id)["state"] for id in ids] == ["succeeded", "succeeded", "timed_out", "skipped"]
    assert [read_output(node, id) for id in ids[:2]] == [["0"], ["1"]]


def test_task_survives_a_crash_of_its_node_and_leaves_nothing_behind(node: NodeProcess) -> None:
    (id,) = submit(node, describe_script("echo ready; until [ -e /go ]; do sleep 0.1; done; echo done; exit 7"))
    wait_for_output(node, id, "ready")
    labels = {"label": f"iarnet.owner={node.owner}"}
    node.kill()
    engine = docker.APIClient(node.docker_url)
    (container,) = engine.containers(filters={"label": [labels["label"], f"iarnet.component={id}"]})
    engine.exec_start(engine.exec_create(container["Id"], ["touch", "/go"]))
    engine.wait(container["Id"], timeout=60)
    node.up()
    task = wait_for_end(node, id)
    assert (task["exit_code"], len(task["attempts"]), read_output(node, id)) == (7, 1, ["ready", "done"])
    until(lambda: not engine.containers(all=True, filters=labels) + engine.networks(filters=labels), "a cleanup")
    engine.close()
