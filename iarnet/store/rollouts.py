"""SQL storage of rollouts."""

from collections.abc import Callable
from datetime import datetime

from sqlalchemy import Connection, select

from iarnet.models.app import AppEvent
from iarnet.models.project import ProjectFilter
from iarnet.models.rollout import Rollout, build_unknown_rollout_error
from iarnet.store.app_names import filter_by_app_project
from iarnet.store.apps import read_app, update_app
from iarnet.store.base import Clock
from iarnet.store.database import Database
from iarnet.store.events import insert_events
from iarnet.store.statements import select_rows, upsert_row
from iarnet.store.tables import revisions, rollouts
from iarnet.store.traffic import increment_traffic_version

_ROLLOUTS = select(rollouts.c.rollout).order_by(rollouts.c.started_at.desc(), rollouts.c.id.desc())
_EVENT_NAMES = {"progressing": "started"}
_SILENT_STATUSES = ("starting", "promoting", "rolling-back")


class SqlRolloutRepository:
    """SQL implementation of `RolloutRepository`."""

    def __init__(self, database: Database, clock: Clock) -> None:
        self._database = database
        self._clock = clock

    async def start(self, rollout: Rollout) -> None:
        """Close the previous rollout and upsert this one in one transaction, so that routes never lack both."""
        now = self._clock()

        def work(connection: Connection) -> None:
            increment_traffic_version(connection)
            read_app(connection, rollout.app)
            if (previous := find_open_rollout(connection, rollout.app)) and previous.id != rollout.id:
                _write(connection, previous, _supersede(previous, rollout, now), now)
            _write(connection, rollout, rollout, now)

        await self._database.write(work)

    async def get(self, id: str) -> Rollout:
        """Read one rollout."""
        return await self._database.read(lambda connection: _read(connection, id))

    async def get_open(self, app: str) -> Rollout | None:
        """Read the application's open rollout."""
        return await self._database.read(lambda connection: find_open_rollout(connection, app))

    async def list_rollouts(
        self, app: str | None = None, *, projects: ProjectFilter = None, only_open: bool = False, limit: int = 1000
    ) -> list[Rollout]:
        """Read the newest matching rollouts."""
        query = filter_by_app_project(_ROLLOUTS, rollouts.c.app, projects).limit(limit)
        query = query if app is None else query.where(rollouts.c.app == app)
        query = query.where(rollouts.c.is_open) if only_open else query
        return await self._database.read(lambda connection: [*connection.execute(query).scalars()])

    async def update(self, id: str, change: Callable[[Rollout], Rollout]) -> Rollout:
        """Read, change and write the rollout in one serializable transaction."""
        now = self._clock()

        def work(connection: Connection) -> Rollout:
            before = _read(connection, id)
            after = change(before) if before.is_open else before
            # New counts of responses change no route.
            if (after.status, after.step, after.revision) != (before.status, before.step, before.revision):
                increment_traffic_version(connection)
            if after != before:
                _write(connection, before, after, now)
            if after.status == "rolling-back":
                _restore_stable_revision(connection, after)
            return after

        return await self._database.write_serializable(work)


def find_open_rollout(connection: Connection, app: str) -> Rollout | None:
    """Return an application's open rollout in the caller's transaction, or None."""
    rollout: Rollout | None = select_rows(connection, _ROLLOUTS, app=app, is_open=True).scalar()
    return rollout


def _read(connection: Connection, id: str) -> Rollout:
    rollout: Rollout | None = select_rows(connection, _ROLLOUTS, id=id).scalar()
    if rollout is None:
        raise build_unknown_rollout_error(id)
    return rollout


def _restore_stable_revision(connection: Connection, rollout: Rollout) -> None:
    """Make the revision that has the traffic the application's, so that later changes start from it."""
    query = select(revisions.c.revision)
    if stable := select_rows(connection, query, app=rollout.app, number=rollout.stable_revision).scalar():
        update_app(connection, rollout.app, {"revision": stable.number, "commit": stable.commit})


def _supersede(previous: Rollout, successor: Rollout, now: datetime) -> Rollout:
    """Close a rollout. One whose outcome was already decided keeps it."""
    if previous.status == "rolling-back":
        return previous.with_status("rolled-back", previous.reason, now, previous.actor)
    if previous.revision == successor.stable_revision:
        return previous.with_status("promoted", previous.reason, now, previous.actor)
    return previous.with_status("superseded", f"deployment {successor.id} replaces it", now, successor.actor)


def _write(connection: Connection, before: Rollout, after: Rollout, now: datetime) -> None:
    values = {"app": after.app, "started_at": after.started_at, "is_open": after.is_open, "rollout": after}
    upsert_row(connection, rollouts, {"id": after.id}, values)
    if (after.status, after.step) == (before.status, before.step) or after.status in _SILENT_STATUSES:
        return
    name = "advanced" if after.status == before.status else _EVENT_NAMES.get(after.status, after.status)
    event = AppEvent(
        time=now,
        app=after.app,
        kind=f"rollout.{name}",
        actor=after.actor,
        message=f"rollout {after.id} of r{after.revision} {name.replace('-', ' ')}: {after.reason}",
        data={"rollout": after.id, "revision": after.revision, "stable_revision": after.stable_revision},
    )
    insert_events(connection, [event])
