"""The MCP server, between the SDK's client and the real API. `test_access_matrix.py` checks the roles."""

import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Any

import httpx
import pytest
from fastapi import FastAPI
from mcp import Client
from starlette.types import Receive, Scope, Send

from api.context import ApiContext
from iarnet.cli.client import ApiClient
from iarnet.cli.mcp_server.results import MAX_RESULT_CHARACTERS, MAX_TEXT_CHARACTERS, UNTRUSTED_NOTICE, limit_size
from iarnet.cli.mcp_server.server import create_server
from tests.support.mcp_client import call_failing_tool, call_tool
from tests.support.users import add_user, bearer
from tests.unit.api.conftest import TOKEN
from tests.unit.api.loopback_server import serve_on_loopback

WRITE_TOOLS = {"create_app", "import_app", "deploy_app", "roll_back_app"}


@dataclass
class Node:
    app: FastAPI
    requests: list[str] = field(default_factory=list)

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        self.requests.append(f"{scope['method']} {scope['path']}")
        await self.app(scope, receive, send)

    @asynccontextmanager
    async def connect(self, token: str = TOKEN, *, allow_writes: bool = False) -> AsyncIterator[Client]:
        async with (
            serve_on_loopback(self) as url,
            Client(create_server(lambda: ApiClient(url, token), allow_writes=allow_writes)) as assistant,
        ):
            yield assistant


@pytest.fixture
def node(app: FastAPI, shop: ApiContext) -> Node:
    return Node(app)


async def test_write_tools_exist_only_when_enabled(node: Node) -> None:
    async with node.connect(allow_writes=True) as assistant:
        tools = (await assistant.list_tools()).tools
    assert all(each.description and each.output_schema for each in tools)
    hints = {each.name: each.annotations for each in tools if each.annotations}
    assert {name for name, each in hints.items() if not each.read_only_hint} == WRITE_TOOLS
    assert {name for name, each in hints.items() if each.destructive_hint} == {"deploy_app", "roll_back_app"}
    async with node.connect() as assistant:
        assert {each.name for each in (await assistant.list_tools()).tools} == hints.keys() - WRITE_TOOLS
        for tool in WRITE_TOOLS:
            error = await call_failing_tool(assistant, tool, app="shop")
            assert error["code"] == "Forbidden"
            assert "--allow-writes" in error["hint"]
        assert (await call_failing_tool(assistant, "delete_app", app="shop"))["code"] == "NotFound"
    assert node.requests == []


async def test_inspects_an_application(node: Node, client: httpx.AsyncClient) -> None:
    expected = (await client.get("/api/v1/apps/shop")).json()
    async with node.connect() as assistant:
        (listed,) = (await call_tool(assistant, "list_apps"))["apps"]
        assert listed == {
            key: expected[key] for key in ("name", "project", "controller", "status", "revision", "commit")
        }
        assert (await call_tool(assistant, "list_apps", status="failed"))["total"] == 0
        found = await call_tool(assistant, "get_app", app="shop")
        exits = {each["name"]: each["instances"][0]["exit_code"] for each in found["components"]}
        assert (exits, found["truncated"]) == ({"web": None, "db": 1}, False)
        assert (await call_tool(assistant, "list_deployments", app="shop"))["deployments"] == [found["deployment"]]
        events = (await call_tool(assistant, "list_events", app="shop", search="revision 2 runs"))["events"]
        assert [each["kind"] for each in events] == ["deployed"]
        providers = (await call_tool(assistant, "list_providers"))["providers"]
        assert {each["id"]: each["status"] for each in providers} == {"memory": "active", "far": "unreachable"}
        explanation = await call_tool(assistant, "explain_failure", app="shop")
        assert explanation["summary"].startswith("No deployment has failed.")
        assert explanation["deployment"] is None


async def test_logs_are_marked_and_bounded(node: Node, shop: ApiContext) -> None:
    lines = (*(f"{number} {'x' * 5000}" for number in range(100)), "\x1b[2Jlast\U000e0041")
    await shop.store.events.save_build_log("shop", "web", "shop-web:2", lines)
    async with node.connect() as assistant:
        short = await call_tool(assistant, "read_build_log", app="shop", component="web", tail=1)
        long = await call_tool(assistant, "read_build_log", app="shop", component="web")
    assert short == {"notice": UNTRUSTED_NOTICE, "truncated": False, "untrusted_log": ["\ufffd[2Jlast\ufffd"]}
    assert long["truncated"]
    assert len(json.dumps(long)) <= MAX_RESULT_CHARACTERS
    assert long["untrusted_log"][-2:] == [lines[-2][:MAX_TEXT_CHARACTERS], *short["untrusted_log"]]


def test_size_limit_shortens_a_log_before_it_drops_the_only_entry() -> None:
    limited = limit_size({"deployments": [{"untrusted_log": ["x" * 1000] * 100 + ["last"]}]})
    assert limited["deployments"][0]["untrusted_log"][-1] == "last"
    assert limited["truncated"]


async def test_bad_arguments_never_reach_the_node(node: Node) -> None:
    run = {"workflow_id": "change.shop", "run_id": "run-1"}
    targets: list[tuple[str, dict[str, Any], str]] = [
        ("get_app", {}, "app"),
        ("roll_back_app", {}, "app"),
        ("read_build_log", {"app": "shop"}, "component"),
        ("explain_failure", {"app": "shop"}, "number"),
        ("wait_for_run", run, "workflow_id"),
        ("wait_for_run", run, "run_id"),
    ]
    values = ("", ".", "..", "../tokens", "change.shop/../..", "%2e%2e", "shop?project=x", "shop#", "shop\n")
    async with node.connect(allow_writes=True) as assistant:
        for tool, arguments, name in targets:
            for value in values:
                error = await call_failing_tool(assistant, tool, **arguments | {name: value})
                assert (error["code"], error["where"]) == ("InvalidInput", name), (tool, value)
        error = await call_failing_tool(assistant, "plan_deployment", app="shop", fetch=True)
        assert (error["code"], error["where"]) == ("InvalidInput", "fetch")
    assert node.requests == []


async def test_errors_are_those_of_the_api(node: Node, shop: ApiContext, client: httpx.AsyncClient) -> None:
    viewer = await add_user(shop, "vera", "viewer")
    for token, tool, app, method, path, code in (
        (TOKEN, "get_app", "shoop", "GET", "shoop", "NotFound"),
        (viewer, "deploy_app", "shop", "POST", "shop/deploy", "Forbidden"),
        ("wrong", "get_app", "shop", "GET", "shop", "Unauthorized"),
    ):
        problem = (await client.request(method, f"/api/v1/apps/{path}", headers=bearer(token))).json()
        async with node.connect(token, allow_writes=True) as assistant:
            error = await call_failing_tool(assistant, tool, app=app)
        assert error["code"] == problem["code"] == code
        assert [error[key] for key in ("message", "where", "hint")] == [
            problem[key] for key in ("detail", "where", "hint")
        ]
    async with node.connect() as assistant:
        error = await call_failing_tool(assistant, "plan_deployment", app="shop", settings={"no key": "1"})
    assert (error["code"], error["hint"]) == ("InvalidInput", "See the tool's input schema.")


async def test_reports_an_unreachable_node() -> None:
    async with Client(create_server(lambda: ApiClient("http://127.0.0.1:1", TOKEN), allow_writes=False)) as assistant:
        error = await call_failing_tool(assistant, "list_apps")
    assert (error["code"], error["where"]) == ("NodeUnreachable", "http://127.0.0.1:1")
    assert "iarnet up" in error["hint"]
