"""Backing services: detection from drivers, run configuration and connection variables."""

import json

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.generated_secrets import is_generatable_secret_key
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.service_catalog import BACKING_SERVICES
from iarnet.models.analysis import Analysis
from iarnet.models.component import Component


def analyze_node(package: str, code: str) -> Analysis:
    manifest = f'{{"scripts": {{"start": "node a.js"}}, "dependencies": {{"express": "4", "{package}": "1"}}}}'
    server = f"require('express')().listen(3000)\n{code}\n"
    return analyze(InMemorySourceTree({"package.json": manifest, "a.js": server}))


def get_component(analysis: Analysis, name: str) -> Component:
    return next(c for c in analysis.components if c.name == name)


def env(found: Component) -> dict[str, str | None]:
    return {variable.name: variable.value for variable in found.env}


@pytest.mark.parametrize(
    ("package", "variable", "service", "value"),
    [
        ("kafkajs", "KAFKA_BROKERS", "kafka", "kafka:9092"),
        ("node-rdkafka", "KAFKA_BOOTSTRAP_SERVERS", "kafka", "kafka:9092"),
        ("mssql", "MSSQL_HOST", "mssql", "mssql"),
        ("tedious", "DB_USER", "mssql", "sa"),
        ("@elastic/elasticsearch", "ELASTICSEARCH_URL", "elasticsearch", "http://elasticsearch:9200"),
        ("@elastic/elasticsearch", "ELASTICSEARCH_HOSTS", "elasticsearch", "http://elasticsearch:9200"),
        ("@opensearch-project/opensearch", "OPENSEARCH_HOST", "opensearch", "opensearch"),
        ("minio", "MINIO_ENDPOINT", "minio", "minio:9000"),
        ("minio", "MINIO_ACCESS_KEY", "minio", "app"),
        ("nats", "NATS_URL", "nats", "nats://nats:4222"),
        ("memjs", "MEMCACHED_SERVERS", "memcached", "memcached:11211"),
    ],
)
def test_driver_adds_service_and_sets_its_address(package: str, variable: str, service: str, value: str) -> None:
    analysis = analyze_node(package, f"const at = process.env.{variable}")
    api = get_component(analysis, "api")
    assert env(api)[variable] == value
    assert any(edge.from_ == "api" and edge.to == service for edge in analysis.edges)
    assert get_component(analysis, service).ports[0].protocol == "tcp"


def test_kafka_advertises_its_component_name() -> None:
    kafka = get_component(analyze_node("kafkajs", ""), "kafka")
    assert env(kafka)["KAFKA_ADVERTISED_LISTENERS"] == "PLAINTEXT://kafka:9092"
    assert (kafka.kind, kafka.volumes) == ("queue", ())


def test_license_must_be_accepted_by_the_user() -> None:
    mssql = get_component(analyze_node("mssql", ""), "mssql")
    eula = next(variable for variable in mssql.env if variable.name == "ACCEPT_EULA")
    assert eula.required
    assert eula.value is None
    assert next(variable for variable in mssql.env if variable.name == "MSSQL_SA_PASSWORD").secret == "mssql/password"


def test_minio_gets_command_and_volume() -> None:
    minio = get_component(analyze_node("minio", ""), "minio")
    assert minio.command == ("server", "/data")
    assert [volume.path for volume in minio.volumes] == ["/data"]


def test_spring_gets_implicit_kafka_variable() -> None:
    artifact = "<dependency><groupId>org.springframework.{}</groupId><artifactId>{}</artifactId></dependency>"
    wanted = artifact.format("boot", "spring-boot-starter-web") + artifact.format("kafka", "spring-kafka")
    pom = (
        "<project><groupId>a</groupId><artifactId>b</artifactId><version>1</version>"
        "<parent><groupId>org.springframework.boot</groupId><artifactId>spring-boot-starter-parent</artifactId>"
        f"<version>3.3.0</version></parent><dependencies>{wanted}</dependencies></project>"
    )
    code = "package a;\n@SpringBootApplication\npublic class A { public static void main(String[] a) {} }\n"
    analysis = analyze(InMemorySourceTree({"pom.xml": pom, "src/main/java/a/A.java": code}))
    program = next(c for c in analysis.components if c.build)
    assert env(program)["SPRING_KAFKA_BOOTSTRAP_SERVERS"] == "kafka:9092"


