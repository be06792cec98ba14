"""Trace export to an unresponsive collector."""

import asyncio
import socket

from iarnet.config.telemetry import TelemetrySettings
from iarnet.runtime import tracing
from workers.process.telemetry import export_traces

# Below the exporter's request timeout of 10 s.
SHUTDOWN_TIMEOUT_S = 8.0


async def test_unresponsive_collector_does_not_block_shutdown() -> None:
    with socket.socket() as silent:
        silent.bind(("127.0.0.1", 0))
        silent.listen()
        settings = TelemetrySettings(endpoint=f"http://127.0.0.1:{silent.getsockname()[1]}")
        async with asyncio.timeout(SHUTDOWN_TIMEOUT_S):
            async with export_traces(settings, "here"):
                with tracing.start_request_span("POST", "/api/v1/apps", {}):
                    assert len(tracing.get_trace_id()) == 32
    assert tracing.get_trace_id() == ""
