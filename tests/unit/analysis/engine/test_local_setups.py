"""Projects that rely on what their developer has installed, copied or run by hand."""

import shlex

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.models.analysis import Analysis
from iarnet.models.component import Component

NODE = {
    "package.json": '{"scripts": {"start": "node a.js"}, "dependencies": {"express": "4", "pg": "8"}}',
    "a.js": "require('express')().listen(4321)\n",
}
DJANGO = {"manage.py": "import django\n", "site/wsgi.py": "application = get_wsgi_application()\n"}
FLASK = {
    "requirements.txt": "flask\nflask-sqlalchemy\n",
    "app.py": "from flask import Flask\napp = Flask(__name__)\ndb = SQLAlchemy(app)\nclass A(db.Model): ...\n",
}
GIN = "github.com/gin-gonic/gin"
MIGRATE_FLAG = "\tif *migrate {\n\t\tupgrade()\n\t\treturn\n\t}\n"


def go_project(body: str = "", *modules: str) -> dict[str, str]:
    modules = (GIN, "github.com/lib/pq", *modules)
    imports = "".join(f'import "{each}"\n' for each in modules)
    return {
        "go.mod": "module example.org/kiosk\n" + "".join(f"require {each} v1.0.0\n" for each in modules),
        "main.go": f'package main\n{imports}func main() {{\n{body}\tgin.Default().Run(":80")\n}}\n',
    }


def run(files: dict[str, str]) -> Analysis:
    return analyze(InMemorySourceTree(files))


def built(files: dict[str, str]) -> Component:
    return next(each for each in run(files).components if each.build)


def database(files: dict[str, str]) -> Component:
    return next(each for each in run(files).components if each.kind == "database")


def env(component: Component) -> dict[str, str | None]:
    return {each.name: each.value for each in component.env}


def dockerfile(files: dict[str, str]) -> str:
    build = built(files).build
    assert build is not None
    return build.dockerfile_inline or ""


@pytest.mark.parametrize(
    ("code", "package", "is_installed"),
    [
        ("cover = models.ImageField()", "pillow", True),
        ("INSTALLED_APPS = [\n  'taggit',\n]", "django-taggit", True),
        ("INSTALLED_APPS = [\n  # 'taggit',\n]", "django-taggit", False),
        ("A = 'django.db.backends.mysql'", "mysqlclient", True),
        ("A = 'django.db.backends.mysql'\nB = 'django.db.backends.sqlite3'", "mysqlclient", False),
        ("from passlib.context import CryptContext\nCryptContext(schemes=['bcrypt'])", "bcrypt<=4.99", True),
    ],
)
def test_installs_packages_that_a_library_imports(code: str, package: str, is_installed: bool) -> None:
    assert (f'"{package}"' in dockerfile({**DJANGO, "site/settings.py": code})) == is_installed


def test_reads_variables_in_a_start_script_without_extension() -> None:
    manifest = NODE["package.json"].replace("a.js", "./bin/www").replace('"pg"', '"mongoose"')
    code = "mongoose.connect(process.env.STORE || 'mongodb+srv://a:b@c.mongodb.net')\n" + NODE["a.js"]
    files = {"package.json": manifest, "bin/www": code}
    assert "@mongo:27017" in str(env(built(files))["STORE"])
    assert not run(files).warnings


def test_publishes_the_application_next_to_tools_of_a_compose_file() -> None:
    compose = "services:\n  db: {image: postgres:15}\n  console: {image: adminer, ports: ['8081:8080']}\n"
    assert built({**NODE, "compose.yaml": compose}).ports[0].publish == "auto"


def test_declared_url_gets_the_password_that_was_generated_for_its_server() -> None:
    compose = (
        "services:\n  db: {image: postgres:15}\n"
        "  web: {build: ., environment: {STORE: 'postgres://postgres:pw@db/postgres'}}\n"
    )
    [store] = [each for each in built({**NODE, "compose.yaml": compose}).env if each.name == "STORE"]
    assert (store.value, store.secret) == ("postgres://postgres:{secret}@db/postgres", "db/password")


