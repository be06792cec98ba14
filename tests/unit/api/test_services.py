"""The service registry over HTTP and gRPC, without a gateway: listing, validation, access and configuration."""

import json
from collections.abc import AsyncIterator
from dataclasses import replace
from typing import Any

import grpc
import httpx
import pytest
from fastapi import FastAPI

from api.access import create_authenticator
from api.context import ApiContext
from api.rpc.audit import RpcAuditor
from api.rpc.server import create_grpc_server
from iarnet.models.audit import AuditFilter
from iarnet.models.managed_resource import ManagedResource, ResourceHealth
from iarnet.models.service_registry import Origin, ServiceId
from iarnet.models.traffic import Endpoint, Service
from iarnet.rpc import services_pb2 as pb
from iarnet.traffic.service_registry.address_policy import AddressPolicy, AddressRules
from iarnet.traffic.service_registry.catalog import CatalogSite, ServiceCatalog
from iarnet.traffic.service_registry.registry import ServiceRegistry
from tests.support.traffic.service_client import RegistryClient
from tests.support.users import add_user, bearer
from tests.unit.api.conftest import TOKEN

SERVICES = "/api/v1/services"
PUBLIC_URL = "http://1.2.3.4"  # nothing connects to it: these tests have no gateway
RULES = AddressRules(
    allowed_networks=("10.1.0.0/16", "127.0.0.0/8", "169.254.0.0/16"),
    app_networks=("10.210.0.0/16",),
    own_servers=(("10.1.0.9", 7233),),
    list_own_ports=lambda: {8083},
)


@pytest.fixture
async def rpc(api_context: ApiContext) -> AsyncIterator[RegistryClient]:
    authenticate = create_authenticator(TOKEN, api_context.identity.verifier.authenticate)
    auditor = RpcAuditor(api_context.audit, api_context.rate_limiter)
    server = await create_grpc_server(authenticate, None, auditor=auditor, get_context=lambda: api_context)
    port = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    async with grpc.aio.insecure_channel(f"127.0.0.1:{port}") as channel:
        yield RegistryClient(channel, TOKEN)
    await server.stop(None)


async def register(client: httpx.AsyncClient, name: str = "billing", **more: Any) -> httpx.Response:
    return await client.post(SERVICES, json={"name": name, "endpoints": [PUBLIC_URL], **more})


async def test_components_and_resources_register_automatically(client: httpx.AsyncClient, shop: ApiContext) -> None:
    health = ResourceHealth(is_healthy=True, since=shop.clock())
    common: dict[str, Any] = {"kind": "external", "created_at": shop.clock(), "health": health}
    for name, url in (("main", "postgresql://ada@db.example.com/sales"), ("file", "/data/analytics.db")):
        await shop.store.resources.create(ManagedResource(name=name, type="postgres", url=url, **common))
    await register(client, dependencies=["shop.web", "shop.db", "main.resource", "absent"])
    listed = {each["name"]: each for each in (await client.get(SERVICES)).json()["services"]}
    assert {name: (each["kind"], each["status"]) for name, each in listed.items()} == {
        "billing": ("external", "unknown"),
        "main.resource": ("resource", "healthy"),
        "shop.db": ("component", "unhealthy"),
        "shop.web": ("component", "degraded"),
    }
    assert listed["billing"]["unmet_dependencies"] == ["shop.db", "absent"]
    assert listed["shop.web"]["unmet_dependencies"] == ["shop.db"]
    assert listed["main.resource"]["endpoints"][0]["address"] == "postgresql://db.example.com"
    for name, entry in listed.items():
        assert (await client.get(f"{SERVICES}/{name}")).json() == entry
    assert (await client.delete(f"{SERVICES}/shop.web")).status_code == 409


