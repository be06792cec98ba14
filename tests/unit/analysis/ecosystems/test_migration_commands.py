"""Detection of migration commands, and their place in the start command."""

import json
import shlex
import subprocess
from pathlib import Path

import pytest

from iarnet.analysis.ecosystems.elixir import ElixirDetector
from iarnet.analysis.ecosystems.go.detector import GoDetector
from iarnet.analysis.ecosystems.node.detector import NodeDetector
from iarnet.analysis.ecosystems.python.detector import PythonDetector
from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from tests.unit.analysis.ecosystems.detection import detect

SERVER = "const app = require('express')()\napp.listen(3000)\n"
FLASK = "from flask import Flask\napp = Flask(__name__)\n"


def node_start_command(*packages: str, scripts: dict[str, str] | None = None, **more: str) -> str:
    """Return the start command in the generated Dockerfile of an Express project."""
    scripts = {"start": "node index.js"} | (scripts or {})
    package = {"scripts": scripts, "dependencies": {"express": "4", **dict.fromkeys(packages, "1")}} | more
    files = {"package.json": json.dumps(package), "index.js": SERVER, "prisma/schema.prisma": "", "knexfile.js": ""}
    files["drizzle.config.ts"] = ""
    return dockerfile_command(
        detect(NodeDetector(), files | {"migrations/1.js": "", "lib/db/meta/_journal.json": ""}).generated_dockerfile
    )


def python_start_command(*packages: str, start: str | None = None, **more: str) -> str:
    files = {"requirements.txt": "\n".join(("flask", *packages)), "app.py": FLASK, "alembic.ini": ""}
    return dockerfile_command(
        detect(PythonDetector(), files | {"migrations/env.py": ""} | more, start=start).generated_dockerfile
    )


def dockerfile_command(dockerfile: str | None) -> str:
    words = json.loads((dockerfile or "").rpartition("CMD ")[2])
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
    assert node_start_command(package) == f"{step} || exit; exec node index.js"
    assert node_start_command() == "node index.js"
    assert node_start_command(package, scripts={"postinstall": f"npx {step}"}) == "node index.js"


@pytest.mark.parametrize(
    ("build", "remaining"),
    [
        ("prisma generate && prisma migrate deploy && tsc", "prisma generate && tsc"),
        ("run-s db:migrate build:next", "run-s build:next"),
        ("tsx lib/db/migrate && next build", "next build"),
        ("prisma db push", "true"),
    ],
)
def test_moves_migrations_from_the_build_to_startup(build: str, remaining: str) -> None:
    """No database is reachable during the build, so the migration runs at startup instead."""
    package = {"scripts": {"start": "node index.js", "build": build}, "dependencies": {"express": "4", "prisma": "6"}}
    files = {"package.json": json.dumps(package), "index.js": SERVER, "prisma/schema.prisma": ""}
    dockerfile = detect(NodeDetector(), files).generated_dockerfile or ""
    changed = f"RUN npm pkg set {shlex.quote(f'scripts.build={remaining}')}\n"
    assert dockerfile.index("COPY . .") < dockerfile.index(changed) < dockerfile.index('"run", "build"')
    assert dockerfile_command(dockerfile) == "prisma db push || exit; exec node index.js"


def test_drizzle_without_migrations_pushes_the_schema() -> None:
    package = {"scripts": {"start": "node index.js"}, "dependencies": {"express": "4", "drizzle-kit": "1"}}
    files = {"package.json": json.dumps(package), "index.js": SERVER}
    assert (
        dockerfile_command(detect(NodeDetector(), {**files, "drizzle.config.ts": ""}).generated_dockerfile)
        == "drizzle-kit push || exit; exec node index.js"
    )
    assert dockerfile_command(detect(NodeDetector(), files).generated_dockerfile) == "node index.js"


def test_accepts_blank_start_command() -> None:
    package = json.dumps({"dependencies": {"express": "4"}})
    assert detect(NodeDetector(), {"package.json": package, "index.js": SERVER}, start=" ")


