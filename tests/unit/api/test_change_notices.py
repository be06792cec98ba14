"""`WS /api/v1/changes` and WebSocket authentication, over real connections."""

import asyncio
import base64
import json
import logging
from collections.abc import AsyncIterator
from typing import Any

import pytest
import uvicorn
from websockets.asyncio.client import ClientConnection, connect
from websockets.exceptions import InvalidStatus

from api.app import create_app
from api.context import ApiContext
from api.streaming.change_feed import ChangeFeed, Subscription
from iarnet.models.app import AppEvent
from iarnet.models.change_notice import MAX_BATCH_SIZE, ChangeNotice
from iarnet.models.deployment import Deployment, DeploymentProgress
from tests.contract.store.builders import GIT, begin_input
from tests.unit.api.conftest import TOKEN

CHANGES = "/api/v1/changes"


def offer(token: str) -> list[Any]:
    return ["iarnet.v1", f"iarnet.token.{base64.urlsafe_b64encode(token.encode()).decode().rstrip('=')}"]


async def receive(socket: ClientConnection) -> Any:
    async with asyncio.timeout(60):
        return json.loads(await socket.recv())


async def add_event(context: ApiContext, app: str, message: str) -> AppEvent:
    return await context.store.events.add(AppEvent(time=context.clock(), app=app, kind="test", message=message))


@pytest.fixture
async def server(api_context: ApiContext) -> AsyncIterator[str]:
    config = uvicorn.Config(create_app(api_context), port=0, lifespan="off", log_config=None, ws="websockets-sansio")
    running = uvicorn.Server(config)
    serving = asyncio.create_task(running.serve())
    while not running.started:
        assert not serving.done()
        await asyncio.sleep(0.01)
    yield f"ws://127.0.0.1:{running.servers[0].sockets[0].getsockname()[1]}"
    running.should_exit = True
    await serving


async def test_subprotocol_authenticates_and_is_neither_echoed_nor_logged(
    server: str, caplog: pytest.LogCaptureFixture, capsys: pytest.CaptureFixture[str]
) -> None:
    caplog.set_level(logging.INFO)
    for path in (CHANGES, "/api/v1/apps/shop/components/web/exec"):
        async with connect(server + path, subprotocols=offer(TOKEN)) as socket:
            assert socket.subprotocol == "iarnet.v1"
            assert "iarnet.token" not in str(socket.response.headers)
    logged = caplog.text + capsys.readouterr().out
    assert CHANGES in logged
    assert TOKEN not in logged
    assert "iarnet.token" not in logged


async def test_refuses_wrong_tokens_and_foreign_origins(server: str) -> None:
    attempts: list[dict[str, Any]] = [
        {},
        {"subprotocols": offer("wrong")},
        {"subprotocols": offer("")},
        {"subprotocols": ["iarnet.v1", "iarnet.token.a"]},
        {"subprotocols": ["iarnet.v1", "iarnet.token.__8"]},
        {"subprotocols": offer(TOKEN), "origin": "http://127.0.0.1:3000"},
    ]
    for options in attempts:
        with pytest.raises(InvalidStatus, match="403"):
            await connect(f"{server}{CHANGES}", **options)
    with pytest.raises(InvalidStatus, match="403"):
        await connect(f"{server}{CHANGES}?token={TOKEN}")


async def test_clients_get_a_reset_and_then_their_changes(server: str, api_context: ApiContext) -> None:
    async with connect(server + CHANGES, subprotocols=offer(TOKEN)) as everything:
        assert await receive(everything) == {"reset": True}
        bearer = {"Authorization": f"Bearer {TOKEN}"}
        async with connect(f"{server}{CHANGES}?app=shop", additional_headers=bearer) as only_shop:
            assert await receive(only_shop) == {"reset": True}
            for name in ("bank", "shop"):
                await api_context.store.apps.create(name, GIT)
                assert await receive(everything) == {"changes": [{"kind": "app", "name": name}]}
            assert await receive(only_shop) == {"changes": [{"kind": "app", "name": "shop"}]}


async def test_events_are_pushed_and_resumed_without_a_gap(server: str, api_context: ApiContext) -> None:
    await add_event(api_context, "shop", "old")
    async with connect(f"{server}{CHANGES}?events=true", subprotocols=offer(TOKEN)) as socket:
        assert await receive(socket) == {"reset": True}
        seen = await add_event(api_context, "", "new")
        messages = [await receive(socket), await receive(socket)]
        assert {"events": [seen.model_dump(mode="json")]} in messages
    await add_event(api_context, "shop", "missed")
    async with connect(f"{server}{CHANGES}?after={seen.id}", subprotocols=offer(TOKEN)) as socket:
        assert await receive(socket) == {"reset": True}
        assert [event["message"] for event in (await receive(socket))["events"]] == ["missed"]


async def test_nothing_is_watched_without_clients(server: str) -> None:
    def count_watchers() -> int:
        return sum("ChangeFeed" in repr(task.get_coro()) for task in asyncio.all_tasks())

    for _ in range(2):
        assert count_watchers() == 0
        async with connect(server + CHANGES, subprotocols=offer(TOKEN)) as socket:
            assert await receive(socket) == {"reset": True}
            assert count_watchers() > 0
        async with asyncio.timeout(60):
            while count_watchers():  # noqa: ASYNC110
                await asyncio.sleep(0.01)


async def test_progress_is_announced_without_a_write(api_context: ApiContext) -> None:
    class Workflow:
        step = "planning"

        async def with_live_progress(self, deployment: Deployment) -> Deployment:
            return deployment.model_copy(update={"progress": DeploymentProgress(app="shop", step=self.step)})

    await api_context.store.deployments.begin(begin_input(git=GIT))
    workflow: Any = Workflow()
    with ChangeFeed(api_context.store, workflow).subscribe() as subscription:
        async with asyncio.timeout(60):
            assert await subscription.take() is None
            for workflow.step in ("building", "starting"):
                assert await subscription.take() == {("app", "shop")}


async def test_slow_client_gets_merged_changes_or_a_reset() -> None:
    subscription = Subscription()
    for name in ("shop", "bank", "shop"):
        subscription.add(frozenset({ChangeNotice("app", name)}))
    assert await subscription.take() == {("app", "shop"), ("app", "bank")}
    for number in range(MAX_BATCH_SIZE + 2):
        subscription.add(frozenset({ChangeNotice("app", str(number))}))
    assert await subscription.take() is None
