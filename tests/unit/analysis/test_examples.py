"""Compare the full analysis of each example with its expected result."""

import json
from pathlib import Path
from typing import Any

import pytest

from iarnet.analysis.ecosystems.detector_registry import ECOSYSTEMS
from iarnet.analysis.engine import analyze
from iarnet.analysis.json_output import analysis_to_json
from iarnet.sources.directory_tree import DirectoryTree

EXAMPLES = Path(__file__).parents[3] / "examples"
NAMES = sorted(path.name for path in EXAMPLES.iterdir() if path.is_dir() and path.name != "expected")


@pytest.mark.parametrize("name", NAMES)
def test_analysis_matches_expected_result(name: str) -> None:
    expected = json.loads((EXAMPLES / "expected" / f"{name}.json").read_text())
    assert normalize_order(analyze_example(name)) == normalize_order(expected)


@pytest.mark.parametrize("name", NAMES)
def test_every_component_has_evidence_in_a_file_of_the_example(name: str) -> None:
    analysis = analyze(DirectoryTree(EXAMPLES / name), ECOSYSTEMS)
    for component in analysis.components:
        files = {e.file for e in analysis.evidence if e.fact.split(".")[0] == component.name}
        assert files, component.name
        assert all((EXAMPLES / name / file).exists() for file in files), files


@pytest.mark.parametrize("name", NAMES)
def test_built_component_has_exactly_one_dockerfile(name: str) -> None:
    for component in analyze(DirectoryTree(EXAMPLES / name), ECOSYSTEMS).components:
        if component.image is None:
            assert component.build is not None
            assert bool(component.build.dockerfile_inline) != bool(component.build.dockerfile), component.name


def test_each_expectation_has_its_example() -> None:
    assert sorted(path.stem for path in (EXAMPLES / "expected").glob("*.json")) == NAMES


def analyze_example(name: str) -> dict[str, Any]:
    """Return the analysis without generated Dockerfiles, which have their own tests, and without volatile fields."""
    result = analysis_to_json(analyze(DirectoryTree(EXAMPLES / name), ECOSYSTEMS))
    for component in result["components"]:
        component.get("build", {}).pop("dockerfile_inline", None)
    return {key: result[key] for key in ("components", "dag", "warnings")}


def normalize_order(result: dict[str, Any]) -> dict[str, Any]:
    """Sort components and edges, whose order is not significant."""
    components = sorted(result["components"], key=lambda component: component["id"])
    edges = sorted(result["dag"]["edges"], key=lambda edge: (edge["from"], edge["to"]))
    return result | {"components": components, "dag": {"edges": edges}}
