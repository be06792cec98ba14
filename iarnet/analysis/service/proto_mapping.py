"""Conversion between analyses and `CodeAnalysisService` messages, which mirror the analysis JSON field by field."""

from collections.abc import Mapping
from typing import Any

from google.protobuf.json_format import Error, MessageToDict, ParseDict
from google.protobuf.message import DecodeError

from iarnet.analysis.json_output import analysis_to_json
from iarnet.errors import InvalidInput
from iarnet.models.analysis import Analysis
from iarnet.rpc.analysis_pb2 import CodeAnalysisRequest, CodeAnalysisResponse

ANALYZE_CODE_METHOD = "/CodeAnalysisService/AnalyzeCode"
"""The gRPC method path. The service is specified without a protobuf package."""


def to_analysis_response(analysis: Analysis) -> CodeAnalysisResponse:
    """Convert an analysis to a `CodeAnalysisResponse`."""
    fields = analysis_to_json(analysis)
    edges = fields.pop("dag")["edges"]
    return ParseDict({**fields, "edges": edges}, CodeAnalysisResponse())


def decode_analysis_response(encoded: bytes) -> dict[str, Any]:
    """Decode a serialized `CodeAnalysisResponse` into analysis JSON, omitting unset fields.

    Raises:
        InvalidInput: The bytes are not a valid message.
    """
    try:
        fields: Mapping[str, Any] = MessageToDict(
            CodeAnalysisResponse.FromString(encoded), preserving_proto_field_name=True
        )
    except (DecodeError, Error, RecursionError) as error:
        raise InvalidInput(f"The response is not a CodeAnalysisResponse ({type(error).__name__}).") from error
    return {name: value for name, value in fields.items() if name != "edges"} | {
        "dag": {"edges": fields.get("edges", [])}
    }


def encode_analysis_request(project_path: str) -> bytes:
    """Serialize a `CodeAnalysisRequest` for a project path."""
    return CodeAnalysisRequest(project_path=project_path).SerializeToString()
