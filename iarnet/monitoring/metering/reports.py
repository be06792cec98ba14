"""Cost reports: usage records summed by application, task, project, provider, machine, peer, peer lease or model."""

import asyncio
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from decimal import Decimal
from fractions import Fraction
from typing import Annotated, Literal, Self

from pydantic import Field

from iarnet.errors import InvalidInput
from iarnet.models.base import Timestamp, Value
from iarnet.models.cost import (
    MAX_TIME_MS,
    Consumption,
    CostGrouping,
    CostKey,
    Direction,
    PeerRecord,
    Period,
    UsageFilter,
    UsageSum,
    WorkloadKind,
    from_milliseconds,
    get_month,
    round_amount,
    to_milliseconds,
)
from iarnet.models.resources import Resources
from iarnet.models.token_usage import HOUR_MS, ModelUsage
from iarnet.store.interfaces.costs import CostRepository

PRICE_HINT = (
    "A provider without prices is free. Set core_price, memory_price and gpu_price under `provider_attributes` in "
    "the settings of the node that owns it, or with `iarnet providers set PROVIDER --attribute core_price=0.02` "
    "for a registered one. Prices apply from then on."
)

_Amount = Annotated[Decimal, Field(examples=["12.500000"])]
_Item = Literal["core_hours", "memory_gib_hours", "gpu_hours"]
_PRICES: dict[_Item, str] = {"core_hours": "core_price", "memory_gib_hours": "memory_price", "gpu_hours": "gpu_price"}


class CostAmounts(Value):
    """Reserved resource-hours and their cost, as decimal strings with six places. Storage has no price."""

    core_hours: _Amount
    memory_gib_hours: _Amount
    storage_gib_hours: _Amount
    gpu_hours: _Amount
    cost: _Amount

    @classmethod
    def from_consumption(cls, consumption: Consumption) -> Self:
        """Round exact amounts."""
        return cls(**{name: round_amount(amount) for name, amount in consumption._asdict().items()})


class CostSubject(Value):
    """The subject of some usage. A field is null if it does not apply, or the grouping does not tell it apart.

    Attributes:
        project: `NAME (deleted)` for a project that no longer exists.
        workload: An application's name, or the ID of a task, claim or allocation.
        title: The name of a task or claim, or the pool of a machine.
        peer_id: The owner of a `borrowed` provider, or the borrower of a `lent` one.
    """

    project: str | None = None
    kind: WorkloadKind | None = None
    workload: str | None = None
    title: str | None = None
    provider_id: str | None = None
    direction: Direction | None = None
    peer_id: str | None = None
    peer_name: str | None = None


class Charge(Value):
    """A line of a project's statement: `amount` is `quantity` hours times `unit_price`."""

    provider_id: str
    item: _Item
    quantity: _Amount
    unit_price: float
    amount: _Amount


class CostRow(CostSubject):
    """The usage of one subject.

    Attributes:
        usage: What this node has metered.
        owner_usage: For a `borrowed` row, what the owner has metered. Null until its records have been fetched.
        owner_fetched_at: When the newest of those records was fetched.
        charges: In a report by project, its statement: the cost by provider, item and price.
    """

    usage: CostAmounts
    owner_usage: CostAmounts | None = None
    owner_fetched_at: Timestamp | None = None
    charges: tuple[Charge, ...] = ()


class CostReport(Value):
    """The usage from `start` up to `end`, most expensive first.

    Attributes:
        models: In a report by model, these replace `rows`. Its period is extended to whole hours.
        row_count: The number of rows before `limit` was applied.
        total: The sum of `usage` over all rows that are not `lent`.
        unpriced_providers: Those on which some of the usage had no price. `hint` then says how to set prices.
    """

    start: Timestamp
    end: Timestamp
    by: CostGrouping
    rows: list[CostRow]
    models: list[ModelUsage] = []
    row_count: int
    total: CostAmounts
    unpriced_providers: list[str]
    hint: str


class OwnerUsageRecord(CostSubject):
    """An owner's record of one instance at constant hourly prices, clipped to the period.

    Until it `is_final`, `end` is the time of the request for a `lent` record, and of the last fetch otherwise.
    """

    instance: str
    start: Timestamp
    end: Timestamp
    is_final: bool
    resources: Resources
    core_price: float
    memory_price: float
    gpu_price: float
    usage: CostAmounts


@dataclass
class _Total:
    own: Consumption = field(default_factory=Consumption)
    owner: Consumption | None = None
    fetched_ms: int = 0
    peer_name: str = ""
    sums: list[UsageSum] = field(default_factory=list)


def resolve_period(start: datetime | None, end: datetime | None, now: datetime) -> Period:
    """Return a period that ends now at the latest. Without `start`, it begins with the month in which it ends.

    Raises:
        InvalidInput: A time is out of range, or `end` is not after `start`.
    """
    hint = "Give times such as 2026-12-01T00:00:00Z. The period includes its start, but not its end."
    for name, time in (("start", start), ("end", end)):
        if time and not 0 <= to_milliseconds(time) < MAX_TIME_MS:
            raise InvalidInput("The time is not between the years 1970 and 3000.", where=name, hint=hint)
    if start and end and end <= start:
        raise InvalidInput("The period ends before it starts.", where="end", hint=hint)
    now_ms = to_milliseconds(now)
    last_ms = max(0, to_milliseconds(end) - 1) if end else now_ms
    start_ms = to_milliseconds(start) if start else get_month(last_ms).start_ms
    return Period(start_ms, max(start_ms, min(to_milliseconds(end or now), now_ms)))


