"""Envoy's access log: one JSON line for every failed request and for a sample of the others, with log rotation.

Format reference: https://www.envoyproxy.io/docs/envoy/v1.40.0/configuration/observability/access_log/usage
"""

import asyncio
from contextlib import suppress
from itertools import pairwise
from pathlib import Path
from typing import Any, Literal

from envoy.config.accesslog.v3.accesslog_pb2 import AccessLog
from envoy.extensions.access_loggers.file.v3.file_pb2 import FileAccessLog

from iarnet.config.telemetry import TRACE_ID_PLACEHOLDER
from iarnet.errors import GatewayUnavailable
from iarnet.runtime.controllers import Controller, run_controllers
from iarnet.traffic.gateway.envoy.config.request_tracing import RequestTracing
from iarnet.traffic.gateway.envoy.config.typed_config import pack_protobuf_any
from iarnet.traffic.gateway.envoy.process.admin import EnvoyAdminClient

AccessLogKind = Literal["http", "grpc", "tcp"]

_SAMPLE_RATE_KEY = "gateway.access_log"
_MILLION = 1_000_000

APP_FROM_METADATA = "%METADATA(VIRTUAL_HOST:iarnet:app)%"
COMPONENT_FROM_METADATA = "%METADATA(VIRTUAL_HOST:iarnet:component)%"
"""Format operator for a request's component. The virtual host must carry `virtual_host_metadata`."""

_MAX_BYTES = 16 << 20
_BACKUP_COUNT = 3
_POLL_INTERVAL_S = 1.0

# The query string is omitted because it may contain secrets.
_HTTP_FIELDS = {
    "route": "%ROUTE_NAME%",
    "method": "%REQ(:METHOD)%",
    "path": "%PATH(NQ)%",
    "status": "%RESPONSE_CODE%",
    "request_id": "%REQ(X-REQUEST-ID)%",
}
_GRPC_FIELDS = {**_HTTP_FIELDS, "grpc_status": "%GRPC_STATUS(CAMEL_STRING)%"}
_COMMON_FIELDS = {
    "flags": "%RESPONSE_FLAGS%",
    "ms": "%DURATION%",
    "received_bytes": "%BYTES_RECEIVED%",
    "sent_bytes": "%BYTES_SENT%",
    "instance": "%UPSTREAM_HOST_NAME%",
    "upstream": "%UPSTREAM_HOST%",
}
_SAMPLED = {
    "runtime_filter": {"runtime_key": _SAMPLE_RATE_KEY, "percent_sampled": {"numerator": 0, "denominator": "MILLION"}}
}
_UPSTREAM_FAILURE = {"response_flag_filter": {"flags": ["UF", "UH", "UO", "UT", "NC", "NR", "URX"]}}
_SERVER_ERROR = {
    # Envoy requires a runtime key, although the default is never overridden.
    "status_code_filter": {"comparison": {"op": "GE", "value": {"default_value": 500, "runtime_key": "unused"}}}
}
# Without the content-type filter, plain HTTP requests would be logged as failed gRPC calls.
_GRPC_REQUEST = {
    "header_filter": {"header": {"name": "content-type", "string_match": {"prefix": "application/grpc"}}}
}
_GRPC_ERROR_STATUS = {
    "grpc_status_filter": {
        "statuses": ["UNKNOWN", "DEADLINE_EXCEEDED", "UNIMPLEMENTED", "INTERNAL", "UNAVAILABLE", "DATA_LOSS"]
    }
}
_GRPC_ERROR = {"and_filter": {"filters": [_GRPC_REQUEST, _GRPC_ERROR_STATUS]}}
# The tracer writes its sampling decision to the flags of the forwarded header.
_RECORDED_TRACE = {"name": "traceparent", "string_match": {"suffix": "-01"}, "treat_missing_header_as_empty": True}

_FIELDS: dict[AccessLogKind, dict[str, str]] = {"http": _HTTP_FIELDS, "grpc": _GRPC_FIELDS, "tcp": {}}
_FAILURE_FILTERS: dict[AccessLogKind, list[Any]] = {
    "http": [_SERVER_ERROR],
    "grpc": [_SERVER_ERROR, _GRPC_ERROR],
    "tcp": [],
}


def virtual_host_metadata(component: str, app: str) -> dict[str, Any]:
    """Return the metadata that identifies a virtual host's component in the access log of a shared listener."""
    fields = {"component": component, "app": app}
    return {"filter_metadata": {"iarnet": {"fields": {k: {"string_value": v} for k, v in fields.items()}}}}


def build_access_log(
    path: Path, app: str, component: str, kind: AccessLogKind, tracing: RequestTracing | None = None
) -> list[Any]:
    """Build the access log configuration of a listener. For TCP, each line describes one connection.

    `app` and `component` may be the format operators `APP_FROM_METADATA` and `COMPONENT_FROM_METADATA`. With
    `tracing`, the line of a request whose trace was recorded has its `trace_id` and, with a viewer, its `trace_url`.
    """
    line = {"time": "%START_TIME%", "app": app, "component": component, **_FIELDS[kind], **_COMMON_FIELDS}
    log_filter = {"or_filter": {"filters": [*_FAILURE_FILTERS[kind], _UPSTREAM_FAILURE, _SAMPLED]}}
    if tracing is None:
        return [_build_file_log(path, line, log_filter)]
    traced = line | {"trace_id": "%TRACE_ID%"}
    if tracing.viewer_url:
        traced["trace_url"] = tracing.viewer_url.replace("%", "%%").replace(TRACE_ID_PLACEHOLDER, "%TRACE_ID%")
    return [
        _build_file_log(
            path, fields, {"and_filter": {"filters": [log_filter, {"header_filter": {"header": header}}]}}
        )
        for fields, header in ((traced, _RECORDED_TRACE), (line, _RECORDED_TRACE | {"invert_match": True}))
    ]


def access_log_runtime_value(rate: float) -> dict[str, int]:
    """Return the Envoy runtime value that sets the access log's sample rate (0 to 1).

    Using a runtime value means that changing the rate does not rebuild any listener.
    """
    return {_SAMPLE_RATE_KEY: round(rate * _MILLION)}


async def set_access_log_sample_rate(admin: EnvoyAdminClient, rate: float) -> None:
    """Set the access log's sample rate (0 to 1) until Envoy exits. Raises `GatewayUnavailable`."""
    await admin.set_runtime(access_log_runtime_value(rate))


async def run_log_rotation(path: Path, admin: EnvoyAdminClient) -> None:
    """Rotate the access log whenever it exceeds its size limit, until cancelled.

    `access.log` becomes `access.log.1`, that becomes `access.log.2`, and the oldest file is dropped.
    """

    async def rotate() -> None:
        if path.exists() and path.stat().st_size > _MAX_BYTES:
            await asyncio.to_thread(_rotate, path)
        if not path.exists():
            with suppress(GatewayUnavailable):  # Envoy reopens its logs when it starts
                await admin.reopen_logs()

    await run_controllers(Controller("access-log-rotation", rotate, interval_s=_POLL_INTERVAL_S))


def _build_file_log(path: Path, fields: dict[str, str], log_filter: dict[str, Any]) -> Any:
    file = FileAccessLog(path=str(path), log_format={"json_format": fields})
    return AccessLog(name="envoy.access_loggers.file", filter=log_filter, typed_config=pack_protobuf_any(file))


def _rotate(path: Path) -> None:
    files = [path, *(path.with_name(f"{path.name}.{n}") for n in range(1, _BACKUP_COUNT + 1))]
    for newer, older in reversed(list(pairwise(files))):
        if newer.exists():
            newer.replace(older)