@pytest.mark.parametrize(
    ("file", "example", "is_connected"),
    [
        (".env.example", "postgres://me@db.example.org/shop", True),
        ("example.env", '"host=localhost dbname=shop"', True),
        (".env", "postgres://me@localhost/shop", True),
        (".env", "postgres://me@db.example.org/shop", False),
    ],
)
def test_example_identifies_a_connection_string(file: str, example: str, is_connected: bool) -> None:
    files = {**go_project('\tos.Getenv("STORE")\n'), file: f"STORE={example}\n"}
    assert ("@postgres:5432/app" in str(env(built(files))["STORE"])) == is_connected


def test_example_supplies_plain_settings_without_a_default() -> None:
    values = {"ROUNDS": "9", "API_ROOT": "/v2", "LIMIT": "5", "USE_TLS": "1", "ADMIN_PASSWORD": "1234"}
    code = "".join(f"use(process.env.{name})\n" for name in values).replace("LIMIT", "LIMIT || 7")
    example = "".join(f"{name}={value}\n" for name, value in values.items())
    found = env(built({**NODE, "b.js": code, ".env.local.example": example}))
    assert {name: found[name] for name in values if found[name]} == {"ROUNDS": "9", "API_ROOT": "/v2"}


@pytest.mark.parametrize(("suffix", "host"), [("", "redis:6379"), (' + ":6379"', "redis")])
def test_redis_host_has_the_port_that_go_needs(suffix: str, host: str) -> None:
    files = go_project(f'\tdial(os.Getenv("REDIS_HOST"){suffix})\n', "github.com/redis/go-redis/v9")
    assert env(built(files))["REDIS_HOST"] == host


def test_viper_gets_a_file_that_names_each_variable() -> None:
    body = '\tviper.SetConfigName("app")\n\tviper.SetConfigType("env")\n\tos.Getenv("DB_HOST")\n'
    [file] = built(go_project(body, "github.com/spf13/viper")).files
    assert (file.path, file.value) == ("/app/app.env", "\nDB_HOST=")


@pytest.mark.parametrize(
    ("files", "line"),
    [
        ({"conf/app.yaml": "server:\n  host: localhost\ndb:\n  host: localhost\n  name: shop\n  password: pw"}, 4),
        ({"app.ini": "[server]\nHost = localhost\n[database]\nName = shop\nPassword = pw\nHost = localhost:5432"}, 6),
    ],
)
def test_database_has_the_credentials_of_a_configuration_file(files: dict[str, str], line: int) -> None:
    files = go_project() | files
    assert env(database(files)) == {"POSTGRES_DB": "shop", "POSTGRES_PASSWORD": "pw", "POSTGRES_USER": "postgres"}
    assert [(each.line, each.new) for each in built(files).rewrites] == [(line, "postgres")]


def test_database_has_the_name_in_djangos_settings() -> None:
    settings = "D = {'ENGINE': 'django.db.backends.postgresql', 'NAME': 'shop', 'USER': 'me', 'HOST': 'localhost'}"
    assert env(database({**DJANGO, "site/settings.py": settings}))["POSTGRES_DB"] == "shop"


def test_schema_that_only_ci_mentions_initializes_the_database() -> None:
    files = {**NODE, "db/shop.sql": "CREATE TABLE a (id int);", ".travis.yml": "script: psql < db/shop.sql"}
    assert "CREATE TABLE a" in str(database(files).files[0].value)


def test_migrations_that_no_program_applies_initialize_the_database() -> None:
    files = go_project() | {
        "migrations/10_b.up.sql": "B;",
        "migrations/9_a.up.sql": "A;",
        "migrations/9.down.sql": "X",
    }
    assert str(database(files).files[0].value).endswith("\nA;\nB;")
    assert [each.code for each in run(files).warnings] == ["manual-migrations"]
    assert not database(files | go_project("\tmigrateUp()\n")).files


