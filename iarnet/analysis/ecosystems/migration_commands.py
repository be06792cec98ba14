"""The tables of a database that has just been made: what people do by hand before a program's first start.

It comes before each start of a program that is built here, unless a command of the repository does it. Where nothing
is left to do these tools do nothing, and one that fails keeps no program from its own start.
"""

import re
import shlex
from collections.abc import Collection, Iterator
from posixpath import dirname, relpath

from iarnet.analysis.base import Files
from iarnet.analysis.ecosystems.manifests import join, table, text_at
from iarnet.analysis.ecosystems.node.libraries import libraries
from iarnet.analysis.ecosystems.node.manifests import NodeProject

_DONE = re.compile(
    r"^[^#\n]*(?:migrat|\bdb[: ](?:push|upgrade|prepare|sync)|drizzle-kit push|alembic\b)", re.MULTILINE
)
_HOOKS = ("prestart", "start", "postinstall", "heroku-postbuild")
_PRESTART = ("prestart.sh", "scripts/prestart.sh")
_MODULE = re.compile(r"\b([A-Za-z_][\w.]*):[A-Za-z_]\w*(?:\(\))?(?=\s|$)")


def before(start: str, step: str, elsewhere: str) -> str:
    """`elsewhere`: what else the repository has run."""
    return f"{step}; {start}" if step and not makes_tables(start) and not makes_tables(elsewhere) else start


def makes_tables(command: str) -> bool:
    return _DONE.search(command) is not None


def released(files: Files, root: str) -> str:
    return files.text(join(root, "Procfile")) or ""


def of_node(files: Files, project: NodeProject) -> str:
    """The command, or nothing."""
    root, known = project.home, project.everything
    if any(_DONE.search(project.scripts.get(name, "")) for name in _HOOKS):
        return ""
    if "prisma" in known:
        named = text_at(table(project.package, "prisma"), "schema")
        usual = (named, "prisma/schema.prisma", "schema.prisma")
        schema = next((path for path in usual if path and files.exists(join(root, path))), "")
        migrations = files.paths(join(root, join(dirname(schema), "migrations")))
        return ("prisma migrate deploy" if migrations else "prisma db push") if schema else ""
    if schema := _neighbours_schema(files, project):
        return schema
    if "knex" in known and any(files.exists(join(root, f"knexfile.{kind}")) for kind in ("js", "cjs", "mjs")):
        return "knex migrate:latest"
    if "sequelize-cli" in known and files.paths(join(root, "migrations"), 1):
        return "sequelize db:migrate"
    return _by_drizzle(files, root) if "drizzle-kit" in known else ""


def _by_drizzle(files: Files, root: str) -> str:
    if not any(files.exists(join(root, f"drizzle.config.{kind}")) for kind in _DRIZZLE):
        return ""
    return "drizzle-kit migrate" if files.named(("_journal.json",), root) else "drizzle-kit push"


_DRIZZLE = ("ts", "js", "mts", "mjs", "cjs", "json")


def _neighbours_schema(files: Files, project: NodeProject) -> str:
    """In the library of the workspace that the program reaches its database by. Its tools are there."""
    if project.home == project.context:
        return ""
    for library in libraries(files, project.context, project.root):
        command = _by_drizzle(files, library)
        if files.exists(join(library, "prisma/schema.prisma")):
            migrated = files.paths(join(library, "prisma/migrations"))
            command = "prisma migrate deploy" if migrated else "prisma db push"
        if command:
            return f"env -C {relpath(library, project.root)} npx {command}"
    return ""


def put_off(project: NodeProject, build: str | None) -> Iterator[str]:
    """Commands that take the steps which make tables out of a build's scripts: no database answers while an image is
    made."""
    for name in (f"pre{build}", build, f"post{build}") if build else ():
        text = project.scripts.get(name, "")
        if makes_tables(text):
            yield f"npm pkg set {shlex.quote(f'scripts.{name}={_without_tables(text)}')}"


def _without_tables(script: str) -> str:
    steps = [_LISTED.sub("", step) if _LISTING.match(step) else step for step in re.split(r"\s*&&\s*", script)]
    left = " && ".join(step for step in steps if not makes_tables(step))
    return " ".join(left.split()) or "true"  # in one line, as a Dockerfile wants it


_LISTING = re.compile(r"\s*(?:run-s|npm-run-all)\b")
_LISTED = re.compile(r"\s(?=\S*(?:migrat|db:(?:push|sync)))\S+")
"""`run-s db:migrate build:next`."""


def of_python(files: Files, root: str, dependencies: Collection[str], start: str) -> str:
    """The command, or nothing. `start`: names the application as servers do, `shop.web:app`."""
    served = _MODULE.search(start)
    if "flask-migrate" in dependencies and files.paths(join(root, "migrations"), 1) and served:
        return f"flask --app {served[0]} db upgrade"
    if "alembic" in dependencies and files.exists(join(root, "alembic.ini")):
        # Such a script makes the first user, too. An image may lack it.
        script = next((path for path in _PRESTART if makes_tables(files.text(join(root, path)) or "")), "")
        return f"bash {script} || alembic upgrade head" if script else "alembic upgrade head"
    return ""


def of_php(files: Files, root: str, dependencies: Collection[str]) -> str:
    """The command, or nothing."""
    if makes_tables(released(files, root)):
        return ""
    if files.exists(join(root, "artisan")) and files.paths(join(root, "database/migrations"), 1):
        return "php artisan migrate --force"
    if "doctrine/doctrine-migrations-bundle" in dependencies and files.paths(join(root, "migrations"), 1):
        return "php bin/console doctrine:migrations:migrate --no-interaction"
    return ""


def of_rails(files: Files, root: str) -> str:
    """The command, or nothing."""
    known = any(files.exists(join(root, f"db/{name}")) for name in ("schema.rb", "structure.sql"))
    return "bundle exec rails db:prepare" if known or files.paths(join(root, "db/migrate"), 1) else ""


def of_elixir(files: Files, root: str, app: str) -> str:
    """The command, or nothing: a release has no Mix (https://hexdocs.pm/ecto_sql/Ecto.Migrator.html)."""
    repository = r"^\s{0,9}defmodule\s{1,9}([\w.]{0,100}Repo)\s{1,9}do"
    found = next(iter(files.grep(repository, join(root, "lib"), (".ex",))), None)
    if found is None or not files.paths(join(root, "priv/repo/migrations"), 1):
        return ""
    up = f"Ecto.Migrator.with_repo({found.groups[0]}, &Ecto.Migrator.run(&1, :up, all: true))"
    return f"./bin/{app} eval 'Application.load(:{app}); {up}'"
