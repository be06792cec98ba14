"""The line from which the soak benchmark judges growth."""

import pytest

from tools.bench.soak_report import fit_second_half


def test_fit_ignores_the_first_half_and_a_peak() -> None:
    series = {minute: 0.0 if minute < 30 else 100.0 + minute for minute in range(61)} | {60: 900.0}
    assert fit_second_half(list(series.items())) == pytest.approx((130, 160))
