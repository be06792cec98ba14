"""Passwords, access tokens, refresh tokens and signing keys, through the API."""

import asyncio
import base64
import json
from pathlib import Path
from typing import Any

import httpx
import jwt
import pytest
from pwdlib import PasswordHash
from pwdlib.hashers.argon2 import Argon2Hasher

from api.context import ApiContext
from iarnet.access.identity.passwords import PasswordHasher
from iarnet.models.audit import AuditFilter
from iarnet.models.user import RESERVED_USER_NAMES
from tests.support.users import PASSWORD, add_user, bearer
from tests.unit.api.identity.conftest import ADMIN, Clock, is_accepted

NEW_PASSWORD = "staple-battery-horse"


class CheapHasher(Argon2Hasher):
    """Argon2 at its lowest cost, which counts its runs."""

    def __init__(self) -> None:
        super().__init__(time_cost=1, memory_cost=8, parallelism=1)
        self.runs = 0

    def hash(self, *args: Any, **options: Any) -> str:
        self.runs += 1
        return super().hash(*args, **options)

    def verify(self, *args: Any, **options: Any) -> bool:
        self.runs += 1
        return super().verify(*args, **options)


@pytest.fixture
def hasher(monkeypatch: pytest.MonkeyPatch) -> CheapHasher:
    cheap = CheapHasher()
    monkeypatch.setattr("iarnet.access.identity.passwords._load_algorithm", lambda: PasswordHash([cheap]))
    return cheap


@pytest.fixture
async def session(api: httpx.AsyncClient, hasher: CheapHasher) -> dict[str, Any]:
    """Create the user ada, and return her tokens."""
    (await api.post("/api/v1/users", json={"name": "ada", "password": PASSWORD}, headers=ADMIN)).raise_for_status()
    return (await log_in(api)).raise_for_status().json()


async def log_in(api: httpx.AsyncClient, username: str = "ada", password: str = PASSWORD) -> httpx.Response:
    return await api.post("/api/auth/login", json={"username": username, "password": password})


async def refresh(api: httpx.AsyncClient, token: str) -> httpx.Response:
    return await api.post("/api/auth/refresh", json={"refresh_token": token})


async def read_signing_key(context: ApiContext, token: str) -> str:
    return await context.secrets.get(f"@signing-keys/{jwt.get_unverified_header(token)['kid']}")


def encode_part(value: object) -> str:
    return base64.urlsafe_b64encode(json.dumps(value).encode()).decode().rstrip("=")


@pytest.mark.usefixtures("real_password_hashes")
async def test_passwords_are_hashed_with_argon2id() -> None:
    passwords = PasswordHasher()
    stored = await passwords.hash(PASSWORD)
    assert stored.startswith("$argon2id$v=19$m=65536,t=3,")
    assert await passwords.verify(PASSWORD, stored)


async def test_permissions_follow_the_bindings_of_the_user_and_its_groups(
    api: httpx.AsyncClient, session: dict[str, Any]
) -> None:
    ada = bearer(session["access_token"])
    me = (await api.get("/api/auth/me", headers=ada)).json()
    assert (me["name"], me["credential"], me["projects"]) == ("ada", "password", {})
    assert me["actions"] == ["account.manage", "account.read"]
    binding = "/api/v1/projects/default/role-bindings/group/robotics"
    (await api.put(binding, json={"role": "viewer"}, headers=ADMIN)).raise_for_status()
    assert (await api.get("/api/v1/projects/default", headers=ada)).status_code == 403
    (await api.patch("/api/v1/users/ada", json={"groups": ["robotics"]}, headers=ADMIN)).raise_for_status()
    assert (await api.get("/api/v1/projects/default", headers=ada)).status_code == 200
    assert "app.read" in (await api.get("/api/auth/me", headers=ada)).json()["projects"]["default"]
    (await api.delete(binding, headers=ADMIN)).raise_for_status()
    assert (await api.get("/api/v1/projects/default", headers=ada)).status_code == 403


async def test_node_token_needs_no_account(api: httpx.AsyncClient) -> None:
    me = (await api.get("/api/auth/me", headers=ADMIN)).json()
    assert (me["name"], me["credential"], me["expires_at"]) == ("local-admin", "node", None)
    assert (await api.get("/api/auth/methods")).json() == {"password": False, "oidc": None}
    assert (await api.post("/api/auth/oidc/start", json={})).status_code == 404


