"""Why an instance's container does not start, in Kubernetes' own words and as soon as Kubernetes knows."""

import asyncio
import time
from collections.abc import Callable, Collection, Sequence
from typing import NamedTuple

from iarnet.errors import (
    IarnetError,
    ImageUnavailable,
    InstanceFailed,
    InsufficientCapacity,
    NotReady,
    ProviderRefused,
    VolumeUnavailable,
)
from iarnet.providers.kubernetes import kinds
from iarnet.providers.kubernetes.admission import find_missing_object_hint, is_default_account_missing
from iarnet.providers.kubernetes.cache import Watch
from iarnet.providers.kubernetes.cluster import format_describe_command, get_condition, is_terminating
from iarnet.providers.kubernetes.controllers import Workload, format_reason, is_finished
from iarnet.providers.kubernetes.kinds import Object
from iarnet.providers.kubernetes.logs import get_container_status
from iarnet.providers.kubernetes.names import COPY_CONTAINER_NAME, INPUT_CONTAINER_NAME
from iarnet.providers.kubernetes.pod_security import format_user_hint
from iarnet.providers.kubernetes.task_workdir import get_kept_directory
from iarnet.providers.kubernetes.volume_seeding import COPY_UNSUPPORTED_STATUS
from iarnet.providers.kubernetes.workloads import WorkloadView

START_TIMEOUT_S = 600.0
"""The limit for scheduling a pod, attaching its volumes and pulling its image, while nothing reports a failure."""

# The scheduler, quotas and claim binding act on caches, so a refusal may be outdated when it is reported.
_SETTLE_S = 3.0
# A provisioner retries, and its first attempts often fail.
_PROVISIONING_SETTLE_S = 30.0
_PULL_REASONS = ("ErrImagePull", "ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull")
_CONTAINER_REASONS = ("CreateContainerConfigError", "CreateContainerError", "RunContainerError", "StartError")


class ShellMissing(InstanceFailed):
    """The image lacks the programs with which its files are copied into its volumes."""


class _Problem(NamedTuple):
    """An error that is final once it has lasted for `settle_s` seconds."""

    error: IarnetError
    settle_s: float = 0.0


async def wait_for_start(
    view: WorkloadView,
    name: str,
    replaced_pods: Collection[str] = (),
    *,
    is_enough: Callable[[Workload], bool] = lambda _: False,
) -> Workload | None:
    """Wait until the instance's container has started, in a pod whose UID is not among `replaced_pods`.

    `is_enough` ends the wait at an earlier stage.

    Returns:
        The workload, which may have exited or been stopped since. None if it was removed.

    Raises:
        InsufficientCapacity: No node fits the pod, or a quota is exceeded.
        VolumeUnavailable: A claim cannot be bound.
        ImageUnavailable: The image cannot be pulled.
        ProviderRefused: Admission control or the kubelet rejects the pod.
        InstanceFailed: The container cannot be created or run.
        NotReady: None of this is known after `START_TIMEOUT_S`.
    """
    if (workload := view.get(name)) is None:
        return None
    diagnosis = await _watch_causes(view, workload)

    def observe() -> tuple[bool, _Problem | None]:
        current = view.get(name)
        if current is None or not current.is_started:
            return True, None
        if current.run_id[0] in replaced_pods:
            return False, diagnosis.find_creation_problem(current)
        problem = diagnosis.find_problem(current)
        return problem is None and (is_enough(current) or current.instance.state != "pending"), problem

    try:
        async with asyncio.timeout(START_TIMEOUT_S):
            await _wait_until_settled(view, observe)
    except TimeoutError:
        raise await _build_timeout_error(view, view.get(name) or workload) from None
    return view.get(name)


async def read_last_warning(view: WorkloadView, found: Object) -> str:
    """Return the newest warning event of an object as `Reason: message`, or ""."""
    metadata = found["metadata"]
    selector = f"involvedObject.uid={metadata['uid']},type=Warning"
    return format_reason(_newest(await view.cluster.client.list(kinds.EVENT, metadata["namespace"], fields=selector)))


async def _wait_until_settled(view: WorkloadView, observe: Callable[[], tuple[bool, _Problem | None]]) -> None:
    """Return once `observe` reports completion. Raise its problem once that has lasted long enough."""

    def summarize() -> tuple[bool, type | None]:
        is_done, problem = observe()
        return is_done, type(problem.error) if problem else None

    while not (observed := observe())[0]:
        problem, before, since = observed[1], summarize(), time.monotonic()
        timeout_s = problem.settle_s if problem else START_TIMEOUT_S
        try:
            await view.cluster.cache.wait_for(lambda: summarize() != before, timeout_s=timeout_s)  # noqa: B023
        except TimeoutError:
            if (problem := observe()[1]) and time.monotonic() - since >= problem.settle_s:
                raise problem.error from None


