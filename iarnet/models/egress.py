"""Settings of the addresses that workloads and builds may reach (decision 0269)."""

from typing import Annotated

from pydantic import AfterValidator, Field

from iarnet.models.base import Value
from iarnet.models.firewall import MAX_EGRESS_NETWORKS, Cidr

UNBLOCK_HINT = "If the machine has no metadata service, you can set egress.block_metadata to false."


def _require_ipv4(cidr: str) -> str:
    if ":" in cidr:
        raise ValueError("must be an IPv4 network")
    return cidr


class EgressSettings(Value):
    """The exceptions to what workloads and builds are kept from by default."""

    block_metadata: bool = Field(
        default=True, description="keep workloads and builds from link-local and cloud metadata addresses"
    )
    allowed_metadata: tuple[Cidr, ...] = Field(
        default=(),
        max_length=MAX_EGRESS_NETWORKS,
        description="such addresses or networks that this node's workloads and builds may still reach",
    )
    preview_networks: tuple[Annotated[Cidr, AfterValidator(_require_ipv4)], ...] = Field(
        default=(), max_length=MAX_EGRESS_NETWORKS, description="private IPv4 networks that previews may reach"
    )

    @property
    def for_borrowers(self) -> "EgressSettings":
        """The settings for the work of other members, which gets no exceptions."""
        return EgressSettings(block_metadata=self.block_metadata)


DEFAULT_EGRESS = EgressSettings()
