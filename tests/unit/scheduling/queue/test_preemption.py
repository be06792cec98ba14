"""Which work `plan_dispatch` preempts, and that it starts a gang only as a whole."""

from collections import Counter
from collections.abc import Sequence
from datetime import timedelta
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from iarnet.errors import InsufficientCapacity
from iarnet.models.devices import Device, DeviceGrant, DeviceNeeds
from iarnet.models.preemption import Preemption
from iarnet.models.provider import ProviderState
from iarnet.models.resources import MIB, Resources
from iarnet.models.task import Task, TaskResources, TaskSpec
from iarnet.models.task_queue import ProviderRefusal
from iarnet.scheduling.queue.task_lifecycle import begin_attempt, build_task_lease, mark_preempted
from iarnet.scheduling.queue.task_queue import QueueDecision, require_possible_fit
from tests.unit.scheduling.queue.test_task_queue import NOW, build_peer, build_provider, build_spec, build_tasks, plan


def start(*specs: TaskSpec, on: str = "p") -> list[Task]:
    """Return active tasks, the oldest first."""
    tasks = build_tasks(*specs, key=f"active on {on}")
    return [begin_attempt(task, on, NOW + timedelta(seconds=age)) for age, task in enumerate(tasks)]


def fill(id: str, mib: int, active: Sequence[Task], application_mib: int = 0) -> ProviderState:
    held = sum(get_mib(task) for task in active if task.attempts[-1].provider_id == id)
    return build_provider(id, mib, held + application_mib)


def get_mib(task: Task) -> int:
    return task.spec.resources.memory_bytes // MIB


def list_victims(decisions: Sequence[QueueDecision], active: Sequence[Task]) -> list[int]:
    """Return the positions of the victims in `active`."""
    ids = [task.id for task in active]
    return sorted(ids.index(lease.component) for each in decisions for lease in each.victims)


def mark(active: Sequence[Task], decisions: Sequence[QueueDecision]) -> list[Task]:
    by = {lease.component: each.task_id for each in decisions for lease in each.victims}
    marks = {id: Preemption(task_id=task_id, node="here", priority=1, time=NOW) for id, task_id in by.items()}
    return [mark_preempted(task, marks[task.id]) if task.id in marks else task for task in active]


@pytest.mark.parametrize(
    ("holders", "needed_mib", "expected"),
    [
        pytest.param([(50, 5), (50, 6)], 50, [], id="never an equal or a higher priority"),
        pytest.param([(50, 0), (50, 0)], 50, [1], id="the youngest"),
        pytest.param([(50, 0), (50, 1)], 50, [0], id="the lowest"),
        pytest.param([(60, 0), (20, 0), (20, 0)], 40, [0], id="the fewest"),
        pytest.param([(60, 1), (20, 0), (20, 0)], 40, [1, 2], id="two low ones before a higher one"),
        pytest.param([(60, 5), (40, 0)], 50, [], id="none in vain"),
    ],
)
def test_choice_of_victims(holders: list[tuple[int, int]], needed_mib: int, expected: list[int]) -> None:
    active = start(*(build_spec(mib, priority=priority) for mib, priority in holders))
    decisions = plan(build_tasks(build_spec(needed_mib, priority=5)), [fill("p", 100, active)], active=active)
    assert list_victims(decisions, active) == expected


def test_free_capacity_comes_first_and_opting_out_protects() -> None:
    active, queued = start(build_spec(50), build_spec(50, preemptible=False)), build_tasks(build_spec(50, priority=1))
    full = fill("p", 100, active)
    assert plan(queued, [full, build_provider("q", 50)], active=active) == [QueueDecision(queued[0].id, "q")]
    assert list_victims(plan(queued, [full], active=active), active) == [0]


def test_victim_is_the_holder_of_the_required_device() -> None:
    def build_gpu_spec(**fields: Any) -> TaskSpec:
        return TaskSpec(image="busybox", resources=TaskResources(memory_bytes=8 * MIB, gpu_millis=1000), **fields)

    grants = tuple(DeviceGrant(device_id=model) for model in ("A100", "T4"))
    holders = start(build_gpu_spec(priority=1), build_gpu_spec())
    active = [task.update_attempt(devices=(grant,)) for task, grant in zip(holders, grants, strict=True)]
    state, gpus = fill("p", 100, active), Resources(gpu_millis=2000)
    devices = tuple(Device(id=grant.device_id, model=grant.device_id) for grant in grants)
    capacity = state.capacity.model_copy(update={"total": state.capacity.total + gpus, "devices": devices})
    state = state.model_copy(update={"capacity": capacity, "granted": grants, "reserved": state.reserved + gpus})
    for needs, expected in ((DeviceNeeds(), [1]), (DeviceNeeds(gpu_models=("A100",)), [0])):
        queued = build_tasks(build_gpu_spec(priority=5, devices=needs))
        assert list_victims(plan(queued, [state], active=active), active) == expected


def test_freed_capacity_is_kept_while_other_victims_stop() -> None:
    active, queued = start(build_spec(50, count=2)), build_tasks(build_spec(100, priority=1), build_spec(10))
    stopping = mark(active, plan(queued, [fill("p", 100, active)], active=active))[:1]
    large, small = plan(queued, [fill("p", 100, stopping)], active=stopping)
    assert (large.victims, large.awaited, small.provider_id) == ((), {"p"}, "")


def test_gang_and_allocation_are_preempted_whole() -> None:
    queued = build_tasks(build_spec(40, priority=1))
    gang = start(build_spec(50, count=2, gang=True))
    assert list_victims(plan(queued, [fill("p", 100, gang)], active=gang), gang) == [0, 1]
    allocation = start(build_spec(100))[0].model_copy(update={"kind": "allocation"})
    (member,) = build_tasks(build_spec(50, allocation=allocation.id, priority=-5), key="member")
    active = [begin_attempt(member, "p", NOW), allocation]
    assert list_victims(plan(queued, [build_provider("p", 100, 100)], active=active), active) == [0, 1]