def test_prisma_with_migrations_and_a_custom_schema_path() -> None:
    package = {"scripts": {"start": "node index.js"}, "dependencies": {"express": "4"}}
    package |= {"devDependencies": {"prisma": "6"}, "prisma": {"schema": "src/db.prisma"}}
    files = {
        "package.json": json.dumps(package),
        "index.js": SERVER,
        "src/db.prisma": "",
        "src/migrations/1/a.sql": "",
    }
    dockerfile = detect(NodeDetector(), files).generated_dockerfile or ""
    assert dockerfile_command(dockerfile) == "prisma migrate deploy || exit; exec node index.js"
    assert "--omit=dev" not in dockerfile, "the Prisma CLI is a development dependency"


def test_python() -> None:
    serve = "exec gunicorn --bind 0.0.0.0:8000 app:app"
    assert python_start_command("alembic") == f"alembic upgrade head || exit; {serve}"
    assert python_start_command("flask-migrate", "alembic") == f"flask --app app:app db upgrade || exit; {serve}"
    assert python_start_command("alembic", start="alembic upgrade head && gunicorn app:app").startswith(
        "alembic upgrade head && "
    )
    assert python_start_command("alembic", Procfile="release: alembic upgrade head\nweb: x\n") == serve.removeprefix(
        "exec "
    )
    assert "alembic" not in python_start_command("alembic", start="celery -A app worker")
    script = {"scripts/prestart.sh": "alembic upgrade head\npython app/first_user.py\n"}
    assert (
        python_start_command("alembic", **script)
        == f"bash -e scripts/prestart.sh || alembic upgrade head || exit; {serve}"
    )
    assert python_start_command("alembic", **{"prestart.sh": "echo\n"}) == f"alembic upgrade head || exit; {serve}"


def test_enables_run_migrations_variable() -> None:
    code = 'package main\nimport "net/http"\nvar known = map[string]bool{"RUN_MIGRATIONS": false}\n'
    files = {"go.mod": "module a\n", "main.go": f'{code}func main() {{ http.ListenAndServe(":80", nil) }}\n'}
    assert "RUN_MIGRATIONS" in {variable.name for variable in detect(GoDetector(), files).env}
    [component] = analyze(InMemorySourceTree(files)).components
    assert {v.name: v.value for v in component.env}["RUN_MIGRATIONS"] == "true"


DJANGO = {
    "requirements.txt": "django",
    "manage.py": "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')",
    "shop/wsgi.py": "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')",
}
MIGRATE_PREFIX = "python manage.py migrate --noinput || exit; exec "


@pytest.mark.parametrize(
    ("dockerfile", "compose", "command"),
    [
        ("CMD gunicorn shop.wsgi -b :$PORT", "", f"{MIGRATE_PREFIX}gunicorn shop.wsgi -b :$PORT"),
        (
            'CMD ["sleep", "9"]',
            "command: python manage.py runserver 0:80",
            f"{MIGRATE_PREFIX}python manage.py runserver 0:80",
        ),
        (
            "CMD gunicorn shop.wsgi",
            "command: python /code/manage.py runserver 0:80, volumes: ['.:/code']",
            "python /code/manage.py migrate --noinput || exit; exec python /code/manage.py runserver 0:80",
        ),
        (
            "CMD uv run --no-dev gunicorn shop.wsgi",
            "",
            "uv run --no-dev python manage.py migrate --noinput || exit; exec uv run --no-dev gunicorn shop.wsgi",
        ),
        ('ENTRYPOINT ["/start.sh"]\nCMD gunicorn shop.wsgi', "", None),
        ("CMD ./start.sh", "", None),
        ("CMD python manage.py migrate && gunicorn shop.wsgi", "", None),
    ],
)
def test_adds_migration_to_a_dockerfile_that_only_starts_the_server(
    dockerfile: str, compose: str, command: str | None
) -> None:
    files = DJANGO | {"Dockerfile": f"FROM python\nCOPY . .\nEXPOSE 80\n{dockerfile}\n"}
    if compose:
        files["compose.yaml"] = f"services: {{web: {{build: ., ports: ['80'], {compose}}}}}"
    (web,) = analyze(InMemorySourceTree(files)).components
    assert (web.command or (None,))[-1] == command
    assert web.health
    assert web.health.start_period_s == 600


