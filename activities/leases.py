"""The activity of the `Lease` workflow."""

from datetime import datetime

from temporalio import activity
from temporalio.client import Client
from temporalio.service import RPCError

from activities.heartbeat import auto_heartbeat
from activities.options import SHARED_TASK_QUEUE, WORKFLOW_TASK_TIMEOUT
from iarnet.errors import ProviderUnavailable
from iarnet.federation.sharing.leases import LeaseService
from iarnet.models.sharing import LeaseInput, PeerLease


async def notify_lease_workflow(client: Client, node: str, lease: PeerLease) -> None:
    """Have a lease checked on `node`, starting its workflow if necessary. Raises `ProviderUnavailable`."""
    try:
        await client.start_workflow(
            "Lease",
            LeaseInput(lease_id=lease.id, node=node),
            id=lease.workflow_id,
            task_queue=SHARED_TASK_QUEUE,
            start_signal="changed",
            start_signal_args=[node],
            static_summary=f"Lease for {lease.app} of {lease.origin_name}",
            task_timeout=WORKFLOW_TASK_TIMEOUT,
        )
    except RPCError as error:
        message = f"Node {node} cannot reach its Temporal server: {error.message}"
        raise ProviderUnavailable(message, where=node, hint=f"Run `iarnet doctor` on {node}.") from error


class LeaseActivities:
    """Activities on the leases that this node has granted."""

    def __init__(self, leases: LeaseService) -> None:
        self._leases = leases

    @activity.defn
    async def check_lease(self, lease_id: str) -> datetime | None:
        """End the lease if it is overdue, clean it up if it has ended, and return when to check it again."""
        async with auto_heartbeat():
            return await self._leases.check(lease_id)
