"""The provider that each policy chooses, for applications and for queued work."""

from collections import Counter
from typing import Any

import pytest
from pydantic import ValidationError

from iarnet.errors import InsufficientCapacity, InvalidInput
from iarnet.models.component import PlacementConstraints
from iarnet.models.devices import Device, DeviceGrant
from iarnet.models.provider import LOCAL_CLUSTER_ID, ProviderState
from iarnet.models.resources import GIB, MIB, Resources
from iarnet.models.scheduler import POLICY_NAMES, NodeLocation, PlacementContext, PolicyName, ProviderAttributes
from iarnet.models.task import TaskResources, TaskSpec
from iarnet.models.task_queue import QueueSnapshot
from iarnet.scheduling.placement.policies import PLACEMENT_POLICIES
from iarnet.scheduling.placement.scheduler import place_components
from iarnet.scheduling.queue.task_queue import plan_dispatch, require_possible_fit
from tests.unit.scheduling.placement.test_scheduler import demand, provider
from tests.unit.scheduling.queue.test_task_queue import build_spec, build_tasks

BERLIN, PARIS, TOKYO = ({"latitude": n, "longitude": e} for n, e in ((52.5, 13.4), (48.9, 2.4), (35.7, 139.7)))


def build_own(id: str, reserved_mib: int = 0, **attributes: Any) -> ProviderState:
    reserved = Resources(memory_bytes=reserved_mib * MIB)
    return provider(id, reserved=reserved, attributes=ProviderAttributes(**attributes))


def build_peer(id: str, used_mib: int = 0, **attributes: Any) -> ProviderState:
    limit = provider(id).capacity.total
    peer = {
        "origin": "discovered",
        "node_id": id,
        "peer_limit": limit,
        "attributes": ProviderAttributes(**attributes),
    }
    return provider(id, used=Resources(memory_bytes=used_mib * MIB), **peer)


def add_gpu(state: ProviderState, gib: int, **fields: Any) -> ProviderState:
    total = state.capacity.total.model_copy(update={"gpu_millis": state.capacity.total.gpu_millis + 1000})
    devices = (*state.capacity.devices, Device(id=f"gpu{gib}", memory_bytes=gib * GIB, **fields))
    capacity = state.capacity.model_copy(update={"total": total, "available": total, "devices": devices})
    return state.model_copy(update={"capacity": capacity})


def dispatch(states: list[ProviderState], *specs: TaskSpec, **context: Any) -> list[str]:
    queued = tuple(build_tasks(*specs))
    snapshot = QueueSnapshot(
        queued=queued, providers=states, max_concurrent=1000, context=PlacementContext(**context)
    )
    chosen = {decision.task_id: decision.provider_id for decision in plan_dispatch(snapshot)}
    return [chosen[task.id] for task in queued]


def choose(states: list[ProviderState], placement: dict[str, Any], **context: Any) -> str:
    """Return the provider that a task and an application both get."""
    constraints = PlacementConstraints(**placement)
    spec = build_spec(placement=constraints)
    web = demand("web", constraints=constraints).model_copy(update={"resources": spec.resources.to_resources()})
    (chosen,) = place_components([[web]], states, PlacementContext(**context)).provider_ids
    assert dispatch(states, spec, **context) == [chosen]
    return chosen


SCENARIOS: dict[PolicyName, tuple[list[ProviderState], dict[str, Any]]] = {
    "first-fit": ([build_own("usual", 500), build_own("chosen"), build_peer("a")], {}),
    "bin-pack": ([build_own("usual"), build_peer("a"), build_peer("chosen", 500)], {}),
    "round-robin": ([build_own("usual"), build_peer("a"), build_peer("chosen")], {"turns": ("chosen", "usual", "a")}),
    "least-loaded": ([build_own("usual", 300), build_peer("a", 600), build_peer("chosen", 100)], {}),
    "weighted": ([build_own("usual"), build_peer("a"), build_peer("chosen", weight=1e6)], {}),
    "geographic": (
        [build_own("usual", **TOKYO), build_peer("a", **TOKYO), build_peer("chosen", **PARIS)],
        {"location": NodeLocation(**BERLIN)},
    ),
    "random": ([build_own("usual"), build_peer("a"), build_peer("chosen")], {"seed": 3}),
    "performance": ([build_own("usual"), build_peer("a", performance=2), build_peer("chosen", performance=3)], {}),
    "cost": (
        [build_own("usual", core_price=3), build_peer("a", core_price=2), build_peer("chosen", core_price=1.99)],
        {},
    ),
    "energy": (
        [build_own("usual"), build_peer("a", core_watts=8), build_peer("chosen", core_watts=10, performance=2)],
        {},
    ),
}


def test_every_policy_has_weights() -> None:
    assert tuple(PLACEMENT_POLICIES) == POLICY_NAMES


