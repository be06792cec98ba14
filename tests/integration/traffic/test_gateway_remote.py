"""An Envoy on a remote engine, controlled entirely through the engine's API over TLS or SSH."""

import asyncio
import uuid
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import AbstractAsyncContextManager, AsyncExitStack, asynccontextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path

import docker
import pytest

from iarnet.config.network import NetworkSettings
from iarnet.config.settings import Settings
from iarnet.errors import ImageUnavailable, SpecMismatch
from iarnet.models.app_traffic import AppMesh
from iarnet.models.component import HealthCheck
from iarnet.models.provider import LOCAL_PROVIDER_ID, ProviderRegistration
from iarnet.models.traffic import Service
from iarnet.models.tunnels import AppTunnels, Participant
from iarnet.providers.docker.exec_stream import ExecStream
from iarnet.providers.docker.factory import DockerOptions
from iarnet.providers.docker.gateway_container import GatewayContainer, GatewayImage
from iarnet.providers.docker.provider import DockerProvider
from iarnet.providers.registry import ProviderRegistry
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from iarnet.traffic.gateway.envoy.domains import IngressDomainSync
from iarnet.traffic.gateway.envoy.gateway import EnvoyGateway
from iarnet.traffic.gateway.envoy.process import local
from iarnet.traffic.gateway.envoy.process.admin import EnvoyAdminClient
from iarnet.traffic.gateway.envoy.process.local import EnvoyProcess
from iarnet.traffic.gateway.envoy.process.paths import prepare_envoy_paths
from iarnet.traffic.gateway.envoy.process.remote import REMOTE_ACCESS_LOG, REMOTE_SOCKET_DIR, RemoteEnvoy
from tests.support.ports import find_free_port
from tests.support.providers.docker_engine import engine_url, sweeping_client
from tests.support.providers.provider_harness import PlainSecrets
from tests.support.providers.remote_engine import CertificateAuthority, mutual_tls, relay, ssh_host
from tests.support.stores import new_store
from tests.support.traffic.gateway_harness import (
    GIT,
    ContinuousLoad,
    GatewayHarness,
    Replica,
    eventually,
    http_get,
    instance,
)
from workers.adapters.local_envoy import start_local_gateway
from workers.adapters.remote_envoy import start_remote_gateway
from workers.adapters.remote_gateways import DEFAULT_GATEWAY_IMAGE

pytestmark = pytest.mark.needs("docker")

Transport = Callable[[str, Path], AbstractAsyncContextManager[GatewayContainer]]
SLEEP = ("sleep", "1000000")


class RemoteGatewayHarness(GatewayHarness):
    """A gateway harness whose Envoy runs in the gateway container."""

    def _gateway(self) -> EnvoyGateway:
        domain_sync = IngressDomainSync(self.store.domains, self.secrets, self.ads, self.ingress)
        return EnvoyGateway(
            self.store.traffic,
            "local",
            self.ads,
            EnvoyAdminClient(self.paths.admin),
            domain_sync,
            health_log=None,
            access_log=REMOTE_ACCESS_LOG,
            publish_address="127.0.0.1",
        )


@pytest.fixture
def engine() -> Iterator[docker.APIClient]:
    with sweeping_client(engine_url(), f"test-{uuid.uuid4().hex[:8]}") as client:
        yield client


@pytest.fixture
async def owner() -> AsyncIterator[str]:
    owner_id = f"test-{uuid.uuid4().hex[:8]}"
    with sweeping_client(engine_url(), owner_id):
        yield owner_id


@pytest.fixture
async def container(owner: str, tmp_path: Path) -> AsyncIterator[GatewayContainer]:
    async with over_tls(owner, tmp_path) as result:
        yield result


@asynccontextmanager
async def over_tls(
    owner: str, directory: Path, base: GatewayImage = DEFAULT_GATEWAY_IMAGE, *, supports_gateway: bool = True
) -> AsyncIterator[GatewayContainer]:
    authority = CertificateAuthority()
    certificate, key = authority.issue("node")
    async with relay(engine_url(), mutual_tls(authority, directory)) as engine:
        config = {"ca_cert": authority.pem, "client_cert": certificate}
        url = f"tcp://127.0.0.1:{engine.port}"
        async with registered(
            owner, url, config, {"client_key": key[::-1]}, base, supports_gateway=supports_gateway
        ) as result:
            yield result


@asynccontextmanager
async def over_ssh(owner: str, directory: Path) -> AsyncIterator[GatewayContainer]:
    async with ssh_host(engine_url(), directory) as host:
        config, secrets = {"known_hosts": host.known_hosts}, {"ssh_key": host.key[::-1]}
        async with registered(owner, host.url, config, secrets) as result:
            yield result


