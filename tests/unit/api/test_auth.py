import httpx
import pytest
from fastapi import FastAPI

TOKEN = "correct-horse"
BEARER = {"Authorization": f"Bearer {TOKEN}"}


async def test_only_health_sign_in_and_webhooks_are_public(app: FastAPI, anonymous_client: httpx.AsyncClient) -> None:
    # The callback is public too, but responds with 401 unless it completes a sign-in.
    sign_in = ("methods", "login", "refresh", "logout", "oidc/start", "oidc/token")
    answered = {
        path
        for path, methods in app.openapi()["paths"].items()
        for method in methods
        if (await anonymous_client.request(method.upper(), path)).status_code != 401
    }
    assert answered == {"/api/health", "/api/v1/webhooks", *(f"/api/auth/{name}" for name in sign_in)}


@pytest.mark.parametrize("path", ["/docs", "/openapi.json", "/docs/files/swagger-ui.css", "/nothing", "/uix"])
async def test_documentation_and_unknown_paths_require_token(anonymous_client: httpx.AsyncClient, path: str) -> None:
    response = await anonymous_client.get(path)
    assert response.status_code == 401
    assert response.headers["content-type"] == "application/problem+json"
    assert response.headers["www-authenticate"] == "Bearer"
    assert response.json()["code"] == "Unauthorized"


async def test_browser_gets_login_page(anonymous_client: httpx.AsyncClient) -> None:
    browser_headers = {"Accept": "text/html,*/*;q=0.8"}
    page = await anonymous_client.get("/docs", headers=browser_headers)
    assert (page.status_code, '<form action="/docs">' in page.text) == (401, True)
    assert (await anonymous_client.get("/api/v1/node", headers=browser_headers)).json()["code"] == "Unauthorized"
    opened = await anonymous_client.get("/docs", params={"token": TOKEN}, headers=browser_headers)
    assert opened.is_success


@pytest.mark.parametrize(
    "value",
    [
        "Bearer wrong",
        "Bearer",
        "Bearer ",
        f"Basic {TOKEN}",
        TOKEN,
        f"Bearer {TOKEN}x",
        "Bearer \u00e9",
        f"Bearer {TOKEN[:-1]}",
    ],
)
async def test_rejects_wrong_token(anonymous_client: httpx.AsyncClient, value: str) -> None:
    response = await anonymous_client.get("/api/v1/node", headers={"Authorization": value.encode("utf-8")})  # type: ignore[dict-item]
    assert response.status_code == 401
    assert TOKEN not in response.text


async def test_accepts_bearer_token(anonymous_client: httpx.AsyncClient) -> None:
    assert (await anonymous_client.get("/api/v1/node", headers=BEARER)).status_code == 200
    assert (
        await anonymous_client.get("/api/v1/node", headers={"Authorization": f"bearer {TOKEN}"})
    ).status_code == 200


async def test_query_token_works_only_for_get(anonymous_client: httpx.AsyncClient) -> None:
    assert (await anonymous_client.get("/api/v1/node", params={"token": TOKEN})).status_code == 200
    assert (await anonymous_client.get("/api/v1/node", params={"token": "wrong"})).status_code == 401
    assert (await anonymous_client.post("/api/v1/apps", params={"token": TOKEN}, json={})).status_code == 401
    assert (await anonymous_client.delete("/api/v1/apps/shop", params={"token": TOKEN})).status_code == 401


@pytest.mark.parametrize(
    "host",
    [
        "evil.example.com",
        "172.17.0.1:8083",
        "host.docker.internal:8083",
        "192.168.1.5",
        "localhost.evil.com",
        "",
        "[::1",
        "a b",
        "node.example.com.evil.com",
        "127.0.0.1.evil.com",
        "0.0.0.0",
    ],
)
async def test_rejects_foreign_host_even_with_token(anonymous_client: httpx.AsyncClient, host: str) -> None:
    response = await anonymous_client.get("/api/v1/node", headers=BEARER | {"Host": host})
    assert response.status_code == 403
    assert response.json() | {"code": "Forbidden", "where": "Host"} == response.json()


@pytest.mark.parametrize(
    "host",
    ["localhost", "localhost:9", "LOCALHOST:8083", "127.0.0.1", "127.9.9.9:1", "[::1]:8083", "node.example.com:8083"],
)
async def test_accepts_allowed_hosts(anonymous_client: httpx.AsyncClient, host: str) -> None:
    assert (await anonymous_client.get("/api/v1/node", headers=BEARER | {"Host": host})).status_code == 200


@pytest.mark.parametrize(
    "origin",
    [
        "http://evil.example.com",
        "null",
        "",
        "http://localhost:3000",
        "http://localhost",
        "file://",
        "http://localhost:8083.evil.com",
        "http://localhost:x",
        "http://[",
    ],
)
async def test_rejects_foreign_origin_even_with_token(anonymous_client: httpx.AsyncClient, origin: str) -> None:
    headers = BEARER | {"Host": "localhost:8083", "Origin": origin}
    for method in ("GET", "POST", "OPTIONS"):
        response = await anonymous_client.request(method, "/api/v1/apps", headers=headers)
        assert response.status_code == 403
        assert response.json()["where"] == "Origin"


@pytest.mark.parametrize(
    ("host", "origin"),
    [
        ("localhost:8083", "http://localhost:8083"),
        ("localhost", "http://localhost"),
        ("node.example.com", "https://node.example.com"),
        ("node.example.com:443", "https://node.example.com"),
    ],
)
async def test_accepts_same_origin(anonymous_client: httpx.AsyncClient, host: str, origin: str) -> None:
    response = await anonymous_client.get("/api/v1/node", headers=BEARER | {"Host": host, "Origin": origin})
    assert response.status_code == 200


async def test_health_accepts_any_host(anonymous_client: httpx.AsyncClient) -> None:
    response = await anonymous_client.get("/api/health", headers={"Host": "10.0.0.7:8083"})
    assert response.json() == {
        "status": "degraded",
        "checks": {"store": "ok", "temporal": "unreachable"},
        "failing_controllers": [],
        "processes": None,
    }
    assert response.status_code == 503


async def test_docs_cookie_grants_access_to_docs_only(
    anonymous_client: httpx.AsyncClient,
) -> None:
    visit = await anonymous_client.get("/docs", params={"token": TOKEN})
    assert visit.status_code == 200
    cookie = visit.headers["set-cookie"]
    assert "HttpOnly" in cookie
    assert "SameSite=Strict" in cookie
    assert TOKEN not in cookie
    for path in ("/openapi.json", "/docs", "/docs/start.js", "/docs/files/swagger-ui-bundle.js"):
        assert (await anonymous_client.get(path)).status_code == 200
    assert (await anonymous_client.get("/api/v1/node")).status_code == 401
    assert (await anonymous_client.get("/docsx")).status_code == 401


async def test_docs_load_no_external_resources(client: httpx.AsyncClient) -> None:
    page = await client.get("/docs")
    assert "http" not in page.text.replace("<!doctype html>", "").lower()
    assert page.headers["content-security-policy"].startswith("default-src 'self'")


async def test_wrong_token_sets_no_cookie(anonymous_client: httpx.AsyncClient) -> None:
    assert "set-cookie" not in (await anonymous_client.get("/docs", params={"token": "wrong"})).headers
