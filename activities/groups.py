"""The activity of the `SwarmGroup` workflow, and the client that notifies it."""

from datetime import timedelta

from temporalio import activity
from temporalio.client import Client
from temporalio.service import RPCError

from activities.heartbeat import auto_heartbeat
from activities.options import SHARED_TASK_QUEUE, WORKFLOW_TASK_TIMEOUT
from iarnet.errors import ProviderUnavailable
from iarnet.federation.groups.service import GroupService
from iarnet.models.group import GroupMembership, SwarmGroupInput

_RPC_TIMEOUT = timedelta(seconds=30)


async def notify_group_workflow(client: Client, node: str, group_id: str) -> None:
    """Have a group checked on `node`, starting its workflow if necessary. Raises `ProviderUnavailable`."""
    try:
        await client.start_workflow(
            "SwarmGroup",
            SwarmGroupInput(group_id=group_id, node=node),
            id=f"group.{group_id}",
            task_queue=SHARED_TASK_QUEUE,
            start_signal="changed",
            start_signal_args=[node],
            static_summary=f"Membership of {node} in a group",
            task_timeout=WORKFLOW_TASK_TIMEOUT,
            rpc_timeout=_RPC_TIMEOUT,
        )
    except RPCError as error:
        message = f"Node {node} cannot reach its Temporal server: {error.message}"
        raise ProviderUnavailable(message, where=node, hint="Run `iarnet doctor`.") from error


class GroupActivities:
    """Activities on this node's groups."""

    def __init__(self, groups: GroupService) -> None:
        self._groups = groups

    @activity.defn
    async def reconcile_group(self, group_id: str) -> GroupMembership | None:
        """Release the work that the members no longer allow, and return the membership unless it has ended."""
        async with auto_heartbeat():
            return await self._groups.reconcile(group_id)
