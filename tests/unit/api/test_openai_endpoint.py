"""The endpoint below `/v1/`, as the official client sees it through all of the API's middleware."""

import asyncio
from collections.abc import AsyncIterator
from dataclasses import dataclass, replace
from types import SimpleNamespace
from typing import Any, cast

import httpx
import openai
import pytest

from api.app import create_app
from api.context import ApiContext
from api.rate_limits import RateLimiter
from iarnet.config.rate_limits import RateLimitSettings
from iarnet.models.inference import ModelCaller, TokenUsage
from iarnet.network.calls import NodePeerCalls
from tests.support.inference.fake_engine import FakeEngine, run_fake_engine
from tests.support.inference.routers import ENGINE_MODEL, MODEL, RoutingNode, create_http_client
from tests.support.network.members import wait_until
from tests.support.users import add_user, bearer
from tests.unit.api.conftest import TOKEN
from tests.unit.api.loopback_server import serve_on_loopback

CHAT: dict[str, Any] = {"model": MODEL, "messages": [{"role": "user", "content": "one two three"}]}
ENDLESS: dict[str, Any] = {"max_tokens": 10**6, "metadata": {"delay_s": "0.02"}}


@dataclass
class Endpoint:
    context: ApiContext
    node: RoutingNode
    engine: FakeEngine
    client: openai.AsyncOpenAI
    http: httpx.AsyncClient

    async def fail(self, client: openai.AsyncOpenAI | None = None, **fields: Any) -> openai.APIStatusError:
        with pytest.raises(openai.APIStatusError) as raised:
            await (client or self.client).chat.completions.create(**CHAT | fields)
        assert isinstance(raised.value.body, dict)
        assert raised.value.body.keys() == {"message", "type", "code", "param"}
        return raised.value


@pytest.fixture
async def endpoint(api_context: ApiContext) -> AsyncIterator[Endpoint]:
    with run_fake_engine([ENGINE_MODEL]) as engine:
        async with create_http_client() as http:
            node = RoutingNode("here", http, NodePeerCalls())
            node.add_replica("server", engine)
            limiter = RateLimiter.from_settings(RateLimitSettings(per_principal="10/hour"), api_context.clock)
            inference = cast(Any, SimpleNamespace(router=node.router))
            context = replace(api_context, inference=inference, rate_limiter=limiter)
            async with (
                serve_on_loopback(create_app(context)) as url,
                openai.AsyncOpenAI(base_url=f"{url}/v1", api_key=TOKEN, max_retries=0) as client,
                httpx.AsyncClient(base_url=url, headers=bearer(TOKEN), trust_env=False, timeout=60) as plain,
            ):
                yield Endpoint(context, node, engine, client, plain)


@pytest.mark.filterwarnings("ignore:deprecated:DeprecationWarning")  # `completions` is a legacy route
async def test_client_calls_every_route_without_an_audit_record(endpoint: Endpoint) -> None:
    client = endpoint.client
    assert [(each.id, each.owned_by) async for each in client.models.list()] == [(MODEL, "here")]
    assert (await client.models.retrieve(MODEL)).id == MODEL
    chat = await client.chat.completions.create(**CHAT)
    assert (chat.model, chat.choices[0].message.content) == (MODEL, "fake 1 2 3")
    assert (await client.completions.create(model=MODEL, prompt="a b c")).choices[0].text == "fake 1 2 3"
    assert (await client.embeddings.create(model=MODEL, input="x" * 5_000_000)).data[0].embedding == [0.5, 1]

    chunks = [each async for each in await client.chat.completions.create(**CHAT, stream=True)]
    assert "".join(each.choices[0].delta.content for each in chunks) == "fake 1 2 3"
    assert {each.model for each in chunks} == {MODEL}
    asked = await client.chat.completions.create(**CHAT, stream=True, stream_options={"include_usage": True})
    assert [each.usage.total_tokens async for each in asked if each.usage] == [7]
    text, vector = TokenUsage(prompt_tokens=3, completion_tokens=4), TokenUsage(prompt_tokens=1)
    assert [usage for *_, usage in endpoint.node.records] == [text, text, vector, text, text]
    assert "model.call" not in (await endpoint.http.get("/api/v1/audit")).raise_for_status().text


