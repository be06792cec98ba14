"""Reservations for tasks on the providers of peers (decision 0145)."""

from typing import TYPE_CHECKING

from iarnet.models.devices import DeviceGrant, DeviceNeeds
from iarnet.models.provider import ProviderInfo
from iarnet.models.resources import Resources
from iarnet.network.base import PeerCalls

# The modules of the protocol are imported on first use, because they would slow down the node's startup.
if TYPE_CHECKING:
    from iarnet.providers.peer.connection import PeerConnection


class PeerReservations:
    """Implements `TaskReservations`. It does not attach a provider, so asking a full one costs only the call."""

    def __init__(self, calls: PeerCalls) -> None:
        self._calls = calls

    async def reserve(
        self,
        provider: ProviderInfo,
        instance: str,
        resources: Resources,
        needs: DeviceNeeds,
        max_price: float | None = None,
    ) -> tuple[DeviceGrant, ...]:
        """Ask the owner to hold resources for a task's instance, and return the devices that it has picked."""
        from iarnet.providers.peer.methods import RESERVE_TASK, ReservationArguments

        arguments = ReservationArguments(name=instance, resources=resources, devices=needs, max_price=max_price)
        return (await self._connect(provider).call(RESERVE_TASK, arguments)).devices

    async def wait_for_capacity(self, provider: ProviderInfo, resources: Resources, needs: DeviceNeeds) -> None:
        """Let the owner answer once it would grant a reservation, or after a while."""
        from iarnet.providers.peer.methods import WAIT_FOR_CAPACITY, DemandArguments

        await self._connect(provider).call(WAIT_FOR_CAPACITY, DemandArguments(resources=resources, devices=needs))

    async def hold(self, provider: ProviderInfo, name: str, duration_s: float) -> float:
        """Ask the owner to extend or release an allocation."""
        from iarnet.providers.peer.methods import HOLD_ALLOCATION, HoldArguments

        granted_s = await self._connect(provider).call(
            HOLD_ALLOCATION, HoldArguments(name=name, duration_s=duration_s)
        )
        return min(granted_s, duration_s) if granted_s > 0 else 0.0

    def _connect(self, provider: ProviderInfo) -> "PeerConnection":
        from iarnet.providers.peer.connection import PeerConnection

        return PeerConnection(
            self._calls, node_id=provider.node_id, remote_id=provider.remote_id, provider_id=provider.id
        )