def test_catalog_images_and_keys_are_unique() -> None:
    images = [image for service in BACKING_SERVICES for image in service.images]
    assert len(images) == len(set(images))
    assert len({service.key for service in BACKING_SERVICES}) == len(BACKING_SERVICES)


@pytest.mark.parametrize(
    ("listeners", "port"),
    [("PLAINTEXT://kafka:29092,HOST://localhost:9092", 9092), ("PLAINTEXT://:29092", 29092), ("", 9092)],
)
def test_declared_kafka_health_check_uses_its_listener(listeners: str, port: int) -> None:
    compose = (
        f"services:\n  k: {{image: confluentinc/cp-kafka:7.8.0, environment: {{KAFKA_LISTENERS: '{listeners}'}}}}\n"
    )
    health = get_component(analyze(InMemorySourceTree({"compose.yaml": compose})), "k").health
    assert health is not None
    assert health.port == port


def test_third_party_minio_keeps_its_image_command() -> None:
    compose = "services:\n  a: {image: 'quay.io/minio/minio:1'}\n  b: {image: 'bitnami/minio:1'}\n"
    analysis = analyze(InMemorySourceTree({"compose.yaml": compose}))
    assert [get_component(analysis, name).command for name in "ab"] == [("server", "/data"), None]


def test_skips_service_whose_variable_is_optional() -> None:
    def services(package: str, code: str) -> set[str]:
        return {c.name for c in analyze_node(package, code).components if c.image}

    assert services("redis", "connect(process.env.REDIS_URL)") == {"redis"}
    for check in ("const on = !!process.env.REDIS_URL", "if (process.env.REDIS_URL) connect(process.env.REDIS_URL)",
                   "const c = process.env.REDIS_URL ? connect(process.env.REDIS_URL) : new Map()"):  # fmt: skip
        assert services("redis", check) == set(), check
    assert services("redis", "if (!process.env.REDIS_URL) throw new Error('no')") == {"redis"}
    assert services("pg", "const ssl = process.env.DATABASE_URL ? {} : false") == {"postgres"}, (
        "the primary database is never optional"
    )


def test_identifies_unofficial_image_by_name_and_port() -> None:
    text = "services:\n  {}:\n    image: acme/{}:1\n    ports: ['{}']\n"

    def kind(name: str, image: str, port: int) -> str:
        return get_component(analyze(InMemorySourceTree({"compose.yaml": text.format(name, image, port)})), name).kind

    assert kind("broker", "acme-kafka", 9092) == "queue"
    assert kind("postgres", "upgrading", 5432) == "database"
    assert kind("kafka-manager", "kafka-manager", 9000) == "web"


def test_a_generated_password_fills_the_gaps_that_an_unset_one_leaves() -> None:
    compose = (
        "services:\n  web:\n    build: .\n    depends_on: [db]\n"
        "    environment: ['URL=postgresql://me:${PASSWORD}@db:5432/shop', 'DB_PASSWORD=${PASSWORD}']\n"
        "  db:\n    image: postgres:15\n    environment: [POSTGRES_USER=me, 'POSTGRES_PASSWORD=${PASSWORD}']\n"
    )
    files = {"Dockerfile": "FROM scratch\nCMD x\n", "compose.yaml": compose}
    web = env(get_component(analyze(InMemorySourceTree(files)), "web"))
    assert web == {"URL": "postgresql://me:{secret}@db:5432/shop", "DB_PASSWORD": "{secret}"}
    with_password = env(get_component(analyze(InMemorySourceTree({**files, ".env": "PASSWORD=x\n"})), "web"))
    assert with_password == {"URL": "postgresql://me:x@db:5432/shop", "DB_PASSWORD": "x"}
    trusting = compose.replace("[POSTGRES_USER", "[POSTGRES_HOST_AUTH_METHOD=trust, POSTGRES_USER")
    passwordless = env(get_component(analyze(InMemorySourceTree({**files, "compose.yaml": trusting})), "web"))
    assert passwordless == {"URL": "postgresql://me:@db:5432/shop", "DB_PASSWORD": ""}


