"""Who makes the tables of a new database."""

import json
import shlex

import pytest

from iarnet.analysis.ecosystems.elixir import Elixir
from iarnet.analysis.ecosystems.go.detector import Go
from iarnet.analysis.ecosystems.node.detector import Node
from iarnet.analysis.ecosystems.python.detector import Python
from iarnet.analysis.engine import analyze
from iarnet.analysis.memory import MemoryTree
from tests.unit.analysis.ecosystems.recognising import found

SERVER = "const app = require('express')()\napp.listen(3000)\n"
FLASK = "from flask import Flask\napp = Flask(__name__)\n"


def node(*packages: str, scripts: dict[str, str] | None = None, **more: str) -> str:
    """The command of the image."""
    scripts = {"start": "node index.js"} | (scripts or {})
    package = {"scripts": scripts, "dependencies": {"express": "4", **dict.fromkeys(packages, "1")}} | more
    files = {"package.json": json.dumps(package), "index.js": SERVER, "prisma/schema.prisma": "", "knexfile.js": ""}
    files["drizzle.config.ts"] = ""
    return command(found(Node(), files | {"migrations/1.js": "", "lib/db/meta/_journal.json": ""}).recipe)


def python(*packages: str, start: str | None = None, **more: str) -> str:
    files = {"requirements.txt": "\n".join(("flask", *packages)), "app.py": FLASK, "alembic.ini": ""}
    return command(found(Python(), files | {"migrations/env.py": ""} | more, start=start).recipe)


def command(recipe: str | None) -> str:
    words = json.loads((recipe or "").rpartition("CMD ")[2])
    return words[-1] if words[0] == "/bin/sh" else " ".join(words)


@pytest.mark.parametrize(
    ("package", "step"),
    [
        ("prisma", "prisma db push"),
        ("knex", "knex migrate:latest"),
        ("sequelize-cli", "sequelize db:migrate"),
        ("drizzle-kit", "drizzle-kit migrate"),
    ],
)
def test_node(package: str, step: str) -> None:
    assert node(package) == f"{step}; exec node index.js"
    assert node() == "node index.js"
    assert node(package, scripts={"postinstall": f"npx {step}"}) == "node index.js"


@pytest.mark.parametrize(
    ("build", "left"),
    [
        ("prisma generate && prisma migrate deploy && tsc", "prisma generate && tsc"),
        ("run-s db:migrate build:next", "run-s build:next"),
        ("tsx lib/db/migrate && next build", "next build"),
        ("prisma db push", "true"),
    ],
)
def test_a_build_makes_no_tables_as_no_database_answers_it(build: str, left: str) -> None:
    """Elsewhere it is run beside the database, with each deployment."""
    package = {"scripts": {"start": "node index.js", "build": build}, "dependencies": {"express": "4", "prisma": "6"}}
    files = {"package.json": json.dumps(package), "index.js": SERVER, "prisma/schema.prisma": ""}
    recipe = found(Node(), files).recipe or ""
    changed = f"RUN npm pkg set {shlex.quote(f'scripts.build={left}')}\n"
    assert recipe.index("COPY . .") < recipe.index(changed) < recipe.index('"run", "build"')
    assert command(recipe) == "prisma db push; exec node index.js"


def test_drizzle_without_migrations_makes_the_tables_of_its_schema() -> None:
    package = {"scripts": {"start": "node index.js"}, "dependencies": {"express": "4", "drizzle-kit": "1"}}
    files = {"package.json": json.dumps(package), "index.js": SERVER}
    assert command(found(Node(), {**files, "drizzle.config.ts": ""}).recipe) == "drizzle-kit push; exec node index.js"
    assert command(found(Node(), files).recipe) == "node index.js"


def test_a_start_of_blanks_is_no_command() -> None:
    package = json.dumps({"dependencies": {"express": "4"}})
    assert found(Node(), {"package.json": package, "index.js": SERVER}, start=" ")


def test_prisma_with_migrations_and_a_schema_elsewhere() -> None:
    package = {"scripts": {"start": "node index.js"}, "dependencies": {"express": "4"}}
    package |= {"devDependencies": {"prisma": "6"}, "prisma": {"schema": "src/db.prisma"}}
    files = {
        "package.json": json.dumps(package),
        "index.js": SERVER,
        "src/db.prisma": "",
        "src/migrations/1/a.sql": "",
    }
    recipe = found(Node(), files).recipe or ""
    assert command(recipe) == "prisma migrate deploy; exec node index.js"
    assert "--omit=dev" not in recipe, "it is run from there"


