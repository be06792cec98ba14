"""The autoscaler's decisions."""

from collections.abc import Iterable
from datetime import UTC, datetime, timedelta
from random import Random
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from iarnet.apps.autoscaling.decisions import Load, decide_replicas, get_retry_delay, limit_scale_up, predict_increase
from iarnet.models.autoscaler import Recommendation, ScalingMetric, ScalingPolicy, ScalingSchedule
from tools.bench.autoscaling import PREDICTIVE, REACTIVE, generate_rates, simulate

MONDAY = datetime(2026, 3, 23, tzinfo=UTC)
OFFICE = {"cron": "0 8 * * 1-5", "duration_s": 3600, "min_replicas": 4}


def build_policy(**fields: Any) -> ScalingPolicy:
    return ScalingPolicy(**{"max_replicas": 10, "requests_per_s": 10, "scale_down_window_s": 60} | fields)


def follow(
    policy: ScalingPolicy, replicas: int, rates: Iterable[float | None], start: datetime = MONDAY
) -> list[int]:
    """Return the replicas after each of the rates, which are 10 s apart. None is a missing measurement."""
    counts: list[int] = []
    recommendations: tuple[Recommendation, ...] = ()
    for step, rate in enumerate(rates):
        loads: dict[ScalingMetric, Load] = {} if rate is None else {"requests_per_s": Load(rate, True)}
        now = start + timedelta(seconds=10 * step)
        replicas, _, recommendations = decide_replicas(
            policy, replicas, loads=loads, recommendations=recommendations, now=now
        )
        counts.append(replicas)
    return counts


def decide_at_once(policy: ScalingPolicy, replicas: int, **loads: Load) -> int:
    policy = policy.model_copy(update={"scale_down_window_s": 0})
    return decide_replicas(policy, replicas, loads=loads, recommendations=(), now=MONDAY).replicas


@pytest.mark.parametrize(("rate", "expected"), [(0, 2), (30, 3), (31, 4), (43, 4), (45, 5), (1e9, 10)])
def test_replicas_are_proportional_within_the_tolerance_and_the_bounds(rate: float, expected: int) -> None:
    assert decide_at_once(build_policy(min_replicas=2), 4, requests_per_s=Load(rate, True)) == expected


def test_the_highest_demand_wins() -> None:
    policy = build_policy(cpu_percent=50, memory_percent=80)
    loads = {"requests_per_s": Load(5, True), "cpu_percent": Load(290, True), "memory_percent": Load(160, True)}
    assert decide_at_once(policy, 2, **loads) == 6


def test_a_missing_metric_allows_scaling_up_but_not_down() -> None:
    policy = build_policy(cpu_percent=50)
    assert decide_at_once(policy, 5, requests_per_s=Load(0, True)) == 5
    assert decide_at_once(policy, 5, requests_per_s=Load(0, True), cpu_percent=Load(1, False)) == 5
    assert decide_at_once(policy, 5, cpu_percent=Load(400, False)) == 8


def test_scaling_down_waits_for_a_whole_window_of_measurements() -> None:
    assert follow(build_policy(), 5, [0] * 7) == [5] * 6 + [1]
    assert follow(build_policy(), 5, [0] * 5 + [None] + [0] * 6) == [5] * 11 + [1]


@pytest.mark.parametrize("jump", [timedelta(hours=1), timedelta(hours=-1)])
def test_an_outage_or_a_change_of_the_clock_starts_the_window_again(jump: timedelta) -> None:
    earlier = [Recommendation(time=MONDAY - jump, replicas=1)]
    loads: dict[ScalingMetric, Load] = {"requests_per_s": Load(0, True)}
    assert decide_replicas(build_policy(), 5, loads=loads, recommendations=earlier, now=MONDAY).replicas == 5


def test_the_scale_up_window_ignores_a_spike() -> None:
    assert follow(build_policy(scale_up_window_s=30), 1, [5, 90, 90, 5, 40, 90, 90]) == [1] * 6 + [4]


def test_a_load_that_oscillates_around_a_threshold_does_not_flap() -> None:
    assert set(follow(build_policy(), 2, [23, 17, 19, 18] * 50)) == {3}


def test_a_lower_maximum_applies_at_once() -> None:
    assert follow(build_policy(max_replicas=3), 8, [None]) == [3]


def test_a_schedule_raises_the_minimum_at_once_and_ends_after_the_window() -> None:
    policy = build_policy(requests_per_s=None, schedules=[OFFICE], scale_up_window_s=600)
    assert follow(policy, 1, [None] * 2, MONDAY.replace(hour=7, minute=59, second=50)) == [1, 4]
    assert follow(policy, 4, [None] * 7, MONDAY.replace(hour=8, minute=59, second=50)) == [4] * 6 + [1]
    assert follow(policy, 1, [None], MONDAY.replace(day=22, hour=8)) == [1]


def test_a_schedule_follows_daylight_saving_time() -> None:
    schedule = ScalingSchedule(**OFFICE, timezone="Europe/Berlin")
    for day, hour in ((23, 7), (30, 6)):
        assert [h for h in range(24) if schedule.is_active(MONDAY.replace(day=day, hour=h, minute=30))] == [hour]


@given(st.integers(0, 20), st.lists(st.none() | st.floats(0, 1e6), min_size=1, max_size=40))
def test_replicas_stay_in_bounds_and_never_fall_without_a_measurement(start: int, rates: list[float | None]) -> None:
    counts = follow(build_policy(min_replicas=2), start, rates)
    assert all(2 <= count <= 10 for count in counts)
    for before, after, rate in zip([min(start, 10), *counts], counts, rates, strict=False):
        assert rate is not None or after >= before


def test_prediction_is_the_increase_that_followed_a_day_earlier() -> None:
    day_ago_s = int(MONDAY.timestamp()) - 86_400
    history = {day_ago_s + 300 * step: load for step, load in enumerate([10.0, 50.0, 40.0, 900.0, 5.0, 1.0])}
    assert predict_increase(history, MONDAY) == 40
    assert predict_increase(history, MONDAY + timedelta(minutes=15)) == 0
    assert predict_increase(history, MONDAY - timedelta(minutes=1)) == 0
    assert decide_at_once(build_policy(), 1, requests_per_s=Load(10, True, 40)) == 5


def test_prediction_shortens_under_provisioning() -> None:
    rates = generate_rates(2, Random(1))
    assert simulate(PREDICTIVE, rates).under_provisioned_min < simulate(REACTIVE, rates).under_provisioned_min


def test_failures_halve_an_increase_and_double_the_pause() -> None:
    assert [limit_scale_up(2, 10, failures) for failures in (0, 1, 2, 9)] == [10, 6, 4, 3]
    assert limit_scale_up(10, 2, 3) == 2
    assert [get_retry_delay(failures).seconds for failures in (1, 2, 10_000)] == [30, 60, 600]
