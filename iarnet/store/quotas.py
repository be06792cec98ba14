"""SQL storage of quotas."""

from collections.abc import Collection, Iterable, Sequence
from datetime import datetime
from typing import Any

from sqlalchemy import Connection, Row, bindparam, select, update

from iarnet.models.app import AppEvent
from iarnet.models.lease import Lease
from iarnet.models.preemption import Preemption
from iarnet.models.project import ProjectFilter, project_not_found_error
from iarnet.models.quota import Quota, QuotaAccount, QuotaKind, QuotaStatus, sum_use
from iarnet.models.resources import Resources
from iarnet.models.usage import UsageReport
from iarnet.models.workload import is_task_app
from iarnet.store import tables
from iarnet.store.app_names import assign_lease_projects, filter_by_project, require_project
from iarnet.store.base import Clock
from iarnet.store.database import Database
from iarnet.store.events import insert_events
from iarnet.store.interfaces.quotas import ProjectHoldings
from iarnet.store.metering import sum_monthly_spend
from iarnet.store.quota_checks import read_project_leases, read_quota, read_spend, read_unreachable, require_quotas
from iarnet.store.statements import delete_rows, upsert_row
from iarnet.store.tasks import mark_tasks

_quota, _name = tables.quotas.c, tables.projects.c.name
_STORED = select(_quota.project, _quota.quota, _quota.exceeded_since).order_by(_quota.project)
_STORED_OF = _STORED.where(_quota.project.in_(bindparam("projects")))
_ALL = (
    select(_name, _quota.quota, _quota.exceeded_since).outerjoin_from(tables.projects, tables.quotas).order_by(_name)
)


class SqlQuotaRepository:
    """SQL implementation of `QuotaRepository`."""

    def __init__(self, database: Database, clock: Clock) -> None:
        self._database = database
        self._clock = clock

    async def save(self, project: str, quota: Quota) -> None:
        """Upsert or delete the row in a serializable transaction, which orders it with reservations."""

        def work(connection: Connection) -> None:
            require_project(connection, project)
            if quota == Quota():
                delete_rows(connection, tables.quotas, project=project)
            else:
                upsert_row(connection, tables.quotas, {"project": project}, {"quota": quota})

        await self._database.write_serializable(work)

    async def get(self, project: str) -> Quota:
        """Read only the quota's row."""
        return await self._database.read(lambda connection: read_quota(connection, project))

    async def get_status(self, project: str) -> QuotaStatus:
        """Read one project's quota and leases."""
        if statuses := await self.list_statuses(frozenset([project])):
            return statuses[0]
        raise project_not_found_error(project)

    async def list_statuses(self, projects: ProjectFilter = None) -> list[QuotaStatus]:
        """Read the quota and the leases of each project."""
        query, now = filter_by_project(_ALL, _name, projects), self._clock()
        return await self._database.read(
            lambda c: [each.status for each in _read_holdings(c, c.execute(query).all(), now)]
        )

    async def read_accounts(self, projects: Collection[str]) -> dict[str, QuotaAccount]:
        """Read the quotas, and the applications' leases only if a quota or another project makes them matter."""
        now = self._clock()

        def work(connection: Connection) -> dict[str, QuotaAccount]:
            quotas = {row.project: row.quota for row in connection.execute(_STORED_OF, {"projects": projects})}
            if len(projects) < 2 and not quotas:
                return {}
            accounts, unreachable = {}, read_unreachable(connection)
            for project in projects:
                quota = quotas.get(project) or Quota()
                leases = (x for x in read_project_leases(connection, project, now) if not is_task_app(x.app))
                spend = read_spend(connection, project, quota, now)
                accounts[project] = QuotaAccount(quota=quota, app_use=sum_use(leases, unreachable), spend=spend)
            return accounts

        return await self._database.read(work)

    async def check(self, leases: Sequence[Lease]) -> None:
        """Make the ledger's check in a read-only transaction."""
        requested, now = {lease.id: lease for lease in leases}, self._clock()
        await self._database.read(lambda c: require_quotas(c, assign_lease_projects(c, requested).values(), now))

    async def list_overuse(self) -> list[ProjectHoldings]:
        """Read the leases of each project that has a quota."""
        now = self._clock()
        found = await self._database.read(lambda c: _read_holdings(c, c.execute(_STORED).all(), now))
        return [each for each in found if each.status.exceeded or each.status.exceeded_since]

    async def set_exceeded_since(self, project: str, time: datetime | None) -> None:
        """Update the row, if the quota still exists."""
        statement = update(tables.quotas).where(_quota.project == project).values(exceeded_since=time)
        await self._database.write(lambda connection: connection.execute(statement))

    async def reclaim_tasks(self, task_ids: Collection[str], preemption: Preemption, event: AppEvent) -> None:
        """Mark the tasks and insert the event in a serializable transaction."""

        def work(connection: Connection) -> None:
            if mark_tasks(connection, task_ids, preemption):
                insert_events(connection, [event])

        await self._database.write_serializable(work)


def _read_holdings(
    connection: Connection, rows: Sequence[Row[Any, Any, Any]], now: datetime
) -> list[ProjectHoldings]:
    found, unreachable = [], read_unreachable(connection) if rows else set()
    for project, stored, exceeded_since in rows:
        quota, leases = stored or Quota(), read_project_leases(connection, project, now)
        if quota.memory_bytes is not None and any(each.memory_headroom_bytes for each in leases):
            leases = _add_used_headroom(connection, leases, now)
        used, spend = sum_use(leases, unreachable), float(sum_monthly_spend(connection, project, now))
        exceeded: list[QuotaKind] = [*quota.list_exceeded(used)]
        if quota.is_spent(spend):
            exceeded.append("monthly_spend")
        undeclared = {x.component if is_task_app(x.app) else x.app for x in leases if quota.list_undeclared(x)}
        status = QuotaStatus(
            project=project,
            quota=quota,
            used=used,
            spend=spend,
            exceeded=tuple(exceeded),
            exceeded_since=exceeded_since,
            undeclared=tuple(sorted(undeclared)),
        )
        found.append(ProjectHoldings(status, leases))
    return found


def _add_used_headroom(connection: Connection, leases: Sequence[Lease], now: datetime) -> list[Lease]:
    """Return the leases with the memory that their instances were last seen to use, where that is more."""
    reports: Iterable[UsageReport] = connection.execute(select(tables.usage_reports.c.report)).scalars()
    used = {x.name: x.usage.memory_bytes or 0 for each in reports if each.is_current(now) for x in each.instances}

    def add(lease: Lease) -> Lease:
        excess = min(int(used.get(lease.instance, 0)) - lease.resources.memory_bytes, lease.memory_headroom_bytes)
        return lease.model_copy(update={"resources": lease.resources + Resources(memory_bytes=max(0, excess))})

    return [*map(add, leases)]
