"""The routes that attach model servers and list models, with a fake engine in a process of its own."""

from collections.abc import AsyncIterator, Iterator
from typing import Any

import httpx
import pytest

from api.app import create_app
from api.context import ApiContext
from tests.support.inference.fake_engine import FakeEngine, run_fake_engine
from tests.unit.api.test_permissions import authenticate, without

MODELS, ATTACH, KEY = "/api/v1/models", "/api/v1/models/attach", "sk-engine-key"


@pytest.fixture(scope="module")
def engine() -> Iterator[FakeEngine]:
    with run_fake_engine(["org/small", "large", "x" * 101, "bad\x1b[31m"], key=KEY) as running:
        yield running


@pytest.fixture(autouse=True)
async def close_connections(api_context: ApiContext) -> AsyncIterator[None]:
    yield
    assert api_context.inference
    await api_context.inference.replicas.aclose()


async def test_attached_server_is_listed_with_its_valid_models(client: httpx.AsyncClient, engine: FakeEngine) -> None:
    response = await client.post(ATTACH, json={"url": engine.url.removesuffix("v1"), "key": KEY})

    attached = response.raise_for_status().json()
    assert (attached["name"], attached["url"]) == (f"openai-127-0-0-1-{engine.port}", engine.url)
    assert attached["shared_models"] == []
    listed = (await client.get(MODELS)).json()
    assert [(each["name"], each["status"]) for each in listed["models"]] == [
        ("large", "ready"),
        ("org/small", "ready"),
    ]
    for path in ("org/small", "org%2Fsmall"):
        assert (await client.get(f"{MODELS}/{path}")).json() == listed["models"][1]
    assert (await client.get(f"{MODELS}/org")).status_code == 404
    resource = await client.get(response.headers["Location"])
    assert (resource.json()["type"], resource.json()["status"], KEY in resource.text) == ("openai", "ready", False)


@pytest.mark.parametrize(
    ("body", "code", "text"),
    [
        ({"key": None}, "ServiceError", "needs an API key"),
        ({"key": "wrong"}, "ServiceError", "refuses the API key"),
        ({"url": "http://127.0.0.1:1"}, "ServiceUnavailable", "Connection refused"),
        ({"url": "http://169.254.169.254"}, "InvalidUrl", "metadata"),
        ({"url": f"http://user:{KEY}@localhost"}, "InvalidUrl", "--key-file"),
        ({"url": "postgresql://localhost"}, "InvalidUrl", "http://"),
        ({"key": f"{KEY}\r\nHost: other"}, "InvalidInput", "key"),
    ],
)
async def test_refused_server_is_not_stored(
    client: httpx.AsyncClient, engine: FakeEngine, body: dict[str, Any], code: str, text: str
) -> None:
    response = await client.post(ATTACH, json={"url": engine.url, "key": KEY} | body)

    assert (response.json()["code"], text in response.text, KEY in response.text) == (code, True, False)
    assert (await client.get("/api/v1/resources")).json()["resources"] == []


@pytest.mark.parametrize(("action", "code"), [("model.manage", "Forbidden"), ("node.attach_resources", "InvalidUrl")])
async def test_attaching_needs_permissions(
    api_context: ApiContext, engine: FakeEngine, action: Any, code: str
) -> None:
    transport = httpx.ASGITransport(create_app(api_context, authenticate))
    async with httpx.AsyncClient(transport=transport, base_url="http://localhost", headers=without(action)) as client:
        assert (await client.post(ATTACH, json={"url": engine.url, "key": KEY})).json()["code"] == code


@pytest.mark.usefixtures("shop")
async def test_allocation_returns_a_preferred_model_or_says_that_none_was_found(
    client: httpx.AsyncClient, engine: FakeEngine
) -> None:
    request = {"required_resources": {"preferred_models": ["absent", "org/small", "large"]}}
    response = await client.post("/api/v1/allocations", json=request)
    assert response.json()["model"] is None
    assert "No ready replica of absent or org/small or large was found" in response.json()["model_message"]

    (await client.post(ATTACH, json={"url": engine.url, "key": KEY})).raise_for_status()

    found = (await client.get(response.headers["Location"])).json()
    assert found["model"] == {"name": "org/small", "node": "here", "endpoint": str(client.base_url.join("/v1"))}
    assert found["model_message"] == ""
