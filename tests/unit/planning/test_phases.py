"""Whatever the order in which replicas end, their component's row is true."""

from itertools import permutations

import pytest

from iarnet.models.plan import Kept, Operation, OperationKind
from iarnet.models.workflow_io import ComponentPhase
from iarnet.planning.progress import Phases


def replicas(kind: OperationKind, count: int, reason: str = "new") -> list[Operation]:
    return [
        Operation(id=f"{kind}.web.{n}", kind=kind, component="web", instance=f"web-{n}", reason=reason)
        for n in range(count)
    ]


def told(phases: Phases, *steps: tuple[Operation, ComponentPhase]) -> list[str]:
    lines = []
    for step in steps:
        phases.hear(*step)
        (row,) = phases.rows
        lines.append(f"{row.phase} - {row.detail}")
    return lines


def test_it_is_healthy_with_its_last_replica() -> None:
    one, two, three = operations = replicas("deploy", 3)
    assert told(Phases(operations), (one, "starting"), (two, "healthy"), (three, "healthy"), (one, "healthy")) == [
        "starting - new",
        "starting - new, 1 of 3 done",
        "starting - new, 2 of 3 done",
        "healthy - new",
    ]


def test_what_has_only_started_is_not_healthy() -> None:
    (started,), (ready,) = replicas("deploy", 1), replicas("ready", 1)
    assert told(Phases([started, ready]), (started, "healthy"), (ready, "healthy")) == [
        "starting - new",
        "healthy - new",
    ]


@pytest.mark.parametrize("ends", sorted({*permutations(("failed", "healthy", "healthy"))}))
def test_it_has_failed_when_one_has(ends: tuple[ComponentPhase, ...]) -> None:
    operations = replicas("deploy", 3)
    phases = Phases(operations)
    lines = told(phases, *zip(operations, ends, strict=True))
    assert lines[-1] == "failed - deploy failed"
    assert "healthy - new" not in lines
    assert phases.rows[0].instance == f"web-{ends.index('failed')}"


def test_it_is_removed_with_its_last_replica_and_kept_where_some_stay() -> None:
    operations = replicas("remove", 2, "no longer wanted")
    steps: list[tuple[Operation, ComponentPhase]] = [(op, "removed") for op in operations]
    assert told(Phases(operations), *steps) == [
        "removing - no longer wanted, 1 of 2 done",
        "removed - no longer wanted",
    ]
    stays = Kept(instance="web-2", component="web", provider_id="here")
    assert told(Phases(operations, [stays]), *steps)[-1] == "kept - 1 of 3"


def test_old_instances_that_go_leave_it_healthy() -> None:
    (new,), (old,) = replicas("deploy", 1, "changed"), replicas("remove", 1, "replaced")
    lines = told(Phases([new, old]), (new, "healthy"), (old, "removing"), (old, "removed"))
    assert set(lines) == {"healthy - changed"}
