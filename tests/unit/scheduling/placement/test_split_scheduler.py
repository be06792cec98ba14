"""Constraints, spreading, and the splitting of an application among providers with tunnels."""

from collections import Counter
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from iarnet.errors import InsufficientCapacity
from iarnet.models.component import PlacementConstraints
from iarnet.models.placement import PlacementDemand
from iarnet.models.provider import ProviderCapabilities, ProviderState
from iarnet.models.resources import GIB, MIB, Resources
from iarnet.scheduling.placement.provider_ranks import MAX_EXPLAINED_PROVIDERS
from iarnet.scheduling.placement.scheduler import place_components
from tests.unit.scheduling.placement.test_scheduler import demand, provider

SPREAD = PlacementConstraints(spread=True)


def linked(name: str, memory: int = GIB, **more: Any) -> ProviderState:
    return provider(name, memory, capabilities=ProviderCapabilities(tunnels=True), **more)


def on(*providers: str) -> PlacementConstraints:
    return PlacementConstraints(providers=providers)


def running(*providers: str) -> dict[int, tuple[str, ...]]:
    return {replica: (id,) for replica, id in enumerate(providers)}


def place(demands: list[PlacementDemand], states: list[ProviderState], **more: Any) -> dict[str, str]:
    """Return each component's providers, concatenated in the order of its replicas."""
    placement = place_components([[each] for each in demands], states, **more)
    return {
        d.component: "".join(placement.get_provider_id(d.component, n) or "?" for n in range(d.replicas))
        for d in demands
    }


@pytest.mark.parametrize(
    ("needs", "bad", "good", "reason"),
    [
        ({"constraints": on("x", "b")}, {}, {}, "requires provider x or b"),
        ({"constraints": PlacementConstraints(regions=("eu",))}, {"region": "us"}, {"region": "eu"}, "has us"),
        ({"constraints": PlacementConstraints(labels={"k": "v"})}, {}, {"labels": {"k": "v"}}, "label k=v"),
        ({"architectures": ("arm64",)}, {}, {"architecture": "arm64"}, "built for arm64, provider is amd64"),
        (
            {"needs_secrets": True},
            {"trusted_with_secrets": False, "node_id": "n1"},
            {},
            "`iarnet network trust add n1`",
        ),
        ({"peer_refusal": "a runtime"}, {"node_id": "n1"}, {}, "needs a runtime, which peers do not allow"),
        ({"pod_refusal": "runs as the user www"}, {"type": "kubernetes"}, {}, "web runs as the user www"),
        ({"container_options": ("tty",)}, {"capabilities": ProviderCapabilities(container_options=())}, {}, "tty"),
    ],
)
def test_filter_rejects_and_explains(
    needs: dict[str, Any], bad: dict[str, Any], good: dict[str, Any], reason: str
) -> None:
    [assignment] = place_components(
        [[demand("web", **needs)]], [provider("a", **bad), provider("b", **good)]
    ).assignments
    assert assignment.provider_id == "b"
    assert reason in assignment.rejections[0].reason
    with pytest.raises(InsufficientCapacity, match=reason):
        place([demand("web", **needs)], [provider("a", **bad)])


def test_own_provider_is_preferred_to_a_peer_that_fits_better() -> None:
    assert place([demand("web")], [linked("a", 100 * MIB, origin="discovered"), linked("b")]) == {"web": "b"}


def test_application_follows_its_constrained_component() -> None:
    demands = [demand("web"), demand("db", constraints=on("b"))]
    assert place(demands, [linked("a"), linked("b")]) == {"web": "b", "db": "b"}


def test_new_constraint_moves_one_component_or_without_tunnels_all() -> None:
    demands = [demand("web", current=running("a")), demand("db", constraints=on("b"), current=running("a"))]
    assert place(demands, [linked("a"), linked("b")]) == {"web": "a", "db": "b"}
    assert place(demands, [provider("a"), linked("b")]) == {"web": "b", "db": "b"}


def test_split_needs_tunnels() -> None:
    demands = [demand("web", 600 * MIB), demand("db", 600 * MIB)]
    assert set(place(demands, [provider("a"), linked("b"), linked("c")]).values()) == {"b", "c"}
    with pytest.raises(InsufficientCapacity, match="only providers with tunnels; these have none: a"):
        place(demands, [provider("a"), linked("b")])


