"""Anomaly detection with the modified z-score (decision 0219).

The score is the distance from the median in units of the scaled median absolute deviation, so earlier outliers do not
widen the normal range (Iglewicz and Hoaglin, "How to Detect and Handle Outliers", 1993).
"""

from collections.abc import Iterable, Mapping, Sequence
from statistics import median
from typing import NamedTuple

from iarnet.models.alert_rule import AnomalyCondition
from iarnet.models.usage import UsagePoint, sum_metrics

HOUR_S, DAY_S = 3600, 86_400
RECENT_STEP_S = 300
MIN_RECENT_POINTS = 24
_MIN_SEASONAL_POINTS = 3
_MAD_TO_DEVIATION = 1.4826
_MIN_RELATIVE_DEVIATION = 0.1
# A flat history has no deviation, and any change would be infinitely far from it.
_MIN_DEVIATIONS = {
    "cpu_millis": 20,
    "memory_bytes": 8 * 2**20,
    "gpu_millis": 20,
    "gpu_memory_bytes": 64 * 2**20,
    "storage_bytes": 8 * 2**20,
    "received_bytes_per_s": 10_000,
    "sent_bytes_per_s": 10_000,
    "requests_per_s": 0.25,
    "error_share": 0.01,
    "mean_s": 0.025,
    "p95_s": 0.025,
}

Series = Mapping[int, float]
"""Values by the Unix time at which their step begins."""


class Baseline(NamedTuple):
    """The typical value of a metric, and its robust standard deviation."""

    median: float
    deviation: float


def build_series(points: Iterable[UsagePoint]) -> dict[tuple[str, str], dict[int, float]]:
    """Add up the replicas in an application's history, and return the series by component and metric."""
    parts: dict[tuple[str, int], list[dict[str, float]]] = {}
    for point in points:
        parts.setdefault((point.series, point.start_s), []).append(point.values)
    series: dict[tuple[str, str], dict[int, float]] = {}
    for (component, start_s), values in parts.items():
        for metric, value in sum_metrics(values).items():
            series.setdefault((component, metric), {})[start_s] = value
    return series


def compute_baselines(metric: str, recent: Series, hourly: Series, now_s: float) -> tuple[Baseline, ...]:
    """Return the baselines of this hour and the two around it on earlier days, or else that of the last day.

    Args:
        metric: The name of a usage metric.
        recent: The last 24 hours, in steps of five minutes.
        hourly: The last week, in steps of one hour.
        now_s: The current Unix time.

    Returns:
        No baseline if `recent` covers less than two hours.
    """
    if len(recent) < MIN_RECENT_POINTS:
        return ()
    hour_s = int(now_s // HOUR_S) * HOUR_S
    days = [hour_s - day * DAY_S for day in range(1, 8)]
    # One baseline per hour, because the hours before and after a daily ramp have nothing in common.
    hours = ([hourly[day + offset] for day in days if day + offset in hourly] for offset in (0, -HOUR_S, HOUR_S))
    seasonal = [values for values in hours if len(values) >= _MIN_SEASONAL_POINTS]
    return tuple(_summarize(metric, values) for values in seasonal or [[*recent.values()]])


def is_anomalous(condition: AnomalyCondition, value: float, baselines: Sequence[Baseline]) -> bool:
    """Return whether a value is too far from all baselines, on the same side. Without a baseline, it is not."""
    scores = [(value - each.median) / each.deviation for each in baselines]
    is_above = condition.direction != "below" and min(scores, default=0) > condition.deviations
    is_below = condition.direction != "above" and max(scores, default=0) < -condition.deviations
    return is_above or is_below


def _summarize(metric: str, values: Sequence[float]) -> Baseline:
    center = median(values)
    deviation = _MAD_TO_DEVIATION * median(abs(value - center) for value in values)
    return Baseline(center, max(deviation, _MIN_RELATIVE_DEVIATION * center, _MIN_DEVIATIONS[metric]))
