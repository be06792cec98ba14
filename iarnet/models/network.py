"""Nodes of a network: what each one advertises, and what this node knows about the others."""

from typing import Annotated, Literal

from pydantic import Field

from iarnet.models.base import Timestamp, Value
from iarnet.models.devices import GPU, Device, DeviceCounts, Devices, SupportedModels
from iarnet.models.provider import ProviderCapabilities, ProviderStatus
from iarnet.models.resources import Resources
from iarnet.models.scheduler import ProviderAttributes

MAX_ADVERTISED_PROVIDERS = 64

KEY_ID_LENGTH = 16
"""Hexadecimal digits in the short name of a CA or a recovery key. Such a name never grants trust."""

NodeMode = Literal["Master", "Slave"]
"""The documented names of an admin node, which holds the key of the network's CA, and of any other node."""

PeerStatus = Literal["alive", "suspect", "dead", "left", "revoked"]

LIVE_STATUSES: tuple[PeerStatus, ...] = ("alive", "suspect")
"""The statuses of a peer that is considered to be running."""

_Text = Annotated[str, Field(max_length=255)]


class Member(Value):
    """The identity in a certificate that the network's CA issued. `id` is a UUID derived from the public key."""

    id: str
    name: str
    admin: bool = False
    expires_at: Timestamp


class NodeLoad(Value):
    """Current load of a node. The values are quantized, so that small variations cause no gossip.

    `cpu` is the load average per core, capped at 1. `active_allocations` counts the leases on its providers.
    """

    cpu: float = Field(default=0.0, ge=0, le=1)
    available_memory_bytes: int = Field(default=0, ge=0)
    active_allocations: int = Field(default=0, ge=0)


class AdvertisedProvider(Value):
    """A provider as its owner describes it to other nodes. Capacity is a hint; the owner's ledger decides."""

    id: _Text
    name: _Text = ""
    type: _Text
    host: _Text = ""
    port: int = Field(default=0, ge=0, le=65535)
    machine: _Text = Field(default="", description="Equal for the owner's providers that share one host.")
    status: ProviderStatus = "active"
    is_cordoned: bool = False
    architecture: _Text = ""
    labels: Annotated[dict[_Text, _Text], Field(max_length=32)] = {}
    capabilities: ProviderCapabilities = ProviderCapabilities()
    attributes: ProviderAttributes = ProviderAttributes()
    share: Resources | None = Field(default=None, description="The most that one member may reserve.")
    total: Resources = Resources()
    available: Resources = Resources()
    devices: Devices = Field(default=(), description="With all grants in `used_millis`, and without utilization.")
    device_share: DeviceCounts = Field(default={}, description="The most devices, except GPUs, for one member.")


UPGRADE_GRACE_S = 180.0
"""How long members wait for a node that has left for an upgrade, before they treat it as any stopped node."""


class NodeInfo(Value):
    """The description that a node advertises.

    `address` is the `host:port` of its peer service, or empty if it accepts no connections. `join_address` is the
    `host:port` at which an admin node issues certificates. A node without remote access advertises no providers
    and no `supported_models`, which are the AI models that have a ready replica and are offered to members.
    `ca_id` names the CA of a member's certificate, and `recovery_key_id` the key that it lets rotate that CA.
    `is_upgrading` is set only when the node leaves, if it expects to return with another version.
    """

    id: _Text
    name: _Text
    address: _Text = ""
    join_address: _Text = ""
    ca_id: _Text = ""
    recovery_key_id: _Text = ""
    region: _Text = "default"
    datacenter: _Text = "dc1"
    mode: NodeMode = "Slave"
    allow_remote_access: bool = True
    version: _Text = ""
    is_upgrading: bool = False
    resources: Resources = Resources()
    load: NodeLoad = NodeLoad()
    supported_models: SupportedModels = ()
    providers: tuple[AdvertisedProvider, ...] = Field(default=(), max_length=MAX_ADVERTISED_PROVIDERS)

    @property
    def is_admin(self) -> bool:
        """Whether the node is an admin node. Gossip derives a member's mode from its certificate."""
        return self.mode == "Master"

    @property
    def gpus(self) -> list[Device]:
        """The GPUs that its providers list. Empty if only their number is known, from `resources`."""
        return [device for provider in self.providers for device in provider.devices if device.kind == GPU]


class Peer(Value):
    """Another node, as this node sees it.

    Attributes:
        verified: Whether a member of this node's network signed `info`. An unverified peer was seen through the
            plaintext exchange; nothing is ever scheduled on it.
        last_seen: When this node last had evidence that the peer was running.
        rtt_s: The last measured round-trip time, or None if none was measured.
        clock_skew_s: How many seconds its clock is ahead of this node's, or None if that was not measured.
        is_connected: Whether a link to the peer is open.
        problem: A conflict or a refusal that needs an operator, with the next step; otherwise empty.
    """

    info: NodeInfo
    status: PeerStatus
    verified: bool = True
    last_seen: Timestamp
    rtt_s: float | None = None
    clock_skew_s: int | None = None
    is_connected: bool = False
    problem: str = ""
