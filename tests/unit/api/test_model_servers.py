"""Who may start and change a model server, and what is refused at once. Accepted requests are tested end to end."""

from typing import Any

import grpc
import httpx
import pytest

from api.access import create_authenticator
from api.context import ApiContext
from api.rpc.server import create_grpc_server
from iarnet.data.resources.creation import build_deploy_request, build_resource
from iarnet.models.component import Volume
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.service_registry import ServiceId
from iarnet.models.traffic import Endpoint
from iarnet.rpc import resources_pb2 as pb
from iarnet.traffic.service_registry.catalog import CatalogSite, ServiceCatalog
from tests.support.data.backups import build_backup
from tests.support.users import add_user, bearer
from tests.unit.api.conftest import TOKEN
from workers.adapters.backups import add_nightly_schedules

URL = "/api/v1/models"
KEY = "apps/lab/.resource/password"


@pytest.fixture
async def servers(shop: ApiContext) -> ApiContext:
    """Store the served model server `smol`, the attached one `lab`, and for comparison the database `main`."""
    store, catalog, now = shop.store, shop.resource_catalog, shop.clock()
    for name, kind, model in (("smol", "ollama", "m"), ("main", "postgres", "")):
        resource = build_resource(catalog, name, kind, {}, project="default", actor="ann", now=now)
        await store.resources.create(resource.model_copy(update={"model": model}))
        git = build_deploy_request(catalog.types[kind], resource).git
        assert git
        await store.apps.create(name, git)
        fields: dict[str, Any] = {"name": f"{name}-0", "app": name, "component": "server", "image": kind}
        fields |= {"replica": 0, "revision": 1, "epoch": 0}
        spec = InstanceSpec(**fields, kind="worker", owner="here-1", volumes=(Volume(name="data", path="/data"),))
        fields |= {"provider_id": "memory", "spec_hash": spec.spec_hash, "volumes": ("server/data",)}
        await store.instances.record_intent(spec, "memory")
        await store.instances.record(Instance(**fields, state="running"))
    attached = {"kind": "external", "type": "openai", "url": "http://192.0.2.1:11434/v1", "has_password": True}
    await store.resources.create(ManagedResource.model_validate({"name": "lab", "created_at": now} | attached))
    await shop.secrets.put(KEY, "the-key")
    return shop


def describe_upload(*paths: str, size_bytes: int = 1, **config: object) -> dict[str, Any]:
    files = [{"path": path, "size_bytes": size_bytes, "checksum": "0" * 64} for path in paths]
    return {"source": "own", "upload": {"files": files}, "config": config}


async def test_only_an_administrator_may_allow_code(client: httpx.AsyncClient, shop: ApiContext) -> None:
    headers = bearer(await add_user(shop, "ada", "operator", None))
    paths = ("config.json", "model.safetensors", "modeling.py")
    response = await client.post(URL, json=describe_upload(*paths), headers=headers)
    assert (response.status_code, "modeling.py is not a file that an engine reads" in response.text) == (400, True)
    for value in (True, "true"):
        response = await client.post(URL, json=describe_upload(*paths, trust_remote_code=value), headers=headers)
        assert (response.status_code, "node.attach_resources" in response.text) == (403, True)


async def test_model_that_fits_nowhere_stores_nothing(client: httpx.AsyncClient, shop: ApiContext) -> None:
    response = await client.post(URL, json=describe_upload("m.gguf", size_bytes=40 << 30))
    assert (response.json()["code"], "40GiB for its weights" in response.text) == ("InsufficientCapacity", True)
    assert (await client.post(URL, json=describe_upload("../m.gguf"))).json()["code"] == "InvalidInput"
    assert (await client.post(URL, json=describe_upload("m.gguf") | {"provider": "none"})).status_code == 404
    assert await shop.store.resources.list_resources() == []


