"""The project of each application name, and the conditions that filter rows by project."""

from datetime import datetime
from typing import Any

from sqlalchemy import ColumnElement, Connection, Select, delete, func, select

from iarnet.errors import AlreadyExists
from iarnet.models.lease import Lease
from iarnet.models.project import DEFAULT_PROJECT, FOREIGN_APP, ProjectFilter, is_visible, project_not_found_error
from iarnet.models.sharing import is_borrowed
from iarnet.models.workload import is_task_app
from iarnet.secrets.base import RETIRED_SECRET_PREFIX, app_secret_prefix
from iarnet.store import tables
from iarnet.store.secrets import has_secret_prefix
from iarnet.store.statements import delete_rows, select_rows, upsert_row

_name = tables.app_names.c
_deployment = tables.deployments.c
_NAMES = select(tables.app_names)
_PROJECT_OF_NAME = select(_name.project)
_PROJECTS = select(tables.projects.c.name)
_LAST_DEPLOYMENT = select(func.max(_deployment.number), func.max(_deployment.epoch))
_HOLDINGS = (
    ("name", select(tables.apps.c.name).limit(1)),
    ("name", select(tables.managed_resources.c.name).limit(1)),
    ("app", select(tables.backups.c.app).limit(1)),
    ("app", select(tables.volumes.c.app).limit(1)),
    ("app", select(tables.saved_files.c.app).limit(1)),
    ("app", select(_deployment.app).where(_deployment.status == "running").limit(1)),
)


def filter_by_project(query: Select[Any], column: ColumnElement[Any], projects: ProjectFilter) -> Select[Any]:
    """Restrict a query to the rows whose `column` names one of the projects."""
    return query if projects is None else query.where(column.in_(sorted(projects)))


def filter_by_app_project(query: Select[Any], column: ColumnElement[Any], projects: ProjectFilter) -> Select[Any]:
    """Restrict a query to the rows whose `column` names an application of one of the projects."""
    if projects is None:
        return query
    return query.where(column.in_(filter_by_project(select(_name.name), _name.project, projects)))


def require_project(connection: Connection, project: str) -> None:
    """Raise `NotFound` unless a project exists. A serializable transaction keeps it from being deleted."""
    if project != DEFAULT_PROJECT and select_rows(connection, _PROJECTS, name=project).first() is None:
        raise project_not_found_error(project)


def find_app_project(connection: Connection, app: str) -> str | None:
    """Return the project that an application name belongs to, or None if it belongs to none."""
    project: str | None = select_rows(connection, _PROJECT_OF_NAME, name=app).scalar()
    return project


def ensure_app_project(connection: Connection, app: str, now: datetime) -> str:
    """Return the project of an application name. A name without one is assigned to the default project."""
    if project := find_app_project(connection, app):
        return project
    claim_app_name(connection, app, DEFAULT_PROJECT, now)
    return DEFAULT_PROJECT


def assign_lease_projects(connection: Connection, leases: dict[str, Lease]) -> dict[str, Lease]:
    """Return the leases with the projects of their applications. A task's lease keeps its own."""
    apps = {lease.app for lease in leases.values() if not is_task_app(lease.app)}
    found = {app: "" if is_borrowed(app) else find_app_project(connection, app) or DEFAULT_PROJECT for app in apps}
    return {id: x.model_copy(update={"project": found.get(x.app, x.project)}) for id, x in leases.items()}


def claim_app_name(
    connection: Connection, app: str, project: str, now: datetime, take_from: ProjectFilter = frozenset()
) -> None:
    """Assign a name in the caller's serializable transaction. See `AppRepository.create`."""
    row = select_rows(connection, _NAMES, name=app).first()
    if row and row.project == project:
        return
    require_project(connection, project)
    if row and row.project:
        if not is_visible(row.project, take_from) or is_name_in_use(connection, app):
            raise name_taken_error(app)
        release_app_name(connection, app)
    elif project != DEFAULT_PROJECT and is_name_in_use(connection, app):
        raise name_taken_error(app)  # data under a name without a project belongs to the default one
    upsert_row(connection, tables.app_names, {"name": app}, {"project": project, "claimed_at": now if row else None})


def is_name_in_use(connection: Connection, app: str) -> bool:
    """Return whether more than history remains under an application name."""
    return any(select_rows(connection, query, **{column: app}).first() for column, query in _HOLDINGS)


def release_app_name(connection: Connection, app: str) -> None:
    """Take a name from its project, and delete its history and the generated secrets that no volume needs."""
    for prefix in ("", f"{RETIRED_SECRET_PREFIX}/"):
        connection.execute(delete(tables.secrets).where(has_secret_prefix(f"{prefix}{app_secret_prefix(app)}/")))
    delete_name_history(connection, app)
    upsert_row(connection, tables.app_names, {"name": app}, {"project": None})


def delete_name_history(connection: Connection, app: str) -> None:
    """Delete a name's deployments and events. Its next deployment continues their numbers and epochs."""
    number, epoch = read_last_deployment(connection, app)
    for table in (tables.deployments, tables.events):
        delete_rows(connection, table, app=app)
    if number:
        upsert_row(connection, tables.app_names, {"name": app}, {"last_number": number, "last_epoch": epoch})


def read_last_deployment(connection: Connection, app: str) -> tuple[int, int]:
    """Return the highest number and epoch that any deployment of this name has had, in any project."""
    number, epoch = select_rows(connection, _LAST_DEPLOYMENT, app=app).one()
    row = select_rows(connection, _NAMES, name=app).first()
    return max(number or 0, row.last_number if row else 0), max(epoch or 0, row.last_epoch if row else 0)


def name_taken_error(app: str) -> AlreadyExists:
    """Return the error for a name that another project uses. It tells nothing else about that project."""
    hint = "Choose another name. If the project is one of yours, select it with `--project`."
    return AlreadyExists(f"The name {app} is used in another project.", where=app, hint=hint)


def describe_holder(connection: Connection, holder: str, app: str) -> str:
    """Return how an error for `app` may name the application `holder`, which has something that `app` asked for."""
    is_foreign = find_app_project(connection, holder) != find_app_project(connection, app)
    return FOREIGN_APP if is_foreign else holder