def test_adds_migration_for_a_project_below_its_dockerfile() -> None:
    image = "FROM python\nCOPY src .\nEXPOSE 80\nCMD gunicorn shop.wsgi\n"
    files = {"requirements.txt": "django", "Dockerfile": image}
    files |= {f"src/{path}": text for path, text in DJANGO.items() if path.endswith(".py")}
    (web,) = analyze(InMemorySourceTree(files)).components
    assert (web.command or ("",))[-1] == f"{MIGRATE_PREFIX}gunicorn shop.wsgi"


def test_migration_waits_for_a_healthy_database() -> None:
    depends_on = "depends_on: {db: {condition: service_started}}"
    compose = f"services: {{web: {{build: ., ports: ['80'], {depends_on}}}, db: {{image: 'postgres:17'}}}}"
    image = "FROM python\nCOPY . .\nCMD gunicorn shop.wsgi\n"
    analysis = analyze(InMemorySourceTree(DJANGO | {"compose.yaml": compose, "Dockerfile": image}))
    assert [(edge.from_, edge.to, edge.condition) for edge in analysis.edges] == [("web", "db", "healthy")]


def test_quotes_factory_call_for_the_shell() -> None:
    image = 'FROM python\nCOPY . .\nEXPOSE 80\nCMD ["gunicorn", "shop.app:create_app()"]\n'
    files = {"requirements.txt": "flask\nalembic", "alembic.ini": "", "shop/app.py": "from flask import Flask\n"}
    (web,) = analyze(InMemorySourceTree(files | {"Dockerfile": image})).components
    assert (web.command or ("",))[-1] == "alembic upgrade head || exit; exec gunicorn 'shop.app:create_app()'"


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
def test_adds_migration_only_with_a_pass_through_entrypoint(entry: str, script: str, *, migrated: bool) -> None:
    image = f"FROM python\nCOPY . .\nEXPOSE 80\nENTRYPOINT {json.dumps(entry.split())}\nCMD gunicorn shop.wsgi\n"
    (web,) = analyze(InMemorySourceTree(DJANGO | {"Dockerfile": image, "bin/start": script})).components
    assert (web.command is not None) == migrated


@pytest.mark.parametrize(
    "services",
    [
        "{web: {build: ., ports: ['80']}, first: {build: ., command: python manage.py migrate}}",
        "{web: {build: ., ports: ['80'], depends_on: {first: {condition: service_completed_successfully}}},"
        " first: {build: ., command: ./first.sh}}",
    ],
)
def test_skips_migration_that_another_component_runs(services: str) -> None:
    files = DJANGO | {"Dockerfile": "FROM python\nCMD gunicorn shop.wsgi\n", "compose.yaml": f"services: {services}"}
    assert not next(one for one in analyze(InMemorySourceTree(files)).components if one.name == "web").command


def test_rails_gets_db_prepare_and_a_secret_key() -> None:
    files = {"Gemfile": "gem 'rails'", "config.ru": "run Rails.application", "db/schema.rb": ""}
    (web,) = analyze(InMemorySourceTree(files)).components
    assert web.build
    assert "bundle exec rails db:prepare || exit; exec bundle exec rails server" in (
        web.build.dockerfile_inline or ""
    )
    key = next(one for one in web.env if one.name == "SECRET_KEY_BASE")
    assert (key.value, key.secret) == ("{secret}{secret}", "keys/secret-key-base"), "Phoenix requires 64 characters"
    with_release = analyze(
        InMemorySourceTree({**files, "Procfile": "web: puma\nrelease: rails db:migrate\n"})
    ).components
    assert not any("db:prepare" in (one.build.dockerfile_inline or "") for one in with_release if one.build)


