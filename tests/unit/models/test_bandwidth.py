"""Bandwidth limits in their written forms."""

import pytest

from iarnet.analysis.declarations.quantities import parse_bandwidth_bps
from iarnet.errors import InvalidComponent
from iarnet.models.quantity import format_bandwidth
from iarnet.models.task import TaskResources, TaskSpec


@pytest.mark.parametrize(
    ("text", "bits_per_s", "canonical"),
    [("10Mbit", 10**7, "10Mbit"), ("1.5 Gbit/s", 15 * 10**8, "1500Mbit"), ("100001", 100_001, "100001bit")],
)
def test_parses_and_formats_rates(text: str, bits_per_s: int, canonical: str) -> None:
    assert (parse_bandwidth_bps(text, ""), format_bandwidth(bits_per_s)) == (bits_per_s, canonical)


@pytest.mark.parametrize("text", ["10M", "10MB", "10mbit", "10", "-1Mbit", "26Gbit", "9" * 400, ""])
def test_refuses_ambiguous_and_unsupported_rates(text: str) -> None:
    with pytest.raises(InvalidComponent, match="The bandwidth"):
        parse_bandwidth_bps(text, "")


def test_only_container_tasks_can_be_throttled() -> None:
    with pytest.raises(ValueError, match="cannot be limited"):
        TaskSpec(type="process", command=("true",), resources=TaskResources(bandwidth_bps=10**6))
