"""The ledger: reserve, then use. Every call is one transaction that runs as if it were alone."""

from collections.abc import Collection, Iterable
from datetime import datetime
from typing import Any

from sqlalchemy import Connection, Row, and_, bindparam, delete, func, not_, or_, select, update

from iarnet.errors import InsufficientCapacity, InvalidInput, NotFound, SpecMismatch
from iarnet.models.lease import Lease, Place
from iarnet.models.quantity import format_millis, format_size
from iarnet.models.resources import Resources
from iarnet.store import tables
from iarnet.store.base import Clock
from iarnet.store.database import Database
from iarnet.store.statements import find, remove

COUNTED = ("memory_bytes", "storage_bytes", "gpu_millis")
"""What is counted. CPU is not: placement scores it."""

_lease = tables.leases.c
_port = tables.ports.c

_COUNTS = or_(_lease.state == "active", _lease.expires_at.is_(None), _lease.expires_at > bindparam("now"))
_SUMS = [func.coalesce(func.sum(_lease[key]), 0).label(key) for key in Resources.model_fields]
_AMONG = _lease.id.in_(bindparam("ids"))

_LEASES = select(tables.leases).where(_COUNTS).order_by(_lease.id)
_HELD = select(tables.leases).where(_COUNTS, _AMONG)
_RESERVED = select(_lease.provider_id, *_SUMS).where(_COUNTS).group_by(_lease.provider_id)
_OTHERS = select(*_SUMS).where(not_(_AMONG))
_ACTIVATE = update(tables.leases).where(_lease.id == bindparam("which")).values(state="active", expires_at=None)
_RELEASE = delete(tables.leases).where(_AMONG)
_EXPIRE = delete(tables.leases).where(_lease.provider_id.in_(bindparam("providers")), not_(_COUNTS))

_PORTS = select(tables.ports).order_by(_port.port, _port.transport)


class SqlLedger:
    def __init__(self, database: Database, clock: Clock) -> None:
        self._database = database
        self._clock = clock

    async def reserve(self, leases: list[Lease], limits: dict[str, Resources]) -> None:
        asked = {lease.id: lease for lease in leases}
        _refuse_without_limit(asked.values(), limits)
        if not asked:
            return
        now = self._clock()
        await self._database.strictly(lambda connection: _reserve(connection, asked, limits, now))

    async def activate(self, lease_id: str) -> None:
        await self._database.strictly(lambda connection: activate(connection, lease_id))

    async def release(self, lease_ids: list[str]) -> None:
        await self._database.strictly(lambda connection: release(connection, lease_ids))

    async def leases(self, provider_id: str | None = None, app: str | None = None) -> list[Lease]:
        now = {"now": self._clock()}
        return await self._database.read(
            lambda c: [_lease_of(row) for row in find(c, _LEASES, now, provider_id=provider_id, app=app)]
        )

    async def reserved(self) -> dict[str, Resources]:
        now = {"now": self._clock()}
        return await self._database.read(lambda c: {row.provider_id: _summed(row) for row in find(c, _RESERVED, now)})

    async def claim_port(
        self, provider_id: str, app: str, key: str, place: Place, given_up: Collection[str] = ()
    ) -> bool:
        port, transport = place
        claim = {"provider_id": provider_id, "app": app, "key": key, "port": port, "transport": transport}
        return await self._database.strictly(lambda connection: _claim(connection, claim, given_up))

    async def ports(self, provider_id: str) -> dict[Place, tuple[str, str]]:
        return await self._database.read(
            lambda c: {
                (row.port, row.transport): (row.app, row.key) for row in find(c, _PORTS, provider_id=provider_id)
            }
        )

    async def release_ports(self, app: str, keep: set[tuple[str, str]] | None = None) -> None:
        kept = [and_(_port.provider_id == provider, _port.key == key) for provider, key in sorted(keep or ())]
        gone = delete(tables.ports).where(_port.app == app, *(not_(one) for one in kept))
        await self._database.strictly(lambda connection: connection.execute(gone))


def activate(connection: Connection, lease_id: str) -> None:
    """Also while others reserve: an expired one that is still there may come back, and whoever reserves on its
    provider removes it first, so that one of the two waits for the other and then sees what it did."""
    if not connection.execute(_ACTIVATE, {"which": lease_id}).rowcount:
        raise NotFound(
            f"there is no lease {lease_id}, or it expired and others have reserved since",
            where=lease_id,
            hint="reserve again: the room may belong to somebody else by now",
        )


