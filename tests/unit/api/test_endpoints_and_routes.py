"""Endpoint and route API: rejected writes leave no trace, and accepted ones reach the gateway."""

import asyncio
from collections.abc import Callable
from dataclasses import replace
from typing import Any

import httpx
import pytest

from api.app import create_app
from api.context import ApiContext
from iarnet.errors import GatewayUnavailable
from iarnet.models.component import CircuitBreakerLimits, Component, OutlierDetection, Port, PortBackends
from iarnet.models.traffic import CircuitBreakerStatus, Endpoint, EndpointLoad, Route, RouteBackend, Service
from tests.unit.api.conftest import BASE, COMMIT, TOKEN
from tests.unit.api.recording_gateway import RecordingGateway

V1 = "/api/v1/communication"
CURRENT, OLD = "iarnet-shop-web-r2-0", "iarnet-shop-web-r1-0"
EXTERNAL = "external-shop-web-192-0-2-7"
CANARY = {"app": "shop", "component": "web", "path": "/beta", "to": [{"component": "web", "revision": 2}]}
pytestmark = pytest.mark.usefixtures("served")


@pytest.fixture
async def served(shop: ApiContext) -> ApiContext:
    """Publish `web` with one instance of each revision, and serve `db` with one instance."""
    location = {"app": "shop", "provider_id": "memory", "address": "10.210.8.1", "subnet": "10.210.8.0/24"}
    web = Service(component="web", port=80, host_port=20000, **location)
    db = Service(component="db", port=5432, protocol="tcp", **location)
    await shop.store.traffic.set_services("shop", "memory", [web, db])
    for number, name in ((3, CURRENT), (2, OLD)):
        revision = 2 if name == CURRENT else 1
        await shop.store.traffic.put_endpoint(endpoint(name, "web", f"10.210.8.{number}", revision=revision))
    await shop.store.traffic.put_endpoint(endpoint("iarnet-shop-db-r2-0", "db", "10.210.8.4"))
    return shop


@pytest.fixture
def gateway(shop: ApiContext) -> RecordingGateway:
    assert isinstance(shop.gateway, RecordingGateway)
    return shop.gateway


def endpoint(instance: str, component: str, address: str, revision: int = 2) -> Endpoint:
    return Endpoint(
        app="shop",
        component=component,
        instance=instance,
        provider_id="memory",
        revision=revision,
        address=address,
    )


def route(**changed: Any) -> dict[str, Any]:
    return CANARY | changed


async def assert_problem(response: httpx.Response, status: int, code: str) -> dict[str, Any]:
    assert (response.status_code, response.json()["code"]) == (status, code), response.text
    problem: dict[str, Any] = response.json()
    assert problem["detail"]
    assert problem["where"]
    assert problem["hint"] or code == "GatewayRefused"
    return problem


async def stored_config(services: ApiContext) -> tuple[list[Route], list[Endpoint]]:
    return await services.store.traffic.list_routes(), await services.store.traffic.list_endpoints()


@pytest.mark.parametrize(
    ("body", "status", "code", "expected"),
    [
        (route(app="absent"), 404, "NotFound", "absent"),
        (route(component="wed"), 400, "InvalidComponent", "Did you mean 'web'?"),
        (route(to=[{"component": "wep"}]), 400, "InvalidComponent", "Did you mean 'web'?"),
        (route(mirror="weby"), 400, "InvalidComponent", "Did you mean 'web'?"),
        (route(port=81), 400, "InvalidComponent", "Routable ports: 80."),
        (route(to=[{"component": "web", "port": 81}]), 400, "InvalidComponent", "Routable ports: 80."),
        (route(component="db"), 400, "InvalidComponent", "port 5432 is tcp"),
        (route(to=[{"component": "db"}]), 400, "InvalidComponent", "port 5432 is tcp"),
        (route(mirror="db"), 400, "InvalidComponent", "port 5432 is tcp"),
        (route(to=[{"component": "web", "weight": 0}]), 400, "InvalidInput", "add up to 0"),
        (route(to=[{"component": "web", "revision": 9}]), 409, "Conflict", "Running revisions: r1, r2."),
        (route(to=[]), 400, "InvalidInput", "to"),
        (route(path="orders"), 400, "InvalidInput", "path"),
        (route(path="/a?b=c"), 400, "InvalidInput", "path"),
        (route(path="/a b"), 400, "InvalidInput", "path"),
        (route(path="/\u0000"), 400, "InvalidInput", "path"),
        (route(hosts=["Shop Example"]), 400, "InvalidInput", "hosts"),
        (route(headers={":path": "/"}), 400, "InvalidInput", "headers"),
        (route(headers={"x-a": "b\r\nx-c: d"}), 400, "InvalidInput", "headers"),
        (route(cookies={"a": "b; c=d"}), 400, "InvalidInput", "cookies"),
        (route(timeout_s=1e-9), 400, "InvalidInput", "timeout_s"),
        (route(timeout_s=0), 400, "InvalidInput", "timeout_s"),
        (route(retries=99), 400, "InvalidInput", "retries"),
        (route(id="shop/web/80/tcp"), 400, "InvalidInput", "id"),
        (route(id="Beta"), 400, "InvalidInput", "id"),
        (route(derived=True), 400, "InvalidInput", "derived"),
    ],
)
async def test_rejects_invalid_route_without_writing(
    client: httpx.AsyncClient, shop: ApiContext, body: dict[str, Any], status: int, code: str, expected: str
) -> None:
    version = await shop.store.traffic.get_version()
    problem = await assert_problem(await client.post(f"{V1}/routes", json=body), status, code)
    assert expected in f"{problem['detail']} {problem['where']} {problem['hint']}"
    assert await shop.store.traffic.get_version() == version


