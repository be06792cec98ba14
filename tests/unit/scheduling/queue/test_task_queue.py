"""The order in which queued tasks start, and the refusal of those that never can."""

from collections.abc import Sequence
from datetime import UTC, datetime
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from iarnet.errors import DependencyCycle, InsufficientCapacity
from iarnet.models.job import JobRun
from iarnet.models.provider import ProviderCapabilities, ProviderState
from iarnet.models.resources import MIB, ProviderLimits, Resources
from iarnet.models.task import Task, TaskResources, TaskSpec
from iarnet.models.task_queue import ProviderRefusal, QueueSnapshot
from iarnet.scheduling.placement.capacity import limit_capacity
from iarnet.scheduling.queue.task_graph import expand_submission
from iarnet.scheduling.queue.task_lifecycle import begin_attempt, build_task_lease
from iarnet.scheduling.queue.task_queue import QueueDecision, plan_dispatch, require_possible_fit
from tests.unit.scheduling.placement.test_scheduler import provider

NOW = datetime(2026, 1, 1, tzinfo=UTC)


def build_spec(mib: int = 10, **fields: Any) -> TaskSpec:
    return TaskSpec(image="busybox", resources=TaskResources(cpu_millis=10, memory_bytes=mib * MIB), **fields)


def build_tasks(*specs: TaskSpec, key: str = "key") -> list[Task]:
    return expand_submission(specs, key, "tester", NOW)


def build_provider(id: str, mib: int, reserved_mib: int = 0) -> ProviderState:
    state = provider(id, reserved=Resources(memory_bytes=reserved_mib * MIB))
    capacity = limit_capacity(state.capacity, Resources(), ProviderLimits(memory_bytes=mib * MIB), Resources())
    return state.model_copy(update={"capacity": capacity})


def build_peer(id: str, *, limit_mib: int, share_mib: int, remote_id: str = "local-docker") -> ProviderState:
    state, limit = build_provider(id, share_mib), build_provider(id, limit_mib).capacity.total
    info = state.info.model_copy(update={"node_id": id, "remote_id": remote_id, "peer_limit": limit})
    return state.model_copy(update={"info": info})


def plan(queued: list[Task], states: Sequence[ProviderState], slots: int = 100, **fields: Any) -> list[QueueDecision]:
    """Plan from a snapshot that has been serialized, as that of a simulation may be."""
    snapshot = QueueSnapshot(queued=tuple(queued), providers=tuple(states), max_concurrent=slots, **fields)
    return plan_dispatch(QueueSnapshot.model_validate_json(snapshot.model_dump_json()))


def list_providers(queued: list[Task], active: list[Task], *states: ProviderState) -> list[str]:
    chosen = {each.task_id: each.provider_id for each in plan(queued, states, active=active)}
    return [chosen[task.id] for task in queued]


def test_provider_of_adopted_applications_runs_only_their_jobs() -> None:
    adopted = build_peer("far", limit_mib=100, share_mib=100, remote_id="local-docker@origin")
    job, task = build_tasks(build_spec(placement={"providers": ["far"]}, count=2))
    job = job.model_copy(update={"job": JobRun(app="shop", component="web")})
    assert list_providers([job, task], [], adopted) == ["far", ""]


def test_small_tasks_do_not_starve_a_large_one_but_start_elsewhere() -> None:
    active = [begin_attempt(task, "big", NOW) for task in build_tasks(build_spec(50), key="earlier")]
    queued = build_tasks(build_spec(80), build_spec(10, count=2))
    assert list_providers(queued, active, build_provider("big", 100, 50), build_provider("small", 10)) == [
        "",
        "small",
        "",
    ]


def build_machine(mib: int, reserved_mib: int = 0) -> list[ProviderState]:
    """Return the providers `container` and `process` of one machine."""
    states = [build_provider(workload, mib, reserved_mib) for workload in ("container", "process")]
    infos = [{"machine": "local", "capabilities": ProviderCapabilities(workloads=(s.info.id,))} for s in states]
    return [s.model_copy(update={"info": s.info.model_copy(update=i)}) for s, i in zip(states, infos, strict=True)]


def build_process(mib: int) -> TaskSpec:
    return build_spec(mib).model_copy(update={"type": "process", "image": "", "command": ("true",)})


