"""Alert rules, and the metrics that they can refer to (decision 0217)."""

from typing import Annotated, Literal, NamedTuple, Self, get_args

from pydantic import Field, StringConstraints, model_validator

from iarnet.errors import NotFound
from iarnet.models.base import STRICT_NUMBER, AppName, ComponentName, StrictBoolean, Value

Severity = Literal["info", "warning", "critical"]
SEVERITIES: tuple[Severity, ...] = get_args(Severity)
"""The severities, lowest first."""

_NAME = StringConstraints(pattern=r"^[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?$")
RuleName = Annotated[str, _NAME, Field(examples=["slow-checkout"])]
ReceiverName = Annotated[str, _NAME, Field(examples=["team-chat"])]
Note = Annotated[str, StringConstraints(pattern=r"^[^\x00-\x1f\x7f]*$", max_length=255)]
EventPattern = Annotated[
    str,
    StringConstraints(pattern=r"^[a-z0-9_-]*[.*][a-z0-9_.*-]*$", max_length=64),
    Field(examples=["change.failed"]),
]
_Duration = Annotated[float, Field(ge=0, le=30 * 86_400), STRICT_NUMBER]
_Threshold = Annotated[float, Field(ge=-1e18, le=1e18), STRICT_NUMBER]
_DEFAULT_EXPIRY_S = 3600.0

UsageMetric = Literal[
    "cpu_millis",
    "memory_bytes",
    "gpu_millis",
    "gpu_memory_bytes",
    "storage_bytes",
    "received_bytes_per_s",
    "sent_bytes_per_s",
    "requests_per_s",
    "error_share",
    "mean_s",
    "p95_s",
]
"""The metrics that have a history, which anomaly detection needs."""
USAGE_METRICS: tuple[UsageMetric, ...] = get_args(UsageMetric)

Metric = Literal[
    UsageMetric,
    "memory_percent",
    "storage_percent",
    "down_replicas",
    "writes_refused",
    "missing_members",
    "replication_lag_bytes",
    "certificate_days_left",
    "receiver_failures",
    "disk_percent",
    "host_cpu_percent",
    "host_memory_percent",
    "peer_down",
    "provider_down",
    "controller_failing",
    "process_down",
]


class MetricDefinition(NamedTuple):
    """The level at which a metric is measured, and its highest possible value."""

    level: Literal["component", "project", "node"] = "component"
    maximum: float = float("inf")


METRIC_DEFINITIONS: dict[Metric, MetricDefinition] = dict.fromkeys(get_args(Metric), MetricDefinition()) | {
    "error_share": MetricDefinition(maximum=1),
    "memory_percent": MetricDefinition(maximum=100),
    "writes_refused": MetricDefinition(maximum=1),
    "receiver_failures": MetricDefinition("project"),
    "disk_percent": MetricDefinition("node", 100),
    "host_cpu_percent": MetricDefinition("node", 100),
    "host_memory_percent": MetricDefinition("node", 100),
    "controller_failing": MetricDefinition("node", 1),
    "peer_down": MetricDefinition("node", 1),
    "process_down": MetricDefinition("node", 1),
    "provider_down": MetricDefinition("node", 1),
}


class _MetricCondition(Value):
    for_s: _Duration = Field(default=0, description="How long the condition must hold before the alert fires.")
    keep_firing_s: _Duration = Field(default=60, description="How long it must be over before the alert resolves.")


class ThresholdCondition(_MetricCondition):
    """A metric is greater than `above`, or less than `below`. Exactly one of them is set."""

    type: Literal["threshold"]
    metric: Metric
    above: _Threshold | None = None
    below: _Threshold | None = None

    @model_validator(mode="after")
    def _check_threshold(self) -> Self:
        if (self.above is None) == (self.below is None):
            raise ValueError("set either `above` or `below`")
        if self.above is not None and self.above >= (maximum := METRIC_DEFINITIONS[self.metric].maximum):
            raise ValueError(f"{self.metric} is at most {maximum:g}, so it is never above {self.above:g}")
        if self.below is not None and self.below <= 0 and self.metric != "certificate_days_left":
            raise ValueError(f"{self.metric} is at least 0, so it is never below {self.below:g}")
        return self


class AnomalyCondition(_MetricCondition):
    """A metric differs from its own history by more than `deviations` robust standard deviations."""

    type: Literal["anomaly"]
    metric: UsageMetric
    direction: Literal["above", "below", "both"] = "both"
    deviations: Annotated[float, Field(ge=1, le=100), STRICT_NUMBER] = 4


class EventCondition(Value):
    """An event has a kind that matches one of the patterns, in which `*` stands for any text."""

    type: Literal["event"]
    events: tuple[EventPattern, ...] = Field(min_length=1, max_length=20)
    resolved_by: tuple[EventPattern, ...] = Field(default=(), max_length=20)
    expires_after_s: Annotated[float, Field(ge=1, le=30 * 86_400), STRICT_NUMBER] | None = Field(
        default=None,
        description="Resolve this long after the latest event. By default one hour, or never with `resolved_by`.",
    )

    @property
    def expiry_s(self) -> float | None:
        """The seconds after which an alert resolves by itself, or None if it does not."""
        return self.expires_after_s or (None if self.resolved_by else _DEFAULT_EXPIRY_S)

    @model_validator(mode="after")
    def _check_patterns(self) -> Self:
        if both := sorted(set(self.events) & set(self.resolved_by)):
            raise ValueError(f"{both[0]} cannot both fire and resolve an alert")
        return self


Condition = Annotated[ThresholdCondition | AnomalyCondition | EventCondition, Field(discriminator="type")]


class AlertRuleSpec(Value):
    """A condition, and where it is checked. Without `app` and `component`, each one is checked separately."""

    condition: Condition
    severity: Severity = "warning"
    app: AppName | None = None
    component: ComponentName | None = None
    description: Note = Field(default="", description="Text for notifications, such as what to do.")
    enabled: StrictBoolean = True

    @property
    def source(self) -> str:
        """The name of the metric, or `events`."""
        return "events" if isinstance(self.condition, EventCondition) else self.condition.metric

    @property
    def level(self) -> str:
        """The narrowest target that the condition can apply to: `component`, `project` or `node`."""
        condition = self.condition
        return "component" if isinstance(condition, EventCondition) else METRIC_DEFINITIONS[condition.metric].level

    @model_validator(mode="after")
    def _check_target(self) -> Self:
        if self.level != "component" and (self.app or self.component):
            raise ValueError(f"{self.source} is not measured per application, so omit `app` and `component`")
        return self


class AlertRule(AlertRuleSpec):
    """A rule of a project, or with a null `project`, of the node and all projects.

    For the targets that it names, a project's rule takes the place of the node's rule of the same name, which takes
    that of the built-in one.
    """

    name: RuleName
    project: str | None = None
    is_builtin: bool = False


def rule_not_found_error(name: str) -> NotFound:
    """Return the error for a rule that does not exist."""
    hint = "List rules with `iarnet alerts rules ls`. A built-in rule can be replaced or disabled, but not removed."
    return NotFound(f"Alert rule {name!r} not found.", where=name, hint=hint)
