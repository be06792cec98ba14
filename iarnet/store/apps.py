"""SQL storage of applications."""

from datetime import datetime
from typing import Any

from pydantic import ValidationError
from sqlalchemy import Connection, Row, bindparam, func, select, update

from iarnet.errors import AlreadyExists, InvalidInput, NotFound, StaleEpoch
from iarnet.models.app import App, AppOverrides, AppStatus, JobHistory
from iarnet.models.control import ControlEntry
from iarnet.models.model_binding import MODELS_APP, is_reserved_for_models
from iarnet.models.problem import Problem
from iarnet.models.project import DEFAULT_PROJECT, ProjectFilter
from iarnet.models.source import GitSource
from iarnet.models.workload import is_task_app, is_task_image_app
from iarnet.store.app_names import claim_app_name, ensure_app_project, filter_by_app_project, read_last_deployment
from iarnet.store.base import Clock
from iarnet.store.database import Database
from iarnet.store.environment_links import detach_environments, update_inherited_overrides
from iarnet.store.ledger import release_app_leases
from iarnet.store.statements import delete_rows, select_rows
from iarnet.store.tables import (
    app_controls,
    app_names,
    apps,
    deployments,
    job_runs,
    managed_resources,
    ports,
    sources,
    tasks,
)
from iarnet.store.traffic import increment_traffic_version

_PROJECT = select(app_names.c.project).where(app_names.c.name == apps.c.name).scalar_subquery()
_APPS = (
    select(apps, func.coalesce(_PROJECT, DEFAULT_PROJECT).label("project"))
    .where(apps.c.name != MODELS_APP)
    .order_by(apps.c.name)
)
_CONTROLS = select(app_controls.c.entry)
_RESOURCE_NAMES = select(managed_resources.c.name)
_ANY_SOURCE = select(sources.c.commit).limit(1)
_OTHER_RUNNING_DEPLOYMENT = (
    select(deployments.c.id)
    .where(deployments.c.status == "running", deployments.c.run_id != bindparam("run"))
    .limit(1)
)
_MAX_COMPLETIONS = 100
_UPDATE = update(apps).where(apps.c.name == bindparam("app_name"))
_UPDATE_UNLESS_NEWER = _UPDATE.where(apps.c.epoch <= bindparam("caller_epoch"))


class SqlAppRepository:
    """SQL implementation of `AppRepository`."""

    def __init__(self, database: Database, clock: Clock) -> None:
        self._database = database
        self._clock = clock

    async def create(
        self,
        name: str,
        git: GitSource,
        title: str = "",
        description: str = "",
        *,
        project: str | None = None,
        take_from: ProjectFilter = frozenset(),
    ) -> App:
        """Insert the app, or return the existing one, in a serializable transaction."""
        now = self._clock()

        def work(connection: Connection) -> App:
            if project:
                claim_app_name(connection, name, project, now, take_from)
            return create_app(connection, name=name, git=git, title=title, description=description, now=now)

        return await self._database.write_serializable(work)

    async def get(self, name: str) -> App:
        """Read one app, or raise `NotFound`."""
        return await self._database.read(lambda connection: read_app(connection, name))

    async def list(self, projects: ProjectFilter = None) -> list[App]:
        """Read the apps of the projects, ordered by name."""
        query = filter_by_app_project(_APPS, apps.c.name, projects)
        return await self._database.read(lambda connection: [*map(_row_to_app, connection.execute(query))])

    async def set_status(self, name: str, status: AppStatus, epoch: int | None = None) -> None:
        """Update the status, unless the stored epoch is newer than `epoch`."""
        await self._update(name, epoch, status=status)

    async def set_running(self, name: str, revision: int, commit: str, epoch: int) -> None:
        """Record the running revision and commit, unless the stored epoch is newer than `epoch`."""
        await self._update(name, epoch, status="running", revision=revision, commit=commit)

    async def set_problems(self, name: str, problems: tuple[Problem, ...], epoch: int) -> None:
        """Replace the `problems` column, unless the stored epoch is newer than `epoch`."""
        await self._update(name, epoch, problems=problems)

    async def set_revision(self, name: str, revision: int, epoch: int, commit: str = "") -> None:
        """Update only the revision and its commit, unless the stored epoch is newer than `epoch`."""
        await self._update(name, epoch, revision=revision, **({"commit": commit} if commit else {}))

    async def set_overrides(self, name: str, overrides: AppOverrides) -> None:
        """Replace the `settings` column, without an epoch check, and update what environments inherit."""
        values = {"settings": overrides, "updated_at": self._clock()}

        def work(connection: Connection) -> None:
            read_app(connection, name)
            update_app(connection, name, values)
            update_inherited_overrides(connection, name)

        await self._database.write_serializable(work)

    async def record_job(self, name: str, component: str, version: str, *, is_complete: bool) -> None:
        """Read and write the `completed_jobs` column in one serializable transaction."""

        def work(connection: Connection) -> None:
            jobs = read_app(connection, name).completed_jobs
            completed = jobs.get(component, JobHistory()).completed
            if is_complete:
                completed = (*(each for each in completed if each != version), version)[-_MAX_COMPLETIONS:]
            history = JobHistory(completed=completed, last_started=version)
            update_app(connection, name, {"completed_jobs": jobs | {component: history}})

        await self._database.write_serializable(work)

    async def set_declared(self, name: str, declared: dict[str, str], epoch: int) -> None:
        """Replace the `declared` column, unless the stored epoch is newer than `epoch`."""
        await self._update(name, epoch, declared=declared)

    async def set_git(self, name: str, git: GitSource) -> None:
        """Replace the Git source, without an epoch check."""
        await self._update(name, None, git=git)

    async def set_description(self, name: str, *, title: str | None, description: str | None) -> None:
        """Update the columns that are not None, without an epoch check."""
        values = {"title": title, "description": description}
        await self._update(name, None, **{key: value for key, value in values.items() if value is not None})

    async def delete(self, name: str) -> None:
        """Delete the app with its leases, ports and dependent rows."""
        await self._database.write(lambda connection: delete_app(connection, name, self._clock()))

    async def discard(self, app: App, run_id: str = "") -> bool:
        """Check that the app is unused and delete it, in one serializable transaction."""
        return await self._database.write_serializable(lambda c: _discard(c, app, run_id, self._clock()))

    async def _update(self, name: str, epoch: int | None, **values: Any) -> None:
        values["updated_at"] = self._clock()

        def work(connection: Connection) -> None:
            if not update_app(connection, name, values, epoch):
                raise stale_epoch_error(read_app(connection, name), epoch or 0)

        await self._database.write(work)