async def test_rejects_duplicate_route_id(client: httpx.AsyncClient) -> None:
    assert (await client.post(f"{V1}/routes", json=route(id="beta"))).status_code == 201
    again = await client.post(f"{V1}/routes", json=route(id="beta", path="/other"))
    assert "iarnet domains routes rm beta" in (await assert_problem(again, 409, "AlreadyExists"))["hint"]


async def test_only_one_concurrent_add_of_same_id_wins(client: httpx.AsyncClient, shop: ApiContext) -> None:
    bodies = [route(id="beta", path=f"/{number}") for number in range(8)]
    responses = await asyncio.gather(*(client.post(f"{V1}/routes", json=body) for body in bodies))
    good = [response.json() for response in responses if response.status_code == 201]
    assert sorted(response.status_code for response in responses) == [201] + [409] * 7
    assert [r.path for r in await shop.store.traffic.list_routes()] == [good[0]["path"]]


@pytest.mark.parametrize(
    ("other", "conflicts"),
    [
        ({}, True),
        ({"path": "/beta/"}, True),
        ({"port": 80}, True),
        ({"hosts": ["a.example", "c.example"]}, True),
        ({"headers": {"X-Beta": "yes"}}, True),
        ({"to": [{"component": "web"}]}, True),
        ({"path": "/betas"}, False),
        ({"hosts": ["c.example"]}, False),
        ({"headers": {"x-beta": "no"}}, False),
        ({"headers": {}}, False),
        ({"cookies": {"group": "b"}}, False),
    ],
)
async def test_routes_matching_same_requests_conflict(
    client: httpx.AsyncClient, other: dict[str, Any], conflicts: bool
) -> None:
    first = route(id="beta", hosts=["a.example", "b.example"], headers={"x-beta": "yes"})
    assert (await client.post(f"{V1}/routes", json=first)).status_code == 201
    response = await client.post(f"{V1}/routes", json=first | {"id": "other"} | other)
    if not conflicts:
        assert response.status_code == 201, response.text
        return
    assert (await assert_problem(response, 409, "Conflict"))["where"] == "beta"


