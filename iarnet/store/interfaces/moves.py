"""The interfaces of the storage of moves and volume helpers."""

from collections.abc import Callable
from typing import Protocol

from iarnet.models.move import Move
from iarnet.models.project import ProjectFilter
from iarnet.models.volume_helper import VolumeHelper


class VolumeHelperRepository(Protocol):
    """The volume helpers that may exist. A record outlives its application, so that the helper is still removed."""

    async def record(self, helper: VolumeHelper) -> None:
        """Create or replace the record of a helper."""
        ...

    async def list_helpers(self) -> list[VolumeHelper]:
        """Return all helpers, ordered by name."""
        ...

    async def delete(self, name: str) -> None:
        """Delete the record of a helper, if it exists."""
        ...


class MoveRepository(Protocol):
    """Moves, which are deleted with their application."""

    async def create(self, move: Move) -> Move:
        """Store a move unless its ID exists, and return the stored one. Raises `NotFound` for its application."""
        ...

    async def get(self, id: str) -> Move:
        """Return a move. Raises `NotFound`."""
        ...

    async def list_moves(
        self, app: str | None = None, *, projects: ProjectFilter = None, only_open: bool = False, limit: int = 1000
    ) -> list[Move]:
        """Return the newest moves first. An open move is running or has a spare copy."""
        ...

    async def update(self, id: str, change: Callable[[Move], Move]) -> Move:
        """Apply `change` to a move atomically, and return the result. Raises `NotFound`."""
        ...

    async def switch(self, id: str, epoch: int, *, to_target: bool) -> None:
        """Make the target's volumes the application's data, or the source's again. Idempotent.

        One transaction writes the volume records and the move, whose spare copy is then kept.

        Raises:
            StaleEpoch: A newer change has started.
            Conflict: A recorded instance on the other provider belongs to the moved components.
        """
        ...
