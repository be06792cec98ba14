"""The OpenID Connect flow against a real provider, without a browser."""

from collections.abc import Awaitable, Callable, Iterator
from dataclasses import replace
from typing import Any
from urllib.parse import parse_qsl, urlsplit

import httpx
import pytest
from fastapi import FastAPI

from api.context import ApiContext
from iarnet.config.auth import AuthSettings
from tests.support.oidc_provider import (
    CLIENT_ID,
    CLIENT_SECRET,
    OidcProvider,
    read_confirmation_link,
    run_oidc_provider,
)
from tests.support.users import add_user, bearer
from tests.unit.api.identity.conftest import ADMIN, Clock, is_accepted

Authorize = Callable[..., Awaitable[dict[str, str]]]


@pytest.fixture(scope="module")
def provider(tmp_path_factory: pytest.TempPathFactory) -> Iterator[OidcProvider]:
    with run_oidc_provider(tmp_path_factory.mktemp("provider")) as running:
        yield running


@pytest.fixture(autouse=True)
def configure(app: FastAPI, context: ApiContext, provider: OidcProvider) -> Callable[..., None]:
    def set_settings(**changes: Any) -> None:
        oidc = {"issuer": provider.issuer, "client_id": CLIENT_ID, "client_secret": CLIENT_SECRET} | changes
        app.state.context = replace(context, auth=AuthSettings.model_validate({"oidc": oidc}))

    set_settings()
    provider.set_account("u1", preferred_username="Ada", email="ada@example.org", groups=["robotics"])
    return set_settings


@pytest.fixture
def authorize(api: httpx.AsyncClient, provider: OidcProvider) -> Authorize:
    """Return a function that runs the flow up to the console's callback, and returns its result and the verifier."""

    async def run(subject: str = "u1") -> dict[str, str]:
        started = (await api.post("/api/auth/oidc/start", json={})).raise_for_status().json()
        returned = urlsplit(
            (await api.get(provider.sign_in(started["authorization_url"], subject))).headers["location"]
        )
        assert returned[:4] == ("", "", "/ui/sign-in/callback", "")
        return dict(parse_qsl(returned.fragment), verifier=started["verifier"])

    return run


async def finish(api: httpx.AsyncClient, body: dict[str, str]) -> httpx.Response:
    return await api.post("/api/auth/oidc/token", json=body)


async def describe(api: httpx.AsyncClient, body: dict[str, str]) -> dict[str, Any]:
    token = (await finish(api, body)).raise_for_status().json()["access_token"]
    return (await api.get("/api/auth/me", headers=bearer(token))).json()


async def test_user_has_only_the_roles_of_its_current_groups(
    api: httpx.AsyncClient, authorize: Authorize, provider: OidcProvider
) -> None:
    me = await describe(api, await authorize())
    assert (me["name"], me["credential"], me["groups"], me["projects"]) == ("oidc:ada", "oidc", ["robotics"], {})
    assert me["actions"] == ["account.manage", "account.read"]
    await api.put("/api/v1/projects/default/role-bindings/group/robotics", json={"role": "viewer"}, headers=ADMIN)
    assert "app.read" in (await describe(api, await authorize()))["projects"]["default"]
    provider.set_account("u1", preferred_username="renamed")
    me = await describe(api, await authorize())
    assert (me["name"], me["projects"]) == ("oidc:ada", {})


async def test_name_and_email_never_give_access_to_another_account(
    api: httpx.AsyncClient, context: ApiContext, authorize: Authorize, provider: OidcProvider
) -> None:
    for name in ("ada", "ada@example.org"):
        await add_user(context, name, "administrator", None)
    binding = "/api/v1/projects/default/role-bindings/user/oidc:ada"
    await api.put(binding, json={"role": "viewer"}, headers=ADMIN)
    first = await describe(api, await authorize())
    (await api.put(binding, json={"role": "viewer"}, headers=ADMIN)).raise_for_status()
    provider.set_account("u2", preferred_username="ada", email="ada@example.org")
    second = await describe(api, await authorize("u2"))
    assert second["name"].startswith("oidc:ada-")
    assert [(each["projects"], len(each["actions"])) for each in (first, second)] == [({}, 2)] * 2
    reset = await api.put("/api/v1/users/oidc:ada/password", json={"password": "a" * 12}, headers=ADMIN)
    assert reset.status_code == 409


