"""An app's gateways on two providers: real Envoys on loopback addresses, with one store and one mesh."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import httpx
import pytest

from iarnet.errors import GatewayUnavailable
from iarnet.models.component import HealthCheck
from iarnet.models.domains import Domain
from iarnet.models.plan import Operation, Plan
from iarnet.models.provider import ProviderCapabilities, ProviderHealth, ProviderInfo, ProviderState
from iarnet.models.resources import Capacity, Resources
from iarnet.models.traffic import Service
from iarnet.models.tunnels import TunnelAddress
from iarnet.runtime.controllers import run_controllers
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from iarnet.store.sql import SqlStore
from iarnet.traffic.gateway import mesh as mesh_module
from iarnet.traffic.gateway.composite import CompositeGateway
from iarnet.traffic.gateway.envoy.config.virtual_hosts import IngressConfig
from iarnet.traffic.gateway.envoy.domains import IngressDomainSync
from iarnet.traffic.gateway.envoy.gateway import EnvoyGateway
from iarnet.traffic.gateway.envoy.process import local
from iarnet.traffic.gateway.envoy.process.admin import EnvoyAdminClient
from iarnet.traffic.gateway.envoy.process.paths import prepare_envoy_paths
from iarnet.traffic.gateway.envoy.xds.server import AdsServer
from iarnet.traffic.gateway.mesh import GatewayMesh
from iarnet.traffic.gateway.tunnels.sync import TunnelHost, TunnelSync
from tests.contract.store.builders import begin_input
from tests.support.ports import find_free_port
from tests.support.stores import new_store
from tests.support.traffic.gateway_harness import GIT, ContinuousLoad, Replica, eventually, http_get, instance

ADDRESSES = {"near": "127.0.1.1", "far": "127.0.1.2"}


class Providers:
    """The local provider `near`, and `far`, which counts as a peer's."""

    def __init__(self, store: SqlStore, directory: Path, stack: AsyncExitStack) -> None:
        self.store = store
        self.port = find_free_port()
        self.ingress = IngressConfig("127.0.0.1", find_free_port(), find_free_port())
        self.gateways: dict[str, EnvoyGateway] = {}
        self.mesh = GatewayMesh(store, "near", lambda: self.gateways)
        self.all = CompositeGateway(lambda: self.gateways, store.traffic, "near", self.mesh)
        self.ads = {id: AdsServer() for id in ADDRESSES}
        self.paths = {id: prepare_envoy_paths(directory / id) for id in ADDRESSES}
        self.tunnel_ip = "127.0.0.1"
        self._stack = stack
        self._replicas = 0

    async def start(self, id: str) -> None:
        paths, ads, admin = self.paths[id], self.ads[id], EnvoyAdminClient(self.paths[id].admin)
        await local.start_envoy(paths, concurrency=2)
        self._stack.push_async_callback(local.stop_envoy, paths)
        secrets = EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32)
        ingress = self.ingress if id == "near" else IngressConfig("127.0.0.1", find_free_port(), find_free_port())
        host = TunnelHost(paths.directory, self._list_addresses, listen_ip="127.0.0.1", port=find_free_port())
        self.gateways[id] = gateway = EnvoyGateway(
            self.store.traffic,
            id,
            ads,
            admin,
            IngressDomainSync(self.store.domains, secrets, ads, ingress, is_local=id == "near"),
            health_log=paths.health_log,
            tunnels=TunnelSync(id, ads, admin, host),
            mesh=self.mesh,
        )
        await gateway.start(paths.ads)
        self._stack.push_async_callback(gateway.aclose)
        await self.set_status(id, "active")

    async def set_status(self, id: str, status: Any) -> None:
        nothing, capabilities = Resources(), ProviderCapabilities(gateway=True, tunnels=True)
        info = ProviderInfo(
            id=id, name=id, type="docker", node_id="" if id == "near" else id, capabilities=capabilities
        )
        capacity, health = Capacity(total=nothing, used=nothing, available=nothing), ProviderHealth(reachable=True)
        await self.store.providers.save_state(
            ProviderState(info=info, status=status, capacity=capacity, health=health, seen_at=datetime.now(UTC))
        )

    async def serve(self, *ids: str) -> None:
        for id in ids:
            location = {"provider_id": id, "address": ADDRESSES[id], "subnet": "127.0.0.0/8"}
            service = Service(app="shop", component="api", port=self.port, health=HealthCheck(), **location)
            await self.gateways[id].serve("shop", id, [service])

    async def admit(self, id: str, revision: int) -> Replica:
        """Start and admit an instance that responds with `{provider}-r{revision}-0`."""
        self._replicas += 1
        replica = Replica(f"{id}-r{revision}-0", f"127.0.0.{self._replicas + 1}", self.port)
        await replica.start()
        self._stack.push_async_callback(replica.stop)
        await self.gateways[id].admit_endpoint(instance(replica, name=f"api-r{revision}", provider_id=id))
        return replica

    def get_url(self, id: str) -> str:
        return f"http://{ADDRESSES[id]}:{self.port}"

    async def list_responders(self, id: str) -> set[str]:
        return {await http_get(self.get_url(id)) for _ in range(30)}

    async def wait_for_responders(self, id: str, *expected: str) -> None:
        async def is_reached() -> bool:
            return await self.list_responders(id) == {*expected}

        await eventually(is_reached, 30)

    async def _list_addresses(self, _: str, port: int) -> list[TunnelAddress]:
        return [TunnelAddress(ip=self.tunnel_ip, port=port)]


