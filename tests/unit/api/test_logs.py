"""Resumed log streams, build logs of a deployment, and the choice of an instance for a command."""

import asyncio
import json
from contextlib import aclosing
from typing import Any, cast

import httpx
import pytest

from api.context import ApiContext
from api.routes.logs import get_logs
from iarnet.models.activity_io import BeginChangeInput
from iarnet.providers.memory.provider import MemoryProvider

pytestmark = pytest.mark.usefixtures("shop")
SHOP, WEB = "/api/v1/apps/shop", "iarnet-shop-web-r2-0"


async def follow_until(context: ApiContext, last: str, *after: str) -> list[dict[str, str]]:
    """Return the streamed lines up to the text `last`. The test client can't read a response that never ends."""
    response: Any = await get_logs("shop", context, "web", tail=2, follow=True, after=after)
    lines = []
    async with asyncio.timeout(60), aclosing(response.body_iterator) as events:
        async for event in events:
            lines.append(json.loads(event.partition(b"data: ")[2]))
            if lines[-1]["text"] == last:
                break
    return lines


async def test_cursor_resumes_without_gap_or_duplicate(shop: ApiContext) -> None:
    memory = cast(MemoryProvider, shop.providers.get("memory"))
    for text in "abc":
        memory.write_log(WEB, text)
    first = await follow_until(shop, "c")
    for text in "defg":
        memory.write_log(WEB, text)
    second = await follow_until(shop, "g", f"{WEB}@{first[-1]['time']}")
    assert [line["text"] for line in first + second] == list("bcdefg")


@pytest.mark.parametrize(
    ("query", "where"),
    [
        ({"follow": True, "after": WEB}, "after"),
        ({"follow": True, "after": f"{WEB}@2026-01-31T12:00:00"}, "after"),
        ({"follow": True, "after": f"{WEB}@0001-01-01T00:00:00+10:00"}, "after"),
        ({"after": f"{WEB}@2026-01-31T12:00:00Z"}, "after"),
        ({"tail": 10_001}, "tail"),
    ],
)
async def test_invalid_log_query_is_rejected(client: httpx.AsyncClient, query: dict[str, Any], where: str) -> None:
    problem = (await client.get(f"{SHOP}/logs", params=query)).json()
    assert (problem["code"], problem["where"]) == ("InvalidInput", where)


async def test_build_log_belongs_to_one_deployment(client: httpx.AsyncClient, shop: ApiContext) -> None:
    async def read(deployment: str) -> dict[str, Any]:
        return dict((await client.get(f"/api/v1/deployments/{deployment}/builds/web")).json())

    begin = BeginChangeInput(app="shop", cause="deploy", workflow_id="change.shop", run_id="run-2")
    await shop.store.deployments.begin(begin)
    assert await read("shop.2") == {"lines": [], "replaced": False}
    await shop.store.events.save_build_log("shop", "web", "shop-web:2", ("new",))
    assert await read("shop.1") == {"lines": [], "replaced": True}
    assert await read("shop.2") == {"lines": ["new"], "replaced": False}


async def test_exec_refuses_instance_of_another_component(client: httpx.AsyncClient) -> None:
    async def run(instance: str) -> dict[str, Any]:
        body = {"command": ["echo", "hi"], "instance": instance}
        return dict((await client.post(f"{SHOP}/components/web/exec", json=body)).json())

    assert (await run(WEB))["output"] == "hi\n"
    refused = await run("iarnet-shop-db-r2-0")
    assert (refused["code"], refused["hint"]) == ("NotFound", f"Running instances: {WEB}.")
