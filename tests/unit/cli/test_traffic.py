import json

import pytest

from iarnet.cli.commands.traffic import _parse_backend
from iarnet.errors import InvalidInput


def document(result):
    assert result.exit_code == 0, result.output
    return json.loads(result.stdout)


def error_json(result):
    return json.loads(result.stderr.splitlines()[-1])["error"]


def added(call):
    return [r["id"] for r in document(call("domains", "routes", "--json"))["routes"] if not r["derived"]]


@pytest.fixture
def canary(call):
    """Add a route and remove it after the test."""
    created = document(
        call("domains", "routes", "create", "-a", "shop", "web", "--id", "canary", "--path", "/canary", "--json")
    )
    yield created
    call("domains", "routes", "rm", "canary", "--yes")


@pytest.mark.parametrize(
    ("args", "code", "exit_code"),
    [
        (["domains", "routes", "ls", "nothing"], "NotFound", 4),
        (["services", "endpoints", "nothing"], "NotFound", 4),
        (["domains", "routes", "rm", "nothing", "--yes"], "NotFound", 4),
        (["domains", "routes", "create", "-a", "nothing", "web"], "NotFound", 4),
        (["domains", "routes", "create", "-a", "shop", "web", "--id", "nothing", "--replace"], "NotFound", 4),
        (["domains", "routes", "rm", "shop/web/80/tcp", "--yes"], "Conflict", 5),
        (["domains", "routes", "create", "-a", "shop", "web", "--to", "web@9"], "Conflict", 5),
        (["domains", "routes", "rm", "nothing"], "InvalidInput", 3),
        (["domains", "routes", "ls", "Shop!"], "InvalidInput", 3),
        (["services", "endpoints", "Shop!"], "InvalidInput", 3),
        (["domains", "routes", "create", "-a", "Shop!", "web"], "InvalidInput", 3),
        (["domains", "routes", "create", "-a", "shop", "wed"], "InvalidComponent", 3),
        (["domains", "routes", "create", "-a", "shop", "web", "--to", "wed=10"], "InvalidComponent", 3),
        (["domains", "routes", "create", "-a", "shop", "web", "--to", "web=many"], "InvalidInput", 3),
        (["domains", "routes", "create", "-a", "shop", "web", "--to", "web=0"], "InvalidInput", 3),
        (["domains", "routes", "create", "-a", "shop", "web", "--mirror", "wed"], "InvalidComponent", 3),
        (["domains", "routes", "create", "-a", "shop", "web", "--port", "81"], "InvalidComponent", 3),
        (["domains", "routes", "create", "-a", "shop", "web", "--path", "orders"], "InvalidInput", 3),
        (["domains", "routes", "create", "-a", "shop", "web", "--header", "x-beta"], "InvalidInput", 3),
        (["domains", "routes", "create", "-a", "shop", "web", "--header", "x y=z"], "InvalidInput", 3),
        (
            ["domains", "routes", "create", "-a", "shop", "web", "--cookie", "a=b", "--cookie", "a=c"],
            "InvalidInput",
            3,
        ),
        (["domains", "routes", "create", "-a", "shop", "web", "--host", "no host"], "InvalidInput", 3),
        (["domains", "routes", "create", "-a", "shop", "web", "--timeout", "-1"], "InvalidInput", 3),
        (["domains", "routes", "create", "-a", "shop", "web", "--id", "No"], "InvalidInput", 3),
        (["domains", "routes", "create", "-a", "shop", "web", "--replace"], "InvalidInput", 3),
    ],
)
def test_errors_have_code_and_create_no_route(call, args, code, exit_code):
    result = call(*args, "--json")
    assert (error_json(result)["code"], result.exit_code) == (code, exit_code)
    as_text = call(*args)
    assert as_text.exit_code == exit_code
    assert f"[{code}]" in as_text.stderr
    assert "Traceback" not in as_text.output
    assert added(call) == []


def test_rejects_duplicate_id_and_match(call, canary):
    again = call("domains", "routes", "create", "-a", "shop", "web", "--id", "canary", "--path", "/other", "--json")
    assert (again.exit_code, error_json(again)["code"]) == (5, "AlreadyExists")
    duplicate = call("domains", "routes", "create", "-a", "shop", "web", "--path", "/canary", "--json")
    assert (duplicate.exit_code, error_json(duplicate)["code"], error_json(duplicate)["where"]) == (
        5,
        "Conflict",
        "canary",
    )


