"""SQL storage of the latest usage reports and of the downsampled history (decision 0133).

Each row holds a weighted sum and a weight per metric, so that a measurement is added with one upsert at every
resolution, and no background job has to roll rows up.
"""

import math
from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime, timedelta
from functools import lru_cache, partial
from typing import Any

from sqlalchemy import Connection, Row, Table, bindparam, delete, select

from iarnet.models.host import HostMetrics, HostUsage
from iarnet.models.model_binding import MODELS_APP
from iarnet.models.usage import (
    PER_REQUEST_METRICS,
    RETENTION_S,
    Usage,
    UsagePoint,
    UsageReport,
    sum_usage,
)
from iarnet.models.workload import is_task_app
from iarnet.store.database import DIALECT_INSERT_OPTION, Database
from iarnet.store.statements import on_conflict_excluded_columns, select_rows, upsert_row
from iarnet.store.tables import app_usage, apps, host_usage, provider_usage, usage_reports

# SQLite has one writer, which a large report must not hold up.
_SERIES_PER_TRANSACTION = 50
_NO_REPLICA = -1
_EXPIRY_INTERVAL = timedelta(minutes=1)
_REPORT_RETENTION = timedelta(days=1)

_REPORTS = select(usage_reports.c.report).order_by(usage_reports.c.kind, usage_reports.c.source)
_DELETE_OLD_REPORTS = delete(usage_reports).where(usage_reports.c.time < bindparam("before"))
# The lock makes a concurrent deletion of the app wait, rather than fail the transaction or deadlock with it.
_EXISTING_APPS = (
    select(apps.c.name).where(apps.c.name.in_(bindparam("names"))).with_for_update(read=True, key_share=True)
)
_APP_HISTORY, _PROVIDER_HISTORY, _HOST_HISTORY = (
    select(table).where(table.c.start_s >= bindparam("since_s")).order_by(*table.primary_key)
    for table in (app_usage, provider_usage, host_usage)
)
_APP_HISTORY_UNTIL = _APP_HISTORY.where(app_usage.c.start_s < bindparam("until_s"))
_DELETE_EXPIRED = {
    table: delete(table).where(table.c.step_s == bindparam("step"), table.c.start_s < bindparam("before"))
    for table in (app_usage, provider_usage, host_usage)
}

_Series = tuple[dict[str, Any], Usage | HostMetrics]
"""The key columns of a series, and its usage in a report."""


class SqlUsageRepository:
    """SQL implementation of `UsageRepository`."""

    def __init__(self, database: Database) -> None:
        self._database = database
        self._expired_at: dict[Table, datetime] = {}

    async def record(self, report: UsageReport) -> None:
        """Replace the source's report, delete expired rows, and add the report to the history in batches."""

        def work(connection: Connection) -> None:
            if self._is_expiry_due(usage_reports, report.time):
                connection.execute(_DELETE_OLD_REPORTS, {"before": report.time - _REPORT_RETENTION})
                _delete_expired(connection, (app_usage, provider_usage), report.time)
            key = {"kind": report.kind, "source": report.source}
            upsert_row(connection, usage_reports, key, {"time": report.time, "report": report})
            totals = {"machine": report.machine, "applications": report.applications}
            series: list[_Series] = [
                ({"provider_id": report.source, "series": name}, usage) for name, usage in totals.items()
            ]
            _add_to_history(connection, provider_usage, series, report.time, report.over_s)

        await self._database.write(work)
        series = _list_app_series(report)
        for start in range(0, len(series), _SERIES_PER_TRANSACTION):
            await self._database.write(partial(_add_to_apps, series[start : start + _SERIES_PER_TRANSACTION], report))

    async def list_reports(self) -> list[UsageReport]:
        """Read the latest report of each source."""
        return await self._database.read(lambda connection: [*select_rows(connection, _REPORTS).scalars()])

    async def list_app_history(
        self, app: str, step_s: int, since_s: int, until_s: int | None = None
    ) -> list[UsagePoint]:
        """Read an app's points, oldest first."""

        def work(connection: Connection) -> list[UsagePoint]:
            query = _APP_HISTORY if until_s is None else _APP_HISTORY_UNTIL
            rows = select_rows(connection, query, {"since_s": since_s, "until_s": until_s}, app=app, step_s=step_s)
            return [
                _to_point(app_usage, row, row.component, None if row.replica == _NO_REPLICA else row.replica)
                for row in rows
            ]

        return await self._database.read(work)

    async def list_provider_history(self, provider_id: str, step_s: int, since_s: int) -> list[UsagePoint]:
        """Read a provider's points, oldest first."""

        def work(connection: Connection) -> list[UsagePoint]:
            columns = {"provider_id": provider_id, "step_s": step_s}
            rows = select_rows(connection, _PROVIDER_HISTORY, {"since_s": since_s}, **columns)
            return [_to_point(provider_usage, row, row.series, None) for row in rows]

        return await self._database.read(work)

    async def record_host(self, node: str, usage: HostUsage) -> None:
        """Delete expired rows, and add a measurement to the history of a node's host."""

        def work(connection: Connection) -> None:
            if self._is_expiry_due(host_usage, usage.measured_at):
                _delete_expired(connection, (host_usage,), usage.measured_at)
            series = [({"node": node}, usage.to_metrics())]
            _add_to_history(connection, host_usage, series, usage.measured_at, usage.over_s)

        await self._database.write(work)

    async def list_host_history(self, node: str, step_s: int, since_s: int) -> list[UsagePoint]:
        """Read the points of a node's host, oldest first."""

        def work(connection: Connection) -> list[UsagePoint]:
            rows = select_rows(connection, _HOST_HISTORY, {"since_s": since_s}, node=node, step_s=step_s)
            return [_to_point(host_usage, row, node, None) for row in rows]

        return await self._database.read(work)

    def _is_expiry_due(self, table: Table, now: datetime) -> bool:
        if is_due := table not in self._expired_at or abs(now - self._expired_at[table]) >= _EXPIRY_INTERVAL:
            self._expired_at[table] = now
        return is_due


