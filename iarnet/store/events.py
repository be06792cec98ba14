"""SQL storage of application events and build logs."""

from collections.abc import Sequence
from datetime import datetime
from typing import Any

from sqlalchemy import Connection, Row, Text, bindparam, delete, func, select, text, type_coerce

from iarnet.models.app import AppEvent
from iarnet.models.project import ProjectFilter
from iarnet.store.audit_entries import audit_events
from iarnet.store.base import Clock
from iarnet.store.database import Database
from iarnet.store.event_keys import assign_event_key
from iarnet.store.statements import select_rows, upsert_row
from iarnet.store.tables import app_names, apps, build_logs, events

BUILD_LOG_LINES = 2000
MAX_NODE_EVENTS = 10_000
"""The limit on events without an application, most of which other nodes cause. Membership changes do not count."""

_INSERT_EVENT = events.insert().returning(events.c.id)
_EVENT_BY_KEY = select(events).where(events.c.idempotency_key == bindparam("key"))
_EVENTS_AFTER = (
    select(events.c.id, events.c.actor, events.c.event)
    .where(events.c.id > bindparam("after"))
    .order_by(events.c.id)
    .limit(bindparam("limit"))
)
_PROJECT_EVENTS_AFTER = _EVENTS_AFTER.where(
    events.c.app.in_(select(app_names.c.name).where(app_names.c.project.in_(bindparam("projects"))))
)
_RANKED = (
    select(events.c.id, func.row_number().over(partition_by=events.c.app, order_by=events.c.id.desc()).label("rank"))
    .where(events.c.app.in_(select(apps.c.name)))
    .subquery()
)
_LATEST = (
    select(events.c.id, events.c.actor, events.c.event)
    .where(events.c.id.in_(select(_RANKED.c.id).where(_RANKED.c.rank <= bindparam("per_app"))))
    .order_by(events.c.id)
)
# Quotes within a JSON string are escaped, so a peer's text cannot match.
_IS_LIMITED = (events.c.app == "") & ~type_coerce(events.c.event, Text).contains('"kind":"network.')
_NEWEST_LIMITED = select(events.c.id).where(_IS_LIMITED).order_by(events.c.id.desc()).limit(1)
_EVENTS_BEFORE = (
    select(events.c.id, events.c.actor, events.c.event)
    .where(events.c.id < bindparam("before"))
    .order_by(events.c.id.desc())
    .limit(bindparam("limit"))
)
_BUILD_LOG = select(build_logs.c.lines)
_BUILD_LOGS_SINCE = select(build_logs.c.component, build_logs.c.lines).where(
    build_logs.c.written_at >= bindparam("since")
)


class SqlEventRepository:
    """SQL implementation of `EventRepository`."""

    def __init__(self, database: Database, clock: Clock) -> None:
        self._database = database
        self._clock = clock

    async def add(self, event: AppEvent) -> AppEvent:
        """Insert an event, unless its idempotency key exists. IDs become visible in increasing order."""
        key = assign_event_key(event)

        def work(connection: Connection) -> AppEvent:
            _lock_events(connection)
            if key and (row := connection.execute(_EVENT_BY_KEY, {"key": key}).first()):
                return _row_to_event(row)
            audit_events(connection, [event])
            stored = event.model_copy(update={"id": _insert_event(connection, event, key)})
            _prune_node_events(connection, [event])
            return stored

        return await self._database.write(work)

    async def list_latest(self, per_app: int) -> dict[str, list[AppEvent]]:
        """Read the latest events of all apps in one query."""

        def work(connection: Connection) -> dict[str, list[AppEvent]]:
            latest: dict[str, list[AppEvent]] = {}
            for row in select_rows(connection, _LATEST, {"per_app": per_app}):
                event = _row_to_event(row)
                latest.setdefault(event.app, []).append(event)
            return latest

        return await self._database.read(work)

    async def list(
        self, app: str | None = None, after: int = 0, limit: int = 200, projects: ProjectFilter = None
    ) -> list[AppEvent]:
        """Read up to `limit` events after the ID `after`."""
        page = {"after": after, "limit": limit, "projects": sorted(projects or ())}
        query = _EVENTS_AFTER if projects is None else _PROJECT_EVENTS_AFTER
        return await self._database.read(
            lambda c: [_row_to_event(row) for row in select_rows(c, query, page, app=app)]
        )

    async def list_before(self, app: str, before: int, limit: int) -> Sequence[AppEvent]:
        """Read up to `limit` events before the ID `before`, newest first."""
        page = {"before": before, "limit": limit}
        return await self._database.read(
            lambda c: [_row_to_event(row) for row in select_rows(c, _EVENTS_BEFORE, page, app=app)]
        )

    async def save_build_log(self, app: str, component: str, image: str, lines: tuple[str, ...]) -> None:
        """Upsert the end of a component's build log, with the current time."""
        key = {"app": app, "component": component}
        values = {"image": image, "lines": lines[-BUILD_LOG_LINES:], "written_at": self._clock()}
        await self._database.write(lambda connection: upsert_row(connection, build_logs, key, values))

    async def get_last_id(self) -> int:
        """Read the highest event ID, or 0."""
        return await self._database.read(lambda connection: connection.scalar(select(func.max(events.c.id)))) or 0

    async def get_build_log(self, app: str, component: str) -> tuple[str, ...]:
        """Read a component's build log, or an empty tuple."""
        return (
            await self._database.read(lambda c: select_rows(c, _BUILD_LOG, app=app, component=component).scalar())
            or ()
        )

    async def get_last_build_lines(self, app: str, since: datetime) -> dict[str, str]:
        """Read the last line of each build log that was written since `since`."""

        def work(connection: Connection) -> dict[str, str]:
            return {
                row.component: row.lines[-1]
                for row in select_rows(connection, _BUILD_LOGS_SINCE, {"since": since}, app=app)
            }

        return await self._database.read(work)


def insert_events(connection: Connection, added: Sequence[AppEvent]) -> None:
    """Insert events in the transaction of the state change that they report, which happens only once."""
    _lock_events(connection)
    audit_events(connection, added)
    for event in added:
        _insert_event(connection, event)
    _prune_node_events(connection, added)


def _lock_events(connection: Connection) -> None:
    if connection.dialect.name == "postgresql":
        # IDs are assigned before commit. Without the lock, a reader that follows by ID could see 6 before 5 and never
        # read 5.
        connection.execute(text("LOCK TABLE events IN SHARE ROW EXCLUSIVE MODE"))


def _insert_event(connection: Connection, event: AppEvent, key: str | None = None) -> int:
    row = {"app": event.app, "actor": event.actor, "event": event, "idempotency_key": key}
    return int(connection.execute(_INSERT_EVENT, row).scalar_one())


def _prune_node_events(connection: Connection, added: Sequence[AppEvent]) -> None:
    if any(not each.app for each in added) and (last := connection.scalar(_NEWEST_LIMITED.offset(MAX_NODE_EVENTS))):
        connection.execute(delete(events).where(_IS_LIMITED, events.c.id <= last))


def _row_to_event(row: Row[Any]) -> AppEvent:
    event: AppEvent = row.event
    return event.model_copy(update={"id": row.id, "actor": row.actor})
