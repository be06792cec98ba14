"""A batch is many operations of one node, and no barrier that the plan does not have."""

from itertools import product

from hypothesis import given
from hypothesis import strategies as st

from iarnet.models.plan import Operation, OperationKind
from iarnet.planning.batches import MANY, batches
from tests.depth import searching


def many(name: str, *after: str, kind: OperationKind = "deploy", queue: str = "a", n: int = MANY) -> list[Operation]:
    return [Operation(id=f"{name}{i}", kind=kind, queue=queue, after=after) for i in range(n)]


def ids(operations: list[Operation]) -> tuple[str, ...]:
    return tuple(op.id for op in operations)


def test_few_stay_alone() -> None:
    assert batches(many("web", n=MANY - 1)) == ()


def test_what_stands_behind_each_other_is_one_batch() -> None:
    first, second = many("api", "serve0", n=MANY // 2), many("web", "api0", n=MANY // 2)
    assert batches([*many("serve", kind="serve", n=1), *first, *second]) == (ids(first + second),)


def test_what_waits_for_a_build_keeps_nothing_else_waiting() -> None:
    built, ready_made = many("web", "build0"), many("cache")
    assert batches([*many("build", kind="build", n=1), *built, *ready_made]) == (ids(built), ids(ready_made))


def test_nodes_and_directions_are_apart() -> None:
    here, there, old = many("here"), many("there", queue="b"), many("old", kind="remove")
    assert batches([*here, *there, *old]) == (ids(here), ids(there), ids(old))


def test_what_is_to_stay_alone_parts_those_before_it_from_those_behind_it() -> None:
    before = many("db")
    job, behind = many("migrate", *ids(before), n=1), many("web", "migrate0")
    assert batches([*before, *job, *behind], alone={"migrate0"}) == (ids(before), ids(behind))


@st.composite
def plans(draw: st.DrawFn) -> list[Operation]:
    """Of components with replicas, each behind all or the first of some that came before."""
    groups: list[list[Operation]] = []
    for number in range(draw(st.integers(1, 6))):
        after = [op.id for group in groups for op in group[: draw(st.sampled_from([0, 0, 1, MANY]))]]
        kind: OperationKind = draw(st.sampled_from(["deploy", "deploy", "remove", "build"]))
        groups.append(many(f"c{number}.", *after, kind=kind, n=draw(st.sampled_from([1, MANY // 2, MANY]))))
    return [op for group in groups for op in group]


def order(plan: list[Operation], together: tuple[tuple[str, ...], ...]) -> set[tuple[str, str]]:
    """What waits for what, if each batch begins and ends as one. Within one, nothing counts."""
    whole = {op.id: (op.id,) for op in plan} | {id: batch for batch in together for id in batch}
    pairs = {p for op in plan for id in op.after if id not in whole[op.id] for p in product(whole[op.id], whole[id])}
    for between in whole:
        pairs |= {*product([a for a, b in pairs if b == between], [b for a, b in pairs if a == between])}
    return pairs


@searching(usually=60, deep=1_000)
@given(plans())
def test_nothing_waits_for_what_it_did_not_wait_for(plan: list[Operation]) -> None:
    found = batches(plan)
    members = [id for batch in found for id in batch]
    assert len(members) == len({*members})
    assert order(plan, found) <= order(plan, ())
