"""A batch groups many operations of one node and adds no barrier to the plan."""

from itertools import product

from hypothesis import given
from hypothesis import strategies as st

from iarnet.models.plan import Operation, OperationKind
from iarnet.planning.operation_batches import MIN_BATCH_SIZE, group_into_batches
from tests.support.hypothesis_settings import search_settings


def replicas(
    name: str, *after: str, kind: OperationKind = "deploy", queue: str = "a", n: int = MIN_BATCH_SIZE
) -> list[Operation]:
    return [Operation(id=f"{name}{i}", kind=kind, queue=queue, after=after) for i in range(n)]


def ids(operations: list[Operation]) -> tuple[str, ...]:
    return tuple(op.id for op in operations)


def test_small_groups_are_not_batched() -> None:
    assert group_into_batches(replicas("web", n=MIN_BATCH_SIZE - 1)) == ()


def test_dependent_operations_share_batch() -> None:
    first, second = replicas("api", "serve0", n=MIN_BATCH_SIZE // 2), replicas("web", "api0", n=MIN_BATCH_SIZE // 2)
    assert group_into_batches([*replicas("serve", kind="serve", n=1), *first, *second]) == (ids(first + second),)


def test_operations_awaiting_build_are_batched_separately() -> None:
    built, ready_made = replicas("web", "build0"), replicas("cache")
    assert group_into_batches([*replicas("build", kind="build", n=1), *built, *ready_made]) == (
        ids(built),
        ids(ready_made),
    )


def test_batches_are_split_by_node_and_direction() -> None:
    here, there, old = replicas("here"), replicas("there", queue="b"), replicas("old", kind="remove")
    assert group_into_batches([*here, *there, *old]) == (ids(here), ids(there), ids(old))


def test_excluded_operation_splits_batches() -> None:
    before = replicas("db")
    job, dependents = replicas("migrate", *ids(before), n=1), replicas("web", "migrate0")
    assert group_into_batches([*before, *job, *dependents], excluded={"migrate0"}) == (ids(before), ids(dependents))


@st.composite
def plans(draw: st.DrawFn) -> list[Operation]:
    """Generate plans of replicated components, each depending on all or the first replica of some earlier ones."""
    groups: list[list[Operation]] = []
    for number in range(draw(st.integers(1, 6))):
        after = [op.id for group in groups for op in group[: draw(st.sampled_from([0, 0, 1, MIN_BATCH_SIZE]))]]
        kind: OperationKind = draw(st.sampled_from(["deploy", "deploy", "remove", "build"]))
        groups.append(
            replicas(
                f"c{number}.", *after, kind=kind, n=draw(st.sampled_from([1, MIN_BATCH_SIZE // 2, MIN_BATCH_SIZE]))
            )
        )
    return [op for group in groups for op in group]


def wait_pairs(plan: list[Operation], batches: tuple[tuple[str, ...], ...]) -> set[tuple[str, str]]:
    """Return the (waiter, awaited) pairs if each batch starts and ends as a unit.

    Pairs within a batch are ignored.
    """
    batch_of = {op.id: (op.id,) for op in plan} | {id: batch for batch in batches for id in batch}
    pairs = {
        p
        for op in plan
        for id in op.after
        if id not in batch_of[op.id]
        for p in product(batch_of[op.id], batch_of[id])
    }
    for between in batch_of:
        pairs |= {*product([a for a, b in pairs if b == between], [b for a, b in pairs if a == between])}
    return pairs


@search_settings(default=60, deep=1_000)
@given(plans())
def test_batching_adds_no_dependencies(plan: list[Operation]) -> None:
    found = group_into_batches(plan)
    members = [id for batch in found for id in batch]
    assert len(members) == len({*members})
    assert wait_pairs(plan, found) <= wait_pairs(plan, ())
