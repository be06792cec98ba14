"""End-to-end tests of `analyze` on small in-memory repositories."""

import json

import pytest

from iarnet.analysis.dependency_edges import env_points_to_host
from iarnet.analysis.ecosystems.python.detector import PythonDetector
from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.json_output import analysis_to_json
from iarnet.errors import InvalidComponent, NothingToRun
from iarnet.models.analysis import Analysis
from iarnet.models.component import UNPRIVILEGED_CAPABILITIES, BuildSpec, Component, EnvVar, HealthCheck, Port
from iarnet.models.resources import MIB

PYTHON = (PythonDetector(),)
FLASK = "import os\nfrom flask import Flask\napp = Flask(__name__)\n"


def flask(*reads: str, requirements: str = "", root: str = "") -> dict[str, str]:
    """Return the files of a Flask project that reads these environment variables."""
    lines = "".join(f"V{number} = os.environ[{name!r}]\n" for number, name in enumerate(reads))
    prefix = f"{root}/" if root else ""
    packages = "\n".join(["flask", "gunicorn", *requirements.split()])
    return {f"{prefix}app.py": FLASK + lines, f"{prefix}requirements.txt": packages}


def analyze_files(files: dict[str, str]) -> Analysis:
    return analyze(InMemorySourceTree(files), PYTHON)


def get_component(analysis: Analysis, name: str) -> Component:
    return next(component for component in analysis.components if component.name == name)


def names(analysis: Analysis) -> list[str]:
    return [component.name for component in analysis.components]


def edges(analysis: Analysis) -> list[tuple[str, str, str, str]]:
    return [(edge.from_, edge.to, edge.type, edge.condition) for edge in analysis.edges]


def env(component: Component) -> dict[str, tuple[str | None, str | None]]:
    return {variable.name: (variable.value, variable.secret) for variable in component.env}


def codes(analysis: Analysis) -> list[str]:
    return [warning.code for warning in analysis.warnings]


# ── empty and invalid repositories


@pytest.mark.parametrize("files", [{}, {"README.md": "# hi"}, {"lib/x.txt": "x"}])
def test_nothing_to_run_lists_the_detectors(files: dict[str, str]) -> None:
    with pytest.raises(NothingToRun) as raised:
        analyze_files(files)
    for looked_for in ("iarnet.yaml", "compose", "dockerfile", "procfile", "python"):
        assert looked_for in raised.value.hint


def test_rejects_missing_declared_directory() -> None:
    with pytest.raises(InvalidComponent, match="directory 'wbe' does not exist") as raised:
        analyze_files({"iarnet.yaml": "components:\n  web: {root: wbe}\n", "web/Dockerfile": "FROM x"})
    assert raised.value.where == "iarnet.yaml:2"
    assert "'web'" in raised.value.hint


def test_rejects_declared_directory_without_a_project() -> None:
    with pytest.raises(InvalidComponent, match="no way to build it"):
        analyze_files({"iarnet.yaml": "components:\n  web: {root: web}\n", "web/readme.txt": "x"})


def test_rejects_too_many_components() -> None:
    with pytest.raises(InvalidComponent, match="limit per application is 200"):
        analyze_files({f"s{number}/Dockerfile": "FROM x" for number in range(250)})


# ── declared


SHOP = """services:
  web:
    build: web
    ports: ["8080:3000"]
    environment: {API_URL: "http://api:8000"}
    depends_on: [api]
  api:
    build: {context: ., dockerfile: api/Dockerfile}
    depends_on: {db: {condition: service_started}}
  db:
    image: postgres:16
    environment: {POSTGRES_USER: u, POSTGRES_DB: d}
    volumes: ["pg:/var/lib/postgresql/data"]
volumes: {pg: {}}
"""
SHOP_FILES = {
    "compose.yaml": SHOP,
    "web/Dockerfile": "FROM node\nEXPOSE 3000\nCMD node x.js\n",
    "api/Dockerfile": "FROM python\nCOPY api/app.py /\nEXPOSE 8000\nCMD python app.py\n",
    **flask("PGHOST", "PGPASSWORD", root="api"),
}


