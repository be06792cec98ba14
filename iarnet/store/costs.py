"""SQL queries of usage records, and storage of those that owners send. `iarnet.store.metering` writes the others.

The database adds only whole milliseconds, for each distinct rate, so sums are exact on every backend.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from decimal import Decimal
from typing import Any

from sqlalchemy import (
    BigInteger,
    ColumnElement,
    Connection,
    Row,
    Select,
    Table,
    bindparam,
    case,
    cast,
    delete,
    false,
    func,
    literal,
    null,
    or_,
    select,
    true,
    union,
    union_all,
)

from iarnet.errors import InvalidInput, PayloadTooLarge
from iarnet.models.cost import (
    MAX_OPEN_RECORDS,
    MAX_PAGE_RECORDS,
    CostGrouping,
    CostKey,
    OwnerRecord,
    PeerRecord,
    Period,
    Rate,
    RecordPage,
    UsageFilter,
    UsageSum,
    to_milliseconds,
)
from iarnet.models.token_usage import ModelUsage, TokenCounts, TokenKey
from iarnet.store.base import Clock
from iarnet.store.database import Database
from iarnet.store.interfaces.costs import MAX_SUMS
from iarnet.store.metering import clean_name, sum_monthly_spend
from iarnet.store.statements import select_rows
from iarnet.store.tables import open_usage_records, owner_usage_records, peers, usage_records
from iarnet.store.token_usage import add_token_batch, sum_token_usage

SPARE_OWNER_RECORDS = 10_000
"""An owner may send this many final records, and `_OWNER_RECORDS_PER_OWN` more for each that this node has."""
_OWNER_RECORDS_PER_OWN = 10

_KEY_COLUMNS: dict[CostGrouping, tuple[str, ...]] = {
    "application": ("project", "kind", "workload"),
    "task": ("project", "kind", "workload", "title"),
    "project": ("project",),
    "provider": ("provider_id",),
    "machine": ("title", "provider_id"),
    "peer": ("direction", "peer_id"),
    "lease": ("direction", "peer_id", "project", "kind", "workload", "provider_id"),
}
_ATTRIBUTION = ("project", "kind", "workload", "title", "provider_id", "peer_name")
_OWN_TABLES = (usage_records, open_usage_records)

_closed, _open, _fetched = usage_records.c, open_usage_records.c, owner_usage_records.c
_LENT_OPEN = select(open_usage_records).order_by(_open.end_ms.desc(), _open.lease_id).limit(MAX_OPEN_RECORDS)
_LENT_FINAL = (
    select(usage_records).where(_closed.number > bindparam("after")).order_by(_closed.number).limit(MAX_PAGE_RECORDS)
)
_OWNERS = union(
    *(select(t.c.peer_id).where(t.c.direction == "borrowed", t.c.end_ms > bindparam("since")) for t in _OWN_TABLES)
)
_OWN_RECORDS = union_all(
    *(
        select(*(t.c[name] for name in (*_ATTRIBUTION, "instance", "start_ms", "end_ms"))).where(
            t.c.peer_id == bindparam("owner"), t.c.direction == "borrowed", t.c.instance.in_(bindparam("instances"))
        )
        for t in _OWN_TABLES
    )
)
_OWN_COUNT = select(func.count()).where(_closed.peer_id == bindparam("owner"), _closed.direction == "borrowed")
_OF_OWNER = (_fetched.peer_id == bindparam("owner"), _fetched.borrower_id == bindparam("borrower"))
_FETCHED_COUNT = select(func.count(_fetched.number)).where(*_OF_OWNER)
_LAST_NUMBER = select(func.coalesce(func.max(_fetched.number), 0)).where(*_OF_OWNER)
_DELETE_FETCHED_OPEN = delete(owner_usage_records).where(*_OF_OWNER, _fetched.number.is_(None))
_PEERS = select(peers.c.peer)


class SqlCostRepository:
    """SQL implementation of `CostRepository`."""

    def __init__(self, database: Database, clock: Clock) -> None:
        self._database = database
        self._clock = clock

    async def sum_usage(self, selection: UsageFilter, grouping: CostGrouping) -> Sequence[UsageSum]:
        """Sum open and closed records in one statement, so that one that closes meanwhile counts once."""
        return await self._database.read(lambda connection: _sum(connection, _OWN_TABLES, selection, grouping))

    async def sum_owner_usage(self, selection: UsageFilter, grouping: CostGrouping) -> Sequence[UsageSum]:
        """Sum the fetched records."""
        return await self._database.read(lambda c: _sum(c, [owner_usage_records], selection, grouping))

    async def add_tokens(self, writer: str, sequence: int, batch: Mapping[TokenKey, TokenCounts]) -> None:
        """Add a batch in a serializable transaction, which orders it with an attempt that is still running."""
        await self._database.write_serializable(lambda c: add_token_batch(c, writer, sequence, batch))

    async def sum_tokens(self, selection: UsageFilter, model: str | None = None) -> Sequence[ModelUsage]:
        """Sum the rows of all writers."""
        return await self._database.read(lambda connection: sum_token_usage(connection, selection, model))

    async def get_monthly_spend(self, project: str) -> Decimal:
        """Read the month's row and the open records in one transaction."""
        now = self._clock()
        # On PostgreSQL, only this kind of transaction reads both from one snapshot.
        return await self._database.write_serializable(lambda c: sum_monthly_spend(c, project, now))

    async def list_peer_records(self, selection: UsageFilter, peer: str | None, limit: int) -> Sequence[PeerRecord]:
        """Read lent and fetched records in one statement."""
        parts = []
        for table in (*_OWN_TABLES, owner_usage_records):
            is_final = table.c.number.is_not(None) if "number" in table.c else false()
            columns = (table.c[name] for name in (*CostKey._fields, *Rate._fields, "peer_name", "instance"))
            part = _select_clipped(table, selection, *columns, is_final.label("is_final"))
            if table in _OWN_TABLES:
                part = part.where(table.c.direction == "lent")
            parts.append(part.where(or_(table.c.peer_id == peer, table.c.peer_name == peer)) if peer else part)
        records = union_all(*parts).subquery()
        query = select(records).order_by(records.c.start_ms.desc(), records.c.instance).limit(limit)
        return await self._database.read(lambda connection: [*map(_to_peer_record, connection.execute(query))])

    async def read_lent_records(self, borrower_id: str, after: int) -> RecordPage:
        """Read a page of one borrower's records."""
        now_ms, columns = to_milliseconds(self._clock()), {"peer_id": borrower_id, "direction": "lent"}

        def work(connection: Connection) -> RecordPage:
            # In this order, a record that closes between the statements is read twice rather than never.
            opened = select_rows(connection, _LENT_OPEN, **columns).all()
            closed = select_rows(connection, _LENT_FINAL, {"after": after}, **columns).all()
            final = tuple(_to_owner_record(row, row.end_ms) for row in closed)
            if len(final) == MAX_PAGE_RECORDS:
                return RecordPage(final=final, has_more=True)
            sent = {(row.provider_id, row.instance, row.start_ms) for row in closed}
            begun = [r for r in opened if r.start_ms < now_ms and (r.provider_id, r.instance, r.start_ms) not in sent]
            return RecordPage(
                final=final,
                open=tuple(_to_owner_record(row, max(row.start_ms, min(row.end_ms, now_ms))) for row in begun),
                is_running=any(row.end_ms > now_ms for row in opened),
            )

        return await self._database.read(work)

    async def list_owners(self, since_ms: int) -> set[str]:
        """Read the peers of the borrowed records that end after a time."""
        return await self._database.read(lambda connection: set(connection.scalars(_OWNERS, {"since": since_ms})))

    async def get_last_number(self, borrower_id: str, owner_id: str) -> int:
        """Read the highest stored number."""
        parties = {"borrower": borrower_id, "owner": owner_id}
        return await self._database.read(lambda connection: connection.execute(_LAST_NUMBER, parties).scalar_one())

    async def save_owner_records(self, borrower_id: str, owner_id: str, page: RecordPage) -> None:
        """Store a page in one transaction."""
        parties = {"borrower": borrower_id, "owner": owner_id}
        origin = {"borrower_id": borrower_id, "peer_id": owner_id, "fetched_ms": to_milliseconds(self._clock())}

        def work(connection: Connection) -> None:
            last = connection.execute(_LAST_NUMBER, parties).scalar_one()
            final = [record for record in page.final if record.number > last]
            if final:
                _require_plausible_count(connection, parties, len(final))
            connection.execute(_DELETE_FETCHED_OPEN, parties)
            if rows := _attribute_records(connection, owner_id, [*final, *page.open]):
                connection.execute(owner_usage_records.insert(), [row | origin for row in rows])

        await self._database.write(work)


