"""Activities of moves and drains. `iarnet.data.volumes.moves` describes each step and its errors."""

from contextlib import suppress

from temporalio import activity

from activities.errors import to_deployment_failure
from activities.heartbeat import auto_heartbeat
from iarnet.data.volumes.moves import VolumeMover
from iarnet.errors import IarnetError, NotFound
from iarnet.models.move import FinishMoveInput, Move, MoveStepInput, OpenMoveInput, derive_move_id
from iarnet.models.volume_helper import VolumeChecksum


class MoveActivities:
    """Activities that record a move and copy its volumes."""

    def __init__(self, mover: VolumeMover) -> None:
        self._mover = mover

    @property
    def shared(self) -> list[object]:
        """The activities that need only the store."""
        switches = (self.switch_volumes, self.list_unused_instances, self.switch_volumes_back)
        return [self.cordon_provider, self.open_move, self.record_move_step, *switches, self.finish_move]

    @property
    def node_local(self) -> list[object]:
        """The activities that need the providers."""
        copies = (self.copy_volumes, self.synchronize_volumes, self.verify_volumes)
        return [*copies, self.remove_move_helpers, self.clean_up_move]

    @activity.defn
    async def cordon_provider(self, provider_id: str) -> None:
        """Keep new work off a provider that is being drained."""
        await self._mover.cordon(provider_id)

    @activity.defn
    async def open_move(self, opening: OpenMoveInput) -> Move:
        """Check the request under the application's lock, and record the move. A refusal also ends the move."""
        try:
            return await self._mover.open(opening)
        except IarnetError as error:
            if not error.retryable:
                # The workflow skips `finish_move`, but the API or an earlier attempt may have recorded the move.
                id, failure = derive_move_id(opening.run_id), to_deployment_failure(error)
                with suppress(NotFound):
                    await self._mover.finish(FinishMoveInput(move_id=id, outcome="failed", failure=failure))
            raise

    @activity.defn
    async def record_move_step(self, step: MoveStepInput, name: str) -> None:
        """Record a step that consists of a deployment's operations."""
        await self._mover.enter_step(step, name)

    @activity.defn
    async def copy_volumes(self, step: MoveStepInput) -> None:
        """Copy the volumes while they are in use."""
        async with auto_heartbeat():
            await self._mover.copy(step)

    @activity.defn
    async def synchronize_volumes(self, step: MoveStepInput) -> VolumeChecksum:
        """Copy the rest, and return the checksum of the source."""
        async with auto_heartbeat():
            return await self._mover.synchronize(step, is_retry=activity.info().attempt > 1)

    @activity.defn
    async def verify_volumes(self, step: MoveStepInput) -> None:
        """Compare the copy with the checksum of the source."""
        async with auto_heartbeat():
            await self._mover.verify(step)

    @activity.defn
    async def switch_volumes(self, step: MoveStepInput) -> None:
        """Make the copy the application's data."""
        await self._mover.switch(step)

    @activity.defn
    async def list_unused_instances(self, step: MoveStepInput) -> list[str] | None:
        """Return the instances on the target, or None if one has received traffic."""
        return await self._mover.list_unused_instances(step)

    @activity.defn
    async def switch_volumes_back(self, step: MoveStepInput) -> None:
        """Make the source the application's data again."""
        await self._mover.switch_back(step)

    @activity.defn
    async def remove_move_helpers(self, step: MoveStepInput) -> None:
        """Remove the helpers on both providers."""
        async with auto_heartbeat():
            await self._mover.remove_helpers(step)

    @activity.defn
    async def clean_up_move(self, step: MoveStepInput) -> None:
        """Remove the helpers, and a copy that was never used."""
        async with auto_heartbeat():
            await self._mover.clean_up(step)

    @activity.defn
    async def finish_move(self, finish: FinishMoveInput) -> None:
        """Record the result."""
        await self._mover.finish(finish)
