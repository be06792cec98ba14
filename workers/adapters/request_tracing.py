"""Request tracing. Imported lazily, like the gateways that use it."""

from iarnet.config.telemetry import TelemetrySettings
from iarnet.traffic.gateway.envoy.config.request_tracing import RequestTracing


def create_request_tracing(settings: TelemetrySettings) -> RequestTracing | None:
    """Return the tracing configuration of the node's gateways, or None if requests are not traced."""
    if not settings.request_sample_rate:
        return None
    return RequestTracing(
        url=settings.traces_url,
        sample_rate=settings.request_sample_rate,
        headers=tuple(settings.parse_headers().items()),
        trusted_certificates=settings.read_trusted_certificates(),
        viewer_url=settings.viewer_url,
    )