def _sum(
    connection: Connection, tables: Iterable[Table], selection: UsageFilter, grouping: CostGrouping
) -> list[UsageSum]:
    records = union_all(*(_select_for_grouping(table, selection, grouping) for table in tables)).subquery()
    keys = _KEY_COLUMNS[grouping]
    groups = [records.c[name] for name in dict.fromkeys((*keys, "provider_id", *Rate._fields))]
    sums = (
        func.sum(records.c.end_ms - records.c.start_ms).label("duration_ms"),
        *(func.max(records.c[name]).label(name) for name in ("peer_name", "fetched_ms")),
    )
    rows = connection.execute(select(*groups, *sums).group_by(*groups).limit(MAX_SUMS + 1)).all()
    if len(rows) > MAX_SUMS:
        hint = "Choose a shorter period, one project, or a coarser grouping."
        raise InvalidInput(f"The report would combine more than {MAX_SUMS} items.", where="by", hint=hint)
    return [
        UsageSum(
            CostKey(**{name: getattr(row, name) for name in keys}),
            row.provider_id,
            row.peer_name,
            Rate.from_attributes(row),
            int(row.duration_ms),
            row.fetched_ms,
        )
        for row in rows
    ]


def _select_for_grouping(table: Table, selection: UsageFilter, grouping: CostGrouping) -> Select[Any]:
    record = table.c
    names = dict.fromkeys((*_KEY_COLUMNS[grouping], "provider_id", "peer_name", *Rate._fields))
    columns: dict[str, ColumnElement[Any]] = {name: record[name] for name in names}
    columns["fetched_ms"] = record.get("fetched_ms", cast(null(), BigInteger))
    # There can be millions of tasks, so only their own grouping tells them apart.
    if "workload" in columns and grouping != "task":
        columns["workload"] = case((record.kind == "application", record.workload), else_="")
    query = _select_clipped(table, selection, *(column.label(name) for name, column in columns.items()))
    if grouping in ("peer", "lease"):
        return query.where(record.direction != "own")
    # The work on a machine is charged for its share, so one report with both would count that twice.
    if grouping == "machine":
        return query.where(record.kind == "machine")
    query = query.where(record.direction != "lent", record.kind != "machine")
    return query.where(record.kind != "application") if grouping == "task" else query


