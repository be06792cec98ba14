"""`CodeAnalysisService` from a gRPC client's view: reflection, health checks and rich errors."""

import asyncio
import shutil
import socket
from collections.abc import AsyncIterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import grpc
import pytest
from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.message_factory import GetMessageClass
from google.rpc.error_details_pb2 import ErrorInfo
from google.rpc.status_pb2 import Status
from grpc_health.v1.health_pb2 import HealthCheckRequest
from grpc_health.v1.health_pb2_grpc import HealthStub
from grpc_reflection.v1alpha.proto_reflection_descriptor_database import ProtoReflectionDescriptorDatabase
from structlog.testing import capture_logs

from api.access import Authenticator, create_authenticator
from iarnet.analysis.engine import analyze
from iarnet.analysis.json_output import analysis_to_json
from iarnet.analysis.service import proto_mapping, response_parser
from iarnet.analysis.service.base import is_analysis_reusable
from iarnet.analysis.service.grpc_client import ExternalAnalyzer
from iarnet.analysis.service.local import BuiltInAnalyzer
from iarnet.analysis.service.project_paths import ProjectPathResolver
from iarnet.analysis.service.temp_dirs import TempDirectories
from iarnet.config.sections import GrpcSettings, GrpcTlsSettings
from iarnet.config.settings import Settings
from iarnet.errors import InvalidConfig
from iarnet.models.source import GitSource
from iarnet.rpc.analysis_pb2 import CodeAnalysisRequest, CodeAnalysisResponse
from iarnet.sources.directory_tree import DirectoryTree
from iarnet.sources.git import GitSourceStore
from tests.support.node.harness import until
from tests.support.node.repository import EXAMPLES, example
from tests.support.stores import new_store
from tests.support.traffic.certificate_signer import Signer
from workers.process.grpc_server import GrpcServers, run_in_background

TOKEN = "correct-horse"
PROJECT = "go-hello"


def run_grpc_server(
    settings: Settings, projects: ProjectPathResolver, authenticate: Authenticator
) -> AbstractAsyncContextManager[object]:
    return run_in_background(GrpcServers(settings, projects, authenticate).serve_analysis(), "gRPC server")


@pytest.fixture
async def projects(tmp_path: Path) -> AsyncIterator[ProjectPathResolver]:
    workspace = tmp_path / "workspaces"
    store = await new_store(tmp_path / "iarnet.db", lambda: datetime.now(UTC))
    shutil.copytree(EXAMPLES / PROJECT, workspace / PROJECT)
    (workspace / "nothing").mkdir()
    yield ProjectPathResolver(workspace, store.revisions, GitSourceStore(workspace), max_bytes=1 << 20, max_files=100)
    await store.aclose()


@asynccontextmanager
async def running_server(settings: Settings, projects: ProjectPathResolver) -> AsyncIterator[str]:
    """Run the gRPC server and yield its address once it is listening."""
    async with run_grpc_server(settings, projects, create_authenticator(TOKEN)):
        yield await asyncio.to_thread(until, lambda: _read_address(settings), "the gRPC server listens")


@pytest.fixture
async def address(tmp_path: Path, projects: ProjectPathResolver) -> AsyncIterator[str]:
    settings = Settings(data_dir=tmp_path, peer_listen_addr="127.0.0.1:0")
    async with running_server(settings, projects) as found:
        yield found
    assert not settings.grpc_address_file.exists()


@pytest.fixture
async def channel(address: str) -> AsyncIterator[grpc.aio.Channel]:
    async with grpc.aio.insecure_channel(address) as opened:
        yield opened


def _read_address(settings: Settings) -> str:
    return settings.grpc_address_file.read_text() if settings.grpc_address_file.exists() else ""


async def call_analyze(
    channel: grpc.aio.Channel, path: str, token: str = TOKEN, **fields: str
) -> CodeAnalysisResponse:
    call = channel.unary_unary(
        proto_mapping.ANALYZE_CODE_METHOD, CodeAnalysisRequest.SerializeToString, CodeAnalysisResponse.FromString
    )
    request = CodeAnalysisRequest(project_path=path, **fields)
    metadata = [("authorization", f"Bearer {token}")] if token else []
    response: CodeAnalysisResponse = await call(request, metadata=metadata, timeout=60)
    return response


async def test_response_matches_local_analysis(channel: grpc.aio.Channel) -> None:
    response = await call_analyze(channel, PROJECT, language="Go")
    found = response_parser.parse_analysis(proto_mapping.decode_analysis_response(response.SerializeToString()))
    assert analysis_to_json(found) == analysis_to_json(analyze(DirectoryTree(EXAMPLES / PROJECT)))


async def test_warns_about_wrong_language_or_framework(channel: grpc.aio.Channel) -> None:
    response = await call_analyze(channel, PROJECT, language="cobol", framework="rails")
    mismatches = [each.message for each in response.warnings if each.code == "hint-mismatch"]
    assert ["'cobol'; found: go" in mismatches[0], "'rails'" in mismatches[1], len(mismatches)] == [True, True, 2]


@pytest.mark.parametrize(
    ("path", "status", "code"),
    [
        ("../x", grpc.StatusCode.INVALID_ARGUMENT, "InvalidInput"),
        ("/etc", grpc.StatusCode.PERMISSION_DENIED, "Forbidden"),
        ("none", grpc.StatusCode.NOT_FOUND, "NotFound"),
        ("nothing", grpc.StatusCode.FAILED_PRECONDITION, "NothingToRun"),
    ],
)
async def test_errors_carry_code_and_hint(
    channel: grpc.aio.Channel, path: str, status: grpc.StatusCode, code: str
) -> None:
    with pytest.raises(grpc.aio.AioRpcError) as raised:
        await call_analyze(channel, path)
    info = error_info(raised.value)
    assert (raised.value.code(), info.reason, info.domain) == (status, code, "iarnet")
    assert raised.value.details()
    assert info.metadata["hint"]


