"""Settings for alerts."""

from pydantic import Field

from iarnet.config.quantities import Seconds
from iarnet.models.base import Value


class AlertSettings(Value):
    """The evaluation of alert rules, and the delivery of notifications."""

    interval_s: Seconds = Field(
        default=10.0, ge=0.5, le=60, alias="interval", description="time between evaluations of the alert rules"
    )
    group_wait_s: Seconds = Field(
        default=20.0,
        ge=0,
        le=600,
        alias="group_wait",
        description="how long a notification waits for further alerts of the same application",
    )
