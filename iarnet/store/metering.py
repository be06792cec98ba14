"""Opens and closes usage records in the transactions that change the ledger (decision 0175).

A lease that holds resources has one row in `open_usage_records`. When the lease ends, or its resources, prices or
borrower change, the time so far moves to `usage_records`, and its cost is added to the project's `monthly_spend`.
"""

from collections.abc import Iterable, Mapping
from datetime import datetime
from decimal import Decimal
from fractions import Fraction
from functools import lru_cache
from typing import Any

from sqlalchemy import Connection, Row, bindparam, case, delete, or_, select, update

from iarnet.models.allocation import is_allocation_name
from iarnet.models.cost import (
    MAX_TIME_MS,
    Period,
    Rate,
    get_month,
    round_amount,
    split_by_month,
    to_milliseconds,
)
from iarnet.models.lease import Lease, LeaseChange
from iarnet.models.pool import Pool
from iarnet.models.provider import ProviderInfo
from iarnet.models.sharing import PeerLease, get_peer_lease_id, is_borrowed
from iarnet.models.workload import is_task_app
from iarnet.store import tables
from iarnet.store.database import DIALECT_INSERT_OPTION
from iarnet.store.statements import delete_rows, on_conflict_excluded_columns, select_rows
from iarnet.store.tables import lent_record_numbers, monthly_spend, open_usage_records, usage_records

_RESOURCES = ("cpu_millis", "memory_bytes", "storage_bytes", "gpu_millis")
_PRICES = ("core_price", "memory_price", "gpu_price")
_COPIED = tuple(column.name for column in usage_records.c if column.name in open_usage_records.c)

_open = open_usage_records.c
_BY_LEASE = _open.lease_id == bindparam("id")
_OPEN = select(open_usage_records).order_by(_open.lease_id)
_LOCK = _OPEN.with_for_update()
_LOCK_UNEXPIRED = _LOCK.where(_open.end_ms > bindparam("now_ms"))
_INSERT_OPEN = open_usage_records.insert()
_UPDATE_OPEN = update(open_usage_records).where(_BY_LEASE)
_DELETE_OPEN = delete(open_usage_records).where(_BY_LEASE).returning(open_usage_records)
_DELAY_MEMBERS = update(open_usage_records).where(_open.parent == bindparam("id"), _open.start_ms > bindparam("at"))
_INSERT_CLOSED = usage_records.insert()
_MISPRICED = select(_open.lease_id).where(or_(*(_open[name] != bindparam(name) for name in _PRICES)))
_MISPRICED = _MISPRICED.where(_open.end_ms > bindparam("now_ms")).limit(1)
_PRICED = select(*(_open[name] for name in (*Rate._fields, "start_ms", "end_ms"))).where(
    or_(*(_open[name] > 0 for name in _PRICES))
)

_SPEND = select(monthly_spend.c.amount)
_SET_SPEND = update(monthly_spend).where(
    monthly_spend.c.project == bindparam("name"), monthly_spend.c.month_ms == bindparam("month")
)

_STATES = select(tables.provider_states.c.state)
_TASKS = select(tables.tasks.c.task)
_PEER_LEASES = select(tables.peer_leases.c.lease)
_PEERS = select(tables.peers.c.peer)
_EXPIRIES = select(tables.leases.c.expires_at)


def meter_lease_changes(connection: Connection, changes: Iterable[LeaseChange]) -> None:
    """Open, close and split usage records for changes of leases that the caller's transaction has just written."""
    for change in changes:
        before, after, at_ms = change.before, change.after, to_milliseconds(change.at)
        if before and after and _describe_holding(before) == _describe_holding(after):
            if before.expires_at == after.expires_at:
                continue
            connection.execute(_UPDATE_OPEN, {"id": after.id, "end_ms": _get_end_ms(after)})
        else:
            if before and (row := connection.execute(_DELETE_OPEN, {"id": before.id}).first()):
                _close_record(connection, row, at_ms)
                # If a clock is behind, the new record must not repeat time from before the old one.
                at_ms = max(at_ms, row.start_ms)
            if after:
                _open_record(connection, after, at_ms)
        if (lease := after or before) and is_allocation_name(lease.instance):
            start_ms = max(at_ms, to_milliseconds(after.expires_at)) if after and after.expires_at else at_ms
            connection.execute(_DELAY_MEMBERS, {"id": lease.id, "at": at_ms, "start_ms": start_ms})