class _Diagnosis:
    """Finds problems in a workload, and in the events and claims that explain what its status does not."""

    def __init__(self, view: WorkloadView, events: Sequence[Watch], claims: Watch | None) -> None:
        self._view = view
        self._events = events
        self._claims = claims

    def find_problem(self, workload: Workload) -> _Problem | None:
        pod = workload.pod
        if workload.is_task and workload.instance.state != "pending":
            return _find_container_problem(workload, pod) if pod and not is_terminating(pod) else None
        if pod is None or is_terminating(pod):
            return self.find_creation_problem(workload)
        if is_finished(pod) and pod["status"].get("reason") not in (None, "Evicted", "Terminated"):
            problem = f"was rejected by its node: {format_reason(pod['status'])}"
            hint = "Remove the setting that the message names, or ask the cluster's administrator to allow it."
            return _Problem(_build_error(ProviderRefused, workload, problem, hint), _SETTLE_S)
        if not pod["spec"].get("nodeName"):
            return self._find_scheduling_problem(workload, pod)
        return _find_container_problem(workload, pod)

    def find_creation_problem(self, workload: Workload) -> _Problem | None:
        failure = get_condition(workload.controller, "ReplicaFailure") or self._get_last_event(workload.controller)
        message = failure.get("message", "")
        if failure.get("reason") != "FailedCreate" or is_default_account_missing(message):
            return None
        if self._has_terminating_pods(workload):
            return None
        problem, namespace = (
            f"cannot get a pod: {format_reason(failure)}",
            workload.controller["metadata"]["namespace"],
        )
        if "exceeded quota" in message:
            hint = f"Request less capacity, or raise the quota: `kubectl describe resourcequota -n {namespace}`."
            return _Problem(_build_error(InsufficientCapacity, workload, problem, hint), _SETTLE_S)
        hint = f"Change the component to comply with the policy of namespace {namespace}, or ask its administrator."
        if "violates PodSecurity" in message:
            hint += f" `iarnet providers test {self._view.cluster.provider_id}` shows if IARNet may check it first."
        hint = find_missing_object_hint(message) or hint
        return _Problem(_build_error(ProviderRefused, workload, problem, hint), _SETTLE_S)

    def _find_scheduling_problem(self, workload: Workload, pod: Object) -> _Problem | None:
        scheduled = get_condition(pod, "PodScheduled")
        message, unbound = scheduled.get("message", ""), self._list_unbound_claims(workload, pod)
        for key, claim in unbound.items():
            event = self._get_last_event(claim)
            if "didn't find available persistent volumes" in message:
                return _Problem(_build_claim_error(workload, key, claim, scheduled), _SETTLE_S)
            if event.get("reason") in ("FailedBinding", "ProvisioningFailed"):
                is_final = event["reason"] == "FailedBinding" or "not found" in event.get("message", "")
                settle_s = _SETTLE_S if is_final else _PROVISIONING_SETTLE_S
                return _Problem(_build_claim_error(workload, key, claim, event), settle_s)
        is_waiting = "unbound immediate" in message or pod["status"].get("nominatedNodeName")
        if scheduled.get("reason") != "Unschedulable" or is_waiting or self._has_terminating_pods(workload):
            return None
        problem = f"cannot be scheduled: {_format_scheduling_reason(scheduled)}"
        hint = "Request less capacity, add a node, or correct the provider's `node_selector` and `tolerations`."
        return _Problem(_build_error(InsufficientCapacity, workload, problem, hint), _SETTLE_S)

    def _list_unbound_claims(self, workload: Workload, pod: Object) -> dict[str, Object]:
        names, identity = self._view.cluster.names, workload.identity
        return {
            key: claim
            for key in identity.volumes
            if self._claims
            and (claim := self._claims.get(pod["metadata"]["namespace"], names.claim(identity.app, key)))
            and claim["status"].get("phase") != "Bound"
        }

    def _has_terminating_pods(self, workload: Workload) -> bool:
        """Check for pods of the application that are about to free their node's resources and their quota."""
        pods = self._view.pods.list(labels=self._view.cluster.names.selector(workload.identity.app))
        return any(map(is_terminating, pods))

    def _get_last_event(self, found: Object) -> Object:
        metadata = found["metadata"]
        events = (event for watch in self._events for event in watch.list(metadata["namespace"]))
        return _newest([event for event in events if event["involvedObject"].get("uid") == metadata["uid"]])


async def _watch_causes(view: WorkloadView, workload: Workload) -> _Diagnosis:
    cluster, has_claims = view.cluster, bool(workload.identity.volumes)
    # Only a Deployment reports a refused pod in its status.
    selectors = [] if workload.controller["kind"] == "Deployment" else ["reason=FailedCreate"]
    selectors += ["involvedObject.kind=PersistentVolumeClaim"] if has_claims else []
    namespace = cluster.names.shared_namespace or None
    events = [await cluster.cache.watch(kinds.EVENT, namespace, fields=selector) for selector in selectors]
    return _Diagnosis(view, events, await cluster.watch(kinds.PERSISTENT_VOLUME_CLAIM) if has_claims else None)