def test_a_compose_application() -> None:
    analysis = analyze_files(SHOP_FILES)
    assert names(analysis) == ["web", "api", "db"]
    web, api, db = analysis.components
    assert web.ports == (Port(port=3000, publish="prefer", host_port=8080),)
    assert web.build == BuildSpec(context="web", dockerfile="web/Dockerfile")
    assert (web.kind, web.health) == ("web", HealthCheck(type="http", path="/", port=3000, startup_only=True))
    assert (api.kind, api.root, api.language, api.port and api.port.publish) == ("api", "api", "python", "no")
    assert env(api) == {"PGHOST": ("db", None), "PGPASSWORD": ("{secret}", "db/password")}
    assert env(db)["POSTGRES_PASSWORD"] == ("{secret}", "db/password")
    assert db.health is not None
    assert db.health.command == ("pg_isready", "-h", "127.0.0.1", "-U", "u", "-d", "d")
    assert [volume.name for volume in db.volumes] == ["pg"]
    assert edges(analysis) == [("api", "db", "database", "started"), ("web", "api", "http", "started")]
    assert [edge.env for edge in analysis.edges] == ["PGHOST", "API_URL"]


def test_the_short_form_of_depends_on_means_a_healthy_database() -> None:
    text = "services:\n  web: {build: ., depends_on: [db]}\n  db: {image: 'postgres:15'}\n"
    analysis = analyze_files({"compose.yaml": text, "Dockerfile": "FROM x\nEXPOSE 80"})
    assert edges(analysis) == [("web", "db", "database", "healthy")]


def test_literal_passwords_stay_values_and_reach_the_client() -> None:
    text = "services:\n  db: {image: mysql:8, environment: {MYSQL_ROOT_PASSWORD: p@ss, MYSQL_DATABASE: shop}}\n"
    analysis = analyze_files(
        {"compose.yaml": text, **flask("DATABASE_URL", "MYSQL_PASSWORD", requirements="pymysql")}
    )
    assert env(get_component(analysis, "api"))["DATABASE_URL"] == ("mysql://root:p%40ss@db:3306/shop", None)
    assert env(get_component(analysis, "api"))["MYSQL_PASSWORD"] == ("p@ss", None)
    assert "MYSQL_PASSWORD" not in env(get_component(analysis, "db"))


def test_compose_with_only_services_still_discovers_the_project() -> None:
    analysis = analyze_files({"compose.yaml": "services:\n  cache: {image: 'redis:6'}\n", **flask("REDIS_URL")})
    assert names(analysis) == ["cache", "api"]
    assert env(get_component(analysis, "api"))["REDIS_URL"] == ("redis://cache:6379/0", None)


def test_uses_the_compose_database() -> None:
    """The project also has a driver for another database."""
    text = "services:\n  web: {build: .}\n  db: {image: 'postgres:15'}\n"
    both = flask("DATABASE_URL", requirements="psycopg2\npymongo")
    analysis = analyze_files({"compose.yaml": text, "Dockerfile": "FROM x\nCOPY . .", **both})
    assert names(analysis) == ["web", "db"]


def test_compose_with_the_application_gets_no_extra_services() -> None:
    text = "services:\n  web: {build: .}\n"
    analysis = analyze_files(
        {"compose.yaml": text, "Dockerfile": "FROM x", **flask("REDIS_URL", requirements="redis")}
    )
    assert names(analysis) == ["web"]
    assert "service-not-declared" in codes(analysis)


def test_values_that_are_declared_win() -> None:
    text = "components:\n  web: {root: ., env: {DATABASE_URL: 'sqlite:///x.db'}}\n"
    analysis = analyze_files({"iarnet.yaml": text, **flask("DATABASE_URL", requirements="psycopg2")})
    assert names(analysis) == ["web"]
    assert env(get_component(analysis, "web"))["DATABASE_URL"] == ("sqlite:///x.db", None)


