"""Container tasks that are broken or misbehave. Each ends in a clear state, and leaves nothing behind."""

import io
import re
from collections.abc import Iterator
from contextlib import closing
from typing import Any
from uuid import uuid4

import docker
import pytest

from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.tasks import IMAGE, MIB, describe_script, read_output, submit, wait_for_end, wait_for_output

_SMALL_DISK = {"storage_bytes": 4 * MIB}


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    with run_node(tmp_path_factory.mktemp("node"), docker_url, IARNET_TASKS__MAX_LOG_SIZE="1Mi") as made:
        yield made


@pytest.fixture(scope="module")
def engine(docker_url: str) -> Iterator[docker.APIClient]:
    with closing(docker.APIClient(docker_url)) as client:
        yield client


@pytest.fixture
def volume_image(engine: docker.APIClient) -> Iterator[str]:
    tag = f"iarnet-test/volume:{uuid4().hex[:8]}"
    dockerfile = io.BytesIO(f"FROM {IMAGE}\nLABEL test={tag}\nVOLUME /data\n".encode())
    list(engine.build(fileobj=dockerfile, tag=tag, rm=True))
    yield tag
    engine.remove_image(tag, force=True)


def finish(node: NodeProcess, engine: docker.APIClient, id: str) -> Any:
    """Return a task once it has ended, after checking its wording and that it holds nothing."""
    task = wait_for_end(node, id)
    assert not re.search(r"component|application|deploy|iarnet retry", str(task["error"]), re.I), task["error"]
    assert task["state"] == "succeeded" or task["error"]["hint"] or task["error"]["code"] == "Cancelled"
    labels = {"label": [f"iarnet.owner={node.owner}", f"iarnet.component={id}"]}
    assert engine.containers(all=True, filters=labels) == []
    kept = 1 if task["own_volume"] else 0
    until(lambda: len(engine.volumes(filters=labels)["Volumes"] or ()) == kept, "its other volumes are removed")
    path = "/api/v1/providers/local-docker"
    until(lambda: not any(node.api("GET", path).json()["reserved"].values()), "its capacity is released")
    return task


@pytest.mark.parametrize(
    ("spec", "code", "reason"),
    [
        pytest.param({"image": "iarnet.invalid/missing:1"}, "ImageUnavailable", "missing:1", id="missing image"),
        pytest.param({"image": "Not An Image"}, "ProviderRefused", "Not An Image", id="invalid image"),
        pytest.param({"command": ["no-such-program"]}, "InstanceExited", "command not found", id="missing program"),
        pytest.param({"user": "no-such-user"}, "InstanceFailed", "The task failed to start", id="missing user"),
        pytest.param({"command": ["tail", "/dev/zero"]}, "OutOfMemory", "out of memory", id="fills memory"),
        pytest.param(
            describe_script("head -c 8000000 /dev/zero > /file; sleep 1000", resources=_SMALL_DISK),
            *("DiskLimitExceeded", "disk limit of 4Mi"),
            id="fills disk",
        ),
        pytest.param(
            describe_script("head -c 8000000 /dev/zero > /file", resources=_SMALL_DISK),
            *("DiskLimitExceeded", "disk limit of 4Mi"),
            id="fills disk and exits",
        ),
    ],
)
def test_task_fails_with_its_reason(
    node: NodeProcess, engine: docker.APIClient, spec: dict[str, Any], code: str, reason: str
) -> None:
    (id,) = submit(node, describe_script("true") | spec)
    task = finish(node, engine, id)
    assert (task["state"], task["error"]["code"]) == ("failed", code), task["error"]
    assert reason in task["error"]["message"]


def test_volume_of_the_image_counts_toward_the_disk_limit_and_is_new_for_each_attempt(
    node: NodeProcess, engine: docker.APIClient, volume_image: str
) -> None:
    script = "ls /data | wc -l; head -c 8000000 /dev/zero > /data/file; sleep 1000"
    (id,) = submit(node, describe_script(script, image=volume_image, resources=_SMALL_DISK, retries=1))
    task = finish(node, engine, id)
    assert [attempt["error"]["code"] for attempt in task["attempts"]] == ["DiskLimitExceeded"] * 2
    assert read_output(node, id) == ["0", "0"]


def test_forking_is_bounded_and_its_processes_end_with_the_task(node: NodeProcess, engine: docker.APIClient) -> None:
    script = "(for i in $(seq 2000); do sleep 1000 & done); set -- /proc/[0-9]*; echo $#"
    (id,) = submit(node, describe_script(script, resources={"cpu_millis": 1000, "memory_bytes": 256 * MIB}))
    assert finish(node, engine, id)["state"] == "succeeded"
    lines = sorted(read_output(node, id))
    assert 400 < int(lines[0]) <= 512
    assert "can't fork" in lines[-1]


def test_task_that_ignores_sigterm_is_killed(node: NodeProcess, engine: docker.APIClient) -> None:
    script = "trap 'echo ignored' TERM; echo ready; while :; do sleep 0.1; done"
    (id,) = submit(node, describe_script(script, stop_grace_period_s=3))
    wait_for_output(node, id, "ready")
    node.api("POST", f"/api/v1/tasks/{id}/stop").raise_for_status()
    task = finish(node, engine, id)
    assert (task["state"], task["exit_code"]) == ("stopped", 137)
    assert "ignored" in read_output(node, id)


def test_flooded_log_is_bounded_and_keeps_its_end(node: NodeProcess, engine: docker.APIClient) -> None:
    (id,) = submit(node, describe_script("yes $(seq 1000) | head -n 1000; echo end"))
    assert finish(node, engine, id)["state"] == "succeeded"
    path = f"/api/v1/tasks/{id}/logs"
    first, last = node.api("GET", path).json()["lines"][0], node.api("GET", f"{path}?tail=1").json()["lines"][0]
    assert last["text"] == "end"
    assert MIB // 2 < last["offset"] - first["offset"] <= MIB < first["offset"]


def test_task_that_floods_its_log_forever_times_out(node: NodeProcess, engine: docker.APIClient) -> None:
    (id,) = submit(node, describe_script("yes $(seq 3000)", timeout_s=2, resources={"cpu_millis": 100}))
    assert finish(node, engine, id)["state"] == "timed_out"
    path = f"/api/v1/tasks/{id}/logs"
    assert sum(len(line["text"]) for line in node.api("GET", path).json()["lines"][1:]) <= MIB


def test_cpu_is_held_to_its_limit(node: NodeProcess, engine: docker.APIClient) -> None:
    # The kernel's own accounting, which holds however busy the machine is.
    script = (
        "cat /proc/uptime; (timeout 3 sh -c 'while :; do :; done'; times) 2>/dev/null | tail -1; cat /proc/uptime"
    )
    (id,) = submit(node, describe_script(script, resources={"cpu_millis": 100}))
    assert finish(node, engine, id)["state"] == "succeeded"
    before, used, after = read_output(node, id)
    cpu_s = sum(map(float, re.findall(r"0m([0-9.]+)s", used)))
    assert 0 < cpu_s <= 0.1 * (float(after.split()[0]) - float(before.split()[0])) + 0.1