@pytest.mark.usefixtures("session")
async def test_every_refused_password_gets_the_same_response_and_work(
    api: httpx.AsyncClient, context: ApiContext, hasher: CheapHasher
) -> None:
    await context.store.users.create("robot", None)
    responses = []
    for username in ("ada", "nobody", "robot", "local-admin", "a\x00b"):
        before = hasher.runs
        responses.append(await log_in(api, username, "not-the-password"))
        assert hasher.runs == before + 1
    await api.patch("/api/v1/users/ada", json={"disabled": True}, headers=ADMIN)
    responses.append(await log_in(api))
    assert {(each.status_code, each.text) for each in responses} == {(401, responses[0].text)}


async def test_sign_ins_are_audited_without_what_was_typed(
    api: httpx.AsyncClient, context: ApiContext, session: dict[str, Any]
) -> None:
    await log_in(api, password="not-the-password")
    await log_in(api, username=PASSWORD)
    for _ in range(2):
        await refresh(api, session["refresh_token"])
    records = await context.audit.list_records(AuditFilter(action="auth"), limit=10)
    assert [(each.action, each.actor, each.target, each.outcome) for each in reversed(records)] == [
        ("auth.login", "ada", "ada", "succeeded"),
        ("auth.login", "anonymous", "ada", "denied"),
        ("auth.login", "anonymous", "", "denied"),
        ("auth.refresh", "ada", "ada", "succeeded"),
        ("auth.refresh", "anonymous", "ada", "denied"),
    ]


@pytest.mark.parametrize("header", [{"Host": "evil.example"}, {"Origin": "http://127.0.0.1:9999"}])
async def test_public_routes_check_host_and_origin(api: httpx.AsyncClient, header: dict[str, str]) -> None:
    for path in ("login", "refresh", "logout", "oidc/start", "oidc/token"):
        assert (await api.post(f"/api/auth/{path}", json={}, headers=header)).status_code == 403
    for path in ("methods", "oidc/callback"):
        assert (await api.get(f"/api/auth/{path}", headers=header)).status_code == 403


async def test_forged_and_expired_jwts_are_refused_alike(api: httpx.AsyncClient, context: ApiContext) -> None:
    token = await add_user(context, "ada")
    await add_user(context, "root", "administrator", None)
    key, header = await read_signing_key(context, token), jwt.get_unverified_header(token)
    claims = jwt.decode(token, options={"verify_signature": False})

    def sign(key: str = key, algorithm: str = "HS256", kid: str = header["kid"], **changes: object) -> str:
        payload = {name: value for name, value in (claims | changes).items() if value is not None}
        return jwt.encode(payload, key, algorithm, headers={"kid": kid})

    unsigned = f"{encode_part(header | {'alg': 'none'})}.{encode_part(claims)}."
    head, _, signature = token.split(".")
    assert await is_accepted(api, sign())
    forgeries = {
        "alg none": unsigned,
        "alg none with a signature": unsigned + signature,
        "another algorithm": f"{encode_part(header | {'alg': 'HS512'})}.{encode_part(claims)}.{signature}",
        "wrong key": sign(key="k" * 43),
        "unknown key ID": sign(kid="0" * 16),
        "path as key ID": sign(kid="../credentials/github"),
        "number as key ID": f"{encode_part(header | {'kid': 1})}.{encode_part(claims)}.{signature}",
        "changed claims": f"{head}.{encode_part(claims | {'sub': 'root'})}.{signature}",
        "wrong audience": sign(aud="iarnet-oidc-state"),
        "no audience": sign(aud=None),
        "wrong issuer": sign(iss="someone-else"),
        "past expiry": sign(exp=claims["iat"] - 1),
        "no expiry": sign(exp=None),
        "another user": sign(sub="root"),
        "unknown session": sign(sid="0" * 16),
        "no session": sign(sid=None),
    }
    expected = (await api.get("/api/auth/me")).text
    for name, forgery in forgeries.items():
        response = await api.get("/api/auth/me", headers=bearer(forgery))
        assert (response.status_code, response.text) == (401, expected), name
    me = (await api.get("/api/auth/me", headers=bearer(sign(actions=["user.manage"], groups=["admins"])))).json()
    assert (me["groups"], "user.manage" in me["actions"]) == ([], False)