def test_fills_credentials_from_uncommitted_file() -> None:
    compose = (
        "services:\n  web:\n    build: .\n    depends_on: [db]\n    environment:\n"
        "      - URL=postgres://${USER}:${PASSWORD}@db:${PORT}/${NAME}\n      - POSTGRES_PORT=${PORT}\n"
        "      - POSTGRES_USER=${USER}\n      - POSTGRES_DATABASE=${NAME}\n"
        "  db:\n    image: postgres:15\n    environment:\n"
        "      - POSTGRES_USER=${USER}\n      - POSTGRES_PASSWORD=${PASSWORD}\n      - POSTGRES_DB=${NAME}\n"
    )
    files = {"Dockerfile": "FROM scratch\nCMD x\n", "compose.yaml": compose}
    assert env(get_component(analyze(InMemorySourceTree(files)), "web")) == {
        "URL": "postgres://app:{secret}@db:5432/app",
        "POSTGRES_PORT": "5432",
        "POSTGRES_USER": "app",
        "POSTGRES_DATABASE": "app",
    }


def test_passwordless_url_has_a_user() -> None:
    database = "services:\n  db:\n    image: postgres\n    environment: [POSTGRES_HOST_AUTH_METHOD=trust]\n"
    web = "  web:\n    build: .\n    environment: [DATABASE_URL]\n    depends_on: [db]\n"
    files = {"compose.yaml": database + web, "Dockerfile": "FROM busybox\nCMD httpd\n"}
    assert (
        env(get_component(analyze(InMemorySourceTree(files)), "web"))["DATABASE_URL"]
        == "postgresql://postgres@db:5432/postgres"
    )


def test_a_service_s_image_with_a_command_of_its_own_may_be_a_client() -> None:
    compose = (
        "services:\n  db:\n    image: postgres:15\n  copies:\n    build: copies\n    environment: {PGHOST: db}\n"
    )
    files = {"compose.yaml": compose, "copies/Dockerfile": "FROM postgres:15\nENTRYPOINT /copy cron\n"}
    assert get_component(analyze(InMemorySourceTree(files)), "copies").kind == "worker"
    alone = {**files, "compose.yaml": compose.replace("PGHOST: db", "PGDATA: /d")}
    assert get_component(analyze(InMemorySourceTree(alone)), "copies").kind == "database"


def test_three_sql_drivers_add_no_server() -> None:
    manifest = '{"scripts": {"start": "node a.js"}, "dependencies": {"pg": "1", "mysql2": "1", "mssql": "1"}}'
    files = {"package.json": manifest, "a.js": "require('http').createServer().listen(3000)\n"}
    assert [c.name for c in analyze(InMemorySourceTree(files)).components] == ["api"]


PRISMA = 'datasource db {{\n  provider = "{}"\n  url      = env("DATABASE_URL")\n}}\n'


@pytest.mark.parametrize(
    ("provider", "services"),
    [
        ("postgresql", {"postgres": "postgresql"}),
        ("cockroachdb", {"postgres": "postgresql"}),
        ("mysql", {"mysql": "mysql"}),
        ("mongodb", {"mongo": "mongodb"}),
        ("sqlite", {}),
        ("unheard-of", {}),
    ],
)
@pytest.mark.parametrize("schema", ["prisma/schema.prisma", "src/prisma/schema.prisma", "prisma/schema/base.prisma"])
def test_a_prisma_schema_names_the_database(provider: str, services: dict[str, str], schema: str) -> None:
    manifest = '{"scripts": {"start": "node a.js"}, "dependencies": {"express": "4", "@prisma/client": "5"}}'
    files = {"package.json": manifest, "a.js": "require('express')().listen(3000)\n", schema: PRISMA.format(provider)}
    found = analyze(InMemorySourceTree(files))
    assert {c.name for c in found.components} == {"api", *services}
    for scheme in services.values():
        assert (env(get_component(found, "api"))["DATABASE_URL"] or "").startswith(f"{scheme}://")