def create_app(
    connection: Connection, *, name: str, git: GitSource, title: str, now: datetime, description: str = ""
) -> App:
    """Insert an app, or return the existing one with this name and repository URL.

    Raises:
        AlreadyExists: The name belongs to a resource, to an app from another repository, or to one that another node
            has adopted.
        InvalidInput: The name is invalid.
    """
    if is_task_app(name) or is_task_image_app(name):
        raise InvalidInput(f"The name {name} is reserved for tasks.", where="name", hint="Choose another name.")
    if is_reserved_for_models(name):
        raise InvalidInput(f"The name {name} is reserved for models.", where="name", hint="Choose another name.")
    if not git.declaration and select_rows(connection, _RESOURCE_NAMES, name=name).first():
        hint = f"Choose another name, or manage it with `iarnet resources show {name}`."
        raise AlreadyExists(f"The name {name} is already used by a resource.", where=name, hint=hint)
    if app := find_app(connection, name):
        return _require_same_repository(app, git)
    require_not_adopted(connection, name)
    _, epoch = read_last_deployment(connection, name)
    app = _new_app(
        name=name, title=title, description=description, git=git, epoch=epoch, created_at=now, updated_at=now
    )
    return insert_app(connection, app, now)


def require_not_adopted(connection: Connection, name: str) -> None:
    """Raise `AlreadyExists` if another node has adopted this node's application of that name."""
    if (yielded := _find_yielded(connection, name)) and yielded.is_origin:
        controller = yielded.claim.controller_name
        raise AlreadyExists(
            f"{name} was adopted by node {controller}, which controls it now.",
            where=name,
            hint=f"Manage it on {controller}, or choose another name.",
        )


def insert_app(connection: Connection, app: App, now: datetime) -> App:
    """Insert an app's row, and return the app with the project of its name, which by default is `default`."""
    project = ensure_app_project(connection, app.name, now)
    connection.execute(apps.insert(), {key: value for key, value in app if key != "project"})
    return app.model_copy(update={"project": project})


def ensure_models_app(connection: Connection, now: datetime) -> None:
    """Insert the row to which the services of `MODELS_APP` refer. No query for applications returns it."""
    if not select_rows(connection, select(apps.c.name), name=MODELS_APP).first():
        app = _new_app(name=MODELS_APP, git=GitSource(url=MODELS_APP), created_at=now, updated_at=now)
        connection.execute(apps.insert(), {key: value for key, value in app if key != "project"})


