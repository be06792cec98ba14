"""The routes of deploy on push, with the signatures and payloads of every Git host."""

import base64
import hmac
import json
from typing import Any
from urllib.parse import urlencode

import httpx
import pytest

from api.context import ApiContext
from api.routes.push import BODY_LIMITS, WEBHOOK_PATH
from iarnet.apps.push.signatures import is_authentic
from iarnet.models.source import GitSource
from iarnet.models.webhook import PushTrigger
from tests.support.webhooks import DELETED, HOSTS, Webhook, build_pull_request, build_push, sign
from tests.unit.api.conftest import GIT

SETTINGS = "/api/v1/apps/shop/push"


@pytest.fixture
async def secret(api_context: ApiContext, client: httpx.AsyncClient) -> str:
    await api_context.store.apps.create("shop", GIT)
    return str((await client.put(SETTINGS, json={})).json()["secret"])


async def send(client: httpx.AsyncClient, webhook: Webhook, app: str = "shop") -> httpx.Response:
    headers = webhook.headers | {"authorization": ""}
    return await client.post(WEBHOOK_PATH, params={"app": app}, headers=headers, content=webhook.body)


async def list_deliveries(client: httpx.AsyncClient) -> list[dict[str, Any]]:
    return list((await client.get(f"{SETTINGS}/deliveries")).json()["deliveries"])


@pytest.mark.parametrize("host", HOSTS)
async def test_every_host_yields_the_same_events(client: httpx.AsyncClient, secret: str, host: str) -> None:
    pull = {"kind": "pull_request", "number": 12, "branch": "feature", "base_branch": "main", "is_fork": False}
    pull["updated_at"] = "2026-01-01T12:00:00Z"
    expected = [
        (build_push(host, secret), {"kind": "push", "ref": "refs/heads/main", "is_deleted": False}),
        (build_push(host, secret, DELETED, "a/b"), {"kind": "push", "ref": "refs/heads/a/b", "is_deleted": True}),
        (build_pull_request(host, secret, "opened", is_fork=True), pull | {"action": "opened", "is_fork": True}),
        (build_pull_request(host, secret, "updated"), pull | {"action": "updated"}),
        (build_pull_request(host, secret, "closed"), pull | {"action": "closed"}),
    ]
    for webhook, event in expected:
        response = await send(client, webhook)
        assert (response.status_code, response.json()["status"]) == (202, "pending")
        newest = (await list_deliveries(client))[0]
        assert (newest["source"], newest["events"]) == (host.removesuffix("-dc"), [event])


@pytest.mark.parametrize("host", HOSTS)
async def test_bad_signatures_are_rejected(client: httpx.AsyncClient, secret: str, host: str) -> None:
    good = build_push(host, secret)
    unsigned = {name: value for name, value in good.headers.items() if not ("signature" in name or "token" in name)}
    bad = [build_push(host, "guessed"), Webhook(unsigned, good.body)]
    bad += [] if host == "gitlab" else [Webhook(good.headers, good.body.replace(b"main", b"evil"))]
    for webhook in bad:
        response = await send(client, webhook)
        assert (response.status_code, response.json()["code"]) == (401, "Unauthorized")
    [rejected] = await list_deliveries(client)
    assert (rejected["status"], rejected["duplicates"], rejected["events"]) == ("rejected", len(bad) - 1, [])


async def test_an_unknown_application_looks_like_a_bad_signature(client: httpx.AsyncClient, secret: str) -> None:
    unknown = await send(client, build_push("github", secret), "other")
    wrong = await send(client, build_push("github", "guessed"))
    assert (unknown.status_code, unknown.json()["detail"]) == (401, wrong.json()["detail"])


def test_the_example_in_the_github_documentation_verifies() -> None:
    headers = {"x-hub-signature-256": "sha256=757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17"}
    assert is_authentic("github", headers, b"Hello, World!", "It's a Secret to Everybody")


async def test_gitlab_signing_token(client: httpx.AsyncClient, secret: str) -> None:
    body = build_push("gitlab", secret).body
    digest = hmac.digest(base64.b64decode(secret.removeprefix("whsec_")), b"id-1.1767268800." + body, "sha256")
    headers = {"x-gitlab-event": "Push Hook", "webhook-id": "id-1", "webhook-timestamp": "1767268800"}
    headers["webhook-signature"] = f"v1,b2xk v1,{base64.b64encode(digest).decode()}"
    assert (await send(client, Webhook(headers, body))).status_code == 202
    assert (await send(client, Webhook(headers | {"webhook-id": "id-2"}, body))).status_code == 401
    assert (await send(client, Webhook(headers, body + b" "))).status_code == 401


