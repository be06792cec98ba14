"""What Temporal's library says, which is not written in Python, as lines of our log."""

import logging

from temporalio.runtime import (
    LogForwardingConfig,
    LoggingConfig,
    Runtime,
    TelemetryConfig,
    TelemetryFilter,
)

# Whoever follows a run may ask it in the moment in which it ends. They hear of its end, and nobody lacks anything.
_USUAL = "Query not found"


def take_over() -> None:
    """To be called before anything connects to Temporal: without it these lines go to the terminal, in colours."""
    ours = logging.getLogger("temporalio.core")
    ours.addFilter(_matters)
    forwarding = LogForwardingConfig(ours, append_target_to_name=False, prepend_target_on_message=False)
    said = LoggingConfig(TelemetryFilter(core_level="WARN", other_level="ERROR"), forwarding)
    Runtime.set_default(Runtime(telemetry=TelemetryConfig(logging=said)), error_if_already_set=False)


def _matters(record: logging.LogRecord) -> bool:
    return not record.getMessage().startswith(_USUAL)
