"""The console's files are served without a token, and nothing else is."""

from collections.abc import AsyncIterator
from pathlib import Path

import httpx
import pytest
from starlette.responses import Response

from api.console.middleware import ConsoleMiddleware

PAGE = "<!doctype html><title>console</title>"
SCRIPT = "console.log('IARNet');\n" * 100


@pytest.fixture
def build(tmp_path: Path) -> Path:
    directory = tmp_path / "static"
    (directory / "assets").mkdir(parents=True)
    (directory / "index.html").write_text(PAGE)
    (directory / "assets" / "index-a1b2.js").write_text(SCRIPT)
    (tmp_path / "secret").write_text("outside the build")
    (directory / "assets" / "link").symlink_to(tmp_path / "secret")
    return directory


@pytest.fixture
async def console(build: Path) -> AsyncIterator[httpx.AsyncClient]:
    app = ConsoleMiddleware(Response(status_code=418), allowed_hosts=(), directory=build)
    async with httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://localhost") as client:
        yield client


@pytest.mark.parametrize("path", ["/", "/ui", "/?token=secret"])
async def test_root_redirects_without_a_token(anonymous_client: httpx.AsyncClient, path: str) -> None:
    response = await anonymous_client.get(path)
    assert (response.status_code, response.headers["location"]) == (307, "/ui/")


async def test_page_has_security_headers(anonymous_client: httpx.AsyncClient) -> None:
    headers = (await anonymous_client.get("/ui/")).headers
    policy = set(headers["content-security-policy"].split("; "))
    assert {"default-src 'none'", "script-src 'self'", "connect-src 'self'", "frame-ancestors 'none'"} <= policy
    assert headers["cross-origin-opener-policy"] == headers["cross-origin-resource-policy"] == "same-origin"
    assert (headers["x-content-type-options"], headers["referrer-policy"]) == ("nosniff", "no-referrer")
    assert "set-cookie" not in headers


async def test_api_responses_cannot_run_as_pages(client: httpx.AsyncClient) -> None:
    assert (await client.get("/api/v1/node")).headers["content-security-policy"].startswith("sandbox;")


@pytest.mark.parametrize("path", ["/", "/ui/", "/ui/assets/index-a1b2.js"])
async def test_rejects_foreign_host(anonymous_client: httpx.AsyncClient, path: str) -> None:
    response = await anonymous_client.get(path, headers={"Host": "evil.example.com"})
    assert (response.status_code, response.json()["where"]) == (403, "Host")


@pytest.mark.parametrize("path", ["/ui/", "/ui/apps/shop/logs", "/ui/apps/shop/code/main.py", "/ui/" + "x" * 5000])
async def test_routes_of_the_page_get_the_page(console: httpx.AsyncClient, path: str) -> None:
    response = await console.get(path)
    assert (response.text, response.headers["cache-control"]) == (PAGE, "no-cache")
    assert (await console.get(path, headers={"If-None-Match": response.headers["etag"]})).status_code == 304


async def test_assets_are_compressed_and_immutable(console: httpx.AsyncClient) -> None:
    response = await console.get("/ui/assets/index-a1b2.js")
    assert (response.text, response.headers["content-encoding"]) == (SCRIPT, "gzip")
    assert "javascript" in response.headers["content-type"]
    assert "immutable" in response.headers["cache-control"]


async def test_missing_asset_is_an_error_that_is_not_cached(console: httpx.AsyncClient) -> None:
    response = await console.get("/ui/assets/index-old.js")
    assert (response.status_code, response.headers["cache-control"]) == (404, "no-cache")


@pytest.mark.parametrize(
    "path", ["%2e%2e/secret", "assets/..%2f..%2fsecret", "assets/link", "{outside}", "..%5csecret", "assets/%00"]
)
async def test_paths_stay_in_the_build(console: httpx.AsyncClient, build: Path, path: str) -> None:
    response = await console.get(f"/ui/{path.format(outside=build.parent / 'secret')}")
    assert response.status_code == 404 or response.text == PAGE


async def test_only_reads_of_console_paths_are_handled(console: httpx.AsyncClient) -> None:
    assert (await console.post("/ui/")).status_code == 405
    assert (await console.get("/uix")).status_code == 418


async def test_missing_build_is_explained(console: httpx.AsyncClient, build: Path) -> None:
    build.rename(build.with_name("gone"))
    response = await console.get("/ui/apps")
    assert (response.status_code, "make web" in response.text) == (503, True)