async def test_component_is_called_at_its_published_port_or_else_at_its_local_instances(shop: ApiContext) -> None:
    async def locate(local_provider_id: str) -> object:
        catalog = ServiceCatalog(shop.store, CatalogSite("here", local_provider_id))
        item = await catalog.find(ServiceId("default", "shop.web"), shop.clock())
        assert item
        return item.target and item.target.origins

    where: dict[str, Any] = {"app": "shop", "component": "web", "provider_id": "memory", "revision": 2}
    await shop.store.traffic.put_endpoint(Endpoint(**where, instance="new", address="10.210.0.2"))
    await shop.store.traffic.put_endpoint(Endpoint(**where, instance="old", address="10.210.0.3", state="draining"))
    chosen: dict[str, Any] = {
        "address": "10.210.0.1",
        "subnet": "10.210.0.0/25",
        "host_ip": "10.9.9.9",
        "host_port": 22,
    }
    await shop.store.traffic.set_services(
        "shop", "memory", [Service(app="shop", component="web", provider_id="memory", port=80, **chosen)]
    )
    assert await locate("memory") == ((Origin("http", "localhost", 32768), "machine"),)
    # A loopback port of another node's machine is some unrelated server on this one.
    state = next(each for each in await shop.store.providers.list_states() if each.info.id == "memory")
    await shop.store.providers.save_state(
        state.model_copy(update={"info": state.info.model_copy(update={"home": "far"})})
    )
    assert await locate("other") is None
    assert await locate("memory") == ((Origin("http", "10.210.0.2", 80), "application"),)


@pytest.mark.parametrize(
    ("role", "outcomes"),
    [
        (
            "deployer",
            {
                "http://1.2.3.4": "",
                "http://10.1.2.3:8080": "",
                "http://10.2.0.1": "private network",
                "http://localhost:9000": "own machine",
                "http://2130706433:9000": "own machine",
                "http://[::ffff:127.0.0.1]:9000": "own machine",
                "http://10.1.0.9:7233": "Temporal",
                "http://169.254.169.254": "metadata",
            },
        ),
        (
            "administrator",
            {
                "http://10.2.0.1": "",
                "http://localhost:9000": "",
                "http://localhost:8083": "the node itself",
                "http://127.9.9.9:8083": "the node itself",
                "http://0.0.0.0:9000": "an unspecified address",
                "http://10.1.0.9:7233": "Temporal",
                "http://10.210.3.2": "network of an application",
                "http://169.254.169.254": "metadata",
                "http://[64:ff9b::a9fe:a9fe]": "metadata",
                "http://[fd00:ec2::254]": "metadata",
                "http://[fd00:c1::a9fe:a9fe]": "metadata",
                "http://100.100.100.200": "metadata",
            },
        ),
    ],
)
async def test_endpoint_addresses_are_checked(
    app: FastAPI, client: httpx.AsyncClient, api_context: ApiContext, role: Any, outcomes: dict[str, str]
) -> None:
    registry = ServiceRegistry(api_context.store, api_context.clock, policy=AddressPolicy(RULES))
    app.state.context = replace(api_context, service_registry=registry)
    client.headers.update(bearer(await add_user(api_context, "ada", role, None)))
    for url, refusal in outcomes.items():
        await register(client)
        response = await register(client, endpoints=[PUBLIC_URL, url])
        assert response.status_code == (400 if refusal else 200), (url, response.text)
        if refusal:
            assert refusal in response.json()["detail"], url
            assert (await client.get(f"{SERVICES}/billing")).json()["spec"]["endpoints"] == [PUBLIC_URL]


async def test_malformed_requests_are_refused(client: httpx.AsyncClient) -> None:
    for url in ("ftp://1.2.3.4", "http://a:b@1.2.3.4", "http://1.2.3.4/path", "http://1.2.3.4:0", "http://[1]"):
        assert (await register(client, endpoints=[url])).status_code == 400, url
    assert (await register(client, "shop.web")).status_code == 400
    assert (await register(client, dependencies=["billing"])).status_code == 400
    await register(client)
    calls: list[dict[str, Any]] = [
        {"path": "http://169.254.169.254/"},
        {"path": "/ HTTP/1.1\r\nHost: other.default"},
        {"headers": {"Host": "other.default"}},
        {"headers": {"x-envoy-max-retries": "99"}},
        {"headers": {"a": "b\r\nhost: other.default"}},
        {"body": {"a": 1}, "encoding": "base64"},
    ]
    for call in calls:
        assert (await client.post(f"{SERVICES}/call", json={"service": "billing", **call})).status_code == 400, call
    assert (await client.post(f"{SERVICES}/call", json={"service": "billing"})).status_code == 409
    assert (await client.post(f"{SERVICES}/call", json={"service": "absent"})).status_code == 404
    assert (await client.post(f"{SERVICES}/billing/renew")).status_code == 409
    for values in ({"a": "x" * 70_000}, {"a": json.loads("[" * 20 + "]" * 20)}):
        assert (await client.put(f"{SERVICES}/billing/config", json={"values": values})).status_code == 400


