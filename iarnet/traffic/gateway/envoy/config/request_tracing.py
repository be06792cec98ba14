"""Builders for Envoy's OpenTelemetry tracer, which propagates W3C trace context (decision 0226). No I/O.

Reference: https://www.envoyproxy.io/docs/envoy/v1.40.0/api-v3/config/trace/v3/opentelemetry.proto
"""

from dataclasses import dataclass, field
from datetime import timedelta
from ipaddress import ip_address
from typing import Any
from urllib.parse import urlsplit

from envoy.config.cluster.v3.cluster_pb2 import Cluster
from envoy.config.trace.v3.opentelemetry_pb2 import OpenTelemetryConfig
from envoy.extensions.tracers.opentelemetry.samplers.v3.parent_based_sampler_pb2 import ParentBasedSamplerConfig
from envoy.extensions.tracers.opentelemetry.samplers.v3.trace_id_ratio_based_sampler_pb2 import (
    TraceIdRatioBasedSamplerConfig,
)
from envoy.extensions.transport_sockets.tls.v3.tls_pb2 import UpstreamTlsContext

from iarnet.traffic.gateway.envoy.config.typed_config import build_envoy_extension_config

TRACING = "@tracing"
"""Pseudo app name under which the xDS server holds the collector's cluster."""

COLLECTOR_CLUSTER = f"{TRACING}/collector"
SERVICE_NAME = "iarnet-gateway"

_EXPORT_TIMEOUT = timedelta(seconds=10)
_MILLION = 1_000_000


@dataclass(frozen=True)
class RequestTracing:
    """A gateway's collector and sample rate.

    Attributes:
        url: The collector's OTLP/HTTP URL for traces.
        sample_rate: The fraction of new traces to record. A request with a trace context keeps its decision.
        headers: Names and values to send to the collector.
        trusted_certificates: The CA certificates for an HTTPS URL, in PEM format.
        viewer_url: The URL of a trace, with `{trace_id}`, for the access log.
    """

    url: str
    sample_rate: float
    headers: tuple[tuple[str, str], ...] = field(default=(), repr=False)
    trusted_certificates: str = field(default="", repr=False)
    viewer_url: str = ""


def build_tracing_options(tracing: RequestTracing, app: str, component: str) -> dict[str, Any]:
    """Build the `tracing` field of an HTTP connection manager. `app` and `component` may be format operators."""
    attributes = {
        "iarnet.app": app,
        "iarnet.component": component,
        "iarnet.instance": "%UPSTREAM_HOST_NAME%",
        # Replaces Envoy's own attribute, which has the query string. That may contain secrets.
        "http.url": "%REQ(:SCHEME)%://%REQ(:AUTHORITY)%%PATH(NQ)%",
    }
    return {
        "provider": build_envoy_extension_config("envoy.tracers.opentelemetry", _build_tracer(tracing)),
        "operation": f"%REQ(:METHOD)% {app}/{component}",
        "custom_tags": [{"tag": name, "value": value} for name, value in attributes.items()],
    }


def build_collector_cluster(tracing: RequestTracing) -> Any:
    """Build the cluster through which spans are exported."""
    url = urlsplit(tracing.url)
    host, is_secure = url.hostname or "", url.scheme == "https"
    address = {"socket_address": {"address": host, "port_value": url.port or (443 if is_secure else 80)}}
    return Cluster(
        name=COLLECTOR_CLUSTER,
        type="STATIC" if _is_ip_address(host) else "STRICT_DNS",
        dns_lookup_family="V4_PREFERRED",
        # Envoy accepts no other cluster while one warms up, so a slow name server would delay deployments.
        wait_for_warm_on_init={"value": False},
        connect_timeout=_EXPORT_TIMEOUT,
        load_assignment={
            "cluster_name": COLLECTOR_CLUSTER,
            "endpoints": [{"lb_endpoints": [{"endpoint": {"address": address}}]}],
        },
        transport_socket=_build_tls(host, tracing.trusted_certificates) if is_secure else None,
    )


def _build_tracer(tracing: RequestTracing) -> Any:
    # Envoy's own sampling is derived from `x-request-id`, which clients choose.
    fraction = {"numerator": max(1, round(tracing.sample_rate * _MILLION)), "denominator": "MILLION"}
    by_ratio = _build_sampler("trace_id_ratio_based", TraceIdRatioBasedSamplerConfig(sampling_percentage=fraction))
    # A value is a format string.
    headers = [{"header": {"key": name, "value": value.replace("%", "%%")}} for name, value in tracing.headers]
    return OpenTelemetryConfig(
        service_name=SERVICE_NAME,
        http_service={
            "http_uri": {"uri": tracing.url, "cluster": COLLECTOR_CLUSTER, "timeout": _EXPORT_TIMEOUT},
            "request_headers_to_add": headers,
        },
        sampler=_build_sampler("parent_based", ParentBasedSamplerConfig(wrapped_sampler=by_ratio)),
    )


def _build_sampler(name: str, config: Any) -> dict[str, Any]:
    return build_envoy_extension_config(f"envoy.tracers.opentelemetry.samplers.{name}", config)


def _build_tls(host: str, certificates: str) -> dict[str, Any]:
    is_address = _is_ip_address(host)
    name = {"san_type": "IP_ADDRESS" if is_address else "DNS", "matcher": {"exact": host}}
    validation = {"trusted_ca": {"inline_string": certificates}, "match_typed_subject_alt_names": [name]}
    tls = UpstreamTlsContext(
        sni="" if is_address else host,
        common_tls_context={
            "tls_params": {"tls_maximum_protocol_version": "TLSv1_3"},
            "validation_context": validation,
        },
    )
    return build_envoy_extension_config("envoy.transport_sockets.tls", tls)


def _is_ip_address(host: str) -> bool:
    try:
        ip_address(host)
    except ValueError:
        return False
    return True
