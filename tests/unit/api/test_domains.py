"""Domain API: rejected writes leave no trace, and accepted domains report their state."""

from collections.abc import Callable
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import Any

import httpx
import pytest
from fastapi import FastAPI

from api.context import ApiContext
from iarnet.errors import GatewayRefused, GatewayUnavailable
from iarnet.models.domains import Certificate, Domain
from tests.support.traffic.certificate_signer import Signer
from tests.unit.api.recording_gateway import RecordingGateway

V1 = "/api/v1/communication/domains"
SIGNER = Signer()
HOST = "shop.example.org"
pytestmark = pytest.mark.usefixtures("shop")


def body(**changed: Any) -> dict[str, Any]:
    return {"host": HOST, "app": "shop", "component": "web", "certificate": "none"} | changed


def uploaded_certificate(*hosts: str, **values: int) -> dict[str, Any]:
    chain, key = SIGNER.sign(*(hosts or (HOST,)), **values)
    return {"certificate": "uploaded", "chain": chain, "key": key}


async def assert_problem(response: httpx.Response, status: int, code: str) -> dict[str, Any]:
    problem: dict[str, Any] = response.json()
    assert (response.status_code, problem["code"]) == (status, code), response.text
    assert problem["detail"]
    assert problem["hint"]
    return problem


@pytest.mark.parametrize("base", [V1, "/communication/domains"])
async def test_adds_updates_and_removes_domain(client: httpx.AsyncClient, shop: ApiContext, base: str) -> None:
    created = await client.post(base, json=body(host="Shop.Example.org."))
    assert created.status_code == 201, created.text
    expected = {
        "host": HOST,
        "app": "shop",
        "component": "web",
        "port": 80,
        "certificate": "none",
        "allow_http": False,
    }
    expected |= {"redirect_to": None, "url": "http://shop.example.org", "state": "ready", "problem": ""}
    expected |= {"is_default": False, "servers": [], "dns_records": []}
    expected |= {"warning": "", "issuer": "", "not_before": None, "not_after": None}
    assert created.json() == expected
    assert (await client.get(base, params={"app": "shop"})).json() == {"domains": [expected]}
    changed = await client.put(f"{base}/{HOST}", json={k: v for k, v in body(allow_http=True).items() if k != "host"})
    assert (changed.status_code, changed.json()) == (200, expected | {"allow_http": True})
    assert (await client.delete(f"{base}/{HOST}")).status_code == 204
    assert await shop.store.domains.list() == []
    await assert_problem(await client.delete(f"{base}/{HOST}"), 404, "NotFound")


@pytest.mark.parametrize(
    ("changed", "status", "code", "where"),
    [
        ({"host": "no host"}, 400, "InvalidInput", "host"),
        ({"host": "192.0.2.7"}, 400, "InvalidInput", "host"),
        ({"host": "*.*.example.org"}, 400, "InvalidInput", "host"),
        ({"app": "nothing"}, 404, "NotFound", "nothing"),
        ({"component": "wed"}, 400, "InvalidComponent", "component"),
        ({"component": "db"}, 400, "InvalidComponent", "component"),
        ({"port": 81}, 400, "InvalidComponent", "component"),
        ({"certificate": "uploaded"}, 400, "InvalidInput", "chain"),
        ({"certificate": "uploaded", "chain": "x"}, 400, "InvalidInput", "key"),
        ({"certificate": "internal", "chain": "x", "key": "y"}, 400, "InvalidInput", "certificate"),
        ({"certificate": "uploaded", "chain": "x", "key": "y"}, 422, "InvalidCertificate", "chain"),
        ({"host": "*.example.org", "certificate": "acme"}, 400, "InvalidInput", "certificate"),
        ({"redirect_to": HOST}, 400, "InvalidInput", "redirect_to"),
        ({"redirect_to": "*.example.org"}, 400, "InvalidInput", "redirect_to"),
        ({"host": "*.example.org", "redirect_to": "a.example.org"}, 400, "InvalidInput", "redirect_to"),
    ],
)
async def test_rejects_invalid_domain_without_writing(
    client: httpx.AsyncClient, shop: ApiContext, changed: dict[str, Any], status: int, code: str, where: str
) -> None:
    problem = await assert_problem(await client.post(V1, json=body(**changed)), status, code)
    assert where in problem["where"]
    assert await shop.store.domains.list() == []
    assert await shop.secrets.names("tls") == []


@pytest.mark.parametrize(
    ("pair", "expected"),
    [
        (lambda: uploaded_certificate("www.example.org"), "www.example.org"),
        (lambda: uploaded_certificate(days=-1), "expired"),
        (lambda: uploaded_certificate(begins_in_days=1), "not valid until"),
        (lambda: uploaded_certificate() | {"key": SIGNER.sign(HOST)[1]}, "does not match"),
    ],
)
async def test_rejects_invalid_certificate(
    client: httpx.AsyncClient, shop: ApiContext, pair: Callable[[], dict[str, Any]], expected: str
) -> None:
    problem = await assert_problem(await client.post(V1, json=body(**pair())), 422, "InvalidCertificate")
    assert expected in problem["detail"]
    assert await shop.store.domains.list() == []
    assert await shop.secrets.names("tls") == []


async def test_rejects_redirect_loop(client: httpx.AsyncClient) -> None:
    for host, to in (("a.example.org", "b.example.org"), ("b.example.org", "c.example.org")):
        assert (await client.post(V1, json=body(host=host, redirect_to=to))).status_code == 201
    again = await client.post(V1, json=body(host="c.example.org", redirect_to="a.example.org"))
    assert "redirect loop" in (await assert_problem(again, 400, "InvalidInput"))["detail"]


