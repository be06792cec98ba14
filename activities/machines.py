"""The activity of the `CloudMachine` workflow."""

from collections.abc import Awaitable, Callable

from temporalio import activity
from temporalio.client import Client
from temporalio.common import WorkflowIDConflictPolicy
from temporalio.service import RPCError

from activities.heartbeat import auto_heartbeat
from activities.options import SHARED_TASK_QUEUE, WORKFLOW_TASK_TIMEOUT
from iarnet.errors import ProviderUnavailable
from iarnet.models.cloud import MachineProgress, MachineRequest


async def ensure_machine_workflow(client: Client, request: MachineRequest) -> None:
    """Start a machine's workflow unless it is running. Raises `ProviderUnavailable`."""
    try:
        await client.start_workflow(
            "CloudMachine",
            request,
            id=request.workflow_id,
            task_queue=SHARED_TASK_QUEUE,
            id_conflict_policy=WorkflowIDConflictPolicy.USE_EXISTING,
            static_summary=f"Machine {request.name} of pool {request.pool}",
            task_timeout=WORKFLOW_TASK_TIMEOUT,
        )
    except RPCError as error:
        message = f"The node cannot reach its Temporal server: {error.message}"
        raise ProviderUnavailable(message, where=request.name, hint="Run `iarnet doctor`.") from error


class MachineActivities:
    """Activities on the machines of pools. Credentials and keys stay in the secret store."""

    def __init__(self, advance: Callable[[MachineRequest], Awaitable[MachineProgress | None]]) -> None:
        self._advance = advance

    @activity.defn
    async def advance_machine(self, request: MachineRequest) -> MachineProgress | None:
        """Take the next step that the machine's record calls for. Return None once the machine is gone."""
        async with auto_heartbeat():
            return await self._advance(request)