def test_only_the_replicas_that_do_not_fit_go_elsewhere() -> None:
    web = demand("web", 400 * MIB, replicas=3, current=running("a"))
    assert place([web], [linked("a"), linked("b", 2 * GIB)]) == {"web": "aab"}
    with pytest.raises(InsufficientCapacity, match="already running there"):
        place([web], [provider("a"), provider("b", 2 * GIB)])


def test_shortage_evicts_only_what_has_grown() -> None:
    states = [linked("a", used=Resources(memory_bytes=GIB)), linked("b")]
    demands = [demand("web", current=running("a")), demand("api", current=running("a"), has_grown=True)]
    assert place(demands, states) == {"web": "a", "api": "b"}


def test_group_stays_together_in_a_split() -> None:
    groups = [[demand("db"), demand("backup", constraints=on("b"))], [demand("web", constraints=on("a"))]]
    assert place_components(groups, [linked("a"), linked("b")]).list_components("b") == ["db", "backup"]


@pytest.mark.parametrize(
    ("before", "providers", "after"),
    [
        ("", "abc", "abc"),
        ("cab", "abc", "cab"),
        ("aab", "ab", "aab"),
        ("aab", "abc", "acb"),
        ("aaabb", "abc", "acabb"),
    ],
)
def test_spreading_moves_as_few_replicas_as_possible(before: str, providers: str, after: str) -> None:
    web = demand("web", replicas=len(after), constraints=SPREAD, current=running(*before))
    assert place([web], [linked(id) for id in providers]) == {"web": after}


def test_spreading_counts_nodes_not_providers() -> None:
    states = [linked("a", node_id="one"), linked("b", node_id="one"), linked("c", node_id="two")]
    assert place([demand("web", replicas=2, constraints=SPREAD)], states) == {"web": "ac"}


def test_spreading_returns_to_the_surplus_instance() -> None:
    web = demand("web", replicas=3, constraints=SPREAD, current={0: ("a", "c"), 1: ("a",), 2: ("b",)})
    assert place([web], [linked(id) for id in "abc"]) == {"web": "cab"}


def test_placement_must_reach_the_rest_of_the_application() -> None:
    lost = linked("c", status="unreachable")
    assert place([demand("web")], [provider("a"), linked("b"), lost], anchors=[lost]) == {"web": "b"}
    with pytest.raises(InsufficientCapacity, match="rest of the application is on a, which has no tunnels"):
        place([demand("web", constraints=on("b"))], [provider("a"), linked("b")], anchors=[provider("a")])


def test_explanation_does_not_grow_with_the_network() -> None:
    states = [*(linked(f"p{n}", status="unreachable") for n in range(50)), linked("small", MIB)]
    [assignment] = place_components([[demand("web")]], [*states, *(linked(f"q{n}") for n in range(50))]).assignments
    assert len(assignment.scores) == len(assignment.rejections) == MAX_EXPLAINED_PROVIDERS
    assert "small" in [rejection.provider_id for rejection in assignment.rejections]


@given(
    st.lists(
        st.tuples(st.integers(1, 300), st.integers(1, 4), st.booleans(), st.sets(st.sampled_from("abcd"))), max_size=4
    ),
    st.lists(st.tuples(st.integers(100, 1500), st.booleans()), min_size=1, max_size=4),
)
def test_placement_is_valid_and_stable(
    wants: list[tuple[int, int, bool, set[str]]], offers: list[tuple[int, bool]]
) -> None:
    demands = [
        demand(
            f"c{n}",
            size * MIB,
            replicas=count,
            constraints=PlacementConstraints(providers=sorted(ids), spread=spread),
        )
        for n, (size, count, spread, ids) in enumerate(wants)
    ]
    states = {
        id: (linked if tunnels else provider)(id, size * MIB)
        for id, (size, tunnels) in zip("abcd", offers, strict=False)
    }
    try:
        placed = place(demands, list(states.values()))
    except InsufficientCapacity:
        return
    used: Counter[str] = Counter()
    for each in demands:
        for id in placed[each.component]:
            used[id] += each.resources.memory_bytes
            assert id in (each.constraints.providers or states)
    assert all(size <= states[id].capacity.total.memory_bytes for id, size in used.items())
    assert len(used) <= 1 or all(states[id].info.capabilities.tunnels for id in used)
    again = [each.model_copy(update={"current": running(*placed[each.component])}) for each in demands]
    assert place(again, list(states.values())) == placed, "an unchanged application does not move"
