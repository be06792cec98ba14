"""Usage records, and the exact arithmetic that turns them into resource-hours and costs. See `docs/costs.md`."""

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from fractions import Fraction
from functools import lru_cache
from typing import Annotated, Any, Literal, NamedTuple, Self

from pydantic import Field, StringConstraints, model_validator

from iarnet.models.base import Value
from iarnet.models.resources import GIB
from iarnet.models.scheduler import MAX_PRICE

MAX_TIME_MS = 32_503_680_000_000
"""The start of the year 3000 in Unix milliseconds, which stands for "never"."""
MAX_PAGE_RECORDS = 1000
MAX_OPEN_RECORDS = 5000

WorkloadKind = Literal["application", "task", "claim", "allocation"]
Direction = Literal["own", "borrowed", "lent"]
"""This node's work on its `own` providers, its work on a peer's (`borrowed`), or a peer's work here (`lent`)."""
CostGrouping = Literal["application", "task", "project", "provider", "machine", "peer", "lease", "model"]

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_MILLISECOND = timedelta(milliseconds=1)
_HOUR_MS = 3_600_000
_DECIMAL_PLACES = 6

_Name = Annotated[str, StringConstraints(pattern=r"^[a-z0-9][a-z0-9-]{0,254}$")]
_Count = Annotated[int, Field(ge=0, lt=2**63)]
_Price = Annotated[float, Field(ge=0, le=MAX_PRICE)]
_TimeMs = Annotated[int, Field(ge=0, le=MAX_TIME_MS)]


class Period(NamedTuple):
    """The time from `start_ms` up to, but not including, `end_ms`, in Unix milliseconds."""

    start_ms: int
    end_ms: int


class Rate(NamedTuple):
    """Reserved resources, in the units of `Resources`, and the hourly prices of a core, a GiB of memory and a GPU."""

    cpu_millis: int = 0
    memory_bytes: int = 0
    storage_bytes: int = 0
    gpu_millis: int = 0
    core_price: float = 0.0
    memory_price: float = 0.0
    gpu_price: float = 0.0

    @classmethod
    def from_attributes(cls, source: Any) -> Self:
        """Read the fields from a record or a row that has them."""
        return cls(*(getattr(source, name) for name in cls._fields))

    @property
    def is_priced(self) -> bool:
        """Whether any price is set."""
        return bool(self.core_price or self.memory_price or self.gpu_price)

    def measure(self, duration_ms: int) -> "Consumption":
        """Return the consumption of holding the resources for a duration."""
        hours = Fraction(duration_ms, _HOUR_MS)
        return Consumption(*(amount * hours for amount in _measure_hour(self)))


class Consumption(NamedTuple):
    """Exact resource-hours and their cost."""

    core_hours: Fraction = Fraction()
    memory_gib_hours: Fraction = Fraction()
    storage_gib_hours: Fraction = Fraction()
    gpu_hours: Fraction = Fraction()
    cost: Fraction = Fraction()

    def add(self, other: "Consumption") -> "Consumption":
        """Return the sum of both."""
        return Consumption(*(mine + theirs for mine, theirs in zip(self, other, strict=True)))


class CostKey(NamedTuple):
    """The subject of some usage. A field is empty if the grouping does not tell it apart."""

    project: str = ""
    kind: str = ""
    workload: str = ""
    title: str = ""
    provider_id: str = ""
    direction: str = ""
    peer_id: str = ""


class UsageSum(NamedTuple):
    """The total duration of the records with one key, provider and rate.

    `fetched_ms` is set for an owner's records: it is when the newest of them was fetched.
    """

    key: CostKey
    provider_id: str
    peer_name: str
    rate: Rate
    duration_ms: int
    fetched_ms: int | None = None


@dataclass(frozen=True, kw_only=True)
class UsageFilter:
    """Selects usage records.

    Attributes:
        period: Records are clipped to it. It must not reach into the future.
        projects: Whose records to include; None for all, including those of deleted projects and of no project.
        includes_lent: Whether to include the records of peers' work, which has no project.
    """

    period: Period
    projects: frozenset[str] | None = None
    includes_lent: bool = False


