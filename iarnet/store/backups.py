"""SQL storage of backups and restores."""

from collections.abc import Callable, Collection
from contextlib import suppress
from typing import Any

from sqlalchemy import Connection, Select, select

from iarnet.errors import AlreadyExists, Conflict, NotFound
from iarnet.models.backup import (
    Backup,
    BackupStatus,
    Restore,
    VolumeLocation,
    backup_not_found_error,
    require_no_verification,
)
from iarnet.models.project import ProjectFilter
from iarnet.models.workload import is_task_app
from iarnet.store.app_names import claim_app_name, filter_by_project
from iarnet.store.apps import read_app
from iarnet.store.backup_policies import require_target
from iarnet.store.base import Clock
from iarnet.store.database import Database
from iarnet.store.statements import delete_rows, select_rows, upsert_row
from iarnet.store.tables import apps, backups, paused_instances, restores

_BACKUPS = select(backups.c.backup).order_by(backups.c.created_at.desc(), backups.c.id)
_RESTORES = select(restores.c.restore).order_by(restores.c.created_at.desc(), restores.c.id)
_EPOCH = select(apps.c.epoch).where(apps.c.name == paused_instances.c.app).scalar_subquery()
_PAUSED = select(paused_instances.c.name).where(paused_instances.c.epoch == _EPOCH)


class SqlBackupRepository:
    """SQL implementation of `BackupRepository`. Its writes are serializable."""

    def __init__(self, database: Database, clock: Clock) -> None:
        self._clock = clock
        self._database = database

    async def add(self, backup: Backup) -> Backup:
        """Check the target and insert the backup in one transaction."""

        def work(connection: Connection) -> Backup:
            existing: Backup | None = select_rows(connection, _BACKUPS, id=backup.id).scalar()
            require_target(connection, backup.project, backup.target)
            return existing or _write_backup(connection, backup)

        return await self._database.write_serializable(work)

    async def save_imported(self, backup: Backup) -> None:
        """Check the target and the ID, claim the name and write the backup, in one transaction."""

        def work(connection: Connection) -> None:
            require_target(connection, backup.project, backup.target)
            old: Backup | None = select_rows(connection, _BACKUPS, id=backup.id).scalar()
            is_new = old is None or (old.is_imported, old.status, old.project) == (True, "failed", backup.project)
            if is_new and not is_task_app(backup.app):
                with suppress(AlreadyExists):
                    claim_app_name(connection, backup.app, backup.project, self._clock())
                _write_backup(connection, backup)

        await self._database.write_serializable(work)

    async def forget_imported(self, id: str) -> None:
        """Check the restores and delete the row in one transaction."""

        def work(connection: Connection) -> None:
            if not select_rows(connection, _RESTORES, backup_id=id, is_open=True).first():
                delete_rows(connection, backups, id=id)

        await self._database.write_serializable(work)

    async def get(self, id: str) -> Backup:
        """Read one backup."""
        return await self._database.read(lambda connection: _read_backup(connection, id))

    async def list_backups(
        self, projects: ProjectFilter = None, *, app: str | None = None, status: BackupStatus | None = None
    ) -> list[Backup]:
        """Read the backups."""
        query = filter_by_project(_BACKUPS, backups.c.project, projects)
        return await self._database.read(lambda c: [*select_rows(c, query, app=app, status=status).scalars()])

    async def update(self, id: str, change: Callable[[Backup], Backup]) -> Backup:
        """Read and write a backup in one transaction."""
        return await self._database.write_serializable(lambda c: _write_backup(c, change(_read_backup(c, id))))

    async def begin_deletion(self, id: str) -> Backup:
        """Check that the backup is unused and mark it, in one transaction."""

        def work(connection: Connection) -> Backup:
            backup = _read_backup(connection, id)
            for each in (
                select_rows(connection, _BACKUPS, project=backup.project, target=backup.target).scalars().all()
            ):
                if each.belongs_to(backup):
                    _begin_deletion(connection, each)
            return _begin_deletion(connection, backup)

        return await self._database.write_serializable(work)

    async def delete(self, id: str) -> None:
        """Delete the backup's row. A foreign key cascades to its restores."""
        await self._database.write(lambda connection: delete_rows(connection, backups, id=id))

    async def add_restore(self, restore: Restore) -> Restore:
        """Check the backup and insert the restore in one transaction."""

        def work(connection: Connection) -> Restore:
            existing: Restore | None = select_rows(connection, _RESTORES, id=restore.id).scalar()
            if not existing:
                (backup := _read_backup(connection, restore.backup_id)).require_complete()
                if restore.verify_only:
                    query = _select_restores(frozenset({backup.project}))
                    require_no_verification(
                        select_rows(connection, query, is_open=True).scalars().all(), backup.parent_id
                    )
            return existing or _write_restore(connection, restore)

        return await self._database.write_serializable(work)

    async def get_restore(self, id: str) -> Restore:
        """Read one restore."""
        return await self._database.read(lambda connection: _read_restore(connection, id))

    async def list_restores(
        self,
        projects: ProjectFilter = None,
        *,
        backup_id: str | None = None,
        app: str | None = None,
        is_open: bool | None = None,
    ) -> list[Restore]:
        """Read the restores."""
        query = _select_restores(projects)
        return await self._database.read(
            lambda c: [*select_rows(c, query, backup_id=backup_id, app=app, is_open=is_open).scalars()]
        )

    async def update_restore(self, id: str, change: Callable[[Restore], Restore]) -> Restore:
        """Read and write a restore in one transaction."""
        return await self._database.write_serializable(lambda c: _write_restore(c, change(_read_restore(c, id))))

    async def begin_overwrite(self, id: str, volumes: Collection[VolumeLocation]) -> None:
        """Compare the epoch and mark the volumes in one transaction, so a change sees the marks or prevents them."""

        def work(connection: Connection) -> None:
            (restore := _read_restore(connection, id)).require_running()
            if read_app(connection, restore.app).epoch != restore.epoch:
                message = f"{restore.app} was changed during the restore."
                raise Conflict(message, where=restore.app, hint="Start it again.")
            update = {"incomplete_volumes": tuple(volumes), "replaced_volumes": ()}
            _write_restore(connection, restore.model_copy(update=update))

        await self._database.write_serializable(work)

    async def mark_complete(self, app: str, volumes: Collection[VolumeLocation]) -> None:
        """Update the open restores in one transaction."""
        await self._database.write_serializable(lambda connection: clear_incomplete(connection, app, volumes))

    async def set_paused(self, app: str, instances: Collection[str], *, is_paused: bool) -> None:
        """Upsert rows with the application's current epoch, or delete them."""

        def work(connection: Connection) -> None:
            epoch = read_app(connection, app).epoch
            for name in instances:
                if is_paused:
                    upsert_row(connection, paused_instances, {"app": app, "name": name}, {"epoch": epoch})
                else:
                    delete_rows(connection, paused_instances, app=app, name=name)

        await self._database.write(work)

    async def list_paused_apps(self) -> set[str]:
        """Read the applications of the rows with a current epoch."""
        query = _PAUSED.with_only_columns(paused_instances.c.app)
        return await self._database.read(lambda connection: set(connection.scalars(query)))

    async def is_paused(self, app: str, instance: str) -> bool:
        """Look for a row with the application's current epoch."""
        return await self._database.read(lambda c: bool(select_rows(c, _PAUSED, app=app, name=instance).first()))


