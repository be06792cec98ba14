"""Stopping an instance's pods, and waiting until the kubelet confirms it."""

import asyncio
from contextlib import suppress

from iarnet.errors import NotFound, StopUnconfirmed
from iarnet.providers.kubernetes.cluster import format_describe_command
from iarnet.providers.kubernetes.controllers import Workload, build_scale_patch, is_finished
from iarnet.providers.kubernetes.kinds import Object, get_kind
from iarnet.providers.kubernetes.logs import get_container_status
from iarnet.providers.kubernetes.workloads import WorkloadView

_CONFIRMATION_TIMEOUT_S = 60.0
_KILLED_STATUS = 128 + 9


async def stop_workload(view: WorkloadView, workload: Workload) -> bool:
    """Scale a controller to zero and wait until its pods have stopped. Return whether one had to be killed.

    Raises:
        StopUnconfirmed: A pod with volumes may still run, because its node does not respond.
    """
    controller, metadata = workload.controller, workload.controller["metadata"]
    if workload.is_job and workload.instance.state == "exited":
        return False
    running = {pod["metadata"]["uid"] for pod in workload.pods if "running" in _get_state(pod)}
    was_killed = False
    # A pod's exit code is visible only between its last status and its deletion, so every change is needed.
    with view.pods.subscribe() as changes:
        if workload.is_started:
            patch = build_scale_patch(controller, is_started=False)
            with suppress(NotFound):
                await view.cluster.client.patch(get_kind(controller), metadata["namespace"], metadata["name"], patch)
        with suppress(TimeoutError):
            async with asyncio.timeout(get_stop_timeout_s(controller)):
                while running or _list_active_pods(view, controller):
                    change = await anext(changes)
                    uid, exited = change.object["metadata"]["uid"], _get_state(change.object).get("terminated", {})
                    if uid in running and (exited or change.type == "DELETED"):
                        running.remove(uid)
                        was_killed = exited.get("exitCode") == _KILLED_STATUS and exited.get("reason") != "OOMKilled"
    # A stateless pod on a lost node does no harm, and Kubernetes removes it when the node returns or is deleted.
    if (active := _list_active_pods(view, controller)) and controller["kind"] != "Deployment":
        raise build_unconfirmed_error(view, workload, active[0])
    return was_killed


def get_stop_timeout_s(controller: Object) -> float:
    """Return the time within which the kubelet must confirm that a pod of the controller has stopped."""
    return float(controller["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] + _CONFIRMATION_TIMEOUT_S)


def build_unconfirmed_error(view: WorkloadView, workload: Workload, pod: Object) -> StopUnconfirmed:
    """Return the error for a pod whose node has not reported its stop."""
    return StopUnconfirmed(
        f"{workload.identity.name} may still run: node {pod['spec'].get('nodeName')} has not confirmed its stop.",
        where=f"provider {view.cluster.provider_id}",
        component=workload.identity.component,
        hint=f"Restore the node, or delete it if it is lost. See `{format_describe_command(pod)}`.",
    )


def _list_active_pods(view: WorkloadView, controller: Object) -> list[Object]:
    return [pod for pod in view.list_pods(controller) if not is_finished(pod)]


def _get_state(pod: Object) -> Object:
    return dict(get_container_status(pod).get("state", {}))