def _delete_expired(connection: Connection, tables: Iterable[Table], now: datetime) -> None:
    for statement in (_DELETE_EXPIRED[table] for table in tables):
        for step_s, retention_s in RETENTION_S.items():
            connection.execute(statement, {"step": step_s, "before": int(now.timestamp()) - retention_s - step_s})


def _list_app_series(report: UsageReport) -> list[_Series]:
    """Return the series in key order, so that concurrent writers lock rows in the same order.

    An instance and its replacement share a series, which therefore continues across deployments. Tasks have none.
    """
    parts: dict[tuple[str, str, int, str], list[Usage]] = {}
    for instance in (each for each in report.instances if not is_task_app(each.app)):
        parts.setdefault((instance.app, instance.component, instance.replica, ""), []).append(instance.usage)
    for traffic in (each for each in report.traffic if each.app != MODELS_APP):
        parts.setdefault((traffic.app, traffic.component, _NO_REPLICA, report.source), []).append(traffic.usage)
    columns = ("app", "component", "replica", "gateway")
    return [(dict(zip(columns, key, strict=True)), sum_usage(parts[key])) for key in sorted(parts)]


def _add_to_apps(series: Sequence[_Series], report: UsageReport, connection: Connection) -> None:
    existing = set(connection.scalars(_EXISTING_APPS, {"names": list({key["app"] for key, _ in series})}))
    kept = [each for each in series if each[0]["app"] in existing]
    _add_to_history(connection, app_usage, kept, report.time, report.over_s)


def _add_to_history(
    connection: Connection, table: Table, series: Iterable[_Series], end: datetime, over_s: float
) -> None:
    rows = [
        key | {"step_s": step_s, "start_s": start_s} | _weigh(table, values, seconds)
        for key, usage in series
        if (values := usage.model_dump(exclude_none=True))
        for step_s in RETENTION_S
        for start_s, seconds in split_interval(end.timestamp(), over_s, step_s)
    ]
    if rows:
        connection.execute(_build_addition(connection.get_execution_options()[DIALECT_INSERT_OPTION], table), rows)


def split_interval(end_s: float, over_s: float, step_s: int) -> Iterator[tuple[int, float]]:
    """Yield the start of each step that an interval overlaps, and the seconds of overlap."""
    begin_s = end_s - over_s
    for start_s in range(int(begin_s // step_s) * step_s, math.ceil(end_s), step_s):
        if (seconds := min(end_s, start_s + step_s) - max(begin_s, start_s)) > 0:
            yield start_s, seconds


def _weigh(table: Table, values: dict[str, float], seconds: float) -> dict[str, float]:
    columns = {}
    for metric in _list_metrics(table):
        weight = seconds * values.get("requests_per_s", 0) if metric in PER_REQUEST_METRICS else seconds
        columns[f"{metric}_sum"] = values.get(metric, 0) * weight
        columns[f"{metric}_weight"] = weight if metric in values else 0.0
    return columns


@lru_cache
def _list_metrics(table: Table) -> tuple[str, ...]:
    return tuple(column.name.removesuffix("_sum") for column in table.c if column.name.endswith("_sum"))


@lru_cache
def _build_addition(insert: Any, table: Table) -> Any:
    new = on_conflict_excluded_columns(table)
    sums = {column.name: column + new[column.name] for column in table.c if not column.primary_key}
    return insert(table).on_conflict_do_update(index_elements=table.primary_key, set_=sums)


def _to_point(table: Table, row: Row[Any], series: str, replica: int | None) -> UsagePoint:
    metrics = _list_metrics(table)
    values = {m: getattr(row, f"{m}_sum") / weight for m in metrics if (weight := getattr(row, f"{m}_weight"))}
    return UsagePoint(row.start_s, series, replica, values)
