"""Every route and RPC declares a permission, and the declaration is enforced."""

import asyncio
import re
from collections.abc import AsyncIterator
from typing import get_args

import grpc
import httpx
import pytest
from fastapi import APIRouter, FastAPI
from fastapi.routing import APIRoute, APIWebSocketRoute
from google.protobuf import descriptor_pool
from grpc_reflection.v1alpha import reflection_pb2, reflection_pb2_grpc
from starlette.types import Message

from api.app import ROUTERS, create_app
from api.context import ApiContext
from api.permissions import is_public, list_public_paths, list_requirements
from api.rpc.peer import UNARY_METHODS
from api.rpc.server import PUBLIC_METHODS, REQUIRED_PERMISSIONS, create_grpc_server
from iarnet.models.access import Action, Principal
from iarnet.network.transport.channels import PEER_SERVICE_NAMES
from iarnet.rpc.analysis_pb2_grpc import CodeAnalysisServiceServicer

ROUTES = [route for router in ROUTERS for route in router.routes]
ANALYZE = "/CodeAnalysisService/AnalyzeCode"


async def authenticate(token: str) -> Principal | None:
    """Identify the token `not-ACTION` as a principal with every permission but that one."""
    if not token.startswith("not-"):
        return None
    return Principal(name="guest", actions=frozenset(get_args(Action)) - {token.removeprefix("not-")})


def without(action: str) -> dict[str, str]:
    return {"authorization": f"Bearer not-{action}"}


def fill_path(path: str) -> str:
    return re.sub(r"\{[^}]+\}", "shop", path)


@pytest.fixture
async def guest(api_context: ApiContext) -> AsyncIterator[httpx.AsyncClient]:
    transport = httpx.ASGITransport(create_app(api_context, authenticate))
    async with httpx.AsyncClient(transport=transport, base_url="http://localhost") as client:
        yield client


@pytest.fixture
async def channel(api_context: ApiContext) -> AsyncIterator[grpc.aio.Channel]:
    server = await create_grpc_server(authenticate, CodeAnalysisServiceServicer(), get_context=lambda: api_context)
    port = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    async with grpc.aio.insecure_channel(f"127.0.0.1:{port}") as opened:
        yield opened
    await server.stop(None)


async def call(channel: grpc.aio.Channel, method: str, metadata: dict[str, str]) -> grpc.StatusCode:
    return await channel.unary_unary(method)(b"", metadata=tuple(metadata.items())).code()


def test_every_route_declares_a_permission(app: FastAPI) -> None:
    assert [route for route in (*ROUTES, *app.routes) if not is_public(route) and not list_requirements(route)] == []
    sign_in = ("methods", "login", "refresh", "logout", "oidc/start", "oidc/callback", "oidc/token")
    assert list_public_paths(app.routes) == {
        "/api/health",
        "/api/v1/webhooks",
        *(f"/api/auth/{name}" for name in sign_in),
    }


async def test_every_route_denies_a_principal_without_its_permission(guest: httpx.AsyncClient) -> None:
    for route in (route for route in ROUTES if isinstance(route, APIRoute)):
        for requirement in list_requirements(route):
            for method in route.methods or ():
                response = await guest.request(method, fill_path(route.path), headers=without(requirement.action))
                assert response.status_code == 403, f"{method} {route.path}"
                problem = response.json()
                detail = problem["error"]["message"] if route.path.startswith("/v1/") else problem["detail"]
                assert requirement.action in detail


def test_read_permissions_guard_no_write() -> None:
    for route in (route for route in ROUTES if isinstance(route, APIRoute) and route.methods != {"GET"}):
        actions = [each.action for each in list_requirements(route)]
        if route.path == "/graphql":
            continue  # each mutation is a request to another route
        assert is_public(route) or any(not action.endswith((".read", ".list")) for action in actions), route.path


