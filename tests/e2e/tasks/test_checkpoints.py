"""Checkpoints and home directories on two hosts with one GPU each. `node1` submits, and `node2` loses its power."""

from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from iarnet.models.volume_helper import HELPER_IMAGE
from tests.support.data.backups import require_restic
from tests.support.node.cluster import ClusterNode, create_cluster, start_network
from tests.support.node.harness import until
from tests.support.node.tasks import IMAGE, describe_script, get_task, read_output, submit, wait_for_end
from tests.support.providers.devices import configure_gpus

Nodes = tuple[ClusterNode, ClusterNode]

_LOCAL = "local-docker"
_TRAIN = """
cd "${IARNET_CHECKPOINT_DIR:-$HOME}"; step=$(cat step 2>/dev/null || echo 0); echo "start $IARNET_TASK_ATTEMPT $step"
until [ -e /tmp/done ]; do
  step=$((step + 1)); echo $step > step.new; mv step.new step; echo "saved $IARNET_TASK_ATTEMPT $step"; sleep 1
done
"""


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[Nodes]:
    require_restic()
    settings = {
        "IARNET_GATEWAY__ENABLED": "false",
        "IARNET_TASKS__FAILOVER_DELAY": "3",
        "IARNET_SHARING__IMAGES": "*",
    }
    devices = tmp_path_factory.mktemp("devices")
    with create_cluster(tmp_path_factory.mktemp("nodes")) as cluster:
        first, second = (cluster.add_node_with_engine(None, [IMAGE, HELPER_IMAGE], **settings) for _ in range(2))
        for number, node in enumerate((first, second), 1):
            node.name = f"node{number}"
            node.extra |= configure_gpus(devices / node.name, 1)
        start_network(first, second)
        until(lambda: "node2" in first.api("GET", "/api/v1/providers").text, "the peer is offered")
        yield first, second


def test_unchanged_files_are_copied_once_and_a_failing_copy_is_shown(nodes: Nodes, tmp_path: Path) -> None:
    node, target = nodes[0], tmp_path / "disk"
    node.ok("backups", "targets", "create", "disk", str(target))
    target.rename(tmp_path / "unmounted")
    copies = {"checkpoint_target": "disk", "checkpoint_interval_s": 1, "placement": {"providers": [_LOCAL]}}
    (id,) = submit(
        node, describe_script("date > $IARNET_CHECKPOINT_DIR/model; sleep 1000", stop_grace_period_s=0, **copies)
    )
    task = wait_for(node, id, lambda task: task["own_volume"] and task["own_volume"]["copy_problem"])
    assert (task["state"], "no repository" in task["own_volume"]["copy_problem"]) == ("running", True)

    (tmp_path / "unmounted").rename(target)
    task = wait_for(node, id, lambda task: task["own_volume"]["checkpoints"])
    assert task["own_volume"]["copy_problem"] == ""
    settled = wait_for(node, id, lambda task: task["own_volume"]["checkpoints"][-1]["versions"])["own_volume"]
    helpers: set[str] = set()

    def count_helpers() -> int:
        helpers.update(node.engine.docker("ps", "--quiet", "--filter=label=iarnet.component=iarnet-helper").split())
        return len(helpers)

    until(lambda: count_helpers() > 2, "the volume has been checked twice more", 90)
    assert get_task(node, id)["own_volume"] == settled
    node.ok("tasks", "stop", id)
    node.ok("tasks", "rm", id, "--yes")


def test_provider_is_drained_only_once_the_home_of_a_stopped_claim_has_left(nodes: Nodes) -> None:
    node = nodes[0]
    node.ok("providers", "cordon", _LOCAL)
    id = node.ok("--json", "claims", "create", "--cpu", "0.2", "--stop-grace-period", "0", IMAGE).json["id"]
    node.ok("providers", "uncordon", _LOCAL)
    node.ok("claims", "exec", id, "touch", "notes")
    node.ok("claims", "stop", id)
    held = node.cli("providers", "drain", "node2", "--yes")
    assert (held.code, f"iarnet claims start {id}" in " ".join(held.out.split())) == (1, True), held.out
    node.ok("claims", "start", id)
    assert "Drained node2" in node.ok("providers", "drain", "node2", "--yes").out
    node.ok("claims", "exec", id, "cat", "/root/notes")
    node.ok("claims", "rm", "--yes", id)
    node.ok("providers", "uncordon", "node2")