def meter_machines(connection: Connection, before: Pool, after: Pool, now: datetime) -> None:
    """Open a record for each machine of a pool that has got an instance, and close those of removed ones."""
    old, new = ({each.name: each for each in pool.machines if each.instance_id} for pool in (before, after))
    for name in old.keys() - new.keys():
        if row := connection.execute(_DELETE_OPEN, {"id": f"machine/{name}"}).first():
            _close_record(connection, row, to_milliseconds(now))
    for machine in (new[name] for name in new.keys() - old.keys()):
        prices = machine.type.split_price(machine.price)
        values = {
            **dict.fromkeys(("app", "project", "workload", "peer_id", "peer_name"), ""),
            **{name: getattr(machine.type.resources, name) for name in _RESOURCES},
            **{name: getattr(prices, name) for name in _PRICES},
            "lease_id": f"machine/{machine.name}",
            "kind": "machine",
            "title": after.name,
            "instance": machine.instance_id,
            "provider_id": machine.name,
            "direction": "own",
            "start_ms": to_milliseconds(machine.requested_at or now),
            "end_ms": MAX_TIME_MS,
        }
        connection.execute(_INSERT_OPEN, values)


def has_outdated_prices(connection: Connection, provider: ProviderInfo, now: datetime) -> bool:
    """Return whether a lease on a provider is being metered at other prices than the provider's."""
    parameters = _get_prices(provider) | {"now_ms": to_milliseconds(now)}
    return select_rows(connection, _MISPRICED, parameters, provider_id=provider.id).first() is not None


def apply_prices(connection: Connection, provider_id: str, now: datetime) -> None:
    """Meter a provider's leases at its stored prices from now on. Idempotent."""
    if state := select_rows(connection, _STATES, id=provider_id).scalar():
        _split_records(connection, _get_prices(state.info), now, provider_id=provider_id)


def apply_borrower(connection: Connection, lease: PeerLease, now: datetime) -> None:
    """Attribute what a peer lease holds to its current controller from now on. Idempotent."""
    _split_records(connection, _describe_borrower(connection, lease), now, app=lease.ledger_app)


def sum_monthly_spend(connection: Connection, project: str, now: datetime) -> Decimal:
    """Return the cost of a project's leases in the current calendar month (UTC), up to now.

    It reads one row and the project's open records in the caller's transaction, however long the history is.

    Returns:
        The amount in the currency of the providers' prices, rounded to six decimal places.
    """
    now_ms = to_milliseconds(now)
    month_ms = get_month(now_ms).start_ms
    closed = Fraction(select_rows(connection, _SPEND, project=project, month_ms=month_ms).scalar() or 0)
    durations: dict[Rate, int] = {}
    for *fields, start_ms, end_ms in select_rows(connection, _PRICED, project=project):
        rate = Rate(*fields)
        durations[rate] = durations.get(rate, 0) + max(0, min(end_ms, now_ms) - max(start_ms, month_ms))
    return round_amount(sum((rate.measure(duration_ms).cost for rate, duration_ms in durations.items()), closed))


def retire_project_usage(connection: Connection, project: str) -> None:
    """Keep a deleted project's records under the name `PROJECT (deleted)`, so that a new project inherits nothing."""
    for table in (open_usage_records, usage_records, tables.owner_usage_records, tables.token_usage):
        connection.execute(
            update(table).where(table.c.project == project).values(project=name_deleted_project(project))
        )
    delete_rows(connection, monthly_spend, project=project)


def name_deleted_project(project: str) -> str:
    """Return the name under which a deleted project's usage is kept."""
    return f"{project} (deleted)"


def clean_name(name: str) -> str:
    """Return a peer's name without NUL, which PostgreSQL rejects."""
    return name.replace("\0", "")


def _describe_holding(lease: Lease) -> tuple[object, ...]:
    return (lease.provider_id, lease.project, lease.app, *(getattr(lease.resources, name) for name in _RESOURCES))


def _get_end_ms(lease: Lease) -> int:
    return to_milliseconds(lease.expires_at) if lease.state == "reserved" and lease.expires_at else MAX_TIME_MS


def _get_prices(provider: ProviderInfo | None) -> dict[str, Any]:
    return {name: getattr(provider.attributes, name) if provider else 0.0 for name in _PRICES}


def _open_record(connection: Connection, lease: Lease, start_ms: int) -> None:
    resources = {name: getattr(lease.resources, name) for name in _RESOURCES}
    if not any(resources.values()):
        return
    # An allocation pays for its members, so a member's record starts when the allocation ends.
    if lease.parent and (expires_at := select_rows(connection, _EXPIRIES, id=lease.parent).scalar()):
        start_ms = max(start_ms, to_milliseconds(expires_at))
    state = select_rows(connection, _STATES, id=lease.provider_id).scalar()
    provider = state.info if state else None
    source = {"lease_id": lease.id, "app": lease.app, "parent": lease.parent, "instance": lease.instance}
    times = {"provider_id": lease.provider_id, "start_ms": start_ms, "end_ms": _get_end_ms(lease)}
    subject = _describe_subject(connection, lease, provider)
    connection.execute(_INSERT_OPEN, source | times | subject | resources | _get_prices(provider))


