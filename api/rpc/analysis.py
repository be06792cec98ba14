"""`CodeAnalysisService`: runs the built-in analyzer on a directory of this node."""

import asyncio
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import grpc

from api.rpc.server import abort_rpc_on_error
from iarnet.analysis.service.project_paths import ProjectPathResolver
from iarnet.analysis.service.proto_mapping import to_analysis_response
from iarnet.models.analysis import Analysis, AnalysisWarning
from iarnet.rpc.analysis_pb2 import CodeAnalysisRequest, CodeAnalysisResponse
from iarnet.rpc.analysis_pb2_grpc import CodeAnalysisServiceServicer
from iarnet.sources.base import SourceTree

_THREADS = 2
MAX_CONCURRENT_ANALYSES = 32


class AnalysisServicer(CodeAnalysisServiceServicer):
    """Analysis servicer. It has its own thread pool, so that callers can't starve the node's other work."""

    def __init__(self, projects: ProjectPathResolver, analyze: Callable[[SourceTree], Analysis]) -> None:
        self._projects = projects
        self._analyze = analyze
        self._threads = ThreadPoolExecutor(_THREADS, thread_name_prefix="analysis")
        self._slots = asyncio.Semaphore(MAX_CONCURRENT_ANALYSES)

    async def AnalyzeCode(
        self, request: CodeAnalysisRequest, context: grpc.aio.ServicerContext
    ) -> CodeAnalysisResponse:
        """Analyze `project_path`, with a warning if no component has the expected language or framework."""
        if self._slots.locked():
            message = f"{MAX_CONCURRENT_ANALYSES} analyses are already running or waiting. Retry later."
            await context.abort(grpc.StatusCode.RESOURCE_EXHAUSTED, message)
        async with self._slots, abort_rpc_on_error(context):
            return await self._analyze_code(request)

    async def _analyze_code(self, request: CodeAnalysisRequest) -> CodeAnalysisResponse:
        loop = asyncio.get_running_loop()
        tree = await self._projects.tree(request.project_path)
        analysis = await loop.run_in_executor(self._threads, partial(self._analyze, tree))
        expected = {"language": request.language, "framework": request.framework}
        mismatches = tuple(
            _mismatch_warning(analysis, name, value)
            for name, value in expected.items()
            if not _matches(analysis, name, value)
        )
        return to_analysis_response(analysis.model_copy(update={"warnings": (*analysis.warnings, *mismatches)}))


def _matches(analysis: Analysis, name: str, value: str) -> bool:
    return not value or any((getattr(each, name) or "").lower() == value.lower() for each in analysis.components)


def _mismatch_warning(analysis: Analysis, name: str, value: str) -> AnalysisWarning:
    detected = ", ".join(sorted({getattr(each, name) for each in analysis.components} - {None})) or "none"
    return AnalysisWarning(
        code="hint-mismatch", message=f"No component has the {name} {value[:100]!r}; found: {detected}."
    )
