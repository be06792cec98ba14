"""SQL implementation of the resource ledger. Resources are reserved before use, in serializable transactions."""

from collections.abc import Collection, Iterable
from datetime import datetime
from typing import Any

from sqlalchemy import Connection, Row, and_, bindparam, delete, exists, func, not_, or_, select

from iarnet.errors import InsufficientCapacity, InvalidInput, NotFound, SpecMismatch
from iarnet.models.allocation import is_allocation_name
from iarnet.models.devices import DeviceGrant
from iarnet.models.lease import HostPort, Lease
from iarnet.models.preemption import Preemption
from iarnet.models.project import FOREIGN_APP
from iarnet.models.quantity import format_milli_units, format_size
from iarnet.models.resources import Resources
from iarnet.models.sharing import is_borrowed
from iarnet.scheduling.placement.capacity import group_by_ledger
from iarnet.store import tables
from iarnet.store.app_names import assign_lease_projects
from iarnet.store.base import Clock
from iarnet.store.database import Database
from iarnet.store.device_grants import assign_devices
from iarnet.store.lease_rows import read_leases, row_to_lease, select_for_update, write_leases
from iarnet.store.quota_checks import grant_memory_headroom, require_quotas
from iarnet.store.scheduler import record_placements
from iarnet.store.statements import delete_rows, select_rows

_INCOMPRESSIBLE_RESOURCES = ("memory_bytes", "storage_bytes", "gpu_millis")
_ACTIVE = {"state": "active", "expires_at": None}

_lease = tables.leases.c
_port = tables.ports.c

_UNEXPIRED = or_(_lease.state == "active", _lease.expires_at.is_(None), _lease.expires_at > bindparam("now"))
_parent = tables.leases.alias("parent_lease").c
# As `select_counted`.
_COUNTED = not_(exists().where(_parent.id == _lease.parent, _parent.expires_at > bindparam("now")))
_SUMS = [func.coalesce(func.sum(_lease[key]), 0).label(key) for key in Resources.model_fields]
_ID_IN = _lease.id.in_(bindparam("ids"))

_LEASES = select(tables.leases).where(_UNEXPIRED).order_by(_lease.id)
_HELD = select(tables.leases).where(_UNEXPIRED, _ID_IN)
_RESERVED = select(_lease.provider_id, *_SUMS).where(_UNEXPIRED, _COUNTED).group_by(_lease.provider_id)
_SUM_OF_OTHERS = select(*_SUMS).where(_COUNTED, not_(_ID_IN), _lease.provider_id.in_(bindparam("providers")))
_STATES = select(tables.provider_states.c.state)
_BY_IDS = select_for_update(_ID_IN)
_BY_APP = select_for_update(_lease.app == bindparam("app"))
_MEMBERS = select_for_update(_lease.parent.in_(bindparam("ids")))
_WITH_MEMBERS = select_for_update(or_(_ID_IN, _lease.parent.in_(bindparam("ids"))))
_EXPIRED = select_for_update(or_(_ID_IN, _lease.provider_id.in_(bindparam("providers"))), not_(_UNEXPIRED))

_PORTS = select(tables.ports).order_by(_port.port, _port.transport)


