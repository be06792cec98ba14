"""Idempotency keys, through the whole API on a real store."""

import asyncio
import sqlite3
from collections.abc import AsyncIterator
from contextlib import aclosing, closing, suppress
from dataclasses import replace
from datetime import timedelta
from pathlib import Path
from typing import Any

import httpx
import pytest
from fastapi import FastAPI

from api.app import create_app
from api.context import ApiContext
from api.idempotency import RESUMABLE_OPERATIONS
from iarnet.models.audit import AuditFilter
from iarnet.store.factory import open_store
from tests.support.users import add_user, bearer
from tests.unit.api.conftest import BASE, TOKEN

KEY = {"Idempotency-Key": "once"}
SILENCES, SILENCE = "/api/v1/alert-silences", {"duration_s": 60, "comment": "maintenance"}
TASKS, TASK = "/api/v1/tasks", {"tasks": [{"image": "busybox:stable", "command": ["true"]}]}
API_TOKEN = {"description": "ci", "scope": {"projects": ["default"], "role": "viewer"}}


def get_error(response: httpx.Response) -> tuple[int, str]:
    return response.status_code, response.json().get("code")


async def count_silences(client: httpx.AsyncClient) -> int:
    return len((await client.get(SILENCES)).json()["silences"])


class Interruption:
    """Holds the first request between its effect and the storing of its response."""

    def __init__(self, context: ApiContext, monkeypatch: pytest.MonkeyPatch) -> None:
        self.reached, self.resume = asyncio.Event(), asyncio.Event()
        original = context.store.idempotency_keys.replace

        async def replace_later(*arguments: Any) -> None:
            if not self.reached.is_set():
                self.reached.set()
                await self.resume.wait()
            await original(*arguments)

        monkeypatch.setattr(context.store.idempotency_keys, "replace", replace_later)

    async def start(self, client: httpx.AsyncClient, path: str, body: Any) -> asyncio.Task[httpx.Response]:
        request = asyncio.create_task(client.post(path, json=body, headers=KEY))
        await asyncio.wait_for(self.reached.wait(), 60)
        return request

    async def crash(self, client: httpx.AsyncClient, path: str, body: Any) -> None:
        request = await self.start(client, path, body)
        request.cancel()
        with suppress(asyncio.CancelledError):
            await request


@pytest.fixture
def interruption(api_context: ApiContext, monkeypatch: pytest.MonkeyPatch) -> Interruption:
    return Interruption(api_context, monkeypatch)


@pytest.fixture
async def next_day(api_context: ApiContext, tmp_path: Path) -> AsyncIterator[ApiContext]:
    store = await open_store(f"sqlite:///{tmp_path}/store.db", lambda: api_context.clock() + timedelta(hours=24))
    async with aclosing(store):
        yield replace(api_context, store=store)


async def test_another_process_replays_the_response(
    client: httpx.AsyncClient, api_context: ApiContext, tmp_path: Path
) -> None:
    first = await client.post(SILENCES, json=SILENCE, headers=KEY)
    async with aclosing(await open_store(f"sqlite:///{tmp_path}/store.db", api_context.clock)) as store:
        transport = httpx.ASGITransport(create_app(replace(api_context, store=store)))
        async with httpx.AsyncClient(transport=transport, base_url=BASE, headers=bearer(TOKEN)) as other:
            reordered = dict(reversed(SILENCE.items()))
            again = await other.post(SILENCES, json=reordered, headers={"Idempotency-Key": '"once"'})
    assert (first.status_code, again.status_code, again.content) == (201, 201, first.content)
    assert [each.headers.get("idempotent-replayed") for each in (first, again)] == [None, "true"]
    assert await count_silences(client) == 1
    records = await api_context.audit.list_records(AuditFilter(action="alert.silence"), limit=10)
    assert sorted(each.details.get("replayed", "") for each in records) == ["", "true"]


async def test_different_request_is_refused(client: httpx.AsyncClient) -> None:
    await client.post(SILENCES, json=SILENCE, headers=KEY)
    for path, body in ((SILENCES, SILENCE | {"duration_s": 61}), ("/api/v1/pools", SILENCE)):
        assert get_error(await client.post(path, json=body, headers=KEY)) == (422, "IdempotencyKeyReused")
    assert await count_silences(client) == 1


async def test_refused_request_frees_the_key(client: httpx.AsyncClient) -> None:
    assert get_error(await client.post(SILENCES, content=b"{", headers=KEY)) == (400, "InvalidInput")
    assert (await client.post(SILENCES, json=SILENCE, headers=KEY)).status_code == 201


async def test_concurrent_duplicate_conflicts(client: httpx.AsyncClient, interruption: Interruption) -> None:
    first = await interruption.start(client, SILENCES, SILENCE)
    assert get_error(await client.post(SILENCES, json=SILENCE, headers=KEY)) == (409, "RequestInProgress")
    interruption.resume.set()
    assert (await first).json() == (await client.post(SILENCES, json=SILENCE, headers=KEY)).json()
    assert await count_silences(client) == 1


