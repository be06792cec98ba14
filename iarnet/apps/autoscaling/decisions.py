"""The number of replicas that a component's load asks for (decision 0210).

The proportional rule, its tolerance and the stabilization windows are those of Kubernetes:
https://kubernetes.io/docs/tasks/run-application/horizontal-pod-autoscale/#algorithm-details
"""

import math
from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from typing import NamedTuple

from iarnet.models.autoscaler import Recommendation, ScalingMetric, ScalingPolicy

TOLERANCE = 0.1
"""The relative deviation from a target within which the replicas stay as they are."""

HISTORY_STEP_S = 300
SEASON_S = 86_400
LOOKAHEAD_S = 600

METRIC_NAMES: Mapping[ScalingMetric, str] = {
    "cpu_percent": "CPU usage",
    "memory_percent": "memory usage",
    "requests_per_s": "request rate",
}

_MAX_EVALUATION_GAP = timedelta(seconds=60)
_FIRST_RETRY_S, _MAX_RETRY_S = 30, 600


class Load(NamedTuple):
    """One metric, summed over a component's replicas, in the unit of its target.

    Attributes:
        total: The sum of what was measured.
        is_complete: False if a measurement is missing, so that `total` is only a lower bound.
        predicted_increase: By how much `total` is expected to rise soon.
    """

    total: float = 0.0
    is_complete: bool = False
    predicted_increase: float = 0.0


class ScalingDecision(NamedTuple):
    """The replicas to run and why, and the recommendations to pass to the next decision."""

    replicas: int
    reason: str
    recommendations: tuple[Recommendation, ...]


def decide_replicas(
    policy: ScalingPolicy,
    replicas: int,
    *,
    loads: Mapping[ScalingMetric, Load],
    recommendations: Sequence[Recommendation],
    now: datetime,
) -> ScalingDecision:
    """Decide how many replicas a component should have.

    Bounds and schedules apply at once. Apart from exceeding the maximum, only complete measurements that have asked
    for fewer replicas throughout the scale-down window remove any.

    Args:
        policy: The component's policy.
        replicas: The number that it has now.
        loads: The load of each metric. One that has a target but no entry counts as missing.
        recommendations: Those of the previous decision, if there was one.
        now: The current time.
    """
    floor, floor_reason = _find_minimum(policy, now)
    demands = [
        _size_for(metric, target, loads.get(metric, Load()), replicas) for metric, target in policy.targets.items()
    ]
    demand, reason = max([*demands, (floor, floor_reason)], key=lambda each: each[0])
    if demand > policy.max_replicas:
        demand, reason = policy.max_replicas, f"{reason}, and the maximum is {policy.max_replicas}"
    earlier = _continue_recommendations(recommendations, replicas, now)
    at_least = min([demand, *_list_within(earlier, policy.scale_up_window_s, now)])
    at_most = max([demand, *_list_within(earlier, policy.scale_down_window_s, now)])
    stabilized = min(max(replicas, at_least), at_most)
    bounded = min(max(stabilized, floor), policy.max_replicas)
    if bounded != stabilized:
        reason = floor_reason if bounded > stabilized else f"the maximum is {policy.max_replicas}"
    elif bounded != demand:
        reason = f"{reason}, but the demand for {demand} has not lasted for the stabilization window"
    span = timedelta(seconds=max(policy.scale_up_window_s, policy.scale_down_window_s))
    kept = (each for each in earlier if now - each.time < span)
    return ScalingDecision(bounded, reason, (*kept, Recommendation(time=now, replicas=demand)))


def list_forecast_steps(now: datetime) -> range:
    """Return the start of each history step (Unix time) from one day before `now` to `LOOKAHEAD_S` after that."""
    day_ago_s = int(now.timestamp()) - SEASON_S
    return range(day_ago_s - day_ago_s % HISTORY_STEP_S, day_ago_s + LOOKAHEAD_S + 1, HISTORY_STEP_S)


def predict_increase(history: Mapping[int, float], now: datetime) -> float:
    """Return by how much a load is expected to rise within `LOOKAHEAD_S`: as much as it did one day earlier.

    This is a seasonal naive forecast of differences (Hyndman and Athanasopoulos, "Forecasting: Principles and
    Practice", sections 5.2 and 9.1), so it follows today's level. It is never negative, and 0 without history.

    Args:
        history: The mean load in steps of `HISTORY_STEP_S`, by the Unix time of their start.
        now: The current time.
    """
    steps = list_forecast_steps(now)
    if steps[0] not in history:
        return 0.0
    return max(history[start_s] for start_s in steps if start_s in history) - history[steps[0]]


def limit_scale_up(replicas: int, desired: int, failures: int) -> int:
    """Return the replicas to ask for. Each failure halves an increase, because a part of it may still fit."""
    return replicas + max(1, (desired - replicas) >> failures) if desired > replicas else desired


def get_retry_delay(failures: int) -> timedelta:
    """Return the pause after the given number of consecutive failures: from 30 s, doubling up to 10 minutes."""
    return timedelta(seconds=min(_FIRST_RETRY_S << (failures - 1), _MAX_RETRY_S))


def _find_minimum(policy: ScalingPolicy, now: datetime) -> tuple[int, str]:
    active = [(s.min_replicas, f"the schedule {s.cron} is active") for s in policy.schedules if s.is_active(now)]
    return max([(policy.min_replicas, f"the minimum is {policy.min_replicas}"), *active], key=lambda each: each[0])


def _size_for(metric: ScalingMetric, target: float, load: Load, replicas: int) -> tuple[int, str]:
    """Return the replicas that one metric asks for, and why."""
    needed = (load.total + load.predicted_increase) / target
    demand = replicas if abs(needed - replicas) <= TOLERANCE * replicas else math.ceil(needed)
    if demand <= replicas and not load.is_complete:
        return replicas, f"the {METRIC_NAMES[metric]} is not measured completely"
    unit, count = "/s" if metric == "requests_per_s" else "%", max(replicas, 1)
    rise = f", expected to rise by {load.predicted_increase / count:.1f}{unit}" if load.predicted_increase else ""
    return (
        demand,
        f"the {METRIC_NAMES[metric]} is {load.total / count:.1f}{unit} per replica{rise} (target {target:g}{unit})",
    )


def _continue_recommendations(
    earlier: Sequence[Recommendation], replicas: int, now: datetime
) -> list[Recommendation]:
    """Start the windows again if the demand was not observed until now, as after a pause or a change of the clock."""
    past = [each for each in earlier if each.time <= now]
    if past and now - past[-1].time <= _MAX_EVALUATION_GAP:
        return past
    return [*past, Recommendation(time=now, replicas=replicas)]


def _list_within(recommendations: Sequence[Recommendation], window_s: int, now: datetime) -> list[int]:
    return [each.replicas for each in recommendations if (now - each.time).total_seconds() < window_s]