class SqlResourceLedger:
    """SQL implementation of `ResourceLedger`."""

    def __init__(self, database: Database, clock: Clock) -> None:
        self._database = database
        self._clock = clock

    async def reserve(
        self, leases: list[Lease], limits: dict[str, Resources], cpu_limited: Collection[str] = ()
    ) -> list[Lease]:
        """Delete expired leases, check the limits, pick devices and write the new leases in one transaction."""
        requested = {lease.id: lease for lease in leases}
        _require_limits(requested.values(), limits)
        if not requested:
            return []
        now = self._clock()
        return await self._database.write_serializable(
            lambda connection: reserve_leases(connection, requested, limits, cpu_limited, now)
        )

    async def activate(self, lease_id: str) -> None:
        """Clear a lease's expiry time, or raise `NotFound`."""
        now = self._clock()
        await self._database.write_serializable(lambda connection: activate_lease(connection, lease_id, now))

    async def set_expiry(self, lease_id: str, expires_at: datetime) -> bool:
        """Update an unexpired reservation."""
        now = self._clock()
        return await self._database.write_serializable(lambda c: set_lease_expiry(c, lease_id, expires_at, now))

    async def release(self, lease_ids: list[str]) -> None:
        """Delete the leases with these IDs."""
        now = self._clock()
        await self._database.write_serializable(lambda connection: release_leases(connection, lease_ids, now))

    async def list_leases(self, provider_id: str | None = None, app: str | None = None) -> list[Lease]:
        """Read the unexpired leases, ordered by ID."""
        now = {"now": self._clock()}
        return await self._database.read(
            lambda c: [row_to_lease(row) for row in select_rows(c, _LEASES, now, provider_id=provider_id, app=app)]
        )

    async def sum_reserved(self) -> dict[str, Resources]:
        """Sum the unexpired leases by provider."""
        now = self._clock()
        return await self._database.read(lambda connection: sum_leases(connection, now))

    async def claim_port(
        self, provider_id: str, app: str, key: str, host_port: HostPort, released_keys: Collection[str] = ()
    ) -> bool:
        """Check the port's holder and replace the key's claim in one transaction."""
        port, transport = host_port
        claim = {"provider_id": provider_id, "app": app, "key": key, "port": port, "transport": transport}
        return await self._database.write_serializable(lambda connection: _claim(connection, claim, released_keys))

    async def list_ports(self, provider_id: str) -> dict[HostPort, tuple[str, str]]:
        """Read a provider's port claims, ordered by port."""
        return await self._database.read(
            lambda c: {
                (row.port, row.transport): (row.app, row.key)
                for row in select_rows(c, _PORTS, provider_id=provider_id)
            }
        )

    async def list_app_ports(self, app: str) -> dict[tuple[str, str], HostPort]:
        """Read an app's port claims on all providers."""
        return await self._database.read(
            lambda c: {
                (row.provider_id, row.key): (row.port, row.transport) for row in select_rows(c, _PORTS, app=app)
            }
        )

    async def release_ports(self, app: str, keep: set[tuple[str, str]] | None = None) -> None:
        """Delete an app's port claims, except those in `keep`."""
        retained = [and_(_port.provider_id == provider, _port.key == key) for provider, key in sorted(keep or ())]
        statement = delete(tables.ports).where(_port.app == app, *(not_(one) for one in retained))
        await self._database.write_serializable(lambda connection: connection.execute(statement))


def sum_leases(connection: Connection, now: datetime) -> dict[str, Resources]:
    """Sum the unexpired leases by provider in the caller's transaction."""
    return {row.provider_id: _row_to_resources(row) for row in select_rows(connection, _RESERVED, {"now": now})}


def activate_lease(connection: Connection, lease_id: str, now: datetime) -> None:
    """Activate a lease in the caller's transaction, or raise `NotFound`.

    An expired lease can be activated as long as its row exists. This is safe because a concurrent reservation on the
    provider first deletes expired rows, so one transaction waits for the other and sees its result.
    """
    if not _update_leases(connection, read_leases(connection, _BY_IDS, ids=[lease_id]), now, **_ACTIVE):
        raise NotFound(
            f"Lease {lease_id} not found. It may have expired and been replaced by another reservation.",
            where=lease_id,
            hint="Reserve the capacity again; it may have been allocated to another app.",
        )


def set_lease_expiry(connection: Connection, lease_id: str, expires_at: datetime, now: datetime) -> bool:
    """Change a reservation's expiry in the caller's transaction. Return False if it has expired or is gone."""
    stored = read_leases(connection, _BY_IDS, ids=[lease_id])
    reserved = [lease for lease in stored if lease.state == "reserved" and not lease.has_expired(now)]
    return _update_leases(connection, reserved, now, expires_at=expires_at)


def release_leases(connection: Connection, lease_ids: Collection[str], now: datetime) -> None:
    """Delete leases in the caller's transaction."""
    write_leases(connection, old=read_leases(connection, _BY_IDS, ids=lease_ids), new=(), now=now)


def release_app_leases(connection: Connection, app: str, now: datetime) -> None:
    """Delete all leases of an application in the caller's transaction."""
    write_leases(connection, old=read_leases(connection, _BY_APP, app=app), new=(), now=now)