def test_a_prisma_schema_may_be_that_of_another_member_of_the_workspace() -> None:
    found = analyze(
        InMemorySourceTree(
            {
                "package.json": '{"workspaces": ["apps/*", "packages/*"]}',
                "apps/web/package.json": '{"scripts": {"start": "node a.js"}, "dependencies": {"@x/db": "*"}}',
                "apps/web/a.js": "require('http').createServer().listen(3000)\n",
                "packages/db/package.json": '{"name": "@x/db", "dependencies": {"@prisma/client": "5"}}',
                "packages/db/prisma/schema.prisma": PRISMA.format("mysql"),
            }
        )
    )
    assert [edge.to for edge in found.edges] == ["mysql"]


def test_sets_variables_named_in_prisma_schema() -> None:
    manifest = '{"scripts": {"start": "node a.js"}, "dependencies": {"@prisma/client": "5"}}'
    schema = """datasource db {
  provider  = "postgresql"
  url       = env("POSTGRES_PRISMA_URL")
  directUrl = env("POSTGRES_URL_NON_POOLING")
}"""
    files = {
        "package.json": manifest,
        "a.js": "require('http').createServer().listen(3000)\n",
        "schema.prisma": schema,
    }
    values = env(get_component(analyze(InMemorySourceTree(files)), "api"))
    assert {name for name, value in values.items() if (value or "").startswith("postgresql://")} == {
        "POSTGRES_PRISMA_URL", "POSTGRES_URL_NON_POOLING",
    }  # fmt: skip


@pytest.mark.parametrize(("packages", "scheme"), [(("mongoose",), "mongodb"), (("mongoose", "pg"), "postgresql")])
def test_database_url_prefers_the_sql_database(packages: tuple[str], scheme: str) -> None:
    manifest = json.dumps({"scripts": {"start": "node a.js"}, "dependencies": dict.fromkeys(packages, "1")})
    server = "const { DATABASE_URL } = process.env\nrequire('http').createServer().listen(3000)\n"
    values = env(get_component(analyze(InMemorySourceTree({"package.json": manifest, "a.js": server})), "api"))
    assert (values["DATABASE_URL"] or "").startswith(f"{scheme}://")


@pytest.mark.parametrize(
    ("name", "generatable"),
    [("SECURITY__JWT_SECRET", True), ("APP_AUTH__SECRET_KEY", True), ("STRIPE__SECRET_KEY", False)],
)
def test_keys_with_section_prefix(name: str, *, generatable: bool) -> None:
    assert is_generatable_secret_key(name) == generatable


def test_generates_shared_keys_but_not_third_party_keys() -> None:
    code = (
        "const e = process.env; e.JWT_SECRET || 'x'; e.STRIPE_SECRET_KEY; e.OAUTH_CLIENT_SECRET; e.SESSION_SECRET\n"
        "e.SHOP_COOKIE_SECRET; e.PASSWORD_SALT; e.ALLOWED_HOSTS\n"
    )
    server = "require('http').createServer().listen(3000)\n" + code.replace("e.", "process.env.")
    manifest = '{"scripts": {"start": "node a.js", "worker": "node worker.js"}}'
    compose = "services: {a: {build: ., environment: {SESSION_SECRET: known}}, b: {build: .}}"
    found = analyze(InMemorySourceTree({"package.json": manifest, "a.js": server, "compose.yaml": compose}))
    one, other = ({v.name: v for v in get_component(found, name).env} for name in ("a", "b"))
    assert one["JWT_SECRET"].secret == other["JWT_SECRET"].secret == "keys/jwt-secret"
    assert (one["SESSION_SECRET"].value, other["SESSION_SECRET"].secret) == ("known", "keys/session-secret")
    assert one["SHOP_COOKIE_SECRET"].secret
    assert one["PASSWORD_SALT"].secret
    assert one["ALLOWED_HOSTS"].value == "*"
    assert {one["STRIPE_SECRET_KEY"].secret, one["OAUTH_CLIENT_SECRET"].secret} == {None}


