"""The cleanup after runs that were terminated, or that could not reach a provider, while they used volumes."""

from functools import partial

from temporalio.client import Client

from activities.open_runs import is_run_open
from iarnet.data.volumes.lifecycle import VolumeHelpers
from iarnet.data.volumes.moves import VolumeMover
from iarnet.runtime.controllers import IDLE_S, Controller

_INTERVAL_S = 10.0


def create_volume_janitor(helpers: VolumeHelpers, mover: VolumeMover, client: Client) -> Controller:
    """Return the controller that removes abandoned helpers and unused copies."""

    async def clean_up() -> float | None:
        has_helpers = await helpers.remove_abandoned(partial(is_run_open, client))
        has_moves = await mover.end_abandoned(partial(is_run_open, client))
        return None if has_helpers or has_moves else IDLE_S

    return Controller("volume-cleanup", clean_up, interval_s=_INTERVAL_S, wake_on={"app", "backup"})
