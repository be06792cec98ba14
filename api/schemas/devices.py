"""The devices of all providers, and what holds them."""

from typing import Literal

from pydantic import Field

from iarnet.models.base import Value
from iarnet.models.devices import Device
from iarnet.models.provider import ProviderStatus


class DeviceHolder(Value):
    """A workload that holds a device, or a share of it in thousandths.

    Attributes:
        id: The ID of the task, claim or allocation, the name of the application, or the ID of the peer's lease.
        name: The workload's name if it has one, the application's component, or the peer's name.
    """

    kind: Literal["task", "claim", "allocation", "application", "peer"]
    id: str = Field(examples=["3f9a1c07be52"])
    name: str = Field(examples=["train"])
    millis: int = Field(examples=[500])


class DeviceStatus(Value):
    """A device on a provider.

    Attributes:
        is_peer: A peer owns it. Its state is then seconds old, and only this node's holders are known.
        is_lent: False if a peer owns it and lends no device of its kind.
        granted_millis: The thousandths that are granted, to anyone.
        free_millis: The thousandths that can still be granted: none if it is unhealthy or its provider is not active.
    """

    device: Device
    provider_id: str = Field(examples=["local-docker"])
    provider_status: ProviderStatus
    node: str = Field(examples=["rack-1"])
    is_peer: bool
    is_lent: bool
    granted_millis: int
    free_millis: int
    holders: tuple[DeviceHolder, ...]


class CountedGpus(Value):
    """The GPUs of a cluster, in thousandths. Its device plugin picks them, so they are not listed one by one."""

    provider_id: str = Field(examples=["local-kubernetes"])
    provider_status: ProviderStatus
    total_millis: int
    free_millis: int


class DeviceList(Value):
    """The devices of this node and its peers, ordered by provider."""

    devices: list[DeviceStatus]
    counted: list[CountedGpus]
