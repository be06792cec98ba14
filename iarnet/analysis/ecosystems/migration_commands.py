"""Commands that run database migrations, which a developer would run by hand before the first start."""

import re
import shlex
from collections.abc import Collection, Iterator
from posixpath import dirname, relpath

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.ecosystems.manifests import get_nested_mapping, get_nested_string, join_path
from iarnet.analysis.ecosystems.node.manifests import NodeProject
from iarnet.analysis.ecosystems.node.workspace_libraries import find_workspace_libraries
from iarnet.models.source_rewrite import SourceRewrite

_MIGRATION_COMMAND = re.compile(
    r"^[^#\n]*(?:migrat|\bdb[: ](?:push|upgrade|prepare|sync)|drizzle-kit push|alembic\b)", re.MULTILINE
)
_LIFECYCLE_SCRIPTS = ("prestart", "start", "postinstall", "heroku-postbuild")
SETUP_SCRIPT = re.compile(r"(?:db[:_-])?(?:seed|migrate)|db[:_-]?(?:setup|init)|(?:setup|init|create|seed)[:_-]?db")
"""The name of a script in `package.json` that prepares a database."""
_PRESTART_SCRIPTS = ("prestart.sh", "scripts/prestart.sh")
APP_OBJECT = re.compile(r"\b([A-Za-z_][\w.]*):[A-Za-z_]\w*(?:\(\))?(?=\s|$)")


def runs_migrations(command: str) -> bool:
    """Return whether a command or script runs database migrations outside a comment."""
    return _MIGRATION_COMMAND.search(command) is not None


def node_migration_command(files: RepoFiles, project: NodeProject) -> str:
    """Return the migration command for Prisma, Knex, Sequelize or Drizzle, or an empty string."""
    root, dependencies = project.working_dir, project.all_dependencies
    if any(_MIGRATION_COMMAND.search(project.scripts.get(name, "")) for name in _LIFECYCLE_SCRIPTS):
        return ""
    if "prisma" in dependencies:
        configured = get_nested_string(get_nested_mapping(project.package, "prisma"), "schema")
        candidates = (configured, "prisma/schema.prisma", "schema.prisma")
        schema = next((path for path in candidates if path and files.exists(join_path(root, path))), "")
        migrations = files.paths(join_path(root, join_path(dirname(schema), "migrations")))
        return ("prisma migrate deploy" if migrations else "prisma db push") if schema else ""
    if schema := _workspace_library_command(files, project):
        return schema
    if "knex" in dependencies and any(
        files.exists(join_path(root, f"knexfile.{kind}")) for kind in ("js", "cjs", "mjs")
    ):
        return "knex migrate:latest"
    if "sequelize-cli" in dependencies and files.paths(join_path(root, "migrations"), 1):
        return "sequelize db:migrate"
    return _drizzle_command(files, root) if "drizzle-kit" in dependencies else ""


def _drizzle_command(files: RepoFiles, root: str) -> str:
    if not any(files.exists(join_path(root, f"drizzle.config.{kind}")) for kind in _DRIZZLE_CONFIG_SUFFIXES):
        return ""
    return "drizzle-kit migrate" if files.find_by_name(("_journal.json",), root) else "drizzle-kit push"


_DRIZZLE_CONFIG_SUFFIXES = ("ts", "js", "mts", "mjs", "cjs", "json")


def _workspace_library_command(files: RepoFiles, project: NodeProject) -> str:
    """Return the migration command of the workspace library that owns the schema and its tools."""
    if project.working_dir == project.context:
        return ""
    for library in find_workspace_libraries(files, project.context, project.root):
        command = _drizzle_command(files, library)
        if files.exists(join_path(library, "prisma/schema.prisma")):
            migrated = files.paths(join_path(library, "prisma/migrations"))
            command = "prisma migrate deploy" if migrated else "prisma db push"
        if command:
            return f"env -C {relpath(library, project.root)} npx {command}"
    return ""


def strip_build_migrations(project: NodeProject, build: str | None) -> Iterator[SourceRewrite]:
    """Yield rewrites that remove migration steps from the build scripts, as no database is reachable in a build."""
    for name in (f"pre{build}", build, f"post{build}") if build else ():
        text = project.scripts.get(name, "")
        if runs_migrations(text):
            new, reason = (
                _without_migrations(text),
                f"The {name} script migrates a database that a build cannot reach",
            )
            step = f"npm pkg set {shlex.quote(f'scripts.{name}={new}')}"
            yield SourceRewrite(file=project.manifest_path, old=text, new=new, reason=reason, step=step)


