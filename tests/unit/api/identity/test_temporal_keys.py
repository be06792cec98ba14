"""Who gets a key for Temporal, when it ends, and what the proxy of the web UI does with it."""

from collections.abc import AsyncIterator
from dataclasses import replace
from datetime import timedelta
from pathlib import Path
from tempfile import TemporaryDirectory

import httpx
import pytest
from aiohttp import web

from api.app import create_app
from api.context import ApiContext
from api.temporal.ui_proxy import TemporalUiProxy
from iarnet.config.sections import TemporalSettings
from tests.support.users import add_user, bearer
from tests.unit.api.conftest import TOKEN

LINK, NAMESPACE = "/api/v1/temporal/link", "/api/v1/namespaces/iarnet"


@pytest.fixture
async def context(api_context: ApiContext) -> AsyncIterator[ApiContext]:
    """A node whose UI server responds with the names of the headers that it has received."""

    async def echo(request: web.BaseRequest) -> web.Response:
        return web.json_response([name.lower() for name in request.headers])

    runner = web.ServerRunner(web.Server(echo))
    await runner.setup()
    with TemporaryDirectory(dir="/tmp") as directory:
        await web.UnixSite(runner, socket := Path(directory) / "ui").start()
        yield replace(api_context, namespace="iarnet", temporal_ui_socket=socket)
        await runner.cleanup()


async def call_api(context: ApiContext, token: str, path: str = LINK, **headers: str) -> httpx.Response:
    async with httpx.AsyncClient(transport=httpx.ASGITransport(create_app(context))) as client:
        method = "POST" if "temporal" in path else "GET"
        return await client.request(method, f"http://localhost{path}", json={}, headers=bearer(token) | headers)


async def create_key(context: ApiContext, token: str = TOKEN) -> str:
    return str((await call_api(context, token)).json()["url"].partition("key=")[2])


async def call_ui(context: ApiContext, key: str, request: str = f"GET {NAMESPACE}", **headers: str) -> httpx.Response:
    proxy, (method, path) = TemporalUiProxy(context), request.split()
    async with httpx.AsyncClient(transport=httpx.ASGITransport(proxy), auth=("iarnet", key)) as client:
        response = await client.request(method, f"http://localhost:8233{path}", headers=headers)
    await proxy.aclose()
    return response


async def test_key_and_api_token_are_not_interchangeable(context: ApiContext) -> None:
    for token in (TOKEN, await add_user(context, "ada", "administrator", None)):
        key = await create_key(context, token)
        assert (await call_ui(context, key)).status_code == 200
        assert (await call_ui(context, token)).status_code == 403
        for presented in (key, key.removeprefix("iarnet_temporal_")):
            assert (await call_api(context, presented)).status_code == 401


async def test_expired_key_gets_a_next_step_and_no_password_prompt(context: ApiContext) -> None:
    later = replace(context, clock=lambda: context.clock() + timedelta(hours=8, seconds=1))
    response = await call_ui(later, await create_key(context))
    assert (response.status_code, "www-authenticate" in response.headers) == (403, False)
    assert "iarnet node temporal ui" in response.text


async def test_key_ends_with_the_role(context: ApiContext) -> None:
    key = await create_key(context, token := await add_user(context, "ada", "administrator", None))
    assert (await call_api(context, token, "/api/v1/node")).json()["temporal_ui"] == "http://localhost/ui/temporal"
    await add_user(context, "successor", "administrator", None)
    await add_user(context, "ada", "operator", None)
    assert "lacks the permission temporal.access" in (await call_ui(context, key)).text
    assert (await call_api(context, token, "/api/v1/node")).json()["temporal_ui"] == ""


async def test_key_ends_with_the_node_token_and_the_signing_key(context: ApiContext) -> None:
    key = await create_key(context)
    assert (await call_ui(replace(context, token="another"), key)).status_code == 403
    await context.identity.verifier.keys.rotate(revoke=True)
    assert (await call_ui(context, key)).status_code == 403


async def test_link_is_not_stored_for_an_idempotency_key(context: ApiContext) -> None:
    for path in (LINK, "/api/v1/temporal/profile"):
        response = await call_api(context, TOKEN, path, **{"Idempotency-Key": "once"})
        assert (response.status_code, response.json()["where"]) == (400, "Idempotency-Key")


async def test_proxy_checks_host_and_origin_and_removes_the_key(context: ApiContext) -> None:
    key, start = await create_key(context), f"POST {NAMESPACE}/workflows/prune.1"
    assert "authorization" not in (await call_ui(context, key, start)).raise_for_status().json()
    for headers in ({"host": "rebound.example:8233"}, {"origin": "http://localhost:20000"}, {"origin": "null"}):
        assert (await call_ui(context, key, start, **headers)).status_code == 403


@pytest.mark.parametrize("path", ["update", "activity-complete", "unknown"])
async def test_proxy_refuses_calls_that_could_disable_the_node(context: ApiContext, path: str) -> None:
    response = await call_ui(context, await create_key(context), f"POST {NAMESPACE}/{path}")
    assert (response.status_code, "does not forward" in response.text) == (400, True)


async def test_reverse_proxy_needs_public_addresses(context: ApiContext) -> None:
    proxied, profile = {"X-Forwarded-Proto": "https"}, "/api/v1/temporal/profile"
    assert (await call_api(context, TOKEN, LINK, **proxied)).json()["where"] == "temporal.ui_url"
    assert (await call_api(context, TOKEN, profile, **proxied)).json()["where"] == "temporal.advertise_addr"
    settings = TemporalSettings(ui_url="https://runs.example", advertise_addr="grpc.example:443")
    context = replace(context, temporal_settings=settings)
    assert (await call_api(context, TOKEN, LINK, **proxied)).json()["url"].startswith("https://runs.example/")
    assert (await call_api(context, TOKEN, profile, **proxied)).json()["address"] == "grpc.example:443"
    headers = {"host": "runs.example", "origin": "https://runs.example"}
    assert (await call_ui(context, await create_key(context), **headers)).status_code == 200