def test_replaces_placeholder_key_unless_value_is_shared() -> None:
    text = "{A: {image: x, environment: {APP_SECRET: PLEASE_CHANGE, DB_PASS: PLEASE_CHANGE, JWT_SECRET: your-key}},"
    text += " b: {image: y, environment: {SIGNED_WITH: your-key}}}"
    variables = {
        one.name: one
        for one in get_component(analyze(InMemorySourceTree({"compose.yaml": f"services: {text}"})), "a").env
    }
    assert variables["APP_SECRET"].secret == "keys/app-secret"
    assert (variables["DB_PASS"].value, variables["JWT_SECRET"].value) == ("PLEASE_CHANGE", "your-key")


def test_fills_required_variables_from_example() -> None:
    names = ("PAGE_SIZE", "MAILS", "BASKET", "CLIENT", "COLOUR")
    code = "".join(f"use(process.env.{name}!)\n" for name in names) + "http.createServer().listen(3000)\n"
    files = {"package.json": '{"scripts": {"start": "node a.js"}}', "a.js": code}
    sample = "PAGE_SIZE=12\n# CLIENT=abc\nBASKET=http://localhost:4000\nMAILS=your-token\n"
    variables = {
        one.name: one
        for one in get_component(analyze(InMemorySourceTree({**files, ".env.example": sample})), "api").env
    }
    assert variables["PAGE_SIZE"].value == "12"
    assert [name for name in names if variables[name].required] == ["MAILS", "BASKET", "COLOUR"]


def test_disables_tls_for_added_postgres() -> None:
    files = {"requirements.txt": "flask\npsycopg2", "web.py": "import flask\napp = flask.Flask('a')\n"}
    app_json = json.dumps({"env": {"PGSSLMODE": "require"}})
    assert (
        env(get_component(analyze(InMemorySourceTree({**files, "app.json": app_json})), "api"))["PGSSLMODE"]
        == "disable"
    )


def test_variable_ending_in_redis_gets_the_url() -> None:
    code = "import flask, os\napp = flask.Flask('a')\nQUEUE = os.getenv('SHOP_REDIS')\n"
    found = analyze(InMemorySourceTree({"requirements.txt": "flask\nredis", "web.py": code}))
    assert env(get_component(found, "api"))["SHOP_REDIS"] == "redis://redis:6379/0"


@pytest.mark.parametrize(
    ("packages", "scheme"),
    [
        ("flask-sqlalchemy pymysql", "mysql+pymysql"),
        ("sqlalchemy mysqlclient pymysql", "mysql"),
        ("sqlalchemy asyncpg", "postgresql+asyncpg"),
        ("asyncpg", "postgresql"),
    ],
)
def test_sqlalchemy_url_names_the_installed_driver(packages: str, scheme: str) -> None:
    code = "import flask, os\napp = flask.Flask('a')\nWHERE = os.environ['DATABASE_URL']\n"
    files = {"requirements.txt": "\n".join(["flask", *packages.split()]), "web.py": code}
    assert (env(get_component(analyze(InMemorySourceTree(files)), "api"))["DATABASE_URL"] or "").startswith(
        f"{scheme}://"
    )