def test_iarnet_yaml_takes_precedence_over_compose() -> None:
    text = "components:\n  web: {root: ., ports: [9000], publish: 8088}\n  db: {image: 'postgres:15'}\n"
    compose = "services:\n  web: {build: ., ports: ['80:80'], working_dir: /srv}\n  extra: {image: x}\n"
    analysis = analyze_files({"iarnet.yaml": text, "compose.yaml": compose, "Dockerfile": "FROM x\nUSER app"})
    web = get_component(analysis, "web")
    assert names(analysis) == ["web", "db"]
    assert web.ports == (Port(port=9000, publish="exact", host_port=8088),)
    assert (web.working_dir, web.user) == ("/srv", "app")
    assert set(codes(analysis)) == {"contradiction", "not-used"}


def test_a_compose_build_without_its_dockerfile_is_generated() -> None:
    analysis = analyze_files({"compose.yaml": "services:\n  web: {build: app}\n", **flask(root="app")})
    build = get_component(analysis, "web").build
    assert build is not None
    assert build.dockerfile_inline is not None
    assert build.context == "app"
    assert "no-dockerfile" in codes(analysis)


def test_files_that_compose_mounts_are_baked_into_the_image() -> None:
    text = (
        "services:\n  db:\n    image: postgres:15\n    volumes: ['./init.sql:/docker-entrypoint-initdb.d/init.sql']\n"
    )
    analysis = analyze_files({"compose.yaml": text, "init.sql": "select 1", **flask("DATABASE_URL")})
    db = get_component(analysis, "db")
    assert db.image is None
    assert db.build == BuildSpec(
        dockerfile_inline='FROM postgres:15\nCOPY ["init.sql", "/docker-entrypoint-initdb.d/init.sql"]\n'
    )
    assert (db.kind, db.port and db.port.port) == ("database", 5432)


def test_a_procfile_application() -> None:
    files = flask("CELERY_BROKER_URL", requirements="celery redis")
    files["Procfile"] = (
        "web: gunicorn app:app --bind 0.0.0.0:$PORT\nworker: celery -A app worker\nrelease: ./migrate\n"
    )
    analysis = analyze_files(files)
    assert [(c.name, c.kind) for c in analysis.components] == [
        ("web", "web"),
        ("worker", "worker"),
        ("redis", "cache"),
    ]
    web = get_component(analysis, "web")
    assert web.port is not None
    assert env(web)["PORT"] == (str(web.port.port), None)
    assert {c.name: c.release.command for c in analysis.components if c.release.command} == {"web": ("./migrate",)}
    assert ("worker", "redis", "cache", "healthy") in edges(analysis)
    worker = get_component(analysis, "worker")
    assert (worker.ports, worker.health) == ((), HealthCheck(type="none"))


def test_procfile_server_gets_port_variable() -> None:
    files = {**flask(), "Procfile": "web: gunicorn web\nmail: python mail.py\n", "mail.py": "while True: pass"}
    analysis = analyze_files(files)
    assert env(get_component(analysis, "web"))["PORT"] == ("8000", None)
    assert "PORT" not in env(get_component(analysis, "mail"))


def test_a_procfile_beside_a_dockerfile_starts_its_image() -> None:
    analysis = analyze_files(
        {"Procfile": "web: run --now\nclock: tick | tee x\n", "Dockerfile": "FROM x\nEXPOSE 80\n"}
    )
    web, clock = analysis.components
    assert web.build == clock.build == BuildSpec(dockerfile="Dockerfile")
    assert (web.command, clock.command) == (("run", "--now"), ("/bin/sh", "-c", "tick | tee x"))


# ── discovered


def test_combines_dockerfile_and_source_facts() -> None:
    files = flask("PORT", root="shop") | {"shop/Dockerfile": "FROM x\nEXPOSE 9000\nCMD flask run"}
    shop = analyze_files(files).components[0]
    assert (shop.name, shop.language, shop.framework) == ("shop", "python", "flask")
    assert shop.build == BuildSpec(context="shop", dockerfile="shop/Dockerfile")
    assert env(shop)["PORT"] == ("9000", None)


