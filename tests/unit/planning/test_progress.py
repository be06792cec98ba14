"""A component's progress row is correct in whatever order its replicas finish."""

from itertools import permutations

import pytest

from iarnet.models.deployment import ComponentPhase
from iarnet.models.plan import KeptInstance, Operation, OperationKind
from iarnet.planning.progress import ComponentProgressTable


def replicas(kind: OperationKind, count: int, reason: str = "new") -> list[Operation]:
    return [
        Operation(id=f"{kind}.web.{n}", kind=kind, component="web", instance=f"web-{n}", reason=reason)
        for n in range(count)
    ]


def record_steps(phases: ComponentProgressTable, *steps: tuple[Operation, ComponentPhase]) -> list[str]:
    lines = []
    for operation, phase in steps:
        if phase == "failed":
            phases.record_failure(operation, "web exited\nwith code 3.")
        else:
            phases.record(operation, phase)
        (row,) = phases.rows
        lines.append(f"{row.phase} - {row.detail}")
    return lines


def test_component_is_healthy_with_its_last_replica() -> None:
    one, two, three = operations = replicas("deploy", 3)
    assert record_steps(
        ComponentProgressTable(operations), (one, "starting"), (two, "healthy"), (three, "healthy"), (one, "healthy")
    ) == [
        "starting - new",
        "starting - new, 1 of 3 done",
        "starting - new, 2 of 3 done",
        "healthy - new",
    ]


def test_started_instance_is_not_yet_healthy() -> None:
    (started,), (ready,) = replicas("deploy", 1), replicas("ready", 1)
    assert record_steps(ComponentProgressTable([started, ready]), (started, "healthy"), (ready, "healthy")) == [
        "starting - new",
        "healthy - new",
    ]


@pytest.mark.parametrize("ends", sorted({*permutations(("failed", "healthy", "healthy"))}))
def test_component_fails_if_any_replica_fails(ends: tuple[ComponentPhase, ...]) -> None:
    operations = replicas("deploy", 3)
    phases = ComponentProgressTable(operations)
    lines = record_steps(phases, *zip(operations, ends, strict=True))
    assert lines[-1] == "failed - web exited with code 3."
    assert "healthy - new" not in lines
    assert phases.rows[0].instance == f"web-{ends.index('failed')}"


def test_component_is_removed_with_last_replica_or_kept_if_some_remain() -> None:
    operations = replicas("remove", 2, "no longer needed")
    steps: list[tuple[Operation, ComponentPhase]] = [(op, "removed") for op in operations]
    assert record_steps(ComponentProgressTable(operations), *steps) == [
        "removing - no longer needed, 1 of 2 done",
        "removed - no longer needed",
    ]
    stays = KeptInstance(instance="web-2", component="web", provider_id="here")
    assert record_steps(ComponentProgressTable(operations, [stays]), *steps)[-1] == "kept - 1 of 3"


def test_removing_old_instances_leaves_component_healthy() -> None:
    (new,), (old,) = replicas("deploy", 1, "changed"), replicas("remove", 1, "replaced")
    lines = record_steps(ComponentProgressTable([new, old]), (new, "healthy"), (old, "removing"), (old, "removed"))
    assert set(lines) == {"healthy - changed"}
