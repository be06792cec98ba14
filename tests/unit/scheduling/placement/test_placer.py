"""The placer's shortcuts give the results of the full ranking, and its local search only saves."""

from random import Random

import pytest

from iarnet.models.component import PlacementConstraints
from iarnet.models.placement import PlacementDemand
from iarnet.models.provider import ProviderState
from iarnet.models.resources import GIB, MIB, ProviderLimits, Resources
from iarnet.models.scheduler import POLICY_NAMES, PlacementContext, PolicyName
from iarnet.scheduling.placement.placer import Booking, Placer, place
from tests.unit.scheduling.placement.test_policies import build_own, dispatch
from tests.unit.scheduling.placement.test_scheduler import demand
from tests.unit.scheduling.queue.test_task_queue import build_spec
from tools.bench.placement_cases import build_peer as build_priced_peer
from tools.bench.placement_cost import compare_case, draw_case

RULES = [
    {},
    {"spread": "region"},
    {"spread": True},
    {"affinity": ["d0"]},
    {"anti_affinity": ["d1"]},
    {"max_price": 0.1},
    {"regions": ["region-1", "region-2"]},
]


def draw_provider(number: int, rng: Random) -> ProviderState:
    cores, gib, gpus = rng.randint(1, 8), rng.randint(2, 12), rng.choice((0, 0, 2))
    state = build_priced_peer(
        number, Resources(cpu_millis=1000 * cores, memory_bytes=gib * GIB, gpu_millis=1000 * gpus), rng
    )
    # Two providers share a machine, and some have no limit on CPU.
    info = state.info.model_copy(
        update={"node_id": "", "machine": "shared", "region": "region-1"} if number < 2 else {}
    )
    return state.model_copy(update={"info": info, "limits": rng.choice((state.limits, ProviderLimits()))})


def draw_demand(number: int, rng: Random) -> PlacementDemand:
    cores, gib, gpu_millis = rng.randint(1, 3), rng.randint(1, 4), rng.choice((0, 0, 600, 1000))
    return PlacementDemand(
        component="task",
        resources=Resources(cpu_millis=1000 * cores, memory_bytes=gib * GIB, gpu_millis=gpu_millis),
        names=(f"d{number}",),
        array=f"d{number}",
        constraints=PlacementConstraints(**rng.choice(RULES)),
    )


@pytest.mark.parametrize("policy", POLICY_NAMES)
def test_choice_is_the_first_of_the_full_ranking(policy: PolicyName) -> None:
    for seed in range(3):
        rng = Random(f"{policy}{seed}")
        states, demands = [draw_provider(n, rng) for n in range(7)], [draw_demand(n, rng) for n in range(4)]
        placer, bookings = Placer(states, PlacementContext(policy=policy, seed=seed)), list[Booking]()
        for chosen in rng.choices(demands, k=30):
            excluded = frozenset(state.info.id for state in rng.sample(states, rng.randint(0, 2)))
            expected = next((id for id in placer.rank(chosen).eligible if id not in excluded), "")
            assert placer.choose(chosen, excluded) == expected
            if expected:
                bookings.append(placer.reserve(chosen, expected))
            if bookings and rng.random() < 0.25:
                placer.release(bookings.pop(rng.randrange(len(bookings))))


def test_local_search_gives_the_cheap_provider_to_the_task_that_saves_most() -> None:
    states = [build_own("cheap", memory_price=1), build_own("dear", memory_price=5)]
    assert place([demand("small", 300 * MIB), demand("large", 900 * MIB)], states, "cost") == ["dear", "cheap"]
    assert dispatch(states, build_spec(300), build_spec(900), policy="cost") == ["dear", "cheap"]
    bids = [build_spec(mib, placement={"max_price": 9}) for mib in (300, 900)]
    assert dispatch(states, *bids) == ["cheap", "dear"]


def test_local_search_respects_constraints() -> None:
    states = [build_own("cheap", memory_price=1), build_own("dear", memory_price=5)]
    small = demand("small", 300 * MIB, constraints=PlacementConstraints(providers=("cheap",)))
    assert place([small, demand("large", 900 * MIB)], states, "cost") == ["cheap", "dear"]
    placer = Placer(states, PlacementContext(policy="cost"))
    booking = placer.place(demand("small", 300 * MIB), frozenset({"dear"}))
    placer.place(demand("large", 900 * MIB))
    placer.improve()
    assert booking
    assert booking.provider_id == "cheap"


@pytest.mark.parametrize("seed", range(5))
def test_local_search_overcommits_nothing(seed: int) -> None:
    sizes, states = draw_case(Random(seed))
    chosen = place([PlacementDemand(component="task", resources=size) for size in sizes], states, "cost")
    for state in states:
        here = (size for size, id in zip(sizes, chosen, strict=True) if id == state.info.id)
        assert sum(here, Resources()).minus(state.capacity.total) == Resources()


def test_cost_is_near_the_optimum() -> None:
    gaps = [compare_case(seed).gap for seed in range(10)]
    assert min(gaps) >= -1e-6
    assert sum(gaps) / len(gaps) <= 0.03