@pytest.fixture
async def providers(tmp_path: Path) -> AsyncIterator[Providers]:
    async with AsyncExitStack() as stack:
        store = await new_store(tmp_path / "iarnet.db", lambda: datetime.now(UTC))
        stack.push_async_callback(store.aclose)
        await store.apps.create("shop", GIT)
        made = Providers(store, tmp_path, stack)
        await asyncio.gather(*map(made.start, ADDRESSES))
        stack.callback(asyncio.create_task(run_controllers(made.mesh.controller)).cancel)
        yield made


async def test_migration_and_update_under_load_fail_no_request(providers: Providers) -> None:
    await providers.serve("near")
    old = await providers.admit("near", 1)
    async with ContinuousLoad(providers.get_url("near"), clients=4) as load:
        await providers.serve("far")
        # The first step keeps the instance's name.
        for source, target, before, after in (("near", "far", 1, 1), ("far", "far", 1, 2), ("far", "near", 2, 3)):
            await load.wait_for_more(40)
            new = await providers.admit(target, after)
            await providers.gateways[source].drain_endpoint(f"api-r{before}", 10)
            await old.stop()
            assert await providers.list_responders("far") == {new.name}
            old = new
        await providers.gateways["far"].serve("shop", "far", ())
        await load.wait_for_more(40)
    assert (load.failed, len(load.responses)) == ([], 4)
    assert await providers.store.traffic.list_meshes() == {}


async def test_drain_waits_for_a_request_from_another_gateway(providers: Providers) -> None:
    await providers.serve("near", "far")
    old = await providers.admit("far", 1)
    slow = asyncio.create_task(http_get(f"{providers.get_url('near')}/slow"))
    await eventually(lambda: old.request_count == 1)
    assert [(load.instance, load.requests) for load in await providers.all.endpoint_loads()] == [("api-r1", 1)]
    new = await providers.admit("far", 2)
    drain = asyncio.create_task(providers.gateways["far"].drain_endpoint("api-r1", 60))
    await providers.wait_for_responders("near", new.name)
    await providers.list_responders("far")
    assert not drain.done()
    old.release.set()
    assert await slow == old.name
    await drain
    assert len(await providers.all.traffic_stats("shop")) == 1


async def test_unreachable_gateway_blocks_nothing_and_catches_up(
    providers: Providers, monkeypatch: pytest.MonkeyPatch
) -> None:
    await providers.serve("near", "far")
    old = await providers.admit("near", 1)
    await providers.ads["far"].stop()
    monkeypatch.setattr(mesh_module, "_REFRESH_TIMEOUT_S", 0.2)
    new = await providers.admit("near", 2)
    assert await providers.list_responders("far") == {old.name}
    await providers.gateways["near"].drain_endpoint("api-r1", 10)
    await providers.ads["far"].start(providers.paths["far"].ads)
    await providers.wait_for_responders("far", new.name)


async def test_lost_provider_gets_traffic_only_while_it_has_the_last_endpoint(providers: Providers) -> None:
    await providers.serve("near", "far")
    far = await providers.admit("far", 1)
    await providers.set_status("far", "unreachable")
    await providers.all.refresh("shop")
    assert await providers.list_responders("near") == {far.name}
    near = await providers.admit("near", 1)
    assert await providers.list_responders("near") == {near.name}
    await providers.set_status("far", "active")
    await providers.wait_for_responders("near", near.name, far.name)


async def test_admission_needs_a_tunnel_unless_the_whole_app_moves(
    providers: Providers, monkeypatch: pytest.MonkeyPatch
) -> None:
    providers.tunnel_ip = "127.0.0.250"
    monkeypatch.setattr(mesh_module, "_HEALTH_TIMEOUT_S", 1.0)
    await providers.serve("near", "far")
    with pytest.raises(GatewayUnavailable, match="gateway of near cannot reach api-r1 on far") as error:
        await providers.admit("far", 1)
    assert "127.0.0.250" in error.value.hint

    deployment = await providers.store.deployments.begin(begin_input())
    release = Operation(id="release", kind="release", provider_id="near")
    plan = Plan(app="shop", revision=2, cause="deploy", operations=(release,))
    await providers.store.deployments.save_plan(deployment.id, plan)
    monkeypatch.setattr(mesh_module, "_VACATED_HEALTH_TIMEOUT_S", 0.1)
    await providers.admit("far", 2)


async def test_local_gateway_serves_the_domain_of_an_app_on_a_peer(providers: Providers) -> None:
    await providers.serve("far")
    await providers.admit("far", 1)
    await providers.store.domains.put(
        Domain(host="shop.example.org", app="shop", component="api", certificate="none")
    )
    await providers.all.refresh("shop")
    url, headers = f"http://127.0.0.1:{providers.ingress.http}", {"host": "shop.example.org"}
    async with httpx.AsyncClient(headers=headers, trust_env=False) as client:

        async def is_served() -> bool:
            return (await client.get(url)).text == "far-r1-0"

        await eventually(is_served)
        await providers.admit("far", 2)
        await providers.gateways["far"].drain_endpoint("api-r1", 10)
        assert (await client.get(url)).text == "far-r2-0"
    await providers.store.domains.delete("shop.example.org")
    await providers.all.refresh("shop")
    assert not await providers.store.traffic.is_gateway_used("near")
