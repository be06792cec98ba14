"""Restart budgets and crash-loop backoff, tested without waiting."""

import pytest

from iarnet.models.watch_state import RestartHistory
from workflows.runtime.restart_budget import RestartBudgets

NOW = 1_800_000_000.0


def exhausted_budget(since: float) -> RestartBudgets:
    budgets = RestartBudgets([RestartHistory(instance="web", times=(since,) * 5)])
    assert budgets.consume("web", NOW) is None
    budgets.set_crash_looping("web")
    return budgets


def test_delays_double_until_budget_is_exhausted() -> None:
    budgets = RestartBudgets()
    assert [budgets.consume("web", NOW) for _ in range(7)] == [0, 1, 2, 4, 8, None, None]
    assert budgets.consume("api", NOW) == 0


def test_crash_loop_backoff_equals_time_spent_failing() -> None:
    budgets = exhausted_budget(since=NOW - 16)
    assert [budgets.backoff_s("web", NOW + later) for later in (0, 16, 48, 1e6)] == [16, 32, 64, 300]


@pytest.mark.parametrize("back_s", [60, 7200])
def test_backoff_stays_bounded_when_clock_moves_backwards(back_s: float) -> None:
    assert 0 < exhausted_budget(since=NOW).backoff_s("web", NOW - back_s) <= 300


def test_prune_resets_crash_looping_instance() -> None:
    budgets = exhausted_budget(since=NOW)
    budgets.prune(NOW)
    assert budgets.consume("web", NOW) == 0