@pytest.mark.parametrize(
    ("files", "command"),
    [
        (go_project(MIGRATE_FLAG) | {"README.md": "    ./kiosk -migrate\n"}, "./kiosk -migrate"),
        (go_project(MIGRATE_FLAG.replace("return", "log()")) | {"README.md": "./kiosk -migrate\n"}, ""),
        ({"README.md": "Run `go run . migrate up` first."}, "./kiosk migrate up"),
        ({"README.md": "./kiosk migrate\n", "Dockerfile": "FROM golang\nCMD go run .\n"}, ""),
        ({"migrate/a.go": "package main\nfunc main() { db.AutoMigrate(a) }"}, "./run-migrations"),
        ({"migrate/a.go": "package main\nfunc main() { db.DropTable(a); db.AutoMigrate(a) }"}, ""),
    ],
)
def test_runs_the_migration_command_of_a_go_project(files: dict[str, str], command: str) -> None:
    files = go_project() | files
    assert shlex.join(built(files).release.migration) == command
    assert ('"-o", "run-migrations", "./migrate"' in dockerfile(files)) == (command == "./run-migrations")


def test_generates_django_migrations_that_are_not_committed() -> None:
    model = "class A(models.Model): ...\n"
    settings = "INSTALLED_APPS = [\n  'blog.apps.Config',\n  'shop',\n  # 'old',\n]\n"
    files = DJANGO | {f"{name}/models.py": model for name in ("blog", "shop", "old")} | {"site/settings.py": settings}
    files |= {"blog/migrations/__init__.py": "", "shop/migrations/0001_initial.py": ""}
    assert built(files).release.migration[-1].startswith("python manage.py makemigrations --noinput blog && ")
    assert "manual-migrations" in {each.code for each in run(files).warnings}


def test_omits_requirements_of_the_developers_system() -> None:
    text = dockerfile({**FLASK, "requirements.txt": "flask==3.0.0  # web\r\npywin32==306\r\n"})
    assert 'RUN ["pip", "install", "flask==3.0.0"]' in text


def test_database_and_its_health_check_have_the_credentials_of_sequelize() -> None:
    server = database({**NODE, "b.js": "new Sequelize('shop', 'me', 'pw', {dialect: 'postgres', host: 'localhost'})"})
    assert env(server) == {"POSTGRES_DB": "shop", "POSTGRES_PASSWORD": "pw", "POSTGRES_USER": "me"}
    assert server.health.command[-4:] == ("-U", "me", "-d", "shop")


def test_creates_flask_tables_if_nothing_else_does() -> None:
    assert "create_all()" in built(FLASK).release.migration[-1]
    assert not built({**FLASK, "app.py": FLASK["app.py"] + "db.create_all()\n"}).release.migration


def test_gin_runs_in_release_mode_unless_the_code_depends_on_it() -> None:
    assert 'GIN_MODE="release"' in dockerfile(go_project())
    assert "GIN_MODE" not in dockerfile(go_project("\tif gin.Mode() == a {}\n"))


def test_equal_rewrites_share_a_note() -> None:
    code = "connect('localhost:5432')\n"
    [note] = run({**NODE, "b.js": code, "c.js": code}).warnings
    assert (note.file, "(also in c.js:1)" in note.message) == ("b.js", True)


@pytest.mark.parametrize(("version", "image"), [("3.1.13", "mongo:5"), ("3.10.0", "mongo:7"), ("6.3.0", "mongo:7")])
@pytest.mark.parametrize(
    ("name", "entry"),
    [
        ("package-lock.json", '{\n  "dependencies": {\n    "mongodb": {\n      "version": "VERSION"}}}'),
        ("yarn.lock", 'mongodb@^3:\n  version "VERSION"\n'),
    ],
)
def test_mongodb_matches_the_locked_driver(name: str, entry: str, version: str, image: str) -> None:
    files = {"package.json": NODE["package.json"].replace("pg", "mongoose"), name: entry.replace("VERSION", version)}
    assert image in {each.image for each in analyze(InMemorySourceTree(NODE | files)).components}


@pytest.mark.parametrize(("path", "prefix", "lines"), [("db.js", "", [2]), ("db.js", "// ", []), ("seed.js", "", [])])
def test_a_forced_sync_of_sequelize_gets_a_warning(path: str, prefix: str, lines: list[int]) -> None:
    manifest = NODE["package.json"].replace('"pg"', '"sequelize": "6", "pg"')
    files = {"package.json": manifest, path: f"const db = connect()\n{prefix}db.sync({{ force: true }})\n"}
    warnings = analyze(InMemorySourceTree(NODE | files)).warnings
    assert [each.line for each in warnings if each.code == "discarded-data"] == lines