@asynccontextmanager
async def registered(
    owner: str,
    url: str,
    config: dict[str, str],
    secrets: dict[str, str],
    base: GatewayImage = DEFAULT_GATEWAY_IMAGE,
    *,
    supports_gateway: bool = True,
) -> AsyncIterator[GatewayContainer]:
    registry = ProviderRegistry(
        node="here", owner=owner, secrets=PlainSecrets(), docker=DockerOptions(gateway_image=base)
    )
    registration = ProviderRegistration(id="far", name="Far", type="docker", url=url, config=config, secrets=secrets)
    provider = await registry.register(registration)
    assert isinstance(provider, DockerProvider)
    assert provider.gateway_container
    health = await provider.check_health()
    assert health.reachable, health
    assert provider.info.capabilities.gateway == supports_gateway
    yield provider.gateway_container
    await registry.aclose()


@asynccontextmanager
async def run_remote_gateway(container: GatewayContainer, directory: Path) -> AsyncIterator[RemoteGatewayHarness]:
    """Run a gateway that controls the Envoy in this container."""
    async with AsyncExitStack() as stack:
        paths = prepare_envoy_paths(directory / "gateway")
        image = await container.ensure_image(Path(local.find_envoy_binary()))
        envoy = RemoteEnvoy(container, image, paths, concurrency=1)
        await envoy.start(replace=True)
        stack.push_async_callback(envoy.aclose)
        store = await new_store(directory / "iarnet.db", lambda: datetime.now(UTC))
        harness = RemoteGatewayHarness(store, paths, EnvoyProcess(0, 0))
        stack.push_async_callback(harness.close)
        await harness.start()
        stack.callback(asyncio.create_task(envoy.run_xds_tunnel()).cancel)
        yield harness


@pytest.mark.parametrize("transport", [over_tls, over_ssh])
async def test_remote_gateway_routes_like_local_one(transport: Transport, owner: str, tmp_path: Path) -> None:
    (tmp_path / "way").mkdir()
    async with transport(owner, tmp_path / "way") as container, run_remote_gateway(container, tmp_path) as harness:
        await harness.serve(harness.service(health=HealthCheck(type="http", path="/", interval_s=1)))
        old = await harness.replica(0)
        assert await http_get(harness.url) == old.name
        async with ContinuousLoad(harness.url) as load:
            await load.wait_for_more()
            new = await harness.replica(1)
            await harness.gateway.drain_endpoint(old.name, within_s=5)
            await old.stop()
            await load.wait_for_more()
        assert load.failed == []
        assert set(load.responses) == {old.name, new.name}
        assert (await harness.loads())[new.name].requests_total > 0
        assert await harness.gateway.health_check_results() == {new.name: True}
        await new.stop()
        await eventually(lambda: _fails_health_check(harness, new.name))


async def _fails_health_check(harness: RemoteGatewayHarness, instance: str) -> bool:
    return not (await harness.gateway.health_check_results())[instance]


async def test_recreates_removed_container(container: GatewayContainer, tmp_path: Path) -> None:
    async with run_remote_gateway(container, tmp_path) as harness:
        await harness.serve()
        replica = await harness.replica()
        await container.remove()

        async def responds() -> bool:
            return await http_get(harness.url) == replica.name

        await eventually(responds)


async def test_replaces_container_only_when_allowed(
    container: GatewayContainer, owner: str, engine: docker.APIClient
) -> None:
    def id() -> str:
        (found,) = engine.containers(filters={"label": f"iarnet.owner={owner}"})
        return str(found["Id"])

    assert await container.ensure(DEFAULT_GATEWAY_IMAGE.image, SLEEP, replace=False)
    first = id()
    assert await container.ensure(DEFAULT_GATEWAY_IMAGE.image, SLEEP, replace=True)
    assert not await container.ensure(DEFAULT_GATEWAY_IMAGE.image, ("sleep", "2000000"), replace=False)
    assert id() == first
    assert await container.ensure(DEFAULT_GATEWAY_IMAGE.image, ("sleep", "2000000"), replace=True)
    assert id() != first
    await container.remove()
    await container.remove()
    assert engine.containers(all=True, filters={"label": f"iarnet.owner={owner}"}) == []


async def test_uses_custom_image_unchanged(
    container: GatewayContainer, owner: str, tmp_path: Path, engine: docker.APIClient
) -> None:
    image = await container.ensure_image(Path(local.find_envoy_binary()))
    assert await container.ensure_image(Path(local.find_envoy_binary())) == image
    async with over_tls(owner, tmp_path, GatewayImage(image, has_envoy=True)) as result:
        assert await result.ensure_image(tmp_path / "there is none") == image
    async with over_tls(owner, tmp_path, GatewayImage("iarnet-test/missing:1"), supports_gateway=False) as result:
        with pytest.raises(ImageUnavailable, match="missing"):
            await result.ensure_image(Path(local.find_envoy_binary()))


