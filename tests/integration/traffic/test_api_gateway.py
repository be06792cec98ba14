"""Route and endpoint API against a real Envoy."""

from collections import Counter
from collections.abc import AsyncIterator
from datetime import UTC, datetime
from pathlib import Path

import httpx
import psutil
import pytest
from temporalio.client import Client

from api.app import create_app
from api.context import ApiContext
from iarnet.models.activity_io import BeginChangeInput
from iarnet.models.app import Revision
from iarnet.models.component import Component, Port
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from iarnet.traffic.gateway.envoy.process import local
from tests.support.providers.registries import OfflineRegistryClient
from tests.support.stores import create_audit_log
from tests.support.traffic.gateway_harness import ContinuousLoad, GatewayHarness, Replica, run_gateway_harness
from tests.unit.api.conftest import (
    BASE,
    TOKEN,
    SingleProviderRegistry,
    analyze,
    inspect_memory_provider,
    reject_provider,
    remove_unknown_provider,
    replay,
    skip_refresh,
)

V1 = "/api/v1/communication"


@pytest.fixture
async def harness(tmp_path: Path) -> AsyncIterator[GatewayHarness]:
    """`api` of `shop` is served, with an instance of each of two revisions."""
    async with run_gateway_harness(tmp_path) as made:
        await _store_deployment(made)
        await made.serve()
        yield made


@pytest.fixture
async def client(harness: GatewayHarness) -> AsyncIterator[httpx.AsyncClient]:
    services = ApiContext(
        store=harness.store,
        audit=create_audit_log(harness.store),
        temporal=await Client.connect("127.0.0.1:1", lazy=True),
        providers=SingleProviderRegistry(MemoryProvider()),
        secrets=EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32),
        registries=OfflineRegistryClient(EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32)),
        token=TOKEN,
        node="here",
        owner="here-1",
        namespace="iarnet",
        clock=lambda: datetime.now(UTC),
        add_provider=reject_provider,
        inspect_provider=inspect_memory_provider,
        refresh_provider=skip_refresh,
        remove_provider=remove_unknown_provider,
        replay=replay,
        analyze=analyze,
        gateway=harness.gateway,
    )
    headers = {"Authorization": f"Bearer {TOKEN}"}
    transport = httpx.ASGITransport(create_app(services))
    async with httpx.AsyncClient(transport=transport, base_url=BASE, headers=headers) as found:
        yield found


async def test_route_takes_effect_immediately(harness: GatewayHarness, client: httpx.AsyncClient) -> None:
    first, second = await harness.replica(), await harness.replica(1)
    body = {"app": "shop", "component": "api", "path": "/beta", "hosts": ["shop.example", "*.shop.example"]}
    body |= {"headers": {"X-Group": "b"}, "cookies": {"who": "ann"}, "timeout_s": 5, "mirror": "api", "retries": 0}
    body |= {"to": [{"component": "api", "revision": 2}]}
    added = await client.post(f"{V1}/routes", json=body)
    assert added.status_code == 201, added.text
    matching = {"Host": "www.shop.example", "x-group": "b", "Cookie": "a=1; who=ann"}
    assert await _count_responses(harness, "/beta/x", matching) == {second.name: 20}
    assert set(await _count_responses(harness, "/betas", matching)) == {first.name, second.name}
    assert set(await _count_responses(harness, "/beta", matching | {"x-group": "c"})) == {first.name, second.name}
    assert (await client.delete(f"{V1}/routes/{added.json()['id']}")).status_code == 204
    assert set(await _count_responses(harness, "/beta/x", matching)) == {first.name, second.name}


async def test_canary_rollout_drops_no_requests(harness: GatewayHarness, client: httpx.AsyncClient) -> None:
    first, second = await harness.replica(), await harness.replica(1)
    canary = {"app": "shop", "component": "api"}
    async with ContinuousLoad(harness.url) as load:
        method, path = "POST", f"{V1}/routes"
        for share in (0, 10, 50, 100):
            to = [{"component": "api", "revision": n, "weight": w} for n, w in ((1, 100 - share), (2, share))]
            response = await client.request(method, path, json=canary | {"to": to})
            assert response.status_code < 300, response.text
            method, path = "PUT", f"{V1}/routes/{response.json()['id']}"
            await load.wait_for_more()
        assert await _count_responses(harness, "/", {}) == {second.name: 20}
    assert load.failed == []
    assert load.responses[first.name] > 0