def test_work_resumes_after_preemption_a_move_and_a_lost_host(nodes: Nodes, tmp_path: Path) -> None:
    node, peer = nodes
    node.ok("backups", "targets", "create", "nas", str(tmp_path / "nas"))
    unknown = node.cli("run", "--checkpoint-target", "tape", IMAGE, "true")
    assert (unknown.code, "tape" in unknown.err) == (125, True), unknown.err

    node.ok("providers", "cordon", "node2")
    options = ("--gpus", "1", "--cpu", "0.2", "-m", "32Mi", "--user", "1000", "--stop-grace-period", "0")
    copies = ("--retries", "9", "--checkpoint-target", "nas", "--checkpoint-interval", "2s")
    id = node.ok("run", "-d", *options, *copies, IMAGE, "sh", "-c", _TRAIN).out.strip()
    wait_for_attempt(node, id, 1, _LOCAL)
    wait_for_end(node, preempt(node, "true"))
    assert "its volume on local-docker" in wait_for_attempt(node, id, 2, _LOCAL)["volume_note"]
    require_continuity(node, id, 2)

    node.ok("providers", "uncordon", "node2")
    blocker = preempt(node, "sleep 1000")
    assert "moved from local-docker" in wait_for_attempt(node, id, 3, "node2")["volume_note"]
    require_continuity(node, id, 3)
    until(lambda: not list_volumes(node, id), "the moved volume is deleted")

    node.ok("providers", "cordon", _LOCAL)
    pinned, uncopied, staying, claim = start_bystanders(node)
    node.ok("providers", "uncordon", _LOCAL)
    wait_for(node, id, lambda task: any(each["attempt"] == 3 for each in task["own_volume"]["checkpoints"]))
    peer.kill_host()
    node.ok("tasks", "stop", blocker)
    assert "from the copy of" in wait_for_attempt(node, id, 4, _LOCAL)["volume_note"]
    assert read_steps(node, id, "start", 4)[0] >= read_steps(node, id, "saved", 3)[0]
    assert "Starts empty" in wait_for_attempt(node, uncopied, 2, _LOCAL)["volume_note"]
    lost = wait_for(node, pinned, lambda task: task["state"] == "queued")["attempts"][0]
    assert (lost["outcome"], lost["error"]["code"]) == ("lost", "ProviderUnavailable")
    assert wait_for(node, staying, lambda task: "Stop the task" in task["message"])["state"] == "running"
    assert wait_for(node, claim, lambda task: "exists only on node2" in task["message"])["state"] == "running"

    peer.restart_host()
    for each in (pinned, claim):
        wait_for_attempt(node, each, 2, "node2")
        assert read_steps(node, each, "start", 2)[0] > 0
    until(lambda: f"iarnet-task-{id}-3" not in peer.list_containers(stopped=True), "the old instance is removed", 120)
    assert len(list_volumes(peer, uncopied)) == 1

    # The host still has the volume of attempt 3.
    blocker = preempt(node, "sleep 1000")
    assert "moved from local-docker" in wait_for_attempt(node, id, 5, "node2")["volume_note"]
    require_continuity(node, id, 5)
    assert "in nas" in node.ok("tasks", "show", id).out
    assert node.api("GET", "/api/v1/backups").json()["backups"] == []

    (container,) = peer.engine.docker("ps", "--quiet", f"--filter=label=iarnet.component={id}").split()
    (tmp_path / "done").touch()
    peer.engine.docker("cp", str(tmp_path / "done"), f"{container}:/tmp/done")  # it may be paused for a copy
    assert wait_for_end(node, id)["state"] == "succeeded"
    node.ok("tasks", "stop", blocker, pinned, uncopied, staying)
    until(lambda: not list_volumes(node, id) + list_volumes(peer, id), "the volumes of a success are deleted", 90)
    assert len(list_volumes(node, uncopied) + list_volumes(peer, uncopied)) == 2
    node.ok("tasks", "rm", pinned, uncopied, staying, "--yes")
    node.ok("claims", "rm", claim, "--yes")
    until(lambda: not list_volumes(node, "") + list_volumes(peer, ""), "all volumes are deleted", 90)
    until(lambda: not any((tmp_path / "nas" / "snapshots").iterdir()), "the copies are deleted", 90)


