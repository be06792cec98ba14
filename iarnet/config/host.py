"""The keys of the `resources` section that say what a node measures on its host."""

from pydantic import Field

from iarnet.config.quantities import Seconds
from iarnet.models.base import Value


class HostMonitorSettings(Value):
    """Monitoring of the host. Placement uses the providers' own measurements, which these settings do not affect."""

    cpu: bool = Field(default=True, description="measure and report the host's CPU")
    memory: bool = Field(default=True, description="measure and report the host's memory")
    disk: bool = Field(default=True, description="measure and report the host's disks")
    network: bool = Field(default=True, description="measure and report the host's network interfaces")
    interval_s: Seconds = Field(
        default=5.0, ge=1, le=3600, alias="interval", description="time between measurements of the host"
    )
