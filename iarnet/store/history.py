"""SQL access to the past of applications, for retention."""

import re
from collections.abc import Sequence
from datetime import datetime
from functools import partial
from typing import Any

from sqlalchemy import Column, Connection, delete, func, select, union

from iarnet.models.retention import DeploymentOutcome, ExpiredHistory, PrunedKind
from iarnet.models.source import SourceSnapshot
from iarnet.store.app_names import delete_name_history, is_name_in_use
from iarnet.store.database import Database
from iarnet.store.statements import select_rows
from iarnet.store.tables import analyses, apps, deployments, events, revisions, rollouts, sources

_OUTCOMES = select(*(deployments.c[name] for name in DeploymentOutcome._fields)).order_by(deployments.c.number.desc())
_SOURCES = select(sources.c.source).order_by(sources.c.fetched_at.desc())
_ANALYSIS_KEYS = select(analyses.c.tree)
_EPOCH = select(apps.c.epoch)
_DELETED_APPS = union(
    *(select(t.c.app).where(t.c.app != "", t.c.app.not_in(select(apps.c.name))) for t in (deployments, events))
)
_LAST_EVENT = select(events.c.event).order_by(events.c.id.desc()).limit(1)
_LAST_START = select(deployments.c.started_at).order_by(deployments.c.number.desc()).limit(1)
# See `format_analysis_key`.
_ANALYZED_TREE = re.compile(r"(?:[0-9a-f]+@)?([0-9a-f]*)")
# Below the limits of both databases on the parameters of a statement.
_BATCH_SIZE = 500


class SqlHistoryRepository:
    """SQL implementation of `HistoryRepository`."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def list_outcomes(self, app: str) -> list[DeploymentOutcome]:
        """Read four columns of each deployment."""
        return await self._database.read(
            lambda c: [DeploymentOutcome(*row) for row in select_rows(c, _OUTCOMES, app=app)]
        )

    async def list_sources(self, app: str) -> list[SourceSnapshot]:
        """Read all snapshots of an app."""
        return await self._database.read(lambda c: [*select_rows(c, _SOURCES, app=app).scalars()])

    async def delete_expired(self, expired: ExpiredHistory, *, dry_run: bool) -> dict[PrunedKind, int]:
        """Count the records and, unless there are none, delete them in a serializable transaction."""
        last_event, event_count = await self._database.read(lambda c: _find_expired_events(c, expired))
        counts: dict[PrunedKind, int] = {
            "deployment": len(expired.deployments),
            "revision": len(expired.revisions),
            "import": len(expired.imports),
            "event": event_count,
        }
        if dry_run or not any(counts.values()):
            return counts
        return counts if await self._database.write_serializable(lambda c: _delete(c, expired, last_event)) else {}

    async def delete_abandoned(self, before: datetime, *, dry_run: bool) -> dict[str, dict[PrunedKind, int]]:
        """Find the names in one transaction, then check each again in the one that deletes its records."""

        def find(connection: Connection) -> list[str]:
            return [app for app in connection.scalars(_DELETED_APPS).all() if _is_abandoned(connection, app, before)]

        transaction = self._database.read if dry_run else self._database.write_serializable
        return {
            app: await transaction(partial(_delete_abandoned, app=app, before=before, dry_run=dry_run))
            for app in sorted(await self._database.read(find))
        }


def _find_expired_events(connection: Connection, expired: ExpiredHistory) -> tuple[int, int]:
    """Return the highest ID among the expired events, and their number."""
    ids = select(events.c.id).where(events.c.app == expired.app).order_by(events.c.id.desc())
    old = ids.offset(expired.kept_events).subquery()
    last, count = connection.execute(select(func.max(old.c.id), func.count()).select_from(old)).one()
    return last or 0, count


def _delete(connection: Connection, expired: ExpiredHistory, last_event: int) -> bool:
    app = expired.app
    if select_rows(connection, _EPOCH, name=app).scalar() != expired.epoch:
        return False
    _delete_keys(connection, deployments.c.number, app, expired.deployments)
    # A rollout has the ID of its deployment.
    kept = select(deployments.c.id).where(deployments.c.app == app)
    connection.execute(delete(rollouts).where(rollouts.c.app == app, ~rollouts.c.is_open, rollouts.c.id.not_in(kept)))
    _delete_keys(connection, revisions.c.number, app, expired.revisions)
    connection.execute(delete(events).where(events.c.app == app, events.c.id <= last_event))
    if expired.imports:
        _delete_keys(connection, sources.c.commit, app, expired.imports)
        trees = {source.tree for source in select_rows(connection, _SOURCES, app=app).scalars()}
        keys = select_rows(connection, _ANALYSIS_KEYS, app=app).scalars()
        unused = [key for key in keys if (found := _ANALYZED_TREE.match(key)) and found[1] not in trees]
        _delete_keys(connection, analyses.c.tree, app, unused)
    return True


def _delete_keys(connection: Connection, column: Column[Any], app: str, keys: Sequence[object]) -> None:
    for start in range(0, len(keys), _BATCH_SIZE):
        batch = keys[start : start + _BATCH_SIZE]
        connection.execute(delete(column.table).where(column.table.c.app == app, column.in_(batch)))


def _is_abandoned(connection: Connection, app: str, before: datetime) -> bool:
    event = select_rows(connection, _LAST_EVENT, app=app).scalar()
    times = (event and event.time, select_rows(connection, _LAST_START, app=app).scalar())
    return all(time < before for time in times if time) and not is_name_in_use(connection, app)


def _delete_abandoned(connection: Connection, app: str, before: datetime, dry_run: bool) -> dict[PrunedKind, int]:
    if not _is_abandoned(connection, app, before):
        return {}
    counts: dict[PrunedKind, int] = {
        "deployment": connection.execute(select(func.count()).where(deployments.c.app == app)).scalar_one(),
        "event": connection.execute(select(func.count()).where(events.c.app == app)).scalar_one(),
    }
    if not dry_run:
        delete_name_history(connection, app)
    return counts