def import_lease(connection: Connection, lease: Lease, now: datetime) -> None:
    """Store the lease of an instance that already runs, without checking any limit, in the caller's transaction."""
    lease = assign_lease_projects(connection, {lease.id: lease})[lease.id]
    write_leases(connection, old=read_leases(connection, _BY_IDS, ids=[lease.id]), new=[lease], now=now)


def reserve_leases(
    connection: Connection,
    requested: dict[str, Lease],
    limits: dict[str, Resources],
    cpu_limited: Collection[str],
    now: datetime,
) -> list[Lease]:
    """Write leases, by ID, in the caller's serializable transaction. See `ResourceLedger.reserve`."""
    requested = assign_lease_projects(connection, requested)
    provider_ids = sorted({lease.provider_id for lease in requested.values()})
    states = connection.execute(_STATES).scalars().all()
    groups = group_by_ledger(states)
    pools = {id: set(groups.get(id, [id])) for id in provider_ids}
    expired = read_leases(
        connection, _EXPIRED, ids=requested, providers=sorted(set().union(*pools.values())), now=now
    )
    write_leases(connection, old=expired, new=(), now=now)
    held = {lease.id: lease for lease in read_leases(connection, _BY_IDS, ids=requested)}
    _require_same_app(requested, held)
    placed = {lease.provider_id for id, lease in requested.items() if id not in held and not is_borrowed(lease.app)}
    record_placements(connection, placed, now)
    # Members that have outlived an allocation hold other devices than it gets now.
    if returning := [id for id, x in requested.items() if id not in held and is_allocation_name(x.instance)]:
        _update_leases(connection, read_leases(connection, _MEMBERS, ids=returning), now, parent=None)
    requested = {
        id: x.model_copy(update={"parent": held[id].parent}) if id in held else x for id, x in requested.items()
    }
    for member in (lease for lease in requested.values() if lease.parent):
        _require_room_in_parent(connection, member, held.get(member.id), now)
    require_quotas(connection, requested.values(), now)
    requested = grant_memory_headroom(connection, requested, now)
    for provider_id, pool in pools.items():
        sums = connection.execute(_SUM_OF_OTHERS, {"ids": requested, "providers": sorted(pool), "now": now})
        others = _row_to_resources(sums.one())
        new = [lease for lease in requested.values() if lease.provider_id in pool and not lease.parent]
        old = [lease for lease in held.values() if lease.provider_id in pool]
        enforced = Resources.model_fields if provider_id in cpu_limited else _INCOMPRESSIBLE_RESOURCES
        _require_capacity(provider_id, others, old=old, new=new, limit=limits[provider_id], enforced=enforced)
    assigned = assign_devices(connection, requested, held=held, states=states, now=now)
    written = [_preserve_active_state(lease, held.get(lease.id)) for lease in assigned.values()]
    write_leases(connection, old=held.values(), new=written, now=now)
    return written


def mark_leases(connection: Connection, lease_ids: Collection[str], preemption: Preemption, now: datetime) -> None:
    """Mark leases and their members as preempted in the caller's transaction, unless they have exited."""
    stored = (x for x in read_leases(connection, _WITH_MEMBERS, ids=lease_ids) if not x.has_expired(now))
    running = [lease for lease in stored if not lease.preemption and lease.resources.memory_bytes]
    _update_leases(connection, running, now, preemption=preemption)


def replace_lease_devices(
    connection: Connection, lease_id: str, devices: tuple[DeviceGrant, ...], now: datetime
) -> None:
    """Record, in the caller's transaction, that a peer has granted other devices than it had reserved."""
    stored = [lease for lease in read_leases(connection, _BY_IDS, ids=[lease_id]) if not lease.has_expired(now)]
    _update_leases(connection, stored, now, devices=devices)


def _update_leases(connection: Connection, leases: list[Lease], now: datetime, **fields: Any) -> bool:
    """Set fields of stored leases, and return whether there were any leases."""
    write_leases(connection, old=leases, new=[lease.model_copy(update=fields) for lease in leases], now=now)
    return bool(leases)