def test_custom_port_variable_follows_declared_port() -> None:
    compose = "services: {web: {build: ., ports: ['80:8080']}}"
    code = "require('express')().listen(process.env.NOTES_PORT || 3000)"
    files = {"package.json": '{"dependencies": {"express": "4"}}', "server.js": code, "compose.yaml": compose}
    [web] = analyze(InMemorySourceTree(files)).components
    assert {v.name: v.value for v in web.env}["NOTES_PORT"] == "8080"


def test_warns_about_port_conflict() -> None:
    files = {
        "Dockerfile": "FROM x\nEXPOSE 9000\nCMD python app.py\n",
        "requirements.txt": "flask",
        "app.py": FLASK + "app.run(port=5000)\n",
    }
    analysis = analyze_files(files)
    assert [port.port for port in analysis.components[0].ports] == [9000]
    assert "contradiction" in codes(analysis)


def test_examples_and_tests_are_not_components() -> None:
    files = flask(root="api") | flask(root="examples/one") | flask(root="tests/app") | flask(root="services/cart")
    assert names(analyze_files(files)) == ["api", "cart"]
    assert names(analyze_files(flask(root="examples/one"))) == ["one"]


def test_colliding_names_get_parent_prefix() -> None:
    assert names(analyze_files(flask(root="a/app") | flask(root="b/app"))) == ["app", "b-app"]


def test_below_a_dockerfile_only_another_dockerfile_counts() -> None:
    files = {"Dockerfile": "FROM x\nEXPOSE 80\n", **flask(root="server"), "admin/Dockerfile": "FROM x\n"}
    assert names(analyze_files(files)) == ["web", "admin"]


# ── backing services and environment variables


def test_driver_adds_service_with_password_volume_and_health_check() -> None:
    analysis = analyze_files(flask("DATABASE_URL", requirements="psycopg2-binary"))
    postgres = get_component(analysis, "postgres")
    assert postgres.image == "postgres:15"
    assert env(postgres) == {
        "POSTGRES_DB": ("app", None),
        "POSTGRES_PASSWORD": ("{secret}", "postgres/password"),
        "POSTGRES_USER": ("app", None),
    }
    assert [(volume.name, volume.path) for volume in postgres.volumes] == [("data", "/var/lib/postgresql/data")]
    assert "SETUID" in postgres.capabilities
    assert env(get_component(analysis, "api"))["DATABASE_URL"] == (
        "postgresql://app:{secret}@postgres:5432/app",
        "postgres/password",
    )
    assert any(e.fact == "postgres" and e.detector == "services" for e in analysis.evidence)


def test_sqlite_needs_no_service() -> None:
    files = flask("DATABASE_URL", requirements="sqlalchemy")
    assert names(analyze_files(files)) == ["api"]


@pytest.mark.parametrize(
    ("package", "variable", "service", "value"),
    [
        ("redis", "REDIS_URL", "redis", "redis://redis:6379/0"),
        ("redis", "REDIS_HOST", "redis", "redis"),
        ("redis", "CACHE_REDIS_PORT", "redis", "6379"),
        ("pika", "AMQP_URL", "rabbitmq", "amqp://app:{secret}@rabbitmq:5672"),
        ("pika", "RABBITMQ_PASSWORD", "rabbitmq", "{secret}"),
        ("pymongo", "MONGODB_URI", "mongo", "mongodb://app:{secret}@mongo:27017/app?authSource=admin"),
        ("pymysql", "DB_HOST", "mysql", "mysql"),
        ("pymysql", "DB_NAME", "mysql", "app"),
        ("pymysql", "DATABASE_URL", "mysql", "mysql://app:{secret}@mysql:3306/app"),
        ("asyncpg", "POSTGRES_DSN", "postgres", "postgresql://app:{secret}@postgres:5432/app"),
        ("psycopg2", "ORDERS_DATABASE_URL", "postgres", "postgresql://app:{secret}@postgres:5432/app"),
        ("nats-py", "NATS_URL", "nats", "nats://nats:4222"),
        ("pymemcache", "MEMCACHE_SERVERS", "memcached", "memcached:11211"),
        ("celery", "CELERY_BROKER_URL", "rabbitmq", "amqp://app:{secret}@rabbitmq:5672"),
    ],
)
def test_sets_the_variables_that_the_code_reads(package: str, variable: str, service: str, value: str) -> None:
    analysis = analyze_files(flask(variable, requirements=package))
    api = get_component(analysis, "api")
    assert service in names(analysis)
    secret = f"{service}/password" if "{secret}" in value else None
    assert env(api)[variable] == (value, secret)
    assert [edge.env for edge in analysis.edges] == [
        variable if not variable.endswith(("PORT", "PASSWORD", "NAME")) else None
    ]


