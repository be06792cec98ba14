"""The routes under /api/v1/network. The commands that use them are tested end to end."""

from dataclasses import replace
from typing import Any

import httpx
import pytest
from fastapi import FastAPI

from api.context import ApiContext
from iarnet.network.membership.service import Membership

PREFIX = "/api/v1/network"


@pytest.fixture
async def admin(app: FastAPI, api_context: ApiContext, membership: Membership, client: httpx.AsyncClient) -> None:
    app.state.context = replace(api_context, membership=membership)
    assert (await client.post(f"{PREFIX}/init")).json()["role"] == "admin"


async def test_follower_has_no_membership(client: httpx.AsyncClient) -> None:
    response = await client.get(PREFIX)
    assert (response.status_code, response.json()["where"]) == (409, "leader")


@pytest.mark.usefixtures("admin")
async def test_token_is_single_use_by_default_and_shown_once(client: httpx.AsyncClient) -> None:
    created = (await client.post(f"{PREFIX}/tokens", json={})).json()
    assert (created["uses"], created["admin"]) == (1, False)
    listed = await client.get(f"{PREFIX}/tokens")
    assert [token["id"] for token in listed.json()["tokens"]] == [created["id"]]
    assert created["token"] not in listed.text
    assert (await client.delete(f"{PREFIX}/tokens/{created['id']}")).status_code == 204
    assert (await client.delete(f"{PREFIX}/tokens/{created['id']}")).status_code == 404


@pytest.mark.usefixtures("admin")
@pytest.mark.parametrize(
    ("method", "path", "body"),
    [
        ("POST", "tokens", {"uses": 0}),
        ("POST", "tokens", {"ttl_s": 10**30}),
        ("POST", "tokens", {"admin": "yes"}),
        ("POST", "revocations", {"node": "Rack 1"}),
        ("PATCH", "access-lists/deny", {"add": ["10.0.0.1"]}),
        ("PATCH", "access-lists/block", {"add": ["b"]}),
    ],
)
async def test_invalid_request_changes_nothing(
    client: httpx.AsyncClient, membership: Membership, method: str, path: str, body: dict[str, Any]
) -> None:
    before = membership.describe()
    response = await client.request(method, f"{PREFIX}/{path}", json=body)
    assert (response.status_code, response.json()["code"]) == (400, "InvalidInput")
    assert (membership.describe(), membership.list_tokens()) == (before, [])


@pytest.mark.usefixtures("admin")
@pytest.mark.parametrize("path", ["init", "recovery-key"])
async def test_recovery_key_is_never_stored_for_a_replay(client: httpx.AsyncClient, path: str) -> None:
    response = await client.post(f"{PREFIX}/{path}", headers={"Idempotency-Key": "once"})
    assert (response.status_code, response.json()["where"]) == (400, "Idempotency-Key")
