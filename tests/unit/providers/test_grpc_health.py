"""The gRPC health check, against a real server."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import closing

import pytest

from iarnet.models.component import HealthCheck
from iarnet.models.instance import Instance
from iarnet.providers.docker.probe import ContainerProber
from iarnet.providers.docker_engine.client import DockerEngineClient
from iarnet.providers.docker_engine.connection import DockerEngineConnection
from iarnet.providers.grpc_health import probe_grpc
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from tests.support.health_server import NOT_SERVING, SERVING, HealthServer
from tests.unit.traffic.gateway.backends import free_port

LONG_SERVICE_NAME = "shop.v1." + "x" * 192


@pytest.fixture
async def server() -> AsyncIterator[tuple[HealthServer, int]]:
    port = free_port()
    health_server = HealthServer("127.0.0.1", port)
    await health_server.start()
    yield health_server, port
    await health_server.stop()


@pytest.mark.parametrize(
    ("state", "service", "ready", "detail"),
    [
        (SERVING, None, True, "SERVING"),
        (SERVING, "shop.Api", True, "shop.Api: SERVING"),
        (SERVING, LONG_SERVICE_NAME, True, "SERVING"),
        (NOT_SERVING, None, False, "NOT_SERVING"),
        (0, None, False, "UNKNOWN"),
        (None, "shop.Api", False, "NOT_FOUND no such service"),
    ],
)
async def test_reports_serving_status(
    server: tuple[HealthServer, int], state: int | None, service: str | None, ready: bool, detail: str
) -> None:
    health, port = server
    health.states = {} if state is None else {service or "": state}
    result = await probe_grpc(HealthCheck(type="grpc", service=service, timeout_s=10), "127.0.0.1", port)
    assert (result.ready, health.check_counts) == (ready, {service or "": 1})
    assert detail in result.detail
    assert f"grpc 127.0.0.1:{port}" in result.detail


async def test_container_prober_uses_grpc_check(server: tuple[HealthServer, int]) -> None:
    health, port = server
    prober = ContainerProber(
        DockerEngineClient(DockerEngineConnection("unix:///nowhere/docker.sock")),
        EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32),
    )
    fields = {"app": "shop", "component": "api", "provider_id": "local", "revision": 1, "spec_hash": "x"}
    instance = Instance(**fields, name="iarnet-shop-api-r1-0", state="running", address="127.0.0.1")
    check = HealthCheck(type="grpc", port=port, timeout_s=10)
    assert (await prober.probe(instance, check)).ready
    health.states[""] = NOT_SERVING
    assert not (await prober.probe(instance, check)).ready
    assert (await prober.probe(instance, check.model_copy(update={"type": "tcp"}))).ready


async def test_closed_port_and_other_protocol_are_not_ready() -> None:
    check = HealthCheck(type="grpc", timeout_s=10)
    result = await probe_grpc(check, "127.0.0.1", free_port())
    assert (result.ready, "UNAVAILABLE" in result.detail) == (False, True)

    async def another(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"220 mail\r\n")
        writer.close()

    port = free_port()
    async with await asyncio.start_server(another, "127.0.0.1", port):
        assert not (await probe_grpc(check, "127.0.0.1", port)).ready


async def test_times_out_on_silent_server() -> None:
    port = free_port()
    with closing(await asyncio.start_server(lambda reader, writer: None, "127.0.0.1", port)):
        result = await probe_grpc(HealthCheck(type="grpc", timeout_s=0.3), "127.0.0.1", port)
    assert not result.ready