@pytest.mark.parametrize(
    ("package", "expected"),
    [("psycopg2", ["DATABASE_URL"]), ("redis", ["REDIS_URL"]), ("pika", ["AMQP_URL", "RABBITMQ_URL"])],
)
def test_falls_back_to_conventional_variables(package: str, expected: list[str]) -> None:
    api = get_component(analyze_files(flask(requirements=package)), "api")
    assert [name for name in env(api) if name != "PORT"] == expected


def test_the_code_decides_the_scheme() -> None:
    files = flask("DATABASE_URL", requirements="psycopg2 asyncpg")
    files["db.py"] = "DEFAULT = 'postgresql+asyncpg://localhost/x'\n"
    assert (env(get_component(analyze_files(files), "api"))["DATABASE_URL"][0] or "").startswith(
        "postgresql+asyncpg://"
    )
    files["db.py"] = "url = url.replace('postgres://', 'postgresql://')\n"
    assert (env(get_component(analyze_files(files), "api"))["DATABASE_URL"][0] or "").startswith("postgresql://")
    files["db.py"] = "DEFAULT = 'postgres://localhost/x'\n"
    assert (env(get_component(analyze_files(files), "api"))["DATABASE_URL"][0] or "").startswith("postgres://")


def test_projects_share_one_service() -> None:
    files = flask("DATABASE_URL", requirements="psycopg2", root="a") | flask("PGHOST", root="b")
    analysis = analyze_files(files)
    assert names(analysis) == ["a", "b", "postgres"]
    assert edges(analysis) == [("a", "postgres", "database", "healthy"), ("b", "postgres", "database", "healthy")]


# ── edges among components


def test_variable_names_create_edges() -> None:
    files = (
        flask("API_URL", "CATALOG_SERVICE_HOST", root="web") | flask("WEB_URL", root="api") | flask(root="catalog")
    )
    analysis = analyze_files(files | {"web/templates/x.html": "<html>"})
    found = {(e.from_, e.to, e.env) for e in analysis.edges}
    assert found == {("web", "api", "API_URL"), ("web", "catalog", "CATALOG_SERVICE_HOST")}
    port = get_component(analysis, "api").port
    assert port is not None
    assert env(get_component(analysis, "web"))["API_URL"] == (f"http://api:{port.port}", None)
    assert env(get_component(analysis, "web"))["CATALOG_SERVICE_HOST"] == ("catalog", None)


def test_mutual_references_do_not_form_a_cycle() -> None:
    analysis = analyze_files(flask("B_URL", root="a") | flask("A_URL", root="b"))
    assert [(e.from_, e.to) for e in analysis.edges] == [("a", "b")]
    assert env(get_component(analysis, "b"))["A_URL"][0] is not None
    assert "cycle-avoided" in codes(analysis)


def test_declared_dependency_gets_conventional_variable() -> None:
    text = "components:\n  web: {root: web, needs: [order-api]}\n  order-api: {root: api, ports: [8001]}\n"
    analysis = analyze_files({"iarnet.yaml": text, **flask(root="web"), **flask(root="api")})
    assert env(get_component(analysis, "web"))["ORDER_API_URL"] == ("http://order-api:8001", None)


@pytest.mark.parametrize(
    ("name", "value", "host"),
    [
        ("DATABASE_URL", "postgresql://app:1a@db:5432/web", "db"),
        ("DB", "jdbc:postgresql://db/web?x=web", "db"),
        ("SEEDS", "one:27017,db:27017", "db"),
        ("DSN", "web:web@tcp(db:3306)/web", "db"),
        ("DSN", "host=db user=web dbname=app", "db"),
        ("DB_HOST", "db", "db"),
        ("MODE", "web", None),
        ("PATH_TO", "/app/web", None),
        ("IMAGE", "web/app", None),
        ("TIME", "app 12:30", None),
    ],
)
def test_the_host_in_a_value(name: str, value: str, host: str | None) -> None:
    assert [candidate for candidate in ("db", "web", "app") if env_points_to_host(name, value, candidate)] == (
        [host] if host else []
    )