async def test_administrator_of_its_project_only_reads_a_server(
    client: httpx.AsyncClient, servers: ApiContext
) -> None:
    where: dict[str, Any] = {"app": "smol", "component": "server", "provider_id": "memory", "revision": 1}
    await servers.store.traffic.put_endpoint(Endpoint(**where, instance="smol-0", address="10.210.0.2"))
    headers = bearer(await add_user(servers, "ada", "administrator"))
    requests: list[tuple[str, str, object]] = [
        ("PATCH", "resources/smol", {"config": {"version": "0.1"}}),
        ("DELETE", "resources/smol", None),
        ("DELETE", "resources/lab", None),
        ("POST", "resources/smol/rotate", {}),
        ("POST", "resources/lab/credentials", None),
        ("POST", "apps/smol/stop", {}),
        ("POST", "apps/smol/components/server/exec", {"command": ["id"]}),
        ("GET", "volumes/smol/server/weights/files", None),
        ("POST", "moves", {"app": "smol", "components": ["server"], "to": "memory"}),
        ("POST", "apps/smol/firewall", {"kind": "allow-app", "source_app": "shop", "component": "server"}),
        ("POST", "communication/domains", {"host": "smol.example.org", "app": "smol", "component": "server"}),
        ("POST", "communication/routes", {"app": "smol", "component": "server", "to": [{"component": "server"}]}),
        ("DELETE", "communication/endpoints/smol-0", None),
        ("POST", "services/lab.resource/key", None),
        ("PUT", "services/smol.resource/config", {"values": {}}),
        ("PUT", f"secrets/{KEY}", {"value": "other"}),
        ("DELETE", f"secrets/{KEY}?force=true", None),
        ("PUT", "secrets/apps/smol/server/password", {"value": "other"}),
        ("PATCH", "apps/shop/settings", {"secrets": {"web.env.KEY": KEY}}),
    ]
    accepted = []
    for method, path, body in requests:
        response = await client.request(method, f"/api/v1/{path}", json=body, headers=headers)
        if (response.status_code, "model.manage" in response.text) != (403, True):
            accepted.append((method, path, response.text))
    assert accepted == []
    mutation = {"query": 'mutation { deleteResource(resource: "lab") { id } }'}
    assert "model.manage" in (await client.post("/graphql", json=mutation, headers=headers)).text
    assert await servers.secrets.get(KEY) == "the-key"
    for path in ("resources/smol", "apps/smol/events/recent", "services/lab.resource"):
        assert (await client.get(f"/api/v1/{path}", headers=headers)).status_code == 200, path
    stranger = bearer(await add_user(servers, "sam", "administrator", "other"))
    for method, path in (("DELETE", "resources/lab"), ("POST", "services/lab.resource/key")):
        assert (await client.request(method, f"/api/v1/{path}", headers=stranger)).status_code == 404
    operator = bearer(await add_user(servers, "olga", "operator", None))
    assert (await client.delete("/api/v1/resources/lab", headers=operator)).is_success


async def test_grpc_protects_a_server_too(servers: ApiContext) -> None:
    metadata = [("authorization", f"Bearer {await add_user(servers, 'ada', 'administrator')}")]
    authenticate = create_authenticator(TOKEN, servers.identity.verifier.authenticate)
    server = await create_grpc_server(authenticate, None, get_context=lambda: servers)
    port = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    try:
        async with grpc.aio.insecure_channel(f"127.0.0.1:{port}") as channel:
            for method in ("UpdateResource", "DeleteResource"):
                request = getattr(pb, f"{method}Request")(id="lab").SerializeToString()
                with pytest.raises(grpc.aio.AioRpcError, match=r"model\.manage"):
                    await channel.unary_unary(f"/iarnet.v1.ResourceService/{method}")(request, metadata=metadata)
    finally:
        await server.stop(None)


async def test_nobody_calls_a_server_as_a_service(client: httpx.AsyncClient, servers: ApiContext) -> None:
    item = await ServiceCatalog(servers.store, CatalogSite()).find(
        ServiceId("default", "lab.resource"), servers.clock()
    )
    assert item
    assert (item.target, "`/v1`" in item.entry.call_problem) == (None, True)
    assert (await client.post("/api/v1/services/call", json={"service": "smol.server"})).status_code == 404


async def test_server_is_neither_backed_up_nor_restored(client: httpx.AsyncClient, servers: ApiContext) -> None:
    store = servers.store
    backup = await store.backups.add(build_backup(app="gone", resource={"type": "ollama", "settings": {}}))
    restore = f"/api/v1/backups/{backup.id}/restore"
    for response in (
        await client.post("/api/v1/backups", json={"app": "smol"}),
        await client.put("/api/v1/backup-schedules/smol", json={}),
        *[await client.post(restore, json={"into": name, "replace": True}) for name in ("smol", "gone", "copy")],
    ):
        assert (response.status_code, "iarnet models serve" in response.text) == (400, True), response.text
    assert [each.name for each in await store.resources.list_resources()] == ["lab", "main", "smol"]
    await add_nightly_schedules(store)
    assert [each.app for each in await store.backup_policies.list_schedules()] == ["main"]
    for name, count in (("smol", 0), ("main", 1)):
        assert len((await client.get(f"/api/v1/apps/{name}/missing-backups")).json()["missing_backups"]) == count


async def test_changing_a_resources_password_needs_rotate(client: httpx.AsyncClient, servers: ApiContext) -> None:
    deployer, operator = [bearer(await add_user(servers, role, role)) for role in ("deployer", "operator")]
    path = "/api/v1/secrets/apps/main/server/password"
    assert (await client.put(path, json={"value": "first"}, headers=operator)).status_code == 200
    for response in (
        await client.put(path, json={"value": "second"}, headers=deployer),
        await client.delete(f"{path}?force=true", headers=deployer),
    ):
        assert (response.status_code, "resource.rotate" in response.text) == (403, True)