def test_laravel_in_a_compose_file_without_its_dockerfile() -> None:
    files = {
        "composer.json": '{"require": {"laravel/framework": "12"}}',
        "artisan": "",
        "public/index.php": "<?php",
        "config/app.php": "<?php return ['key' => env('APP_KEY')];",
        "database/migrations/1.php": "<?php",
        "compose.yaml": """
services:
  shop.test: &shop
    build: ./vendor/laravel/sail/runtimes/8.4
    ports: ['80:80', '5173:5173']
    depends_on: [db, mail]
  queue:
    <<: *shop
    command: php artisan queue:work
  db:
    image: mariadb:11
  mail:
    image: axllent/mailpit
    ports: ['1025:1025', '8025:8025']
""",
    }
    found = analyze(InMemorySourceTree(files))
    shop, queue, mail = (get_component(found, name) for name in ("shop-test", "queue", "mail"))
    assert [(port.port, port.host_port) for port in shop.ports] == [(8080, 80), (5173, 5173)]
    assert (env(shop)["DB_CONNECTION"], {one.name: one.secret for one in shop.env}["APP_KEY"]) == (
        "mysql",
        "keys/app-key",
    )
    assert shop.build
    assert shop.release.migration == ("php", "artisan", "migrate", "--force")
    assert (queue.kind, queue.ports) == ("worker", ())
    assert mail.health
    assert (mail.health.type, mail.health.port) == ("http", 8025)


def test_sets_no_url_if_connection_is_declared_in_parts() -> None:
    """The project would prefer the full URL, which lacks a password that is stored in a file."""
    compose = (
        "services:\n  web:\n    build: .\n    environment: {DB_HOST: db, DB_USER: shop}\n"
        "  db:\n    image: postgres\n    environment: {POSTGRES_USER: shop, POSTGRES_PASSWORD_FILE: /run/secrets/x}\n"
    )
    code = "process.env.DB_HOST + process.env.DB_USER + process.env.DATABASE_URL\n"
    manifest = '{"scripts": {"start": "node a.js"}, "dependencies": {"express": "4", "pg": "8"}}'
    files = {"compose.yaml": compose, "package.json": manifest, "a.js": f"require('express')().listen(3000)\n{code}"}
    found = env(get_component(analyze(InMemorySourceTree(files)), "web"))
    assert (found["DB_HOST"], found["DATABASE_URL"]) == ("db", None)


@pytest.mark.parametrize(
    ("driver", "configured", "expected"),
    [
        (
            "Npgsql",
            "Server=localhost;Database=x",
            "Host=postgres;Port=5432;Database=app;Username=app;Password={secret}",
        ),
        ("MySqlConnector", "server=localhost", "Server=mysql;Port=3306;Database=app;User=app;Password={secret}"),
        ("StackExchange.Redis", "localhost:6379,ssl=false", "redis:6379"),
    ],
)
def test_overrides_dotnet_appsettings(driver: str, configured: str, expected: str) -> None:
    project = f'<PackageReference Include="{driver}" Version="9" />'
    files = {
        "Api.csproj": f'<Project Sdk="Microsoft.NET.Sdk.Web"><ItemGroup>{project}</ItemGroup></Project>',
        "appsettings.json": json.dumps({"Shop": {"Store": configured}, "AllowedHosts": "*"}),
    }
    found = env(get_component(analyze(InMemorySourceTree(files)), "api"))
    assert (found["Shop__Store"], "DATABASE_URL" in found) == (expected, False)


def test_sets_connection_string_requested_in_referenced_project() -> None:
    files = {
        "src/Api/Api.csproj": '<Project Sdk="Microsoft.NET.Sdk.Web"><ItemGroup>'
        '<ProjectReference Include="..\\Data\\Data.csproj" /></ItemGroup></Project>',
        "src/Data/Data.csproj": '<Project Sdk="Microsoft.NET.Sdk"><ItemGroup>'
        '<PackageReference Include="Npgsql" Version="9" /></ItemGroup></Project>',
        "src/Data/Store.cs": 'options.UseNpgsql(configuration.GetConnectionString("Stock"));\n',
    }
    assert (
        env(get_component(analyze(InMemorySourceTree(files)), "api"))["ConnectionStrings__Stock"] or ""
    ).startswith("Host=")