class OwnerRecord(Value):
    """A usage record as an owner sends it: one instance held constant resources at constant prices.

    `number` orders the owner's final records for one borrower. A record without one is still open, and ends at the
    time of the response at the latest.
    """

    number: Annotated[int, Field(gt=0, lt=2**63)] | None = None
    kind: WorkloadKind
    workload: _Name | Literal[""]
    instance: _Name
    provider_id: _Name
    cpu_millis: _Count
    memory_bytes: _Count
    storage_bytes: _Count
    gpu_millis: _Count
    core_price: _Price
    memory_price: _Price
    gpu_price: _Price
    start_ms: _TimeMs
    end_ms: _TimeMs

    @model_validator(mode="after")
    def _require_order(self) -> Self:
        if self.end_ms < self.start_ms:
            raise ValueError("a record cannot end before it starts")
        return self


class RecordQuery(Value):
    """Asks an owner for the caller's final records with a number above `after`, and for its open ones."""

    after: _Count = 0


class RecordPage(Value):
    """An owner's records for one borrower.

    Attributes:
        final: In the order of their numbers.
        open: Empty while `has_more` is set.
        is_running: The borrower still holds something, so the records will change.
    """

    final: tuple[OwnerRecord, ...] = Field(default=(), max_length=MAX_PAGE_RECORDS)
    open: tuple[OwnerRecord, ...] = Field(default=(), max_length=MAX_OPEN_RECORDS)
    has_more: bool = False
    is_running: bool = False

    @model_validator(mode="after")
    def _require_numbers(self) -> Self:
        numbers = [0, *(record.number or 0 for record in self.final)]
        if numbers != sorted(set(numbers)) or any(record.number for record in self.open):
            raise ValueError("final records must have increasing numbers, and open ones none")
        return self


class PeerRecord(NamedTuple):
    """An owner's record of a peer lease, on either side, clipped to a period."""

    key: CostKey
    peer_name: str
    instance: str
    rate: Rate
    period: Period
    is_final: bool


def to_milliseconds(time: datetime) -> int:
    """Convert a timezone-aware time to Unix milliseconds, rounding down."""
    return (time - _EPOCH) // _MILLISECOND


def from_milliseconds(time_ms: int) -> datetime:
    """Convert Unix milliseconds to a time in UTC."""
    return _EPOCH + time_ms * _MILLISECOND


def get_month(time_ms: int) -> Period:
    """Return the calendar month, in UTC, that contains a time."""
    first = from_milliseconds(time_ms).replace(day=1, hour=0, minute=0, second=0, microsecond=0)
    return Period(to_milliseconds(first), to_milliseconds((first + timedelta(days=31)).replace(day=1)))


def split_by_month(period: Period) -> Iterator[tuple[Period, int]]:
    """Yield each calendar month that a period overlaps, and the milliseconds of overlap."""
    start_ms = period.start_ms
    while start_ms < period.end_ms:
        month = get_month(start_ms)
        yield month, min(month.end_ms, period.end_ms) - start_ms
        start_ms = month.end_ms


def round_amount(amount: Fraction) -> Decimal:
    """Round hours or money to six decimal places, half to even. Nothing is rounded before it is shown."""
    return Decimal(f"{round(amount * 10**_DECIMAL_PLACES)}e-{_DECIMAL_PLACES}")


@lru_cache(maxsize=1024)
def _measure_hour(rate: Rate) -> Consumption:
    cores, gpus = Fraction(rate.cpu_millis, 1000), Fraction(rate.gpu_millis, 1000)
    memory = Fraction(rate.memory_bytes, GIB)
    priced = ((cores, rate.core_price), (memory, rate.memory_price), (gpus, rate.gpu_price))
    # A price means the decimal number that its owner wrote, not the nearest binary fraction.
    cost = sum((amount * Fraction(repr(price)) for amount, price in priced), Fraction())
    return Consumption(cores, memory, Fraction(rate.storage_bytes, GIB), gpus, cost)