async def test_errors_are_those_that_clients_expect(endpoint: Endpoint) -> None:
    def describe(error: openai.APIStatusError) -> tuple[object, ...]:
        return error.status_code, error.code, error.param, error.response.headers.get("retry-after")

    unknown = await endpoint.fail(model="other")
    assert describe(unknown) == (404, "model_not_found", "model", None)
    assert "iarnet models ls" in unknown.message
    wrong_key = await endpoint.fail(endpoint.client.with_options(api_key="wrong"))
    assert describe(wrong_key) == (401, "invalid_api_key", None, None)
    assert describe(await endpoint.fail(extra_body={"lora": []})) == (400, "invalid_input", "lora", None)
    assert describe(await endpoint.fail(user="x" * 8_000_000))[:2] == (413, "payload_too_large")
    assert (await endpoint.fail(extra_headers={"Idempotency-Key": "1"})).param == "Idempotency-Key"
    assert "/v1/embeddings" in (await endpoint.http.post("/v1/responses")).json()["error"]["message"]

    endpoint.engine.set_status(400)
    assert describe(await endpoint.fail()) == (400, "rejected_by_model", None, None)
    # The server's key is wrong, not the client's.
    endpoint.engine.set_status(401)
    assert describe(await endpoint.fail()) == (503, "no_healthy_replica", "model", "2")
    endpoint.node.retry_after_s = 9
    assert describe(await endpoint.fail()) == (429, "rate_limit_exceeded", None, "9")
    endpoint.node.update_replica("server", status="starting")
    assert "The server server is starting. See `iarnet models show" in (await endpoint.fail()).message
    assert endpoint.node.records == []


async def test_project_comes_from_the_header_or_the_only_role(endpoint: Endpoint) -> None:
    ada = endpoint.client.with_options(api_key=await add_user(endpoint.context, "ada", "deployer", "vision"))
    await ada.chat.completions.create(**CHAT)
    await add_user(endpoint.context, "ada", "deployer", "speech")
    await add_user(endpoint.context, "ada", "viewer", "text")
    assert (await endpoint.fail(ada)).param == "OpenAI-Project"
    await ada.with_options(project="speech").chat.completions.create(**CHAT)
    assert (await endpoint.fail(ada.with_options(project="text"))).type == "permission_error"
    callers = [ModelCaller(name="ada", project=project) for project in ("vision", "speech")]
    assert [caller for caller, *_ in endpoint.node.records] == callers

    limited = [await endpoint.fail(ada) for _ in range(7)][-1]
    assert (limited.code, int(limited.response.headers["retry-after"]) > 0) == ("rate_limit_exceeded", True)


async def test_disconnect_cancels_the_generation_and_is_metered(endpoint: Endpoint) -> None:
    async with await endpoint.client.chat.completions.create(**CHAT, **ENDLESS, stream=True) as stream:
        await anext(stream)
    await wait_until(lambda: endpoint.engine.read_counts()["cancelled"] == 1)
    waiting = asyncio.create_task(endpoint.client.chat.completions.create(**CHAT, **ENDLESS))
    await wait_until(lambda: endpoint.engine.read_counts()["requests"] == 2)
    waiting.cancel()
    await wait_until(lambda: endpoint.engine.read_counts()["cancelled"] == 2 == len(endpoint.node.records))
    streamed, whole = (usage for *_, usage in endpoint.node.records)
    assert (streamed.is_estimated, streamed.completion_tokens > 0, whole.prompt_tokens > 0) == (True, True, True)


async def test_broken_or_revoked_stream_ends_with_an_error(endpoint: Endpoint) -> None:
    broken = await endpoint.client.chat.completions.create(**CHAT, stream=True, metadata={"break_after": "2"})
    with pytest.raises(openai.APIError, match="connection was lost"):
        _ = [each async for each in broken]

    ada = endpoint.client.with_options(api_key=await add_user(endpoint.context, "ada", "deployer"))
    revoked = await ada.chat.completions.create(**CHAT, **ENDLESS, stream=True)
    await add_user(endpoint.context, "ada", "viewer")
    with pytest.raises(openai.APIError, match="permissions were reduced"):
        _ = [each async for each in revoked]
    await wait_until(lambda: endpoint.engine.read_counts()["open"] == 0 and len(endpoint.node.records) == 2)
