"""Settings for the retained logs of applications."""

from pydantic import Field

from iarnet.config.quantities import Seconds, SizeBytes
from iarnet.models.base import Value
from iarnet.models.resources import MIB


class AppLogSettings(Value):
    """How much of the output of instances is retained, and how often it is copied."""

    max_bytes: SizeBytes = Field(
        default=10 * MIB, ge=MIB, alias="max_size", description="newest output that is retained of each application"
    )
    interval_s: Seconds = Field(
        default=10,
        ge=0,
        alias="interval",
        description="seconds between copies of each instance's new output; 0 copies it only before a removal",
    )