async def test_route_add_replace_and_remove_reach_gateway(
    client: httpx.AsyncClient, gateway: RecordingGateway
) -> None:
    both = [{"component": "web", "revision": 1, "weight": 90}, {"component": "web", "revision": 2, "weight": 10}]
    body = route(to=both, timeout_s=5, mirror="web", hosts=["shop.example"], headers={"x-beta": "yes"})
    added = await client.post(f"{V1}/routes", json=body)
    assert added.status_code == 201
    assert added.json() == {
        "id": "shop-web-beta",
        "app": "shop",
        "component": "web",
        "port": 80,
        "protocol": "http",
        "derived": False,
        "hosts": ["shop.example"],
        "path": "/beta",
        "headers": {"x-beta": "yes"},
        "cookies": {},
        "to": [
            {"component": "web", "port": 80, "revision": 1, "weight": 90},
            {"component": "web", "port": 80, "revision": 2, "weight": 10},
        ],
        "mirror": "web",
        "timeout_s": 5.0,
        "retries": None,
        "provider_id": "memory",
        "inside": "web:80",
        "listens": "10.210.8.1:80",
        "published": "localhost:20000",
        "limits": None,
        "ejection": None,
        "full": [],
        "refused_total": None,
        "notes": [],
        "traffic": None,
    }
    assert [(r.id, [b.weight for b in r.to]) for r in gateway.routes] == [("shop-web-beta", [90, 10])]
    changed = await client.put(f"{V1}/routes/shop-web-beta", json=route(path="/gamma"))
    assert (changed.status_code, changed.json()["path"], changed.json()["mirror"]) == (200, "/gamma", None)
    assert [r.path for r in gateway.routes] == ["/gamma"]
    listed = (await client.get(f"{V1}/routes")).json()["routes"]
    assert [r for r in listed if not r["derived"]] == [changed.json()]
    assert (await client.delete(f"{V1}/routes/shop-web-beta")).status_code == 204
    assert gateway.routes == []
    await assert_problem(await client.delete(f"{V1}/routes/shop-web-beta"), 404, "NotFound")


async def test_generates_route_ids(client: httpx.AsyncClient) -> None:
    bodies = [route(), route(hosts=["a.example"]), route(path="/" + "x" * 100)]
    ids = [(await client.post(f"{V1}/routes", json=body)).json()["id"] for body in bodies]
    assert ids == ["shop-web-beta", "shop-web-beta-2", "shop-web-" + "x" * 31]


async def test_rejected_update_leaves_route_unchanged(
    client: httpx.AsyncClient, shop: ApiContext, gateway: RecordingGateway
) -> None:
    assert (await client.post(f"{V1}/routes", json=route(id="beta"))).status_code == 201
    before = await stored_config(shop)
    await assert_problem(await client.put(f"{V1}/routes/absent", json=route()), 404, "NotFound")
    await assert_problem(await client.put(f"{V1}/routes/beta", json=route(component="wed")), 400, "InvalidComponent")
    await shop.store.apps.create("other", (await shop.store.apps.get("shop")).git, "")
    await assert_problem(await client.put(f"{V1}/routes/beta", json=route(app="other")), 400, "InvalidInput")
    assert await stored_config(shop) == before
    assert gateway.routes == before[0]


def _is_gamma_route(value: Route | Endpoint) -> bool:
    return isinstance(value, Route) and value.path == "/gamma"


def _has_custom_weight(value: Route | Endpoint) -> bool:
    return isinstance(value, Endpoint) and value.instance in (CURRENT, EXTERNAL) and value.weight != 100


@pytest.mark.parametrize(
    ("rejects", "method", "path", "body"),
    [
        (_is_gamma_route, "POST", "routes", route(path="/gamma")),
        (_is_gamma_route, "PUT", "routes/beta", route(path="/gamma")),
        (_has_custom_weight, "PUT", f"endpoints/{CURRENT}", {"weight": 7}),
        (
            _has_custom_weight,
            "POST",
            "endpoints",
            {"app": "shop", "component": "web", "address": "192.0.2.7", "weight": 7},
        ),
    ],
)
async def test_rolls_back_write_that_gateway_rejects(
    client: httpx.AsyncClient,
    shop: ApiContext,
    gateway: RecordingGateway,
    rejects: Callable[[Route | Endpoint], bool],
    method: str,
    path: str,
    body: dict[str, Any],
) -> None:
    assert (await client.post(f"{V1}/routes", json=route(id="beta"))).status_code == 201
    before = await stored_config(shop)
    gateway.rejects = rejects
    await assert_problem(await client.request(method, f"{V1}/{path}", json=body), 422, "GatewayRefused")
    assert await stored_config(shop) == before
    assert (gateway.routes, gateway.endpoints) == before
    gateway.rejects = lambda value: False
    assert (await client.request(method, f"{V1}/{path}", json=body)).status_code < 300
    assert (gateway.routes, gateway.endpoints) == await stored_config(shop) != before


async def test_gateway_rejection_names_route(client: httpx.AsyncClient, gateway: RecordingGateway) -> None:
    assert (await client.post(f"{V1}/routes", json=route(id="beta"))).status_code == 201
    gateway.rejects = _is_gamma_route
    for method, path, id in (("POST", "routes", "new"), ("PUT", "routes/beta", "beta")):
        body = route(path="/gamma") | ({"id": id} if method == "POST" else {})
        response = await client.request(method, f"{V1}/{path}", json=body)
        assert (await assert_problem(response, 422, "GatewayRefused"))["where"] == id


