"""The analysis service refuses calls beyond its limit instead of queuing them without bound."""

import asyncio
import threading
from pathlib import Path
from typing import Any, cast

import grpc

from api.access import create_authenticator
from api.rpc.analysis import MAX_CONCURRENT_ANALYSES, AnalysisServicer
from api.rpc.server import create_grpc_server
from iarnet.analysis.service.project_paths import ProjectPathResolver
from iarnet.models.analysis import Analysis
from iarnet.rpc.analysis_pb2 import CodeAnalysisRequest
from iarnet.rpc.analysis_pb2_grpc import CodeAnalysisServiceStub
from iarnet.sources.base import SourceTree
from workers.adapters.analysis import run_builtin_analysis


async def test_call_beyond_the_limit_is_refused_and_the_others_finish(tmp_path: Path) -> None:
    (tmp_path / "site").mkdir()
    (tmp_path / "site" / "index.html").write_text("<h1>Hello</h1>")
    released = threading.Event()

    def analyze(tree: SourceTree) -> Analysis:
        released.wait(60)
        return run_builtin_analysis(tree)

    # A plain directory needs neither stored revisions nor Git sources.
    projects = ProjectPathResolver(tmp_path, cast(Any, None), cast(Any, None), max_bytes=1024, max_files=10)
    server = await create_grpc_server(create_authenticator("token"), AnalysisServicer(projects, analyze))
    port = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    try:
        calls = [asyncio.create_task(_call_analysis(port)) for _ in range(MAX_CONCURRENT_ANALYSES + 1)]
        done, _ = await asyncio.wait(calls, return_when=asyncio.FIRST_COMPLETED)
        assert done.pop().result() == grpc.StatusCode.RESOURCE_EXHAUSTED
        released.set()
        assert (await asyncio.gather(*calls)).count(grpc.StatusCode.OK) == MAX_CONCURRENT_ANALYSES
    finally:
        released.set()
        await server.stop(None)


async def _call_analysis(port: int) -> grpc.StatusCode:
    """Call on a connection of its own, because the server also limits the streams of one connection."""
    options = [("grpc.enable_http_proxy", 0), ("grpc.use_local_subchannel_pool", 1)]
    async with grpc.aio.insecure_channel(f"127.0.0.1:{port}", options) as channel:
        stub = CodeAnalysisServiceStub(channel)  # type: ignore[no-untyped-call]
        metadata = [("authorization", "Bearer token")]
        return await stub.AnalyzeCode(CodeAnalysisRequest(project_path="site"), metadata=metadata, timeout=60).code()
