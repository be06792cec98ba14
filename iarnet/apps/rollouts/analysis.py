"""Comparison of the responses of a new revision with those of the stable one."""

from math import sqrt

from iarnet.models.rollout import Verdict
from iarnet.models.rollout_strategy import RolloutStrategy
from iarnet.models.traffic import ResponseCounts

_MIN_ERRORS = 5  # below this, the normal approximation does not hold
_MIN_Z_SCORE = 3.0
_MIN_LATENCY_INCREASE_MS = 50  # a ratio alone would fail 2 ms against 1 ms


def judge_responses(
    stable: ResponseCounts, candidate: ResponseCounts, strategy: RolloutStrategy, *, is_warm: bool
) -> tuple[Verdict, str]:
    """Return the verdict on the new revision, and its reason.

    An error rate above the limit fails as soon as the difference is significant in a two-proportion z-test
    (NIST/SEMATECH e-Handbook of Statistical Methods, section 7.3.3), and is inconclusive until then. Latency fails
    only once the new revision `is_warm`. A pass takes `min_requests` measured responses of each revision.
    """
    errors = f"error rate {candidate.error_share:.1%} against {stable.error_share:.1%}"
    has_more_errors = 100 * (candidate.error_share - stable.error_share) > strategy.max_error_increase
    if has_more_errors and candidate.errors >= _MIN_ERRORS and _compute_z_score(stable, candidate) >= _MIN_Z_SCORE:
        return "fail", f"{errors} ({candidate.errors} of {candidate.requests} responses)"
    for name, counts in (("new", candidate), ("stable", stable)):
        if (measured := min(counts.requests, sum(counts.latencies.values()))) < strategy.min_requests:
            return "inconclusive", f"too little traffic: {measured} of {strategy.min_requests} responses ({name})"
    old_ms, new_ms = stable.p95_ms or 0, candidate.p95_ms or 0
    latency = f"p95 latency {new_ms} ms against {old_ms} ms"
    if new_ms > max(old_ms * strategy.max_latency_ratio, old_ms + _MIN_LATENCY_INCREASE_MS):
        return "fail" if is_warm else "inconclusive", latency
    if has_more_errors:
        return "inconclusive", f"{errors}, which is not significant yet"
    return "pass", f"{errors}, {latency}"


def _compute_z_score(stable: ResponseCounts, candidate: ResponseCounts) -> float:
    stable_count = max(stable.requests, 1)
    pooled = min((stable.errors + candidate.errors) / (stable_count + candidate.requests), 1)
    deviation = sqrt(pooled * (1 - pooled) * (1 / stable_count + 1 / candidate.requests))
    return (candidate.error_share - stable.error_share) / deviation if deviation else 0.0