async def test_rolls_back_write_when_gateway_is_unavailable(
    client: httpx.AsyncClient, shop: ApiContext, gateway: RecordingGateway
) -> None:
    assert (await client.post(f"{V1}/routes", json=route(id="beta"))).status_code == 201
    outside = {"app": "shop", "component": "web", "address": "192.0.2.7"}
    assert (await client.post(f"{V1}/endpoints", json=outside)).json()["revision"] is None
    before = await stored_config(shop)
    gateway.outage = GatewayUnavailable("it does not answer", where="envoy", hint="try again")
    await assert_problem(await client.post(f"{V1}/routes", json=route(path="/x")), 503, "GatewayUnavailable")
    await assert_problem(await client.delete(f"{V1}/routes/beta"), 503, "GatewayUnavailable")
    await assert_problem(await client.put(f"{V1}/endpoints/{CURRENT}", json={"weight": 1}), 503, "GatewayUnavailable")
    await assert_problem(await client.delete(f"{V1}/endpoints/{EXTERNAL}"), 503, "GatewayUnavailable")
    assert await stored_config(shop) == before


async def test_without_gateway_writes_fail_and_reads_work(shop: ApiContext) -> None:
    app = create_app(replace(shop, gateway=None))
    headers = {"Authorization": f"Bearer {TOKEN}"}
    before = await stored_config(shop)
    async with httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url=BASE, headers=headers) as client:
        await assert_problem(await client.post(f"{V1}/routes", json=route()), 503, "PrerequisiteMissing")
        await assert_problem(
            await client.put(f"{V1}/endpoints/{CURRENT}", json={"weight": 1}), 503, "PrerequisiteMissing"
        )
        found = (await client.get(f"{V1}/endpoints")).json()
        assert len((await client.get(f"{V1}/routes")).json()["routes"]) == 2
    assert (found["problem"], len(found["endpoints"])) == ("The gateway is disabled on this node.", 3)
    assert await stored_config(shop) == before


async def test_derived_routes_are_listed_and_immutable(client: httpx.AsyncClient, shop: ApiContext) -> None:
    found = (await client.get(f"{V1}/routes", params={"app": "shop"})).json()["routes"]
    expected = [(r["id"], r["derived"], r["protocol"], r["inside"], r["listens"], r["published"]) for r in found]
    assert expected == [
        ("shop/db/5432/tcp", True, "tcp", "db:5432", "10.210.8.1:5432", ""),
        ("shop/web/80/tcp", True, "http", "web:80", "10.210.8.1:80", "localhost:20000"),
    ]
    before = await stored_config(shop)
    path = f"{V1}/routes/shop%2Fweb%2F80%2Ftcp"
    assert (await assert_problem(await client.delete(path), 409, "Conflict"))["where"] == "shop/web/80/tcp"
    await assert_problem(await client.put(path, json=route()), 409, "Conflict")
    assert await stored_config(shop) == before


async def test_route_notes_report_skipped_backends(client: httpx.AsyncClient, shop: ApiContext) -> None:
    both = [{"component": "web", "revision": 1, "weight": 90}, {"component": "web", "revision": 2, "weight": 10}]
    assert (await client.post(f"{V1}/routes", json=route(id="beta", to=both))).json()["notes"] == []
    await shop.store.traffic.set_endpoint_state(CURRENT, "draining")
    listed = (await client.get(f"{V1}/routes")).json()["routes"]
    expected = "no HTTP backend is available for web:80@r2: its share goes to the other backends"
    assert {r["id"]: r["notes"] for r in listed if r["notes"]} == {"beta": [expected]}
    await shop.store.traffic.set_services("shop", "memory", [])
    [stopped] = (await client.get(f"{V1}/routes")).json()["routes"]
    assert (stopped["inside"], stopped["notes"]) == ("", [])


