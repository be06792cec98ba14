"""The routes and RPCs of managed resources, as far as they need no workflow."""

import asyncio
from collections.abc import AsyncIterator
from datetime import timedelta
from pathlib import Path
from typing import Any

import grpc
import httpx
import pytest

from api.access import create_authenticator
from api.context import ApiContext
from api.rpc.server import create_grpc_server
from iarnet.data.resources.creation import build_deploy_request, build_resource, create_resource
from iarnet.data.resources.monitor import ResourceMonitor
from iarnet.models.resource_binding import ResourceBinding
from iarnet.models.volume import VolumeRecord
from iarnet.rpc import resources_pb2 as pb
from iarnet.scheduling.queue.allocation_lifecycle import get_terms, grant_allocation
from tests.support.users import add_user, bearer
from tests.unit.api.conftest import TOKEN

RESOURCES = "/api/v1/resources"


@pytest.fixture
async def web_server() -> AsyncIterator[asyncio.Server]:
    async def respond(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b"HTTP/1.1 403 Forbidden\r\n\r\n")
        writer.close()

    async with await asyncio.start_server(respond, "127.0.0.1", 0) as server:
        yield server


@pytest.fixture
async def main(shop: ApiContext) -> ApiContext:
    """Store the PostgreSQL `main`, version 16, as if it had been deployed."""
    catalog, settings = shop.resource_catalog, {"version": 16}
    row = build_resource(catalog, "main", "postgres", settings, project="default", actor="ann", now=shop.clock())
    await create_resource(shop.store, row)
    git = build_deploy_request(catalog.get_type_of(row), row).git
    assert git
    await shop.store.apps.create("main", git)
    await shop.store.apps.set_running("main", 1, "c" * 40, 0)
    return shop


def create_monitor(context: ApiContext) -> ResourceMonitor:
    return ResourceMonitor(context.store, context.secrets, context.resource_catalog, context.clock)


def external(url: str, name: str = "legacy") -> dict[str, str]:
    return {"id": name, "type": "external", "url": url}


async def bind(context: ApiContext, resource: str) -> None:
    binding = ResourceBinding(app="shop", resource=resource, created_at=context.clock(), created_by="ann")
    await context.store.resource_bindings.add(binding)


async def test_bad_requests_store_nothing(shop: ApiContext, client: httpx.AsyncClient) -> None:
    await shop.store.apps.create("old", (await shop.store.apps.get("shop")).git)
    await shop.store.volumes.record([VolumeRecord(app="old", key="server/data", provider_id="memory")])
    await shop.store.apps.delete("old")
    cases: list[tuple[dict[str, Any], str, str]] = [
        ({"type": "postgress"}, "InvalidInput", "Did you mean 'postgres'"),
        ({"config": {"memroy": "1Gi"}}, "InvalidInput", "memory"),
        ({"config": {"memory": "much"}}, "InvalidInput", "settings.memory"),
        ({"url": "redis://127.0.0.1"}, "InvalidInput", "takes no URL"),
        ({"type": "external"}, "InvalidInput", "needs a URL"),
        ({"type": "cpu", "reuse_data": True}, "InvalidInput", "no volumes"),
        ({"type": "cpu", "config": {"cpu": "0"}}, "InvalidInput", "cpu"),
        ({"type": "cpu", "config": {"cpu": "4000"}}, "InsufficientCapacity", ""),
        ({"id": "shop"}, "AlreadyExists", "an application"),
        ({"id": "iarnet-tasks"}, "InvalidInput", "reserved"),
        ({"id": "old"}, "ConfirmationRequired", "--reuse-data"),
        (external("ftp://ann:sesame@127.0.0.1"), "InvalidUrl", "schemes"),
        (external("redis://127.0.0.1?password=sesame"), "InvalidUrl", "query"),
        (external("http://169.254.169.254/latest"), "InvalidUrl", "link-local"),
        (external("http://168.63.129.16"), "InvalidUrl", "cloud metadata"),
        (external("http://[fd00:ec2::254]"), "InvalidUrl", "cloud metadata"),
        (external("http://[::ffff:169.254.169.254]"), "InvalidUrl", "link-local"),
        (external("/srv") | {"placement": {"provider": "memory"}}, "InvalidInput", "does not run on a provider"),
    ]
    for body, code, text in cases:
        response = await client.post(RESOURCES, json={"id": "main", "type": "postgres"} | body)
        assert (response.json()["code"], text in response.text) == (code, True), response.text
        assert "sesame" not in response.text
    assert await shop.store.resources.list_resources() == []