def release(connection: Connection, lease_ids: Collection[str]) -> None:
    connection.execute(_RELEASE, {"ids": lease_ids})


def _reserve(connection: Connection, asked: dict[str, Lease], limits: dict[str, Resources], now: datetime) -> None:
    provider_ids = sorted({lease.provider_id for lease in asked.values()})
    connection.execute(_EXPIRE, {"providers": provider_ids, "now": now})
    held = {row.id: _lease_of(row) for row in connection.execute(_HELD, {"ids": asked, "now": now})}
    _refuse_foreign(asked, held)
    for provider_id in provider_ids:
        others = _summed(find(connection, _OTHERS, {"ids": asked}, provider_id=provider_id).one())
        new = [lease for lease in asked.values() if lease.provider_id == provider_id]
        old = [lease for lease in held.values() if lease.provider_id == provider_id]
        _refuse_without_room(provider_id, others, old=old, new=new, limit=limits[provider_id])
    release(connection, asked)
    connection.execute(
        tables.leases.insert(), [_row_of(_still_active(lease, held.get(lease.id))) for lease in asked.values()]
    )


def _refuse_foreign(asked: dict[str, Lease], held: dict[str, Lease]) -> None:
    """`a` with the component `b-c` and `a-b` with `c` have instances of the same name."""
    for id, lease in held.items():
        if lease.app != asked[id].app:
            raise SpecMismatch(
                f"{id} is an instance of {lease.app}",
                where=id,
                component=asked[id].component,
                hint=f"give {asked[id].app}, or its component {asked[id].component}, another name",
            )


def _summed(row: Row[Any]) -> Resources:
    return Resources(**{key: int(row._mapping[key]) for key in Resources.model_fields})


def _claim(connection: Connection, claim: dict[str, Any], given_up: Collection[str]) -> bool:
    place = {key: claim[key] for key in ("provider_id", "port", "transport")}
    holder = find(connection, _PORTS, **place).one_or_none()
    if holder and holder.app == claim["app"] and holder.key in given_up:
        remove(connection, tables.ports, **place)
    elif holder:
        return (holder.app, holder.key) == (claim["app"], claim["key"])
    remove(connection, tables.ports, provider_id=claim["provider_id"], app=claim["app"], key=claim["key"])
    connection.execute(tables.ports.insert(), claim)
    return True


def _refuse_without_limit(asked: Iterable[Lease], limits: dict[str, Resources]) -> None:
    for lease in asked:
        if lease.provider_id not in limits:
            raise InvalidInput(
                f"no limit is given for provider {lease.provider_id}",
                where=lease.id,
                hint="pass what each provider of the leases has for us",
            )


def _refuse_without_room(
    provider_id: str, others: Resources, *, old: list[Lease], new: list[Lease], limit: Resources
) -> None:
    """What one holds already is never refused: repeating a call succeeds even when the limit has shrunk."""
    before, after = _sum(old), _sum(new)
    for key in COUNTED:
        wanted, free = getattr(after, key), getattr(limit, key) - getattr(others, key)
        if wanted > max(free, getattr(before, key)):
            shown = format_millis if key.endswith("millis") else format_size
            size = f"{shown(wanted)} asked, {shown(max(0, free))} free of {shown(getattr(limit, key))}"
            raise InsufficientCapacity(
                f"{provider_id} is short of {key.partition('_')[0]}: {size}",
                where=provider_id,
                component=next(lease.component for lease in new if getattr(lease.resources, key)),
                hint="Ask for less, stop something there, or add a provider. What is replaced keeps its room until"
                " its successor is healthy; `iarnet stop` before the deployment frees it.",
            )


def _sum(leases: Iterable[Lease]) -> Resources:
    return sum((lease.resources for lease in leases), Resources())


def _still_active(lease: Lease, held: Lease | None) -> Lease:
    """A repeated reservation doesn't make a lease that is in use expire."""
    if held is None or held.state == "reserved":
        return lease
    return lease.model_copy(update={"state": "active", "expires_at": None})


def _lease_of(row: Row[Any]) -> Lease:
    values = dict(row._mapping)
    resources = Resources(**{key: values.pop(key) for key in Resources.model_fields})
    return Lease(**values, resources=resources)


def _row_of(lease: Lease) -> dict[str, Any]:
    return lease.model_dump(exclude={"resources"}) | lease.resources.model_dump()