def test_a_proxy_configuration_makes_an_edge() -> None:
    files = {
        "web/Dockerfile": "FROM nginx\nEXPOSE 80\nCOPY nginx.conf /etc/nginx/nginx.conf\n",
        "web/nginx.conf": "location /api/ {\n  proxy_pass http://api:5000;\n}\n",
        **flask(root="api"),
    }
    analysis = analyze_files(files)
    assert ("web", "api") in [(e.from_, e.to) for e in analysis.edges]
    assert any(e.detector == "proxy" and (e.file, e.line) == ("web/nginx.conf", 2) for e in analysis.evidence)


# ── publishing and JSON output


def test_publishes_component_without_dependents() -> None:
    files = flask("API_URL", root="web") | flask(root="api") | {"web/templates/x.html": "<html>"}
    analysis = analyze_files(files)
    published = {c.name: c.port.publish for c in analysis.components if c.port}
    assert published == {"web": "auto", "api": "no"}


def test_publish_false_is_respected() -> None:
    text = "components:\n  web: {root: ., publish: false}\n"
    web = analyze_files({"iarnet.yaml": text, **flask()}).components[0]
    assert web.port is not None
    assert web.port.publish == "no"


def test_publishes_api_called_from_browser() -> None:
    """A server-rendered front end and its API keep their development ports."""
    next_js = '{"scripts": {"build": "next build", "start": "next start"}, "dependencies": {"next": "15"}}'
    files = {"web/package.json": next_js, "web/app/page.js": "fetch(process.env.NEXT_PUBLIC_API_URL)"}
    analysis = analyze(InMemorySourceTree(files | flask(root="api")))
    ports = {c.name: (c.port.publish, c.port.host_port) for c in analysis.components if c.port}
    assert ports == {"web": ("prefer", 3000), "api": ("prefer", 8000)}
    assert env(get_component(analysis, "web"))["NEXT_PUBLIC_API_URL"] == ("http://localhost:8000", None)
    assert "browser-env" in codes(analysis)


@pytest.mark.parametrize("start", ["go run main.go", "air", "./mvnw spring-boot:run", 'sh -c "cargo run"'])
def test_compiling_start_command_gets_more_time_and_resources(start: str) -> None:
    files = {"Dockerfile": f"FROM a\nEXPOSE 80\nCMD {start}\n"}
    [web] = analyze(InMemorySourceTree(files)).components
    assert web.health
    assert (web.resources.cpu_millis, web.resources.memory_bytes) == (1000, 1024 * MIB)
    assert web.health.start_period_s == 600


@pytest.mark.parametrize(
    ("start", "mib"),
    [
        ("fastapi run", 256),
        ("fastapi dev --host 0.0.0.0", 384),
        ("fastapi run --reload app.py", 384),
        ("uvicorn app:app --port 80 --reload", 384),
        ("uvicorn app:app --reload-dir app", 256),
        ("gunicorn app:app -w 4 -b :80", 640),
        ("uvicorn app:app --workers=2", 384),
        ("python app.py --workers 4", 256),
    ],
)
def test_memory_scales_with_worker_processes(start: str, mib: int) -> None:
    files = {"Dockerfile": f"FROM a\nCOPY . .\nEXPOSE 80\nCMD {start}\n", "requirements.txt": "fastapi", "app.py": ""}
    [web] = analyze(InMemorySourceTree(files)).components
    assert web.resources.memory_bytes == mib * MIB
    files["compose.yaml"] = "services: {web: {build: ., ports: ['80:80'], mem_limit: 300m}}"
    [web] = analyze(InMemorySourceTree(files)).components
    assert web.resources.memory_bytes == 300 * MIB