def _require_same_repository(app: App, git: GitSource) -> App:
    """Return the app unchanged if its URL matches. Its ref and directory are updated after a successful fetch."""
    if app.git.url != git.url:
        raise AlreadyExists(
            f"The name {app.name} is already used by an app from {app.git.url}.",
            where=app.name,
            hint=f"Choose another name, or replace its code with `iarnet deploy SOURCE -a {app.name}`."
            if app.git.is_upload
            else f"Choose another name, or deploy its latest commit with `iarnet deploy {app.name}`.",
        )
    return app


def update_app(connection: Connection, name: str, values: dict[str, Any], epoch: int | None = None) -> bool:
    """Update an app's columns. Return False if it does not exist or its epoch is newer than `epoch`."""
    statement = _UPDATE if epoch is None else _UPDATE_UNLESS_NEWER
    return connection.execute(statement, {"app_name": name, "caller_epoch": epoch, **values}).rowcount > 0


def delete_app(connection: Connection, name: str, now: datetime) -> None:
    """Delete an app with its leases, ports and finished job runs. Foreign keys cascade to its other rows."""
    increment_traffic_version(connection)
    release_app_leases(connection, name, now)
    detach_environments(connection, name, now)
    delete_rows(connection, ports, app=name)
    runs = select(job_runs.c.task_id).where(job_runs.c.app == name)
    connection.execute(tasks.delete().where(tasks.c.id.in_(runs), tasks.c.finished_at.is_not(None)))
    delete_rows(connection, apps, name=name)


def _discard(connection: Connection, app: App, run_id: str, now: datetime) -> bool:
    unused = (
        find_app(connection, app.name) == app
        and select_rows(connection, _ANY_SOURCE, app=app.name).first() is None
        and select_rows(connection, _OTHER_RUNNING_DEPLOYMENT, {"run": run_id}, app=app.name).first() is None
    )
    if unused:
        delete_app(connection, app.name, now)
    return unused


def read_app(connection: Connection, name: str) -> App:
    """Return an app, or raise `NotFound`."""
    if (app := find_app(connection, name)) is None:
        raise explain_other_controller(connection, name) or app_not_found_error(name)
    return app


def explain_other_controller(connection: Connection, name: str) -> NotFound | None:
    """Return the error for an application or a resource that another node controls, or None if none is known."""
    if yielded := _find_yielded(connection, name):
        controller = yielded.claim.controller_name
        message = f"{name} was adopted by node {controller}, which controls it now."
        return NotFound(message, where=name, hint=f"Manage it on {controller}.")
    entries: list[ControlEntry] = [*select_rows(connection, _CONTROLS, app=name).scalars()]
    if others := sorted({e.claim.controller_name for e in entries if e.role == "owner" and not e.claim.is_deleted}):
        hint = f"It is controlled by {' or '.join(others)}. Run the command there."
        return NotFound(f"{name} was not found on this node.", where=name, hint=hint)
    return None


def find_app(connection: Connection, name: str) -> App | None:
    """Return an app, or None."""
    row = select_rows(connection, _APPS, name=name).one_or_none()
    return _row_to_app(row) if row else None


def app_not_found_error(name: str) -> NotFound:
    """Return the error for an app that does not exist."""
    return NotFound(
        f"App {name} not found.", where=name, hint="Check the name, or import the app from its Git URL first."
    )


def stale_epoch_error(app: App, epoch: int) -> StaleEpoch:
    """Return the error for a write from a change that a newer one has superseded."""
    return StaleEpoch(
        f"Epoch {epoch} of {app.name} was superseded by a newer change (epoch {app.epoch}).",
        where=app.name,
        hint=f"Follow the newer change with `iarnet status {app.name}`.",
    )


def _find_yielded(connection: Connection, name: str) -> ControlEntry | None:
    """Return the entry of an app that this node controlled or deployed before another node adopted it."""
    entries: list[ControlEntry] = [*select_rows(connection, _CONTROLS, app=name).scalars()]
    found = [each for each in entries if each.claim.is_adopted and (each.is_origin or each.role == "yielded")]
    return max(found, key=lambda each: each.is_origin, default=None)


def _row_to_app(row: Row[Any]) -> App:
    return App(**row._mapping)


def _new_app(**values: Any) -> App:
    try:
        return App(**values)
    except ValidationError as error:
        raise InvalidInput(
            f"{values['name']!r} is not a valid app name.",
            where="name",
            hint="Use 1 to 40 lowercase letters, digits and dashes, starting and ending with a letter or digit.",
        ) from error
