"""The network between the members of a gang (decision 0324)."""

from ipaddress import IPv4Address
from typing import Annotated, Self

from pydantic import Field, StringConstraints, model_validator

from iarnet.models.base import Value

MAX_GANG_SIZE = 1000
OVERLAY_PORT = 7475
"""The UDP port of VXLAN. Docker Swarm and Calico use and filter the standard one."""
OVERLAY_INTERFACE = "gang0"

DIRECT_ZONE = "direct"
"""The zone of this node's machine, and of the machines that can open connections to it and accept them from it."""

# A cluster makes a Service of this name, so a borrower must not be able to choose any other.
_HostName = Annotated[str, StringConstraints(pattern=r"^task-[a-z0-9]{1,32}-[0-9]{1,9}$")]


class GangNetwork(Value):
    """How one member reaches the others.

    Attributes:
        hosts: The host name of each member, by rank.
        rank: The member's own.
        endpoints: The address of each member's machine, by rank. Empty if all are on one provider.
        key: Equal for the members of one attempt. The identifiers of their overlay are derived from it.
    """

    hosts: tuple[_HostName, ...] = Field(max_length=MAX_GANG_SIZE)
    rank: int = Field(ge=0)
    endpoints: tuple[IPv4Address, ...] = Field(default=(), max_length=MAX_GANG_SIZE)
    key: str = Field(default="", max_length=64)

    @model_validator(mode="after")
    def _require_all_members(self) -> Self:
        if self.rank >= len(self.hosts) or len(self.endpoints) not in (0, len(self.hosts)):
            raise ValueError("the rank and the endpoints must match the hosts")
        return self

    @property
    def host(self) -> str:
        """The member's own host name."""
        return self.hosts[self.rank]

    @property
    def remote_endpoints(self) -> set[IPv4Address]:
        """The addresses to which the member's machine sends its traffic."""
        return {each for each in self.endpoints if each != self.endpoints[self.rank]}


class MachineRoute(Value):
    """How a provider's machine is reached.

    Attributes:
        zone: Equal for the providers that can share a gang. If empty, it shares one with no other.
        address: Its IPv4 address, as the other machines of its zone see it.
        obstacle: Why it is not in `DIRECT_ZONE`.
    """

    zone: str = ""
    address: str = ""
    obstacle: str = ""