def test_symfony_runs_in_production_mode_with_migrations() -> None:
    packages = {"symfony/framework-bundle": "7", "doctrine/doctrine-migrations-bundle": "3"}
    files = {"composer.json": json.dumps({"require": packages}), "public/index.php": "", "migrations/1.php": ""}
    config = {"config/packages/framework.yaml": "framework:\n  secret: '%env(APP_SECRET)%'\n"}
    (web,) = analyze(InMemorySourceTree(files | config)).components
    values = {one.name: one.value for one in web.env}
    assert values["APP_SECRET"] == "{secret}"
    assert web.build
    assert 'ENV APP_ENV="prod"' in (web.build.dockerfile_inline or "")
    assert "php bin/console doctrine:migrations:migrate --no-interaction || exit; exec apache2" in (
        web.build.dockerfile_inline or ""
    )


def test_elixir() -> None:
    """A release has no Mix, so the migrator is called directly."""
    files = {
        "mix.exs": 'def project, do: [app: :shop]\n{:phoenix, "1"},\n',
        "lib/shop/repo.ex": "defmodule Shop.Repo do\n",
    }
    migrations = {"priv/repo/migrations/1_make.exs": ""}
    assert dockerfile_command(detect(ElixirDetector(), files).generated_dockerfile) == "./bin/shop start"
    step, _, start = dockerfile_command(detect(ElixirDetector(), files | migrations).generated_dockerfile).partition(
        "; exec "
    )
    up = "Ecto.Migrator.with_repo(Shop.Repo, &Ecto.Migrator.run(&1, :up, all: true))"
    assert (step, start) == (
        f"./bin/shop eval 'Application.load(:shop); {{:ok, _, _}} = {up}' || exit",
        "./bin/shop start",
    )
    assert (
        dockerfile_command(
            detect(
                ElixirDetector(), files | migrations | {"Procfile": "release: bin/shop eval Shop.migrate"}
            ).generated_dockerfile
        )
        == "./bin/shop start"
    )


def test_django_start_script_is_left_unchanged() -> None:
    (web,) = analyze(InMemorySourceTree(DJANGO | {"Procfile": "web: bash run.sh\n"})).components
    assert web.build
    assert 'CMD ["bash", "run.sh"]' in (web.build.dockerfile_inline or "")


def test_own_dockerfile_finds_migration_tool_in_node_modules() -> None:
    manifest = {"dependencies": {"express": "4", "sequelize": "6"}, "devDependencies": {"sequelize-cli": "6"}}
    files = {"package.json": json.dumps(manifest), "index.js": "require('express')().listen(80)"}
    files |= {"Dockerfile": "FROM node:20\nCOPY . .\nEXPOSE 80\nCMD node index.js\n", "migrations/1.js": ""}
    (api,) = analyze(InMemorySourceTree(files)).components
    assert (api.command or (None,))[
        -1
    ] == "PATH=$PWD/node_modules/.bin:$PATH sequelize db:migrate || exit; exec node index.js"


ALEMBIC = {"requirements.txt": "flask\nalembic\ngunicorn\n", "app.py": FLASK, "alembic.ini": ""}
PRISMA = {
    "package.json": json.dumps(
        {"scripts": {"start": "node index.js"}, "dependencies": {"express": "4", "prisma": "6"}}
    ),
    "index.js": SERVER,
    "prisma/schema.prisma": "",
}
LARAVEL = {
    "composer.json": json.dumps({"require": {"laravel/framework": "^11"}}),
    "artisan": "",
    "public/index.php": "<?php",
    "database/migrations/1.php": "<?php",
}
SYMFONY = {
    "composer.json": json.dumps(
        {"require": {"symfony/framework-bundle": "7", "doctrine/doctrine-migrations-bundle": "3"}}
    ),
    "public/index.php": "<?php",
    "migrations/1.php": "<?php",
}
FLASK_MIGRATE = {"requirements.txt": "flask\nflask-migrate\ngunicorn\n", "app.py": FLASK, "migrations/env.py": ""}
DJANGO = {
    "requirements.txt": "django\ngunicorn\n",
    "manage.py": "import os\nos.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')\n",
    "shop/settings.py": "STATIC_ROOT = 'static'\n",
    "shop/wsgi.py": "",
}
RAILS = {"Gemfile": "gem 'rails'", "config.ru": "run Rails.application", "db/schema.rb": ""}
PHOENIX = {
    "mix.exs": 'def project, do: [app: :shop]\n{:phoenix, "1"},\n',
    "lib/shop/repo.ex": "defmodule Shop.Repo do\n",
    "priv/repo/migrations/1_make.exs": "",
}