def test_python() -> None:
    serve = "exec gunicorn --bind 0.0.0.0:8000 app:app"
    assert python("alembic") == f"alembic upgrade head; {serve}"
    assert python("flask-migrate", "alembic") == f"flask --app app:app db upgrade; {serve}"
    assert python("alembic", start="alembic upgrade head && gunicorn app:app").startswith("alembic upgrade head && ")
    assert python("alembic", Procfile="release: alembic upgrade head\nweb: x\n") == serve.removeprefix("exec ")
    assert "alembic" not in python("alembic", start="celery -A app worker")
    script = {"scripts/prestart.sh": "alembic upgrade head\npython app/first_user.py\n"}
    assert python("alembic", **script) == f"bash scripts/prestart.sh || alembic upgrade head; {serve}"
    assert python("alembic", **{"prestart.sh": "echo\n"}) == f"alembic upgrade head; {serve}"


def test_a_program_that_asks_whether_it_may_is_told_so() -> None:
    code = 'package main\nimport "net/http"\nvar known = map[string]bool{"RUN_MIGRATIONS": false}\n'
    files = {"go.mod": "module a\n", "main.go": f'{code}func main() {{ http.ListenAndServe(":80", nil) }}\n'}
    assert "RUN_MIGRATIONS" in {variable.name for variable in found(Go(), files).env}
    [component] = analyze(MemoryTree(files)).components
    assert {v.name: v.value for v in component.env}["RUN_MIGRATIONS"] == "true"


DJANGO = {
    "requirements.txt": "django",
    "manage.py": "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')",
    "shop/wsgi.py": "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')",
}
MIGRATED = "python manage.py migrate --noinput; exec "


@pytest.mark.parametrize(
    ("dockerfile", "compose", "command"),
    [
        ("CMD gunicorn shop.wsgi -b :$PORT", "", f"{MIGRATED}gunicorn shop.wsgi -b :$PORT"),
        (
            'CMD ["sleep", "9"]',
            "command: python manage.py runserver 0:80",
            f"{MIGRATED}python manage.py runserver 0:80",
        ),
        (
            "CMD gunicorn shop.wsgi",
            "command: python /code/manage.py runserver 0:80, volumes: ['.:/code']",
            "python /code/manage.py migrate --noinput; exec python /code/manage.py runserver 0:80",
        ),
        (
            "CMD uv run --no-dev gunicorn shop.wsgi",
            "",
            "uv run --no-dev python manage.py migrate --noinput; exec uv run --no-dev gunicorn shop.wsgi",
        ),
        ('ENTRYPOINT ["/start.sh"]\nCMD gunicorn shop.wsgi', "", None),
        ("CMD ./start.sh", "", None),
        ("CMD python manage.py migrate && gunicorn shop.wsgi", "", None),
    ],
)
def test_the_repository_s_own_image_that_only_starts_the_server(
    dockerfile: str, compose: str, command: str | None
) -> None:
    files = DJANGO | {"Dockerfile": f"FROM python\nCOPY . .\nEXPOSE 80\n{dockerfile}\n"}
    if compose:
        files["compose.yaml"] = f"services: {{web: {{build: ., ports: ['80'], {compose}}}}}"
    (web,) = analyze(MemoryTree(files)).components
    assert (web.command or (None,))[-1] == command
    assert web.health
    assert web.health.start_period_s == 600


def test_a_program_in_a_folder_beneath_its_dockerfile() -> None:
    image = "FROM python\nCOPY src .\nEXPOSE 80\nCMD gunicorn shop.wsgi\n"
    files = {"requirements.txt": "django", "Dockerfile": image}
    files |= {f"src/{path}": text for path, text in DJANGO.items() if path.endswith(".py")}
    (web,) = analyze(MemoryTree(files)).components
    assert (web.command or ("",))[-1] == f"{MIGRATED}gunicorn shop.wsgi"


def test_tables_wait_for_a_database_that_takes_them() -> None:
    waits = "depends_on: {db: {condition: service_started}}"
    compose = f"services: {{web: {{build: ., ports: ['80'], {waits}}}, db: {{image: 'postgres:17'}}}}"
    image = "FROM python\nCOPY . .\nCMD gunicorn shop.wsgi\n"
    analysis = analyze(MemoryTree(DJANGO | {"compose.yaml": compose, "Dockerfile": image}))
    assert [(edge.from_, edge.to, edge.condition) for edge in analysis.edges] == [("web", "db", "healthy")]


def test_a_factory_is_no_part_of_the_shells_language() -> None:
    image = 'FROM python\nCOPY . .\nEXPOSE 80\nCMD ["gunicorn", "shop.app:create_app()"]\n'
    files = {"requirements.txt": "flask\nalembic", "alembic.ini": "", "shop/app.py": "from flask import Flask\n"}
    (web,) = analyze(MemoryTree(files | {"Dockerfile": image})).components
    assert (web.command or ("",))[-1] == "alembic upgrade head; exec gunicorn 'shop.app:create_app()'"


