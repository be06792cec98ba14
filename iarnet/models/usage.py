"""Measured usage of instances and providers, and its history. Null always means "not measured", never zero."""

from collections.abc import Iterable
from datetime import datetime, timedelta
from typing import Annotated, Literal, NamedTuple

from pydantic import Field

from iarnet.models.base import Timestamp, Value

MAX_AMOUNT = 2.0**63
"""Bounds what a peer can report, so that sums in the database cannot overflow."""

_Amount = Annotated[float, Field(ge=0, le=MAX_AMOUNT)]
_MIN_REPORT_LIFETIME_S = 60.0


class Usage(Value):
    """Resource usage and traffic, averaged over an interval. A field is null if it was not measured.

    `cpu_millis` is in thousandths of a core. `error_share` (0 to 1) and the latencies are null without requests. When
    intervals or components are combined, `p95_s` is the mean of their percentiles, weighted by requests.

    `gpu_millis` is the thousandths of a GPU that were busy. An instance has the part of a GPU's utilization and
    memory that corresponds to its share. Its `storage_bytes` are those of its volumes, writable layer and logs.
    """

    cpu_millis: _Amount | None = None
    memory_bytes: _Amount | None = None
    gpu_millis: _Amount | None = None
    gpu_memory_bytes: _Amount | None = None
    storage_bytes: _Amount | None = None
    received_bytes_per_s: _Amount | None = None
    sent_bytes_per_s: _Amount | None = None
    requests_per_s: _Amount | None = None
    error_share: _Amount | None = None
    mean_s: _Amount | None = None
    p95_s: _Amount | None = None


METRICS = tuple(Usage.model_fields)
PER_REQUEST_METRICS = ("error_share", "mean_s", "p95_s")
"""The metrics that are averaged over requests. All others are averaged over time, and add up across instances."""

UsageRange = Literal["15m", "1h", "6h", "24h", "7d", "30d"]


class Resolution(NamedTuple):
    """A length of time that is divided into steps, both in seconds."""

    span_s: int
    step_s: int


RANGES: dict[UsageRange, Resolution] = {
    "15m": Resolution(900, 15),
    "1h": Resolution(3600, 15),
    "6h": Resolution(6 * 3600, 300),
    "24h": Resolution(86_400, 300),
    "7d": Resolution(7 * 86_400, 3600),
    "30d": Resolution(30 * 86_400, 3600),
}
RETENTION_S = {step: max(r.span_s for r in RANGES.values() if r.step_s == step) for _, step in RANGES.values()}
"""How long the averages of each step are kept."""


class InstanceReading(Value):
    """The resource usage of one instance."""

    name: str
    app: str
    component: str
    replica: int
    usage: Usage


class TrafficReading(Value):
    """The requests that a node's gateways passed to one component."""

    app: str
    component: str
    usage: Usage


class UsageReport(Value):
    """The measurements of one provider, or of one node's gateways, for the `over_s` seconds before `time`.

    Attributes:
        source: The provider's ID or the node's name.
        machine: The usage of all workloads on the provider, if it can tell.
        applications: The usage of all of this node's instances on the provider, including those of tasks.
    """

    kind: Literal["provider", "gateway"]
    source: str
    time: Timestamp
    over_s: float = Field(gt=0)
    machine: Usage = Usage()
    applications: Usage = Usage()
    instances: tuple[InstanceReading, ...] = ()
    traffic: tuple[TrafficReading, ...] = ()

    def is_current(self, now: datetime) -> bool:
        """Return whether the report is recent enough to stand for the present; a successor may be twice as late."""
        return abs(now - self.time) <= timedelta(seconds=max(_MIN_REPORT_LIFETIME_S, 3 * self.over_s))


class UsagePoint(NamedTuple):
    """The mean usage in the step that begins at `start_s` (Unix time).

    For an application, `series` is a component; `replica` is None for the component's traffic. For a provider, it is
    `machine` or `applications`. For a host, it is the node's name.
    """

    start_s: int
    series: str
    replica: int | None
    values: dict[str, float]


def sum_metrics(parts: Iterable[dict[str, float]]) -> dict[str, float]:
    """Combine simultaneous values by metric. A metric that no part has is absent from the result."""
    totals: dict[str, float] = {}
    weights: dict[str, float] = {}
    for part in parts:
        for metric, value in part.items():
            if metric not in PER_REQUEST_METRICS:
                totals[metric] = totals.get(metric, 0.0) + value
            elif requests := part.get("requests_per_s"):
                totals[metric] = totals.get(metric, 0.0) + value * requests
                weights[metric] = weights.get(metric, 0.0) + requests
    return {metric: min(total / weights.get(metric, 1), MAX_AMOUNT) for metric, total in totals.items()}


def sum_usage(parts: Iterable[Usage]) -> Usage:
    """Combine the simultaneous usage of several instances or components."""
    return Usage(**sum_metrics(part.model_dump(exclude_none=True) for part in parts))


def sum_component_storage(reports: Iterable[UsageReport], now: datetime) -> dict[tuple[str, str], int]:
    """Return the bytes that the measured, running instances occupy, by application and component."""
    totals: dict[tuple[str, str], int] = {}
    for each in (each for report in reports if report.is_current(now) for each in report.instances):
        if (size := each.usage.storage_bytes) is not None:
            totals[each.app, each.component] = totals.get((each.app, each.component), 0) + int(size)
    return totals
