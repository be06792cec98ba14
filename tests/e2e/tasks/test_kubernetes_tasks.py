"""Tasks on a real cluster, through a node that has no Docker engine."""

import json
import os
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import pytest

from iarnet.models.provider import LOCAL_CLUSTER_ID
from iarnet.models.volume_helper import HELPER_IMAGE
from iarnet.models.workload import TASK_APP
from iarnet.providers.kubernetes.names import COMPONENT_LABEL, KubernetesNames
from tests.support.archives import pack_files, unpack_files
from tests.support.data.backups import require_restic
from tests.support.node.harness import NodeProcess, until
from tests.support.node.kubernetes_node import ALL_KINDS, list_objects, run_cluster_node
from tests.support.node.tasks import (
    IMAGE,
    MIB,
    describe_script,
    get_task,
    read_output,
    submit,
    upload,
    wait_for_end,
    wait_for_output,
)
from tests.support.providers.kubernetes_cluster import KubernetesCluster

_SMALL = {"cpu_millis": 100}
_DISK = {"storage_bytes": 5 * MIB}
# A stop also signals `sleep`, whose end the shell would report if it ran in the foreground.
_WAIT = "trap 'echo bye; exit 0' TERM; echo ready; until [ -e /go ]; do sleep 0.2 & wait; done; echo done; exit 7"


@dataclass
class Site:
    node: NodeProcess
    cluster: KubernetesCluster

    @property
    def namespace(self) -> str:
        return KubernetesNames(self.node.owner).namespace(TASK_APP)

    def submit(self, script: str, **fields: Any) -> str:
        resources = _SMALL | fields.pop("resources", {})
        return submit(self.node, describe_script(script, resources=resources, **fields))[0]

    def list_objects(self, task_id: str, kinds: str = ALL_KINDS) -> list[Any]:
        found = list_objects(self.cluster, self.node, TASK_APP, kinds)
        return [each for each in found if each["metadata"]["labels"].get(COMPONENT_LABEL) == task_id]

    def get_pod_name(self, task_id: str) -> str:
        (pod,) = self.list_objects(task_id, "pods")
        return str(pod["metadata"]["name"])

    def count_created_pods(self, task_id: str) -> int:
        events = self.cluster.get("events", "-n", self.namespace, "--field-selector=reason=SuccessfulCreate")
        return sum(task_id in event["involvedObject"]["name"] for event in events["items"])

    def wait_for_result(self, task_id: str) -> tuple[str, int | None, str]:
        task = wait_for_end(self.node, task_id)
        return task["state"], task["exit_code"], (task["error"] or {}).get("code", "")

    def get_error(self, task_id: str) -> str:
        return str(get_task(self.node, task_id)["error"]["message"])


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory, kubernetes_cluster: KubernetesCluster) -> Iterator[Site]:
    directory = tmp_path_factory.mktemp("node")
    settings = {"IARNET_FAULTS": str(directory), "IARNET_KUBERNETES__TASK_IDLE_TIMEOUT": "10s"}
    with kubernetes_cluster.scope() as cluster, run_cluster_node(directory, cluster, **settings) as node:
        yield Site(node, cluster)


def test_tasks_end_in_a_clear_state_and_are_held_to_their_limits(site: Site) -> None:
    site.node.api("PUT", "/api/v1/secrets/task-key", {"value": "sesame-sesame"}).raise_for_status()
    fill = "dd if=/dev/zero of=/fill bs=1M count=20"
    # Kubernetes reports the pod of the second one as succeeded.
    disks = [site.submit(f"{fill}; {rest}", resources=_DISK) for rest in ("sleep 1000", _WAIT)]
    quota = "cat /sys/fs/cgroup/cpu/cpu.cfs_quota_us 2>/dev/null || cut -d' ' -f1 /sys/fs/cgroup/cpu.max"
    short = site.submit(f'echo "$KEY ${{#KEY}}"; {quota}', secrets={"KEY": "task-key"})
    failing = site.submit("cd $IARNET_CHECKPOINT_DIR; echo >> runs; wc -l < runs; exit 3", retries=1)
    memory = site.submit("exec dd if=/dev/zero of=/dev/null bs=100M count=1")
    slow = site.submit("trap '' TERM; echo ready; sleep 1000", timeout_s=1, stop_grace_period_s=1)
    no_image = site.submit("true", image=f"{site.cluster.registry}/missing:1")
    no_program = site.submit("", command=["missing-program"])

    assert site.wait_for_result(short) == ("succeeded", 0, "")
    assert read_output(site.node, short) == ["*** 13", "10000"]
    assert site.wait_for_result(failing) == ("failed", 3, "InstanceExited")
    assert (read_output(site.node, failing), site.count_created_pods(failing)) == (["1", "2"], 2)
    site.node.api("DELETE", f"/api/v1/tasks/{failing}").raise_for_status()
    assert site.wait_for_result(memory) == ("failed", 137, "OutOfMemory")
    assert site.wait_for_result(slow) == ("timed_out", 137, "TimedOut")
    assert site.wait_for_result(no_image) == ("failed", None, "ImageUnavailable")
    assert site.wait_for_result(no_program)[0] == "failed"
    assert "missing-program" in site.get_error(no_program)
    for id in disks:
        assert site.wait_for_result(id)[::2] == ("failed", "DiskLimitExceeded")
        assert not any("unable to retrieve" in line for line in read_output(site.node, id))


