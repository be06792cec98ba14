"""Hypothesis settings: a few fixed examples by default, and many random ones with `HYPOTHESIS_PROFILE=deep`."""

import os

from hypothesis import HealthCheck, settings

DEEP = os.environ.get("HYPOTHESIS_PROFILE") == "deep"
SEARCH_TIMEOUT_S = 7200 if DEEP else 300


def search_settings(*, default: int, deep: int, steps: int = 10) -> settings:
    """Return settings with `default` or `deep` examples, and at most `steps` steps per state machine run."""
    return settings(
        max_examples=deep if DEEP else default,
        stateful_step_count=steps,
        derandomize=not DEEP,
        print_blob=DEEP,
        database=None,
        suppress_health_check=[HealthCheck.too_slow, HealthCheck.data_too_large],
    )