async def test_refresh_renews_an_access_token_until_the_session_ends(
    api: httpx.AsyncClient, session: dict[str, Any], clock: Clock
) -> None:
    assert not await is_accepted(api, session["refresh_token"])
    clock.advance(seconds=session["expires_in"])
    assert not await is_accepted(api, session["access_token"])
    response = await refresh(api, session["refresh_token"])
    assert response.headers["cache-control"] == "no-store"
    assert await is_accepted(api, response.json()["access_token"])
    clock.advance(days=14)
    assert (await refresh(api, response.json()["refresh_token"])).status_code == 401


async def test_reused_refresh_token_revokes_its_session_only(api: httpx.AsyncClient, session: dict[str, Any]) -> None:
    other = (await log_in(api)).json()
    second = (await refresh(api, session["refresh_token"])).json()
    third = (await refresh(api, second["refresh_token"])).json()
    assert await is_accepted(api, third["access_token"])
    reused = await refresh(api, session["refresh_token"])
    assert (reused.status_code, reused.text) == (401, (await refresh(api, "unknown")).text)
    assert not await is_accepted(api, third["access_token"])
    assert (await refresh(api, third["refresh_token"])).status_code == 401
    assert await is_accepted(api, other["access_token"])


async def test_session_id_alone_cannot_end_a_session(api: httpx.AsyncClient, session: dict[str, Any]) -> None:
    guess = session["refresh_token"][:-86] + "a" * 86
    assert (await refresh(api, guess)).status_code == 401
    assert (await api.post("/api/auth/logout", json={"refresh_token": guess})).status_code == 204
    assert await is_accepted(api, session["access_token"])
    assert (await api.post("/api/auth/logout", json={"refresh_token": session["refresh_token"]})).status_code == 204
    assert not await is_accepted(api, session["access_token"])


async def test_password_change_ends_the_other_sessions(api: httpx.AsyncClient, session: dict[str, Any]) -> None:
    other, ada = (await log_in(api)).json(), bearer(session["access_token"])
    for current, new, status in (
        ("wrong", NEW_PASSWORD, 403),
        (PASSWORD, "short", 400),
        (PASSWORD, NEW_PASSWORD, 204),
    ):
        body = {"current_password": current, "new_password": new}
        assert (await api.post("/api/auth/password", json=body, headers=ada)).status_code == status
    assert [await is_accepted(api, each["access_token"]) for each in (session, other)] == [True, False]
    assert [(await log_in(api, password=each)).status_code for each in (PASSWORD, NEW_PASSWORD)] == [401, 200]


@pytest.mark.parametrize(
    ("method", "path", "body"),
    [
        ("PUT", "/password", {"password": NEW_PASSWORD}),
        ("PATCH", "", {"disabled": True}),
        ("POST", "/revoke", None),
        ("DELETE", "", None),
    ],
)
async def test_administrator_ends_sessions_at_once(
    api: httpx.AsyncClient, session: dict[str, Any], method: str, path: str, body: object
) -> None:
    assert await is_accepted(api, session["access_token"])
    (await api.request(method, f"/api/v1/users/ada{path}", json=body, headers=ADMIN)).raise_for_status()
    assert not await is_accepted(api, session["access_token"])
    await api.patch("/api/v1/users/ada", json={"disabled": False}, headers=ADMIN)
    assert (await refresh(api, session["refresh_token"])).status_code == 401