def _require_room_in_parent(connection: Connection, member: Lease, held: Lease | None, now: datetime) -> None:
    """Reject a member that does not fit beside the others. One call of `reserve_leases` may have only one member."""
    if held and member.resources.minus(held.resources) == Resources():
        return
    row = connection.execute(_HELD, {"ids": [member.parent], "now": now}).first()
    parent = row_to_lease(row) if row else None
    if not (parent and is_allocation_name(parent.instance) and parent.provider_id == member.provider_id):
        message, hint = f"{member.provider_id} no longer holds the allocation.", "Request a new allocation."
        raise InsufficientCapacity(message, where="allocation", component=member.component, hint=hint)
    rows = select_rows(connection, _LEASES, {"now": now}, parent=parent.id)
    others = _sum(row_to_lease(row) for row in rows if row.id != member.id)
    _require_capacity(
        "Its allocation", others, old=[], new=[member], limit=parent.resources, enforced=Resources.model_fields
    )


def _require_same_app(requested: dict[str, Lease], held: dict[str, Lease]) -> None:
    """Reject a lease whose ID another application holds."""
    for id, lease in held.items():
        if lease.app != requested[id].app:
            holder = lease.app if lease.project == requested[id].project else FOREIGN_APP
            raise SpecMismatch(
                f"The instance name {id} is already used by {holder}.",
                where=id,
                component=requested[id].component,
                hint=f"Rename the app {requested[id].app} or its component {requested[id].component}.",
            )


def _row_to_resources(row: Row[Any]) -> Resources:
    return Resources(**{key: int(row._mapping[key]) for key in Resources.model_fields})


def _claim(connection: Connection, claim: dict[str, Any], released_keys: Collection[str]) -> bool:
    port_key = {key: claim[key] for key in ("provider_id", "port", "transport")}
    holder = select_rows(connection, _PORTS, **port_key).one_or_none()
    if holder and holder.app == claim["app"] and holder.key in released_keys:
        delete_rows(connection, tables.ports, **port_key)
    elif holder:
        return (holder.app, holder.key) == (claim["app"], claim["key"])
    delete_rows(connection, tables.ports, provider_id=claim["provider_id"], app=claim["app"], key=claim["key"])
    connection.execute(tables.ports.insert(), claim)
    return True


def _require_limits(requested: Iterable[Lease], limits: dict[str, Resources]) -> None:
    for lease in requested:
        if lease.provider_id not in limits:
            raise InvalidInput(
                f"No resource limit was given for provider {lease.provider_id}.",
                where=lease.id,
                hint="Pass the allocatable resources of every provider in the leases.",
            )


def _require_capacity(
    provider_id: str,
    others: Resources,
    *,
    old: list[Lease],
    new: list[Lease],
    limit: Resources,
    enforced: Iterable[str],
) -> None:
    """Reject leases that exceed the limit.

    Resources already held pass, so a retry succeeds even if the limit shrank.
    """
    before, after = _sum(old), _sum(new)
    for key in enforced:
        needed, free = getattr(after, key), getattr(limit, key) - getattr(others, key)
        if needed > max(free, getattr(before, key)):
            format_amount = format_milli_units if key.endswith("millis") else format_size
            requested, available, total = map(format_amount, (needed, max(0, free), getattr(limit, key)))
            size = f"{requested} requested, {available} free of {total}"
            raise InsufficientCapacity(
                f"{provider_id} has insufficient {key.partition('_')[0]}: {size}.",
                where=provider_id,
                component=next(lease.component for lease in new if getattr(lease.resources, key)),
                hint="Request less capacity, stop another app, or add a provider. A replaced instance "
                "keeps its reservation until its replacement is healthy; run `iarnet apps stop` before "
                "deploying to free it.",
            )


def _sum(leases: Iterable[Lease]) -> Resources:
    return sum((lease.resources for lease in leases), Resources())


def _preserve_active_state(lease: Lease, held: Lease | None) -> Lease:
    """Keep an active lease active when it is reserved again, and any lease's age and preemption."""
    if held is None:
        return lease
    lease = lease.model_copy(update={"granted_at": held.granted_at, "preemption": held.preemption})
    if held.state == "reserved":
        return lease
    return lease.model_copy(update=_ACTIVE)