def test_mysql_root_user_is_not_created_again() -> None:
    compose = (
        "services:\n  web: {build: .}\n  db:\n    image: mysql:8\n"
        "    environment: {MYSQL_USER: root, MYSQL_PASSWORD: a, MYSQL_DATABASE: shop}\n"
    )
    db = env(get_component(analyze(InMemorySourceTree({"compose.yaml": compose, "Dockerfile": "FROM a\n"})), "db"))
    assert db == {"MYSQL_DATABASE": "shop", "MYSQL_PASSWORD": "a", "MYSQL_ROOT_PASSWORD": "a"}


def test_a_database_with_files_of_the_repository_has_a_password_too() -> None:
    mounted = "./a.sql:/docker-entrypoint-initdb.d/a.sql"
    compose = f"services:\n  web: {{build: .}}\n  db: {{image: postgres, volumes: ['{mounted}']}}\n"
    files = {"compose.yaml": compose, "Dockerfile": "FROM a\n", "a.sql": ""}
    assert env(get_component(analyze(InMemorySourceTree(files)), "db"))["POSTGRES_PASSWORD"] == "{secret}"


def test_database_dockerfile_without_password_gets_one() -> None:
    files = {"db/Dockerfile": "FROM postgres:15\nCOPY a.sql /docker-entrypoint-initdb.d/\n", "db/a.sql": ""}
    assert env(analyze(InMemorySourceTree(files)).components[0])["POSTGRES_PASSWORD"] == "{secret}"
    named = {**files, "db/Dockerfile": "FROM postgres:15\nENV POSTGRES_PASSWORD=a\n"}
    assert env(analyze(InMemorySourceTree(named)).components[0])["POSTGRES_PASSWORD"] == "a"


def test_shared_env_file_creates_no_edges_from_databases() -> None:
    compose = (
        "services:\n  web: {build: ., env_file: all.env}\n  db: {image: postgres, env_file: all.env}\n"
        "  cache: {image: redis, env_file: all.env}\n"
    )
    files = {
        "compose.yaml": compose,
        "Dockerfile": "FROM a\n",
        "all.env": "WEB_HOST=web\nDB_HOST=db\nREDIS_HOST=cache\n",
    }
    edges = {(edge.from_, edge.to) for edge in analyze(InMemorySourceTree(files)).edges}
    assert edges == {("web", "db"), ("web", "cache")}


@pytest.mark.parametrize(
    ("mounted", "paths"),
    [
        ("./first:/docker-entrypoint-initdb.d", ["/docker-entrypoint-initdb.d", "/var/lib/mysql"]),
        ("data:/var/lib/mysql", ["/var/lib/mysql"]),
        ("all:/var/lib", ["/var/lib"]),
    ],
)
def test_declared_database_always_gets_a_data_volume(mounted: str, paths: list[str]) -> None:
    compose = f"services:\n  web: {{build: .}}\n  db: {{image: mysql, volumes: ['{mounted}']}}\n"
    db = get_component(analyze(InMemorySourceTree({"compose.yaml": compose, "Dockerfile": "FROM a\n"})), "db")
    assert [volume.path for volume in db.volumes] == paths


def test_declared_mysql_gets_a_default_database() -> None:
    compose = "services:\n  web: {build: .}\n  db: {image: mysql, environment: {MYSQL_ROOT_PASSWORD: a}}\n"
    found = analyze(InMemorySourceTree({"compose.yaml": compose, "Dockerfile": "FROM a\n"}))
    assert env(get_component(found, "db"))["MYSQL_DATABASE"] == "app"


def test_minio_client_gets_all_conventional_variables() -> None:
    files = {"requirements.txt": "minio\nfastapi\n", "app.py": "from fastapi import FastAPI\napp = FastAPI()\n"}
    web = next(c for c in analyze(InMemorySourceTree(files)).components if c.name != "minio")
    values = {variable.name: variable.value for variable in web.env}
    assert (values["MINIO_ENDPOINT"], values["MINIO_SECRET_KEY"]) == ("minio:9000", "{secret}")
