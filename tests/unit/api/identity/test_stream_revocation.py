"""A user's open streams end when the user loses access, over real connections."""

import asyncio
import json
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager

import grpc
import httpx
import pytest
from fastapi import FastAPI
from grpc_health.v1 import health_pb2, health_pb2_grpc
from grpc_reflection.v1alpha import reflection_pb2, reflection_pb2_grpc
from websockets.asyncio.client import connect
from websockets.exceptions import ConnectionClosedError

from api.context import ApiContext
from api.rpc.server import create_grpc_server
from api.runs.status import WorkflowRunMonitor
from api.streaming.change_feed import ChangeFeed
from iarnet.errors import StoreUnavailable
from iarnet.models.app import AppEvent
from tests.support.users import add_user, bearer
from tests.unit.api.identity.conftest import Clock, is_accepted

DEADLINE_S = 60
Revocation = Callable[[ApiContext], Awaitable[object]]
REVOCATIONS: dict[str, Revocation] = {
    "removed": lambda context: context.store.users.delete("ada"),
    "disabled": lambda context: context.store.users.update("ada", disabled=True),
    "signed out": lambda context: context.store.credentials.delete_all("ada"),
    "demoted": lambda context: add_user(context, "ada", "viewer", None),
    "demoted in a project": lambda context: context.store.role_bindings.delete("user", "ada", "vision"),
    "key revoked": lambda context: context.identity.keys.rotate(revoke=True),
}


@pytest.fixture
async def token(context: ApiContext, shop: ApiContext) -> str:
    await add_user(context, "ada", "administrator", "vision")
    return await add_user(context, "ada", "operator", None)


@asynccontextmanager
async def follow_events(url: str, token: str) -> AsyncIterator[AsyncIterator[str]]:
    """Yield the data of each event after the first."""
    async with (
        httpx.AsyncClient(headers=bearer(token), timeout=DEADLINE_S, trust_env=False) as client,
        client.stream("GET", f"{url}/api/v1/apps/shop/events?follow=true") as response,
    ):
        data = (line.removeprefix("data: ") async for line in response.aiter_lines() if line.startswith("data: "))
        assert "revision 2 runs" in await anext(data)
        yield data


async def read_last_code(data: AsyncIterator[str]) -> str:
    async with asyncio.timeout(DEADLINE_S):
        (last,) = [each async for each in data]
    return str(json.loads(last)["code"])


@pytest.mark.parametrize("revoke", REVOCATIONS.values(), ids=REVOCATIONS)
async def test_event_stream_ends(api_url: str, context: ApiContext, token: str, revoke: Revocation) -> None:
    async with follow_events(api_url, token) as data:
        await revoke(context)
        assert await read_last_code(data) == "Unauthorized"


async def test_stream_ends_after_a_removal_by_another_process(api_url: str, shop: ApiContext, token: str) -> None:
    async with follow_events(api_url, token) as data:
        await shop.store.users.delete("ada")
        assert await read_last_code(data) == "Unauthorized"


async def test_stream_ends_if_access_cannot_be_confirmed(
    api_url: str, context: ApiContext, token: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def fail(*_: object) -> None:
        raise StoreUnavailable("The database is unavailable.")

    async with follow_events(api_url, token) as data:
        monkeypatch.setattr(context.store.credentials, "load_access", fail)
        await context.store.users.create("bob", None)
        assert await read_last_code(data) == "StoreUnavailable"
    async with httpx.AsyncClient(trust_env=False, timeout=DEADLINE_S) as client:
        assert (await client.get(f"{api_url}/api/auth/me", headers=bearer(token))).status_code == 503


async def test_stream_outlives_its_access_token_but_not_its_session(
    api_url: str, api: httpx.AsyncClient, context: ApiContext, token: str, clock: Clock
) -> None:
    async with follow_events(api_url, token) as data:
        await context.identity.keys.rotate(revoke=False)
        clock.advance(hours=1)
        await add_user(context, "ada", "administrator", "speech")
        assert not await is_accepted(api, token)
        await context.store.events.add(AppEvent(time=clock(), app="shop", kind="deployed", message="still open"))
        assert "still open" in await anext(data)
        clock.advance(days=14)
        await context.store.users.create("bob", None)
        assert await read_last_code(data) == "Unauthorized"


async def test_websocket_of_an_api_token_ends(
    app: FastAPI,
    api_url: str,
    api: httpx.AsyncClient,
    context: ApiContext,
    token: str,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    # The cached application's own feed watches the store of an earlier test.
    feed = ChangeFeed(context.store, WorkflowRunMonitor(client=context.temporal, store=context.store))
    monkeypatch.setattr(app.state, "change_feed", feed)
    body = {"description": "ci", "scope": {"projects": None}}
    created = (await api.post("/api/v1/tokens", json=body, headers=bearer(token))).json()
    url = f"{api_url.replace('http', 'ws')}/api/v1/changes"
    async with connect(url, additional_headers=bearer(created["token"]), proxy=None, open_timeout=60) as socket:
        await asyncio.wait_for(socket.recv(), DEADLINE_S)
        await api.delete(f"/api/v1/tokens/{created['id']}", headers=bearer(token))
        with pytest.raises(ConnectionClosedError):
            async with asyncio.timeout(DEADLINE_S):
                [each async for each in socket]
        assert (socket.close_code, socket.close_reason) == (1008, "Unauthorized")


async def test_grpc_streams_end(context: ApiContext, token: str) -> None:
    server = await create_grpc_server(context.identity.verifier.authenticate, None)
    port = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    options = {"metadata": (("authorization", f"Bearer {token}"),), "timeout": DEADLINE_S}
    try:
        async with grpc.aio.insecure_channel(f"127.0.0.1:{port}") as channel:
            watch = health_pb2_grpc.HealthStub(channel).Watch(health_pb2.HealthCheckRequest(), **options)
            reflection = reflection_pb2_grpc.ServerReflectionStub(channel).ServerReflectionInfo(**options)
            await reflection.write(reflection_pb2.ServerReflectionRequest(list_services=""))
            assert (await watch.read()).status == health_pb2.HealthCheckResponse.SERVING
            assert (await reflection.read()).list_services_response.service
            await context.store.users.delete("ada")
            assert [await watch.code(), await reflection.code()] == [grpc.StatusCode.UNAUTHENTICATED] * 2
    finally:
        await server.stop(None)