async def test_reports_circuit_breakers_and_ejection(
    client: httpx.AsyncClient, shop: ApiContext, gateway: RecordingGateway
) -> None:
    services = await shop.store.traffic.list_services("shop")
    bounds = {"limits": CircuitBreakerLimits(requests=9), "ejection": OutlierDetection()}
    await shop.store.traffic.set_services(
        "shop", "memory", [service.model_copy(update=bounds) for service in services]
    )
    gateway.full = [CircuitBreakerStatus(service="shop/web/80/tcp", full=("requests",), refused_total=3)]
    gateway.loads = [EndpointLoad(instance=CURRENT, healthy=False, ejected=True)]
    db, web = (await client.get(f"{V1}/routes")).json()["routes"]
    assert (web["limits"]["requests"], web["full"], web["refused_total"]) == (9, ["requests"], 3)
    assert (db["limits"]["requests"], db["full"], db["refused_total"]) == (9, [], None)
    assert web["ejection"] == {"after": 5, "for_s": 30.0, "percent": 50}
    endpoints = {e["instance"]: e["health"] for e in (await client.get(f"{V1}/endpoints")).json()["endpoints"]}
    assert (endpoints[CURRENT], endpoints[OLD]) == ("ejected", "unknown")
    gateway.outage = GatewayUnavailable("it does not answer", where="envoy", hint="try again")
    unknown = {"full": [], "refused_total": None, "notes": ["it does not answer"]}
    assert (await client.get(f"{V1}/routes")).json()["routes"][1] == web | unknown


async def test_route_notes_report_bind_errors(client: httpx.AsyncClient, gateway: RecordingGateway) -> None:
    gateway.bind_errors = {"shop/web/80/tcp": "cannot open port 20000"}
    db, web = (await client.get(f"{V1}/routes")).json()["routes"]
    assert (db["notes"], web["notes"]) == ([], ["cannot open port 20000"])


async def test_lists_endpoints_with_health_and_load(
    client: httpx.AsyncClient, shop: ApiContext, gateway: RecordingGateway
) -> None:
    await shop.store.traffic.set_endpoint_state(OLD, "suspended")
    gateway.loads = [
        EndpointLoad(instance=CURRENT, connections=3, requests=2, requests_total=100, errors_total=1),
        EndpointLoad(instance=OLD, healthy=False),
    ]
    found = (await client.get(f"{V1}/endpoints", params={"app": "shop"})).json()
    assert found["problem"] == ""
    by_name = {e["instance"]: e for e in found["endpoints"]}
    assert by_name[CURRENT] == {
        "instance": CURRENT,
        "app": "shop",
        "component": "web",
        "provider_id": "memory",
        "revision": 2,
        "address": "10.210.8.3",
        "ports": [{"port": 80, "protocol": "http"}],
        "weight": 100,
        "state": "active",
        "health": "healthy",
        "external": False,
        "load": {
            "instance": CURRENT,
            "connections": 3,
            "requests": 2,
            "requests_total": 100,
            "errors_total": 1,
            "healthy": True,
            "ejected": False,
        },
    }
    assert (by_name[OLD]["state"], by_name[OLD]["health"]) == ("suspended", "unhealthy")
    assert by_name["iarnet-shop-db-r2-0"] | {"health": "unknown", "load": None} == by_name["iarnet-shop-db-r2-0"]


async def test_lists_endpoints_when_gateway_is_unavailable(
    client: httpx.AsyncClient, gateway: RecordingGateway
) -> None:
    gateway.outage = GatewayUnavailable("it does not answer")
    found = (await client.get(f"{V1}/endpoints")).json()
    assert (found["problem"], {e["health"] for e in found["endpoints"]}) == ("it does not answer", {"unknown"})


async def test_unknown_app_filter_is_not_found(client: httpx.AsyncClient) -> None:
    for what in ("routes", "endpoints"):
        response = await client.get(f"{V1}/{what}", params={"app": "absent"})
        assert (response.status_code, response.json()["code"]) == (404, "NotFound")


@pytest.mark.parametrize("body", [{}, {"weight": 0}, {"weight": 10_001}, {"weight": 5, "state": "draining"}])
async def test_only_endpoint_weight_can_be_changed(
    client: httpx.AsyncClient, shop: ApiContext, body: dict[str, Any]
) -> None:
    before = await stored_config(shop)
    await assert_problem(await client.put(f"{V1}/endpoints/{CURRENT}", json=body), 400, "InvalidInput")
    assert await stored_config(shop) == before


