"""How many machines pools add for waiting work."""

from datetime import timedelta
from typing import Any

import pytest

from iarnet.models.cloud import CloudProblem, CloudSettings, MachineType, schedule_retry
from iarnet.models.pool import Pool
from iarnet.models.resources import MIB, Resources
from iarnet.models.task import TaskSpec
from iarnet.models.task_queue import QueueSnapshot
from iarnet.scheduling.queue.scale_out import plan_new_machines
from iarnet.scheduling.queue.task_lifecycle import begin_attempt
from tests.unit.scheduling.queue.test_task_queue import NOW, build_provider, build_spec, build_tasks, plan

SIZE = Resources(cpu_millis=2000, memory_bytes=100 * MIB)
PROBLEM = CloudProblem(code="E", message="No quota.", hint="Ask.", failures=1, retry_at=NOW + timedelta(seconds=1))


def build_pool(name: str = "burst", *, price: float = 1, limit: int = 5, **fields: Any) -> Pool:
    cloud = CloudSettings(
        vendor="ec2", region="r", image="i", size="s", credential="c", price=price, max_machines=limit
    )
    kind = MachineType(resources=SIZE, usable=SIZE, architecture="amd64")
    return Pool(name=name, cloud=cloud, machine_type=kind, actor="me", updated_at=NOW, **fields)


def count(spec: TaskSpec, *pools: Pool, **fields: Any) -> dict[str, int]:
    fields = {"providers": (build_provider("own", 30),), "max_concurrent": 100} | fields
    return plan_new_machines(QueueSnapshot(queued=tuple(build_tasks(spec)), pools=pools, **fields), NOW)


@pytest.mark.parametrize(
    ("spec", "machines"),
    [
        (build_spec(20), 0),
        (build_spec(20, placement={"pool": "burst"}), 1),
        (build_spec(50), 1),
        (build_spec(50, count=5), 3),
        (build_spec(50, count=50), 5),
        (build_spec(101), 0),
        (build_spec(60, count=3, gang=True), 3),
        (build_spec(60, count=6, gang=True), 0),
        (build_spec(50, placement={"max_price": 0.2}), 0),
        (build_spec(50, placement={"max_price": 0.3}), 1),
        (build_spec(50, placement={"pool": "other"}), 0),
        (build_spec(50, placement={"labels": {"disk": "ssd"}}), 0),
    ],
)
def test_pool_adds_the_fewest_machines_that_help(spec: TaskSpec, machines: int) -> None:
    assert count(spec, build_pool()) == ({"burst": machines} if machines else {})


def test_starting_machines_count_toward_the_demand_and_the_maximum() -> None:
    pool = build_pool(limit=3).with_new_machines(["a", "b"], NOW)
    assert count(build_spec(60, count=2), pool) == {}
    assert count(build_spec(60, count=9), pool) == {"burst": 1}
    assert len(pool.with_new_machines(["c", "d"], NOW).machines) == 3


def test_slots_and_preemption_cause_no_machine() -> None:
    assert count(build_spec(60, count=4), build_pool(), max_concurrent=2) == {"burst": 2}
    victim = begin_attempt(build_tasks(build_spec(30), key="earlier")[0], "own", NOW)
    full = {"providers": (build_provider("own", 30, 30),), "active": (victim,)}
    assert count(build_spec(30), build_pool(), **full) == {"burst": 1}
    assert count(build_spec(30, priority=5), build_pool(), **full) == {}


def test_cheapest_pool_grows_first_unless_it_backs_off() -> None:
    dear = build_pool("dear", price=2)
    assert count(build_spec(60, count=3), dear, build_pool(limit=2)) == {"burst": 2, "dear": 1}
    assert count(build_spec(60), dear, build_pool(problem=PROBLEM)) == {"dear": 1}


def test_backoff_doubles_once_for_machines_that_fail_together() -> None:
    assert schedule_retry(PROBLEM, NOW) == (1, PROBLEM.retry_at)
    assert schedule_retry(PROBLEM, PROBLEM.retry_at) == (2, PROBLEM.retry_at + timedelta(seconds=60))


@pytest.mark.parametrize(
    ("pool", "text"),
    [
        (build_pool().with_new_machines(["a"], NOW), "Machine a of pool burst is starting."),
        (build_pool(limit=0), "has reached its maximum"),
        (build_pool(problem=PROBLEM), "could not add a machine: No quota. Ask."),
    ],
)
def test_waiting_work_says_what_its_pool_does(pool: Pool, text: str) -> None:
    *fitting, too_large = plan(build_tasks(build_spec(50, count=2), build_spec(200)), [], pools=[pool])
    assert [text in each.reason for each in (*fitting, too_large)] == [True, True, False]