def test_owner_preempts_a_borrower_that_has_opted_out() -> None:
    lease = build_task_lease(start(build_spec(100))[0]).model_copy(update={"preemptible": False, "priority": 3})
    for priority, expected in ((3, ()), (4, (lease,))):
        queued = build_tasks(build_spec(50, priority=priority))
        assert plan(queued, [build_provider("p", 100, 100)], borrowed=[lease])[0].victims == expected


def test_victims_on_a_peer_are_left_to_its_owner_and_only_one_place_makes_room() -> None:
    there, here = start(build_spec(100), on="peer"), start(build_spec(100))
    peer = build_peer("peer", limit_mib=100, share_mib=100).model_copy(
        update={"reserved": fill("p", 100, here).reserved}
    )
    queued = build_tasks(build_spec(50, priority=1))
    (decision,) = plan(queued, [peer], active=there)
    assert (decision.victims, decision.owners) == ((), ("peer",))
    states, active = [peer, fill("p", 100, here)], [*there, *here]
    (decision,) = plan(queued, states, active=active)
    assert (list_victims([decision], active), decision.owners) == ([1], ())
    (decision,) = plan(queued, states, active=active, nominations={queued[0].id: "peer"})
    assert (decision.victims, decision.owners) == ((), ("peer",))


def test_gang_uses_the_part_of_a_peer_that_was_not_refused() -> None:
    queued = build_tasks(build_spec(10, count=4, gang=True))
    states = [build_peer(id, limit_mib=100, share_mib=100) for id in "ab"]
    refusals = [ProviderRefusal(id, "Full.", queued[0].spec.resources.to_resources(), instances=3) for id in "ab"]
    assert Counter(each.provider_id for each in plan(queued, states, refusals=refusals)) == {"a": 2, "b": 2}
    waiting = plan(queued, states[:1], refusals=refusals)
    assert all("a: Full. Its gang starts as a whole, and 2 of 4 members fit" in each.reason for each in waiting)


def test_gang_that_needs_a_peer_leaves_its_own_node_open_to_the_gang_of_that_peer() -> None:
    states = [build_provider("p", 50), build_peer("peer", limit_mib=50, share_mib=50)]
    queued = build_tasks(build_spec(50, count=2, gang=True), build_spec(10))
    decisions = plan(queued, states, refusals=[ProviderRefusal("peer", "Its own tasks come first.")])
    assert not any(each.provider_id or each.awaited for each in decisions)


def test_gang_that_can_never_fit_is_refused() -> None:
    states = [build_provider("p", 100, 100), build_peer("peer", limit_mib=50, share_mib=0)]
    require_possible_fit(build_spec(40, count=3, gang=True), states)
    with pytest.raises(InsufficientCapacity, match="room for 3 of its 4 members"):
        require_possible_fit(build_spec(40, count=4, gang=True), states)


_SPECS = st.builds(
    lambda mib, priority, preemptible, count: build_spec(
        mib, priority=priority, preemptible=preemptible, count=count, gang=count > 1
    ),
    st.integers(8, 60),
    st.integers(0, 3),
    st.sampled_from([True, True, False]),
    st.sampled_from([1, 1, 1, 2, 3]),
)


@given(
    st.lists(st.tuples(st.lists(_SPECS, max_size=4), st.integers(0, 40), st.integers(0, 30)), min_size=1, max_size=3),
    st.lists(_SPECS, min_size=1, max_size=6),
    st.integers(0, 12),
)
def test_any_plan_is_safe(
    hosts: list[tuple[list[TaskSpec], int, int]], specs: list[TaskSpec], free_slots: int
) -> None:
    active = [task for n, (held, _, _) in enumerate(hosts) for task in start(*held, on=f"p{n}")]
    free = {f"p{n}": free_mib for n, (_, free_mib, _) in enumerate(hosts)}
    totals = [sum(each.resources.memory_bytes * each.count for each in held) // MIB + a + b for held, a, b in hosts]
    states = [fill(id, totals[n], active, hosts[n][2]) for n, id in enumerate(free)]
    queued, slots = build_tasks(*specs), len(active) + free_slots
    tasks = {task.id: task for task in (*active, *queued)}
    decisions = plan(queued, states, slots, active=active)

    started = {each.task_id: each.provider_id for each in decisions if each.provider_id}
    assert sorted(each.task_id for each in decisions) == sorted(task.id for task in queued)
    assert all(bool(each.provider_id) != bool(each.reason) for each in decisions)
    assert len(started) <= free_slots
    assert all(sum(get_mib(tasks[id]) for id in started if started[id] == host) <= free[host] for host in free)
    assert all(member in started for id in started for member in tasks[id].gang)

    victims = [(tasks[lease.component], tasks[each.task_id]) for each in decisions for lease in each.victims]
    stopped = {victim.id for victim, _ in victims}
    assert len(stopped) == len(victims)
    assert all(victim.spec.preemptible and victim.spec.priority < by.spec.priority for victim, by in victims)
    assert all(stopped.issuperset(victim.gang) for victim, _ in victims)

    # The first task of the queue needs no further victims, and starts once they are gone.
    if (first := decisions[0]).victims:
        assert not plan(queued, states, slots, active=mark(active, [first]))[0].victims
        rest = [task for task in active if task.id not in {lease.component for lease in first.victims}]
        freed = [fill(id, totals[n], rest, hosts[n][2]) for n, id in enumerate(free)]
        assert plan(queued, freed, slots, active=rest)[0].provider_id