@pytest.mark.parametrize(
    "args",
    [
        ["domains", "routes", "--frob"],
        ["domains", "routes", "ls", "shop", "web"],
        ["domains", "routes", "create", "-a", "shop"],
        ["domains", "routes", "rm"],
        ["domains", "routes", "create", "-a", "shop", "web", "--retries", "11"],
        ["domains", "routes", "create", "-a", "shop", "web", "--timeout", "soon"],
        ["services", "endpoints", "shop", "web"],
    ],
)
def test_usage_error_exits_with_2(call, args):
    assert call(*args).exit_code == 2


def test_routes_are_listed_with_and_without_ls(call, canary):
    found = document(call("domains", "routes", "ls", "shop", "--json"))
    assert [(r["id"], r["derived"]) for r in found["routes"]] == [("shop/web/80/tcp", True), ("canary", False)]
    assert (
        document(call("domains", "routes", "ls", "shop", "--json"))
        == document(call("domains", "routes", "--json"))
        == found
    )
    assert document(call("domains", "routes", "ls", "idle", "--json")) == {"routes": []}
    assert "No routes" in call("domains", "routes", "ls", "idle").stdout


def test_route_row_shows_match_and_backends(call):
    options = ["--path", "/orders", "--host", "shop.example", "--header", "x-beta=yes", "--cookie", "group=b"]
    options += ["--to", "web:80=90", "--to", "web@r1=10", "--mirror", "web", "--timeout", "2.5", "--retries", "0"]
    created = document(call("domains", "routes", "create", "-a", "shop", "web", *options, "--json"))
    assert created | {"id": "shop-web-orders", "hosts": ["shop.example"], "timeout_s": 2.5, "retries": 0} == created
    assert [(b["port"], b["revision"], b["weight"]) for b in created["to"]] == [(80, None, 90), (80, 1, 10)]
    rows = {line.split()[0]: " ".join(line.split()) for line in call("domains", "routes").stdout.splitlines()}
    conditions = "http web:80/orders host=shop.example x-beta=yes cookie group=b"
    expected = f"shop-web-orders shop/web {conditions} web:80 90%, web:80@r1 10%, mirror web 2.5 s 0 localhost:20080"
    assert rows["shop-web-orders"] == expected
    assert rows["shop/web/80/tcp"] == "shop/web/80/tcp shop/web http web:80 web:80 localhost:20080"
    assert call("domains", "routes", "rm", "shop-web-orders", "--yes").stdout == "Removed route shop-web-orders.\n"
    assert added(call) == []


def test_prints_circuit_breaker_notes(call):
    assert call("domains", "routes").stderr.splitlines() == [
        "shop/web/80/tcp: circuit breaker open: limit of 2 concurrent requests reached",
        "shop/web/80/tcp: 3 rejected by circuit breakers",
    ]


def test_backend_defaults_to_component(canary):
    assert [(b["component"], b["revision"]) for b in canary["to"]] == [("web", None)]


def test_a_route_is_replaced_in_place(call, canary):
    result = call(
        "domains",
        "routes",
        "create",
        "-a",
        "shop",
        "web",
        "--id",
        "canary",
        "--path",
        "/v2",
        "--to",
        "web@1",
        "--replace",
    )
    assert result.stdout == "canary: http web:80/v2 -> web:80@r1\n"
    assert added(call) == ["canary"]


def test_endpoints_show_health_and_load(call):
    found = document(call("services", "endpoints", "shop", "--json"))["endpoints"]
    assert [(e["instance"], e["health"], e["load"]["requests_total"]) for e in found] == [
        ("iarnet-shop-web-r1-0", "healthy", 1234)
    ]
    row = " ".join(call("services", "endpoints").stdout.splitlines()[1].split())
    where = "iarnet-shop-web-r1-0 shop/web active healthy 10.210.8.3:80 100 r1"
    assert row == f"{where} 2 on 3 connections 1234 0"
    assert "No endpoints" in call("services", "endpoints", "idle").stdout


def test_parses_backends_strictly():
    assert _parse_backend("api") == {"component": "api"}
    assert _parse_backend("api:8080@r3=0") == {"component": "api", "port": 8080, "revision": 3, "weight": 0}
    for bad in ("", "=10", "api=", "api@", "api=-1", "api=1.5", "api@3@4", "api:x", "a pi", "api=10=20"):
        with pytest.raises(InvalidInput):
            _parse_backend(bad)