async def test_external_resource_is_checked_and_forgotten(
    shop: ApiContext, client: httpx.AsyncClient, web_server: asyncio.Server
) -> None:
    address = f"127.0.0.1:{web_server.sockets[0].getsockname()[1]}"
    created = (await client.post(RESOURCES, json=external(f"s3://key:open%40sesame@{address}/bucket"))).json()
    assert (created["type"], created["status"], created["url"]) == ("s3", "ready", f"s3://key@{address}/bucket")
    secret = (await shop.store.resources.get("legacy")).password_secret or ""
    assert await shop.secrets.get(secret) == "open@sesame"
    assert await shop.secrets.get("apps/legacy/.resource/url-password") == "open%40sesame"
    taken = await client.post("/api/v1/apps", json={"name": "legacy", "url": "https://example.com/legacy.git"})
    assert "used by a resource" in taken.text
    assert (await client.patch(f"{RESOURCES}/legacy", json={})).status_code == 409

    web_server.close()
    await create_monitor(shop).check_all()
    (listed,) = (await client.get(RESOURCES)).json()["resources"]
    assert (listed["status"], listed["message"]) == ("unhealthy", f"Cannot connect to {address}: Connection refused.")

    assert (await client.delete(f"{RESOURCES}/legacy", params={"keep_data": False})).status_code == 400
    await bind(shop, "legacy")
    assert "is bound to shop" in (await client.delete(f"{RESOURCES}/legacy")).text
    await shop.store.resource_bindings.delete("shop", "legacy")
    assert (await client.delete(f"{RESOURCES}/legacy")).json()["run"] is None
    assert (await client.get(f"{RESOURCES}/legacy")).status_code == 404
    assert await shop.secrets.names("apps/legacy") == []


async def test_only_administrators_reach_the_machine(
    api_context: ApiContext, client: httpx.AsyncClient, web_server: asyncio.Server, tmp_path: Path
) -> None:
    deployer = bearer(await add_user(api_context, "dee", "deployer", "default"))
    local = f"http://localhost:{web_server.sockets[0].getsockname()[1]}"
    for url, code in ((local, "InvalidUrl"), ("postgresql://10.0.0.1", "InvalidUrl"), (str(tmp_path), "Forbidden")):
        assert (await client.post(RESOURCES, json=external(url), headers=deployer)).json()["code"] == code

    # This is what the node has stored when a deployer's public name later resolves to its own machine.
    assert (await client.post(RESOURCES, json=external(local))).json()["status"] == "ready"
    await api_context.store.resources.update("legacy", lambda row: row.model_copy(update={"allows_local": False}))
    await create_monitor(api_context).check_all()
    assert "private network or on this machine" in (await client.get(f"{RESOURCES}/legacy")).json()["message"]


async def test_configuration_is_applied(shop: ApiContext, client: httpx.AsyncClient, tmp_path: Path) -> None:
    monitor = create_monitor(shop)

    async def apply(**urls: str) -> dict[str, tuple[str, str]]:
        await monitor.apply_configuration(shop.node, urls)
        await monitor.check_all()
        return {
            each["id"]: (each["url"], each["status"]) for each in (await client.get(RESOURCES)).json()["resources"]
        }

    here, missing = str(tmp_path), str(tmp_path / "missing")
    assert await apply(one=here, two=missing, shop=here) == {"one": (here, "ready"), "two": (missing, "unhealthy")}
    assert "configuration" in (await client.delete(f"{RESOURCES}/one")).text
    await bind(shop, "one")
    assert await apply(one=missing, two=here) == {"one": (here, "ready"), "two": (here, "ready")}
    assert await apply() == {"one": (here, "ready")}


async def test_capacity_is_an_allocation_that_is_renewed(shop: ApiContext, client: httpx.AsyncClient) -> None:
    created = (await client.post(RESOURCES, json={"id": "room", "type": "cpu", "config": {"cpu": 2}})).json()
    allocation = await shop.store.tasks.get(created["allocation_id"])
    assert (created["status"], allocation.spec.resources.cpu_millis) == ("pending", 2000)

    assert shop.tasks
    await shop.tasks.dispatcher.dispatch()
    now = shop.clock()
    await shop.store.tasks.update(allocation.id, lambda row: grant_allocation(row, now + timedelta(hours=1), now))
    assert (await client.get(f"{RESOURCES}/room")).json()["status"] == "ready"
    monitor = create_monitor(shop)
    for minutes, is_renewed in ((0, False), (20, False), (31, True)):
        monitor.clock = lambda minutes=minutes: now + timedelta(minutes=minutes)  # type: ignore[misc]
        await monitor.check_all()
        expires_at = get_terms(await shop.store.tasks.get(allocation.id)).expires_at
        assert (expires_at != now + timedelta(hours=1)) == is_renewed

    await client.delete(f"{RESOURCES}/room")
    assert (await shop.store.tasks.get(allocation.id)).is_stop_requested


