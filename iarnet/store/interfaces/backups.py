"""The interfaces of the storage of backups, restores, targets and schedules."""

from collections.abc import Callable, Collection
from typing import Protocol

from iarnet.models.backup import Backup, BackupStatus, Restore, VolumeLocation
from iarnet.models.backup_schedule import BackupSchedule
from iarnet.models.backup_target import BackupTarget, NodeSchedule
from iarnet.models.project import ProjectFilter


class BackupRepository(Protocol):
    """Backups and their restores. An application's name stays with its project while it has backups."""

    async def add(self, backup: Backup) -> Backup:
        """Store a backup unless its ID exists, and return the stored one.

        Raises:
            NotFound: Its target does not exist.
        """
        ...

    async def save_imported(self, backup: Backup) -> None:
        """Store a backup that was found in a target, unless its ID is that of another or a readable one.

        Its application's name is assigned to its project if it is free. Raises `NotFound` without its target.
        """

    async def forget_imported(self, id: str) -> None:
        """Delete the records of a backup, unless an open restore needs it."""

    async def get(self, id: str) -> Backup:
        """Return a backup. Raises `NotFound`."""
        ...

    async def list_backups(
        self, projects: ProjectFilter = None, *, app: str | None = None, status: BackupStatus | None = None
    ) -> list[Backup]:
        """Return backups, newest first."""
        ...

    async def update(self, id: str, change: Callable[[Backup], Backup]) -> Backup:
        """Replace a backup with the result of a pure function, atomically, and return it. Raises `NotFound`."""
        ...

    async def begin_deletion(self, id: str) -> Backup:
        """Give a backup and those of its bound resources the status `deleting`, and return it.

        Raises:
            NotFound: It does not exist.
            Conflict: It is running, or an open restore needs it.
        """
        ...

    async def delete(self, id: str) -> None:
        """Delete the records of a backup and its restores, if they exist."""
        ...

    async def add_restore(self, restore: Restore) -> Restore:
        """Store a restore unless its ID exists, and return the stored one.

        Raises:
            NotFound: The backup does not exist.
            Conflict: The backup is incomplete or is being deleted, or this is its project's second verification.
        """
        ...

    async def get_restore(self, id: str) -> Restore:
        """Return a restore. Raises `NotFound`."""
        ...

    async def list_restores(
        self,
        projects: ProjectFilter = None,
        *,
        backup_id: str | None = None,
        app: str | None = None,
        is_open: bool | None = None,
    ) -> list[Restore]:
        """Return restores, newest first. An open one is running, or has scratch or incomplete volumes."""
        ...

    async def update_restore(self, id: str, change: Callable[[Restore], Restore]) -> Restore:
        """Replace a restore with the result of a pure function, atomically, and return it. Raises `NotFound`."""
        ...

    async def begin_overwrite(self, id: str, volumes: Collection[VolumeLocation]) -> None:
        """Mark volumes as incomplete before a restore writes to them. Deleting a volume's record removes its mark.

        Raises:
            Conflict: The restore has ended, or the application has had a newer change.
        """
        ...

    async def mark_complete(self, app: str, volumes: Collection[VolumeLocation]) -> None:
        """Remove volumes from the incomplete ones of all restores of an application."""
        ...

    async def set_paused(self, app: str, instances: Collection[str], *, is_paused: bool) -> None:
        """Forbid or allow healing to start instances. The application's next change allows it too."""
        ...

    async def list_paused_apps(self) -> set[str]:
        """Return the names of the applications that have a paused instance."""
        ...

    async def is_paused(self, app: str, instance: str) -> bool:
        """Return whether an instance must stay stopped."""
        ...


class BackupPolicyRepository(Protocol):
    """The targets that users have added, and schedules. A schedule is deleted with its application."""

    async def add_target(self, target: BackupTarget) -> None:
        """Store a target. Raises `AlreadyExists` for its name or location, and `NotFound` without its project."""
        ...

    async def get_target(self, project: str, name: str) -> BackupTarget:
        """Return a target. Raises `NotFound`."""
        ...

    async def list_targets(self, projects: ProjectFilter = None) -> list[BackupTarget]:
        """Return the targets, ordered by project and name."""
        ...

    async def set_repository_id(self, project: str, name: str, repository_id: str) -> None:
        """Record the repository of a target. Raises `NotFound`."""
        ...

    async def update_node_schedule(
        self, project: str, name: str, change: Callable[[NodeSchedule | None], NodeSchedule | None]
    ) -> None:
        """Replace a target's `node_schedule` with the result of a pure function, atomically. Raises `NotFound`."""
        ...

    async def delete_target(self, project: str, name: str) -> None:
        """Delete a target, and the records of its imported backups.

        Raises `NotFound`, or `Conflict` if another backup, a restore or an enabled schedule uses it.
        """
        ...

    async def save_schedule(self, schedule: BackupSchedule, *, replace: bool = True) -> BackupSchedule:
        """Store a schedule, and return the stored one.

        Raises:
            NotFound: The application or the target does not exist.
        """
        ...

    async def list_schedules(self, projects: ProjectFilter = None, *, app: str | None = None) -> list[BackupSchedule]:
        """Return the schedules, ordered by application."""
        ...
