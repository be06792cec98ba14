"""Stopping and removing the Job of a task. Unlike other instances, a stopped task keeps its pod and thus its log."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress

from iarnet.errors import NotFound, StopUnconfirmed
from iarnet.providers.base import ExecSession
from iarnet.providers.kubernetes import kinds
from iarnet.providers.kubernetes.cluster import is_terminating
from iarnet.providers.kubernetes.controllers import STOP_DEADLINE_S, Workload, is_finished
from iarnet.providers.kubernetes.exec import open_exec_session
from iarnet.providers.kubernetes.logs import get_container_status
from iarnet.providers.kubernetes.task_files import signal_program
from iarnet.providers.kubernetes.termination import build_unconfirmed_error, get_stop_timeout_s, stop_workload
from iarnet.providers.kubernetes.workloads import WorkloadView
from iarnet.providers.process_group import kill_process_group, terminate_process_group

_KILL_TIMEOUT_S = 60.0


async def stop_task(view: WorkloadView, workload: Workload) -> bool:
    """Stop a task's program, and keep its pod. Return whether it had to be killed.

    Raises:
        StopUnconfirmed: The pod may still run, because its node does not respond.
    """
    name, state = workload.identity.name, workload.instance.state
    if state != "running":
        return state in ("created", "pending") and await stop_workload(view, workload)
    # Ending the pod would also delete the task's outputs.
    if not (workload.pod and await _stop_with_signals(view, workload)):
        await end_pod(view, workload)
    stopped = view.get(name)
    return bool(stopped and stopped.instance.was_killed and not stopped.instance.oom_killed)


async def end_pod(view: WorkloadView, workload: Workload) -> None:
    """Stop all containers of a task's pod by giving it a deadline that has passed. Raises `StopUnconfirmed`."""

    def has_ended() -> bool:
        current = view.get(workload.identity.name)
        return not current or not current.pod or is_finished(current.pod) or current.instance.state == "lost"

    if (pod := workload.pod) is None or has_ended():
        return
    if not is_terminating(pod):
        metadata, changes = pod["metadata"], {"spec": {"activeDeadlineSeconds": STOP_DEADLINE_S}}
        with suppress(NotFound):
            await view.cluster.client.patch(kinds.POD, metadata["namespace"], metadata["name"], changes)
    try:
        await view.cluster.cache.wait_for(has_ended, timeout_s=get_stop_timeout_s(workload.controller))
    except TimeoutError:
        raise build_unconfirmed_error(view, workload, pod) from None


async def stop_task_for_removal(view: WorkloadView, workload: Workload) -> bool:
    """Stop a task if it is running. Return whether it had to be killed.

    A pod on a node that does not respond is left to Kubernetes, which ends it when the node returns.
    """
    with suppress(StopUnconfirmed):
        return workload.instance.state == "running" and await stop_task(view, workload)
    return False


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


async def _stop_with_signals(view: WorkloadView, workload: Workload) -> bool:
    """Stop the processes of a task's program, but not the pod's other containers. Return whether that has worked."""

    def has_stopped() -> bool:
        return (current := view.get(workload.identity.name)) is None or current.instance.state != "running"

    async def wait(timeout_s: float) -> bool:
        with suppress(TimeoutError):
            return await view.cluster.cache.wait_for(has_stopped, timeout_s=timeout_s)
        return False

    async def execute(command: Sequence[str]) -> ExecSession:
        return await open_exec_session(view.cluster.client, workload.pod or {}, command)

    async with terminate_process_group(execute) as is_signaled:
        if not (is_signaled or await signal_program(view, workload, "TERM")):
            return False
        if await wait(workload.controller["spec"]["template"]["spec"]["terminationGracePeriodSeconds"]):
            return True
    return (await signal_program(view, workload, "KILL") or await kill_process_group(execute)) and await wait(
        _KILL_TIMEOUT_S
    )
