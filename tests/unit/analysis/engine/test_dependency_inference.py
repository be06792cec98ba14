"""Inference of undeclared backing services and edges."""

import json

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree

MAIN = "class App { public static void main(String[] a) {} }"
WEB = ("org.springframework.boot", "spring-boot-starter-web")
CLOUD = "org.springframework.cloud"


def pom(*dependencies: tuple[str, str], modules: str = "") -> str:
    listed = "".join(
        f"<dependency><groupId>{g}</groupId><artifactId>{a}</artifactId></dependency>" for g, a in dependencies
    )
    return f"<project>{modules}<dependencies>{listed}</dependencies></project>"


def java_project(directory: str, manifest: str, **more: str) -> dict[str, str]:
    return {f"{directory}/pom.xml": manifest, f"{directory}/src/main/java/App.java": MAIN, **more}


def edges(files: dict[str, str]) -> set[tuple[str, str]]:
    return {(edge.from_, edge.to) for edge in analyze(InMemorySourceTree(files)).edges}


def test_configures_spring_cloud_clients() -> None:
    files = java_project("registry", pom(WEB, (CLOUD, "spring-cloud-starter-netflix-eureka-server")))
    files |= java_project("central", pom(WEB, (CLOUD, "spring-cloud-config-server")))
    clients = ((CLOUD, "spring-cloud-starter-netflix-eureka-client"), (CLOUD, "spring-cloud-starter-config"))
    files |= java_project("stock", pom(WEB, *clients))
    stock = next(
        component for component in analyze(InMemorySourceTree(files)).components if component.name == "stock"
    )
    env = {one.name: one.value or "" for one in stock.env}
    registry = next(
        c.port.port for c in analyze(InMemorySourceTree(files)).components if c.name == "registry" and c.port
    )
    assert json.loads(env["SPRING_APPLICATION_JSON"])["eureka"] == {
        "client": {"serviceUrl": {"defaultZone": f"http://registry:{registry}/eureka/"}},
        "instance": {"hostname": "stock"},
    }
    assert env["SPRING_CONFIG_IMPORT"].startswith("optional:configserver:http://central:")


def test_uses_nearest_of_two_databases() -> None:
    database = "FROM postgres:15\nCOPY init.sql /docker-entrypoint-initdb.d/\n"
    files = {
        "src/accounts/accounts-db/Dockerfile": database,
        "src/ledger/ledger-db/Dockerfile": database,
        "src/accounts/users/requirements.txt": "flask\npsycopg2\n",
        "src/accounts/users/app.py": "from flask import Flask\napp = Flask(__name__)\n",
        "src/ledger/reader/requirements.txt": "flask\npsycopg2\n",
        "src/ledger/reader/app.py": "from flask import Flask\napp = Flask(__name__)\n",
    }
    assert edges(files) == {("users", "accounts-db"), ("reader", "ledger-db")}


def test_variable_or_declaration_selects_database() -> None:
    files = {
        "compose.yaml": "services:\n  stock:\n    image: postgres:15\n  money:\n    image: postgres:15\n"
        "  reader:\n    build: reader\n    depends_on: [money]\n"
        "  writer:\n    build: reader\n    environment: {ConnectionStrings__Db: 'Server=money;Port=5432'}\n",
        "reader/requirements.txt": "flask\npsycopg2\n",
        "reader/app.py": "from flask import Flask\napp = Flask(__name__)\n",
    }
    assert edges(files) == {("reader", "money"), ("writer", "money")}


def test_edges_from_client_libraries_and_gateway_routes() -> None:
    registry = pom((CLOUD, "spring-cloud-starter-netflix-eureka-server"))
    client = pom(WEB, (CLOUD, "spring-cloud-starter-netflix-eureka-client"))
    routes = {"gateway/src/main/resources/application.yml": "routes:\n  - uri: lb://orders\n"}
    files = {
        **java_project("registry", registry),
        **java_project("gateway", client, **routes),
        **java_project("acme-orders", client),
    }
    assert edges(files) == {("gateway", "registry"), ("acme-orders", "registry"), ("gateway", "acme-orders")}


