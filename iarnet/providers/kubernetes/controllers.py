"""An instance's Deployment, StatefulSet or Job, and the `Instance` that it and its pods represent. Pure."""

import json
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import datetime
from functools import cached_property

from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.workload import is_task_instance
from iarnet.providers.kubernetes import kinds
from iarnet.providers.kubernetes.cluster import get_condition, is_terminating
from iarnet.providers.kubernetes.kinds import Kind, Object
from iarnet.providers.kubernetes.logs import get_container_status
from iarnet.providers.kubernetes.names import CONTAINER_NAME, NAME_ANNOTATION, KubernetesNames
from iarnet.providers.kubernetes.quantities import parse_resources

CONTROLLER_KINDS = (kinds.DEPLOYMENT, kinds.STATEFUL_SET, kinds.JOB)

STOP_DEADLINE_S = 1
"""The `activeDeadlineSeconds` with which the pod of a task is stopped. It is the lowest that the API accepts."""

_IDENTITY_ANNOTATION = "iarnet.instance"
"""The fields of `Instance` that never change, as JSON."""
_STARTED_ANNOTATION = "iarnet.started"
"""Tells a controller that was stopped from one that was never started."""
_DISK_EVICTION = re.compile(r"exceeds the total limit of containers|exceeded its local ephemeral storage limit")
"""The kubelet's messages for a pod or container over its own limit. The reason `Evicted` also covers a full node."""
_KILLED_STATUS = 128 + 9


def select_controller_kind(spec: InstanceSpec, *, has_volumes: bool) -> Kind:
    """Return the kind of an instance's controller. Only a StatefulSet never has two pods at the same time."""
    if spec.kind == "job":
        return kinds.JOB
    return kinds.STATEFUL_SET if has_volumes or spec.singleton else kinds.DEPLOYMENT


def build_controller(spec: InstanceSpec, template: Object, volumes: Iterable[str], names: KubernetesNames) -> Object:
    """Return the manifest of an instance's controller, not yet started. `volumes` are the keys of its volumes."""
    keys = sorted(set(volumes))
    kind, name = select_controller_kind(spec, has_volumes=bool(keys)), names.controller(spec.name)
    fields = {"name", "app", "component", "replica", "revision", "epoch", "image", "ports"}
    identity = spec.model_dump(mode="json", include=fields) | {"spec_hash": spec.spec_hash, "volumes": keys}
    scalable = {"replicas": 0, "selector": {"matchLabels": names.selector(spec.app, instance=spec.name)}}
    # A job that fails is not repeated, but one that is evicted is. A task is never repeated.
    rules = [{"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget", "status": "True"}]}]
    disruption = {} if is_task_instance(spec.app, spec.name) else {"podFailurePolicy": {"rules": rules}}
    by_kind: dict[Kind, Object] = {
        kinds.DEPLOYMENT: scalable,
        # An ordered StatefulSet does not scale down while its pod is unhealthy.
        kinds.STATEFUL_SET: scalable | {"serviceName": name, "podManagementPolicy": "Parallel"},
        kinds.JOB: {"suspend": True, "backoffLimit": 0, **disruption},
    }
    metadata = {
        "name": name,
        "namespace": names.namespace(spec.app),
        "labels": names.instance_labels(spec),
        "annotations": {NAME_ANNOTATION: spec.name, _IDENTITY_ANNOTATION: json.dumps(identity)},
    }
    body = by_kind[kind] | {"template": template}
    return {"apiVersion": kind.api_version, "kind": kind.name, "metadata": metadata, "spec": body}


def build_scale_patch(controller: Object, *, is_started: bool) -> Object:
    """Return the merge patch that starts or stops exactly this controller."""
    scale = {"suspend": not is_started} if controller["kind"] == "Job" else {"replicas": int(is_started)}
    annotations = {"annotations": {_STARTED_ANNOTATION: "true"}} if is_started else {}
    return {"metadata": {"uid": controller["metadata"]["uid"], **annotations}, "spec": scale}


def build_dependent_metadata(controller: Object) -> Object:
    """Return the metadata of an object, such as a Secret, that Kubernetes deletes along with the controller."""
    metadata = controller["metadata"]
    owner = {key: controller[key] for key in ("apiVersion", "kind")} | {key: metadata[key] for key in ("name", "uid")}
    return {key: metadata[key] for key in ("name", "namespace", "labels")} | {"ownerReferences": [owner]}