async def test_weight_change_reaches_gateway(
    client: httpx.AsyncClient, shop: ApiContext, gateway: RecordingGateway
) -> None:
    await shop.store.traffic.set_endpoint_state(CURRENT, "draining")
    await assert_problem(await client.put(f"{V1}/endpoints/absent", json={"weight": 5}), 404, "NotFound")
    changed = await client.put(f"{V1}/endpoints/{CURRENT}", json={"weight": 5})
    assert (changed.status_code, changed.json()["weight"], changed.json()["state"]) == (200, 5, "draining")
    assert {e.instance: e.weight for e in gateway.endpoints} == {CURRENT: 5, OLD: 100, "iarnet-shop-db-r2-0": 100}


@pytest.mark.parametrize(
    ("changed", "status", "code"),
    [
        ({"app": "absent"}, 404, "NotFound"),
        ({"component": "wed"}, 400, "InvalidComponent"),
        ({"address": "localhost"}, 400, "InvalidInput"),
        ({"address": "127.0.0.1"}, 400, "InvalidInput"),
        ({"address": "::1"}, 400, "InvalidInput"),
        ({"address": "::ffff:127.0.0.1"}, 400, "InvalidInput"),
        ({"address": "2001:db8::7%eth0"}, 400, "InvalidInput"),
        ({"address": "0.0.0.0"}, 400, "InvalidInput"),
        ({"address": "169.254.169.254"}, 400, "InvalidInput"),
        ({"address": "224.0.0.1"}, 400, "InvalidInput"),
        ({"address": "10.210.8.1"}, 400, "InvalidInput"),
        ({"address": "10.210.8.77"}, 400, "InvalidInput"),
        ({"address": "10.210.141.2"}, 400, "InvalidInput"),
        ({"address": "192.0.2.7/24"}, 400, "InvalidInput"),
        ({"weight": 0}, 400, "InvalidInput"),
    ],
)
async def test_rejects_invalid_external_endpoint(
    client: httpx.AsyncClient, shop: ApiContext, changed: dict[str, Any], status: int, code: str
) -> None:
    before = await stored_config(shop)
    body = {"app": "shop", "component": "web", "address": "192.0.2.7"} | changed
    await assert_problem(await client.post(f"{V1}/endpoints", json=body), status, code)
    assert await stored_config(shop) == before


async def test_rejects_external_endpoint_of_a_port_with_backends(client: httpx.AsyncClient, shop: ApiContext) -> None:
    services = await shop.store.traffic.list_services("shop")
    backends = PortBackends(components=("api",), port=80, check_port=81, check_path="/primary")
    services = [each.model_copy(update={"backends": backends}) for each in services]
    await shop.store.traffic.set_services("shop", services[0].provider_id, services)
    body = {"app": "shop", "component": "web", "address": "192.0.2.7"}
    problem = await assert_problem(await client.post(f"{V1}/endpoints", json=body), 409, "Conflict")
    assert "only its members" in problem["detail"]


async def test_adds_and_removes_external_endpoint(
    client: httpx.AsyncClient, shop: ApiContext, gateway: RecordingGateway
) -> None:
    body = {"app": "shop", "component": "web", "address": "192.0.2.7", "weight": 50}
    added = await client.post(f"{V1}/endpoints", json=body)
    assert added.status_code == 201
    found = added.json()
    assert (found["instance"], found["external"], found["state"], found["weight"]) == (EXTERNAL, True, "active", 50)
    assert found["ports"] == [{"port": 80, "protocol": "http"}]
    assert EXTERNAL in [e.instance for e in gateway.endpoints]
    assert (await assert_problem(await client.post(f"{V1}/endpoints", json=body), 409, "AlreadyExists"))[
        "where"
    ] == EXTERNAL
    listed = (await client.get(f"{V1}/endpoints")).json()["endpoints"]
    assert [e["instance"] for e in listed if e["external"]] == [EXTERNAL]
    assert (await client.delete(f"{V1}/endpoints/{EXTERNAL}?within_s=2")).status_code == 204
    assert gateway.drained == [(EXTERNAL, 2.0)]
    assert EXTERNAL not in [e.instance for e in (await stored_config(shop))[1]]
    await assert_problem(await client.delete(f"{V1}/endpoints/{EXTERNAL}"), 404, "NotFound")


async def test_accepts_ipv6_endpoint(client: httpx.AsyncClient) -> None:
    body = {"app": "shop", "component": "web", "address": "2001:db8::7"}
    added = (await client.post(f"{V1}/endpoints", json=body)).json()
    assert added["address"] == "2001:db8::7"
    assert added["instance"] == "external-shop-web-2001-0db8-0000-0000-0000-0000-0000-0007"


