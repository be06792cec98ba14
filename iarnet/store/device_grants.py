"""The part of the ledger that grants specific devices. It runs in the transaction that writes the leases."""

from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime
from typing import NamedTuple

from sqlalchemy import Connection, bindparam, or_, select

from iarnet.errors import InsufficientCapacity
from iarnet.models.devices import WHOLE_DEVICE_MILLIS, Device, DeviceGrant
from iarnet.models.lease import Lease
from iarnet.models.provider import ProviderState
from iarnet.scheduling.placement.devices import DeviceAllocator, sum_granted_millis
from iarnet.store import tables

_lease = tables.leases.c
_HOLDINGS = (
    select(_lease.id, _lease.provider_id, _lease.parent, _lease.devices)
    .where(_lease.devices.is_not(None), or_(_lease.expires_at.is_(None), _lease.expires_at > bindparam("now")))
    .order_by(_lease.id)
)


class _Holding(NamedTuple):
    provider_id: str
    parent: str | None
    devices: tuple[DeviceGrant, ...]


def read_granted(connection: Connection, now: datetime) -> dict[str, tuple[DeviceGrant, ...]]:
    """Read the grants of the unexpired leases by provider ID. An allocation stands for its members."""
    holdings = _read_holdings(connection, now)
    return {id: _list_grants(holdings, id, None) for id in {each.provider_id for each in holdings.values()}}


def assign_devices(
    connection: Connection,
    requested: Mapping[str, Lease],
    *,
    held: Mapping[str, Lease],
    states: Iterable[ProviderState],
    now: datetime,
) -> dict[str, Lease]:
    """Return the requested leases, by ID, with their devices. A member of an allocation gets some of that one's.

    A lease keeps the devices that it `held` for the same needs, because its instance may exist. Only a later change
    gives up unhealthy ones. A lease that names its devices is a record of a choice made elsewhere, and nothing is
    picked on a peer's provider.

    Raises:
        InsufficientCapacity: A provider has too few suitable devices free.
    """
    inventories = {state.info.id: state.capacity.devices for state in states if not state.info.node_id}
    leases = {id: _keep_devices(x, held.get(id), inventories.get(x.provider_id, ())) for id, x in requested.items()}
    needy = (x for x in leases.values() if (x.resources.gpu_millis or x.device_needs) and not x.devices)
    if not (pending := [lease for lease in needy if lease.provider_id in inventories]):
        return leases
    holdings = _read_holdings(connection, now)
    holdings |= {id: _Holding(lease.provider_id, lease.parent, lease.devices) for id, lease in leases.items()}
    # Largest first, as in `describe_device_shortage`.
    for lease in sorted(pending, key=lambda each: -each.resources.gpu_millis):
        grants = _pick_devices(lease, inventories[lease.provider_id], holdings)
        leases[lease.id] = lease.model_copy(update={"devices": grants})
        holdings[lease.id] = _Holding(lease.provider_id, lease.parent, grants)
    return leases


def _read_holdings(connection: Connection, now: datetime) -> dict[str, _Holding]:
    rows = connection.execute(_HOLDINGS, {"now": now})
    return {row.id: _Holding(row.provider_id, row.parent, row.devices) for row in rows}


def _list_grants(holdings: Mapping[str, _Holding], provider_id: str, parent: str | None) -> tuple[DeviceGrant, ...]:
    """Return the grants inside an allocation or, for None, outside of all. Members can outlive their allocation."""
    here = (each for each in holdings.values() if each.provider_id == provider_id)
    return tuple(g for x in here if (x.parent if x.parent in holdings else None) == parent for g in x.devices)


def _keep_devices(lease: Lease, held: Lease | None, inventory: Iterable[Device]) -> Lease:
    if lease.devices or held is None or not held.devices:
        return lease
    failed = {device.id for device in inventory if not device.is_healthy}
    if lease.epoch > held.epoch and any(grant.device_id in failed for grant in held.devices):
        return lease
    before, after = ((each.provider_id, each.resources.gpu_millis, each.device_needs) for each in (held, lease))
    return lease.model_copy(update={"devices": held.devices}) if before == after else lease


def _pick_devices(
    lease: Lease, devices: Sequence[Device], holdings: Mapping[str, _Holding]
) -> tuple[DeviceGrant, ...]:
    if lease.parent:
        inside = sum_granted_millis(holdings[lease.parent].devices if lease.parent in holdings else ())
        devices = [each.model_copy(update={"used_millis": WHOLE_DEVICE_MILLIS - inside[each.id]}) for each in devices]
    allocator = DeviceAllocator(devices, _list_grants(holdings, lease.provider_id, lease.parent))
    if (grants := allocator.allocate(lease.resources.gpu_millis, lease.device_needs)) is not None:
        return grants
    shortage = allocator.describe_shortage(lease.resources.gpu_millis, lease.device_needs)
    raise InsufficientCapacity(
        f"{'Its allocation' if lease.parent else lease.provider_id} has insufficient devices: {shortage}.",
        where=lease.provider_id,
        component=lease.component,
        hint="Request less, or free a device. `iarnet providers gpus` shows what holds each one.",
    )
