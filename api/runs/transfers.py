"""Holds the volume helper of a transfer for the duration of a request (decision 0320)."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from typing import Any

from temporalio.client import WorkflowFailureError, WorkflowHandle, WorkflowUpdateFailedError
from temporalio.service import RPCError

from api.context import ApiContext
from api.errors import to_iarnet_error
from api.runs.starter import RPC_TIMEOUT, WorkflowStarter
from iarnet.data.volumes.mounts import MountedVolumes
from iarnet.errors import ProviderError
from iarnet.models.volume_transfer import RENEWAL_INTERVAL_S, TransferRequest
from iarnet.providers.capabilities import require_exec

TransferPlanner = Callable[[], Awaitable[TransferRequest]]
"""Returns where a volume is now. Raises if a transfer is not possible."""

_REMOVAL_TIMEOUT_S = 30.0


@asynccontextmanager
async def open_transfer(
    context: ApiContext, starter: WorkflowStarter, plan: TransferPlanner
) -> AsyncIterator[MountedVolumes]:
    """Run a helper for the block, and wait for its removal, so that the volume can be deleted next.

    Raises:
        ProviderError: The volume has moved meanwhile, so what was written may be in an unused copy.
        IarnetError: As `plan` and `VolumeHelpers.start`.
    """

    async def require_same_location() -> None:
        if await plan() != request:
            raise ProviderError("The volume has moved during the copy.", where=request.key, hint="Repeat the copy.")

    request = await plan()
    runner = require_exec(context.providers.get(request.provider_id))
    run = await starter.transfer(request)
    handle = context.temporal.get_workflow_handle(run.workflow_id, run_id=run.run_id)
    renewals = asyncio.create_task(_renew(handle))
    try:
        await _wait_until_ready(handle)
        # A move or restore that starts from now on finds the helper's record, and removes the helper.
        await require_same_location()
        yield MountedVolumes(request.build_helper(run.workflow_id, run.run_id), runner, [request.key])
        if request.writable:
            await require_same_location()
    finally:
        renewals.cancel()
        await asyncio.shield(_close(handle))


async def _wait_until_ready(handle: WorkflowHandle[Any, Any]) -> None:
    try:
        if await handle.execute_update("wait_until_ready", result_type=bool):
            return
    except (RPCError, WorkflowUpdateFailedError):  # the run may have failed before it got the update
        await _close(handle)
    try:
        await handle.result()
    except WorkflowFailureError as error:
        raise to_iarnet_error(error) from error
    raise ProviderError("The volume helper did not start.", where=handle.id, hint="Try again.")


async def _close(handle: WorkflowHandle[Any, Any]) -> None:
    with suppress(RPCError, WorkflowFailureError, TimeoutError):
        await handle.signal("close", rpc_timeout=RPC_TIMEOUT)
        await asyncio.wait_for(handle.result(), _REMOVAL_TIMEOUT_S)


async def _renew(handle: WorkflowHandle[Any, Any]) -> None:
    while True:
        await asyncio.sleep(RENEWAL_INTERVAL_S)
        with suppress(RPCError):  # the next renewal is still in time
            await handle.signal("renew", rpc_timeout=RPC_TIMEOUT)