def _without_migrations(script: str) -> str:
    steps = [
        _MIGRATION_ARGUMENT.sub("", step) if _SCRIPT_RUNNER.match(step) else step
        for step in re.split(r"\s*&&\s*", script)
    ]
    remaining = " && ".join(step for step in steps if not runs_migrations(step))
    return " ".join(remaining.split()) or "true"  # A Dockerfile instruction must be one line.


_SCRIPT_RUNNER = re.compile(r"\s*(?:run-s|npm-run-all)\b")
_MIGRATION_ARGUMENT = re.compile(r"\s(?=\S*(?:migrat|db:(?:push|sync)))\S+")
"""A migration script among the arguments of a script runner: `run-s db:migrate build:next`."""


def python_migration_command(files: RepoFiles, root: str, dependencies: Collection[str], app: str) -> str:
    """Return the migration command for Flask-Migrate or Alembic, or an empty string.

    Flask needs the `app`: an object in WSGI notation (`shop.web:app`), or a file.
    """
    if "flask-migrate" in dependencies and files.paths(join_path(root, "migrations"), 1) and app:
        return f"flask --app {shlex.quote(app)} db upgrade"
    if "alembic" in dependencies and files.exists(join_path(root, "alembic.ini")):
        script = next(
            (path for path in _PRESTART_SCRIPTS if runs_migrations(files.text(join_path(root, path)) or "")), ""
        )
        return _prestart_command(script, files.text(join_path(root, script)) or "") if script else _ALEMBIC_UPGRADE
    return ""


def _prestart_command(path: str, text: str) -> str:
    """Return the command for a prestart script, which migrates and may also create the first user.

    Without `-e`, its last command would hide a failed migration. The image may be unable to run the script, so plain
    Alembic is the fallback, unless the script has other migrations whose failure that would hide.
    """
    lines = (line.strip() for line in text.splitlines())
    migrations = [line for line in lines if runs_migrations(line) and not _MESSAGE.fullmatch(line)]
    is_plain = all(_PLAIN_UPGRADE.fullmatch(line) for line in migrations)
    return f"bash -e {path} || {_ALEMBIC_UPGRADE}" if is_plain else f"bash -e {path}"


_ALEMBIC_UPGRADE = "alembic upgrade head"
_PLAIN_UPGRADE = re.compile(rf"(?:\w{{1,10}} run |python3? -m )?{_ALEMBIC_UPGRADE}")
_MESSAGE = re.compile(r"echo [^;&|]*")


def php_migration_command(files: RepoFiles, root: str, dependencies: Collection[str]) -> str:
    """Return the migration command for Laravel or Doctrine, or an empty string."""
    if files.exists(join_path(root, "artisan")) and files.paths(join_path(root, "database/migrations"), 1):
        return "php artisan migrate --force"
    if "doctrine/doctrine-migrations-bundle" in dependencies and files.paths(join_path(root, "migrations"), 1):
        return "php bin/console doctrine:migrations:migrate --no-interaction"
    return ""


def rails_migration_command(files: RepoFiles, root: str) -> str:
    """Return the command that prepares the Rails database, or an empty string without schema or migrations."""
    has_schema = any(files.exists(join_path(root, f"db/{name}")) for name in ("schema.rb", "structure.sql"))
    return "bundle exec rails db:prepare" if has_schema or files.paths(join_path(root, "db/migrate"), 1) else ""


def elixir_migration_command(files: RepoFiles, root: str, app: str) -> str:
    """Return the command that runs Ecto migrations, or an empty string.

    A release has no Mix, so it calls the migrator directly (https://hexdocs.pm/ecto_sql/Ecto.Migrator.html).
    """
    repository = r"^\s{0,9}defmodule\s{1,9}([\w.]{0,100}Repo)\s{1,9}do"
    found = next(iter(files.grep(repository, join_path(root, "lib"), (".ex",))), None)
    if found is None or not files.paths(join_path(root, "priv/repo/migrations"), 1):
        return ""
    up = f"Ecto.Migrator.with_repo({found.groups[0]}, &Ecto.Migrator.run(&1, :up, all: true))"
    # `with_repo` returns an error instead of raising it if the repository does not start.
    return f"./bin/{app} eval 'Application.load(:{app}); {{:ok, _, _}} = {up}'"
