"""The rows of the ledger. Every insertion, change and deletion of one passes through `write_leases`."""

from collections.abc import Collection, Iterator, Mapping
from datetime import datetime
from typing import Any

from sqlalchemy import ColumnElement, Connection, Row, Select, bindparam, delete, select, update

from iarnet.models.lease import Lease, LeaseChange
from iarnet.models.resources import Resources
from iarnet.store import tables
from iarnet.store.audit_entries import audit_lease_changes
from iarnet.store.metering import meter_lease_changes

_lease = tables.leases.c
_INSERT = tables.leases.insert()
_UPDATE = update(tables.leases).where(_lease.id == bindparam("lease_id"))
_DELETE = delete(tables.leases).where(_lease.id.in_(bindparam("ids")))


def select_for_update(*conditions: ColumnElement[bool]) -> Select[Any]:
    """Return a query for `read_leases` that locks the rows, so that no change is reported twice."""
    return select(tables.leases).where(*conditions).order_by(_lease.id).with_for_update()


def read_leases(connection: Connection, query: Select[Any], **parameters: Any) -> list[Lease]:
    """Execute a query for whole rows of `leases`."""
    return [row_to_lease(row) for row in connection.execute(query, parameters)]


def write_leases(connection: Connection, *, old: Collection[Lease], new: Collection[Lease], now: datetime) -> None:
    """Replace rows in the caller's transaction, and report the differences to the listeners in that transaction.

    An expired lease is reported when its row is deleted or replaced, which can be long after its expiry.

    Args:
        connection: The caller's transaction.
        old: The stored rows, read with `select_for_update`. Those whose ID is not in `new` are deleted.
        new: The rows to store. Those whose ID is not in `old` are inserted.
        now: The time of the write.
    """
    before, after = ({lease.id: lease for lease in leases} for leases in (old, new))
    if deleted := [id for id in before if id not in after]:
        connection.execute(_DELETE, {"ids": deleted})
    if updated := [lease for id, lease in after.items() if before.get(id, lease) != lease]:
        connection.execute(_UPDATE, [_lease_to_row(lease) | {"lease_id": lease.id} for lease in updated])
    if inserted := [lease for id, lease in after.items() if id not in before]:
        connection.execute(_INSERT, [_lease_to_row(lease) for lease in inserted])
    if changes := [*_list_changes(before, after, now)]:
        _notify_listeners(connection, changes)


def row_to_lease(row: Row[Any]) -> Lease:
    """Convert a whole row of `leases`. Null stands for the default of a field."""
    values = {key: value for key, value in row._mapping.items() if value is not None}
    resources = Resources(**{key: values.pop(key, 0) for key in Resources.model_fields})
    return Lease(**values, resources=resources)


def _notify_listeners(connection: Connection, changes: Collection[LeaseChange]) -> None:
    """Pass the changes to everything that must commit together with the ledger."""
    meter_lease_changes(connection, changes)
    audit_lease_changes(connection, changes)


def _list_changes(before: Mapping[str, Lease], after: Mapping[str, Lease], now: datetime) -> Iterator[LeaseChange]:
    for id in {**before, **after}:
        old, new = before.get(id), after.get(id)
        if old == new:
            continue
        if old and old.expires_at and old.has_expired(now):
            yield LeaseChange(before=old, after=None, at=old.expires_at)
            old = None
        if old or new:
            yield LeaseChange(before=old, after=new, at=now)


def _lease_to_row(lease: Lease) -> dict[str, Any]:
    documents = {
        "device_needs": lease.device_needs or None,
        "devices": lease.devices or None,
        "preemption": lease.preemption,
    }
    return lease.model_dump(exclude={"resources", *documents}) | lease.resources.model_dump() | documents
