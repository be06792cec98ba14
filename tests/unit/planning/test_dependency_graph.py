"""Ordering, closure and grouping of the component graph."""

import pytest

from iarnet.errors import DependencyCycle, InvalidInput
from iarnet.models.edge import Edge
from iarnet.planning.dependency_graph import dependency_closure, topological_order

EDGES = [Edge(from_="web", to="api"), Edge(from_="api", to="db")]


def test_cycle_error_names_components() -> None:
    with pytest.raises(DependencyCycle) as error:
        topological_order(["web", "api", "db"], [*EDGES, Edge(from_="db", to="web")])
    assert {"web", "api", "db"} <= set(error.value.where.split(" → "))
    assert error.value.hint


def test_dependencies_come_first() -> None:
    assert topological_order(["web", "api", "db"], EDGES) == ["db", "api", "web"]


def test_closure_includes_dependencies() -> None:
    assert dependency_closure(["api"], ["web", "api", "db"], EDGES) == {"api", "db"}


def test_unknown_component_error_lists_known_ones() -> None:
    with pytest.raises(InvalidInput) as error:
        dependency_closure(["ap"], ["web", "api"], EDGES)
    assert "api" in error.value.hint