@pytest.mark.parametrize(
    ("entry", "script", "migrated"),
    [
        ("/bin/start", 'cp -r /a /b\nexec "$@"\n', True),
        ("tini --", "", True),
        ("/bin/start", './manage.py migrate\nexec "$@"\n', False),
        ("/bin/start", 'if [ "$1" = web ]; then ./web; fi\nexec "$@"\n', False),
        ("/bin/other", 'exec "$@"\n', False),
    ],
)
def test_an_entry_point_that_only_starts_what_it_is_given(entry: str, script: str, *, migrated: bool) -> None:
    image = f"FROM python\nCOPY . .\nEXPOSE 80\nENTRYPOINT {json.dumps(entry.split())}\nCMD gunicorn shop.wsgi\n"
    (web,) = analyze(MemoryTree(DJANGO | {"Dockerfile": image, "bin/start": script})).components
    assert (web.command is not None) == migrated


@pytest.mark.parametrize(
    "services",
    [
        "{web: {build: ., ports: ['80']}, first: {build: ., command: python manage.py migrate}}",
        "{web: {build: ., ports: ['80'], depends_on: {first: {condition: service_completed_successfully}}},"
        " first: {build: ., command: ./first.sh}}",
    ],
)
def test_tables_that_another_component_makes_are_left_to_it(services: str) -> None:
    files = DJANGO | {"Dockerfile": "FROM python\nCMD gunicorn shop.wsgi\n", "compose.yaml": f"services: {services}"}
    assert not next(one for one in analyze(MemoryTree(files)).components if one.name == "web").command


def test_rails_has_its_tables_and_its_key() -> None:
    files = {"Gemfile": "gem 'rails'", "config.ru": "run Rails.application", "db/schema.rb": ""}
    (web,) = analyze(MemoryTree(files)).components
    assert web.build
    assert "bundle exec rails db:prepare; exec bundle exec rails server" in (web.build.dockerfile_inline or "")
    key = next(one for one in web.env if one.name == "SECRET_KEY_BASE")
    assert (key.value, key.secret) == ("{secret}{secret}", "keys/secret-key-base"), "Phoenix asks for 64 letters"
    released = analyze(MemoryTree({**files, "Procfile": "web: puma\nrelease: rails db:migrate\n"})).components
    assert not any("db:prepare" in (one.build.dockerfile_inline or "") for one in released if one.build)


def test_symfony_runs_for_production_and_makes_its_tables() -> None:
    packages = {"symfony/framework-bundle": "7", "doctrine/doctrine-migrations-bundle": "3"}
    files = {"composer.json": json.dumps({"require": packages}), "public/index.php": "", "migrations/1.php": ""}
    config = {"config/packages/framework.yaml": "framework:\n  secret: '%env(APP_SECRET)%'\n"}
    (web,) = analyze(MemoryTree(files | config)).components
    told = {one.name: one.value for one in web.env}
    assert told["APP_SECRET"] == "{secret}"
    assert web.build
    assert 'ENV APP_ENV="prod"' in (web.build.dockerfile_inline or "")
    assert "php bin/console doctrine:migrations:migrate --no-interaction; exec apache2" in (
        web.build.dockerfile_inline or ""
    )


def test_elixir() -> None:
    """In a release, which has no Mix."""
    files = {
        "mix.exs": 'def project, do: [app: :shop]\n{:phoenix, "1"},\n',
        "lib/shop/repo.ex": "defmodule Shop.Repo do\n",
    }
    made = {"priv/repo/migrations/1_make.exs": ""}
    assert command(found(Elixir(), files).recipe) == "./bin/shop start"
    step, _, start = command(found(Elixir(), files | made).recipe).partition("; exec ")
    up = "Ecto.Migrator.with_repo(Shop.Repo, &Ecto.Migrator.run(&1, :up, all: true))"
    assert (step, start) == (f"./bin/shop eval 'Application.load(:shop); {up}'", "./bin/shop start")
    assert (
        command(found(Elixir(), files | made | {"Procfile": "release: bin/shop eval Shop.migrate"}).recipe)
        == "./bin/shop start"
    )


def test_a_script_that_starts_django_knows_what_comes_before() -> None:
    (web,) = analyze(MemoryTree(DJANGO | {"Procfile": "web: bash run.sh\n"})).components
    assert web.build
    assert 'CMD ["bash", "run.sh"]' in (web.build.dockerfile_inline or "")


def test_an_image_of_its_own_finds_nodes_tools_where_npm_does() -> None:
    manifest = {"dependencies": {"express": "4", "sequelize": "6"}, "devDependencies": {"sequelize-cli": "6"}}
    files = {"package.json": json.dumps(manifest), "index.js": "require('express')().listen(80)"}
    files |= {"Dockerfile": "FROM node:20\nCOPY . .\nEXPOSE 80\nCMD node index.js\n", "migrations/1.js": ""}
    (api,) = analyze(MemoryTree(files)).components
    assert (api.command or (None,))[
        -1
    ] == "PATH=$PWD/node_modules/.bin:$PATH sequelize db:migrate; exec node index.js"
