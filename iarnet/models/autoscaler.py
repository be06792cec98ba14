"""Autoscalers: the policy by which a component's replicas follow its load, and the state of its evaluation."""

from datetime import UTC, datetime, timedelta
from typing import Annotated, Literal, Self

from pydantic import AfterValidator, Field, model_validator

from iarnet.errors import NotFound
from iarnet.models.base import STRICT_NUMBER, AppName, ComponentName, StrictBoolean, Timestamp, Value
from iarnet.models.cron import find_next_tick, validate_cron, validate_timezone

ScalingMetric = Literal["cpu_percent", "memory_percent", "requests_per_s"]
AutoscalerCondition = Literal["pending", "active", "scaling", "missing-metrics", "backoff", "paused"]

_Replicas = Annotated[int, Field(ge=1, le=100), STRICT_NUMBER]
_Percent = Annotated[float, Field(ge=1, le=1000), STRICT_NUMBER]
_Window = Annotated[int, Field(ge=0, le=3600), STRICT_NUMBER]


class ScalingSchedule(Value):
    """A recurring period with a higher minimum. It begins whenever `cron` matches, and lasts `duration_s`."""

    cron: Annotated[str, Field(max_length=200, examples=["0 8 * * 1-5"]), AfterValidator(validate_cron)]
    duration_s: Annotated[int, Field(ge=60, le=31 * 86_400, examples=[36_000]), STRICT_NUMBER]
    min_replicas: _Replicas
    timezone: Annotated[str, Field(max_length=64), AfterValidator(validate_timezone)] = "UTC"

    def is_active(self, now: datetime) -> bool:
        """Return whether a period has begun within the last `duration_s` seconds."""
        earliest = now.astimezone(UTC) - timedelta(seconds=self.duration_s)
        start = find_next_tick(self.cron, self.timezone, earliest)
        return start is not None and start <= now


class ScalingPolicy(Value):
    """The bounds of a component's replicas, and the load per replica to maintain. The highest demand wins.

    Attributes:
        cpu_percent: The target CPU usage, relative to the component's `cpu`.
        memory_percent: The target memory usage, relative to the component's `memory`.
        requests_per_s: The target rate of requests, or of connections for a TCP port.
        scale_up_window_s: How long a higher demand must last before replicas are added.
        scale_down_window_s: How long a lower demand must last before replicas are removed.
        predictive: Also provide for the increase of CPU usage and requests that came at this time yesterday.
    """

    min_replicas: _Replicas = 1
    max_replicas: _Replicas
    cpu_percent: _Percent | None = None
    memory_percent: _Percent | None = None
    requests_per_s: Annotated[float, Field(ge=0.01, le=1e9), STRICT_NUMBER] | None = None
    scale_up_window_s: _Window = 0
    scale_down_window_s: _Window = 300
    schedules: tuple[ScalingSchedule, ...] = Field(default=(), max_length=20)
    predictive: StrictBoolean = False

    @model_validator(mode="after")
    def _require_consistency(self) -> Self:
        if self.min_replicas > self.max_replicas:
            raise ValueError(
                f"the minimum of {self.min_replicas} replicas exceeds the maximum of {self.max_replicas}"
            )
        for schedule in (each for each in self.schedules if each.min_replicas > self.max_replicas):
            raise ValueError(
                f"a schedule asks for {schedule.min_replicas} replicas, but the maximum is {self.max_replicas}"
            )
        if not (self.targets or self.schedules):
            raise ValueError("an autoscaler needs a schedule, or a target for CPU, memory or requests")
        if self.predictive and not (self.cpu_percent or self.requests_per_s):
            raise ValueError("predictive scaling needs a target for CPU or requests")
        return self

    @property
    def targets(self) -> dict[ScalingMetric, float]:
        """The target per replica of each metric that has one."""
        values: dict[ScalingMetric, float | None] = {
            "cpu_percent": self.cpu_percent,
            "memory_percent": self.memory_percent,
            "requests_per_s": self.requests_per_s,
        }
        return {metric: value for metric, value in values.items() if value}


class AutoscalerStatus(Value):
    """The result of the latest evaluation, which `message` explains.

    `metrics` holds the mean per replica of each metric that has a target and was measured.
    """

    condition: AutoscalerCondition = "pending"
    message: str = "The policy has not been evaluated yet."
    replicas: int | None = None
    desired_replicas: int | None = None
    metrics: dict[ScalingMetric, float] = {}
    evaluated_at: Timestamp | None = None


class Recommendation(Value):
    """The number of replicas that one evaluation asked for, before stabilization."""

    time: Timestamp
    replicas: int


class ScalingAttempt(Value):
    """A change that the autoscaler has asked for while the application's epoch was `epoch`."""

    epoch: int
    from_replicas: int
    to_replicas: int
    reason: str


class AutoscalerState(Value):
    """The state that an evaluation passes on to the next one.

    Attributes:
        recommendations: Those within the stabilization windows, oldest first.
        attempt: The change whose result is not recorded yet.
        failures: The number of consecutive changes that have failed; the last one with `failure`.
        retry_at: No change starts before this time.
    """

    status: AutoscalerStatus = AutoscalerStatus()
    recommendations: tuple[Recommendation, ...] = ()
    attempt: ScalingAttempt | None = None
    failures: int = 0
    failure: str = ""
    retry_at: Timestamp | None = None


class Autoscaler(Value):
    """A stored autoscaler. `version` increases with every write."""

    app: AppName
    component: ComponentName
    policy: ScalingPolicy
    state: AutoscalerState = AutoscalerState()
    version: int = 0


def build_unknown_autoscaler_error(app: str, component: str) -> NotFound:
    """Return the error for a component that has no autoscaler."""
    hint = f"List the autoscalers with `iarnet apps autoscale ls {app}`."
    return NotFound(f"Component {app}/{component} has no autoscaler.", where=f"{app}/{component}", hint=hint)
