"""The time for which a component is under-provisioned on a synthetic daily load, with and without prediction.

The autoscaler's decision function runs on simulated time, so the result is the same on every machine. The measure is
the under-provisioning time share of Herbst et al., "Quantifying Cloud Performance and Dependability" (TOMPECS 2018).
"""

import math
import statistics
from collections import deque
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path
from random import Random
from typing import NamedTuple

from iarnet.apps.autoscaling.decisions import (
    HISTORY_STEP_S,
    SEASON_S,
    TOLERANCE,
    Load,
    decide_replicas,
    predict_increase,
)
from iarnet.models.autoscaler import Recommendation, ScalingPolicy
from tools.bench.load_generator import LoadGenerator
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult

DAYS = 14
TARGET_PER_S = 50.0
REACTIVE = ScalingPolicy(min_replicas=2, max_replicas=40, requests_per_s=TARGET_PER_S)
PREDICTIVE = REACTIVE.model_copy(update={"predictive": True})

_GOAL = 0.5
_STEP_S = 10
_STEPS_PER_DAY = SEASON_S // _STEP_S
_RATE_WINDOW_S = 60  # as at the gateway
_START_S = 60
_BURST_S = 600
_BEGIN = datetime(2026, 1, 5, tzinfo=UTC)


class Outcome(NamedTuple):
    """Daily means, without the first day, which only fills the history."""

    under_provisioned_min: float
    replica_hours: float
    changes: float

    def __str__(self) -> str:
        return (
            f"{self.under_provisioned_min:.1f} min a day, "
            f"{self.replica_hours:.0f} replica-hours, {self.changes:.0f} changes"
        )


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    return measure(options.scaled(DAYS))


def measure(days: int) -> list[BenchmarkResult]:
    """Compare prediction with reactive scaling at the same target, and at a lower one that costs at least as much."""
    rates = generate_rates(days + 1, Random(0))
    reactive, predictive = simulate(REACTIVE, rates), simulate(PREDICTIVE, rates)
    ratio = predictive.under_provisioned_min / reactive.under_provisioned_min
    target, padded = TARGET_PER_S, reactive
    while padded.replica_hours < predictive.replica_hours:
        target -= 1
        padded = simulate(REACTIVE.model_copy(update={"requests_per_s": target}), rates)
    return [
        BenchmarkResult(
            f"under-provisioned with prediction, {days} days",
            f"{predictive} ({ratio:.2f} times)",
            f"≤ {_GOAL} times",
            f"reactive alone: {reactive}",
            met=ratio <= _GOAL,
        ),
        BenchmarkResult(f"the same without prediction, at a target of {target:g}/s", str(padded)),
    ]


def generate_rates(days: int, rng: Random) -> list[float]:
    """Return requests per second for each step: office hours, a lunch peak and an evening peak.

    Each day has its own level (±15 %) and phase (±10 minutes), and a burst of 30 % at a random time. Noise of 3 % is
    correlated over about two minutes.
    """
    rates: list[float] = []
    noise, memory = 0.0, math.exp(-_STEP_S / 120)
    for _ in range(days):
        level, shift_s, burst_s = rng.uniform(0.85, 1.15), rng.uniform(-600, 600), rng.uniform(0, SEASON_S - _BURST_S)
        for second in range(0, SEASON_S, _STEP_S):
            hour = (second + shift_s) / 3600
            office = 400 / (1 + math.exp((8.5 - hour) / 0.2)) / (1 + math.exp((hour - 17.5) / 0.5))
            peaks = 200 * math.exp(-(((hour - 12.5) / 0.5) ** 2)) + 450 * math.exp(-(((hour - 20.5) / 0.75) ** 2))
            noise = memory * noise + math.sqrt(1 - memory**2) * rng.gauss(0, 0.03)
            burst = 1.3 if burst_s <= second < burst_s + _BURST_S else 1.0
            rates.append((60 + level * (office + peaks)) * (1 + noise) * burst)
    return rates


def simulate(policy: ScalingPolicy, rates: Sequence[float]) -> Outcome:
    """Run a policy against request rates.

    The component is under-provisioned while its ready replicas carry more than `TARGET_PER_S` and the autoscaler's
    tolerance. New replicas take `_START_S` to become ready, and no decision is made until then, as on a node.
    """
    ready = replicas = policy.min_replicas
    ready_at_s = under_s = replica_s = changes = 0
    recent: deque[float] = deque(maxlen=_RATE_WINDOW_S // _STEP_S)
    recommendations: tuple[Recommendation, ...] = ()
    history = _build_history(rates)
    for step, rate in enumerate(rates):
        second, is_measured = step * _STEP_S, step >= _STEPS_PER_DAY
        if recent and second >= ready_at_s:
            now, ready = _BEGIN + timedelta(seconds=second), replicas
            load = Load(statistics.fmean(recent), True, predict_increase(history, now) if policy.predictive else 0)
            replicas, _, recommendations = decide_replicas(
                policy, ready, loads={"requests_per_s": load}, recommendations=recommendations, now=now
            )
            changes += is_measured and replicas != ready
            ready, ready_at_s = min(ready, replicas), second + (_START_S if replicas > ready else 0)
        recent.append(rate)
        if is_measured:
            under_s += _STEP_S * (rate > ready * TARGET_PER_S * (1 + TOLERANCE))
            replica_s += _STEP_S * replicas
    days = len(rates) / _STEPS_PER_DAY - 1
    return Outcome(under_s / 60 / days, replica_s / 3600 / days, changes / days)


def _build_history(rates: Sequence[float]) -> dict[int, float]:
    """Return the means that a node would store. A forecast reads only those of the day before."""
    size, begin_s = HISTORY_STEP_S // _STEP_S, int(_BEGIN.timestamp())
    return {begin_s + n * _STEP_S: statistics.fmean(rates[n : n + size]) for n in range(0, len(rates), size)}
