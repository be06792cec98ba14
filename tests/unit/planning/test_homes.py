"""Which node carries out what concerns an application."""

from datetime import UTC, datetime, timedelta

import pytest

from iarnet.models.provider import ProviderHealth, ProviderInfo, ProviderState, ProviderStatus
from iarnet.models.resources import GIB, Capacity, Resources
from iarnet.planning.node_selection import ABSENT_S, carrier, is_absent

NOW = datetime(2026, 1, 1, tzinfo=UTC)


def at(home: str, gib: int = 1, status: ProviderStatus = "active", age_s: float = 0.0) -> ProviderState:
    room = Resources(memory_bytes=gib * GIB)
    return ProviderState(
        info=ProviderInfo(id=f"docker-{home}", name=home, type="docker", home=home),
        status=status,
        capacity=Capacity(total=room, used=Resources(), available=room),
        health=ProviderHealth(reachable=status == "active"),
        seen_at=NOW - timedelta(seconds=age_s),
    )


@pytest.mark.parametrize(
    ("states", "runs_on", "ran_on", "expected"),
    [
        ([], "", "", "me"),
        ([at("me"), at("big", 9)], "", "", "me"),
        ([at("small", 1), at("big", 9)], "", "", "big"),
        ([at("small", 1), at("big", 9, "unreachable")], "", "", "small"),
        ([at("small", 1), at("gone", 9, age_s=ABSENT_S + 1)], "", "", "small"),
        ([at("gone", 9, age_s=ABSENT_S + 1)], "", "", "me"),
        ([at("me"), at("other")], "other", "", "other"),
        ([at("me"), at("gone", age_s=3600)], "gone", "", "gone"),
        ([at("me"), at("other")], "other me", "", "me"),
        ([at("me")], "forgotten", "", "me"),
        ([at("me"), at("other")], "", "other", "other"),
        ([at("me"), at("other")], "me", "other", "me"),
        ([at("me"), at("gone", age_s=3600)], "", "gone", "me"),
        ([at("me"), at("other", status="unreachable")], "", "other", "me"),
    ],
)
def test_the_carrier(states: list[ProviderState], runs_on: str, ran_on: str, expected: str) -> None:
    runs, ran = ({f"docker-{home}" for home in homes.split()} for homes in (runs_on, ran_on))
    assert carrier("me", states, runs, ran, NOW) == expected


def test_what_was_not_seen_for_a_minute_is_absent() -> None:
    assert not is_absent(at("me", age_s=ABSENT_S), NOW)
    assert is_absent(at("me", age_s=ABSENT_S + 0.1), NOW)