async def test_code_works_once_and_only_for_the_client_that_started(
    api: httpx.AsyncClient, authorize: Authorize
) -> None:
    victim, attacker = await authorize(), await authorize()
    assert (await finish(api, victim | {"verifier": attacker["verifier"]})).status_code == 401
    injected = f"{attacker['code'].partition('~')[0]}~{victim['code'].partition('~')[2]}"
    assert (await finish(api, attacker | {"code": injected})).status_code == 401
    assert not await is_accepted(api, victim["code"].partition("~")[0])
    assert [(await finish(api, attacker)).status_code for _ in range(2)] == [200, 401]


async def test_sign_in_expires(api: httpx.AsyncClient, authorize: Authorize, clock: Clock) -> None:
    result = await authorize()
    clock.advance(minutes=10)
    assert (await finish(api, result)).status_code == 401


async def test_refusal_and_forged_state_return_an_error(api: httpx.AsyncClient, authorize: Authorize) -> None:
    assert "access_denied" in (await authorize("stranger"))["error"]
    forged = await api.get("/api/auth/oidc/callback?state=forged&code=stolen")
    assert forged.headers["location"].startswith("/ui/sign-in/callback#error=")


async def test_disabled_user_cannot_sign_in(api: httpx.AsyncClient, authorize: Authorize) -> None:
    await describe(api, await authorize())
    (await api.patch("/api/v1/users/oidc:ada", json={"disabled": True}, headers=ADMIN)).raise_for_status()
    assert (await finish(api, await authorize())).status_code == 401


async def test_public_client_returns_to_loopback_only_after_a_confirmation(
    api: httpx.AsyncClient, provider: OidcProvider, configure: Callable[..., None]
) -> None:
    configure(client_id="public", client_secret=None)
    started = (await api.post("/api/auth/oidc/start", json={"loopback_port": 49152})).json()
    returned = urlsplit(read_confirmation_link(await api.get(provider.sign_in(started["authorization_url"], "u1"))))
    assert returned[:3] == ("http", "127.0.0.1:49152", "/callback")
    assert (await describe(api, dict(parse_qsl(returned.query), verifier=started["verifier"])))["name"] == "oidc:ada"


async def test_wrong_settings_are_reported(
    api: httpx.AsyncClient, authorize: Authorize, provider: OidcProvider, configure: Callable[..., None]
) -> None:
    configure(client_secret="wrong")
    refused = await finish(api, await authorize())
    assert (refused.status_code, "invalid_client" in refused.json()["detail"]) == (502, True)
    for issuer, reason in ((f"{provider.issuer}/", "its issuer is"), ("http://127.0.0.1:1", "ConnectError")):
        configure(issuer=issuer)
        assert reason in (await api.post("/api/auth/oidc/start", json={})).json()["detail"]


@pytest.mark.parametrize("host", ["localhost:30001", "127.0.0.1:30001", "[::1]:30001"])
async def test_code_is_not_sent_to_another_loopback_port(
    api: httpx.AsyncClient, configure: Callable[..., None], host: str
) -> None:
    assert (await api.post("/api/auth/oidc/start", json={}, headers={"Host": host})).status_code == 403
    configure(redirect_url=(url := "http://localhost:9000/api/auth/oidc/callback"))
    started = (await api.post("/api/auth/oidc/start", json={}, headers={"Host": host})).json()
    assert httpx.URL(started["authorization_url"]).params["redirect_uri"] == url