def test_public_tool_does_not_replace_localhost_entry_point() -> None:
    compose = (
        "services:\n  web:\n    build: .\n    ports: ['127.0.0.1:8080:80']\n"
        "  mail:\n    image: axllent/mailpit\n    ports: ['8025:8025']\n"
    )
    analysis = analyze(InMemorySourceTree({"compose.yaml": compose, "Dockerfile": "FROM a\n"}))
    assert {c.name: c.port.publish for c in analysis.components if c.port} == {"web": "prefer", "mail": "prefer"}


def test_the_root_of_a_workspace_only_starts_its_members() -> None:
    start = '{"scripts": {"start": "node index.js"}}'
    files = {"package.json": '{"workspaces": ["apps/*"], "scripts": {"start": "node all.js"}}', "all.js": ""}
    files |= {
        f"apps/{name}/{file}": text
        for name in ("a", "b")
        for file, text in (("package.json", start), ("index.js", ""))
    }
    assert names(analyze(InMemorySourceTree(files))) == ["a", "b"]


def test_awaited_component_is_a_job_without_port_or_health_check() -> None:
    text = (
        "services:\n  web:\n    build: .\n    depends_on: {migrate: {condition: service_completed_successfully}}\n"
        "  migrate: {build: ., command: ./migrate}\n"
    )
    dockerfile = "FROM x\nEXPOSE 80\nHEALTHCHECK CMD curl localhost\nCMD serve\n"
    analysis = analyze_files({"compose.yaml": text, "Dockerfile": dockerfile})
    migrate = get_component(analysis, "migrate")
    assert (migrate.kind, migrate.ports, migrate.health) == ("job", (), HealthCheck(type="none"))
    assert migrate.command == ("./migrate",)
    assert edges(analysis) == [("web", "migrate", "order", "completed")]


def test_the_document_has_the_documented_shape() -> None:
    found = json.loads(json.dumps(analysis_to_json(analyze_files(SHOP_FILES))))
    web = found["components"][0]
    assert (web["id"], web["name"], web["type"]) == ("web", "Web", "web")
    assert web["requirements"] == {"cpu": 0.25, "memory": 256, "gpu": 0, "storage": 0}
    assert web["ports"] == [{"port": 3000, "protocol": "http", "publish": "prefer", "host_port": 8080}]
    assert web["start_command"] == "node x.js"
    assert found["dag"]["edges"][1] == {
        "from": "web",
        "to": "api",
        "type": "http",
        "condition": "started",
        "env": "API_URL",
    }
    assert {"fact": "web.ports", "value": "8080:3000", "file": "compose.yaml", "line": 4}.items() <= next(
        e for e in found["evidence"] if e["fact"] == "web.ports"
    ).items()


def test_the_same_tree_gives_the_same_analysis() -> None:
    assert analyze_files(SHOP_FILES) == analyze_files(dict(reversed(SHOP_FILES.items())))
    assert analyze_files(SHOP_FILES).components[2].resources.memory_bytes == 256 * MIB


def test_unset_required_variable_stays_required() -> None:
    api = analyze_files(flask("STRIPE_KEY")).components[0]
    assert EnvVar(name="STRIPE_KEY", required=True) in api.env


def test_withholds_privileged_capabilities() -> None:
    compose = "services:\n  web:\n    image: a\n    cap_add: [cap_sys_admin, chown, ALL]\n"
    analysis = analyze_files({"compose.yaml": compose})
    assert set(get_component(analysis, "web").capabilities) == UNPRIVILEGED_CAPABILITIES
    [warning] = [w for w in analysis.warnings if w.code == "capability-blocked"]
    assert "SYS_ADMIN, ALL" in warning.message
    assert '--set web.capabilities="SYS_ADMIN CHOWN ALL DAC_OVERRIDE' in warning.message


def test_declared_capabilities_add_to_service_defaults() -> None:
    compose = "services:\n  db:\n    image: mysql:8\n    cap_add: [SYS_NICE]\n"
    assert {"CHOWN", "SETUID", "SETGID"} <= set(
        get_component(analyze_files({"compose.yaml": compose}), "db").capabilities
    )
