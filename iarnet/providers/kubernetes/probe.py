"""Health checks of instances: the kubelet's result, and a request of IARNet's own where that tells too little.

A check of the path `/` passes with a 4xx status, which a kubelet's HTTP probe does not. The kubelet therefore only
connects, and IARNet reads the status through the pod's `portforward` subresource, which no NetworkPolicy blocks.
"""

import asyncio
from contextlib import suppress

from iarnet.errors import IarnetError
from iarnet.models.component import HealthCheck
from iarnet.models.instance import ProbeResult
from iarnet.providers.kubernetes import kinds
from iarnet.providers.kubernetes.client import KubernetesClient
from iarnet.providers.kubernetes.controllers import Workload
from iarnet.providers.kubernetes.kinds import Object
from iarnet.providers.kubernetes.pod_template import get_probe_port, is_probed_by_connection
from iarnet.providers.probe import build_http_request, evaluate_status_line

_PROTOCOL = "v4.channel.k8s.io"
_DATA_CHANNEL = 0
# Each channel begins with the number of its port.
_PORT_BYTES = 2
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
        metadata = pod["metadata"]
        received = {_DATA_CHANNEL: b"", _DATA_CHANNEL + 1: b""}
        with suppress(IarnetError, ConnectionError):
            async with self._client.open_websocket(
                kinds.POD.build_path(metadata["namespace"], metadata["name"], "portforward"),
                action=f"connect to port {port} of pod {metadata['name']}",
                query=[("ports", str(port))],
                protocols=[_PROTOCOL],
            ) as websocket:
                await websocket.send_bytes(bytes([_DATA_CHANNEL]) + build_http_request(path))
                while isinstance(message := (await websocket.receive()).data, bytes) and message:
                    received[message[0]] = received.get(message[0], b"") + message[1:]
                    data, error = (each[_PORT_BYTES:] for each in list(received.values())[:2])
                    if error or b"\n" in data or len(data) > _MAX_LINE_BYTES:
                        break
        return received[_DATA_CHANNEL][_PORT_BYTES:].partition(b"\n")[0]
