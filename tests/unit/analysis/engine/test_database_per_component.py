"""Components that name different databases each get their own on a shared server."""

import re

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.models.component import Component

PACKAGE = '{{"name": "{name}", "main": "index.js", "dependencies": {{"express": "4", "{driver}": "1"}}}}'


def analyze_services(driver: str, **addresses: str) -> dict[str, Component]:
    """Analyze a repository of services, each with the given URL in its `.env.example`."""
    files = {}
    for name, address in addresses.items():
        files[f"{name}/package.json"] = PACKAGE.format(name=name, driver=driver)
        files[f"{name}/index.js"] = "require('express')().listen(3000); connect(process.env.DATABASE_URL)"
        files[f"{name}/.env.example"] = f"DATABASE_URL={address}\n"
    return {component.name: component for component in analyze(InMemorySourceTree(files)).components}


def url(component: Component) -> str:
    return next(v.value or "" for v in component.env if v.name == "DATABASE_URL")


@pytest.mark.parametrize(("driver", "server"), [("pg", "postgres"), ("mysql2", "mysql")])
def test_creates_one_database_per_component(driver: str, server: str) -> None:
    found = analyze_services(
        driver, orders=f"{server}://me:x@localhost/orders", users=f"{server}://localhost:1234/people"
    )
    assert url(found["orders"]).endswith(f"@{server}:{found[server].ports[0].port}/orders")
    assert url(found["users"]).endswith("/people")
    (script,) = found[server].files
    assert re.findall(r"CREATE DATABASE (?:IF NOT EXISTS )?\W(\w+)", script.value or "") == ["orders", "people"]


def test_same_name_shares_the_default_database() -> None:
    found = analyze_services("pg", api="postgres://localhost/shop", worker="postgres://db:5432/shop")
    assert {url(found[name]).rpartition("/")[2] for name in ("api", "worker")} == {"app"}
    assert found["postgres"].files == ()


def test_reads_name_from_placeholder_default() -> None:
    spring = {
        "orders": "jdbc:postgresql://${DB_HOST:localhost}:5432/${DB_NAME:orders}",
        "users": "postgres://x/users",
    }
    found = analyze_services("pg", **spring)
    assert url(found["orders"]).endswith("/orders")


def test_prefers_name_in_localhost_url() -> None:
    others = "#a=postgres://elsewhere/old\nB=postgres://staging.example.org/orders_test\n"
    spring = {"orders": f"postgres://localhost/orders\n{others}", "users": "postgres://localhost/users"}
    assert url(analyze_services("pg", **spring)["orders"]).endswith("/orders")


@pytest.mark.parametrize(("login", "shared"), [("root:x", False), ("ann:x", True)])
def test_root_user_gets_no_grant(login: str, shared: bool) -> None:
    """A `GRANT` to an unknown user would abort the server's initialization."""
    files = {}
    for name in ("orders", "people"):
        files[f"{name}/package.json"] = PACKAGE.format(name=name, driver="mysql2")
        files[f"{name}/index.js"] = f"connect('mysql://{login}@localhost/{name}'); require('express')().listen(3000)"
    server = next(c for c in analyze(InMemorySourceTree(files)).components if c.name == "mysql")
    script = server.files[0].value or ""
    assert "CREATE DATABASE" in script
    assert ("GRANT ALL" in script) == shared
    assert "None" not in script