async def test_crash_is_reported_until_the_key_expires(
    app: FastAPI, client: httpx.AsyncClient, api_context: ApiContext, interruption: Interruption, next_day: ApiContext
) -> None:
    await interruption.crash(client, SILENCES, SILENCE)
    app.state.context = replace(api_context, clock=lambda: api_context.clock() + timedelta(minutes=2))
    assert get_error(await client.post(SILENCES, json=SILENCE, headers=KEY)) == (409, "RequestOutcomeUnknown")
    app.state.context = api_context
    assert await count_silences(client) == 1
    app.state.context = next_day
    assert (await client.post(SILENCES, json=SILENCE, headers=KEY)).status_code == 201


@pytest.mark.usefixtures("shop")
async def test_task_submission_resumes_after_a_crash(client: httpx.AsyncClient, interruption: Interruption) -> None:
    await interruption.crash(client, TASKS, TASK)
    resumed, replayed = [await client.post(TASKS, json=TASK, headers=KEY) for _ in range(2)]
    assert [each["id"] for each in (await client.get(TASKS)).json()["tasks"]] == [resumed.json()["tasks"][0]["id"]]
    assert (replayed.content, replayed.headers["idempotent-replayed"]) == (resumed.content, "true")


async def test_server_error_is_not_repeated(client: httpx.AsyncClient) -> None:
    """Temporal is unreachable here, which the route finds out after it has stored the application."""
    body = {"url": "https://example.com/blog.git"}
    errors = [get_error(await client.post("/api/v1/apps", json=body, headers=KEY)) for _ in range(2)]
    assert errors == [(503, "PrerequisiteMissing"), (409, "RequestOutcomeUnknown")]


async def test_graphql_mutation_takes_a_key(client: httpx.AsyncClient) -> None:
    query = 'mutation { createApplication(idempotencyKey: "once", input: {url: "https://a.org/blog.git"}) { app } }'
    responses = [(await client.post("/graphql", json={"query": query})).json() for _ in range(2)]
    codes = [each["errors"][0]["extensions"]["code"] for each in responses]
    assert codes == ["PrerequisiteMissing", "RequestOutcomeUnknown"]


async def test_keys_belong_to_one_caller(client: httpx.AsyncClient, api_context: ApiContext) -> None:
    ada, bob = [await add_user(api_context, name, "operator") for name in ("ada", "bob")]
    body = API_TOKEN | {"scope": {"projects": ["default"], "role": "operator"}}
    token = (await client.post("/api/v1/tokens", json=body, headers=bearer(ada))).json()["token"]
    callers = (ada, bob, token, await add_user(api_context, "ada"))
    ids = [(await client.post(SILENCES, json=SILENCE, headers=KEY | bearer(each))).json()["id"] for each in callers]
    assert (len(set(ids)), ids[3]) == (3, ids[0])


async def test_replay_is_authorized(client: httpx.AsyncClient, api_context: ApiContext) -> None:
    await add_user(api_context, "bob", "administrator", None)
    headers = KEY | bearer(await add_user(api_context, "ada", "administrator", None))
    # The second needs `user.manage` only because of its body.
    requests = [(SILENCES, SILENCE, "one"), ("/api/v1/tokens", API_TOKEN | {"user": "bob"}, "two")]
    for status in (201, 403):
        for path, body, key in requests:
            response = await client.post(path, json=body, headers=headers | {"Idempotency-Key": key})
            assert response.status_code == status, response.text
        await add_user(api_context, "ada", "viewer", None)


async def test_secrets_are_not_stored_in_clear(
    client: httpx.AsyncClient, api_context: ApiContext, tmp_path: Path
) -> None:
    headers = KEY | bearer(await add_user(api_context, "ada", "viewer"))
    first, again = [await client.post("/api/v1/tokens", json=API_TOKEN, headers=headers) for _ in range(2)]
    assert (again.json()["token"], again.headers["cache-control"]) == (first.json()["token"], "no-store")
    with closing(sqlite3.connect(tmp_path / "store.db")) as database:
        ((id, record),) = database.execute("SELECT id, record FROM idempotency_keys")
    assert b"fingerprint" in api_context.secrets.decrypt(record, f"idempotency-keys/{id}")
    assert not any(text in record for text in (b"fingerprint", b"body", first.json()["token"].encode()))


async def test_bad_requests_are_refused(client: httpx.AsyncClient) -> None:
    for path, key in ((SILENCES, ""), (SILENCES, "two words"), (SILENCES, "k" * 201), ("/api/v1/simulations", "k")):
        problem = (await client.post(path, json=SILENCE, headers={"Idempotency-Key": key})).json()
        assert (problem["code"], problem["where"]) == ("InvalidInput", "Idempotency-Key")

    async def stream() -> AsyncIterator[bytes]:
        yield b" " * (2 << 20)

    assert get_error(await client.post(SILENCES, content=stream(), headers=KEY)) == (413, "PayloadTooLarge")


def test_openapi_declares_the_header(app: FastAPI) -> None:
    operations = [each["post"] for each in app.openapi()["paths"].values() if "post" in each]
    declared = {
        each["operationId"]
        for each in operations
        if "Idempotency-Key" in [parameter["name"] for parameter in each.get("parameters", ())]
    }
    assert declared >= {"createApp", "deployApp", "createApiToken", "exposeService", *RESUMABLE_OPERATIONS}
    assert declared.isdisjoint({"planApp", "login", "receiveWebhook", "uploadTaskInput"})