def test_members_of_a_gang_reach_each_other_by_name(site: Site) -> None:
    serve = 'mkdir /www; echo "$RANK of $WORLD_SIZE" > /www/n; httpd -p "$(hostname -i):4100$RANK" -h /www'
    other = 'host=$MASTER_ADDR; [ "$RANK" = 0 ] && host=${IARNET_GANG_HOSTS#*,}'
    fetch = 'until wget -qO- "http://$host:4100$((1 - RANK))/n"; do sleep 1; done'
    ids = submit(
        site.node, describe_script(f"{serve}; {other}; {fetch}; {_WAIT}", resources=_SMALL, count=2, gang=True)
    )
    for id, expected in zip(ids, ("1 of 2", "0 of 2"), strict=True):
        wait_for_output(site.node, id, expected)
    site.node.ok("tasks", "stop", ids[0])
    until(lambda: not any(site.list_objects(id, "services") for id in ids), "their Services are deleted")


def test_own_volumes_are_claims_and_a_task_also_runs_without_storage(site: Site) -> None:
    require_restic()
    site.cluster.push_image(HELPER_IMAGE)
    node, count = site.node, "echo >> runs; echo $PWD $(wc -l < runs); [ $IARNET_TASK_ATTEMPT = 2 ]"
    copied = site.submit(f"cd $IARNET_CHECKPOINT_DIR; {count}", retries=1, user="1000", checkpoint_target="local")
    container = describe_script(f"cd; {count} && exec sleep 1000", resources=_SMALL, stop_grace_period_s=0)
    claim = node.api("POST", "/api/v1/claims", {"spec": {"container": container}}).raise_for_status().json()["id"]
    task = wait_for_end(node, copied)
    assert read_output(node, copied)[-1] == "/iarnet/checkpoint 2", task
    assert len(task["own_volume"]["checkpoints"]) == 1, task
    wait_for_output(node, claim, "/root 2")
    node.api("DELETE", f"/api/v1/claims/{claim}").raise_for_status()

    # The storage class has four volumes, and none is used twice.
    ids = submit(node, describe_script("touch $IARNET_CHECKPOINT_DIR/file", resources=_SMALL, retries=1, count=3))
    tasks = [wait_for_end(node, id) for id in ids]
    assert [(task["state"], len(task["attempts"])) for task in tasks] == [("succeeded", 1)] * 3, tasks
    assert any("has no storage" in task["attempts"][0]["volume_note"] for task in tasks)
    until(lambda: not list_objects(site.cluster, node, TASK_APP, "persistentvolumeclaims"), "the PVCs are deleted")


def test_files_pass_in_and_out(site: Site) -> None:
    node, content, path = site.node, os.urandom(3 * MIB), f"{'long' * 40}/数据"
    data = upload(node, pack_files({path: content}), "type=directory").json()
    tool = upload(node, f'#!/bin/sh\ncat "$IARNET_INPUT_DIR/in/{path}" > copy\n'.encode(), "executable=true").json()
    inputs = [{"name": "in", "upload": data["id"]}, {"name": "tool", "upload": tool["id"]}]
    prefix = 'cd "$IARNET_OUTPUT_DIR"; umask 077;'
    copier = site.submit(f"{prefix} $IARNET_INPUT_DIR/tool", inputs=inputs, outputs=True, user="65534", cleanup=False)
    failing = site.submit(f"{prefix} echo hi > note; ln -s /etc/passwd link; exit 3", outputs=True)
    graceful = site.submit(f"{prefix} touch note; {_WAIT}", outputs=True)
    stubborn = site.submit(
        f"trap '' TERM; {prefix} touch note; echo ready; sleep 1000", outputs=True, stop_grace_period_s=1
    )
    large = site.submit(f"{prefix} dd if=/dev/zero of=f bs=1M count=20; {_WAIT}", outputs=True, resources=_DISK)

    def download(id: str) -> dict[str, bytes]:
        return unpack_files(node.api("GET", f"/api/v1/tasks/{id}/download").raise_for_status().content)

    assert site.wait_for_result(copier) == ("succeeded", 0, "")
    assert download(copier) == {"copy": content}
    assert [pod["status"]["phase"] for pod in site.list_objects(copier, "pods")] == ["Failed"], "it holds no capacity"
    node.api("DELETE", f"/api/v1/tasks/{copier}").raise_for_status()
    assert (site.wait_for_result(failing), download(failing)) == (("failed", 3, "InstanceExited"), {"note": b"hi\n"})
    for id, code in ((graceful, 0), (stubborn, 137)):
        wait_for_output(node, id, "ready")
        node.api("POST", f"/api/v1/tasks/{id}/stop").raise_for_status()
        assert (site.wait_for_result(id), download(id)) == (("stopped", code, "Cancelled"), {"note": b""})
    assert site.wait_for_result(large)[::2] == ("failed", "DiskLimitExceeded")