def express_project(package: str, file: str) -> dict[str, str]:
    manifest = {"scripts": {"start": "node index.js"}, "dependencies": {"express": "4", package: "1"}}
    return {"package.json": json.dumps(manifest), "index.js": SERVER, file: ""}


OWN_DOCKERFILE = 'FROM python:3.12\nCOPY . .\nEXPOSE 8000\nCMD ["gunicorn", "app:app"]\n'


# Each project, with the start of its migration command and of its server command.
MIGRATING_PROJECTS = {
    "alembic": (ALEMBIC, "alembic", "gunicorn"),
    "own-dockerfile": (ALEMBIC | {"Dockerfile": OWN_DOCKERFILE}, "alembic", "gunicorn"),
    "compound-command": (ALEMBIC | {"Procfile": "web: true; gunicorn app:app\n"}, "alembic", "gunicorn"),
    "prestart-script": (ALEMBIC | {"prestart.sh": "alembic upgrade head\ntrue\n"}, "alembic", "gunicorn"),
    "prestart-data-migration": (
        ALEMBIC | {"prestart.sh": "alembic upgrade head\npython migrate_orders.py\n"},
        "python migrate_orders.py",
        "gunicorn",
    ),
    "flask-migrate": (FLASK_MIGRATE, "flask", "gunicorn"),
    "django": (DJANGO, "python manage.py migrate", "gunicorn"),
    "django-procfile": (DJANGO | {"Procfile": "web: gunicorn shop.wsgi\n"}, "python manage.py migrate", "gunicorn"),
    "django-own-dockerfile": (DJANGO | {"Dockerfile": OWN_DOCKERFILE}, "python manage.py migrate", "gunicorn"),
    "prisma": (PRISMA, "prisma", "node"),
    "knex": (express_project("knex", "knexfile.js"), "knex", "node"),
    "sequelize": (express_project("sequelize-cli", "migrations/1.js"), "sequelize", "node"),
    "drizzle": (express_project("drizzle-kit", "drizzle.config.ts"), "drizzle-kit", "node"),
    "laravel": (LARAVEL, "php artisan migrate", "apache2-foreground"),
    "doctrine": (SYMFONY, "php bin/console doctrine", "apache2-foreground"),
    "rails": (RAILS, "bundle exec rails db:prepare", "bundle exec rails server"),
    "ecto": (PHOENIX, "shop eval", "shop start"),
}


@pytest.mark.parametrize("status", [0, 3])
@pytest.mark.parametrize("project", MIGRATING_PROJECTS)
def test_server_starts_only_after_a_successful_migration(project: str, status: int, tmp_path: Path) -> None:
    files, migration, server = MIGRATING_PROJECTS[project]
    [web] = [c for c in analyze(InMemorySourceTree(files)).components if c.build]
    assert web.build
    command = web.command or json.loads((web.build.dockerfile_inline or "").rpartition("\nCMD ")[2])
    stub = f'#!/bin/sh\ncase "${{0##*/}} $*" in "{migration}"*) exit {status};; "{server}"*) echo serving;; esac\n'
    (tmp_path / "bin").mkdir()
    for program in {"alembic", migration.split()[0], server.split()[0]}:
        (tmp_path / "bin" / program).write_text(stub)
        (tmp_path / "bin" / program).chmod(0o755)
    (tmp_path / "prestart.sh").write_text(files.get("prestart.sh", ""))
    env = {"PATH": f"{tmp_path}/bin:/usr/bin:/bin"}
    done = subprocess.run(command, cwd=tmp_path, env=env, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (status, "" if status else "serving\n")
