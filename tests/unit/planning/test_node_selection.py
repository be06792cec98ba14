"""Choice of an application's controlling node."""

from datetime import UTC, datetime, timedelta

import pytest

from iarnet.models.provider import ProviderCapabilities, ProviderHealth, ProviderInfo, ProviderState, ProviderStatus
from iarnet.models.resources import GIB, Capacity, Resources
from iarnet.planning.node_selection import PROVIDER_STALE_AFTER_S, choose_controlling_node, is_provider_stale

NOW = datetime(2026, 1, 1, tzinfo=UTC)


def provider_on(home: str, gib: int = 1, status: ProviderStatus = "active", age_s: float = 0.0) -> ProviderState:
    memory = Resources(memory_bytes=gib * GIB)
    return ProviderState(
        info=ProviderInfo(id=f"docker-{home}", name=home, type="docker", home=home),
        status=status,
        capacity=Capacity(total=memory, used=Resources(), available=memory),
        health=ProviderHealth(reachable=status == "active"),
        seen_at=NOW - timedelta(seconds=age_s),
    )


@pytest.mark.parametrize(
    ("states", "runs_on", "ran_on", "expected"),
    [
        ([], "", "", "me"),
        ([provider_on("me"), provider_on("big", 9)], "", "", "me"),
        ([provider_on("small", 1), provider_on("big", 9)], "", "", "big"),
        ([provider_on("small", 1), provider_on("big", 9, "unreachable")], "", "", "small"),
        ([provider_on("small", 1), provider_on("gone", 9, age_s=PROVIDER_STALE_AFTER_S + 1)], "", "", "small"),
        ([provider_on("gone", 9, age_s=PROVIDER_STALE_AFTER_S + 1)], "", "", "me"),
        ([provider_on("me"), provider_on("other")], "other", "", "other"),
        ([provider_on("me"), provider_on("gone", age_s=3600)], "gone", "", "gone"),
        ([provider_on("me"), provider_on("other")], "other me", "", "me"),
        ([provider_on("me")], "forgotten", "", "me"),
        ([provider_on("me"), provider_on("other")], "", "other", "other"),
        ([provider_on("me"), provider_on("other")], "me", "other", "me"),
        ([provider_on("me"), provider_on("gone", age_s=3600)], "", "gone", "me"),
        ([provider_on("me"), provider_on("other", status="unreachable")], "", "other", "me"),
    ],
)
def test_chooses_controlling_node(states: list[ProviderState], runs_on: str, ran_on: str, expected: str) -> None:
    runs, ran = ({f"docker-{home}" for home in homes.split()} for homes in (runs_on, ran_on))
    assert choose_controlling_node("me", states, runs, ran, NOW) == expected


def test_node_that_runs_only_processes_controls_no_application() -> None:
    bare = provider_on("here", gib=8)
    info = bare.info.model_copy(update={"capabilities": ProviderCapabilities(workloads=("process",))})
    states = [bare.model_copy(update={"info": info}), provider_on("there")]
    assert choose_controlling_node("here", states, (), (), NOW) == "there"


def test_provider_is_stale_after_a_minute() -> None:
    assert not is_provider_stale(provider_on("me", age_s=PROVIDER_STALE_AFTER_S), NOW)
    assert is_provider_stale(provider_on("me", age_s=PROVIDER_STALE_AFTER_S + 0.1), NOW)
