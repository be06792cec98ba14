"""Which operations of a plan a node can carry out as one, without anything waiting longer for it. Pure."""

from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from graphlib import TopologicalSorter

from iarnet.models.plan import Operation

MANY = 12
"""Fewer are an activity each, and so a line each in the timeline of Temporal's web UI."""

# Never both in one: of a batch that is cut short all is done again, and a removal would meet its successor.
_DIRECTION = {"pull": "comes", "deploy": "comes", "ready": "comes", "remove": "goes"}

Reach = Mapping[str, frozenset[str]]


def batches(operations: Sequence[Operation], alone: Collection[str] = ()) -> tuple[tuple[str, ...], ...]:
    """The IDs of each, in the order of the plan. None of `alone` is among them.

    A batch is a *module* of the plan's order (Gallai, 1967): any other operation stands before all of it, behind all
    of it, or is independent of all of it. So it is no barrier that the plan does not have.
    """
    able = {op.id: (op.queue, _DIRECTION[op.kind]) for op in operations if op.kind in _DIRECTION}
    parts = _split((id for id in able if id not in alone), able.__getitem__)
    if all(len(part) < MANY for part in parts):
        return ()
    before = {op.id: {*op.after} for op in operations}
    behind: dict[str, set[str]] = {id: set() for id in before}
    for op in operations:
        for id in op.after:
            behind[id].add(op.id)
    reaches = _reach(before), _reach(behind)
    return tuple(module for part in parts for module in _modules(part, reaches))


def _modules(part: Sequence[str], reaches: Sequence[Reach]) -> Iterator[tuple[str, ...]]:
    """Partition refinement: those that something outside tells apart are parted, until nothing does."""
    if len(part) < MANY:
        return
    inside = frozenset(part)
    smaller = _split(part, lambda id: tuple(reach[id] - inside for reach in reaches))
    if len(smaller) == 1:
        yield tuple(part)
        return
    for each in smaller:
        yield from _modules(each, reaches)


def _reach(neighbours: Mapping[str, set[str]]) -> Reach:
    """The transitive closure."""
    found: dict[str, frozenset[str]] = {}
    for id in TopologicalSorter(neighbours).static_order():
        found[id] = frozenset(neighbours[id]).union(*(found[other] for other in neighbours[id]))
    return found


def _split(ids: Iterable[str], key: Callable[[str], Hashable]) -> list[list[str]]:
    found: dict[Hashable, list[str]] = defaultdict(list)
    for id in ids:
        found[key(id)].append(id)
    return [*found.values()]