def clear_incomplete(connection: Connection, app: str, volumes: Collection[VolumeLocation]) -> None:
    """Remove volumes from the incomplete ones of an application's restores, in the caller's transaction."""
    for restore in select_rows(connection, _RESTORES, app=app, is_open=True).scalars().all():
        left = tuple(each for each in restore.incomplete_volumes if each not in volumes)
        if left != restore.incomplete_volumes:
            _write_restore(connection, restore.model_copy(update={"incomplete_volumes": left}))


def _begin_deletion(connection: Connection, backup: Backup) -> Backup:
    id = backup.id
    open_restores = select_rows(connection, _RESTORES, is_open=True).scalars().all()
    is_needed = any(id in (each.backup_id, each.previous_backup_id) for each in open_restores)
    if is_needed or backup.status == "running":
        hint = "Wait until its backup, restore or verification has ended and was cleaned up."
        for each in open_restores:
            if each.incomplete_volumes and id in (each.backup_id, each.previous_backup_id):
                hint = f"The data of {each.app} is incomplete. Restore it first, or delete its volumes."
        raise Conflict(f"Backup {id} is in use.", where=id, hint=hint)
    return _write_backup(connection, backup.model_copy(update={"status": "deleting", "failure": None}))


def _select_restores(projects: ProjectFilter) -> Select[Any]:
    visible = filter_by_project(select(backups.c.id), backups.c.project, projects)
    return _RESTORES if projects is None else _RESTORES.where(restores.c.backup_id.in_(visible))


def _read_backup(connection: Connection, id: str) -> Backup:
    backup: Backup | None = select_rows(connection, _BACKUPS, id=id).scalar()
    if backup is None:
        raise backup_not_found_error(id)
    return backup


def _write_backup(connection: Connection, backup: Backup) -> Backup:
    columns = backup.model_dump(include={"app", "project", "target", "status", "created_at"})
    upsert_row(connection, backups, {"id": backup.id}, {**columns, "backup": backup})
    return backup


def _read_restore(connection: Connection, id: str) -> Restore:
    restore: Restore | None = select_rows(connection, _RESTORES, id=id).scalar()
    if restore is None:
        raise NotFound(f"Restore {id!r} not found.", where=id, hint="A restore is deleted with its backup.")
    return restore


def _write_restore(connection: Connection, restore: Restore) -> Restore:
    columns = restore.model_dump(include={"backup_id", "app", "created_at"})
    is_open = restore.status == "running" or bool(restore.scratch_providers or restore.incomplete_volumes)
    upsert_row(connection, restores, {"id": restore.id}, {**columns, "is_open": is_open, "restore": restore})
    return restore