async def test_application_routes_refuse_a_resource(main: ApiContext, client: httpx.AsyncClient) -> None:
    app = "/api/v1/apps/main"
    requests: list[tuple[str, str, Any]] = [
        *(("POST", f"{app}/{verb}", {}) for verb in ("deploy", "import", "retry", "rollback")),
        ("POST", f"{app}/scale", {"replicas": {"server": 0}}),
        ("POST", f"{app}/edits", {}),
        ("PATCH", f"{app}/settings", {"values": {"server.image": "postgres:17"}}),
        ("PATCH", f"{app}/env", {"env": {"A": "b"}}),
        ("POST", "/api/deploy", {"id": "main"}),
        ("DELETE", app, None),
    ]
    for method, path, body in requests:
        response = await client.request(method, path, json=body)
        assert (response.status_code, "iarnet resources set main" in response.text) == (409, True), path
    assert [each["name"] for each in (await client.get("/api/v1/apps")).json()["apps"]] == ["shop"]
    assert [each["id"] for each in (await client.get("/api/applications")).json()] == ["shop"]
    assert [each["id"] for each in (await client.get("/api/status")).json()] == ["shop"]
    assert len((await client.get("/application/apps")).json()["applications"]) == 1
    assert "declaration" not in (await client.get(app)).json()["git"]


async def test_unsafe_changes_are_refused(main: ApiContext, client: httpx.AsyncClient) -> None:
    async def update(**config: str) -> str:
        return (await client.patch(f"{RESOURCES}/main", json={"config": config})).text

    assert "cannot go back from major version 16 to 15" in await update(version="15")
    assert "cannot be changed" in await update(user="other")
    binding = ResourceBinding(app="shop", resource="main", port=5432, created_at=main.clock(), created_by="ann")
    await main.store.resource_bindings.add(binding)
    assert "iarnet apps stop shop" in await update(version="17")
    assert "is bound to shop" in (await client.delete(f"{RESOURCES}/main")).text
    assert not (await main.store.resources.get("main")).is_deleting


async def test_grpc_keeps_to_the_callers_project(main: ApiContext, tmp_path: Path) -> None:
    context = main
    await context.store.projects.create("otter")
    member = await add_user(context, "olga", "operator", "otter")
    authenticate = create_authenticator(TOKEN, context.identity.verifier.authenticate)
    server = await create_grpc_server(authenticate, None, get_context=lambda: context)
    port = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    try:
        async with grpc.aio.insecure_channel(f"127.0.0.1:{port}") as channel:

            async def call(method: str, token: str, response: Any = pb.Resource, **fields: Any) -> Any:
                request = getattr(pb, f"{method}Request")(**fields).SerializeToString()
                stub = channel.unary_unary(f"/iarnet.v1.ResourceService/{method}")
                try:
                    reply = await stub(request, metadata=[("authorization", f"Bearer {token}")], timeout=120)
                except grpc.aio.AioRpcError as error:
                    return error.code()
                return response.FromString(reply)

            types = (await call("ListResourceTypes", member, pb.ListResourceTypesResponse)).types
            assert next(each for each in types if each.name == "postgres").settings["user"].default == "app"
            assert (await call("GetResource", TOKEN, id="main")).config["version"] == "16"
            for method in ("GetResource", "UpdateResource", "DeleteResource"):
                assert await call(method, member, id="main") == grpc.StatusCode.NOT_FOUND
            assert await call("CreateResource", member, id="No", type="cpu") == grpc.StatusCode.INVALID_ARGUMENT
            assert (
                await call("CreateResource", member, **external(str(tmp_path))) == grpc.StatusCode.PERMISSION_DENIED
            )
            room = await call("CreateResource", member, id="room", type="cpu", config={"cpu": "2"})
            assert (room.project, room.created_by) == ("otter", "olga")
            listed = await call("ListResources", member, pb.ListResourcesResponse)
            assert [each.id for each in listed.resources] == ["room"]
            assert (await call("DeleteResource", member, id="room")).status == "deleting"
            assert await call("GetResource", member, id="room") == grpc.StatusCode.NOT_FOUND
    finally:
        await server.stop(None)
