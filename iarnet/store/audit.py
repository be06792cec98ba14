"""SQL storage of the audit log. Writers only insert into a queue, so they never conflict over the chain."""

import json
from collections.abc import Collection
from datetime import UTC, datetime, timedelta
from typing import Any

from sqlalchemy import (
    BigInteger,
    ColumnElement,
    Connection,
    Row,
    Select,
    bindparam,
    case,
    delete,
    func,
    literal,
    or_,
    select,
)

from iarnet.models.access import UNKNOWN_ACTOR
from iarnet.models.audit import EMPTY_LOG, AuditCheckpoint, AuditEntry, AuditFilter, AuditRecord
from iarnet.store.database import Database
from iarnet.store.interfaces.audit import LinkEntries
from iarnet.store.tables import audit_queue, audit_records

_EPOCH, _MICROSECOND = datetime(1970, 1, 1, tzinfo=UTC), timedelta(microseconds=1)
_SEAL_LOCK_ID = int.from_bytes(b"iaraudit")
_MAX_COLUMN_LENGTH = 300
_UNREADABLE = AuditEntry(time=_EPOCH, actor=UNKNOWN_ACTOR, action="audit.unreadable", outcome="unknown")

_queue, _record = audit_queue.c, audit_records.c
_ENQUEUE = audit_queue.insert()
_ENQUEUE_ONE = _ENQUEUE.returning(_queue.id)
_DEQUEUE_ONE = delete(audit_queue).where(_queue.id == bindparam("entry_id"))
_DUE = (
    select(_queue.id)
    .where(or_(_queue.hold_until.is_(None), _queue.hold_until <= bindparam("now")))
    .order_by(_queue.id)
    .limit(bindparam("limit"))
)
_DEQUEUE_DUE = delete(audit_queue).where(_queue.id.in_(_DUE)).returning(_queue.id, _queue.entry)
_HEAD = select(_record.sequence, _record.hash).order_by(_record.sequence.desc()).limit(1)
_APPEND = audit_records.insert()


class SqlAuditRepository:
    """SQL implementation of `AuditRepository`."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def enqueue(
        self, entry: AuditEntry, *, hold_until: datetime | None = None, replaces: int | None = None
    ) -> int:
        """Insert the entry and delete the one that it replaces in one transaction."""
        row = {"entry": entry.model_dump_json(), "hold_until": hold_until}

        def work(connection: Connection) -> int:
            if replaces is not None:
                connection.execute(_DEQUEUE_ONE, {"entry_id": replaces})
            return int(connection.execute(_ENQUEUE_ONE, row).scalar_one())

        return await self._database.write(work)

    async def seal(self, link: LinkEntries, now: datetime, limit: int) -> int:
        """Take the lock only if an entry is due, because every process calls this once a second."""
        if await self._database.read(lambda connection: connection.scalar(_DUE, {"now": now, "limit": 1})) is None:
            return 0
        return await self._database.write(lambda connection: _seal(connection, link, now, limit))

    async def get_head(self) -> AuditCheckpoint:
        """Read the record with the highest sequence number."""
        return await self._database.read(_read_head)

    async def list_before(self, filter: AuditFilter, before: int | None, limit: int) -> list[AuditRecord]:
        """Read a page in descending order."""
        query = _select_matching(filter).order_by(_record.sequence.desc()).limit(limit)
        return await self._read(query if before is None else query.where(_record.sequence < before))

    async def list_after(self, filter: AuditFilter, after: int | None, limit: int) -> list[AuditRecord]:
        """Read a page in ascending order."""
        query = _select_matching(filter).order_by(_record.sequence).limit(limit)
        return await self._read(query if after is None else query.where(_record.sequence > after))

    async def _read(self, query: Select[Any]) -> list[AuditRecord]:
        return await self._database.read(lambda connection: [*map(_row_to_record, connection.execute(query))])


def enqueue_audit_entries(connection: Connection, entries: Collection[AuditEntry]) -> None:
    """Queue entries in the caller's transaction, with one statement that reads nothing."""
    if entries:
        connection.execute(_ENQUEUE, [{"entry": entry.model_dump_json()} for entry in entries])


def _seal(connection: Connection, link: LinkEntries, now: datetime, limit: int) -> int:
    if connection.dialect.name == "postgresql":
        # The statements after the lock see what its previous holder has committed. SQLite has only one writer.
        connection.execute(select(func.pg_advisory_xact_lock(_SEAL_LOCK_ID)))
    rows = sorted(connection.execute(_DEQUEUE_DUE, {"now": now, "limit": limit}), key=lambda row: row.id)
    if records := link(_read_head(connection), [_parse_entry(row.entry) for row in rows]):
        connection.execute(_APPEND, [*map(_record_to_row, records)])
    return len(records)


def _read_head(connection: Connection) -> AuditCheckpoint:
    row = connection.execute(_HEAD).first()
    # Not validated: a damaged last record must not stop the log.
    return AuditCheckpoint.model_construct(sequence=row.sequence, hash=str(row.hash)) if row else EMPTY_LOG


def _select_matching(filter: AuditFilter) -> Select[Any]:
    equal = {name: getattr(filter, name) for name in ("actor", "source", "target", "outcome")}
    conditions: list[ColumnElement[bool]] = [
        _record[name] == value for name, value in equal.items() if value is not None
    ]
    if filter.projects is not None:
        starts = {name: _to_microseconds(start) for name, start in filter.projects.items()}
        conditions.append(_record.project.in_(sorted(starts)))
        if starts:
            conditions.append(
                _record.time_us >= case({k: literal(v, BigInteger) for k, v in starts.items()}, value=_record.project)
            )
    if filter.action is not None:
        is_below = _record.action.startswith(f"{filter.action}.", autoescape=True)
        conditions.append(or_(_record.action == filter.action, is_below))
    if filter.since:
        conditions.append(_record.time_us >= _to_microseconds(filter.since))
    if filter.until:
        conditions.append(_record.time_us < _to_microseconds(filter.until))
    return select(audit_records).where(*conditions)


def _parse_entry(text: str) -> AuditEntry:
    try:
        entry = AuditEntry.model_validate_json(text, extra="ignore")
    except ValueError:
        return _UNREADABLE
    # PostgreSQL rejects NUL characters and long index keys, so one such entry would stop the log.
    texts = {name: value.replace("\0", "?")[:_MAX_COLUMN_LENGTH] for name, value in entry if isinstance(value, str)}
    return entry.model_copy(update=texts)


def _record_to_row(record: AuditRecord) -> dict[str, Any]:
    encoded = {"time_us": _to_microseconds(record.time), "details": json.dumps(record.details)}
    return record.model_dump(exclude={"time", "details"}) | encoded


def _row_to_record(row: Row[Any]) -> AuditRecord:
    values = dict(row._mapping)
    try:
        decoded = {"time": _EPOCH + values.pop("time_us") * _MICROSECOND, "details": json.loads(row.details)}
        return AuditRecord(**values | decoded)
    except (ValueError, TypeError, OverflowError):
        return AuditRecord(**dict(_UNREADABLE), sequence=row.sequence, previous_hash="", hash="", signature="")


def _to_microseconds(time: datetime) -> int:
    return (time - _EPOCH) // _MICROSECOND
