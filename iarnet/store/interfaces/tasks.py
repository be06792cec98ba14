"""The store's interface for tasks and their templates, logs and files."""

from collections.abc import Callable, Collection, Mapping, Sequence
from datetime import datetime
from typing import Protocol

from iarnet.models.devices import DeviceGrant
from iarnet.models.lease import Lease
from iarnet.models.preemption import Preemption
from iarnet.models.project import DEFAULT_PROJECT, ProjectFilter
from iarnet.models.provider import ProviderState
from iarnet.models.task import Task, TaskKind, TaskLogLine, TaskState
from iarnet.models.task_files import FileSet
from iarnet.models.task_queue import TaskAssignment
from iarnet.models.task_template import TaskTemplate


class TaskRepository(Protocol):
    """Storage of tasks. A task holds a lease in the ledger exactly while it has an active attempt."""

    async def submit(self, tasks: Sequence[Task]) -> list[Task]:
        """Insert queued tasks, blocked or skipped as their dependencies require. Return existing ones unchanged.

        Raises:
            AlreadyExists: A task exists with another fingerprint.
            NotFound: A dependency or a pool does not exist.
        """
        ...

    async def get(self, task_id: str, projects: ProjectFilter = None) -> Task:
        """Return a task, or raise `NotFound`."""
        ...

    async def list_tasks(
        self,
        states: Collection[TaskState] = (),
        limit: int | None = None,
        before: str | None = None,
        search: str = "",
        *,
        kind: TaskKind | None = None,
        projects: ProjectFilter = None,
    ) -> list[Task]:
        """Return the tasks in any of `states` whose ID or name contains `search`, newest first.

        Without `kind`, claims and allocations are included. Raises `NotFound` unless `projects` have `before`.
        """
        ...

    async def count_states(self, kind: TaskKind = "task", projects: ProjectFilter = None) -> dict[TaskState, int]:
        """Return the number of rows of one kind in each state that has any."""
        ...

    async def assign(
        self, task_id: str, provider: ProviderState, max_active: int, devices: tuple[DeviceGrant, ...] = ()
    ) -> bool:
        """Begin an attempt and reserve its capacity. Return False if the task is not queued or has no slot.

        `devices` are those that the owner of a peer's provider has granted. Otherwise the ledger picks them.

        Raises:
            InsufficientCapacity: The provider's ledger has no room.
        """
        ...

    async def assign_all(self, assignments: Sequence[TaskAssignment], max_active: int) -> bool:
        """Assign one task, or all members of a gang by rank, or nothing. Returns and raises as `assign`."""
        ...

    async def preempt(self, victims: Sequence[Lease], preemption: Preemption) -> None:
        """Mark the attempts of this node's tasks, and the leases of borrowers' tasks, in one transaction."""

    async def update(self, task_id: str, change: Callable[[Task], Task]) -> Task:
        """Apply a pure function to a task, and return the result. Raises `NotFound`.

        The same transaction releases the lease of an attempt that has ended, unblocks or skips dependents, and
        applies `settle_gang`.
        """
        ...

    async def update_all(self, task_ids: Sequence[str], change: Callable[[Task], Task]) -> None:
        """Record the progress of a build in those of its tasks that exist, so that an array is queued at once."""
        ...

    async def list_retained_builds(self) -> list[Task]:
        """Return the tasks whose images and uploads are kept; see `select_retained_builds`."""
        ...

    async def set_messages(self, messages: Mapping[str, str]) -> None:
        """Store why tasks wait, by ID, for those that are still queued."""

    async def delete(self, task_id: str) -> Task:
        """Delete a task with its log, and return it. Raises `NotFound`, or `Conflict` if it has not finished."""
        ...

    async def delete_finished(self, before: datetime) -> list[Task]:
        """Delete some of the tasks that finished before a time, and return them. Claims are kept."""
        ...

    async def list_notices(self, limit: int) -> list[tuple[Task, int]]:
        """Return the tasks whose workflow has missed a change, each with a receipt. Those that hold capacity lead."""
        ...

    async def clear_notices(self, receipts: Mapping[str, int]) -> None:
        """Record that workflows have been notified, unless their tasks have changed again."""


class TaskTemplateRepository(Protocol):
    """Storage of task templates."""

    async def put(self, template: TaskTemplate) -> None:
        """Create or replace its project's template of this name."""

    async def get(self, name: str, project: str = DEFAULT_PROJECT) -> TaskTemplate:
        """Return a template, or raise `NotFound`."""
        ...

    async def delete(self, name: str, project: str = DEFAULT_PROJECT) -> None:
        """Delete a template if it exists."""

    async def list_templates(self, projects: ProjectFilter = None) -> list[TaskTemplate]:
        """Return the templates of some projects, ordered by name."""
        ...


class TaskLogRepository(Protocol):
    """Storage of the output of tasks."""

    async def append(self, task_id: str, lines: Sequence[TaskLogLine], max_bytes: int) -> None:
        """Add lines, and keep at most the last `max_bytes`, in about `max_bytes / 40` lines or fewer."""

    async def read(self, task_id: str, after: int, limit: int) -> list[TaskLogLine]:
        """Return the first lines whose offset is greater than `after`."""
        ...

    async def read_tail(self, task_id: str, count: int) -> list[TaskLogLine]:
        """Return the last lines, oldest first."""
        ...


class TaskFileRepository(Protocol):
    """The indexes of uploads and outputs. Submitting a task refers to its sets, and deleting it ends that."""

    async def put_upload(self, file_set: FileSet, expires_at: datetime, *, replace: bool = False) -> FileSet:
        """Store a set, or without `replace`, renew the one with its ID. Return the one that is then stored."""
        ...

    async def put_outputs(self, task_id: str, attempt: int, file_set: FileSet) -> None:
        """Store the outputs of a task's attempt.

        Unless another attempt follows, the set and its bases also become the bases of the task's own set, which is
        the input of other tasks.

        Raises:
            Conflict: The task no longer exists.
        """

    async def put_volume(self, task_id: str, file_set: FileSet) -> None:
        """Store the archive of a task's own volume until the task is removed. Raises `Conflict` if it has been."""

    async def get(self, id: str, project: str = DEFAULT_PROJECT) -> FileSet:
        """Return the description of a set. Raises `NotFound`."""
        ...

    async def list_archives(self) -> set[str]:
        """Return the `archive` of every set."""
        ...

    async def delete_unused(self, now: datetime) -> list[str]:
        """Delete the sets that have expired and that no task refers to, and return the `archive` of each."""
        ...