def test_uses_embedded_database_unless_a_server_is_configured() -> None:
    both = pom(WEB, ("com.h2database", "h2"), ("org.postgresql", "postgresql"))
    settings = "src/main/resources/application"
    other_profile = {f"shop/{settings}-prod.properties": "spring.datasource.url=jdbc:postgresql://db/shop\n"}
    every_profile = {f"shop/{settings}.properties": "spring.datasource.url=jdbc:postgresql://db/shop\n"}
    assert edges(java_project("shop", both, **other_profile)) == set()
    assert edges(java_project("shop", both, **every_profile)) == {("shop", "postgres")}


def test_sqlite_with_several_server_drivers_needs_no_server() -> None:
    drivers = ["github.com/lib/pq", "github.com/go-sql-driver/mysql", "modernc.org/sqlite"]
    files = {"main.go": 'package main\nimport "net/http"\nfunc main() { http.ListenAndServe(":80", nil) }\n'}

    def module(names: list[str]) -> str:
        return "module example.org/memo\nrequire (\n" + "".join(f"\t{name} v1.0.0\n" for name in names) + ")\n"

    assert edges({**files, "go.mod": module(drivers)}) == set()
    assert edges({**files, "go.mod": module([drivers[0], drivers[2]])}) == {("api", "postgres")}


def test_database_client_tool_needs_no_servers() -> None:
    drivers = ["pg", "mysql2", "mongodb", "redis", "kafkajs"]
    listed = ", ".join(f'"{name}": "1"' for name in ["express", *drivers])
    files = {"package.json": f'{{"dependencies": {{{listed}}}}}', "index.js": "require('express')().listen(3001)\n"}
    assert edges(files) == set()


def test_skips_services_that_framework_only_supports() -> None:
    settings = "<?php return ['host' => env('REDIS_HOST', '127.0.0.1'), 'servers' => env('MEMCACHED_HOST')];"
    files = {
        "composer.json": '{"require": {"laravel/framework": "^12", "predis/predis": "^2"}}',
        "artisan": "",
        "public/index.php": "<?php",
        "config/database.php": settings,
    }
    assert edges({**files, ".env.example": "DB_CONNECTION=sqlite\nCACHE_STORE=database\n"}) == set()
    assert edges({**files, ".env.example": "DB_CONNECTION=sqlite\nCACHE_STORE=redis\n"}) == {("web", "redis")}
    assert edges({**files, ".env.example": "DB_HOST=localhost\n"}) == {("web", "mysql")}


def test_includes_dependencies_of_local_modules() -> None:
    driver = '<PackageReference Include="Aspire.Npgsql" Version="9" />'
    dotnet = {
        "src/Api/Api.csproj": '<Project Sdk="Microsoft.NET.Sdk.Web"><ItemGroup>'
        '<ProjectReference Include="..\\Data\\Data.csproj" /></ItemGroup></Project>',
        "src/Data/Data.csproj": f'<Project Sdk="Microsoft.NET.Sdk"><ItemGroup>{driver}</ItemGroup></Project>',
        "src/AppHost/AppHost.csproj": '<Project Sdk="Aspire.AppHost.Sdk/9.0.0"><PropertyGroup>'
        "<OutputType>Exe</OutputType></PropertyGroup></Project>",
    }
    assert edges(dotnet) == {("api", "postgres")}
    gradle = {
        "settings.gradle": "include 'web', 'store:jdbc'\n",
        "web/build.gradle": "dependencies {\n  implementation project(':store:jdbc')\n"
        "  implementation 'org.springframework.boot:spring-boot-starter-web:3.0.0'\n}\n",
        "web/src/main/java/org/acme/examples/App.java": MAIN,
        "store/jdbc/build.gradle": "dependencies {\n  runtimeOnly 'org.postgresql:postgresql:42'\n}\n",
    }
    assert edges(gradle) == {("web", "postgres")}
    node = {
        "package.json": '{"workspaces": ["apps/*", "packages/*"]}',
        "apps/web/package.json": '{"scripts": {"start": "node a"}, "dependencies": {"express": "4", "@a/db": "*"}}',
        "apps/web/a.js": "require('express')().listen(3000)\n",
        "packages/db/package.json": '{"name": "@a/db", "dependencies": {"pg": "8"}}',
    }
    assert edges(node) == {("web", "postgres")}


