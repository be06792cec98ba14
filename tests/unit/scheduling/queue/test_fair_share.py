"""The queue between projects: dominant resource fairness, capped priorities and quotas."""

from collections import Counter
from collections.abc import Sequence
from typing import Any

from hypothesis import given
from hypothesis import strategies as st

from iarnet.models.component import PlacementConstraints
from iarnet.models.quota import Quota, QuotaAccount, QuotaAmounts
from iarnet.models.resources import GIB, MIB, ProviderLimits, Resources
from iarnet.models.task import Task, TaskResources, TaskSpec
from iarnet.scheduling.placement.capacity import limit_capacity
from iarnet.scheduling.queue.fair_share import select_turn_takers
from iarnet.scheduling.queue.task_lifecycle import begin_attempt
from iarnet.scheduling.queue.task_queue import QueueDecision
from tests.unit.scheduling.placement.test_scheduler import provider
from tests.unit.scheduling.queue.test_preemption import fill, list_victims
from tests.unit.scheduling.queue.test_task_queue import NOW, build_peer, build_provider, build_spec, build_tasks, plan


def queue(project: str, *specs: TaskSpec, key: str = "queued") -> list[Task]:
    return [task.model_copy(update={"project": project}) for task in build_tasks(*specs, key=f"{key}-{project}")]


def run(project: str, *specs: TaskSpec, on: str = "p") -> list[Task]:
    return [begin_attempt(task, on, NOW) for task in queue(project, *specs, key="active")]


def limit(project: str, **limits: Any) -> dict[str, QuotaAccount]:
    return {project: QuotaAccount(quota=Quota(**limits))}


def count_starts(queued: Sequence[Task], decisions: Sequence[QueueDecision]) -> Counter[str]:
    started = {each.task_id for each in decisions if each.provider_id}
    return Counter(task.project for task in queued if task.id in started)


def test_example_of_the_paper() -> None:
    """Section 4.1: 9 CPUs and 18 GB give three tasks of (1 CPU, 4 GB) and two of (3 CPUs, 1 GB)."""
    limits, total = ProviderLimits(cpu_millis=9000), Resources(cpu_millis=9000, memory_bytes=18 * GIB)
    state = provider("p")
    capacity = state.capacity.model_copy(update={"total": total, "used": Resources(), "available": total})
    capacity = limit_capacity(capacity, Resources(), limits, Resources())
    queued = []
    for project, cores, gib in (("a", 1, 4), ("b", 3, 1)):
        resources = TaskResources(cpu_millis=1000 * cores, memory_bytes=gib * GIB)
        queued += queue(project, TaskSpec(image="busybox", resources=resources, count=9))
    decisions = plan(queued, [state.model_copy(update={"capacity": capacity, "limits": limits})])
    assert count_starts(queued, decisions) == {"a": 3, "b": 2}


def test_running_work_and_slots_count_toward_a_share() -> None:
    active = run("a", build_spec(count=2))
    queued = [*queue("a", build_spec(count=9)), *queue("b", build_spec(count=9))]
    assert count_starts(queued, plan(queued, [fill("p", 1000, active)], slots=8, active=active)) == {"a": 2, "b": 4}
    accounts = {"a": QuotaAccount(app_use=QuotaAmounts(memory_bytes=40 * MIB))}
    assert count_starts(queued, plan(queued, [build_provider("p", 100, 40)], accounts=accounts)) == {"a": 1, "b": 5}


def test_priority_orders_within_a_project_and_between_projects_only_up_to_the_maximum() -> None:
    queued = [*queue("a", build_spec(), build_spec(priority=1000, count=4)), *queue("b", build_spec(count=4))]
    decisions = plan(queued, [build_provider("p", 40)])
    assert count_starts(queued, decisions) == {"a": 2, "b": 2}
    assert not next(each.provider_id for each in decisions if each.task_id == queued[0].id)
    assert count_starts(queued, plan(queued, [build_provider("p", 40)], accounts=limit("a", max_priority=1))) == {
        "a": 4
    }


