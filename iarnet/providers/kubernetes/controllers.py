"""An instance's Deployment, StatefulSet or Job, and the `Instance` that it and its pods represent. Pure."""

import json
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import datetime
from functools import cached_property

from iarnet.models.instance import Instance, InstanceSpec
from iarnet.providers.kubernetes import kinds
from iarnet.providers.kubernetes.cluster import get_condition, is_terminating
from iarnet.providers.kubernetes.kinds import Kind, Object
from iarnet.providers.kubernetes.logs import get_container_status
from iarnet.providers.kubernetes.names import NAME_ANNOTATION, KubernetesNames

CONTROLLER_KINDS = (kinds.DEPLOYMENT, kinds.STATEFUL_SET, kinds.JOB)

_IDENTITY_ANNOTATION = "iarnet.instance"
"""The fields of `Instance` that never change, as JSON."""
_STARTED_ANNOTATION = "iarnet.started"
"""Tells a controller that was stopped from one that was never started."""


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
    by_kind: dict[Kind, Object] = {
        kinds.DEPLOYMENT: scalable,
        # An ordered StatefulSet does not scale down while its pod is unhealthy.
        kinds.STATEFUL_SET: scalable | {"serviceName": name, "podManagementPolicy": "Parallel"},
        # A job that fails is not repeated, but one that is evicted is.
        kinds.JOB: {
            "suspend": True,
            "backoffLimit": 0,
            "podFailurePolicy": {
                "rules": [{"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget", "status": "True"}]}]
            },
        },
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
    """Return the metadata of a Secret or ConfigMap that Kubernetes deletes along with the controller."""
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
        return self._describe(self._read_state())

    def describe_exit(self, terminated: Object) -> Instance:
        """Return the instance as of a container's `terminated` state."""
        return self._describe(_read_exit(terminated))

    def _describe(self, state: Object) -> Instance:
        is_restarting = self.is_started and not self.is_job and state.get("state") != "running"
        return self.identity.model_copy(update=state | {"is_restarting": is_restarting})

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
