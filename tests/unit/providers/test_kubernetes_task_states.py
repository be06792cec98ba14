"""The state of a task after the disruptions that a test cluster cannot stage cheaply."""

from typing import Any

import pytest

from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.task import TaskSpec
from iarnet.models.workload import TASK_APP
from iarnet.providers.kubernetes.controllers import Workload, build_controller, read_identity
from iarnet.providers.kubernetes.names import KubernetesNames
from iarnet.scheduling.queue.task_queue import build_task_demand

SPEC = InstanceSpec(
    name="iarnet-task-a-1",
    app=TASK_APP,
    component="a",
    kind="job",
    owner="me",
    revision=1,
    replica=1,
    epoch=1,
    image="a",
)
TIME = "2026-01-01T00:00:00Z"
RUNNING = {"running": {"startedAt": TIME}}
COMPLETED = {"terminated": {"exitCode": 0, "reason": "Completed", "startedAt": TIME}}
UNKNOWN = {"terminated": {"exitCode": 137, "reason": "ContainerStatusUnknown"}}


def describe_task(state: dict[str, Any], status: dict[str, Any], **metadata: Any) -> Instance:
    job = build_controller(SPEC, {}, (), KubernetesNames("me"))
    job["metadata"] |= {"creationTimestamp": TIME, "uid": "job"}
    job["metadata"]["annotations"]["iarnet.started"] = "true"
    job["spec"]["suspend"] = False
    pod = {
        "metadata": {"creationTimestamp": TIME, "uid": "pod", "ownerReferences": [{"uid": "job"}]} | metadata,
        "spec": {"containers": [{"name": "main"}]},
        "status": status | {"containerStatuses": [{"name": "main", "state": state}] if state else []},
    }
    identity = read_identity(job, "cluster")
    assert identity
    return Workload(identity, job, [pod]).instance


def disrupted(reason: str, phase: str) -> dict[str, Any]:
    return {"phase": phase, "conditions": [{"type": "DisruptionTarget", "status": "True", "reason": reason}]}


@pytest.mark.parametrize(
    ("state", "status", "cause"),
    [
        (COMPLETED, disrupted("TerminationByKubelet", "Succeeded"), "TerminationByKubelet"),
        (UNKNOWN, {"phase": "Failed", "reason": "Evicted", "message": "The node was low on disk."}, "low on disk"),
        (UNKNOWN, {"phase": "Failed"}, "ContainerStatusUnknown"),
        ({}, {"phase": "Failed", "reason": "OutOfcpu"}, "OutOfcpu"),
    ],
)
def test_task_that_its_node_has_ended_is_lost(state: dict[str, Any], status: dict[str, Any], cause: str) -> None:
    instance = describe_task(state, status)
    assert (instance.state, instance.exit_code, cause in instance.message) == ("lost", None, True)


def test_terminating_pod_runs_unless_its_node_is_unreachable() -> None:
    states = [
        describe_task(RUNNING, disrupted(reason, "Running"), deletionTimestamp=TIME).state
        for reason in ("PreemptionByScheduler", "DeletionByTaintManager")
    ]
    assert states == ["running", "lost"]


def test_exit_counts_only_with_the_final_phase_of_its_own_pod() -> None:
    assert describe_task(COMPLETED, {"phase": "Running"}).state == "running"
    assert describe_task(COMPLETED, {"phase": "Succeeded"}).exit_code == 0
    assert describe_task(COMPLETED, {"phase": "Succeeded"}, ownerReferences=[{"uid": "earlier"}]).state == "pending"


def test_user_by_name_keeps_a_task_off_clusters() -> None:
    assert "user nobody" in build_task_demand(TaskSpec(image="a", user="nobody")).pod_refusal
    assert not build_task_demand(TaskSpec(image="a", user="65534")).pod_refusal
