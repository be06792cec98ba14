"""The gRPC messages match the published JSON schema, and analyses survive a round trip."""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from google.protobuf.descriptor import Descriptor

from api.schemas.analysis import ANALYSIS_EXAMPLE, AnalysisDocument
from iarnet.analysis.engine import analyze
from iarnet.analysis.json_output import analysis_to_json
from iarnet.analysis.service import proto_mapping, response_parser
from iarnet.errors import InvalidInput
from iarnet.models.analysis import Analysis
from iarnet.rpc.analysis_pb2 import CodeAnalysisResponse, Component, DAGEdge, ResourceRequirements
from iarnet.sources.directory_tree import DirectoryTree
from tests.unit.analysis.service.full_analysis import FULL_ANALYSIS

ROOT = Path(__file__).parents[4]
SCHEMA: dict[str, Any] = json.loads((ROOT / "docs/schemas/analysis.schema.json").read_text())
MESSAGES: dict[str, Descriptor] = {
    "component": Component.DESCRIPTOR,
    "requirements": ResourceRequirements.DESCRIPTOR,
    "edge": DAGEdge.DESCRIPTOR,
    "evidence": CodeAnalysisResponse.Evidence.DESCRIPTOR,
    "warning": CodeAnalysisResponse.Warning.DESCRIPTOR,
    "build": Component.Build.DESCRIPTOR,
    "port": Component.Port.DESCRIPTOR,
    "variable": Component.Variable.DESCRIPTOR,
    "health": Component.Health.DESCRIPTOR,
    "volume": Component.Volume.DESCRIPTOR,
    "file": Component.File.DESCRIPTOR,
}
# The fields of the published gRPC contract, in field number order.
DOCUMENTED = {
    "CodeAnalysisRequest": ["project_path", "language", "framework"],
    "CodeAnalysisResponse": ["components", "edges"],
    "Component": ["id", "name", "type", "language", "framework", "requirements"],
    "ResourceRequirements": ["cpu", "memory", "gpu", "storage"],
    "DAGEdge": ["from", "to", "type"],
}


@pytest.mark.parametrize("name", ["shop", "compose-notes"])
def test_example_round_trip_is_lossless(name: str) -> None:
    test_round_trip_is_lossless(analyze(DirectoryTree(ROOT / "examples" / name)))


@pytest.mark.parametrize("analysis", [FULL_ANALYSIS, Analysis(tree="")], ids=["full", "empty"])
def test_round_trip_is_lossless(analysis: Analysis) -> None:
    encoded = proto_mapping.to_analysis_response(analysis).SerializeToString()
    assert analysis_to_json(
        response_parser.parse_analysis(proto_mapping.decode_analysis_response(encoded))
    ) == analysis_to_json(analysis)
    assert analysis_to_json(
        response_parser.parse_analysis(json.loads(json.dumps(analysis_to_json(analysis))))
    ) == analysis_to_json(analysis)
    assert AnalysisDocument.model_validate(analysis_to_json(analysis)).tree == analysis.tree


def test_openapi_example_is_valid() -> None:
    assert AnalysisDocument.model_validate(ANALYSIS_EXAMPLE).components[0].id == "frontend"


def test_full_analysis_covers_every_component_field() -> None:
    document = analysis_to_json(FULL_ANALYSIS)
    assert set(document["components"][0]) == set(SCHEMA["$defs"]["component"]["properties"]) - {"image"}


@pytest.mark.parametrize("name", MESSAGES)
def test_message_fields_match_schema(name: str) -> None:
    assert set(MESSAGES[name].fields_by_name) == set(SCHEMA["$defs"][name]["properties"])


def test_documented_field_numbers_are_stable() -> None:
    file = CodeAnalysisResponse.DESCRIPTOR.file
    assert list(file.services_by_name["CodeAnalysisService"].methods_by_name) == ["AnalyzeCode"]
    for message, fields in DOCUMENTED.items():
        numbered = {field.number: field.name for field in file.message_types_by_name[message].fields}
        assert [numbered.pop(number) for number in range(1, len(fields) + 1)] == fields
        assert all(number >= 16 for number in numbered)


def test_generated_code_is_up_to_date(tmp_path: Path) -> None:
    command = [
        sys.executable,
        "-m",
        "grpc_tools.protoc",
        "-Iiarnet/rpc=proto",
        f"--python_out={tmp_path}",
        f"--pyi_out={tmp_path}",
    ]
    subprocess.run([*command, f"--grpc_python_out={tmp_path}", "proto/analysis.proto"], cwd=ROOT, check=True)
    subprocess.run(
        [*command, "proto/peer.proto", "proto/services.proto", "proto/resources.proto"], cwd=ROOT, check=True
    )
    for generated in (tmp_path / "iarnet" / "rpc").iterdir():
        assert generated.read_text() == (ROOT / "iarnet" / "rpc" / generated.name).read_text(), "run `make protos`"


@pytest.mark.parametrize("encoded", [b"\xff", b"\x0a\x05ab", "é".encode("latin-1")])
def test_rejects_malformed_message(encoded: bytes) -> None:
    with pytest.raises(InvalidInput, match="not a CodeAnalysisResponse"):
        proto_mapping.decode_analysis_response(encoded)
