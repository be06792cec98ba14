"""The cleanup after runs that were terminated, or that could not reach a provider, while they used volumes."""

import asyncio
from functools import partial

import structlog
from temporalio.client import Client
from temporalio.service import RPCError

from activities.open_runs import is_run_open
from iarnet.data.volumes.lifecycle import VolumeHelpers
from iarnet.data.volumes.moves import VolumeMover
from iarnet.errors import IarnetError

_INTERVAL_S = 10.0

log = structlog.get_logger()


async def run_volume_janitor(helpers: VolumeHelpers, mover: VolumeMover, client: Client, node: str) -> None:
    """Remove abandoned helpers and unused copies from the providers of `node`, until cancelled."""
    is_open = partial(is_run_open, client)
    while True:
        await asyncio.sleep(_INTERVAL_S)
        try:
            await helpers.remove_abandoned(node, is_open)
            await mover.end_abandoned(node, is_open)
        except (IarnetError, RPCError) as error:
            log.warning("volume cleanup failed", problem=error.message)
