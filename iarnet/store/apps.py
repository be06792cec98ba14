"""Applications: what was asked for."""

from datetime import datetime
from typing import Any

from pydantic import ValidationError
from sqlalchemy import Connection, Row, bindparam, func, select, update

from iarnet.errors import AlreadyExists, InvalidInput, NotFound, StaleEpoch
from iarnet.models.app import App, AppOverrides, AppStatus
from iarnet.models.source import GitSource
from iarnet.store.base import Clock
from iarnet.store.database import Database
from iarnet.store.statements import find, remove
from iarnet.store.tables import apps, deployments, leases, ports, sources
from iarnet.store.traffic import raise_version

_APPS = select(apps).order_by(apps.c.name)
_IMPORTED = select(sources.c.commit).limit(1)
_DEPLOYING = (
    select(deployments.c.id)
    .where(deployments.c.status == "running", deployments.c.run_id != bindparam("run"))
    .limit(1)
)
_CHANGE = update(apps).where(apps.c.name == bindparam("which"))
_CHANGE_UNLESS_NEWER = _CHANGE.where(apps.c.epoch <= bindparam("mine"))


class SqlApps:
    def __init__(self, database: Database, clock: Clock) -> None:
        self._database = database
        self._clock = clock

    async def create(self, name: str, git: GitSource, title: str = "") -> App:
        now = self._clock()
        return await self._database.strictly(lambda c: create_app(c, name=name, git=git, title=title, now=now))

    async def get(self, name: str) -> App:
        return await self._database.read(lambda connection: read_app(connection, name))

    async def list(self) -> list[App]:
        return await self._database.read(lambda connection: [_app_of(row) for row in find(connection, _APPS)])

    async def set_status(self, name: str, status: AppStatus, epoch: int | None = None) -> None:
        await self._update(name, epoch, status=status)

    async def set_running(self, name: str, revision: int, commit: str, epoch: int) -> None:
        await self._update(name, epoch, status="running", revision=revision, commit=commit)

    async def set_settings(self, name: str, settings: AppOverrides) -> None:
        await self._update(name, None, settings=settings)

    async def set_git(self, name: str, git: GitSource) -> None:
        await self._update(name, None, git=git)

    async def delete(self, name: str) -> None:
        await self._database.write(lambda connection: delete_app(connection, name))

    async def discard(self, app: App, run_id: str = "") -> bool:
        return await self._database.strictly(lambda connection: _discard(connection, app, run_id))

    async def _update(self, name: str, epoch: int | None, **values: Any) -> None:
        values["updated_at"] = self._clock()

        def work(connection: Connection) -> None:
            if not change_app(connection, name, values, epoch):
                raise stale(read_app(connection, name), epoch or 0)

        await self._database.write(work)


def create_app(connection: Connection, *, name: str, git: GitSource, title: str, now: datetime) -> App:
    """The new app, or the one of this name and repository. Raises `AlreadyExists`, `InvalidInput`."""
    if app := find_app(connection, name):
        return _of_same(app, git)
    last = connection.scalar(select(func.max(deployments.c.epoch)).where(deployments.c.app == name))
    app = _new_app(name=name, title=title, git=git, epoch=last or 0, created_at=now, updated_at=now)
    connection.execute(apps.insert().values({key: getattr(app, key) for key in App.model_fields}))
    return app


def _of_same(app: App, git: GitSource) -> App:
    """The app, as it is. Its ref and folder change once they could be fetched."""
    if app.git.url != git.url:
        raise AlreadyExists(
            f"the name {app.name} is taken by an app from {app.git.url}",
            where=app.name,
            hint="choose another name, change that app's source, or delete it first",
        )
    return app


def change_app(connection: Connection, name: str, values: dict[str, Any], epoch: int | None = None) -> bool:
    """Whether there is one, and with `epoch` no newer change of it."""
    change = _CHANGE if epoch is None else _CHANGE_UNLESS_NEWER
    return connection.execute(change, {"which": name, "mine": epoch, **values}).rowcount > 0


def delete_app(connection: Connection, name: str) -> None:
    raise_version(connection)
    for table in (leases, ports):
        remove(connection, table, app=name)
    remove(connection, apps, name=name)


def _discard(connection: Connection, app: App, run_id: str) -> bool:
    unused = (
        find_app(connection, app.name) == app
        and find(connection, _IMPORTED, app=app.name).first() is None
        and find(connection, _DEPLOYING, {"run": run_id}, app=app.name).first() is None
    )
    if unused:
        delete_app(connection, app.name)
    return unused


def read_app(connection: Connection, name: str) -> App:
    app = find_app(connection, name)
    if app is None:
        raise no_app(name)
    return app


def find_app(connection: Connection, name: str) -> App | None:
    row = find(connection, _APPS, name=name).one_or_none()
    return _app_of(row) if row else None


def no_app(name: str) -> NotFound:
    return NotFound(f"there is no app {name}", where=name, hint="import it first by giving its Git URL")


def stale(app: App, epoch: int) -> StaleEpoch:
    return StaleEpoch(
        f"a newer change of {app.name} has begun (epoch {app.epoch}, this one has {epoch})",
        where=app.name,
        hint="look at the app's newest deployment; this one has nothing more to do",
    )


def _app_of(row: Row[Any]) -> App:
    return App(**row._mapping)


def _new_app(**values: Any) -> App:
    try:
        return App(**values)
    except ValidationError as error:
        raise InvalidInput(
            f"{values['name']!r} can't be the name of an app",
            where="name",
            hint="use 1 to 40 lower-case letters, digits and dashes, with a letter or digit at both ends",
        ) from error
