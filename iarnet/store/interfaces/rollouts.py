"""The interface of the storage of rollouts."""

from collections.abc import Callable
from typing import Protocol

from iarnet.models.project import ProjectFilter
from iarnet.models.rollout import Rollout


class RolloutRepository(Protocol):
    """Rollouts, which are deleted with their application. At most one per application is open.

    Gateways derive routes from the open one. A write that changes the status or the step also adds its event.
    """

    async def start(self, rollout: Rollout) -> None:
        """Create or replace a rollout, and close the application's other open one. Raises `NotFound`."""
        ...

    async def get(self, id: str) -> Rollout:
        """Return a rollout. Raises `NotFound`."""
        ...

    async def get_open(self, app: str) -> Rollout | None:
        """Return the application's open rollout, if it has one."""
        ...

    async def list_rollouts(
        self, app: str | None = None, *, projects: ProjectFilter = None, only_open: bool = False, limit: int = 1000
    ) -> list[Rollout]:
        """Return the newest rollouts first."""
        ...

    async def update(self, id: str, change: Callable[[Rollout], Rollout]) -> Rollout:
        """Apply `change` to a rollout atomically, unless it is closed, and return the result. Raises `NotFound`.

        If it is then rolling back, its stable revision becomes the application's in the same transaction.
        """
        ...