def test_project_preempts_another_only_with_a_granted_priority() -> None:
    queued = queue("a", build_spec(50, priority=1000))

    def list_preempted(active: list[Task], **fields: Any) -> list[int]:
        return list_victims(plan(queued, [fill("p", 100, active)], active=active, **fields), active)

    others = run("b", build_spec(50, priority=900), build_spec(50))
    assert list_preempted(others) == []
    assert list_preempted(others[:1] + run("a", build_spec(50, priority=999))) == [1]
    assert list_preempted(run("b", build_spec(50, priority=-1), build_spec(50))) == [0]
    assert list_preempted(run("b", build_spec(100, priority=1000)), accounts=limit("a", max_priority=1)) == [0]


def test_owner_is_not_asked_to_preempt_where_it_could_choose_another_project() -> None:
    queued, peer = queue("a", build_spec(50, priority=5)), build_peer("peer", limit_mib=50, share_mib=50)
    states = [peer.model_copy(update={"reserved": Resources(memory_bytes=50 * MIB)})]
    for project, owners in (("a", ("peer",)), ("b", ())):
        assert plan(queued, states, active=run(project, build_spec(50), on="peer"))[0].owners == owners


def test_project_at_its_quota_neither_blocks_nor_preempts() -> None:
    active = [*run("a", build_spec(40)), *run("b", build_spec(40, priority=-1))]
    queued = [*queue("a", build_spec(40, priority=9)), *queue("b", build_spec(10, priority=-1))]
    accounts = limit("a", memory_bytes=50 * MIB, max_priority=9)
    first, second = plan(queued, [fill("p", 100, active)], active=active, accounts=accounts)
    reason = "Waiting for the quota of project a on memory: 40Mi in use, 40Mi requested, and the limit is 50Mi."
    assert first == QueueDecision(queued[0].id, reason=reason, awaits_quota=True)
    assert second.provider_id == "p"


def test_small_tasks_do_not_take_the_quota_that_a_large_one_will_get() -> None:
    queued, accounts = queue("a", build_spec(50), build_spec(10)), limit("a", memory_bytes=50 * MIB)
    task = run("a", build_spec(10))
    claim = [task[0].model_copy(update={"kind": "claim"})]
    for active, started in ((task, ""), (claim, "p")):
        assert plan(queued, [fill("p", 100, active)], active=active, accounts=accounts)[1].provider_id == started


def test_group_is_neither_blocked_by_a_quota_nor_taken_by_a_priority() -> None:
    spec = build_spec(priority=9, placement=PlacementConstraints(group="team"))
    queued = [task for project in "abc" for task in queue(project, spec)]
    takers = select_turn_takers(queued, (), limit("a", workloads=0) | limit("b", max_priority=3), ())
    assert [(task.project, task.spec.priority) for task in takers] == [("b", 3), ("c", 0)]


@given(
    st.lists(st.tuples(st.sampled_from("ab"), st.integers(8, 60), st.integers(-1, 1), st.booleans()), max_size=10),
    st.integers(0, 120),
)
def test_each_task_is_decided_once_and_no_pass_exceeds_a_quota(
    rows: list[tuple[str, int, int, bool]], quota_mib: int
) -> None:
    queued = [
        task
        for n, (project, mib, priority, gang) in enumerate(rows)
        for task in queue(project, build_spec(mib, priority=priority, gang=gang, count=1 + gang), key=str(n))
    ]
    decisions = plan(queued, [build_provider("p", 200)], accounts=limit("a", memory_bytes=quota_mib * MIB))
    assert sorted(each.task_id for each in decisions) == sorted(task.id for task in queued)
    started = {each.task_id for each in decisions if each.provider_id}
    assert sum(t.spec.resources.memory_bytes for t in queued if t.id in started and t.project == "a") <= (
        quota_mib * MIB
    )
