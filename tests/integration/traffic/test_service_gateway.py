"""The service registry with a real Envoy and real servers."""

import asyncio
import json
import socket
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import AbstractAsyncContextManager, aclosing, asynccontextmanager
from dataclasses import dataclass
from datetime import timedelta
from pathlib import Path
from typing import Any

import httpx
import psutil
import pytest

from iarnet.config.settings import Settings
from iarnet.errors import AlreadyExists, InvalidUrl, PortTaken, ServiceError, ServiceTimeout, ServiceUnavailable
from iarnet.models.service_registry import ServiceEntry, ServiceId, ServiceSpec
from iarnet.runtime.controllers import ControllerRunner
from iarnet.store.sql import SqlStore
from iarnet.traffic.gateway.envoy.process.local import find_envoy, stop_envoy
from iarnet.traffic.gateway.envoy.process.paths import prepare_envoy_paths
from iarnet.traffic.service_registry import address_policy
from iarnet.traffic.service_registry.gateway import MAX_RESPONSE_BYTES
from iarnet.traffic.service_registry.registry import ServiceRegistry
from iarnet.traffic.service_registry.targets import ServiceRequest, ServiceResponse
from tests.contract.store.builders import ManualClock
from tests.support.stores import new_store
from tests.support.traffic.certificate_signer import Signer
from tests.support.traffic.http_backend import Backend, run_backend
from workers.adapters.services import open_service_registry

API, OTHER = ServiceId("default", "api"), ServiceId("default", "other")


@dataclass
class Site:
    directory: Path
    store: SqlStore
    clock: ManualClock

    def open(self, listen_addr: str = "127.0.0.1:0", **more: Any) -> AbstractAsyncContextManager[ServiceRegistry]:
        values = {"data_dir": self.directory, "service_gateway": {"listen_addr": listen_addr}}
        settings = Settings.model_validate(values | {"gateway": {"threads": 1}} | more)
        return open_service_registry(settings, self.store, ControllerRunner(self.store), self.clock)

    async def find_envoy(self) -> psutil.Process | None:
        envoy = await find_envoy(prepare_envoy_paths(self.directory / "services"))
        return psutil.Process(envoy.pid) if envoy else None


@pytest.fixture
async def site(tmp_path: Path) -> AsyncIterator[Site]:
    clock = ManualClock()
    store = await new_store(tmp_path / "store.db", clock)
    yield Site(tmp_path, store, clock)
    await stop_envoy(prepare_envoy_paths(tmp_path / "services"))
    await store.aclose()


@pytest.fixture
async def registry(site: Site) -> AsyncIterator[ServiceRegistry]:
    async with site.open() as opened:
        yield opened


@pytest.fixture
def backend() -> Iterator[Backend]:
    with run_backend() as running:
        yield running


async def register(registry: ServiceRegistry, *urls: str, service: ServiceId = API, **more: Any) -> ServiceEntry:
    spec = ServiceSpec.model_validate({"endpoints": urls, "health_interval_s": 1, **more})
    return await registry.register(service, spec, allows_private=True)


async def call(registry: ServiceRegistry, path: str = "/", **headers: str) -> ServiceResponse:
    return await registry.call(API, ServiceRequest("GET", path, headers, b""))


async def list_responders(registry: ServiceRegistry) -> set[int]:
    return {json.loads((await call(registry)).body)["port"] for _ in range(40)}


async def wait_until(condition: Callable[[], Awaitable[object]]) -> None:
    async with asyncio.timeout(120):
        while not await condition():  # noqa: ASYNC110 - polls other processes
            await asyncio.sleep(0.05)


async def watch_until(registry: ServiceRegistry, *healths: str) -> ServiceEntry:
    """Wait for the endpoints' health through the watch, which wakes only if the change is announced."""
    async with asyncio.timeout(120), aclosing(registry.watch_services(None, API.name)) as lists:
        async for (entry,) in lists:
            if tuple(each.health for each in entry.endpoints) == healths:
                return entry
    raise AssertionError("the watch has ended")


@asynccontextmanager
async def open_client(**options: Any) -> AsyncIterator[httpx.AsyncClient]:
    async with httpx.AsyncClient(trust_env=False, timeout=60, **({"verify": False} | options)) as client:
        yield client


async def test_server_cannot_make_the_node_repeat_a_call(registry: ServiceRegistry, backend: Backend) -> None:
    await register(registry, backend.url)
    response = await registry.call(API, ServiceRequest("POST", "/forge", {}, b"order"))
    assert (response.status, response.body) == (200, b"1")


