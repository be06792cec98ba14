"""gRPC health checks. A separate module, because gRPC is slow to import.

Protocol: https://github.com/grpc/grpc/blob/master/doc/health-checking.md
"""

import grpc
from grpc_health.v1.health_pb2 import HealthCheckRequest, HealthCheckResponse
from grpc_health.v1.health_pb2_grpc import HealthStub

from iarnet.models.component import HealthCheck
from iarnet.models.instance import ProbeResult

_STATUS_NAMES = {number: name for name, number in HealthCheckResponse.ServingStatus.items()}


async def probe_grpc(check: HealthCheck, host: str, port: int) -> ProbeResult:
    """Call `grpc.health.v1.Health/Check` once. Server and connection errors are reported in the result."""
    address = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
    target = f"grpc {address}" + (f" {check.service}" if check.service else "")
    # Use a new connection, as a new client would, and ignore this machine's proxy settings.
    options = (("grpc.use_local_subchannel_pool", 1), ("grpc.enable_http_proxy", 0))
    # No timeout: the call below has the health check's `timeout_s`.
    async with grpc.aio.insecure_channel(address, options=options) as channel:
        request = HealthCheckRequest(service=check.service or "")
        try:
            response = await HealthStub(channel).Check(request, timeout=check.timeout_s)
        except grpc.aio.AioRpcError as error:
            return ProbeResult(ready=False, detail=f"{target}: {error.code().name} {error.details() or ''}".rstrip())
    if response is None:  # grpc.aio returns None for a response that it can't deserialize
        return ProbeResult(ready=False, detail=f"{target}: invalid response")
    status = _STATUS_NAMES.get(response.status, response.status)
    return ProbeResult(ready=response.status == HealthCheckResponse.SERVING, detail=f"{target}: {status}")