async def test_endpoint_weight_takes_effect(harness: GatewayHarness, client: httpx.AsyncClient) -> None:
    first, second = await harness.replica(), await harness.replica(1)
    for name, weight in ((first.name, 1), (second.name, 1000)):
        assert (await client.put(f"{V1}/endpoints/{name}", json={"weight": weight})).status_code == 200
    assert (await _count_responses(harness, "/", {}, count=200))[first.name] < 20
    found = {e["instance"]: e for e in (await client.get(f"{V1}/endpoints")).json()["endpoints"]}
    assert found[second.name]["health"] == "healthy"
    assert found[second.name]["load"]["requests_total"] > 180


async def test_external_endpoint_gets_traffic_until_removed(
    harness: GatewayHarness, client: httpx.AsyncClient
) -> None:
    inside = await harness.replica()
    outside = Replica("outside", _own_address(), harness.port)
    await outside.start()
    try:
        body = {"app": "shop", "component": "api", "address": outside.address}
        added = await client.post(f"{V1}/endpoints", json=body)
        assert added.status_code == 201, added.text
        assert set(await _count_responses(harness, "/", {})) == {inside.name, "outside"}
        async with ContinuousLoad(harness.url) as load:
            await load.wait_for_more()
            assert (await client.delete(f"{V1}/endpoints/{added.json()['instance']}")).status_code == 204
            await outside.stop()
            await load.wait_for_more()
        assert load.failed == []
    finally:
        await outside.stop()
    assert await _count_responses(harness, "/", {}) == {inside.name: 20}


async def test_rolls_back_write_without_envoy(
    harness: GatewayHarness, client: httpx.AsyncClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A rejected write must not take effect when Envoy returns."""
    monkeypatch.setattr("api.routes.gateway_updates._REFRESH_TIMEOUT_S", 0.2)
    monkeypatch.setattr("api.routes.gateway_updates._UNDO_REFRESH_TIMEOUT_S", 0.0)
    first, second = await harness.replica(), await harness.replica(1)
    await local.stop_envoy(harness.paths)
    body = {"app": "shop", "component": "api", "to": [{"component": "api", "revision": 2}]}
    for call in (
        client.post(f"{V1}/routes", json=body),
        client.put(f"{V1}/endpoints/{first.name}", json={"weight": 9}),
    ):
        response = await call
        assert (response.status_code, response.json()["code"]) == (503, "GatewayUnavailable")
    assert await harness.store.traffic.list_routes() == []
    assert {e.weight for e in await harness.store.traffic.list_endpoints()} == {100}
    harness.envoy = await local.start_envoy(harness.paths)
    await harness.gateway.refresh("shop")
    assert set(await _count_responses(harness, "/", {})) == {first.name, second.name}


async def _store_deployment(harness: GatewayHarness) -> None:
    store, now = harness.store, datetime.now(UTC)
    begun = await store.deployments.begin(
        BeginChangeInput(app="shop", cause="deploy", workflow_id="change.shop", run_id="run-1")
    )
    component = Component(name="api", kind="api", image="api", ports=(Port(port=harness.port),))
    commit = tree = "c" * 40
    revision = Revision(app="shop", number=1, commit=commit, tree=tree, components=(component,), created_at=now)
    await store.revisions.save(revision)
    await harness.store.apps.set_running("shop", 1, commit, begun.epoch)


async def _count_responses(
    harness: GatewayHarness, path: str, headers: dict[str, str], count: int = 20
) -> Counter[str]:
    async with httpx.AsyncClient(base_url=harness.url, headers=headers) as http:
        return Counter([(await http.get(path)).raise_for_status().text for _ in range(count)])


def _own_address() -> str:
    """Return a non-loopback address of this machine."""
    found = [a.address for each in psutil.net_if_addrs().values() for a in each if a.family.name == "AF_INET"]
    return next(address for address in found if not address.startswith("127."))
