"""Reads of quotas and their use in the caller's transaction, and the check that the ledger makes."""

from collections.abc import Iterable
from datetime import datetime

from sqlalchemy import Connection, bindparam, or_, select

from iarnet.models.lease import Lease
from iarnet.models.provider import ProviderState
from iarnet.models.quota import Quota
from iarnet.scheduling.memory_headroom import share_memory_headroom
from iarnet.scheduling.queue.quota_admission import require_quota_room
from iarnet.store import tables
from iarnet.store.lease_rows import read_leases
from iarnet.store.metering import sum_monthly_spend
from iarnet.store.statements import select_rows

_lease = tables.leases.c
_QUOTAS = select(tables.quotas.c.quota)
_STATES = select(tables.provider_states.c.state)
_PROJECT_LEASES = (
    select(tables.leases)
    .where(_lease.project == bindparam("project"))
    .where(or_(_lease.state == "active", _lease.expires_at.is_(None), _lease.expires_at > bindparam("now")))
    .order_by(_lease.id)
)


def require_quotas(connection: Connection, requested: Iterable[Lease], now: datetime) -> None:
    """Raise `QuotaExceeded` unless the quotas of their projects admit the leases. A borrower's lease has none."""
    by_project: dict[str, list[Lease]] = {}
    for lease in (each for each in requested if each.project):
        by_project.setdefault(lease.project, []).append(lease)
    for project, leases in sorted(by_project.items()):
        if (quota := read_quota(connection, project)).has_limits:
            held, spend = read_project_leases(connection, project, now), read_spend(connection, project, quota, now)
            require_quota_room(quota, leases, held=held, spend=spend, unreachable=read_unreachable(connection))


def grant_memory_headroom(connection: Connection, requested: dict[str, Lease], now: datetime) -> dict[str, Lease]:
    """Return the leases, by ID, with no more headroom than the quotas of their projects leave."""
    granted = dict(requested)
    for project in {each.project for each in requested.values() if each.project and each.memory_headroom_bytes}:
        if (limit := read_quota(connection, project).memory_bytes) is not None:
            own = [each for each in requested.values() if each.project == project]
            shared = share_memory_headroom(own, read_project_leases(connection, project, now), limit)
            granted |= {each.id: each for each in shared}
    return granted


def read_quota(connection: Connection, project: str) -> Quota:
    """Return a project's quota, which has no limits if none is stored."""
    return select_rows(connection, _QUOTAS, project=project).scalar() or Quota()


def read_project_leases(connection: Connection, project: str, now: datetime) -> list[Lease]:
    """Return a project's unexpired leases, ordered by ID."""
    return read_leases(connection, _PROJECT_LEASES, project=project, now=now)


def read_spend(connection: Connection, project: str, quota: Quota, now: datetime) -> float:
    """Return a project's spend in this month, or 0 if its quota does not limit that."""
    return 0.0 if quota.monthly_spend is None else float(sum_monthly_spend(connection, project, now))


def read_unreachable(connection: Connection) -> set[str]:
    """Return the IDs of the unreachable providers."""
    states: Iterable[ProviderState] = connection.execute(_STATES).scalars()
    return {state.info.id for state in states if state.status == "unreachable"}