def test_providers_of_one_machine_share_its_capacity_and_its_queue() -> None:
    queued = build_tasks(build_process(60), build_spec(60))
    assert list_providers(queued, [], *build_machine(100)) == ["process", ""]
    active, queued = (
        [begin_attempt(queued[0], "process", NOW)],
        build_tasks(build_spec(60), build_process(10), key="b"),
    )
    assert list_providers(queued, active, *build_machine(100, 60)) == ["", ""]


def test_task_that_waits_for_an_application_holds_nobody_back() -> None:
    assert list_providers(build_tasks(build_spec(80), build_spec()), [], build_provider("p", 100, 50)) == ["", "p"]


def test_waiting_tasks_name_the_slot_limit_and_a_refusal() -> None:
    queued, states = build_tasks(build_spec(count=2)), [build_provider("p", 100)]
    assert "tasks.max_concurrent" in plan(queued, states, 1)[1].reason
    assert plan(queued, states, refusals=[ProviderRefusal("p", "It is full.")])[0].reason.endswith("p: It is full.")


@given(
    st.lists(st.tuples(st.integers(8, 40), st.integers(0, 2)), min_size=1, max_size=20),
    st.integers(40, 200),
    st.integers(1, 20),
)
def test_one_provider_serves_the_longest_prefix_that_fits(tasks: list[tuple[int, int]], mib: int, slots: int) -> None:
    queued = build_tasks(*(build_spec(size, priority=priority) for size, priority in tasks))
    order = sorted(range(len(tasks)), key=lambda n: (-tasks[n][1], n))
    fitting = [n for k, n in enumerate(order) if k < slots and sum(tasks[m][0] for m in order[: k + 1]) <= mib]
    decisions = plan(queued, [build_provider("p", mib)], slots)
    assert [each.task_id for each in decisions if each.provider_id] == [queued[n].id for n in fitting]
    assert all(each.provider_id or each.reason for each in decisions)


def test_task_that_can_never_fit_is_refused_with_the_nearest_fit() -> None:
    states = [build_provider("tiny", 10), build_provider("busy", 100, 100)]
    require_possible_fit(build_spec(100), states)
    with pytest.raises(InsufficientCapacity, match="nearest fit is busy") as refusal:
        require_possible_fit(build_spec(101), states)
    assert "at most 100Mi of memory" in refusal.value.hint
    with pytest.raises(InsufficientCapacity, match="none runs workloads of type vm"):
        require_possible_fit(build_spec(type="vm"), states)


def test_peer_is_judged_by_its_limit_and_not_by_its_last_share() -> None:
    states = [build_peer("peer", limit_mib=100, share_mib=0)]
    require_possible_fit(build_spec(100), states)
    with pytest.raises(InsufficientCapacity, match="nearest fit is peer"):
        require_possible_fit(build_spec(101), states)
    assert list_providers(build_tasks(build_spec(50, count=3)), [], *states) == ["peer", "peer", ""]


def test_refused_task_lets_a_smaller_one_ask_unless_its_own_node_is_in_its_way() -> None:
    queued = build_tasks(build_spec(80), build_spec(90), build_spec(10))
    refusals = [ProviderRefusal("peer", "It is full.", queued[0].spec.resources.to_resources())]
    for share_mib, expected in ((50, ["", "", "peer"]), (80, ["", "", ""])):
        states = [build_peer("peer", limit_mib=100, share_mib=share_mib)]
        assert [each.provider_id for each in plan(queued, states, refusals=refusals)] == expected


def test_task_awaits_a_provider_that_borrowed_tasks_fill_but_not_one_that_applications_fill() -> None:
    queued, states = build_tasks(build_spec(80)), [build_provider("p", 100, 50)]
    lease = build_task_lease(begin_attempt(build_tasks(build_spec(50), key="other")[0], "p", NOW))
    assert plan(queued, states, borrowed=[lease])[0].awaited == {"p"}
    assert plan(queued, states)[0].awaited == set()
    assert plan(queued, states, borrowed=[lease.model_copy(update={"is_claim": True})])[0].awaited == set()


def test_scope_of_adopted_applications_runs_no_task() -> None:
    states = [build_peer("peer", limit_mib=100, share_mib=100, remote_id="local-docker@origin")]
    assert list_providers(build_tasks(build_spec()), [], *states) == [""]
    with pytest.raises(InsufficientCapacity):
        require_possible_fit(build_spec(), states)


def test_cycle_is_refused_with_its_path() -> None:
    with pytest.raises(DependencyCycle, match="a -> b -> a"):
        build_tasks(build_spec(name="a", depends_on=["b"]), build_spec(name="b", depends_on=["a"]))