def _select_clipped(table: Table, selection: UsageFilter, *columns: ColumnElement[Any]) -> Select[Any]:
    """Select the visible records that overlap the period, with `start_ms` and `end_ms` clipped to it."""
    record = table.c
    first, last = (literal(time_ms, BigInteger) for time_ms in selection.period)
    start = case((record.start_ms < first, first), else_=record.start_ms)
    end = case((record.end_ms > last, last), else_=record.end_ms)
    is_visible = true() if selection.projects is None else record.project.in_(selection.projects)
    is_lent = record.direction == "lent"
    return select(*columns, start.label("start_ms"), end.label("end_ms")).where(
        record.end_ms > first,
        start < end,
        or_(is_lent, is_visible) if selection.includes_lent else ~is_lent & is_visible,
    )


def _to_peer_record(row: Row[Any]) -> PeerRecord:
    key = CostKey(*(getattr(row, name) for name in CostKey._fields))
    period = Period(row.start_ms, row.end_ms)
    return PeerRecord(key, row.peer_name, row.instance, Rate.from_attributes(row), period, bool(row.is_final))


def _to_owner_record(row: Row[Any], end_ms: int) -> OwnerRecord:
    fields = {name: value for name, value in row._mapping.items() if name in OwnerRecord.model_fields}
    return OwnerRecord(**fields | {"end_ms": end_ms})


def _require_plausible_count(connection: Connection, parties: dict[str, str], added: int) -> None:
    count = connection.execute(_FETCHED_COUNT, parties).scalar_one() + added
    if count <= SPARE_OWNER_RECORDS:
        return
    if count > SPARE_OWNER_RECORDS + _OWNER_RECORDS_PER_OWN * connection.execute(_OWN_COUNT, parties).scalar_one():
        raise PayloadTooLarge(
            "The owner has sent far more usage records than this node's leases there explain.",
            where=parties["owner"],
            hint="Compare `iarnet admin costs records` on both nodes.",
        )


def _attribute_records(connection: Connection, owner_id: str, records: Sequence[OwnerRecord]) -> list[dict[str, Any]]:
    """Return rows for an owner's records. The owner knows no projects, and cannot name one."""
    if not records:
        return []
    own = defaultdict(list)
    for row in connection.execute(_OWN_RECORDS, {"owner": owner_id, "instances": [*{r.instance for r in records}]}):
        own[row.instance].append(row)
    peer = select_rows(connection, _PEERS, id=owner_id).scalar()
    name = clean_name(peer.info.name) if peer else ""
    unmatched = {"direction": "borrowed", "project": "", "title": "", "peer_name": name}
    return [unmatched | dict(record) | _find_attribution(record, own[record.instance]) for record in records]


def _find_attribution(record: OwnerRecord, own: Sequence[Row[Any]]) -> dict[str, str]:
    """Use the nearest record in time, because clocks differ and a later application can reuse an instance's name."""
    middle_ms = (record.start_ms + record.end_ms) // 2
    nearest = min(own, key=lambda row: max(row.start_ms - middle_ms, middle_ms - row.end_ms), default=None)
    return {name: getattr(nearest, name) for name in _ATTRIBUTION} if nearest else {}
