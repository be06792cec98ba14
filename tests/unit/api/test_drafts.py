"""Routes that preview and export overrides without storing them."""

from typing import Any

import httpx
import pytest
import yaml

from api.context import ApiContext
from iarnet.analysis.service.base import analyzer_source_digest
from iarnet.models.analysis import Analysis
from iarnet.models.app import AppOverrides
from iarnet.models.component import Volume
from tests.unit.api.conftest import DB, EDGES, TREE, WEB

SHOP = "/api/v1/apps/shop"


@pytest.fixture(autouse=True)
async def current_analysis(shop: ApiContext) -> None:
    """Store an analysis of this version, which needs no workflow to refresh it."""
    analysis = Analysis(tree=TREE, components=(WEB, DB), edges=EDGES, analyzer_digest=analyzer_source_digest())
    await shop.store.revisions.save_analysis("shop", analysis)


async def preview(client: httpx.AsyncClient, settings: dict[str, str]) -> Any:
    return (await client.post(f"{SHOP}/draft", json={"settings": settings})).raise_for_status().json()


async def test_draft_merges_overrides_and_stores_nothing(client: httpx.AsyncClient, shop: ApiContext) -> None:
    stored = AppOverrides(values={"web.replicas": "2", "web.user": "1000"})
    await shop.store.apps.set_overrides("shop", stored)
    changes = {"cache.add": "redis:7", "web.needs.cache": "healthy", "db.remove": "true", "web.user": ""}
    draft = await preview(client, changes)
    assert [(c["name"], c["replicas"], c["user"]) for c in draft["components"]] == [
        ("web", 2, None),
        ("cache", 1, None),
    ]
    assert [(e["from"], e["to"]) for e in draft["edges"]] == [("web", "cache")]
    assert (draft["removed"], draft["missing"], draft["problems"]) == (["db"], [], [])
    assert (await shop.store.apps.get("shop")).settings == stored


@pytest.mark.parametrize(
    ("settings", "code"),
    [
        ({"db.needs.web": "healthy"}, "DependencyCycle"),
        ({"db.remove": "true", "web.remove": "true"}, "NothingToRun"),
        ({"data.add": "postgres:15", "data.replicas": "2"}, "InvalidComponent"),
    ],
)
async def test_draft_lists_what_a_deployment_would_refuse(
    client: httpx.AsyncClient, settings: dict[str, str], code: str
) -> None:
    assert [problem["code"] for problem in (await preview(client, settings))["problems"]] == [code]


@pytest.mark.parametrize("route", ["draft", "export"])
async def test_misspelled_removal_is_refused(client: httpx.AsyncClient, route: str) -> None:
    problem = (await client.post(f"{SHOP}/{route}", json={"settings": {"wbe.remove": "true"}})).json()
    assert (problem["code"], problem["where"]) == ("InvalidInput", "wbe.remove")
    assert "Did you mean 'web'?" in problem["hint"]


async def test_draft_lists_required_variables(client: httpx.AsyncClient) -> None:
    catalog = (await client.get("/api/v1/catalog")).json()["services"]
    image = next(service["image"] for service in catalog if service["key"] == "mssql")
    draft = await preview(client, {"sql.add": image})
    assert [(each["component"], each["name"]) for each in draft["missing"]] == [("sql", "ACCEPT_EULA")]


async def test_export_includes_the_overrides_of_the_request(client: httpx.AsyncClient) -> None:
    response = await client.post(f"{SHOP}/export", json={"settings": {"cache.add": "redis:7"}})
    assert list(yaml.safe_load(response.json()["content"])["components"]) == ["web", "db", "cache"]


async def test_export_leaves_out_components_that_it_would_change(client: httpx.AsyncClient, shop: ApiContext) -> None:
    async def analyze_manifest(*_: object) -> Analysis:
        return Analysis(
            tree=TREE, components=(WEB.model_copy(update={"volumes": (Volume(name="a", path="/a"),)}), DB)
        )

    object.__setattr__(shop, "analyze_manifest", analyze_manifest)
    exported = (await client.post(f"{SHOP}/export", json={"settings": {"web.replicas": "2"}})).json()
    assert yaml.safe_load(exported["content"]) == {"version": 1}
    assert exported["notes"] == ["The file does not replace these overrides, so keep them: web.replicas."]


async def test_refs_refuse_a_password_in_the_url_and_an_unknown_credential(client: httpx.AsyncClient) -> None:
    url = "https://example.com/shop.git"
    assert (await client.post("/api/v1/refs", json={"url": url})).json()["default_branch"] == "main"
    assert (await client.post("/api/v1/refs", json={"url": url, "credential": "none"})).status_code == 404
    refused = await client.post("/api/v1/refs", json={"url": "https://me:hunter2@example.com/shop.git"})
    assert refused.json()["code"] == "InvalidUrl"
    assert "hunter2" not in refused.text