async def test_leaves_foreign_container_alone(
    container: GatewayContainer, owner: str, engine: docker.APIClient
) -> None:
    foreign = engine.create_container(DEFAULT_GATEWAY_IMAGE.image, name=f"iarnet-gateway.{owner}.far")
    try:
        with pytest.raises(SpecMismatch, match="not managed by this node"):
            await container.ensure(DEFAULT_GATEWAY_IMAGE.image, SLEEP, replace=True)
        with pytest.raises(SpecMismatch, match="not managed by this node"):
            await container.remove()
    finally:
        engine.remove_container(foreign["Id"])


async def test_new_listener_replaces_previous_one(container: GatewayContainer) -> None:
    """A restarted node must take over from a previous one whose connection was lost unnoticed."""
    await container.ensure(DEFAULT_GATEWAY_IMAGE.image, SLEEP, replace=False)
    path = f"{REMOTE_SOCKET_DIR}/some.sock"
    first = await container.listen(path)
    caller = await _connected(container, path)
    await caller.write(b"one")
    assert await first.read() == b"one"
    second = await container.listen(path)
    assert await first.read() == b""
    assert await caller.read() == b""
    caller = await _connected(container, path)
    await caller.write(b"two")
    assert await second.read() == b"two"
    second.close()
    assert await caller.read() == b"", "the caller sees the listener close"


async def _connected(container: GatewayContainer, path: str) -> ExecStream:
    """Connect as soon as something listens on the socket."""
    async with asyncio.timeout(10):
        while True:
            with suppress(ConnectionError):
                return await container.connect(path)


async def test_tunnel_relays_large_data_in_both_directions(container: GatewayContainer) -> None:
    async def echo(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while data := await reader.read(1 << 16):
            writer.write(data)
            await writer.drain()
        writer.close()

    await container.ensure(DEFAULT_GATEWAY_IMAGE.image, SLEEP, replace=False)
    server = await asyncio.start_server(echo, "127.0.0.1", 0)
    port = server.sockets[0].getsockname()[1]
    channel = await container.connect(f"127.0.0.1:{port}")
    sent = bytes(range(256)) * 40_000
    writing = asyncio.create_task(channel.write(sent))
    received = b""
    while len(received) < len(sent):
        received += (data := await channel.read())
        assert data, "the stream ended early"
    assert received == sent
    await writing
    channel.close()
    server.close()
    with pytest.raises(ConnectionError, match="refused"):
        await container.connect(f"127.0.0.1:{port}")


async def test_container_is_reached_through_a_tunnel(container: GatewayContainer, tmp_path: Path) -> None:
    settings = Settings(data_dir=tmp_path, network=NetworkSettings(advertise_addr="127.0.0.1"))
    secrets = EncryptedSecretStore(MemoryCiphertextStore(), bytes(32))
    replica = Replica("iarnet-shop-api-r1-0", "127.0.0.2", find_free_port())
    async with AsyncExitStack() as stack:
        store = await new_store(tmp_path / "iarnet.db", lambda: datetime.now(UTC))
        stack.push_async_callback(store.aclose)
        stack.push_async_callback(local.stop_envoy, prepare_envoy_paths(tmp_path / "gateway"))
        stack.push_async_callback(replica.stop)
        await replica.start()
        await store.apps.create("shop", GIT)
        for id, address in ((LOCAL_PROVIDER_ID, "127.0.0.1"), ("far", "127.0.0.3")):
            location = {"app": "shop", "provider_id": id, "address": address, "subnet": "127.0.0.0/8"}
            await store.traffic.set_services("shop", id, [Service(component="api", port=replica.port, **location)])
        near = await start_local_gateway(stack, settings, store, secrets)
        far = await start_remote_gateway(stack, settings, store, secrets, "far", container, None, "127.0.0.1")

        participants = [
            Participant(provider_id=id, gateway=await gateway.describe_tunnel())
            for id, gateway in ((LOCAL_PROVIDER_ID, near), ("far", far))
        ]
        await store.traffic.set_mesh(
            "shop", AppMesh(tunnels=AppTunnels(id="/shop", participants=tuple(participants)))
        )
        await far.admit_endpoint(instance(replica, provider_id="far"))
        await near.refresh("shop")

        async def is_healthy() -> bool:
            return [load.healthy for load in await near.endpoint_loads("shop", "api")] == [True]

        await eventually(is_healthy)
        assert await http_get(f"http://127.0.0.1:{replica.port}/") == replica.name