def _find_container_problem(workload: Workload, pod: Object) -> _Problem | None:
    copying = get_container_status(pod, COPY_CONTAINER_NAME)
    for status in (copying, workload.container):
        if "container has runAsNonRoot" in (detail := _read_detail(status)).get("message", ""):
            hint = format_user_hint(workload.identity.app, workload.identity.component)
            return _Problem(_build_error(ProviderRefused, workload, f"may not start: {format_reason(detail)}", hint))
    is_copying = bool(copying) and _read_detail(copying).get("exitCode") != 0
    detail = _read_detail(copying if is_copying else workload.container)
    if is_copying and (detail.get("exitCode") or detail.get("reason") == "RunContainerError"):
        has_run = detail["reason"] not in _CONTAINER_REASONS and detail["exitCode"] != COPY_UNSUPPORTED_STATUS
        problem = f"could not copy its image's files into its volumes: {format_reason(detail)}"
        hint = "Check that the volumes have free space, and that the component's user may read the files."
        if directory := get_kept_directory(pod):
            problem = f"could not copy {directory} into the volume that keeps its outputs: {format_reason(detail)}"
            hint = "Use an image with `sh` and `cp` whose user can read that directory, or a Docker provider."
        return _Problem(_build_error(InstanceFailed if has_run else ShellMissing, workload, problem, hint))
    staging = _read_detail(get_container_status(pod, INPUT_CONTAINER_NAME))
    is_unusable = staging.get("reason") in (*_PULL_REASONS, *_CONTAINER_REASONS)
    if is_unusable and "QPS exceeded" not in staging.get("message", ""):
        problem = f"cannot run the image that transfers its files: {format_reason(staging)}"
        hint = "Set the provider's `task_files_image` to a copy of BusyBox that the cluster can pull."
        return _Problem(_build_error(ImageUnavailable, workload, problem, hint))
    # The kubelet limits its own pull rate, and retries.
    if detail.get("reason") in _PULL_REASONS and "QPS exceeded" not in detail.get("message", ""):
        problem = f"cannot pull its image {workload.identity.image}: {format_reason(detail)}"
        hint = "Check the image's name, that the nodes can reach its registry, and the registry's credentials."
        # A kubelet that has not received the pull secret yet pulls without it, and tries again after 10 s.
        may_lack_secret = pod["spec"].get("imagePullSecrets") and "not found" not in detail.get("message", "")
        settle_s = _PROVISIONING_SETTLE_S if may_lack_secret else 0.0
        return _Problem(_build_error(ImageUnavailable, workload, problem, hint), settle_s)
    if detail.get("reason") in _CONTAINER_REASONS:
        hint = "Check the start command, and that the image contains the executable."
        # The kubelet may not have received the Secret yet.
        settle_s = _PROVISIONING_SETTLE_S if "failed to sync" in detail.get("message", "") else 0.0
        return _Problem(
            _build_error(InstanceFailed, workload, f"failed to start: {format_reason(detail)}", hint), settle_s
        )
    return None


def _read_detail(status: Object) -> Object:
    """Return why a container is waiting or how it ended."""
    state = status.get("state", {})
    detail = state.get("waiting") or state.get("terminated") or {}
    is_backing_off = detail.get("reason") == "CrashLoopBackOff"
    return dict(status.get("lastState", {}).get("terminated", {}) if is_backing_off else detail)


def _format_scheduling_reason(cause: Object) -> str:
    """Return a reason without the scheduler's account of how it failed to make room."""
    reason = format_reason(cause).partition(" preemption: ")[0]
    return reason.partition(" no new claims to deallocate")[0].rstrip(".")


def _build_claim_error(workload: Workload, key: str, claim: Object, cause: Object) -> IarnetError:
    metadata = claim["metadata"]
    hint = (
        "Create a matching PersistentVolume. Or correct the option `storage_class` or the component's `storage`, "
        f"and delete the unbound PVC with `kubectl delete pvc {metadata['name']} -n {metadata['namespace']}`."
    )
    problem = f"has no storage for its volume {key}: {_format_scheduling_reason(cause)}"
    return _build_error(VolumeUnavailable, workload, problem, hint)


async def _build_timeout_error(view: WorkloadView, workload: Workload) -> IarnetError:
    subject = workload.pod or workload.controller
    reason = await read_last_warning(view, subject) or workload.instance.message or "no reason is reported"
    hint = f"Check the cluster's nodes, and `{format_describe_command(subject)}`."
    return _build_error(NotReady, workload, f"did not start within {START_TIMEOUT_S:g} s: {reason}", hint)


def _build_error(kind: type[IarnetError], workload: Workload, problem: str, hint: str) -> IarnetError:
    identity = workload.identity
    return kind(f"{identity.component} {problem}.", where=identity.name, component=identity.component, hint=hint)


def _newest(events: Sequence[Object]) -> Object:
    return max(events, key=lambda event: int(event["metadata"]["resourceVersion"]), default={})
