"""How often what fails is restarted, without waiting for it."""

import pytest

from iarnet.models.activity_io import RestartHistory
from workflows.runtime.restart_budget import Budgets

NOW = 1_800_000_000.0


def spent(since: float) -> Budgets:
    budgets = Budgets([RestartHistory(instance="web", times=(since,) * 5)])
    assert budgets.take("web", NOW) is None
    budgets.give_up("web")
    return budgets


def test_pauses_double_until_the_budget_is_spent() -> None:
    budgets = Budgets()
    assert [budgets.take("web", NOW) for _ in range(7)] == [0, 1, 2, 4, 8, None, None]
    assert budgets.take("api", NOW) == 0


def test_afterwards_they_are_as_long_as_it_has_been_failing() -> None:
    budgets = spent(since=NOW - 16)
    assert [budgets.pause_s("web", NOW + later) for later in (0, 16, 48, 1e6)] == [16, 32, 64, 300]


@pytest.mark.parametrize("back_s", [60, 7200])
def test_a_clock_that_goes_back_does_not_make_them_longer_or_none(back_s: float) -> None:
    assert 0 < spent(since=NOW).pause_s("web", NOW - back_s) <= 300


def test_a_release_is_another_chance() -> None:
    budgets = spent(since=NOW)
    budgets.renew(NOW)
    assert budgets.take("web", NOW) == 0
