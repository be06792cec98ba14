"""Affinity, anti-affinity, data locality and spreading over failure domains."""

from collections import Counter
from typing import Any

import pytest

from iarnet.errors import InsufficientCapacity
from iarnet.models.component import PlacementConstraints
from iarnet.models.placement import PlacementDemand
from iarnet.models.scheduler import PlacementContext
from iarnet.models.task_queue import QueueSnapshot
from iarnet.scheduling.placement.affinity import list_task_names, select_project_workloads
from iarnet.scheduling.queue.task_queue import plan_dispatch
from tests.unit.scheduling.placement.test_policies import build_own, build_peer, choose, dispatch
from tests.unit.scheduling.placement.test_scheduler import demand, provider
from tests.unit.scheduling.placement.test_split_scheduler import linked, place, running
from tests.unit.scheduling.queue.test_task_queue import build_spec, build_tasks

PLACES = {"a": ("eu", "dc1"), "b": ("eu", "dc1"), "c": ("eu", "dc2"), "d": ("us", "dc1")}
SITES = [linked(id, region=region, datacenter=datacenter) for id, (region, datacenter) in PLACES.items()]


def build_component(name: str, placement: dict[str, Any] | None = None, **more: Any) -> PlacementDemand:
    return demand(name, names=("shop", f"shop/{name}"), constraints=PlacementConstraints(**placement or {}), **more)


def test_labels_can_be_preferred_and_avoided() -> None:
    states = [provider("a", labels={"spot": "yes"}), provider("b"), provider("c", labels={"disk": "ssd"})]
    assert choose(states, {"affinity": ["disk=ssd"]}) == "c"
    assert choose(states, {"affinity": ["disk=tape"]}) == "a"
    assert choose(states, {"anti_affinity": ["spot=yes"]}) == "b"


def test_workloads_attract_and_repel() -> None:
    states, workloads = [build_own("a"), build_peer("b"), build_peer("c")], {"a": ("noisy",), "c": ("shop/db",)}
    assert choose(states, {"affinity": ["shop/db"]}, workloads=workloads) == "c"
    assert choose(states, {"anti_affinity": ["noisy"]}, workloads=workloads) == "b"


def test_affinity_sees_the_placements_of_the_same_pass() -> None:
    states = [build_own("a"), build_peer("b"), build_peer("c")]
    server = build_spec(name="server", placement={"providers": ["c"]})
    client = build_spec(placement={"affinity": ["server"]})
    assert dispatch(states, client, server, client) == [*"acc"]
    alone = build_spec(name="alone", count=4, placement={"anti_affinity": ["alone"]})
    assert dispatch(states, alone) == [*"abc", ""]


def test_task_that_avoids_an_application_holds_nobody_back() -> None:
    picky = build_spec(placement={"anti_affinity": ["shop"]})
    assert dispatch([build_own("a")], picky, build_spec(), workloads={"a": ("shop",)}) == ["", "a"]


def test_data_attracts() -> None:
    states = [build_own("a"), build_peer("b", datasets=["imagenet"]), build_peer("c")]
    assert choose(states, {"data": ["imagenet"]}) == "b"
    assert choose(states, {"data": ["shop/db/data"]}, volumes={"c": ("shop/db/data",)}) == "c"
    assert dispatch(states, build_spec(1000, count=2, placement={"data": ["imagenet"]})) == ["b", "a"]


@pytest.mark.parametrize(
    ("spread", "domains"),
    [(True, ["a", "b", "c", "d"]), ("datacenter", ["ab", "c", "d"]), ("region", ["abc", "d"])],
)
def test_arrays_and_replicas_are_spread_evenly(spread: bool | str, domains: list[str]) -> None:
    elements = dispatch(SITES, build_spec(count=12, placement={"spread": spread}))
    replicas = place([build_component("web", {"spread": spread}, replicas=12)], SITES)["web"]
    for counts in map(Counter, (elements, replicas)):
        assert {sum(counts[id] for id in domain) for domain in domains} == {12 // len(domains)}


def test_spreading_counts_the_running_elements_of_the_same_array_only() -> None:
    spec = build_spec(count=2, placement={"spread": "region"})
    (first, second), (other, _) = build_tasks(spec), build_tasks(spec, key="other")
    context = PlacementContext(workloads={"a": list_task_names(first), "d": list_task_names(other) * 2})
    snapshot = QueueSnapshot(queued=(second,), providers=SITES, max_concurrent=9, context=context)
    assert plan_dispatch(snapshot)[0].provider_id == "d"


def test_components_that_avoid_each_other_are_split() -> None:
    web, db = build_component("web", {"anti_affinity": ["shop/db"]}), build_component("db")
    for demands in ([web, db], [db, web]):
        assert len(set(place(demands, SITES).values())) == 2
    with pytest.raises(InsufficientCapacity, match="web avoids shop/db, so they need different nodes"):
        place([web, db], SITES[:1])


def test_component_with_data_stays_when_another_starts_to_avoid_it() -> None:
    web = build_component("web", {"anti_affinity": ["shop/db"]}, current=running("a"))
    assert place([web, build_component("db", current=running("a"), pinned="a")], SITES) == {"web": "b", "db": "a"}


@pytest.mark.parametrize(
    ("holder", "avoider", "chosen"),
    [("red", "red", ""), ("red", "blue", "a"), ("red", "default", "a"), ("default", "red", "a")],
)
def test_terms_match_only_workloads_of_the_same_project(holder: str, avoider: str, chosen: str) -> None:
    (noisy,) = build_tasks(build_spec(name="noisy"), key="other")
    context = PlacementContext(workloads={"a": list_task_names(noisy.model_copy(update={"project": holder}))})
    assert ("noisy" in select_project_workloads(context, avoider).workloads["a"]) == (not chosen)
    (task,) = build_tasks(build_spec(placement={"anti_affinity": ["noisy"]}))
    queued = (task.model_copy(update={"project": avoider}),)
    (decision,) = plan_dispatch(
        QueueSnapshot(queued=queued, providers=[build_own("a")], max_concurrent=9, context=context)
    )
    assert (decision.provider_id, decision.reason.isprintable()) == (chosen, True)
