"""Detection of migration commands, and their place in the release phase."""

import json
import shlex

import pytest

from iarnet.analysis.ecosystems.go.detector import GoDetector
from iarnet.analysis.ecosystems.node.detector import NodeDetector
from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.planning.release_phase import format_command
from tests.unit.analysis.ecosystems.detection import detect

SERVER = "const app = require('express')()\napp.listen(3000)\n"
FLASK = "from flask import Flask\napp = Flask(__name__)\n"


def node_migration(*packages: str, scripts: dict[str, str] | None = None) -> str:
    scripts = {"start": "node index.js"} | (scripts or {})
    package = {"scripts": scripts, "dependencies": {"express": "4", **dict.fromkeys(packages, "1")}}
    files = {"package.json": json.dumps(package), "index.js": SERVER, "prisma/schema.prisma": "", "knexfile.js": ""}
    files |= {"drizzle.config.ts": "", "migrations/1.js": "", "lib/db/meta/_journal.json": ""}
    return find_migration(files)


def python_migration(*packages: str, **more: str) -> str:
    files = {"requirements.txt": "\n".join(("flask", *packages)), "app.py": FLASK, "alembic.ini": ""}
    return find_migration(files | {"migrations/env.py": ""} | more)


def find_migration(files: dict[str, str]) -> str:
    """Return the migration command that runs by default. Only one component may have one."""
    releases = [each.release for each in analyze(InMemorySourceTree(files)).components]
    [command] = [each.migration for each in releases if each.migration and each.migrate != "never"] or [()]
    return format_command(command)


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
    assert node_migration(package) == step
    assert node_migration() == ""
    assert node_migration(package, scripts={"postinstall": f"npx {step}"}) == ""


@pytest.mark.parametrize(
    ("build", "remaining"),
    [
        ("prisma generate && prisma migrate deploy && tsc", "prisma generate && tsc"),
        ("run-s db:migrate build:next", "run-s build:next"),
        ("tsx lib/db/migrate && next build", "next build"),
        ("prisma db push", "true"),
    ],
)
def test_moves_migrations_from_the_build_to_the_release_phase(build: str, remaining: str) -> None:
    """No database is reachable during the build."""
    package = {"scripts": {"start": "node index.js", "build": build}, "dependencies": {"express": "4", "prisma": "6"}}
    files = {"package.json": json.dumps(package), "index.js": SERVER, "prisma/schema.prisma": ""}
    dockerfile = detect(NodeDetector(), files).generated_dockerfile or ""
    changed = f"RUN npm pkg set {shlex.quote(f'scripts.build={remaining}')}\n"
    assert dockerfile.index("COPY . .") < dockerfile.index(changed) < dockerfile.index('"run", "build"')
    assert find_migration(files) == "prisma db push"


def test_drizzle_without_migrations_pushes_the_schema() -> None:
    package = {"scripts": {"start": "node index.js"}, "dependencies": {"express": "4", "drizzle-kit": "1"}}
    files = {"package.json": json.dumps(package), "index.js": SERVER}
    assert find_migration({**files, "drizzle.config.ts": ""}) == "drizzle-kit push"
    assert find_migration(files) == ""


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
    assert find_migration(files) == "prisma migrate deploy"
    assert "--omit=dev" not in dockerfile, "the Prisma CLI is a development dependency"


def test_python() -> None:
    assert python_migration("alembic") == "alembic upgrade head"
    assert python_migration("flask-migrate", "alembic") == "flask --app app:app db upgrade"
    assert python_migration("flask-migrate", Procfile="web: python app.py") == "flask --app app.py db upgrade"
    assert python_migration("flask-migrate", Procfile="web: flask run") == "flask --app app.py db upgrade"
    assert python_migration("alembic", Procfile="web: alembic upgrade head && gunicorn app:app") == ""
    assert python_migration("alembic", Procfile="release: alembic upgrade head\nweb: x\n") == ""
    assert python_migration("alembic", Procfile="worker: celery -A app worker\nweb: x") == "alembic upgrade head"
    script = {"scripts/prestart.sh": "alembic upgrade head\npython app/first_user.py\n"}
    assert python_migration("alembic", **script) == "bash -e scripts/prestart.sh || alembic upgrade head"
    assert python_migration("alembic", **{"prestart.sh": "echo\n"}) == "alembic upgrade head"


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
MIGRATE = "python manage.py migrate --noinput"


@pytest.mark.parametrize(
    "start",
    [
        "gunicorn shop.wsgi",
        "python manage.py runserver 0.0.0.0:8000 --noreload",
        "python manage.py collectstatic --noinput && gunicorn shop.wsgi",
        "python manage.py makemigrations && gunicorn shop.wsgi",
        "bash run.sh",
    ],
)
def test_django_is_migrated_whatever_the_start_command_is(start: str) -> None:
    assert find_migration(DJANGO | {"Procfile": f"web: {start}\n", "run.sh": "gunicorn shop.wsgi\n"}) == MIGRATE


