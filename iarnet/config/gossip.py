"""The `gossip` section of the configuration."""

import re
from dataclasses import replace
from typing import Annotated, Literal

from pydantic import BeforeValidator, Field

from iarnet.models.base import Value
from iarnet.models.gossip import PRESETS, Preset

_UNITS_S = {"ms": 0.001, "s": 1.0, "m": 60.0, None: 1.0}


def _parse_duration(value: object) -> object:
    if isinstance(value, int | float) and not isinstance(value, bool):
        return value
    match = re.fullmatch(r"(\d+(?:\.\d+)?)(ms|s|m)?", value, re.ASCII) if isinstance(value, str) else None
    if not match:
        raise ValueError("must be a number of seconds, or a duration such as 500ms, 30s or 2m")
    return float(match[1]) * _UNITS_S[match[2]]


Seconds = Annotated[float, BeforeValidator(_parse_duration)]


class GossipSettings(Value):
    """How a member of a network spreads changes and detects failures."""

    preset: Literal["local", "lan", "wan"] = Field(
        default="lan", description="timing of failure detection: `local` (one machine), `lan` or `wan`"
    )
    fanout: int = Field(
        default=3, ge=1, le=16, description="peers to which a change is pushed, and with which tables are compared"
    )
    interval_s: Seconds = Field(
        default=30, alias="interval", ge=1, le=3600, description="time between table comparisons, in seconds"
    )
    timeout_s: Seconds = Field(
        default=5, alias="timeout", ge=1, le=60, description="time that a peer has to connect or answer, in seconds"
    )

    def to_preset(self) -> Preset:
        """Return the configured preset, with the configured fan-out, interval and timeout."""
        return replace(PRESETS[self.preset], fanout=self.fanout, interval_s=self.interval_s, timeout_s=self.timeout_s)
