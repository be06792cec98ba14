"""The `gossip` section of the configuration."""

from dataclasses import replace
from typing import Literal

from pydantic import Field

from iarnet.config.quantities import Seconds
from iarnet.models.base import Value
from iarnet.models.gossip import PRESETS, Preset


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