async def test_call_passes_request_and_response_unchanged(site: Site, backend: Backend) -> None:
    async with site.open() as registry:
        assert await registry.list_services(None) == []
        assert await site.find_envoy() is None
        assert (await register(registry, f"http://localhost:{backend.port}")).status == "healthy"
        await call(registry)
        response = await registry.call(API, ServiceRequest("PUT", "/a/../b?c=%20", {"X-Tenant": "7"}, b"\xff\0"))
        seen = json.loads(response.body)
        assert (seen["method"], seen["path"], seen["body"]) == ("PUT", "/a/../b?c=%20", "\xff\0")
        assert (seen["headers"]["host"], seen["headers"]["x-tenant"]) == (f"localhost:{backend.port}", "7")
        assert "cookie" not in seen["headers"], "one caller's cookie was sent for another"
        assert [(await call(registry, f"/status/{code}")).status for code in (302, 503)] == [302, 503]
        assert len((await call(registry, f"/bytes/{MAX_RESPONSE_BYTES}")).body) == MAX_RESPONSE_BYTES
        with pytest.raises(ServiceError, match="exceeds"):
            await call(registry, f"/bytes/{MAX_RESPONSE_BYTES + 1}")
        await registry.deregister(API)
        assert await site.find_envoy() is None


async def test_failing_endpoint_leaves_the_rotation_and_returns(registry: ServiceRegistry, backend: Backend) -> None:
    with run_backend() as second:
        await register(registry, backend.url, second.url, health_check="/health", circuit_breaker={"open_s": 1})
        await register(registry, backend.url, service=OTHER, dependencies=["api"])
        assert await list_responders(registry) == {backend.port, second.port}
        second.get("/set/health/500")
        assert (await watch_until(registry, "healthy", "unhealthy")).status == "degraded"
        assert await list_responders(registry) == {backend.port}
        second.get("/set/health/200")
        await watch_until(registry, "healthy", "healthy")
        assert await list_responders(registry) == {backend.port, second.port}
    # Before the health check notices that a server is gone, calls are retried on the other one.
    assert await list_responders(registry) == {backend.port}
    backend.get("/set/health/500")
    await watch_until(registry, "unhealthy", "unhealthy")
    with pytest.raises(ServiceUnavailable, match="no healthy endpoint"):
        await call(registry)
    dependent = await registry.get_service(OTHER)
    assert (dependent.status, dependent.unmet_dependencies) == ("degraded", ("api",))
    with run_backend(second.port):
        await watch_until(registry, "unhealthy", "healthy")
        assert await list_responders(registry) == {second.port}
        assert (await registry.get_service(OTHER)).status == "healthy"


async def test_timeout_and_circuit_breaker(registry: ServiceRegistry, backend: Backend) -> None:
    await register(registry, backend.url, circuit_breaker={"max_requests": 1}, timeout_s=200)
    waiting = asyncio.create_task(call(registry, "/wait"))

    async def has_arrived() -> bool:
        return backend.get("/waiting") == b"1"

    await wait_until(has_arrived)
    with pytest.raises(ServiceUnavailable, match="too many calls"):
        await call(registry)
    backend.get("/set/release/1")
    assert (await waiting).status == 200

    backend.get("/set/release/0")
    await register(registry, backend.url, timeout_s=0.1)
    with pytest.raises(ServiceTimeout):
        await call(registry, "/wait")

    await register(registry, backend.url, circuit_breaker={"failures": 2, "open_s": 3600})
    assert [(await call(registry, f"/status/{code}")).status for code in (500, 500, 500, 503, 503)][-1] == 503
    await watch_until(registry, "ejected")
    with pytest.raises(ServiceUnavailable):
        await call(registry)


async def test_expired_service_gets_no_calls_until_it_is_renewed(
    site: Site, registry: ServiceRegistry, backend: Backend
) -> None:
    await register(registry, backend.url, ttl_s=60)
    url, key = await registry.expose(API, rotate=False)
    site.clock.now += timedelta(seconds=59)
    await registry.renew(API)
    site.clock.now += timedelta(seconds=59)
    assert (await call(registry)).status == 200
    site.clock.now += timedelta(seconds=1)
    with pytest.raises(ServiceUnavailable, match="expired"):
        await call(registry)
    async with open_client(headers={"x-iarnet-key": key}) as client:

        async def is_unavailable() -> bool:
            return (await client.get(url)).status_code == 503

        await wait_until(is_unavailable)
    assert (await registry.renew(API)).status == "healthy"
    assert (await call(registry)).status == 200


