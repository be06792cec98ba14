"""Waiting for an instance's readiness, which the kubelet probes and the watch cache reports."""

import asyncio
import time

from iarnet.errors import InstanceExited
from iarnet.models.component import HealthCheck
from iarnet.models.edge import DependencyCondition
from iarnet.models.instance import Instance, InstanceSpec, ProbeResult
from iarnet.providers.kubernetes.controllers import Workload
from iarnet.providers.kubernetes.probe import PodProber
from iarnet.providers.kubernetes.start_failures import read_last_warning, wait_for_start
from iarnet.providers.kubernetes.workloads import WorkloadView
from iarnet.providers.readiness import (
    JOB_TIMEOUT_S,
    SERVER_ERROR_TIMEOUT_S,
    build_disappeared_error,
    build_exit_error,
    build_server_error,
    build_timeout_error,
)

_REQUEST_INTERVAL_S = 0.5


async def wait_until_ready(
    view: WorkloadView, prober: PodProber, spec: InstanceSpec, condition: DependencyCondition
) -> Instance:
    """Wait until the instance meets `condition`, and return it. Raises as `Provider.wait_ready` does.

    The kubelet restarts a container at once after its first exit, so only the second is a failure.
    """
    check = spec.health or HealthCheck(type="none")

    def find_settled() -> Workload | None:
        if (workload := view.get(spec.name)) is None:
            raise build_disappeared_error(spec)
        return workload if _meets_condition(spec, workload, condition) else None

    await wait_for_start(view, spec.name)
    timeout_s = JOB_TIMEOUT_S if condition == "completed" else check.start_period_s
    last, erroring_since = ProbeResult(ready=True), 0.0
    try:
        async with asyncio.timeout(timeout_s):
            while True:
                workload = await view.cluster.cache.wait_for(find_settled, timeout_s=timeout_s)
                if condition != "healthy":
                    return workload.instance
                last = await prober.probe(workload, check)
                if last.ready:
                    return workload.instance
                erroring_since = (erroring_since or time.monotonic()) if last.server_error else 0.0
                if erroring_since and time.monotonic() - erroring_since > SERVER_ERROR_TIMEOUT_S:
                    raise build_server_error(spec, last.detail)
                await asyncio.sleep(_REQUEST_INTERVAL_S)
    except TimeoutError:
        current = view.get(spec.name)
        warning = await read_last_warning(view, current.pod) if current and current.pod else ""
        detail = last.detail if current and current.is_ready and not last.ready else warning
        raise build_timeout_error(spec, check, condition, detail or "its health check has not passed") from None


def _meets_condition(spec: InstanceSpec, workload: Workload, condition: DependencyCondition) -> bool:
    instance = workload.instance
    if instance.state == "lost":
        raise build_disappeared_error(spec)
    if instance.state != "exited":
        return workload.is_ready if condition == "healthy" else (condition, instance.state) == ("started", "running")
    if instance.exit_code is None:
        hint = f"Run `iarnet retry {spec.app}` to start it again."
        raise InstanceExited(f"{spec.component} was stopped.", component=spec.component, where=spec.name, hint=hint)
    if condition == "completed" and instance.exit_code == 0:
        return True
    if workload.is_crash_looping:
        raise build_exit_error(spec, instance, condition, "CrashLoopBackOff")
    if workload.is_job or not workload.is_started:
        raise build_exit_error(spec, instance, condition, instance.message)
    return False
