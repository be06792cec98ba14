"""Health checks of instances: the kubelet's result, and a request of IARNet's own where that tells too little.

A check of the path `/` passes with a 4xx status, which a kubelet's HTTP probe does not. The kubelet therefore only
connects, and IARNet reads the status through the pod's `portforward` subresource, which no NetworkPolicy blocks.
"""

import asyncio
from contextlib import suppress

from iarnet.errors import IarnetError
from iarnet.models.component import HealthCheck
from iarnet.models.instance import ProbeResult
from iarnet.providers.kubernetes.client import KubernetesClient
from iarnet.providers.kubernetes.controllers import Workload
from iarnet.providers.kubernetes.kinds import Object
from iarnet.providers.kubernetes.pod_template import get_probe_port, is_probed_by_connection
from iarnet.providers.kubernetes.port_forwarding import connect_pod
from iarnet.providers.probe import build_http_request, evaluate_status_line

_MAX_LINE_BYTES = 4096


class PodProber:
    """Reports the health of the instances in one cluster."""

    def __init__(self, client: KubernetesClient) -> None:
        self._client = client
        self._answered: dict[str, tuple[str, int]] = {}

    async def probe(self, workload: Workload, check: HealthCheck) -> ProbeResult:
        """Return the result of a health check. Unless its type is `http`, it must be the instance's own."""
        instance, pod = workload.instance, workload.pod
        if pod is None or instance.state != "running":
            state = instance.message or instance.state if instance.exit_code is None else instance.exit_description
            return ProbeResult(ready=False, running=False, detail=state)
        if check.type == "none":
            return ProbeResult(ready=True, detail="running")
        has_probe = "readinessProbe" in pod["spec"]["containers"][0]
        verdict = "passes" if workload.is_ready else "fails"
        reported = ProbeResult(ready=workload.is_ready, detail=f"the pod {verdict} its readiness probe")
        port = get_probe_port(check, instance.ports)
        if not (reported.ready and port and check.type == "http") or (
            has_probe and not is_probed_by_connection(check)
        ):
            return reported
        target = f"http://{instance.address}:{port}{check.path}"
        try:
            async with asyncio.timeout(check.timeout_s):
                status_line = await self._read_status_line(pod, port, check.path)
        except TimeoutError:
            return ProbeResult(ready=False, detail=f"{target}: no response within {check.timeout_s:g} s")
        if status_line:
            self._answered[instance.name] = workload.run_id
            return evaluate_status_line(check.min_failure_status, target, status_line)
        # Forwarding connects to the pod's loopback address, on which a healthy program need not listen.
        if has_probe and self._answered.get(instance.name) != workload.run_id:
            return reported
        return ProbeResult(ready=False, detail=f"{target}: connection refused or closed")

    def forget(self, name: str) -> None:
        """Drop what is known about a removed instance."""
        self._answered.pop(name, None)

    async def _read_status_line(self, pod: Object, port: int, path: str) -> bytes:
        """Return the first line of the response, which is empty if the port could not be reached."""
        received = b""
        with suppress(IarnetError, ConnectionError):
            async with connect_pod(self._client, pod, port) as stream:
                await stream.send(build_http_request(path))
                while b"\n" not in received and len(received) <= _MAX_LINE_BYTES and (data := await stream.receive()):
                    received += data
        return received.partition(b"\n")[0]
