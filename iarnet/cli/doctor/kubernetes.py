"""Checks of the node's mode and of its own Kubernetes cluster."""

import asyncio
from collections.abc import Iterator
from contextlib import aclosing

from iarnet.cli.doctor.egress import check_cluster_egress
from iarnet.cli.doctor.result import DoctorCheckContext, DoctorCheckResult
from iarnet.config.kubernetes import KubernetesSettings
from iarnet.errors import IarnetError
from iarnet.models.provider import LOCAL_CLUSTER_ID
from iarnet.providers.kubernetes.credentials import ServiceAccount
from workers.process.node_mode import inspect_environment, resolve_node_mode, uses_local_docker


def check_mode(machine: DoctorCheckContext) -> DoctorCheckResult:
    """Report the mode in which the node would start."""
    try:
        settings = resolve_node_mode(machine.settings, inspect_environment(machine.settings, machine.environ))
    except IarnetError as error:
        return DoctorCheckResult(name="mode", state="fail", message=error.message, fix=error.hint)
    if settings.mode == "standalone":
        return DoctorCheckResult(name="mode", state="ok", message="standalone")
    credentials = settings.kubernetes.kubeconfig or "the pod's service account"
    engine = f" and the engine at {settings.docker.host}" if uses_local_docker(settings) else ""
    return DoctorCheckResult(name="mode", state="ok", message=f"k8s, with {credentials}{engine}")


def check_cluster(machine: DoctorCheckContext) -> Iterator[DoctorCheckResult]:
    """Check that the node's own cluster responds and grants the required permissions, if the node has one."""
    environment = inspect_environment(machine.settings, machine.environ)
    try:
        settings = resolve_node_mode(machine.settings, environment)
    except IarnetError:  # `check_mode` reports it
        return
    if settings.mode != "k8s":
        return
    result = asyncio.run(_check_access(settings.kubernetes, environment.service_account))
    if result.state == "fail" and environment.falls_back_to_docker:
        result = result.model_copy(update={"fix": f"{result.fix} Until then, the node looks for a Docker engine."})
    yield result
    if result.state != "fail":
        yield from check_cluster_egress(settings)


async def _check_access(settings: KubernetesSettings, service_account: ServiceAccount | None) -> DoctorCheckResult:
    from iarnet.providers.kubernetes.client import KubernetesClient
    from iarnet.providers.kubernetes.factory import fill_in_namespace, select_local_credentials
    from iarnet.providers.kubernetes.permission_check import check_access

    credentials = select_local_credentials(settings, service_account)
    try:
        location = await credentials.locate()
    except IarnetError as error:
        return DoctorCheckResult(name="kubernetes", state="fail", message=error.message, fix=error.hint)
    async with aclosing(KubernetesClient(LOCAL_CLUSTER_ID, credentials.load_configuration)) as client:
        health = await check_access(client, fill_in_namespace(settings, location.namespace))
    if not health.reachable:
        return DoctorCheckResult(name="kubernetes", state="fail", message=health.problem, fix=health.hint)
    message = f"{health.version} at {location.url}"
    if not (missing := health.missing_permissions):
        return DoctorCheckResult(name="kubernetes", state="ok", message=message)
    grants = "; ".join(f"{', '.join(each.verbs)} on {each.resource} {each.scope}" for each in missing)
    message += f"; may not read {', '.join(each.feature for each in missing)}"
    return DoctorCheckResult(name="kubernetes", state="warn", message=message, fix=f"Grant {grants}.")
