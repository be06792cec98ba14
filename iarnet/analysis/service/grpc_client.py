"""A gRPC client for an external analyzer, with the built-in analyzer as fallback."""

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import structlog

from iarnet.analysis.json_output import analysis_to_json
from iarnet.analysis.service import response_parser
from iarnet.analysis.service.base import ANALYZER_FALLBACK_WARNING, Analyzer
from iarnet.analysis.service.temp_dirs import TempDirectories, extract_git_tree
from iarnet.errors import IarnetError, InvalidInput, NodeUnreachable
from iarnet.models.analysis import Analysis, AnalysisWarning
from iarnet.sources.base import SourceStore

_MAX_RESPONSE_BYTES = 16 << 20
log = structlog.get_logger()


@dataclass(frozen=True, kw_only=True)
class ExternalAnalyzer:
    """An `Analyzer` that calls an external `CodeAnalysisService`.

    The service receives the path of a temporary checkout, which it must be able to read. `address` is `host:port`,
    and `timeout_s` applies to the call. Without `ca_file`, TLS uses gRPC's default root certificates.
    """

    address: str
    timeout_s: float
    sources: SourceStore
    temp_dirs: TempDirectories
    fallback: Analyzer
    token_file: Path | None = None
    tls: bool = False
    ca_file: Path | None = None

    async def analyze(self, app: str, tree: str, subdir: str, variables: Mapping[str, str]) -> Analysis:
        """Return the external analysis, or the built-in one with a warning if the call fails or its result is
        invalid. `variables` reach only the built-in analyzer.
        """
        try:
            response = await self._request_analysis(app, tree, subdir)
            if _is_complete(response):
                return response_parser.validate_analysis(response_parser.parse_analysis(response))
            built_in = await self.fallback.analyze(app, tree, subdir, variables)
            if built_in.compose_variables.missing:
                return built_in
            completed = response_parser.parse_analysis(_complete_components(response, analysis_to_json(built_in)))
            return response_parser.validate_analysis(
                completed.model_copy(update={"compose_variables": built_in.compose_variables})
            )
        except (IarnetError, OSError) as error:
            reason = error.message if isinstance(error, IarnetError) else str(error)
        log.warning("external analyzer failed", address=self.address, app=app, reason=reason)
        fallback_result = await self.fallback.analyze(app, tree, subdir, variables)
        message = (
            f"the external analyzer at {self.address} failed ({reason.removesuffix('.')}); used the built-in "
            "analyzer instead"
        )
        return fallback_result.model_copy(
            update={
                "warnings": (
                    AnalysisWarning(code=ANALYZER_FALLBACK_WARNING, message=message),
                    *fallback_result.warnings,
                )
            }
        )

    async def _request_analysis(self, app: str, tree: str, subdir: str) -> dict[str, Any]:
        from iarnet.analysis.service import proto_mapping

        async with self.temp_dirs.create() as checkout:
            await extract_git_tree(self.sources, app, tree, subdir, checkout)
            encoded = await self._call(
                proto_mapping.ANALYZE_CODE_METHOD, proto_mapping.encode_analysis_request(str(checkout))
            )
        return await asyncio.to_thread(proto_mapping.decode_analysis_response, encoded)

    async def _call(self, method: str, request: bytes) -> bytes:
        # Imported on first use to keep node startup fast.
        import grpc

        # Limit the response size, and ignore proxies configured in the environment.
        options = [("grpc.max_receive_message_length", _MAX_RESPONSE_BYTES), ("grpc.enable_http_proxy", 0)]
        token, root_certificates = await asyncio.gather(
            _read_optional_file(self.token_file), _read_optional_file(self.ca_file)
        )
        if self.tls:
            channel = grpc.aio.secure_channel(self.address, grpc.ssl_channel_credentials(root_certificates), options)
        else:
            # No timeout: the call below has `analysis.timeout_s`.
            channel = grpc.aio.insecure_channel(self.address, options)
        metadata = [("authorization", f"Bearer {_decode_token(token)}")] if token else []
        async with channel:
            try:
                response = await channel.unary_unary(method)(request, timeout=self.timeout_s, metadata=metadata)
            except grpc.aio.AioRpcError as error:
                raise _rpc_error(error.code().name, error.details() or "", self.timeout_s) from error
        return bytes(response)


def _is_complete(response: Mapping[str, Any]) -> bool:
    """Return whether every component has an image or a build. Raises `InvalidInput` if there are none."""
    if not response.get("components"):
        raise InvalidInput("The response contains no components.")
    return all(_has_image_or_build(each) for each in response["components"])


def _complete_components(response: Mapping[str, Any], built_in: Mapping[str, Any]) -> Mapping[str, Any]:
    """Complete components that have no image or build with the built-in analyzer's component of the same name.

    The documented messages don't describe how a component is built.
    """
    built_in_components = {each["id"]: each for each in built_in["components"]}
    completed = [
        each if _has_image_or_build(each) else _merge_with_built_in(built_in_components, each)
        for each in response["components"]
    ]
    return {**response, "components": completed, "evidence": [*response.get("evidence", []), *built_in["evidence"]]}


def _has_image_or_build(component: Mapping[str, Any]) -> bool:
    return "image" in component or "build" in component


def _merge_with_built_in(
    built_in_components: Mapping[str, Mapping[str, Any]], external: Mapping[str, Any]
) -> Mapping[str, Any]:
    name = str(external.get("id", ""))
    if name not in built_in_components:
        raise InvalidInput(f"Component {name!r} has no image or build, and the built-in analyzer did not detect it.")
    return {**built_in_components[name], **external}


async def _read_optional_file(file: Path | None) -> bytes | None:
    return await asyncio.to_thread(file.read_bytes) if file else None


def _decode_token(token: bytes) -> str:
    text = token.decode("ascii", "replace").strip()
    if not (text.isascii() and text.isprintable()):
        raise InvalidInput(
            "The token file must contain only printable ASCII characters.", where="analysis.token_file"
        )
    return text


def _rpc_error(status: str, details: str, timeout_s: float) -> NodeUnreachable:
    if status == "DEADLINE_EXCEEDED":
        return NodeUnreachable(f"No response within {timeout_s:g} s.")
    return NodeUnreachable(f"{status}: {response_parser.sanitize_text(details)}")
