"""Services that a driver asks for: what runs them, and what they are called in settings."""

import json

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.keys import is_key
from iarnet.analysis.memory import MemoryTree
from iarnet.analysis.service_table import SERVICES
from iarnet.models.analysis import Analysis
from iarnet.models.component import Component


def node(package: str, code: str) -> Analysis:
    manifest = f'{{"scripts": {{"start": "node a.js"}}, "dependencies": {{"express": "4", "{package}": "1"}}}}'
    server = f"require('express')().listen(3000)\n{code}\n"
    return analyze(MemoryTree({"package.json": manifest, "a.js": server}))


def component(analysis: Analysis, name: str) -> Component:
    return next(c for c in analysis.components if c.name == name)


def env(found: Component) -> dict[str, str | None]:
    return {variable.name: variable.value for variable in found.env}


@pytest.mark.parametrize(
    ("package", "setting", "service", "value"),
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
def test_a_driver_brings_its_service_and_its_address(package: str, setting: str, service: str, value: str) -> None:
    analysis = node(package, f"const at = process.env.{setting}")
    api = component(analysis, "api")
    assert env(api)[setting] == value
    assert any(edge.from_ == "api" and edge.to == service for edge in analysis.edges)
    assert component(analysis, service).ports[0].protocol == "tcp"


def test_kafka_tells_its_clients_where_it_is() -> None:
    kafka = component(node("kafkajs", ""), "kafka")
    assert env(kafka)["KAFKA_ADVERTISED_LISTENERS"] == "PLAINTEXT://kafka:9092"
    assert (kafka.kind, kafka.volumes) == ("queue", ())


def test_a_licence_is_for_its_user_to_accept() -> None:
    mssql = component(node("mssql", ""), "mssql")
    licence = next(variable for variable in mssql.env if variable.name == "ACCEPT_EULA")
    assert licence.required
    assert licence.value is None
    assert next(variable for variable in mssql.env if variable.name == "MSSQL_SA_PASSWORD").secret == "mssql/password"


def test_what_keeps_files_is_told_where_and_gets_a_volume() -> None:
    minio = component(node("minio", ""), "minio")
    assert minio.command == ("server", "/data")
    assert [volume.path for volume in minio.volumes] == ["/data"]


def test_spring_is_told_without_naming_the_setting() -> None:
    artifact = "<dependency><groupId>org.springframework.{}</groupId><artifactId>{}</artifactId></dependency>"
    wanted = artifact.format("boot", "spring-boot-starter-web") + artifact.format("kafka", "spring-kafka")
    pom = (
        "<project><groupId>a</groupId><artifactId>b</artifactId><version>1</version>"
        "<parent><groupId>org.springframework.boot</groupId><artifactId>spring-boot-starter-parent</artifactId>"
        f"<version>3.3.0</version></parent><dependencies>{wanted}</dependencies></project>"
    )
    code = "package a;\n@SpringBootApplication\npublic class A { public static void main(String[] a) {} }\n"
    analysis = analyze(MemoryTree({"pom.xml": pom, "src/main/java/a/A.java": code}))
    program = next(c for c in analysis.components if c.build)
    assert env(program)["SPRING_KAFKA_BOOTSTRAP_SERVERS"] == "kafka:9092"


def test_no_image_and_no_key_is_two_services() -> None:
    images = [image for service in SERVICES for image in service.images]
    assert len(images) == len(set(images))
    assert len({service.key for service in SERVICES}) == len(SERVICES)


@pytest.mark.parametrize(
    ("listeners", "port"),
    [("PLAINTEXT://kafka:29092,HOST://localhost:9092", 9092), ("PLAINTEXT://:29092", 29092), ("", 9092)],
)
def test_a_declared_kafka_is_asked_where_it_listens(listeners: str, port: int) -> None:
    compose = (
        f"services:\n  k: {{image: confluentinc/cp-kafka:7.8.0, environment: {{KAFKA_LISTENERS: '{listeners}'}}}}\n"
    )
    health = component(analyze(MemoryTree({"compose.yaml": compose})), "k").health
    assert health is not None
    assert health.port == port


def test_somebody_elses_minio_is_started_as_its_image_says() -> None:
    compose = "services:\n  a: {image: 'quay.io/minio/minio:1'}\n  b: {image: 'bitnami/minio:1'}\n"
    analysis = analyze(MemoryTree({"compose.yaml": compose}))
    assert [component(analysis, name).command for name in "ab"] == [("server", "/data"), None]


def test_what_the_program_asks_for_before_it_uses_it_is_not_needed() -> None:
    def services(package: str, code: str) -> set[str]:
        return {c.name for c in node(package, code).components if c.image}

    assert services("redis", "connect(process.env.REDIS_URL)") == {"redis"}
    for asking in ("const on = !!process.env.REDIS_URL", "if (process.env.REDIS_URL) connect(process.env.REDIS_URL)",
                   "const c = process.env.REDIS_URL ? connect(process.env.REDIS_URL) : new Map()"):  # fmt: skip
        assert services("redis", asking) == set(), asking
    assert services("redis", "if (!process.env.REDIS_URL) throw new Error('no')") == {"redis"}
    assert services("pg", "const ssl = process.env.DATABASE_URL ? {} : false") == {"postgres"}, "a database it needs"


def test_an_image_from_elsewhere_is_known_by_its_name_and_its_port() -> None:
    text = "services:\n  {}:\n    image: acme/{}:1\n    ports: ['{}']\n"

    def kind(name: str, image: str, port: int) -> str:
        return component(analyze(MemoryTree({"compose.yaml": text.format(name, image, port)})), name).kind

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
    web = env(component(analyze(MemoryTree(files)), "web"))
    assert web == {"URL": "postgresql://me:{secret}@db:5432/shop", "DB_PASSWORD": "{secret}"}
    given = env(component(analyze(MemoryTree({**files, ".env": "PASSWORD=x\n"})), "web"))
    assert given == {"URL": "postgresql://me:x@db:5432/shop", "DB_PASSWORD": "x"}
    trusting = compose.replace("[POSTGRES_USER", "[POSTGRES_HOST_AUTH_METHOD=trust, POSTGRES_USER")
    open_to_all = env(component(analyze(MemoryTree({**files, "compose.yaml": trusting})), "web"))
    assert open_to_all == {"URL": "postgresql://me:@db:5432/shop", "DB_PASSWORD": ""}


def test_a_login_whose_values_are_in_a_file_that_no_clone_has_is_made_up() -> None:
    compose = (
        "services:\n  web:\n    build: .\n    depends_on: [db]\n    environment:\n"
        "      - URL=postgres://${USER}:${PASSWORD}@db:${PORT}/${NAME}\n      - POSTGRES_PORT=${PORT}\n"
        "      - POSTGRES_USER=${USER}\n      - POSTGRES_DATABASE=${NAME}\n"
        "  db:\n    image: postgres:15\n    environment:\n"
        "      - POSTGRES_USER=${USER}\n      - POSTGRES_PASSWORD=${PASSWORD}\n      - POSTGRES_DB=${NAME}\n"
    )
    files = {"Dockerfile": "FROM scratch\nCMD x\n", "compose.yaml": compose}
    assert env(component(analyze(MemoryTree(files)), "web")) == {
        "URL": "postgres://app:{secret}@db:5432/app",
        "POSTGRES_PORT": "5432",
        "POSTGRES_USER": "app",
        "POSTGRES_DATABASE": "app",
    }


def test_who_needs_no_password_still_has_a_name() -> None:
    database = "services:\n  db:\n    image: postgres\n    environment: [POSTGRES_HOST_AUTH_METHOD=trust]\n"
    web = "  web:\n    build: .\n    environment: [DATABASE_URL]\n    depends_on: [db]\n"
    files = {"compose.yaml": database + web, "Dockerfile": "FROM busybox\nCMD httpd\n"}
    assert (
        env(component(analyze(MemoryTree(files)), "web"))["DATABASE_URL"] == "postgresql://postgres@db:5432/postgres"
    )


def test_a_service_s_image_with_a_command_of_its_own_may_be_a_client() -> None:
    compose = (
        "services:\n  db:\n    image: postgres:15\n  copies:\n    build: copies\n    environment: {PGHOST: db}\n"
    )
    files = {"compose.yaml": compose, "copies/Dockerfile": "FROM postgres:15\nENTRYPOINT /copy cron\n"}
    assert component(analyze(MemoryTree(files)), "copies").kind == "worker"
    alone = {**files, "compose.yaml": compose.replace("PGHOST: db", "PGDATA: /d")}
    assert component(analyze(MemoryTree(alone)), "copies").kind == "database"


def test_a_tool_for_three_kinds_of_sql_servers_brings_none_of_them() -> None:
    manifest = '{"scripts": {"start": "node a.js"}, "dependencies": {"pg": "1", "mysql2": "1", "mssql": "1"}}'
    files = {"package.json": manifest, "a.js": "require('http').createServer().listen(3000)\n"}
    assert [c.name for c in analyze(MemoryTree(files)).components] == ["api"]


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
    found = analyze(MemoryTree(files))
    assert {c.name for c in found.components} == {"api", *services}
    for scheme in services.values():
        assert (env(component(found, "api"))["DATABASE_URL"] or "").startswith(f"{scheme}://")


def test_a_prisma_schema_may_be_that_of_another_member_of_the_workspace() -> None:
    found = analyze(
        MemoryTree(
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


def test_a_prisma_schema_says_what_its_addresses_are_called() -> None:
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
    told = env(component(analyze(MemoryTree(files)), "api"))
    assert {name for name, value in told.items() if (value or "").startswith("postgresql://")} == {
        "POSTGRES_PRISMA_URL", "POSTGRES_URL_NON_POOLING",
    }  # fmt: skip


@pytest.mark.parametrize(("packages", "scheme"), [(("mongoose",), "mongodb"), (("mongoose", "pg"), "postgresql")])
def test_what_is_only_called_a_database_is_the_sql_one_where_there_is_one(packages: tuple[str], scheme: str) -> None:
    manifest = json.dumps({"scripts": {"start": "node a.js"}, "dependencies": dict.fromkeys(packages, "1")})
    server = "const { DATABASE_URL } = process.env\nrequire('http').createServer().listen(3000)\n"
    told = env(component(analyze(MemoryTree({"package.json": manifest, "a.js": server})), "api"))
    assert (told["DATABASE_URL"] or "").startswith(f"{scheme}://")


@pytest.mark.parametrize(
    ("name", "ours"), [("SECURITY__JWT_SECRET", True), ("APP_AUTH__SECRET_KEY", True), ("STRIPE__SECRET_KEY", False)]
)
def test_keys_in_groups(name: str, *, ours: bool) -> None:
    assert is_key(name) == ours


def test_keys_of_its_own_are_made_up_and_shared_and_others_are_not() -> None:
    code = (
        "const e = process.env; e.JWT_SECRET || 'x'; e.STRIPE_SECRET_KEY; e.OAUTH_CLIENT_SECRET; e.SESSION_SECRET\n"
        "e.SHOP_COOKIE_SECRET; e.PASSWORD_SALT; e.ALLOWED_HOSTS\n"
    )
    server = "require('http').createServer().listen(3000)\n" + code.replace("e.", "process.env.")
    manifest = '{"scripts": {"start": "node a.js", "worker": "node worker.js"}}'
    compose = "services: {a: {build: ., environment: {SESSION_SECRET: known}}, b: {build: .}}"
    found = analyze(MemoryTree({"package.json": manifest, "a.js": server, "compose.yaml": compose}))
    one, other = ({v.name: v for v in component(found, name).env} for name in ("a", "b"))
    assert one["JWT_SECRET"].secret == other["JWT_SECRET"].secret == "keys/jwt-secret"
    assert (one["SESSION_SECRET"].value, other["SESSION_SECRET"].secret) == ("known", "keys/session-secret")
    assert one["SHOP_COOKIE_SECRET"].secret
    assert one["PASSWORD_SALT"].secret
    assert one["ALLOWED_HOSTS"].value == "*"
    assert {one["STRIPE_SECRET_KEY"].secret, one["OAUTH_CLIENT_SECRET"].secret} == {None}


def test_a_key_that_asks_for_another_one_gets_it_unless_others_hold_the_same() -> None:
    text = "{A: {image: x, environment: {APP_SECRET: PLEASE_CHANGE, DB_PASS: PLEASE_CHANGE, JWT_SECRET: your-key}},"
    text += " b: {image: y, environment: {SIGNED_WITH: your-key}}}"
    told = {one.name: one for one in component(analyze(MemoryTree({"compose.yaml": f"services: {text}"})), "a").env}
    assert told["APP_SECRET"].secret == "keys/app-secret"
    assert (told["DB_PASS"].value, told["JWT_SECRET"].value) == ("PLEASE_CHANGE", "your-key")


def test_what_the_file_beside_a_program_says_nobody_has_to() -> None:
    names = ("PAGE_SIZE", "MAILS", "BASKET", "CLIENT", "COLOUR")
    code = "".join(f"use(process.env.{name}!)\n" for name in names) + "http.createServer().listen(3000)\n"
    files = {"package.json": '{"scripts": {"start": "node a.js"}}', "a.js": code}
    sample = "PAGE_SIZE=12\n# CLIENT=abc\nBASKET=http://localhost:4000\nMAILS=your-token\n"
    told = {one.name: one for one in component(analyze(MemoryTree({**files, ".env.example": sample})), "api").env}
    assert told["PAGE_SIZE"].value == "12"
    assert [name for name in names if told[name].required] == ["MAILS", "BASKET", "COLOUR"]


def test_a_database_here_is_not_asked_for_a_certificate() -> None:
    files = {"requirements.txt": "flask\npsycopg2", "web.py": "import flask\napp = flask.Flask('a')\n"}
    told = json.dumps({"env": {"PGSSLMODE": "require"}})
    assert env(component(analyze(MemoryTree({**files, "app.json": told})), "api"))["PGSSLMODE"] == "disable"


def test_a_setting_called_like_a_cache_alone_holds_its_address() -> None:
    code = "import flask, os\napp = flask.Flask('a')\nQUEUE = os.getenv('SHOP_REDIS')\n"
    found = analyze(MemoryTree({"requirements.txt": "flask\nredis", "web.py": code}))
    assert env(component(found, "api"))["SHOP_REDIS"] == "redis://redis:6379/0"


@pytest.mark.parametrize(
    ("packages", "scheme"),
    [
        ("flask-sqlalchemy pymysql", "mysql+pymysql"),
        ("sqlalchemy mysqlclient pymysql", "mysql"),
        ("sqlalchemy asyncpg", "postgresql+asyncpg"),
        ("asyncpg", "postgresql"),
    ],
)
def test_sqlalchemy_is_told_which_driver_is_there(packages: str, scheme: str) -> None:
    code = "import flask, os\napp = flask.Flask('a')\nWHERE = os.environ['DATABASE_URL']\n"
    files = {"requirements.txt": "\n".join(["flask", *packages.split()]), "web.py": code}
    assert (env(component(analyze(MemoryTree(files)), "api"))["DATABASE_URL"] or "").startswith(f"{scheme}://")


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
    found = analyze(MemoryTree(files))
    shop, queue, mail = (component(found, name) for name in ("shop-test", "queue", "mail"))
    assert [(port.port, port.host_port) for port in shop.ports] == [(8080, 80), (5173, 5173)]
    assert (env(shop)["DB_CONNECTION"], {one.name: one.secret for one in shop.env}["APP_KEY"]) == (
        "mysql",
        "keys/app-key",
    )
    assert shop.build
    assert "php artisan migrate --force; exec apache2-foreground" in (shop.build.dockerfile_inline or "")
    assert (queue.kind, queue.ports) == ("worker", ())
    assert mail.health
    assert (mail.health.type, mail.health.port) == ("http", 8025)


def test_an_address_that_is_declared_in_parts_is_not_given_as_a_whole_too() -> None:
    """The program would take the whole one, which knows no password that is in a file."""
    compose = (
        "services:\n  web:\n    build: .\n    environment: {DB_HOST: db, DB_USER: shop}\n"
        "  db:\n    image: postgres\n    environment: {POSTGRES_USER: shop, POSTGRES_PASSWORD_FILE: /run/secrets/x}\n"
    )
    code = "process.env.DB_HOST + process.env.DB_USER + process.env.DATABASE_URL\n"
    manifest = '{"scripts": {"start": "node a.js"}, "dependencies": {"express": "4", "pg": "8"}}'
    files = {"compose.yaml": compose, "package.json": manifest, "a.js": f"require('express')().listen(3000)\n{code}"}
    found = env(component(analyze(MemoryTree(files)), "web"))
    assert (found["DB_HOST"], found["DATABASE_URL"]) == ("db", None)


@pytest.mark.parametrize(
    ("driver", "written", "told"),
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
def test_dotnet_finds_its_services_where_its_settings_say(driver: str, written: str, told: str) -> None:
    project = f'<PackageReference Include="{driver}" Version="9" />'
    files = {
        "Api.csproj": f'<Project Sdk="Microsoft.NET.Sdk.Web"><ItemGroup>{project}</ItemGroup></Project>',
        "appsettings.json": json.dumps({"Shop": {"Store": written}, "AllowedHosts": "*"}),
    }
    found = env(component(analyze(MemoryTree(files)), "api"))
    assert (found["Shop__Store"], "DATABASE_URL" in found) == (told, False)


def test_dotnet_asks_for_a_string_by_its_name_also_in_other_projects() -> None:
    files = {
        "src/Api/Api.csproj": '<Project Sdk="Microsoft.NET.Sdk.Web"><ItemGroup>'
        '<ProjectReference Include="..\\Data\\Data.csproj" /></ItemGroup></Project>',
        "src/Data/Data.csproj": '<Project Sdk="Microsoft.NET.Sdk"><ItemGroup>'
        '<PackageReference Include="Npgsql" Version="9" /></ItemGroup></Project>',
        "src/Data/Store.cs": 'options.UseNpgsql(configuration.GetConnectionString("Stock"));\n',
    }
    assert (env(component(analyze(MemoryTree(files)), "api"))["ConnectionStrings__Stock"] or "").startswith("Host=")


def test_the_image_of_mysql_has_its_root_already() -> None:
    compose = (
        "services:\n  web: {build: .}\n  db:\n    image: mysql:8\n"
        "    environment: {MYSQL_USER: root, MYSQL_PASSWORD: a, MYSQL_DATABASE: shop}\n"
    )
    db = env(component(analyze(MemoryTree({"compose.yaml": compose, "Dockerfile": "FROM a\n"})), "db"))
    assert db == {"MYSQL_DATABASE": "shop", "MYSQL_PASSWORD": "a", "MYSQL_ROOT_PASSWORD": "a"}


def test_a_database_with_files_of_the_repository_has_a_password_too() -> None:
    mounted = "./a.sql:/docker-entrypoint-initdb.d/a.sql"
    compose = f"services:\n  web: {{build: .}}\n  db: {{image: postgres, volumes: ['{mounted}']}}\n"
    files = {"compose.yaml": compose, "Dockerfile": "FROM a\n", "a.sql": ""}
    assert env(component(analyze(MemoryTree(files)), "db"))["POSTGRES_PASSWORD"] == "{secret}"


def test_so_has_one_with_a_dockerfile_that_names_none() -> None:
    files = {"db/Dockerfile": "FROM postgres:15\nCOPY a.sql /docker-entrypoint-initdb.d/\n", "db/a.sql": ""}
    assert env(analyze(MemoryTree(files)).components[0])["POSTGRES_PASSWORD"] == "{secret}"
    named = {**files, "db/Dockerfile": "FROM postgres:15\nENV POSTGRES_PASSWORD=a\n"}
    assert env(analyze(MemoryTree(named)).components[0])["POSTGRES_PASSWORD"] == "a"


def test_databases_wait_for_nobody_whose_settings_they_are_given() -> None:
    compose = (
        "services:\n  web: {build: ., env_file: all.env}\n  db: {image: postgres, env_file: all.env}\n"
        "  cache: {image: redis, env_file: all.env}\n"
    )
    files = {
        "compose.yaml": compose,
        "Dockerfile": "FROM a\n",
        "all.env": "WEB_HOST=web\nDB_HOST=db\nREDIS_HOST=cache\n",
    }
    edges = {(edge.from_, edge.to) for edge in analyze(MemoryTree(files)).edges}
    assert edges == {("web", "db"), ("web", "cache")}


@pytest.mark.parametrize(
    ("mounted", "kept"),
    [
        ("./first:/docker-entrypoint-initdb.d", ["/docker-entrypoint-initdb.d", "/var/lib/mysql"]),
        ("data:/var/lib/mysql", ["/var/lib/mysql"]),
        ("all:/var/lib", ["/var/lib"]),
    ],
)
def test_data_of_a_declared_database_is_kept_whatever_else_is_mounted(mounted: str, kept: list[str]) -> None:
    compose = f"services:\n  web: {{build: .}}\n  db: {{image: mysql, volumes: ['{mounted}']}}\n"
    db = component(analyze(MemoryTree({"compose.yaml": compose, "Dockerfile": "FROM a\n"})), "db")
    assert [volume.path for volume in db.volumes] == kept


def test_a_declared_database_has_one_to_connect_to() -> None:
    compose = "services:\n  web: {build: .}\n  db: {image: mysql, environment: {MYSQL_ROOT_PASSWORD: a}}\n"
    found = analyze(MemoryTree({"compose.yaml": compose, "Dockerfile": "FROM a\n"}))
    assert env(component(found, "db"))["MYSQL_DATABASE"] == "app"


def test_a_store_of_files_gets_each_of_its_settings() -> None:
    files = {"requirements.txt": "minio\nfastapi\n", "app.py": "from fastapi import FastAPI\napp = FastAPI()\n"}
    web = next(c for c in analyze(MemoryTree(files)).components if c.name != "minio")
    values = {variable.name: variable.value for variable in web.env}
    assert (values["MINIO_ENDPOINT"], values["MINIO_SECRET_KEY"]) == ("minio:9000", "{secret}")
