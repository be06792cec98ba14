"""Forwards the log of the Temporal SDK's Rust core to Python logging."""

import logging

from temporalio.runtime import (
    LogForwardingConfig,
    LoggingConfig,
    Runtime,
    TelemetryConfig,
    TelemetryFilter,
)

_IGNORED_MESSAGES = (
    # Harmless: a client that follows a run may query it just as it ends, and then receives its result instead.
    "Query not found",
    # Logged for every connection to the embedded server's socket, although load balancing is not requested.
    "Disabling DNS load balancing",
)


def forward_temporal_core_logs() -> None:
    """Enable log forwarding. Call it before connecting to Temporal, or the core logs directly to the terminal."""
    logger = logging.getLogger("temporalio.core")
    logger.addFilter(_is_relevant)
    forwarding = LogForwardingConfig(logger, append_target_to_name=False, prepend_target_on_message=False)
    config = LoggingConfig(TelemetryFilter(core_level="WARN", other_level="ERROR"), forwarding)
    Runtime.set_default(Runtime(telemetry=TelemetryConfig(logging=config)), error_if_already_set=False)


def _is_relevant(record: logging.LogRecord) -> bool:
    return not record.getMessage().startswith(_IGNORED_MESSAGES)