def read_identity(controller: Object, provider_id: str) -> Instance | None:
    """Return a controller's instance without its state, or None if the controller does not describe one."""
    metadata = controller["metadata"]
    try:
        fields = json.loads(metadata["annotations"][_IDENTITY_ANNOTATION])
        return Instance.model_validate(
            fields | {"provider_id": provider_id, "id": metadata["uid"], "state": "pending"}
        )
    except (KeyError, TypeError, ValueError):
        return None


@dataclass(frozen=True)
class Workload:
    """An instance's controller and pods at one moment. `identity` is the result of `read_identity`."""

    identity: Instance
    controller: Object
    pods: Sequence[Object]

    @property
    def is_job(self) -> bool:
        """Whether the controller is a Job."""
        return bool(self.controller["kind"] == "Job")

    @property
    def is_task(self) -> bool:
        """Whether the controller is the Job of a task or of a job's run, which gets one pod at most."""
        return is_task_instance(self.identity.app, self.identity.name)

    @property
    def is_started(self) -> bool:
        """Whether the controller is meant to have a pod."""
        spec = self.controller["spec"]
        return not spec.get("suspend") if self.is_job else bool(spec.get("replicas"))

    @cached_property
    def pod(self) -> Object | None:
        """The pod that stands for the instance: the newest of those that are most alive."""
        created = self.controller["metadata"]["creationTimestamp"]
        # Older pods belong to a removed controller with the same name.
        own = (pod for pod in self.pods if pod["metadata"]["creationTimestamp"] >= created)
        if self.is_task:  # The Job of a task that was queued again can follow its predecessor within a second.
            uid = self.controller["metadata"]["uid"]
            own = (pod for pod in own if any(o["uid"] == uid for o in pod["metadata"].get("ownerReferences", ())))
        return max(
            own,
            key=lambda pod: (not is_terminating(pod), not is_finished(pod), pod["metadata"]["creationTimestamp"]),
            default=None,
        )

    @property
    def container(self) -> Object:
        """The status of the instance's container, or an empty dictionary."""
        return get_container_status(self.pod) if self.pod else {}

    @property
    def is_scheduled(self) -> bool:
        """Whether the instance's pod has a node."""
        return self.pod is not None and "nodeName" in self.pod["spec"]

    @property
    def run_id(self) -> tuple[str, int]:
        """A value that changes whenever the container starts again, in the same pod or in another."""
        return self.pod["metadata"]["uid"] if self.pod else "", self.container.get("restartCount", 0)

    @property
    def is_ready(self) -> bool:
        """Whether the instance runs and passes the kubelet's readiness probe."""
        return self.instance.state == "running" and get_condition(self.pod or {}, "Ready").get("status") == "True"

    @property
    def is_crash_looping(self) -> bool:
        """Whether the container has exited repeatedly. The kubelet restarts it without delay only the first time."""
        return self.instance.state == "exited" and self.is_started and self.container.get("restartCount", 0) > 0

    @cached_property
    def instance(self) -> Instance:
        """The instance with its current state."""
        return self._describe(self._read_task_state() if self.is_task else self._read_state())

    def describe_exit(self, terminated: Object) -> Instance:
        """Return the instance as of a container's `terminated` state."""
        return self._describe(_read_exit(terminated))

    def _describe(self, state: Object) -> Instance:
        is_restarting = self.is_started and not self.is_job and state.get("state") != "running"
        containers = (self.pod or {}).get("spec", {}).get("containers", ())
        main: Object = next((each for each in containers if each["name"] == CONTAINER_NAME), {})
        limits = parse_resources(main.get("resources", {}).get("limits", {}))
        enforced = {"memory_limit_bytes": limits.memory_bytes, "cpu_limit_millis": limits.cpu_millis}
        return self.identity.model_copy(update=state | {"is_restarting": is_restarting} | enforced)

    def _read_state(self) -> Object:
        if self.pod is None:
            return self._read_state_without_pod()
        state, status = self.container.get("state", {}), self.pod.get("status", {})
        is_disrupted = is_terminating(self.pod) or get_condition(self.pod, "DisruptionTarget").get("status") == "True"
        if self.is_started and (is_disrupted or (is_finished(self.pod) and not self.is_job)):
            return {"message": status.get("message") or "its pod is being replaced"} | self._read_job_result()
        if "running" in state:
            started_at = _parse_time(state["running"].get("startedAt"))
            return {"state": "running", "address": status.get("podIP"), "started_at": started_at}
        if terminated := state.get("terminated") or self.container.get("lastState", {}).get("terminated"):
            return _read_exit(terminated)
        reason = state.get("waiting") or get_condition(self.pod, "PodScheduled")
        return {"message": format_reason(reason)} | self._read_job_result()

    def _read_state_without_pod(self) -> Object:
        if self.is_started:
            return {
                "message": format_reason(get_condition(self.controller, "ReplicaFailure"))
            } | self._read_job_result()
        if _STARTED_ANNOTATION in self.controller["metadata"]["annotations"]:
            return {"state": "exited", "message": "stopped"} | self._read_job_result()
        return {"state": "created"}

    def _read_task_state(self) -> Object:
        """Return the state of a task. It is `lost` if Kubernetes or its user has ended the pod."""
        pod, state = self.pod, self.container.get("state", {})
        if pod is None:
            return self._read_task_state_without_pod()
        condition = get_condition(pod, "DisruptionTarget")
        disruption = format_reason(condition) if condition.get("status") == "True" else ""
        # The node of such a pod is unreachable, and will not report its end.
        is_abandoned = disruption.startswith("DeletionByTaintManager")
        if is_terminating(pod) and (is_abandoned or "running" not in state):
            return self._read_task_state_without_pod(disruption)
        terminated = state.get("terminated", {})
        # The kubelet tells why it has ended a pod only along with the final phase. Other containers delay that.
        if is_finished(pod) or (terminated and len(pod["spec"]["containers"]) > 1):
            return _read_task_end(pod, terminated, disruption)
        if started_at := _parse_time((state.get("running") or terminated).get("startedAt")):
            return {"state": "running", "address": pod["status"].get("podIP"), "started_at": started_at}
        return {"message": format_reason(state.get("waiting") or get_condition(pod, "PodScheduled"))}

    def _read_task_state_without_pod(self, cause: str = "") -> Object:
        if _STARTED_ANNOTATION not in self.controller["metadata"]["annotations"]:
            return {"state": "created"}
        if not self.is_started:
            return {"state": "lost", "message": "its Job was suspended"}
        # Even a complete Job proves nothing: the program may have responded to the deletion with the exit code 0.
        if self.pod or self._read_job_result():
            return {"state": "lost", "message": "its pod was deleted" + (f" ({cause})" if cause else "")}
        return {}

    def _read_job_result(self) -> Object:
        """Return the outcome of a Job that has ended, which outlasts its pod."""
        for name, exit_code in (("Complete", 0), ("Failed", 1)):
            if (condition := get_condition(self.controller, name)).get("status") == "True":
                finished_at = _parse_time(condition.get("lastTransitionTime"))
                message = format_reason(condition) if exit_code else ""
                return {"state": "exited", "exit_code": exit_code, "finished_at": finished_at, "message": message}
        return {}