async def test_every_websocket_denies_a_principal_without_its_permission(api_context: ApiContext) -> None:
    app = create_app(api_context, authenticate)
    sockets = [route for route in ROUTES if isinstance(route, APIWebSocketRoute)]
    assert sockets
    for route in sockets:
        token = f"Bearer not-{list_requirements(route)[0].action}".encode()
        headers = [(b"host", b"localhost"), (b"authorization", token)]
        scope = {"type": "websocket", "path": fill_path(route.path), "query_string": b"", "headers": headers}
        received, sent = asyncio.Queue[Message](), asyncio.Queue[Message]()
        received.put_nowait({"type": "websocket.connect"})
        received.put_nowait({"type": "websocket.disconnect", "code": 1000})
        await app(scope, received.get, sent.put)
        first = sent.get_nowait()
        assert (first["type"], first.get("status")) == ("websocket.http.response.start", 403)


async def test_denial_names_the_resource_and_spares_other_actions(shop: ApiContext, guest: httpx.AsyncClient) -> None:
    denied = (await guest.post("/api/v1/apps/shop/stop", headers=without("app.operate"))).json()
    assert (denied["code"], denied["where"]) == ("Forbidden", "app 'shop'")
    assert (await guest.get("/api/v1/apps/shop", headers=without("app.operate"))).status_code == 200


async def test_registering_the_service_account_needs_its_own_permission(guest: httpx.AsyncClient) -> None:
    config, headers = {"in_cluster": "true"}, without("node.impersonate")
    for path, body in (
        ("/api/v1/providers", {"id": "own", "name": "own", "type": "kubernetes"}),
        ("/resource/providers", {"name": "own", "type": "k8s", "host": "", "port": 0}),
    ):
        assert (await guest.post(path, json=body | {"config": config}, headers=headers)).status_code == 403
        assert (await guest.post(path, json=body, headers=headers)).status_code == 400


async def test_deleting_data_needs_the_volume_permission(guest: httpx.AsyncClient) -> None:
    headers = without("volume.delete")
    assert (await guest.delete("/api/v1/apps/shop?keep_data=false", headers=headers)).status_code == 403
    assert (await guest.delete("/api/v1/apps/shop", headers=headers)).status_code == 404
    sweep = await guest.post("/api/v1/reconciliation", json={"remove_volumes": True}, headers=headers)
    assert sweep.status_code == 403


async def test_undeclared_route_is_denied(api_context: ApiContext, monkeypatch: pytest.MonkeyPatch) -> None:
    router = APIRouter()
    router.add_api_route("/forgotten", lambda: "reached")
    monkeypatch.setattr("api.app.ROUTERS", (router,))
    async with httpx.AsyncClient(transport=httpx.ASGITransport(create_app(api_context))) as client:
        response = await client.get("http://localhost/forgotten", params={"token": api_context.token})
    assert (response.status_code, response.json()["where"]) == (403, "/forgotten")


async def test_every_rpc_declares_a_permission(channel: grpc.aio.Channel) -> None:
    request = reflection_pb2.ServerReflectionRequest(list_services="")
    stream = reflection_pb2_grpc.ServerReflectionStub(channel).ServerReflectionInfo(
        iter([request]), metadata=tuple(without("").items())
    )
    names = [service.name async for reply in stream for service in reply.list_services_response.service]
    pool = descriptor_pool.Default()
    methods = {f"/{name}/{method.name}" for name in names for method in pool.FindServiceByName(name).methods}
    aliases = {f"/{name}/{method}" for name in PEER_SERVICE_NAMES for method in UNARY_METHODS}
    assert methods | aliases == PUBLIC_METHODS | set(REQUIRED_PERMISSIONS)


async def test_every_rpc_denies_a_principal_without_its_permission(channel: grpc.aio.Channel) -> None:
    for method, (action, _) in REQUIRED_PERMISSIONS.items():
        assert await call(channel, method, without(action)) == grpc.StatusCode.PERMISSION_DENIED
        assert await call(channel, method, {}) == grpc.StatusCode.UNAUTHENTICATED
    assert await call(channel, "/grpc.health.v1.Health/Check", {}) == grpc.StatusCode.OK
    assert await call(channel, "/Unknown/Method", without("")) == grpc.StatusCode.UNIMPLEMENTED


async def test_undeclared_rpc_is_denied(channel: grpc.aio.Channel, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delitem(REQUIRED_PERMISSIONS, ANALYZE)
    assert await call(channel, ANALYZE, without("")) == grpc.StatusCode.PERMISSION_DENIED
