"""The JSON output matches the published schema."""

import json
from pathlib import Path
from typing import Any

import jsonschema_rs
import pytest
from pydantic import BaseModel

from iarnet.analysis.engine import analyze
from iarnet.analysis.json_output import analysis_to_json
from iarnet.models.analysis import AnalysisWarning, Evidence
from iarnet.models.component import BuildSpec, Component, EnvVar, HealthCheck, Port, Volume
from iarnet.models.container import ContainerFile, ContainerOptions
from iarnet.models.edge import Edge
from iarnet.models.resources import Resources
from iarnet.sources.directory_tree import DirectoryTree

ROOT = Path(__file__).parents[3]
SCHEMA = json.loads((ROOT / "docs/schemas/analysis.schema.json").read_text())
VALIDATOR = jsonschema_rs.Draft202012Validator(SCHEMA)
EXAMPLES = sorted(path.name for path in (ROOT / "examples").iterdir() if path.is_dir() and path.name != "expected")
MODELS: dict[str, type[BaseModel]] = {
    "build": BuildSpec,
    "port": Port,
    "variable": EnvVar,
    "health": HealthCheck,
    "volume": Volume,
    "file": ContainerFile,
    "container": ContainerOptions,
    "edge": Edge,
    "evidence": Evidence,
    "warning": AnalysisWarning,
}
SET_BY_PLANNING = {
    "volume": {"key"},
    "port": {"backends"},
    "build": {"nonce", "secret_versions"},
    "component": {"image_volumes", "image_pin", "quorum"},
}
"""Fields that only a revision has. An analysis must not choose which data a component mounts."""


def properties(name: str) -> set[str]:
    return set(SCHEMA["$defs"][name]["properties"])


@pytest.mark.parametrize("name", EXAMPLES)
def test_example_matches_schema(name: str) -> None:
    found: dict[str, Any] = analysis_to_json(analyze(DirectoryTree(ROOT / "examples" / name)))
    assert [str(error) for error in VALIDATOR.iter_errors(json.loads(json.dumps(found)))] == []


@pytest.mark.parametrize("name", MODELS)
def test_the_schema_has_the_fields_of_the_models(name: str) -> None:
    fields = {"from" if field == "from_" else field for field in MODELS[name].model_fields}
    assert properties(name) == fields - SET_BY_PLANNING.get(name, set())


def test_a_component_has_its_documented_fields() -> None:
    own = set(Component.model_fields) - {"kind", "resources"} - SET_BY_PLANNING["component"]
    assert properties("component") == own | {"id", "type", "requirements"}
    assert len(properties("requirements")) == len(Resources.model_fields)


@pytest.mark.parametrize(
    "change",
    [
        {"version": 2},
        {"more": 1},
        {"components": [{"id": "a"}]},
        {"dag": {"edges": [{"from": "A", "to": "b", "type": "tcp", "condition": "healthy"}]}},
        {"warnings": [{"code": "a", "message": "b", "severity": "bad"}]},
        {"evidence": [{"fact": "a", "value": "b", "file": "c", "confidence": 2, "detector": "d"}]},
    ],
)
def test_schema_rejects_undocumented_output(change: dict[str, Any]) -> None:
    good = {"tree": "t", "version": 1, "components": [], "dag": {"edges": []}, "evidence": [], "warnings": []}
    assert VALIDATOR.is_valid(good)
    assert not VALIDATOR.is_valid(good | change)
