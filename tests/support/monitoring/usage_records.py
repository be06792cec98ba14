"""Helpers that make a store meter something. One core costs 1 per hour unless a test sets other prices."""

from datetime import datetime
from decimal import Decimal
from typing import Any

from iarnet.models.cost import CostGrouping, Period, UsageFilter, to_milliseconds
from iarnet.models.lease import Lease
from iarnet.models.provider import ProviderHealth, ProviderInfo, ProviderState
from iarnet.models.resources import Capacity, Resources
from iarnet.models.scheduler import ProviderAttributes
from iarnet.models.sharing import PeerLease, Scope
from iarnet.models.usage import InstanceReading, Usage, UsageReport
from iarnet.monitoring.metering.reports import CostReport, build_report
from iarnet.store.base import Store

HOUR = 3600
PLENTY = Resources(cpu_millis=2**40, memory_bytes=2**50, storage_bytes=2**50)


async def save_provider(
    store: Store, now: datetime, id: str = "box", *, owner: str = "", core_price: float = 1, **prices: float
) -> ProviderState:
    """Store a provider with its prices. With `owner`, it belongs to the peer with that ID and name."""
    peer = {"node_id": owner, "remote_id": "box", "name": f"box on {owner}"} if owner else {"name": id}
    attributes = ProviderAttributes(core_price=core_price, **prices)
    state = ProviderState(
        info=ProviderInfo(id=id, type="docker", attributes=attributes, **peer),
        status="active",
        capacity=Capacity(total=PLENTY, used=Resources(), available=PLENTY),
        health=ProviderHealth(reachable=True),
        seen_at=now,
    )
    await store.providers.save_state(state)
    return state


async def reserve(store: Store, name: str, cores: float = 1, **fields: Any) -> None:
    """Reserve for an instance of `shop` on `box`, unless `fields` say otherwise."""
    defaults = {"id": name, "provider_id": "box", "app": "shop", "component": "web", "instance": name}
    lease = Lease(**defaults | {"state": "reserved", "resources": Resources(cpu_millis=int(cores * 1000))} | fields)
    await store.ledger.reserve([lease], {lease.provider_id: PLENTY})


def build_peer_lease(borrower: str, now: datetime, name: str = "") -> PeerLease:
    scope = Scope(origin_id=borrower, provider_id="box")
    names = {"app": "shop", "origin_name": name or borrower, "controller_id": borrower}
    return PeerLease(id=scope.derive_lease_id("shop"), scope=scope, created_at=now, renewed_at=now, **names)


async def lend(store: Store, lease: PeerLease, name: str, cores: float = 1, **fields: Any) -> str:
    """Store a peer lease, reserve for one of its instances, and return the ID of that entry."""
    await store.peer_leases.save(lease)
    await reserve(store, name, cores, id=(id := f"{lease.ledger_app}/{name}"), app=lease.ledger_app, **fields)
    return id


def select_all(now: datetime, start: datetime | None = None) -> UsageFilter:
    return UsageFilter(
        period=Period(to_milliseconds(start) if start else 0, to_milliseconds(now)), includes_lent=True
    )


async def report(
    store: Store, now: datetime, by: CostGrouping = "application", start: datetime | None = None
) -> CostReport:
    return await build_report(store.costs, select_all(now, start), by)


async def sum_cost(store: Store, now: datetime, start: datetime | None = None) -> Decimal:
    return (await report(store, now, start=start)).total.cost


async def record_history(
    store: Store, now: datetime, app: str, component: str, hours: int, usage: Usage, replica: int = 0
) -> None:
    """Store constant usage of one replica for the hours before now."""
    reading = InstanceReading(name=component, app=app, component=component, replica=replica, usage=usage)
    await store.usage.record(
        UsageReport(kind="provider", source="history", time=now, over_s=hours * HOUR, instances=(reading,))
    )
