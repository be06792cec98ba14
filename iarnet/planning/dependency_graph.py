"""Algorithms on the dependency graph of components."""

from collections.abc import Iterable, Sequence
from graphlib import CycleError, TopologicalSorter

from iarnet.errors import DependencyCycle, InvalidInput
from iarnet.models.edge import Edge


def topological_order(names: Iterable[str], edges: Sequence[Edge]) -> list[str]:
    """Return the component names with dependencies first.

    Raises:
        DependencyCycle: The edges form a cycle.
    """
    sorter: TopologicalSorter[str] = TopologicalSorter(dict.fromkeys(names, ()))
    for edge in edges:
        sorter.add(edge.from_, edge.to)
    try:
        return list(sorter.static_order())
    except CycleError as error:
        cycle = " → ".join(reversed(error.args[1]))
        raise DependencyCycle(
            f"Dependency cycle: {cycle}.",
            where=cycle,
            hint="Remove one of the dependencies, or declare it without a condition in iarnet.yaml.",
        ) from error


def dependency_closure(roots: Sequence[str], names: Iterable[str], edges: Sequence[Edge]) -> set[str]:
    """Return `roots` and all their transitive dependencies.

    Raises:
        InvalidInput: A root is not among `names`.
    """
    known = set(names)
    if unknown := sorted(set(roots) - known):
        raise InvalidInput(
            f"Unknown component: {', '.join(unknown)}.",
            where=", ".join(unknown),
            hint=f"Available components: {', '.join(sorted(known))}.",
        )
    found: set[str] = set()
    stack = list(roots)
    while stack:
        name = stack.pop()
        if name not in found:
            found.add(name)
            stack += [edge.to for edge in edges if edge.from_ == name]
    return found
