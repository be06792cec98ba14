"""What a pod cannot honor, and the instance states and events that follow from a pod's status."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from iarnet.errors import ProviderRefused
from iarnet.models.component import Component, HealthCheck, Volume
from iarnet.models.container import ContainerFile, ContainerOptions
from iarnet.models.instance import InstanceSpec
from iarnet.planning.resource_demands import placement_demand
from iarnet.providers.kubernetes.controllers import Workload, build_controller, read_identity
from iarnet.providers.kubernetes.events import list_transitions
from iarnet.providers.kubernetes.names import KubernetesNames, is_label_value, is_service_name
from iarnet.providers.kubernetes.pod_template import _build_affinity, _build_probes, check_supported

SPEC = InstanceSpec(
    name="iarnet-shop-web-r1-0",
    app="shop",
    component="web",
    kind="web",
    owner="me",
    revision=1,
    replica=0,
    epoch=1,
    image="web",
)
RUNNING = {"running": {"startedAt": "2026-01-01T00:00:01Z"}}
KILLED = {"terminated": {"exitCode": 137, "reason": "OOMKilled"}}


def build_workload(state: dict[str, Any], *, restarts: int = 0, uid: str = "pod", **metadata: str) -> Workload:
    controller = build_controller(SPEC, {}, (), KubernetesNames("me"))
    created = {"creationTimestamp": "2026-01-01T00:00:00Z"}
    controller["metadata"] |= created | {"uid": "controller"}
    controller["spec"]["replicas"] = 1
    status = {"name": "main", "state": state, "restartCount": restarts, "lastState": KILLED if restarts else {}}
    pod = {"metadata": created | {"uid": uid} | metadata, "status": {"containerStatuses": [status]}}
    identity = read_identity(controller, "cluster")
    assert identity
    return Workload(identity, controller, [pod])


def test_run_of_a_job_is_never_repeated_and_stays_with_the_image_volumes_of_its_instance() -> None:
    names = KubernetesNames("me")
    run = SPEC.model_copy(update={"name": "iarnet-job-0123456789ab-1", "kind": "job"})
    assert "podFailurePolicy" not in build_controller(run, {}, (), names)["spec"]
    [term] = _build_affinity(run, names, ["web/0"])["podAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    assert [*term["labelSelector"]["matchLabels"]] == [names.volume_label("shop", "web/0")]
    assert "podAffinity" not in _build_affinity(SPEC, names, ["web/0"])


@given(owner=st.text(min_size=1), first=st.text(), second=st.text())
def test_names_are_valid_and_distinct(owner: str, first: str, second: str) -> None:
    names = KubernetesNames(owner)
    assert all(map(is_service_name, (names.namespace(first), names.controller(first), names.claim("shop", first))))
    assert all(map(is_label_value, names.selector("shop", instance=first).values()))
    assert (names.controller(first) == names.controller(second)) == (first == second)
    assert names.namespace(first) != KubernetesNames(f"{owner}x").namespace(first)


@pytest.mark.parametrize(
    ("fields", "named"),
    [
        ({"user": "postgres"}, "user postgres"),
        ({"volumes": (Volume(name="site", path="/site", seed="directory", concurrent=True),)}, "volume at /site"),
        ({"volumes": (Volume(name="db", path="/a.db", seed="file"),)}, "volume at /a.db"),
        ({"files": (ContainerFile(name="key", path="/key", uid=5),)}, "file /key"),
        ({"container": ContainerOptions(stop_signal="SIGINT")}, "stop_signal"),
        ({"container": ContainerOptions(groups=("audio",))}, "group audio"),
        ({"container": ContainerOptions(extra_hosts={"host": "host-gateway"})}, "engine's host"),
        ({"container": ContainerOptions(tmpfs={"/run": "size=1m,noexec"})}, "option noexec"),
    ],
)
def test_planning_and_deployment_refuse_what_a_pod_cannot_honor(fields: dict[str, Any], named: str) -> None:
    assert named in placement_demand(Component(name="web", kind="web", image="web", **fields)).pod_refusal
    with pytest.raises(ProviderRefused, match=named):
        check_supported(SPEC.model_copy(update=fields))


def test_container_in_back_off_has_exited() -> None:
    workload = build_workload({"waiting": {"reason": "CrashLoopBackOff"}}, restarts=1)
    assert (workload.instance.state, workload.instance.oom_killed, workload.is_crash_looping) == (
        "exited",
        True,
        True,
    )
    assert not build_workload(KILLED).is_crash_looping


def test_pod_of_an_earlier_controller_is_ignored() -> None:
    assert build_workload(RUNNING, creationTimestamp="2025-01-01T00:00:00Z").instance.state == "pending"


@pytest.mark.parametrize(
    ("after", "events"),
    [
        (build_workload(RUNNING), []),
        (build_workload(KILLED), [("oom", 137), ("died", 137)]),
        (build_workload(RUNNING, restarts=1), [("oom", 137), ("died", 137), ("started", None)]),
        (build_workload(RUNNING, deletionTimestamp="2026-01-02T00:00:00Z"), [("died", None)]),
        (build_workload(RUNNING, uid="another"), [("started", None)]),
        (None, [("removed", None)]),
    ],
)
def test_events_of_a_running_instance(after: Workload | None, events: list[tuple[str, int | None]]) -> None:
    found = list_transitions(build_workload(RUNNING), after)
    assert [(kind, instance.exit_code) for kind, instance in found] == events


def test_each_exit_of_a_crash_loop_is_reported_once() -> None:
    exited, waiting = build_workload(KILLED, restarts=1), {"waiting": {"reason": "CrashLoopBackOff"}}
    assert list(list_transitions(exited, build_workload(waiting, restarts=1))) == []
    assert [kind for kind, _ in list_transitions(exited, build_workload(KILLED, restarts=2))] == ["oom", "died"]


@pytest.mark.parametrize(("kind", "failures"), [("web", 3), ("database", 33)])
def test_liveness_probe_is_more_patient_with_data(kind: str, failures: int) -> None:
    health = HealthCheck(type="tcp", port=5432, interval_s=10, retries=3)
    probes = _build_probes(SPEC.model_copy(update={"kind": kind, "health": health}), [])
    assert [probes[name]["failureThreshold"] for name in ("readinessProbe", "livenessProbe")] == [3, failures]
