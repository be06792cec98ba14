"""Reservations for tasks on the providers of peers (decision 0145)."""

from typing import TYPE_CHECKING, Any

from iarnet.models.devices import DeviceGrant
from iarnet.models.provider import ProviderInfo
from iarnet.models.task import Task, TaskSpec
from iarnet.models.workload import TASK_EPOCH
from iarnet.network.base import PeerCalls

# The modules of the protocol are imported on first use, because they would slow down the node's startup.
if TYPE_CHECKING:
    from iarnet.providers.peer.connection import PeerConnection


class PeerReservations:
    """Implements `TaskReservations`. It does not attach a provider, so asking a full one costs only the call.

    A job is not reserved: it belongs to its application's lease, which admits it when it is deployed.
    """

    def __init__(self, calls: PeerCalls) -> None:
        self._calls = calls

    async def reserve(self, provider: ProviderInfo, task: Task) -> tuple[DeviceGrant, ...]:
        """Ask the owner to hold resources for a task's instance, and return the devices that it has picked."""
        from iarnet.providers.peer.methods import RESERVE_TASK, ReservationArguments

        if task.job:
            return ()
        arguments = ReservationArguments(**_describe_request(task), preemptible=task.spec.preemptible)
        return (await self._connect(provider).call(RESERVE_TASK, arguments)).devices

    async def release(self, provider: ProviderInfo, task: Task) -> None:
        """Remove the instance that does not exist yet, which releases its reservation."""
        from iarnet.providers.peer.methods import REMOVE, RemoveArguments

        if not task.job:
            await self._connect(provider).call(REMOVE, RemoveArguments(name=task.next_instance, epoch=TASK_EPOCH))

    async def wait_for_capacity(self, provider: ProviderInfo, spec: TaskSpec, count: int) -> None:
        """Let the owner answer once it would grant the reservations, or after a while."""
        from iarnet.providers.peer.methods import WAIT_FOR_CAPACITY, CapacityArguments

        await self._connect(provider).call(
            WAIT_FOR_CAPACITY, CapacityArguments(**_describe_demand(spec), count=count)
        )

    async def preempt(self, provider: ProviderInfo, task: Task) -> bool:
        """Ask the owner to preempt for a task."""
        from iarnet.providers.peer.methods import PREEMPT, PreemptArguments

        return not task.job and await self._connect(provider).call(
            PREEMPT, PreemptArguments(**_describe_request(task), task_id=task.id)
        )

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


def _describe_demand(spec: TaskSpec) -> dict[str, Any]:
    return {"resources": spec.resources.to_resources(), "devices": spec.devices, "priority": spec.priority}


def _describe_request(task: Task) -> dict[str, Any]:
    return _describe_demand(task.spec) | {"name": task.next_instance, "max_price": task.spec.placement.max_price}
