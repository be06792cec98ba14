"""The store's interface for scheduled jobs and their runs."""

from collections.abc import Callable, Sequence
from typing import Protocol

from iarnet.models.job import JobState
from iarnet.models.task import Task


class JobRepository(Protocol):
    """The states of schedules, and the tasks that run jobs. Both are deleted with their application."""

    async def list_states(self, app: str | None = None) -> list[JobState]:
        """Return the states of all schedules, or those of one application."""
        ...

    async def update_state(self, app: str, name: str, change: Callable[[JobState], JobState]) -> JobState:
        """Change a schedule's state atomically, starting from an inactive one if it has none. Raises `NotFound`."""
        ...

    async def submit(self, task: Task, command: Sequence[str], *, max_unfinished: int) -> Task | None:
        """Queue the task of a job, and mark its tick as handled, in one transaction.

        Returns:
            The task, or None if its tick has already been handled or its schedule is inactive.

        Raises:
            RunOverlap: Its schedule already has `max_unfinished` unfinished runs.
            NotFound: The application does not exist.
            IarnetError: As `TaskRepository.submit`.
        """
        ...

    async def get_command(self, task_id: str) -> tuple[str, ...] | None:
        """Return the command of a run, or None if its application has been deleted."""
        ...

    async def list_runs(
        self, app: str, name: str | None = None, *, is_unfinished: bool = False, limit: int | None = None
    ) -> list[Task]:
        """Return an application's runs, newest first. An empty `name` selects the one-off commands."""
        ...

    async def prune_runs(self, app: str, name: str, keep: int) -> None:
        """Delete the finished runs of a job, with their output, except the newest `keep`."""
        ...
