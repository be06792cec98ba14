"""Provider filtering, scoring and capacity errors."""

from datetime import UTC, datetime
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from iarnet.errors import InsufficientCapacity
from iarnet.models.placement import PlacementDemand
from iarnet.models.provider import LOCAL_CLUSTER_ID, LOCAL_PROVIDER_ID, ProviderHealth, ProviderInfo, ProviderState
from iarnet.models.resources import GIB, MIB, Capacity, Resources
from iarnet.scheduling.placement.capacity import free_resources
from iarnet.scheduling.placement.scheduler import place_components


def provider(name: str, memory: int = GIB, **more: object) -> ProviderState:
    total = Resources(cpu_millis=2000, memory_bytes=memory, storage_bytes=10 * GIB)
    used = more.pop("used", Resources())
    fields = {k: more.pop(k) for k in ("reserved", "managed_usage", "status") if k in more}
    return ProviderState(
        info=ProviderInfo(id=name, name=name, **({"type": "memory"} | more)),
        capacity=Capacity(total=total, used=used, available=total.minus(used)),
        health=ProviderHealth(reachable=True),
        seen_at=datetime(2026, 1, 1, tzinfo=UTC),
        **{"status": "active", **fields},
    )


def demand(name: str, memory: int = 100 * MIB, **more: object) -> PlacementDemand:
    return PlacementDemand(component=name, resources=Resources(memory_bytes=memory), **more)


def test_error_without_providers_has_hint() -> None:
    with pytest.raises(InsufficientCapacity, match="No provider is available") as error:
        place_components([[demand("web")]], [])
    assert "Docker" in error.value.hint


@pytest.mark.parametrize(
    ("cluster_memory", "history", "chosen"),
    [
        (64 * GIB, {}, LOCAL_CLUSTER_ID),
        (50 * MIB, {}, LOCAL_PROVIDER_ID),
        (64 * GIB, {"preferred": {LOCAL_PROVIDER_ID}}, LOCAL_PROVIDER_ID),
        (64 * GIB, {"former": {LOCAL_PROVIDER_ID}}, LOCAL_PROVIDER_ID),
        (50 * MIB, {"former": {LOCAL_CLUSTER_ID}}, LOCAL_PROVIDER_ID),
    ],
)
def test_own_cluster_is_preferred_for_new_apps(cluster_memory: int, history: dict[str, Any], chosen: str) -> None:
    states = [provider(LOCAL_PROVIDER_ID), provider(LOCAL_CLUSTER_ID, cluster_memory, origin="external")]
    assert place_components([[demand("web")]], states, **history).provider_ids == (chosen,)


def test_each_rejection_has_reason() -> None:
    states = [
        provider("small", 50 * MIB),
        provider("gone", status="unreachable"),
        provider("big"),
    ]
    assignment = place_components([[demand("web")]], states).assignments[0]
    assert assignment.provider_id == "big"
    assert {r.provider_id: r.filter for r in assignment.rejections} == {"small": "resources", "gone": "status"}
    assert "100 MiB requested, 50 MiB free" in next(
        r.reason for r in assignment.rejections if r.provider_id == "small"
    )


def test_capacity_error_names_largest_component_and_what_fits() -> None:
    group = [demand("postgres"), demand("web", 50 * MIB, replicas=100)]
    with pytest.raises(
        InsufficientCapacity,
        match=r"host web, postgres: p: .*free: 18 of 100 replicas of web \(50 MiB each\) fit; q: .* draining",
    ) as error:
        place_components([group], [provider("p", 1000 * MIB), provider("q", status="draining")], app="shop")
    assert error.value.component == "web"
    assert "`iarnet retry shop --set web.replicas=18`" in error.value.hint
    with pytest.raises(InsufficientCapacity) as error:
        place_components([group], [provider("p", 100 * MIB)], app="shop")
    assert "`iarnet retry shop --set web.memory=128Mi`" in error.value.hint


@pytest.mark.parametrize(
    ("requested", "override"),
    [({"cpu_millis": 64_000}, "cpu="), ({"gpu_millis": 1000}, "gpu=0"), ({"storage_bytes": 2**60}, "storage=1Gi")],
)
def test_hint_reduces_scarce_resource(requested: dict[str, int], override: str) -> None:
    oversized = PlacementDemand(component="web", resources=Resources(**requested))
    with pytest.raises(InsufficientCapacity) as error:
        place_components([[demand("postgres"), oversized]], [provider("p", 1000 * MIB)], app="shop")
    assert f"`iarnet retry shop --set web.{override}" in error.value.hint


def test_connected_components_are_colocated() -> None:
    states = [provider("p", 250 * MIB), provider("q", 400 * MIB)]
    placement = place_components([[demand("a"), demand("b"), demand("c")]], states)
    assert {a.provider_id for a in placement.assignments} == {"q"}


def test_group_fails_if_pinned_provider_is_too_small() -> None:
    states = [provider("p"), provider("q", 50 * MIB)]
    with pytest.raises(InsufficientCapacity, match="db is pinned to q"):
        place_components([[demand("db", pinned="q", pinned_because="its data is there"), demand("web")]], states)


def test_group_pinned_to_two_providers_is_rejected() -> None:
    with pytest.raises(InsufficientCapacity) as error:
        place_components(
            [[demand("a", pinned="p"), demand("b", pinned="q")]], [provider("p"), provider("q")], app="shop"
        )
    assert "`iarnet volumes ls shop`" in error.value.hint


def test_free_resources_count_foreign_usage_and_reservations_once() -> None:
    state = provider(
        "p",
        1000 * MIB,
        used=Resources(memory_bytes=600 * MIB),
        managed_usage=Resources(memory_bytes=200 * MIB),
        reserved=Resources(memory_bytes=300 * MIB),
    )
    assert free_resources(state).memory_bytes == 300 * MIB


def test_ties_go_to_internal_then_external_then_discovered_providers() -> None:
    states = [provider("a", origin="discovered"), provider("b", origin="external"), provider("c", origin="internal")]
    assert [place_components([[demand("web")]], states[:n]).assignments[0].provider_id for n in (3, 2, 1)] == [*"cba"]


@given(
    st.lists(st.lists(st.integers(1, 400), min_size=1, max_size=4), max_size=6),
    st.lists(st.integers(100, 1000), min_size=1, max_size=4),
)
def test_nothing_is_oversubscribed(wants: list[list[int]], sizes: list[int]) -> None:
    groups = [[demand(f"c{i}-{j}", m * MIB) for j, m in enumerate(g)] for i, g in enumerate(wants)]
    states = [provider(f"p{i}", m * MIB) for i, m in enumerate(sizes)]
    try:
        placement = place_components(groups, states)
    except InsufficientCapacity:
        return
    for i, size in enumerate(sizes):
        here = [d for g in groups for d in g if placement.get_provider_id(d.component) == f"p{i}"]
        assert sum(d.resources.memory_bytes for d in here) <= size * MIB