def test_outputs_on_a_lost_host_are_downloaded_after_a_failed_retry(nodes: Nodes, tmp_path: Path) -> None:
    node, peer = nodes
    script = """
    cd $IARNET_OUTPUT_DIR; echo $IARNET_TASK_ATTEMPT > result; echo "saved $IARNET_TASK_ATTEMPT 1"
    [ $IARNET_TASK_ATTEMPT = 1 ] && sleep 1000
    """
    node.ok("providers", "cordon", _LOCAL)
    (id,) = submit(node, describe_script(script, outputs=True, retries=1, stop_grace_period_s=0))
    wait_for_attempt(node, id, 1, "node2")
    node.ok("providers", "uncordon", _LOCAL)
    peer.kill_host()
    assert wait_for(node, id, lambda task: task["finished_at"])["state"] == "failed"
    assert f"download {id} --attempt 1" in " ".join(node.ok("tasks", "show", id).out.split())

    peer.restart_host()
    wait_for(node, id, lambda task: task["attempts"][0]["exit_code"] is not None)
    download = ("tasks", "download", id, "--output", str(tmp_path))
    assert "may be incomplete" in " ".join(node.ok(*download, "--attempt", "1").err.split())
    assert (tmp_path / "result").read_text() == "1\n"
    node.ok(*download)
    assert (tmp_path / "result").read_text() == "2\n"
    node.ok("tasks", "rm", id, "--yes")
    until(
        lambda: id not in str(peer.list_containers(stopped=True)) and not list_volumes(peer, id), "nothing stays", 90
    )


def start_bystanders(node: ClusterNode) -> list[str]:
    """Start three tasks and a claim without a target on the peer, and return their IDs."""
    small: dict[str, Any] = {"resources": {"cpu_millis": 50}, "stop_grace_period_s": 0}
    variants = ({"placement": {"providers": ["node2"]}}, {}, {"failover": False})
    ids = submit(node, *(describe_script(_TRAIN, retries=1, **small) | each for each in variants))
    spec = {"container": describe_script(_TRAIN, placement={"providers": ["node2"]}, **small)}
    ids.append(node.api("POST", "/api/v1/claims", {"spec": spec}).raise_for_status().json()["id"])
    for id in ids:
        wait_for_attempt(node, id, 1, "node2")
    return ids


def preempt(node: ClusterNode, script: str) -> str:
    """Take the GPU of the node's own host with a higher priority."""
    fields: dict[str, Any] = {"priority": 10, "placement": {"providers": [_LOCAL]}, "stop_grace_period_s": 0}
    return submit(node, describe_script(script, resources={"cpu_millis": 50, "gpu_millis": 1000}, **fields))[0]


def wait_for(node: ClusterNode, id: str, condition: Callable[[Any], object]) -> Any:
    try:
        return until(lambda: condition(task := get_task(node, id)) and task, f"task {id} changes", 100)
    except AssertionError as error:
        raise AssertionError(f"{error}\n{get_task(node, id)}\n{node.tail(25)}") from None


def wait_for_attempt(node: ClusterNode, id: str, number: int, provider: str) -> Any:
    """Return an attempt once it has saved a step."""
    attempt = wait_for(node, id, lambda _: read_steps(node, id, "saved", number))["attempts"][number - 1]
    assert attempt["provider_id"] == provider
    return attempt


def read_steps(node: ClusterNode, id: str, event: str, attempt: int) -> list[int]:
    return [int(line.split()[2]) for line in read_output(node, id) if line.startswith(f"{event} {attempt} ")]


def require_continuity(node: ClusterNode, id: str, attempt: int) -> None:
    """Require that an attempt has started at the last step of its predecessor, which may not have printed it."""
    assert read_steps(node, id, "start", attempt)[0] - read_steps(node, id, "saved", attempt - 1)[-1] in (0, 1)


def list_volumes(node: ClusterNode, id: str) -> list[str]:
    return [name for name in node.engine.docker("volume", "ls", "--quiet").split() if f"iarnet-tasks-{id}" in name]
