"""SQL storage of backup targets and schedules."""

from collections.abc import Callable

from sqlalchemy import Connection, select

from iarnet.errors import AlreadyExists, Conflict
from iarnet.models.backup_schedule import BackupSchedule
from iarnet.models.backup_target import LOCAL_TARGET, NO_TARGET, BackupTarget, NodeSchedule, target_not_found_error
from iarnet.models.project import ProjectFilter
from iarnet.store.app_names import filter_by_app_project, filter_by_project, require_project
from iarnet.store.apps import read_app
from iarnet.store.database import Database
from iarnet.store.statements import delete_rows, select_rows, upsert_row
from iarnet.store.tables import backup_schedules, backup_targets, backups, restores

_TARGETS = select(backup_targets.c.target).order_by(backup_targets.c.project, backup_targets.c.name)
_SCHEDULES = select(backup_schedules.c.schedule).order_by(backup_schedules.c.app)
_BACKUPS = select(backups.c.backup)
_ANY_BACKUP = select(backups.c.id).limit(1)


class SqlBackupPolicyRepository:
    """SQL implementation of `BackupPolicyRepository`. Its writes are serializable."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def add_target(self, target: BackupTarget) -> None:
        """Check the project's other targets and insert the target in one transaction."""

        def work(connection: Connection) -> None:
            require_project(connection, target.project)
            others = select_rows(connection, _TARGETS, project=target.project).scalars().all()
            if target.name in (LOCAL_TARGET, NO_TARGET, *(each.name for each in others)):
                message = f"The backup target {target.name} already exists, or its name is reserved."
                raise AlreadyExists(message, where=target.name, hint="Choose another name.")
            if same := next((each.name for each in others if each.location == target.location), None):
                message = f"The backup target {same} already has this location."
                raise AlreadyExists(message, where=target.location, hint="Use that target.")
            _write_target(connection, target)

        await self._database.write_serializable(work)

    async def get_target(self, project: str, name: str) -> BackupTarget:
        """Read one target."""
        return await self._database.read(lambda connection: _read_target(connection, project, name))

    async def list_targets(self, projects: ProjectFilter = None) -> list[BackupTarget]:
        """Read the targets."""
        query = filter_by_project(_TARGETS, backup_targets.c.project, projects)
        return await self._database.read(lambda connection: [*connection.scalars(query)])

    async def set_repository_id(self, project: str, name: str, repository_id: str) -> None:
        """Read and write a target in one transaction."""
        update = {"repository_id": repository_id}
        await self._database.write_serializable(
            lambda c: _write_target(c, _read_target(c, project, name).model_copy(update=update))
        )

    async def update_node_schedule(
        self, project: str, name: str, change: Callable[[NodeSchedule | None], NodeSchedule | None]
    ) -> None:
        """Read and write a target in one transaction."""

        def work(connection: Connection) -> None:
            target = _read_target(connection, project, name)
            _write_target(connection, target.model_copy(update={"node_schedule": change(target.node_schedule)}))

        await self._database.write_serializable(work)

    async def delete_target(self, project: str, name: str) -> None:
        """Check that the target is unused and delete it, in one transaction."""

        def work(connection: Connection) -> None:
            if (of_node := _read_target(connection, project, name).node_schedule) and of_node.enabled:
                hint = f"First run `iarnet backups schedules rm --node --target {name}`."
                raise Conflict(f"The node is backed up to the target {name}.", where=name, hint=hint)
            needed = set(connection.scalars(select(restores.c.backup_id).where(restores.c.is_open)))
            for backup in select_rows(connection, _BACKUPS, project=project, target=name).scalars().all():
                if backup.is_imported and backup.id not in needed:
                    delete_rows(connection, backups, id=backup.id)
            if id := select_rows(connection, _ANY_BACKUP, project=project, target=name).scalar():
                hint = "Delete its backups first, with `iarnet backups rm`."
                raise Conflict(f"The backup target {name} still holds the backup {id}.", where=name, hint=hint)
            for each in connection.scalars(_SCHEDULES).all():
                if each.enabled and (each.project, each.target) == (project, name):
                    hint = f"Change it with `iarnet backups schedules set {each.app} --target TARGET`."
                    raise Conflict(f"The schedule of {each.app} uses the target {name}.", where=name, hint=hint)
            delete_rows(connection, backup_targets, project=project, name=name)

        await self._database.write_serializable(work)

    async def save_schedule(self, schedule: BackupSchedule, *, replace: bool = True) -> BackupSchedule:
        """Check the application and the target, and upsert the schedule, in one transaction."""

        def work(connection: Connection) -> BackupSchedule:
            read_app(connection, schedule.app)
            existing: BackupSchedule | None = select_rows(connection, _SCHEDULES, app=schedule.app).scalar()
            if existing and not replace:
                return existing
            if schedule.enabled:
                require_target(connection, schedule.project, schedule.target)
            upsert_row(connection, backup_schedules, {"app": schedule.app}, {"schedule": schedule})
            return schedule

        return await self._database.write_serializable(work)

    async def list_schedules(self, projects: ProjectFilter = None, *, app: str | None = None) -> list[BackupSchedule]:
        """Read the schedules."""
        query = filter_by_app_project(_SCHEDULES, backup_schedules.c.app, projects)
        return await self._database.read(lambda connection: [*select_rows(connection, query, app=app).scalars()])


def require_target(connection: Connection, project: str, name: str) -> None:
    """Raise `NotFound` unless a target exists. A serializable transaction keeps it from being deleted."""
    if name != LOCAL_TARGET:
        _read_target(connection, project, name)


def _read_target(connection: Connection, project: str, name: str) -> BackupTarget:
    target: BackupTarget | None = select_rows(connection, _TARGETS, project=project, name=name).scalar()
    if target is None:
        raise target_not_found_error(name)
    return target


def _write_target(connection: Connection, target: BackupTarget) -> None:
    upsert_row(connection, backup_targets, {"project": target.project, "name": target.name}, {"target": target})