def _describe_subject(connection: Connection, lease: Lease, provider: ProviderInfo | None) -> dict[str, str]:
    """Return whose usage a lease is. The names are copied, because records outlive what they name."""
    subject = {"project": "", "kind": "application", "workload": "", "title": "", "peer_id": "", "peer_name": ""}
    if is_borrowed(lease.app):
        peer_lease = select_rows(connection, _PEER_LEASES, id=get_peer_lease_id(lease.app)).scalar()
        return subject | {"direction": "lent"} | (_describe_borrower(connection, peer_lease) if peer_lease else {})
    subject |= {"project": lease.project, "workload": lease.app, "direction": "own"}
    if provider and provider.node_id:
        subject |= {"direction": "borrowed", "peer_id": provider.node_id, "peer_name": clean_name(provider.node_name)}
    if is_task_app(lease.app):
        task = select_rows(connection, _TASKS, id=lease.component).scalar()
        kind, title = (task.kind, task.spec.name or "") if task else ("task", "")
        subject |= {"kind": kind, "workload": lease.component, "title": title}
    return subject


def _describe_borrower(connection: Connection, lease: PeerLease) -> dict[str, str]:
    name = lease.origin_name
    if lease.controller_id != lease.scope.origin_id:
        peer = select_rows(connection, _PEERS, id=lease.controller_id).scalar()
        name = peer.info.name if peer else ""
    kind, workload = ("task", "") if is_task_app(lease.app) else ("application", lease.app)
    return {"kind": kind, "workload": workload, "peer_id": lease.controller_id, "peer_name": clean_name(name)}


def _split_records(connection: Connection, values: Mapping[str, Any], now: datetime, **columns: str) -> None:
    """Close the selected records that differ from `values`, and continue them with those."""
    now_ms = to_milliseconds(now)
    for row in select_rows(connection, _LOCK_UNEXPIRED, {"now_ms": now_ms}, **columns).all():
        if all(getattr(row, name) == value for name, value in values.items()):
            continue
        start_ms = row.start_ms
        # An adopter's entries are written before its peer lease, so their records have had no borrower so far.
        if row.direction != "lent" or row.peer_id:
            _close_record(connection, row, now_ms)
            start_ms = max(start_ms, now_ms)
        # Unlike a new row, an updated one is seen by a transaction that is waiting to delete it.
        connection.execute(_UPDATE_OPEN, {"id": row.lease_id, "start_ms": start_ms, **values})


def _close_record(connection: Connection, row: Row[Any], at_ms: int) -> None:
    period = Period(row.start_ms, min(row.end_ms, at_ms))
    if period.end_ms <= period.start_ms:
        return
    number = _take_number(connection, row.peer_id, at_ms) if row.direction == "lent" else None
    values = {name: getattr(row, name) for name in _COPIED}
    connection.execute(_INSERT_CLOSED, values | {"end_ms": period.end_ms, "number": number})
    if row.project and (rate := Rate.from_attributes(row)).is_priced:
        for month, duration_ms in split_by_month(period):
            _add_spend(connection, row.project, month.start_ms, rate.measure(duration_ms).cost)


def _add_spend(connection: Connection, project: str, month_ms: int, cost: Fraction) -> None:
    lock = _build_spend_lock(connection.get_execution_options()[DIALECT_INSERT_OPTION])
    amount = connection.execute(lock, {"project": project, "month_ms": month_ms, "amount": "0"}).scalar_one()
    connection.execute(_SET_SPEND, {"name": project, "month": month_ms, "amount": str(Fraction(amount) + cost)})


def _take_number(connection: Connection, peer_id: str, at_ms: int) -> int:
    """Return the next number of a borrower's records.

    The counter stays locked until the commit, so a borrower that has seen a number has seen all lower ones. It never
    falls behind the clock, so that numbers are not reused after a restore from a backup.
    """
    statement = _build_increment(connection.get_execution_options()[DIALECT_INSERT_OPTION])
    return int(connection.execute(statement, {"peer_id": peer_id, "number": at_ms}).scalar_one())


@lru_cache
def _build_spend_lock(insert: Any) -> Any:
    """Return a statement that creates or locks a month's row, and returns its amount."""
    amount = monthly_spend.c.amount
    key = monthly_spend.primary_key
    return insert(monthly_spend).on_conflict_do_update(index_elements=key, set_={"amount": amount}).returning(amount)


@lru_cache
def _build_increment(insert: Any) -> Any:
    last, floor = lent_record_numbers.c.number, on_conflict_excluded_columns(lent_record_numbers).number
    change = {"number": case((floor > last, floor), else_=last + 1)}
    return insert(lent_record_numbers).on_conflict_do_update(index_elements=["peer_id"], set_=change).returning(last)