def error_info(error: grpc.aio.AioRpcError) -> ErrorInfo:
    status, info = Status.FromString(dict(error.trailing_metadata())["grpc-status-details-bin"]), ErrorInfo()
    assert status.details[0].Unpack(info)
    return info


@pytest.mark.parametrize("token", ["", "wrong", f"{TOKEN}x"])
async def test_only_health_check_needs_no_token(channel: grpc.aio.Channel, address: str, token: str) -> None:
    with pytest.raises(grpc.aio.AioRpcError) as raised:
        await call_analyze(channel, PROJECT, token)
    assert (raised.value.code(), error_info(raised.value).reason) == (grpc.StatusCode.UNAUTHENTICATED, "Unauthorized")
    with pytest.raises(grpc.RpcError) as closed:
        await asyncio.to_thread(reflect, address, token)
    assert closed.value.code() == grpc.StatusCode.UNAUTHENTICATED
    for service in ("", "CodeAnalysisService"):
        response = await HealthStub(channel).Check(HealthCheckRequest(service=service), timeout=60)
        assert response.status == response.SERVING


async def test_supports_reflection(address: str) -> None:
    names, request = await asyncio.to_thread(reflect, address, TOKEN)
    assert {"CodeAnalysisService", "grpc.health.v1.Health"} <= names
    assert [field.name for field in request.DESCRIPTOR.fields] == ["project_path", "language", "framework"]


def reflect(address: str, token: str) -> tuple[set[str], Any]:
    with grpc.insecure_channel(address) as plain:
        database = ProtoReflectionDescriptorDatabase(grpc.intercept_channel(plain, Bearer(token)))
        names = set(database.get_services())
        service = DescriptorPool(database).FindServiceByName("CodeAnalysisService")
        return names, GetMessageClass(service.FindMethodByName("AnalyzeCode").input_type)


class Bearer(grpc.StreamStreamClientInterceptor):
    def __init__(self, token: str) -> None:
        self._metadata = [("authorization", f"Bearer {token}")]

    def intercept_stream_stream(self, continuation: Any, details: Any, requests: Any) -> Any:
        call_details = grpc.aio.ClientCallDetails(details.method, 60, self._metadata, details.credentials, False)
        return continuation(call_details, requests)


async def test_grpc_client_connects_over_tls(tmp_path: Path, projects: ProjectPathResolver) -> None:
    chain, key = (signer := Signer()).sign("localhost")
    for name, text in (("cert.pem", chain), ("key.pem", key), ("ca.pem", signer.pem), ("token", TOKEN)):
        (tmp_path / name).write_text(text)
    tls = GrpcTlsSettings(enabled=True, cert_file=tmp_path / "cert.pem", key_file=tmp_path / "key.pem")
    settings = Settings(data_dir=tmp_path, peer_listen_addr="127.0.0.1:0", grpc=GrpcSettings(tls=tls))
    sources, git = (
        GitSourceStore(tmp_path / "objects", allow_file=True),
        GitSource(url=example(PROJECT, tmp_path).url),
    )
    tree = (await sources.fetch("hello", git, await sources.resolve(git))).tree
    async with running_server(settings, projects) as found:
        client = ExternalAnalyzer(
            address=found.replace("127.0.0.1", "localhost"),
            timeout_s=60,
            sources=sources,
            temp_dirs=TempDirectories(settings.workspace_dir / "analyses"),
            fallback=BuiltInAnalyzer(sources, analyze),
            token_file=tmp_path / "token",
            tls=True,
            ca_file=tmp_path / "ca.pem",
        )
        assert is_analysis_reusable(await client.analyze("hello", tree, "", {}))
        binary = {"token_file": tmp_path / "objects.bin"}
        (tmp_path / "objects.bin").write_bytes(b"\xff")
        none = {"token_file": tmp_path / "none"}
        for misconfiguration in ({"tls": False}, {"ca_file": None}, {"token_file": None}, none, binary):
            assert not is_analysis_reusable(await replace(client, **misconfiguration).analyze("hello", tree, "", {}))
    (tmp_path / "key.pem").unlink()
    with pytest.raises(InvalidConfig, match="read the gRPC certificate"):
        async with run_grpc_server(settings, projects, create_authenticator(TOKEN)):
            pass


async def test_retries_port_until_it_is_free(
    tmp_path: Path, projects: ProjectPathResolver, capfd: pytest.CaptureFixture[str]
) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken, capture_logs() as logs:
        settings = Settings(data_dir=tmp_path, peer_listen_addr=f"127.0.0.1:{taken.getsockname()[1]}")
        async with run_grpc_server(settings, projects, create_authenticator(TOKEN)):
            await asyncio.to_thread(
                until, lambda: any("peer_listen_addr" in str(each) for each in logs), "the bind error is logged"
            )
            taken.close()
            await asyncio.to_thread(until, lambda: _read_address(settings), "the gRPC server listens")
    assert "already in use" not in capfd.readouterr().err, "the bind error must appear only in the log"


async def test_disabled_server_does_not_listen(tmp_path: Path, projects: ProjectPathResolver) -> None:
    async with run_grpc_server(
        Settings(data_dir=tmp_path, peer_listen_addr="none"), projects, create_authenticator(TOKEN)
    ):
        assert _read_address(Settings(data_dir=tmp_path)) == ""
