"""SQL storage of projects."""

from collections.abc import Collection
from datetime import datetime
from typing import Any

from sqlalchemy import Column, Connection, Select, bindparam, select, update

from iarnet.errors import AlreadyExists, Conflict
from iarnet.models.access import Resource, ResourceKind
from iarnet.models.project import DEFAULT_PROJECT, Project, ProjectFilter, project_not_found_error
from iarnet.models.task_template import build_template_key
from iarnet.secrets.base import REGISTRY_SECRET_PREFIX, qualify_secret_name
from iarnet.store import tables
from iarnet.store.alert_receivers import delete_project_alerts
from iarnet.store.app_names import claim_app_name, filter_by_project, is_name_in_use, release_app_name
from iarnet.store.base import Clock
from iarnet.store.credentials import delete_project_tokens
from iarnet.store.database import Database
from iarnet.store.metering import retire_project_usage
from iarnet.store.secrets import has_secret_prefix
from iarnet.store.statements import delete_rows, select_rows

_project = tables.projects.c
_name = tables.app_names.c
_PROJECTS = select(tables.projects).order_by(_project.name)
_NAMES = select(_name.name, _name.project).where(_name.project.is_not(None)).order_by(_name.name)
_CLAIM_TIMES = select(_name.claimed_at)


def _select_by_key(project: Column[str], key: Column[str]) -> Select[Any]:
    return select(project).where(key == bindparam("key")).limit(1)


def _select_through_app(key: Column[str]) -> Select[Any]:
    return _select_by_key(_name.project, key).where(_name.name == key.table.c.app)


_PROJECT_QUERIES: dict[ResourceKind, Select[Any]] = {
    "app": _select_by_key(_name.project, _name.name),
    "backup": _select_by_key(tables.backups.c.project, tables.backups.c.id),
    "deployment": _select_through_app(tables.deployments.c.id),
    "domain": _select_through_app(tables.domains.c.host),
    "endpoint": _select_through_app(tables.endpoints.c.instance),
    "project": _select_by_key(_project.name, _project.name),
    "resource": _select_by_key(tables.managed_resources.c.project, tables.managed_resources.c.name),
    "route": _select_through_app(tables.routes.c.id),
    "task": _select_by_key(tables.tasks.c.project, tables.tasks.c.id),
}
# What keeps a project from being deleted, besides application names that are in use: its description, the column that
# names it, and the command that lists it.
_HOLDINGS: tuple[tuple[str, Column[str], str], ...] = (
    ("the resource", tables.managed_resources.c.name, "iarnet resources ls"),
    ("the backup", tables.backups.c.id, "iarnet backups ls"),
    ("the backup target", tables.backup_targets.c.name, "iarnet backups targets ls"),
    ("the task, claim or allocation", tables.tasks.c.id, "iarnet tasks ls"),
    ("the service", tables.service_registrations.c.name, "iarnet services ls"),
)