def test_uses_last_of_numbered_tutorial_parts() -> None:
    app = "from flask import Flask\napp = Flask(__name__)\n"
    parts = {f"part{number}/shop/__init__.py": app for number in (1, 2, 10)}
    [api] = analyze(InMemorySourceTree({"requirements.txt": "flask\n", **parts})).components
    assert "part10.shop:app" in ((api.build and api.build.dockerfile_inline) or "")


def test_caps_versions_by_api_usage() -> None:
    code = "from flask import Flask\napp = Flask(__name__)\ndb.create_all(app=app)\n"
    [api] = analyze(InMemorySourceTree({"requirements.txt": "flask\nFlask-SQLAlchemy\n", "app.py": code})).components
    dockerfile = (api.build and api.build.dockerfile_inline) or ""
    assert '"flask-sqlalchemy<=2.99", "flask<2.3", "sqlalchemy<2", "werkzeug<3"' in dockerfile
    [api] = analyze(
        InMemorySourceTree({"requirements.txt": "flask\nFlask-SQLAlchemy==3.1.1\n", "app.py": code})
    ).components
    assert "flask-sqlalchemy<" not in ((api.build and api.build.dockerfile_inline) or "")


@pytest.mark.parametrize(("arguments", "is_capped"), [("'a.html', {'request': r}", True), ("r, 'a.html'", False)])
def test_caps_fastapi_for_the_removed_template_signature(arguments: str, is_capped: bool) -> None:
    code = f"from fastapi import FastAPI\napp = FastAPI()\npage = pages.TemplateResponse({arguments})\n"
    [api] = analyze(InMemorySourceTree({"requirements.txt": "fastapi\n", "main.py": code})).components
    assert ("fastapi<=0.115.99" in ((api.build and api.build.dockerfile_inline) or "")) is is_capped


def test_old_gunicorn_selects_a_python_that_can_import_it() -> None:
    code = "from flask import Flask\napp = Flask(__name__)\n"
    [api] = analyze(InMemorySourceTree({"requirements.txt": "flask\ngunicorn==19.9.0\n", "app.py": code})).components
    assert "FROM python:3.11" in ((api.build and api.build.dockerfile_inline) or "")


def test_gunicorn_gets_http_health_check() -> None:
    code = "from flask import Flask\napp = Flask(__name__)\n"
    [api] = analyze(InMemorySourceTree({"requirements.txt": "flask\n", "app.py": code})).components
    assert api.health
    assert (api.kind, api.health.type) == ("api", "http")


def test_installs_packages_declared_in_parent_directory() -> None:
    top = {"package.json": json.dumps({"dependencies": {"express": "4", "is-empty": "^1.2", "pg": "8"}})}
    code = {"server.js": "require('express')().listen(5000)", "client/src/a.js": "import empty from 'is-empty'\n"}
    manifest = {"scripts": {"build": "react-scripts build"}, "dependencies": {"react-scripts": "5"}}
    components = analyze(InMemorySourceTree({**top, **code, "client/package.json": json.dumps(manifest)})).components
    dockerfiles = {
        component.name: (component.build and component.build.dockerfile_inline) or "" for component in components
    }
    assert '"--no-fund", "is-empty@^1.2"]' in dockerfiles["client"]


def test_installs_undeclared_imports() -> None:
    code = "from flask import Flask\nfrom flask_migrate import Migrate\nimport dotenv, shop\napp = Flask(__name__)\n"
    files = {"requirements.txt": "flask==3.0.3\n", "app.py": code, "shop.py": "import requests\nimport unheard_of\n"}
    [api] = analyze(InMemorySourceTree({**files, "dotenv/__init__.py": ""})).components
    dockerfile = (api.build and api.build.dockerfile_inline) or ""
    assert "--constraint /tmp/locked.txt gunicorn flask-migrate requests\n" in dockerfile