def is_finished(pod: Object) -> bool:
    """Return whether none of a pod's containers runs or will run again."""
    return pod.get("status", {}).get("phase") in ("Succeeded", "Failed")


def format_reason(source: Object) -> str:
    """Return the `reason` and `message` of a condition, event or container state as `Reason: message`."""
    return ": ".join(filter(None, (source.get("reason"), source.get("message", "").strip().rstrip("."))))


def is_disk_eviction(source: Object) -> bool:
    """Return whether a pod's status or event reports that the pod has exceeded its own limit of ephemeral storage."""
    return source.get("reason") == "Evicted" and _DISK_EVICTION.search(source.get("message", "")) is not None


def _read_task_end(pod: Object, terminated: Object, disruption: str) -> Object:
    """Return the final state of a task. The exit code of a program that Kubernetes has interrupted proves nothing."""
    status, ended = pod["status"], _read_exit(terminated) if terminated else {}
    if is_disk_eviction(status):
        return {"state": "exited", "exit_code": _KILLED_STATUS} | ended | {"exceeded_disk_limit": True}
    is_stopped = pod["spec"].get("activeDeadlineSeconds") == STOP_DEADLINE_S
    cause = "" if is_stopped else format_reason(status) or disruption
    if ended and not cause and terminated.get("reason") != "ContainerStatusUnknown":
        return ended
    cause = cause or format_reason(terminated) or "no reason is reported"
    return {"state": "lost", "message": f"Kubernetes ended its pod ({cause})"}


def _read_exit(terminated: Object) -> Object:
    return {
        "state": "exited",
        "exit_code": terminated["exitCode"],
        "oom_killed": terminated.get("reason") == "OOMKilled",
        "started_at": _parse_time(terminated.get("startedAt")),
        "finished_at": _parse_time(terminated.get("finishedAt")),
        "message": format_reason(terminated) if terminated.get("reason") == "StartError" else "",
    }


def _parse_time(text: str | None) -> datetime | None:
    # A container that could not start reports the Unix epoch.
    return datetime.fromisoformat(text) if text and not text.startswith("1970-") else None