async def build_report(
    costs: CostRepository, selection: UsageFilter, by: CostGrouping, limit: int | None = None
) -> CostReport:
    """Return a report with at most `limit` rows. Raises `InvalidInput` if it would combine too many items."""
    if by == "model":
        return _assemble_model_report(await costs.sum_tokens(selection), selection.period, limit)
    own = await costs.sum_usage(selection, by)
    owners = await costs.sum_owner_usage(selection, by) if by in ("peer", "lease") else ()
    # Exact arithmetic on thousands of rows would hold up the event loop.
    return await asyncio.to_thread(_assemble_report, own, owners, period=selection.period, by=by, limit=limit)


def describe_record(record: PeerRecord) -> OwnerUsageRecord:
    """Return an owner's record with its amounts."""
    (start_ms, end_ms), rate = record.period, record.rate._asdict()
    prices = {name: rate.pop(name) for name in ("core_price", "memory_price", "gpu_price")}
    return OwnerUsageRecord(
        **dict(_describe_subject(record.key, record.peer_name)),
        **prices,
        instance=record.instance,
        start=from_milliseconds(start_ms),
        end=from_milliseconds(end_ms),
        is_final=record.is_final,
        resources=Resources(**rate),
        usage=CostAmounts.from_consumption(record.rate.measure(end_ms - start_ms)),
    )


def _assemble_report(
    own: Sequence[UsageSum], owners: Sequence[UsageSum], *, period: Period, by: CostGrouping, limit: int | None
) -> CostReport:
    totals = _add_by_key([*own, *owners])
    overall = Consumption()
    for key, total in totals.items():
        overall = overall if key.direction == "lent" else overall.add(total.own)
    ranked = sorted(totals, key=lambda key: (-totals[key].own.cost, -totals[key].own.core_hours, key))
    unpriced = sorted({each.provider_id for each in own if not each.rate.is_priced})
    return CostReport(
        start=from_milliseconds(period.start_ms),
        end=from_milliseconds(period.end_ms),
        by=by,
        rows=[_build_row(key, totals[key], by) for key in ranked[:limit]],
        row_count=len(ranked),
        total=CostAmounts.from_consumption(overall),
        unpriced_providers=unpriced,
        hint=PRICE_HINT if unpriced else "",
    )


def _assemble_model_report(models: Sequence[ModelUsage], period: Period, limit: int | None) -> CostReport:
    hours = Period(period.start_ms // HOUR_MS * HOUR_MS, -(-period.end_ms // HOUR_MS) * HOUR_MS)
    empty = _assemble_report((), (), period=hours, by="model", limit=None)
    return empty.model_copy(update={"models": [*models[:limit]], "row_count": len(models)})


def _add_by_key(sums: Iterable[UsageSum]) -> dict[CostKey, _Total]:
    totals: dict[CostKey, _Total] = {}
    for each in sums:
        total, consumption = totals.setdefault(each.key, _Total()), each.rate.measure(each.duration_ms)
        if each.fetched_ms is None:
            total.own = total.own.add(consumption)
            total.sums.append(each)
        else:
            total.owner = total.owner.add(consumption) if total.owner else consumption
            total.fetched_ms = max(total.fetched_ms, each.fetched_ms)
        total.peer_name = total.peer_name or each.peer_name
    return totals


def _build_row(key: CostKey, total: _Total, by: CostGrouping) -> CostRow:
    return CostRow(
        **dict(_describe_subject(key, total.peer_name)),
        usage=CostAmounts.from_consumption(total.own),
        owner_usage=CostAmounts.from_consumption(total.owner) if total.owner else None,
        owner_fetched_at=from_milliseconds(total.fetched_ms) if total.owner else None,
        charges=_list_charges(total.sums) if by == "project" else (),
    )


def _list_charges(sums: Iterable[UsageSum]) -> tuple[Charge, ...]:
    hours: dict[tuple[str, _Item, float], Fraction] = defaultdict(Fraction)
    for each in sums:
        consumption = each.rate.measure(each.duration_ms)
        for item, price_field in _PRICES.items():
            hours[each.provider_id, item, getattr(each.rate, price_field)] += getattr(consumption, item)
    return tuple(
        Charge(
            provider_id=provider_id,
            item=item,
            quantity=round_amount(quantity),
            unit_price=price,
            amount=round_amount(quantity * Fraction(repr(price))),
        )
        for (provider_id, item, price), quantity in sorted(hours.items())
        if quantity
    )


def _describe_subject(key: CostKey, peer_name: str) -> CostSubject:
    fields = key._asdict() | {"peer_name": peer_name if key.peer_id else ""}
    return CostSubject(**{name: value for name, value in fields.items() if value})
