"""Exact response shapes of the compatibility API."""

import httpx
import pytest

from api.context import ApiContext

pytestmark = pytest.mark.usefixtures("shop")
WEB = {"cpu": 1.0, "memory": 512.0, "gpu": 0.0}
DB = {"cpu": 0.25, "memory": 256.0, "gpu": 0.0}
ANALYZED = [
    {
        "id": "web",
        "name": "Web",
        "type": "web",
        "language": "javascript",
        "framework": "react",
        "requirements": WEB,
    },
    {"id": "db", "name": "Db", "type": "database", "language": None, "framework": None, "requirements": DB},
]


async def get(client: httpx.AsyncClient, path: str) -> dict[str, object]:
    response = await client.get(path)
    assert response.status_code == 200, response.text
    found: dict[str, object] = response.json()
    return found


async def test_capacity_counts_only_active_providers(client: httpx.AsyncClient) -> None:
    assert await get(client, "/resource/capacity") == {"cpu": 8.0, "memory": 16.0, "gpu": 2.0, "storage": 500.0}


async def test_providers(client: httpx.AsyncClient) -> None:
    found = await get(client, "/resource/providers")
    capacity = {"cpu": 8.0, "memory": 16.0, "gpu": 2.0}
    expected = {"type": "docker", "host": "localhost", "port": 2376, "capacity": capacity}
    assert found == {
        "providers": [
            {"id": "far", "name": "Far", "status": "unreachable", **expected},
            {"id": "memory", "name": "Memory", "status": "active", **expected},
        ]
    }


async def test_applications(client: httpx.AsyncClient, shop: ApiContext) -> None:
    created = (await shop.store.apps.get("shop")).created_at
    found = await get(client, "/application/apps")
    assert found == {
        "applications": [
            {
                "id": "shop",
                "name": "Web Shop",
                "git_url": "https://example.com/shop.git",
                "status": "error",  # its database has failed
                "components_count": 2,
                "created_at": created.isoformat().replace("+00:00", "Z"),
            }
        ]
    }


async def test_application(client: httpx.AsyncClient) -> None:
    assert await get(client, "/application/apps/shop") == {
        "id": "shop",
        "name": "Web Shop",
        "git_url": "https://example.com/shop.git",
        "local_path": ".",
        "status": "error",
        "components": {
            "web": {"type": "web", "status": "running", "provider_id": "memory"},
            "db": {"type": "database", "status": "error", "provider_id": "memory"},
        },
        "dag": {"components": ANALYZED, "edges": [{"from": "web", "to": "db", "type": "database"}]},
        "metrics": {"requestsPerSecond": None, "responseTime": None, "errorRate": None},
    }


async def test_components(client: httpx.AsyncClient, shop: ApiContext) -> None:
    ids = {i.component: i.id for i in await shop.providers.get("memory").list_instances("here")}
    shared = {"provider_id": "memory"}
    assert await get(client, "/application/apps/shop/components") == {
        "components": [
            {"id": "web", "name": "Web", "type": "web", "status": "running", "container_id": ids["web"]}
            | shared
            | {"resources": WEB},
            {"id": "db", "name": "Db", "type": "database", "status": "error", "container_id": ids["db"]}
            | shared
            | {"resources": DB},
        ]
    }


async def test_log_level_is_parsed_from_line(client: httpx.AsyncClient, shop: ApiContext) -> None:
    memory = shop.providers.get("memory")
    for text in ("listening", "WARN: slow disk", "an Error: no such table"):
        memory.write_log("iarnet-shop-web-r2-0", text)  # type: ignore[attr-defined]
    found = await get(client, "/application/apps/shop/logs?component=web")
    lines = found["logs"]
    assert isinstance(lines, list)
    assert [(line["level"], line["message"]) for line in lines] == [
        ("info", "listening"),
        ("warn", "WARN: slow disk"),
        ("error", "an Error: no such table"),
    ]
    assert {line["source"] for line in lines} == {"iarnet-shop-web-r2-0"}
    assert all(set(line) == {"timestamp", "level", "message", "source"} for line in lines)


@pytest.mark.parametrize(
    "body",
    [
        {},
        {"name": "x"},
        {"name": "", "git_url": "https://h/r"},
        {"name": "x", "git_url": ""},
        {"name": 1, "git_url": 2},
    ],
)
async def test_create_requires_name_and_url(client: httpx.AsyncClient, body: dict[str, object]) -> None:
    response = await client.post("/application/apps", json=body)
    assert (response.status_code, response.json()["code"]) == (400, "InvalidInput")


@pytest.mark.parametrize(
    ("url", "code"),
    [
        ("https://user:secret@example.com/r.git", "InvalidUrl"),
        ("ext::sh -c id", "InvalidUrl"),
        ("--upload-pack=x", "InvalidUrl"),
        ("ftp://example.com/r", "InvalidUrl"),
    ],
)
async def test_invalid_url_creates_no_app(client: httpx.AsyncClient, shop: ApiContext, url: str, code: str) -> None:
    response = await client.post("/application/apps", json={"name": "New", "git_url": url})
    assert (response.status_code, response.json()["code"]) == (400, code)
    assert "secret" not in response.text
    assert [app.name for app in await shop.store.apps.list()] == ["shop"]


async def test_rejects_name_used_by_another_repository(client: httpx.AsyncClient) -> None:
    response = await client.post(
        "/application/apps", json={"name": "Shop", "git_url": "https://example.com/other.git"}
    )
    assert (response.status_code, response.json()["code"]) == (409, "AlreadyExists")


async def test_failed_provider_registration_leaves_no_secret(client: httpx.AsyncClient, shop: ApiContext) -> None:
    body = {"name": "K8s Cluster", "type": "k8s", "host": "k8s.example.com", "port": 6443}
    body |= {"config": {"kubeconfig": "a-secret-thing", "namespace": "default"}}
    response = await client.post("/resource/providers", json=body)
    assert (response.status_code, response.json()["code"]) == (400, "InvalidInput")
    assert await shop.secrets.names() == []


async def test_unknown_provider_type_lists_valid_types(client: httpx.AsyncClient) -> None:
    body = {"name": "x", "type": "mainframe", "host": "h", "port": 1}
    response = await client.post("/resource/providers", json=body)
    assert response.json()["where"] == "type"
    assert "docker" in response.json()["hint"]