async def test_rejects_duplicate_domain(client: httpx.AsyncClient, shop: ApiContext) -> None:
    assert (await client.post(V1, json=body())).status_code == 201
    problem = await assert_problem(await client.post(V1, json=body()), 409, "AlreadyExists")
    assert "already routes to shop/web" in problem["detail"]
    assert f"iarnet domains rm {HOST}" in problem["hint"]


async def test_rolls_back_write_that_gateway_rejects(client: httpx.AsyncClient, shop: ApiContext) -> None:
    assert isinstance(shop.gateway, RecordingGateway)
    assert (await client.post(V1, json=body())).status_code == 201
    shop.gateway.outage = GatewayRefused("the port is held", where="gateway.http_port", hint="set another")
    await assert_problem(
        await client.post(V1, json=body(host="b.example.org", **uploaded_certificate("b.example.org"))),
        422,
        "GatewayRefused",
    )
    changed = {k: v for k, v in body(allow_http=True).items() if k != "host"}
    await assert_problem(await client.put(f"{V1}/{HOST}", json=changed), 422, "GatewayRefused")
    await assert_problem(await client.delete(f"{V1}/{HOST}"), 422, "GatewayRefused")
    assert await shop.store.domains.list() == [
        Domain(host=HOST, app="shop", component="web", port=80, certificate="none")
    ]
    assert await shop.secrets.names("tls") == []


async def test_domains_require_gateway(app: FastAPI, client: httpx.AsyncClient, shop: ApiContext) -> None:
    app.state.context = replace(shop, gateway=None)
    assert (await client.get(V1)).json() == {"domains": []}
    await assert_problem(await client.post(V1, json=body()), 503, "PrerequisiteMissing")


@pytest.mark.parametrize(
    ("domain", "days", "closed", "state", "problem", "warning"),
    [
        ({}, None, {}, "waiting", "", ""),
        ({"problem": "no answer"}, None, {}, "failed", "no answer", ""),
        ({}, 90, {}, "ready", "", ""),
        ({"problem": "no answer"}, 20, {}, "ready", "", "no answer"),
        ({"problem": "no answer"}, -1, {}, "failed", "no answer", ""),
        ({"certificate": "uploaded"}, 10, {}, "ready", "", "Upload a new one"),
        ({"certificate": "uploaded"}, -1, {}, "failed", "expired at", ""),
        ({}, 90, {443: "it is held"}, "failed", "it is held", ""),
        ({"certificate": "none"}, None, {443: "it is held"}, "ready", "", ""),
        ({"certificate": "none"}, None, {80: "it is held"}, "failed", "it is held", ""),
    ],
)
async def test_listing_reports_state_problem_and_warning(
    client: httpx.AsyncClient,
    shop: ApiContext,
    domain: dict[str, Any],
    days: int | None,
    closed: dict[int, str],
    state: str,
    problem: str,
    warning: str,
) -> None:
    assert isinstance(shop.gateway, RecordingGateway)
    shop.gateway.errors_by_port = closed
    await shop.store.domains.put(Domain(**{"host": HOST, "app": "shop", "component": "web"} | domain))
    if days is not None:
        end = datetime.now(UTC) + timedelta(days=days)
        certificate = Certificate(
            host=HOST, chain="", key="", not_before=end - timedelta(days=100), not_after=end, issuer="CN=x"
        )
        await shop.store.domains.put_certificate(certificate)
    found = (await client.get(V1)).json()["domains"][0]
    assert (found["state"], problem in found["problem"], warning in found["warning"]) == (state, True, True)
    assert (bool(found["problem"]), bool(found["warning"])) == (bool(problem), bool(warning))


@pytest.mark.parametrize(("why", "state"), [("", "waiting"), ("its certificate is unusable: x", "failed")])
async def test_domain_is_ready_once_gateway_loads_certificate(
    client: httpx.AsyncClient, shop: ApiContext, why: str, state: str
) -> None:
    assert isinstance(shop.gateway, RecordingGateway)
    await shop.store.domains.put(Domain(host=HOST, app="shop", component="web"))
    end = datetime.now(UTC) + timedelta(days=50)
    await shop.store.domains.put_certificate(
        Certificate(host=HOST, chain="", key="", not_before=end, not_after=end, issuer="CN=x")
    )
    shop.gateway.errors_by_domain = {HOST: why}
    found = (await client.get(V1)).json()["domains"][0]
    assert (found["state"], found["problem"]) == (state, why)
    shop.gateway.errors_by_domain = {}
    assert (await client.get(V1)).json()["domains"][0]["state"] == "ready"


async def test_http_only_domain_reports_gateway_rejection(client: httpx.AsyncClient, shop: ApiContext) -> None:
    assert isinstance(shop.gateway, RecordingGateway)
    await shop.store.domains.put(Domain(host=HOST, app="shop", component="web", certificate="none"))
    shop.gateway.errors_by_domain = {HOST: "its routes are refused"}
    found = (await client.get(V1)).json()["domains"][0]
    assert (found["state"], found["problem"]) == ("failed", "its routes are refused")


async def test_domains_fail_when_gateway_is_unavailable(client: httpx.AsyncClient, shop: ApiContext) -> None:
    assert isinstance(shop.gateway, RecordingGateway)
    await shop.store.domains.put(Domain(host=HOST, app="shop", component="web", certificate="none"))
    shop.gateway.outage = GatewayUnavailable("there is no Envoy")
    found = (await client.get(V1)).json()["domains"][0]
    assert (found["state"], found["problem"]) == ("failed", "there is no Envoy")