async def test_direct_calls_need_the_key_and_outlive_the_node(site: Site, backend: Backend) -> None:
    async with open_client() as client:

        async def get(url: str, key: str) -> httpx.Response:
            return await client.get(url, headers={"X-IARNet-Key": key, "x-envoy-upstream-rq-timeout-ms": "1"})

        async def has_status(url: str, key: str, status: int) -> bool:
            try:
                return (await get(url, key)).status_code == status
            except httpx.TransportError:
                return False

        async with site.open() as registry:
            for service in (API, OTHER):
                await register(registry, backend.url, service=service)
            url, old_key = await registry.expose(API, rotate=False)
            other_url, other_key = await registry.expose(OTHER, rotate=False)
            await wait_until(lambda: has_status(other_url, other_key, 200))
            seen = (await get(f"{url}items?page=2", old_key)).json()
            assert seen["path"] == "/items?page=2"
            assert not [name for name in seen["headers"] if name.startswith(("x-iarnet", "x-envoy"))]
            assert [(await get(url, key)).status_code for key in ("", other_key)] == [401, 401]
            with pytest.raises(AlreadyExists):
                await registry.expose(API, rotate=False)
            _, key = await registry.expose(API, rotate=True)
            await wait_until(lambda: has_status(url, old_key, 401))
            await registry.unexpose(OTHER)
            await wait_until(lambda: has_status(other_url, other_key, 401))
        assert (await get(url, key)).status_code == 200
        envoy = await site.find_envoy()
        assert envoy
        async with site.open() as registry:
            assert (await call(registry)).status == 200
            assert await site.find_envoy() == envoy
            envoy.kill()

            async def serves_again() -> bool:
                current = (await registry.get_service(API)).direct_url
                return bool(current) and await has_status(str(current), key, 200)

            await wait_until(serves_again)


async def test_unusual_registration_does_not_block_others(registry: ServiceRegistry, backend: Backend) -> None:
    """Envoy rejects a whole file for one invalid service, so whatever passes validation must be valid for it."""
    hosts = ("127.0.0.1", "localhost", "2130706433", "0x7f000001", "[::1]", "[::ffff:127.0.0.1]")
    urls = [f"{scheme}://{host}:{backend.port}" for scheme in ("http", "https") for host in hosts]
    extremes = {"timeout_s": 3600, "health_interval_s": 300, "circuit_breaker": {"failures": 1000, "open_s": 1.0001}}
    path = "/" + "".join(map(chr, range(0x21, 0x7F)))
    await register(registry, *urls, service=ServiceId("default", "a_-" + "b" * 37), health_check=path, **extremes)
    await register(registry, backend.url)
    assert (await call(registry)).status == 200


async def test_port_in_use_refuses_exposing_but_not_calls(site: Site, backend: Backend) -> None:
    with socket.create_server(("127.0.0.1", 0)) as occupant:
        async with site.open(f"127.0.0.1:{occupant.getsockname()[1]}") as registry:
            await register(registry, backend.url)
            with pytest.raises(PortTaken):
                await registry.expose(API, rotate=False)
            assert not (await registry.get_service(API)).is_exposed
            assert (await call(registry)).status == 200


async def test_tls_is_verified_and_offered(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    signer, files = Signer(), {name: site.directory / f"{name}.pem" for name in ("ca", "good", "misnamed", "foreign")}
    files["ca"].write_text(signer.pem)
    files["good"].write_text("".join(signer.sign("localhost")))
    files["misnamed"].write_text("".join(signer.sign("elsewhere.test")))
    files["foreign"].write_text("".join(Signer().sign("localhost")))
    monkeypatch.setenv("SSL_CERT_FILE", str(files["ca"]))
    tls = {"enabled": True, "cert_file": files["good"], "key_file": files["good"]}
    with (
        run_backend(certificate=files["good"]) as good,
        run_backend(certificate=files["misnamed"]) as misnamed,
        run_backend(certificate=files["foreign"]) as foreign,
    ):
        async with site.open("localhost:0", tls=tls) as registry, open_client(verify=signer.context()) as client:
            await register(registry, *(f"https://localhost:{each.port}" for each in (good, misnamed, foreign)))
            await watch_until(registry, "healthy", "unhealthy", "unhealthy")
            url, key = await registry.expose(API, rotate=False)
            response = await client.get(url.replace("127.0.0.1", "localhost"), headers={"x-iarnet-key": key})
            assert (url.startswith("https:"), response.json()["port"]) == (True, good.port)


async def test_name_that_moves_to_a_metadata_address_leaves_the_gateway(
    site: Site, registry: ServiceRegistry, backend: Backend, monkeypatch: pytest.MonkeyPatch
) -> None:
    records = {"moving.test": "127.0.0.1"}
    resolve = socket.getaddrinfo
    monkeypatch.setattr(socket, "getaddrinfo", lambda host, *more: resolve(records.get(host, host), *more))
    monkeypatch.setattr(address_policy, "RESOLVE_INTERVAL_S", 0.0)
    await register(registry, f"http://moving.test:{backend.port}")
    assert (await call(registry)).status == 200
    records["moving.test"] = "169.254.169.254"
    assert "metadata" in (await watch_until(registry, "unhealthy")).endpoints[0].message
    with pytest.raises(InvalidUrl, match="metadata"):
        await call(registry)
    assert "169.254" not in (site.directory / "services" / "clusters.json").read_text()
