"""Grouping of plan operations into batches that a node executes as one activity, without delaying any operation."""

from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from graphlib import TopologicalSorter

from iarnet.models.plan import Operation

MIN_BATCH_SIZE = 12
"""Smaller groups run as individual activities, each with its own row in the Temporal web UI timeline."""

# Creations and removals are never batched together. An interrupted batch is redone in full, and a repeated removal
# could hit the replacement instance.
_DIRECTION = {"pull": "create", "deploy": "create", "ready": "create", "remove": "remove"}

Reachability = Mapping[str, frozenset[str]]


def group_into_batches(
    operations: Sequence[Operation], excluded: Collection[str] = ()
) -> tuple[tuple[str, ...], ...]:
    """Return the operation IDs of each batch, in plan order, leaving out the IDs in `excluded`.

    A batch is a *module* of the plan's partial order (Gallai, 1967): every other operation precedes all of it,
    follows all of it, or is independent of all of it. Batching therefore adds no barrier to the plan.
    """
    batch_keys = {op.id: (op.queue, _DIRECTION[op.kind]) for op in operations if op.kind in _DIRECTION}
    parts = _group_by((id for id in batch_keys if id not in excluded), batch_keys.__getitem__)
    if all(len(part) < MIN_BATCH_SIZE for part in parts):
        return ()
    predecessors = {op.id: {*op.after} for op in operations}
    successors: dict[str, set[str]] = {id: set() for id in predecessors}
    for op in operations:
        for id in op.after:
            successors[id].add(op.id)
    closures = _transitive_closure(predecessors), _transitive_closure(successors)
    return tuple(module for part in parts for module in _find_modules(part, closures))


def _find_modules(part: Sequence[str], closures: Sequence[Reachability]) -> Iterator[tuple[str, ...]]:
    """Yield the modules within `part` by partition refinement: split it until no outside operation distinguishes
    members.
    """
    if len(part) < MIN_BATCH_SIZE:
        return
    inside = frozenset(part)
    smaller = _group_by(part, lambda id: tuple(reach[id] - inside for reach in closures))
    if len(smaller) == 1:
        yield tuple(part)
        return
    for each in smaller:
        yield from _find_modules(each, closures)


def _transitive_closure(adjacency: Mapping[str, set[str]]) -> Reachability:
    """Compute the transitive closure of an adjacency map."""
    found: dict[str, frozenset[str]] = {}
    for id in TopologicalSorter(adjacency).static_order():
        found[id] = frozenset(adjacency[id]).union(*(found[other] for other in adjacency[id]))
    return found


def _group_by(ids: Iterable[str], key: Callable[[str], Hashable]) -> list[list[str]]:
    found: dict[Hashable, list[str]] = defaultdict(list)
    for id in ids:
        found[key(id)].append(id)
    return [*found.values()]
