"""Reconciliation cases that need no workflow. The others are in tests/unit/cli and tests/e2e."""

from typing import Any

import httpx
import pytest

pytestmark = pytest.mark.usefixtures("shop")
PATH = "/api/v1/reconciliation"


@pytest.mark.parametrize("how", [{"method": "GET", "params": {"provider": "far"}}, {"method": "POST"}])
async def test_reports_unreachable_provider(client: httpx.AsyncClient, how: dict[str, Any]) -> None:
    body = {"json": {"provider_id": "far"}} if how["method"] == "POST" else {}
    response = await client.request(url=PATH, **how, **body)
    assert response.status_code == 200, response.text
    [report] = response.json()["providers"]
    assert (report["provider_id"], report["findings"], report["problem"]) == ("far", [], "provider is unreachable")


async def test_unknown_provider_is_not_found(client: httpx.AsyncClient) -> None:
    response = await client.get(PATH, params={"provider": "nowhere"})
    assert (response.status_code, response.json()["code"]) == (404, "NotFound")


async def test_fails_without_temporal(client: httpx.AsyncClient) -> None:
    response = await client.post(PATH)
    assert (response.status_code, response.json()["where"]) == (503, "temporal")
