"""Stopping and removing the Job of a task. Unlike other instances, a stopped task keeps its pod and thus its log."""

import asyncio
from contextlib import suppress

from iarnet.errors import NotFound, StopUnconfirmed
from iarnet.providers.kubernetes import kinds
from iarnet.providers.kubernetes.cluster import is_terminating
from iarnet.providers.kubernetes.controllers import STOP_DEADLINE_S, Workload, is_finished
from iarnet.providers.kubernetes.logs import get_container_status
from iarnet.providers.kubernetes.termination import build_unconfirmed_error, get_stop_timeout_s, stop_workload
from iarnet.providers.kubernetes.workloads import WorkloadView
from iarnet.runtime import fault_injection


async def stop_task(view: WorkloadView, workload: Workload) -> bool:
    """End a task's pod by giving it a deadline that has passed. Return whether its container had to be killed.

    Raises:
        StopUnconfirmed: The pod may still run, because its node does not respond.
    """
    name, pod = workload.identity.name, workload.pod
    if workload.instance.state in ("exited", "lost"):
        return False
    if pod is None or workload.instance.state != "running":
        return await stop_workload(view, workload)
    if not is_terminating(pod):
        metadata, changes = pod["metadata"], {"spec": {"activeDeadlineSeconds": STOP_DEADLINE_S}}
        with suppress(NotFound):
            await view.cluster.client.patch(kinds.POD, metadata["namespace"], metadata["name"], changes)

    def has_stopped() -> bool:
        return (current := view.get(name)) is None or current.instance.state != "running"

    try:
        await view.cluster.cache.wait_for(has_stopped, timeout_s=get_stop_timeout_s(workload.controller))
    except TimeoutError:
        raise build_unconfirmed_error(view, workload, pod) from None
    stopped = view.get(name)
    return bool(stopped and stopped.instance.was_killed and not stopped.instance.oom_killed)


async def remove_task(view: WorkloadView, workload: Workload) -> bool:
    """Stop a task and delete its Job. Return whether its container had to be killed.

    A pod on a node that does not respond is left to Kubernetes, which ends it when the node returns.
    """
    was_killed = False
    if workload.instance.state == "running":
        with suppress(StopUnconfirmed):
            was_killed = await stop_task(view, workload)
    fault_injection.crash_if_fault_armed("kubernetes.controller.stopped")
    if workload.instance.state == "pending":
        await withdraw_task(view, workload)
    else:
        await view.cluster.delete(workload.controller)
    return was_killed


async def withdraw_task(view: WorkloadView, workload: Workload) -> bool:
    """Delete the Job of a task that has not started, and wait for its pods. Return whether it certainly never ran.

    The Job is not suspended first: after a crash, a suspended Job would not tell whether its task has run.
    """
    controller = workload.controller
    active = {pod["metadata"]["uid"] for pod in workload.pods if not is_finished(pod)}
    has_run = any(get_container_status(pod).get("containerID") for pod in workload.pods)
    # The last status of a pod is visible only until its deletion, so every change is needed.
    with view.pods.subscribe() as changes:
        await view.cluster.delete(controller)
        active |= {pod["metadata"]["uid"] for pod in view.list_pods(controller) if not is_finished(pod)}
        with suppress(TimeoutError):
            async with asyncio.timeout(get_stop_timeout_s(controller)):
                while active:
                    change = await anext(changes)
                    if (uid := change.object["metadata"]["uid"]) in active:
                        has_run = has_run or bool(get_container_status(change.object).get("containerID"))
                        if change.type == "DELETED" or is_finished(change.object):
                            active.remove(uid)
    return not (has_run or active)