async def test_removal_by_another_process_applies(
    api: httpx.AsyncClient, api_context: ApiContext, session: dict[str, Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("iarnet.access.identity.verifier.CACHE_LIFETIME_S", 0.05)
    assert await api_context.identity.verifier.authenticate(session["access_token"])
    assert await is_accepted(api, session["access_token"])
    await api_context.store.users.delete("ada")
    async with asyncio.timeout(60):
        while await is_accepted(api, session["access_token"]):  # noqa: ASYNC110 - nothing announces it
            await asyncio.sleep(0.01)


async def test_recreated_user_inherits_nothing(api: httpx.AsyncClient, context: ApiContext) -> None:
    old = await add_user(context, "ada", "operator", groups=["robotics"])
    body = {"description": "ci", "scope": {"projects": None}}
    api_token = (await api.post("/api/v1/tokens", json=body, headers=bearer(old))).json()["token"]
    (await api.delete("/api/v1/users/ada", headers=ADMIN)).raise_for_status()
    me = (await api.get("/api/auth/me", headers=bearer(await add_user(context, "ada")))).json()
    assert (me["projects"], me["groups"]) == ({}, [])
    assert [await is_accepted(api, each) for each in (old, api_token)] == [False, False]


async def test_names_of_other_actors_are_refused(api: httpx.AsyncClient) -> None:
    for name in (*RESERVED_USER_NAMES, "Local-Admin", "oidc:ada", "system\n", " system"):
        assert (await api.post("/api/v1/users", json={"name": name}, headers=ADMIN)).status_code in (400, 409), name
    assert (await api.get("/api/v1/users", headers=ADMIN)).json() == {"users": []}


async def test_last_enabled_administrator_stays(api: httpx.AsyncClient, context: ApiContext) -> None:
    ada = bearer(await add_user(context, "ada", "administrator", None))
    await add_user(context, "bob", "administrator", None)
    await api.put("/api/v1/role-bindings/user/nobody", json={"role": "administrator"}, headers=ada)
    (await api.patch("/api/v1/users/bob", json={"disabled": True}, headers=ada)).raise_for_status()
    assert (await api.patch("/api/v1/users/ada", json={"disabled": True}, headers=ada)).status_code == 409
    assert (await api.delete("/api/v1/users/ada", headers=ada)).status_code == 409
    (await api.patch("/api/v1/users/bob", json={"disabled": False}, headers=ada)).raise_for_status()
    assert (await api.delete("/api/v1/users/ada", headers=ada)).status_code == 204


async def test_retired_key_verifies_only_until_its_tokens_have_expired(
    api: httpx.AsyncClient, context: ApiContext, session: dict[str, Any], clock: Clock
) -> None:
    old = session["access_token"]
    claims = jwt.decode(old, options={"verify_signature": False})
    key, header = await read_signing_key(context, old), jwt.get_unverified_header(old)
    long_lived = jwt.encode(claims | {"exp": claims["exp"] + 86400}, key, headers=header)
    rotated = (await api.post("/api/v1/signing-keys/rotate", json={}, headers=ADMIN)).json()
    assert [await is_accepted(api, each) for each in (old, long_lived)] == [True, True]
    clock.advance(minutes=15)
    assert not await is_accepted(api, long_lived)
    new = (await refresh(api, session["refresh_token"])).json()["access_token"]
    assert jwt.get_unverified_header(new)["kid"] == rotated["id"] != header["kid"]
    assert await is_accepted(api, new)


async def test_revoked_key_is_refused_at_once_and_sessions_continue(
    api: httpx.AsyncClient, context: ApiContext, session: dict[str, Any]
) -> None:
    assert await is_accepted(api, session["access_token"])
    rotated = (await api.post("/api/v1/signing-keys/rotate", json={"revoke": True}, headers=ADMIN)).json()
    assert not await is_accepted(api, session["access_token"])
    assert await context.secrets.names("@signing-keys") == [f"@signing-keys/{rotated['id']}"]
    assert await is_accepted(api, (await refresh(api, session["refresh_token"])).json()["access_token"])


async def test_no_secret_is_stored_or_listed(
    api: httpx.AsyncClient, context: ApiContext, session: dict[str, Any], tmp_path: Path
) -> None:
    body = {"description": "a marker", "scope": {"projects": None}}
    token = (await api.post("/api/v1/tokens", json=body, headers=bearer(session["access_token"]))).json()["token"]
    stored = b"".join(file.read_bytes() for file in tmp_path.glob("store.db*"))
    assert b"a marker" in stored
    for secret in (PASSWORD, token[-43:], session["refresh_token"][-43:], session["refresh_token"][-86:-43]):
        assert secret.encode() not in stored
    assert "argon2" not in (await api.get("/api/v1/users", headers=ADMIN)).text
    (name,) = await context.secrets.names("@signing-keys")
    assert (await api.put(f"/api/v1/secrets/{name}", json={"value": "known"}, headers=ADMIN)).status_code == 400
    assert (await api.get("/api/v1/secrets", headers=ADMIN)).json()["names"] == []
