"""A node starts its work for a group only in its turn, or when no leader answers."""

from datetime import UTC, datetime, timedelta
from typing import Any

from iarnet.models.provider import ProviderHealth, ProviderInfo, ProviderState
from iarnet.models.resources import GIB, Capacity, Resources
from iarnet.models.task import Task, TaskSpec
from iarnet.models.task_queue import QueueSnapshot
from iarnet.scheduling.queue.group_queue import get_queue_rank, order_heads, split_by_group
from iarnet.scheduling.queue.task_queue import plan_dispatch
from iarnet.tasks.group_turns import GroupTurns

START = datetime(2026, 1, 1, tzinfo=UTC)
WAITS = "Waiting for its turn in group lab. See `iarnet network groups show lab`."


def build_state(id: str, **fields: Any) -> ProviderState:
    total = Resources(cpu_millis=8000, memory_bytes=8 * GIB)
    return ProviderState(
        info=ProviderInfo(id=id, name=id, type="memory"),
        capacity=Capacity(total=total, used=Resources(), available=total),
        health=ProviderHealth(reachable=True),
        seen_at=START,
        **{"status": "active", "groups": ("lab",)} | fields,
    )


def build_task(id: str, second: int, priority: int = 0, **placement: Any) -> Task:
    spec = TaskSpec(image="work", priority=priority, placement={"group": "lab"} | placement)
    return Task(id=id, spec=spec, actor="tester", state="queued", created_at=START + timedelta(seconds=second))


PROVIDERS = (build_state("a-outside", groups=()), build_state("down", status="unreachable"), build_state("member"))


def dispatch(turns: GroupTurns, *queued: Task) -> dict[str, str]:
    deferred = turns.list_deferred(queued, PROVIDERS)
    snapshot = QueueSnapshot(queued=queued, providers=PROVIDERS, max_concurrent=10, deferred=deferred)
    return {each.task_id: each.provider_id or each.reason for each in plan_dispatch(snapshot)}


def test_only_the_submission_with_the_turn_starts_and_only_on_a_member() -> None:
    turns, first, twin = GroupTurns(lambda: None, 30), build_task("first", 0), build_task("twin", 0)
    queued = (first, twin, build_task("later", 1), build_task("free", 2, group=None, providers=["a-outside"]))
    assert dispatch(turns, *queued) == {"first": WAITS, "twin": WAITS, "later": WAITS, "free": "a-outside"}

    turns.set_turn("lab", get_queue_rank(first))
    assert dispatch(turns, *queued) == {"first": "member", "twin": "member", "later": WAITS, "free": "a-outside"}
    assert dispatch(turns, queued[2]) == {"later": WAITS}, "a turn is not passed on without the leader"
    assert dispatch(turns, first, build_task("urgent", 3, priority=1)) == {"urgent": "member", "first": WAITS}


def test_work_starts_in_the_nodes_own_order_without_a_leader() -> None:
    turns = GroupTurns(lambda: None, leaderless_s=-1)
    assert dispatch(turns, build_task("first", 0), build_task("later", 1)) == {"first": "member", "later": "member"}


def test_work_that_no_active_member_could_run_does_not_block_the_group() -> None:
    turns, queued = GroupTurns(lambda: None, 30), (build_task("stuck", 0, providers=["down"]), build_task("next", 1))
    turns.offer(queued, PROVIDERS)
    assert (turns.heads["lab"].task_id, turns.heads["lab"].waiting) == ("next", 1)
    assert dispatch(turns, *queued)["stuck"].startswith("Waiting for capacity")


def test_leader_orders_by_priority_and_then_age() -> None:
    tasks = {"a": build_task("new", 2), "b": build_task("old", 1), "c": build_task("urgent", 3, priority=1)}
    heads = {node: split_by_group([task], PROVIDERS)["lab"].head for node, task in tasks.items()}
    assert [entry.task_id for entry in order_heads(heads)] == ["urgent", "old", "new"]