def test_task_whose_pod_is_deleted_or_evicted_is_lost_and_not_repeated(site: Site) -> None:
    # The first exits with code 0 at once, which completes its Job. The second takes its time and is killed.
    deleted, evicted = site.submit(_WAIT), site.submit("trap '' TERM; echo ready; sleep 1000", stop_grace_period_s=4)
    for id in (deleted, evicted):
        wait_for_output(site.node, id, "ready")
    pods = site.get_pod_name(deleted), site.get_pod_name(evicted)
    site.node.kill()  # so that Kubernetes has the time to replace them
    site.cluster.kubectl("delete", "pod", pods[0], "-n", site.namespace, "--wait=false")
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pods[1]}}
    path = f"/api/v1/namespaces/{site.namespace}/pods/{pods[1]}/eviction"
    site.cluster.kubectl("create", f"--raw={path}", "-f-", stdin=json.dumps(eviction))
    until(lambda: not site.list_objects(deleted, "pods") + site.list_objects(evicted, "pods"), "no pod is left", 120)
    site.node.up()
    for id in (deleted, evicted):
        assert site.wait_for_result(id) == ("lost", None, "InstanceLost")
        assert "its pod was deleted" in site.get_error(id)
        assert site.count_created_pods(id) == 1


def test_task_waits_for_a_quota(site: Site) -> None:
    holder = site.submit(_WAIT)
    wait_for_output(site.node, holder, "ready")
    site.cluster.kubectl("create", "quota", "one", "--hard=pods=1", "-n", site.namespace)
    try:
        site.cluster.kubectl("wait", "quota/one", "-n", site.namespace, "--for=jsonpath={.status.used.pods}=1")
        waiting = site.submit("echo once")
        until(lambda: "exceeded quota" in get_task(site.node, waiting)["message"], "the task says why it waits", 120)
        site.node.api("POST", f"/api/v1/tasks/{holder}/stop").raise_for_status()
        assert site.wait_for_result(holder) == ("stopped", 0, "Cancelled")
        assert read_output(site.node, holder) == ["ready", "bye"]
        assert (site.wait_for_result(waiting), read_output(site.node, waiting)) == (("succeeded", 0, ""), ["once"])
    finally:
        site.cluster.kubectl("delete", "quota", "one", "-n", site.namespace)


@pytest.mark.timeout(900)
def test_task_survives_a_crash_of_its_node_at_every_step_and_leaves_nothing_behind(site: Site) -> None:
    node = site.node
    steps = [
        f"kubernetes.{each}"
        for each in ("controller.created", "secret.applied", "controller.started", "inputs.copied")
    ]
    for point in (*steps, "task.started"):
        (node.directory / point).touch()
    inputs = [{"name": "note", "upload": upload(node, b"hi").json()["id"]}]
    id = site.submit(f"cp $IARNET_INPUT_DIR/note $IARNET_OUTPUT_DIR; {_WAIT}", inputs=inputs, outputs=True)
    for point in steps:
        until(lambda: node.is_dead, f"the node crashes at {point}", 120)
        node.start()
    until(lambda: node.is_dead, "the node crashes at task.started", 120)
    node.up()
    wait_for_output(node, id, "ready")
    assert sorted(each["kind"] for each in site.list_objects(id)) == ["Job", "NetworkPolicy", "Pod"]

    pod = site.get_pod_name(id)
    node.kill()
    site.cluster.kubectl(
        "exec", pod, "-n", site.namespace, "--", "sh", "-c", "(sleep 1; touch /go) >/dev/null 2>&1 &"
    )
    site.cluster.kubectl(
        "wait",
        f"pod/{pod}",
        "-n",
        site.namespace,
        "--for=jsonpath={.status.containerStatuses[?(@.name=='main')].state.terminated.exitCode}=7",
        "--timeout=120s",
    )
    for point in ("task.decided", "kubernetes.controller.stopped"):
        (node.directory / point).touch()
        node.start()
        until(lambda: node.is_dead, f"the node crashes at {point}", 120)
    node.up()
    assert site.wait_for_result(id) == ("failed", 7, "InstanceExited")
    assert (read_output(node, id), site.count_created_pods(id)) == (["ready", "done"], 1)
    assert node.api("GET", f"/api/v1/tasks/{id}/download?path=note").text == "hi"
    until(lambda: not list_objects(site.cluster, node, TASK_APP), "the namespace is deleted", 150)
    assert node.api("GET", f"/api/v1/providers/{LOCAL_CLUSTER_ID}").json()["reserved"]["memory_bytes"] == 0


def test_claim_without_a_command_stays_up_and_has_a_shell(site: Site) -> None:
    options = ("--cpu", "0.1", "-m", "32Mi", "--stop-grace-period", "0")
    id = site.node.ok("--json", "claims", "create", *options, IMAGE).json["id"]
    assert site.node.ok("claims", "exec", id, "sh", "-c", "echo $IARNET_TASK_ATTEMPT").out == "1\n"
    site.node.ok("claims", "rm", id, "--yes")