async def test_duplicates_are_counted_and_not_stored(client: httpx.AsyncClient, secret: str) -> None:
    push = build_push("github", secret)
    # The delivery ID is not signed, so whoever replays a request can change it.
    replays = [build_pull_request("github", secret, "opened") for _ in range(2)]
    answers = [(await send(client, each)).json()["is_duplicate"] for each in (push, push, *replays)]
    assert answers == [False, True, False, True]
    assert [each["duplicates"] for each in await list_deliveries(client)] == [1, 1]


async def test_form_encoding_pings_and_deleted_forks(client: httpx.AsyncClient, secret: str) -> None:
    form = urlencode({"payload": build_push("github", secret).body}).encode()
    assert (await send(client, sign("github", "push", form, secret))).json()["status"] == "pending"
    assert (await send(client, sign("github", "ping", {"zen": "Hi."}, secret))).json()["status"] == "ignored"
    payload = json.loads(build_pull_request("github", secret, "opened").body)
    payload["pull_request"]["head"]["repo"] = None
    await send(client, sign("github", "pull_request", payload, secret))
    assert (await list_deliveries(client))[0]["events"][0]["is_fork"]


@pytest.mark.parametrize(
    "body",
    [b"", b"\xff", b"[]", b"[" * 100_000, b'{"ref": 1, "after": 2}', b'{"ref": "a\\nb", "after": "1"}'],
    ids=len,
)
async def test_malformed_payloads_are_rejected(client: httpx.AsyncClient, secret: str, body: bytes) -> None:
    response = await send(client, sign("github", "push", body, secret))
    assert (response.status_code, response.json()["where"]) == (400, "body")
    assert [each["status"] for each in await list_deliveries(client)] == ["rejected"]


async def test_the_body_is_limited(client: httpx.AsyncClient, secret: str) -> None:
    largest = build_push("github", secret).body.ljust(BODY_LIMITS[WEBHOOK_PATH])
    assert (await send(client, sign("github", "push", largest + b" ", secret))).status_code == 413
    assert await list_deliveries(client) == []
    assert (await send(client, sign("github", "push", largest, secret))).status_code == 202


async def test_the_secret_is_shown_once_and_can_be_rotated(client: httpx.AsyncClient, secret: str) -> None:
    changed = (await client.put(SETTINGS, json={"poll_interval_s": 60})).json()
    assert (changed["secret"], changed["webhook_path"]) == (None, f"{WEBHOOK_PATH}?app=shop")
    assert (await client.get(SETTINGS)).json() == changed
    assert "webhooks" not in (await client.get("/api/v1/secrets")).text
    assert (await send(client, build_push("github", secret))).status_code == 202

    rotated = (await client.put(SETTINGS, json={"rotate_secret": True})).json()["secret"]
    assert (await send(client, build_push("github", secret))).status_code == 401
    assert (await send(client, build_push("github", rotated))).status_code == 202

    assert not (await client.delete(SETTINGS)).json()["enabled"]
    assert (await send(client, build_push("github", rotated))).status_code == 401
    assert {each["status"] for each in await list_deliveries(client)} == {"ignored", "rejected"}


async def test_settings_without_an_effect_are_refused(
    api_context: ApiContext, client: httpx.AsyncClient, secret: str
) -> None:
    polling = {"webhook": False, "poll_interval_s": 60}
    for body in ({"webhook": False}, {"poll_interval_s": 1}, polling | {"rotate_secret": True}):
        assert (await client.put(SETTINGS, json=body)).status_code == 400
    await api_context.store.apps.set_git("shop", GitSource(url=GIT.url, ref="a" * 40))
    assert (await client.put(SETTINGS, json={})).status_code == 409


async def test_paused_trigger_ignores_webhooks_until_it_is_enabled(
    api_context: ApiContext, client: httpx.AsyncClient, secret: str
) -> None:
    await api_context.store.pushes.save_trigger(PushTrigger(app="shop", is_paused=True))
    assert (await send(client, build_pull_request("github", secret, "opened"))).json()["status"] == "ignored"
    assert not await api_context.store.pushes.list_open_deliveries()
    await client.put(SETTINGS, json={})
    assert (await send(client, build_push("github", secret))).json()["status"] == "pending"