class SqlProjectRepository:
    """SQL implementation of `ProjectRepository`."""

    def __init__(self, database: Database, clock: Clock) -> None:
        self._database = database
        self._clock = clock

    async def create(self, name: str, description: str = "") -> Project:
        """Insert the project in a serializable transaction."""
        project = Project(name=name, description=description, created_at=self._clock())

        def work(connection: Connection) -> None:
            if select_rows(connection, _PROJECTS, name=name).first():
                raise AlreadyExists(f"Project {name!r} already exists.", where=name, hint="Choose another name.")
            connection.execute(tables.projects.insert(), dict(project))

        await self._database.write_serializable(work)
        return project

    async def get(self, name: str) -> Project:
        """Read one project."""
        return await self._database.read(lambda connection: _read(connection, name))

    async def list_projects(self, projects: ProjectFilter = None) -> list[Project]:
        """Read the projects, ordered by name."""
        query = filter_by_project(_PROJECTS, _project.name, projects)
        return await self._database.read(lambda c: [Project(**row._mapping) for row in c.execute(query)])

    async def set_description(self, name: str, description: str) -> Project:
        """Update the description."""

        def work(connection: Connection) -> Project:
            connection.execute(update(tables.projects).where(_project.name == name).values(description=description))
            return _read(connection, name)

        return await self._database.write(work)

    async def delete(self, name: str) -> None:
        """Check that the project is empty and delete it, in one serializable transaction."""
        await self._database.write_serializable(lambda connection: _delete(connection, name))

    async def claim_app_name(self, app: str, project: str) -> None:
        """Assign the name in a serializable transaction."""
        await self._database.write_serializable(lambda c: claim_app_name(c, app, project, self._clock()))

    async def find_claim_time(self, app: str) -> datetime | None:
        """Read the name's `claimed_at`."""
        return await self._database.read(lambda connection: select_rows(connection, _CLAIM_TIMES, name=app).scalar())

    async def map_app_names(self, projects: ProjectFilter = None) -> dict[str, str]:
        """Read the names that belong to the projects."""
        query = filter_by_project(_NAMES, _name.project, projects)
        return await self._database.read(lambda c: {row.name: row.project for row in c.execute(query)})

    async def find_project(self, resource: Resource) -> str | None:
        """Look up the resource by its key."""
        return await self._database.read(lambda connection: _find_project(connection, resource.kind, resource.name))

    async def find_projects(self, kind: ResourceKind, names: Collection[str]) -> dict[str, str]:
        """Look up the resources in one transaction."""
        return await self._database.read(
            lambda c: {name: project for name in names if (project := _find_project(c, kind, name))}
        )


def _find_project(connection: Connection, kind: ResourceKind, name: str) -> str | None:
    # PostgreSQL rejects NUL in a parameter, and no key contains one.
    return None if "\0" in name else connection.scalar(_PROJECT_QUERIES[kind], {"key": name})


def _read(connection: Connection, name: str) -> Project:
    if row := select_rows(connection, _PROJECTS, name=name).first():
        return Project(**row._mapping)
    raise project_not_found_error(name)


def _delete(connection: Connection, name: str) -> None:
    _read(connection, name)
    if name == DEFAULT_PROJECT:
        raise Conflict("The default project cannot be deleted.", where=name, hint="Delete what it holds instead.")
    for description, column, command in _HOLDINGS:
        if held := connection.scalar(select(column).where(column.table.c.project == name).limit(1)):
            raise _not_empty_error(name, f"{description} {held}", command)
    _require_no_secrets_or_templates(connection, name)
    for app in select_rows(connection, _NAMES, project=name).scalars().all():
        if is_name_in_use(connection, app):
            raise _not_empty_error(name, f"the application {app}, or its volumes or saved files", "iarnet apps")
        release_app_name(connection, app)
    delete_project_alerts(connection, name)
    delete_project_tokens(connection, name)
    retire_project_usage(connection, name)
    delete_rows(connection, tables.role_bindings, project=name)
    delete_rows(connection, tables.projects, name=name)


def _require_no_secrets_or_templates(connection: Connection, project: str) -> None:
    """Raise `Conflict` for what a later project of the same name would inherit. Their keys name the project."""
    prefix = qualify_secret_name(project, "")
    if stored := connection.scalar(select(tables.secrets.c.name).where(has_secret_prefix(prefix)).limit(1)):
        kind, _, rest = (name := stored.removeprefix(prefix).rstrip("/")).partition("/")
        if kind == REGISTRY_SECRET_PREFIX:
            raise _not_empty_error(
                project, f"a credential for {rest.partition('/')[0].partition('+')[0]}", "iarnet admin registries ls"
            )
        raise _not_empty_error(project, f"the secret {name}", "iarnet env secrets ls")
    templates = tables.task_templates.c
    query = select(templates.template).where(templates.name.startswith(build_template_key(project, "")))
    if template := connection.scalar(query.limit(1)):
        raise _not_empty_error(project, f"the task template {template.name}", "iarnet tasks templates ls")


def _not_empty_error(project: str, held: str, command: str) -> Conflict:
    hint = f"Delete that first. List what is left with `{command} --project {project}`."
    return Conflict(f"Project {project} still holds {held}.", where=project, hint=hint)