@pytest.mark.parametrize(
    ("dockerfile", "compose", "command"),
    [
        ("CMD gunicorn shop.wsgi -b :$PORT", "", MIGRATE),
        ('CMD ["sleep", "9"]', "command: python manage.py runserver 0:80", MIGRATE),
        (
            "CMD gunicorn shop.wsgi",
            "command: python /code/manage.py runserver 0:80, volumes: ['.:/code']",
            "python /code/manage.py migrate --noinput",
        ),
        ("CMD uv run --no-dev gunicorn shop.wsgi", "", f"uv run --no-dev {MIGRATE}"),
        ("CMD /opt/venv/bin/gunicorn shop.wsgi", "", f"export PATH=/opt/venv/bin:$PATH; {MIGRATE}"),
        ('ENTRYPOINT ["/start.sh"]\nCMD gunicorn shop.wsgi', "", MIGRATE),
        ("CMD ./start.sh", "", MIGRATE),
        ("CMD python manage.py migrate && gunicorn shop.wsgi", "", ""),
    ],
)
def test_migration_follows_the_repositorys_dockerfile(dockerfile: str, compose: str, command: str) -> None:
    files = DJANGO | {"Dockerfile": f"FROM python\nCOPY . .\nEXPOSE 80\n{dockerfile}\n"}
    if compose:
        files["compose.yaml"] = f"services: {{web: {{build: ., ports: ['80'], {compose}}}}}"
    assert find_migration(files) == command


def test_migration_finds_a_project_below_the_root() -> None:
    files = {f"src/{path}" if path.endswith(".py") else path: text for path, text in DJANGO.items()}
    assert find_migration(files) == f"cd src && {MIGRATE}"
    files["Dockerfile"] = "FROM python\nCOPY src .\nEXPOSE 80\nCMD gunicorn shop.wsgi\n"
    assert find_migration(files) == f"[ -f manage.py ] || cd src || exit 127; {MIGRATE}"


@pytest.mark.parametrize(
    ("script", "migrate", "keeps_entrypoint"),
    [
        ('export A=b\nexec "$@"\n', "internal", True),
        ('./manage.py migrate\nexec "$@"\n', "never", False),
        ('if [ "$1" = web ]; then ./web; fi\nexec "$@"\n', "internal", False),
        ("exec gunicorn shop.wsgi\n", "internal", False),
    ],
)
def test_keeps_only_a_pass_through_entrypoint(script: str, migrate: str, *, keeps_entrypoint: bool) -> None:
    image = 'FROM python\nCOPY . .\nEXPOSE 80\nENTRYPOINT ["/bin/start"]\nCMD gunicorn shop.wsgi\n'
    files = DJANGO | {"Dockerfile": image, "bin/start": f"#!/bin/sh\n{script}"}
    (web,) = analyze(InMemorySourceTree(files)).components
    assert (web.release.migrate, web.release.keeps_entrypoint) == (migrate, keeps_entrypoint)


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
    assert find_migration(files) == ""


def test_rails_gets_db_prepare_and_a_secret_key() -> None:
    files = {"Gemfile": "gem 'rails'", "config.ru": "run Rails.application", "db/schema.rb": ""}
    (web,) = analyze(InMemorySourceTree(files)).components
    assert find_migration(files) == "bundle exec rails db:prepare"
    key = next(one for one in web.env if one.name == "SECRET_KEY_BASE")
    assert (key.value, key.secret) == ("{secret}{secret}", "keys/secret-key-base"), "Phoenix requires 64 characters"
    assert find_migration({**files, "Procfile": "web: puma\nrelease: rails db:migrate\n"}) == ""


def test_symfony_runs_in_production_mode_with_migrations() -> None:
    packages = {"symfony/framework-bundle": "7", "doctrine/doctrine-migrations-bundle": "3"}
    files = {"composer.json": json.dumps({"require": packages}), "public/index.php": "", "migrations/1.php": ""}
    config = {"config/packages/framework.yaml": "framework:\n  secret: '%env(APP_SECRET)%'\n"}
    (web,) = analyze(InMemorySourceTree(files | config)).components
    values = {one.name: one.value for one in web.env}
    assert values["APP_SECRET"] == "{secret}"
    assert web.build
    assert 'ENV APP_ENV="prod"' in (web.build.dockerfile_inline or "")
    assert find_migration(files) == "php bin/console doctrine:migrations:migrate --no-interaction"


def test_elixir() -> None:
    """A release has no Mix, so the migrator is called directly."""
    files = {
        "mix.exs": 'def project, do: [app: :shop]\n{:phoenix, "1"},\n',
        "lib/shop/repo.ex": "defmodule Shop.Repo do\n",
    }
    migrations = {"priv/repo/migrations/1_make.exs": ""}
    up = "Ecto.Migrator.with_repo(Shop.Repo, &Ecto.Migrator.run(&1, :up, all: true))"
    assert find_migration(files) == ""
    assert find_migration(files | migrations) == f"./bin/shop eval 'Application.load(:shop); {{:ok, _, _}} = {up}'"
    assert find_migration(files | migrations | {"Procfile": "release: bin/shop eval Shop.migrate"}) == ""


def test_django_start_script_is_left_unchanged() -> None:
    (web,) = analyze(InMemorySourceTree(DJANGO | {"Procfile": "web: bash run.sh\n"})).components
    assert web.build
    assert 'CMD ["bash", "run.sh"]' in (web.build.dockerfile_inline or "")


def test_own_dockerfile_finds_migration_tool_in_node_modules() -> None:
    manifest = {"dependencies": {"express": "4", "sequelize": "6"}, "devDependencies": {"sequelize-cli": "6"}}
    files = {"package.json": json.dumps(manifest), "index.js": "require('express')().listen(80)"}
    files |= {"Dockerfile": "FROM node:20\nCOPY . .\nEXPOSE 80\nCMD node index.js\n", "migrations/1.js": ""}
    assert find_migration(files) == "PATH=$PWD/node_modules/.bin:$PATH sequelize db:migrate"