@pytest.mark.parametrize("policy", POLICY_NAMES[1:])
def test_policy_chooses_differently_from_the_default(policy: PolicyName) -> None:
    states, context = SCENARIOS[policy]
    assert choose(states, {}, **context) == "usual"
    assert choose(states, {}, policy=policy, **context) == "chosen"
    assert choose(states, {"policy": policy}, **context) == "chosen"
    assert choose(states, {"policy": "default"}, policy=policy, **context) == "usual"


def test_only_the_default_policy_prefers_the_own_cluster() -> None:
    states = [build_own(LOCAL_CLUSTER_ID, core_price=1), build_peer("peer")]
    assert [choose(states, {}), choose(states, {}, policy="cost")] == [LOCAL_CLUSTER_ID, "peer"]


def test_round_robin_rotates_within_a_pass() -> None:
    states = [build_own("a"), build_peer("b"), build_peer("c")]
    assert dispatch(states, build_spec(count=5), policy="round-robin", turns=("a",)) == [*"bcabc"]


@pytest.mark.parametrize(("policy", "share"), [("weighted", 0.75), ("random", 0.5)])
def test_draws_follow_the_weights_across_seeds_and_within_a_pass(policy: PolicyName, share: float) -> None:
    states, web = [build_own("a"), build_own("b", weight=3)], [[demand("web")]]
    contexts = (PlacementContext(policy=policy, seed=seed) for seed in range(400))
    across = Counter(place_components(web, states, context).provider_ids[0] for context in contexts)
    within = Counter(dispatch(states, build_spec(8, count=100), policy=policy))
    assert [across["b"] / 400, within["b"] / 100] == pytest.approx([share, share], abs=0.06)


def test_geographic_falls_back_to_datacenter_and_region() -> None:
    places = {"a": ("us", "dc1"), "b": ("eu", "dc2"), "c": ("eu", "dc1")}
    states = [provider(id, 10 * MIB, region=region, datacenter=dc) for id, (region, dc) in places.items()]
    here = NodeLocation(region="eu", datacenter="dc1")
    assert dispatch(states, build_spec(count=3), policy="geographic", location=here) == [*"cba"]


def test_unknown_policy_is_refused_with_the_known_ones() -> None:
    with pytest.raises(ValidationError, match="'first-fit', 'bin-pack'"):
        PlacementConstraints(policy="cheapest")


def test_application_has_one_policy() -> None:
    web, db = (demand(n, constraints=PlacementConstraints(policy=p)) for n, p in (("web", "cost"), ("db", "energy")))
    with pytest.raises(InvalidInput, match="web selects the policy cost, and db selects energy"):
        place_components([[web], [db]], [build_own("a")])
    assert place_components([[demand("db")], [web]], [build_own("a")]).policy == "cost"


@pytest.mark.parametrize("policy", ["default", "bin-pack", "least-loaded", "performance", "cost"])
def test_work_without_gpus_stays_off_gpu_machines(policy: PolicyName) -> None:
    assert choose([add_gpu(build_own("a", 10), 40), build_own("b")], {}, policy=policy) == "b"


def test_default_policy_takes_the_best_free_gpus_first() -> None:
    taken = add_gpu(add_gpu(build_own("a"), 8), 80).model_copy(
        update={"granted": (DeviceGrant(device_id="gpu80"),), "reserved": Resources(gpu_millis=1000)}
    )
    states = [taken, add_gpu(build_own("b"), 40, utilization=0.5), add_gpu(build_own("c"), 40)]
    spec = TaskSpec(image="cuda", count=4, resources=TaskResources(cpu_millis=10, gpu_millis=1000))
    assert dispatch(states, spec) == ["c", "b", "a", ""]


def test_lowest_fitting_quote_wins_a_bid() -> None:
    states = [
        build_own("own", core_price=3),
        build_peer("dear", core_price=2),
        build_peer("cheap", core_price=1),
        provider("tiny", MIB),
    ]
    assert choose(states, {"max_price": 0.03}) == "cheap"
    assert choose(states, {"max_price": 0.03, "policy": "default"}) == "own"
    assert dispatch(states, build_spec(1000, count=3, placement={"max_price": 0.02})) == ["cheap", "dear", ""]
    with pytest.raises(InsufficientCapacity, match=r"pays at most 0\.001 per hour, provider quotes 0\.03"):
        require_possible_fit(build_spec(placement={"max_price": 0.001}), states[:3])


def test_assignment_keeps_the_quote_of_all_replicas() -> None:
    web = demand("web", GIB // 4, replicas=3, constraints=PlacementConstraints(max_price=0.1))
    (assignment,) = place_components([[web]], [build_own("a", memory_price=0.4)]).assignments
    assert assignment.quote == 0.3