async def test_watchers_get_every_version_in_order(client: httpx.AsyncClient, rpc: RegistryClient) -> None:
    path = f"{SERVICES}/billing/config"
    services = rpc.call("WatchServices", name="billing")
    assert not (await services.read()).services
    await rpc.call("RegisterService", name="billing", spec=pb.ServiceSpec(endpoints=[PUBLIC_URL], ttl_s=60))
    assert (await services.read()).services[0].spec.timeout_s == 30
    configs = rpc.call("WatchConfig", name="billing")
    assert (await configs.read()).values_json == "{}"
    for size in (1, 1, True):
        await client.put(path, json={"values": {"size": size}})
    await rpc.call("SetConfig", name="billing", values_json='{"size": 9007199254740993}', expected_version=2)
    assert (await client.put(path, json={"values": {}, "expected_version": 2})).status_code == 409
    received = [(await configs.read()).values_json for _ in range(3)]
    assert received == ['{"size": 1}', '{"size": true}', '{"size": 9007199254740993}']
    resumed = rpc.call("WatchConfig", name="billing", version=2)
    assert (await resumed.read()).version == 3
    assert (await rpc.call("GetConfig", name="billing", version=1)).values_json == '{"size": 1}'
    assert (await client.get(path, params={"version": 4})).status_code == 404
    await rpc.call("DeregisterService", name="billing")
    for stream in (configs, resumed):
        assert await stream.code() == grpc.StatusCode.NOT_FOUND
    services.cancel()


async def test_rpcs_act_only_in_the_callers_projects(api_context: ApiContext, rpc: RegistryClient) -> None:
    spec = pb.ServiceSpec(endpoints=[PUBLIC_URL], ttl_s=60)
    await add_user(api_context, "ada", "viewer", "vision")
    ada = replace(rpc, token=await add_user(api_context, "ada", "deployer", "speech"))
    for project in ("default", "vision"):
        await rpc.call("RegisterService", project=project, name="model", spec=spec)
    await ada.call("RegisterService", project="speech", name="model", spec=spec)
    await ada.call("RenewService", project="speech", name="model")
    assert [each.project for each in (await ada.call("ListServices")).services] == ["speech", "vision"]
    local = pb.ServiceSpec(endpoints=["http://localhost:9000"])
    refused = {
        grpc.StatusCode.NOT_FOUND: [
            ("GetService", "default", {}),
            ("GetService", "absent", {}),
            ("ListServices", "default", {}),
        ],
        grpc.StatusCode.PERMISSION_DENIED: [("DeregisterService", "vision", {}), ("GetConfig", "vision", {})],
        grpc.StatusCode.INVALID_ARGUMENT: [
            ("GetService", "", {}),
            ("RegisterService", "speech", {"spec": local}),
            ("RegisterService", "speech", {"spec": pb.ServiceSpec(endpoints=[PUBLIC_URL], timeout_s=float("nan"))}),
            ("SetConfig", "speech", {"values_json": "[]"}),
        ],
    }
    for code, calls in refused.items():
        for method, project, fields in calls:
            assert await ada.call(method, project=project, name="model", **fields).code() == code, (method, project)
    records = await api_context.audit.list_records(AuditFilter(actor="ada"), limit=100)
    found = {(each.action, each.project, each.target, each.outcome) for each in records}
    assert {
        ("service.register", "speech", "model", "succeeded"),
        ("service.register", "vision", "model", "denied"),
    } <= found
    assert "service.renew" not in {each.action for each in records}
