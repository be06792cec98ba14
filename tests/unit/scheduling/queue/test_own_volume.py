"""Placement by the own volume of a task, failover, and the fencing of superseded attempts."""

from typing import Any

import pytest
from pydantic import ValidationError

from iarnet.models.claim import ClaimSpec
from iarnet.models.own_volume import Checkpoint
from iarnet.models.task import Task, TaskOutcome
from iarnet.models.task_volumes import VolumeStatus
from iarnet.scheduling.queue.claim_lifecycle import build_claim_row
from iarnet.scheduling.queue.task_lifecycle import begin_attempt, decide_attempt
from iarnet.scheduling.queue.volume_placement import find_failover_obstacle
from iarnet.tasks import own_volume
from iarnet.tasks.own_volume import get_volume_state, record_checkpoint
from tests.unit.scheduling.queue.test_claim_lifecycle import NOW
from tests.unit.scheduling.queue.test_task_queue import build_provider, build_spec, build_tasks, plan


def start(task: Task, provider_id: str) -> Task:
    """Return the task after an attempt has started with a new volume."""
    task = own_volume.add_pending_volume(begin_attempt(task, provider_id, NOW))
    pending = get_volume_state(task).pending
    assert pending
    return own_volume.adopt_mounted_volume(task.update_attempt(volume=pending.key))


def requeue(task: Task, outcome: TaskOutcome = "failed") -> Task:
    return decide_attempt(task, outcome).model_copy(update={"state": "queued"})


def copy(task: Task, number: int, snapshot: str = "a") -> Task:
    checkpoint = Checkpoint(attempt=number, time=NOW, snapshot=snapshot, size_bytes=1, sha256="")
    return record_checkpoint(task, number, checkpoint, is_final=False)


@pytest.mark.parametrize(("holder", "other"), [("a", "b"), ("b", "a")])
def test_retry_prefers_the_provider_of_its_volume_but_does_not_wait_for_it(holder: str, other: str) -> None:
    task = requeue(start(build_tasks(build_spec(retries=1))[0], holder))
    for reserved_mib, expected in ((0, holder), (100, other)):
        (decision,) = plan([task], [build_provider(holder, 100, reserved_mib), build_provider(other, 100)])
        assert decision.provider_id == expected


def test_claim_leaves_a_lost_provider_only_with_a_copy_of_its_home() -> None:
    running = start(build_claim_row(ClaimSpec(container=build_spec()), "key", "me", NOW), "a")
    states = [build_provider("a", 100).model_copy(update={"status": "unreachable"}), build_provider("b", 100)]
    assert "exists only on a" in find_failover_obstacle(running)
    assert "exists only on a" in plan([requeue(running)], states)[0].reason
    assert find_failover_obstacle(copy(running, 1)) == ""
    assert plan([requeue(copy(running, 1))], states)[0].provider_id == "b"


@pytest.mark.parametrize(
    ("fields", "leaves"), [({"retries": 1}, True), ({}, False), ({"retries": 1, "failover": False}, False)]
)
def test_task_leaves_a_lost_provider_only_with_retries(fields: dict[str, Any], leaves: bool) -> None:
    assert (not find_failover_obstacle(start(build_tasks(build_spec(**fields))[0], "a"))) == leaves


@pytest.mark.parametrize(
    ("read_only", "copies", "leaves"), [(False, "b", False), (True, "a", False), (True, "b", True)]
)
def test_task_stays_with_a_named_volume_that_no_other_provider_has(
    read_only: bool, copies: str, leaves: bool
) -> None:
    spec = build_spec(retries=1, volumes=[{"name": "corpus", "path": "/data", "read_only": read_only}])
    volumes = {"corpus": VolumeStatus(provider_id="a", is_reachable=False, copies={copies: True})}
    assert (not find_failover_obstacle(start(build_tasks(spec)[0], "a"), volumes)) == leaves


def test_superseded_attempt_records_no_copy_and_its_volume_is_not_used_again() -> None:
    first = start(build_tasks(build_spec(retries=2))[0], "a")
    kept = get_volume_state(copy(copy(copy(first, 1, "a"), 1, "b"), 1, "c")).checkpoints
    assert [each.snapshot for each in kept] == ["b", "c"]
    lost = requeue(first, "lost")
    third = start(requeue(start(lost, "b")), "a")
    assert (copy(lost, 1), copy(third, 1), copy(third, 2)) == (lost, third, third)
    assert len({each.key for each in own_volume.list_kept_volumes(third)}) == 3


@pytest.mark.parametrize(
    "fields",
    [
        {"checkpoint_interval_s": 5},
        {"failover": False},
        {"type": "vm", "checkpoint_target": "nas"},
    ],
)
def test_option_without_an_effect_is_refused(fields: dict[str, Any]) -> None:
    with pytest.raises(ValidationError, match=r"checkpoint|failover"):
        build_spec(**fields)