async def test_rejects_removal_of_managed_endpoint(client: httpx.AsyncClient, gateway: RecordingGateway) -> None:
    await assert_problem(await client.delete(f"{V1}/endpoints/{CURRENT}"), 409, "Conflict")
    assert gateway.drained == []


async def test_rejects_endpoint_for_unserved_component(client: httpx.AsyncClient, shop: ApiContext) -> None:
    await shop.store.traffic.set_services("shop", "memory", [])
    body = {"app": "shop", "component": "web", "address": "192.0.2.7"}
    await assert_problem(await client.post(f"{V1}/endpoints", json=body), 409, "Conflict")


async def test_rejects_route_for_app_without_components(client: httpx.AsyncClient, shop: ApiContext) -> None:
    await shop.store.apps.create("new", (await shop.store.apps.get("shop")).git, "")
    await assert_problem(await client.post(f"{V1}/routes", json=route(app="new")), 409, "Conflict")


async def test_route_of_stopped_app_has_no_addresses(client: httpx.AsyncClient, shop: ApiContext) -> None:
    to = (RouteBackend(component="web", port=80),)
    await shop.store.traffic.put_route(Route(id="beta", app="shop", component="web", port=80, to=to))
    await shop.store.traffic.set_services("shop", "memory", [])
    found = (await client.get(f"{V1}/routes")).json()["routes"]
    assert [(r["id"], r["protocol"], r["inside"], r["published"]) for r in found] == [("beta", None, "", "")]


async def test_app_addresses_include_gateway_ports(client: httpx.AsyncClient, shop: ApiContext) -> None:
    found = (await client.get("/api/v1/apps/shop")).json()
    assert found["components"][0]["addresses"] == ["http://localhost:32768", "http://localhost:20000"]
    shop.providers.get("memory").exit_instance(CURRENT, exit_code=1)  # type: ignore[attr-defined]
    ended = [i for i in await shop.providers.get("memory").list_instances("here") if i.name == CURRENT]
    await shop.store.instances.record(ended[0])
    assert (await client.get("/api/v1/apps/shop")).json()["addresses"] == {}


async def test_route_port_defaults_to_first_routable_port(client: httpx.AsyncClient, shop: ApiContext) -> None:
    ports = (Port(port=5000, protocol="tcp"), Port(port=8080), Port(port=3000, protocol="grpc"))
    revision = await shop.store.revisions.get("shop", 2)
    assert revision
    many = Component(name="many", kind="api", image="many", ports=ports)
    changed = revision.model_copy(update={"number": 3, "components": (many,)})
    await shop.store.revisions.save(changed)
    app = await shop.store.apps.get("shop")
    await shop.store.apps.set_running("shop", 3, COMMIT, app.epoch)
    body = route(component="many", to=[{"component": "many"}, {"component": "many", "port": 3000}], mirror="many")
    found = (await client.post(f"{V1}/routes", json=body)).json()
    assert (found["port"], [b["port"] for b in found["to"]]) == (8080, [8080, 3000])
    problem = await assert_problem(
        await client.post(f"{V1}/routes", json=body | {"port": 5000}), 400, "InvalidComponent"
    )
    assert problem["hint"] == "Routable ports: 8080, 3000."


async def test_compat_aliases_match_v1(client: httpx.AsyncClient, gateway: RecordingGateway) -> None:
    added = await client.post("/communication/routes", json=route(id="beta"))
    assert added.status_code == 201
    changed = await client.put("/communication/routes/beta", json=route(path="/gamma"))
    assert changed.status_code == 200
    for what in ("routes", "endpoints"):
        compat = (await client.get(f"/communication/{what}")).json()
        assert compat == (await client.get(f"{V1}/{what}")).json()
    assert (await client.delete("/communication/routes/beta")).status_code == 204
    assert gateway.routes == []
    assert (await client.put(f"/communication/endpoints/{CURRENT}", json={"weight": 3})).json()["weight"] == 3
    body = {"app": "shop", "component": "web", "address": "192.0.2.7"}
    assert (await client.post("/communication/endpoints", json=body)).status_code == 201
    assert (await client.delete(f"/communication/endpoints/{EXTERNAL}")).status_code == 204
