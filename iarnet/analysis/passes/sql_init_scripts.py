"""SQL schema and seed files that users would otherwise load by hand before the first start."""

import re
from collections.abc import Iterator
from posixpath import basename, dirname

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import FieldEvidence, RepoFiles
from iarnet.analysis.component_names import to_component_name
from iarnet.analysis.directory_roles import is_auxiliary_dir
from iarnet.analysis.ecosystems.migration_commands import runs_migrations
from iarnet.models.container import MAX_FILE_BYTES, ContainerFile

_MAX_DEPTH = 4
_INIT_DIR = "/docker-entrypoint-initdb.d"
_MYSQL_IGNORE_ERRORS = ContainerFile(
    name="ignore-errors", path="/etc/mysql/conf.d/ignore-errors.cnf", value="[mysql]\nforce\n"
)
"""By default the image aborts at the first SQL error, leaving a half-initialized database that rejects logins."""
_SOURCE_SUFFIXES = (
    ".py",
    ".js",
    ".mjs",
    ".cjs",
    ".ts",
    ".go",
    ".java",
    ".kt",
    ".rb",
    ".php",
    ".rs",
    ".cs",
    ".yml",
    ".properties",
)
_CREATE_TABLE = re.compile(r"(?i)\bCREATE TABLE (?:IF NOT EXISTS )?([\w.\"`]{1,80})")
_NOT_INITIAL_SCHEMA = re.compile(r"(?i)migration|backup|update|upgrade|drop|\btest|sample|old|down\.sql$")
_ADMIN_STATEMENTS = re.compile(
    r"^[ \t]{0,9}(?:(?:CREATE|DROP|ALTER) (?:DATABASE|SCHEMA|USER|ROLE)|USE|GRANT|FLUSH)\b[^;]{0,2000};"
    r"|^\\c(?:onnect)?\b.{0,200}$",
    re.IGNORECASE | re.MULTILINE,
)
"""Statements to strip, because the database and its users already exist."""


def add_sql_init_scripts(files: RepoFiles, app: AppDraft) -> None:
    """Add the repository's SQL files as init scripts of each added MySQL or PostgreSQL database.

    The image runs them when its data directory is empty. This is skipped if any component runs migrations.
    """
    if app.declared_by not in ("", "compose") or any(_runs_migrations(draft) for draft in app.drafts):
        return
    for database in app.drafts:
        key = database.service.key if database.service and database.inferred else ""
        adapt = {"mysql": _adapt_for_mysql, "postgres": _adapt_for_postgres}.get(key)
        scripts = (list(_select_scripts(files)) or _join_migrations(files, app, database)) if adapt else []
        for number, (path, text) in enumerate(scripts):
            name = f"{number:02}-{to_component_name(basename(path)[:-4])}.sql"
            file = ContainerFile(name=name, path=f"{_INIT_DIR}/{name}", value=adapt(text) if adapt else text)
            database.add_file(file)
            database.add_evidence(FieldEvidence("files", name, path), "sql_init_scripts")
        if key == "mysql" and len(database.facts.get("files", ())) > 0:
            database.add_file(_MYSQL_IGNORE_ERRORS)


def find_sql_database_name(files: RepoFiles) -> str:
    """Return the database name that the repository's SQL files create or use, or `""`."""
    names = (found[1] for path in _candidate_files(files) if (found := _DATABASE_NAME.search(files.text(path) or "")))
    return next(names, "")


_DATABASE_NAME = re.compile(r"(?im)^\s{0,9}(?:USE|CREATE DATABASE(?: IF NOT EXISTS)?)\s{1,9}[`\"]?(\w{1,60})")


def _runs_migrations(draft: ComponentDraft) -> bool:
    build = draft.build
    start = ((build and build.dockerfile_inline) or "").rpartition("CMD ")[2]
    commands = (start, draft.facts.get("pre_deploy_command", ""), draft.facts.get("release_command", ""))
    return any(map(runs_migrations, commands)) or bool(draft.profile and draft.profile.migration_command)


def _select_scripts(files: RepoFiles) -> Iterator[tuple[str, str]]:
    """Yield (path, text) for the first file that creates each table, then for the seed files next to those."""
    texts = {
        path: text
        for path in _candidate_files(files)
        if (text := files.text(path)) and len(text) < MAX_FILE_BYTES * 0.9
    }
    for path in [
        path
        for path in texts
        if any(
            not match.path.startswith(".")  # such as the configuration of CI
            for match in files.grep(re.escape(basename(path)), ".", _SOURCE_SUFFIXES, literals=(".sql",))
        )
    ]:
        del texts[path]  # The application runs this file itself.
    created: set[str] = set()
    directories = set()
    for path in sorted(texts, key=lambda path: (path.count("/"), path)):
        tables = {name.strip('`"').lower() for name in _CREATE_TABLE.findall(texts[path])}
        if tables and created.isdisjoint(tables):
            created |= tables
            directories.add(dirname(path))
            yield path, texts[path]
    for path, text in texts.items():
        if (
            dirname(path) in directories
            and not _CREATE_TABLE.search(text)
            and re.search(r"(?i)\bINSERT INTO\b", text)
        ):
            yield path, text


def _join_migrations(files: RepoFiles, app: AppDraft, database: ComponentDraft) -> list[tuple[str, str]]:
    """Return, as one script, the migrations that a Go developer applies by hand with `migrate` or `goose`."""
    clients = [draft for draft in app.drafts if draft.profile and draft.profile.ecosystem == "go"]
    if app.declared_by or not clients or not all(draft.generated_dockerfile for draft in clients):
        return []
    texts = {path: files.text(path) or "" for path in files.find_by_suffix((".sql",), depth=_MAX_DEPTH + 1)[:500]}
    paths = [path for path, text in texts.items() if path.endswith(".up.sql") or "+goose Up" in text]
    paths.sort(key=lambda path: (len(re.split(r"\D", basename(path))[0]), path))
    script = "\n".join(texts[path].partition("-- +goose Down")[0] for path in paths)
    if len({*map(dirname, paths)}) != 1 or len(script.encode()) > MAX_FILE_BYTES * 0.9:
        return []
    if any(files.grep(r"[mM]igrat|goose", ".", (".go",), literals=("igrat", "goose"))):
        return []
    message = (
        f"No program in the repository applies the migrations up to {basename(paths[-1])}, so they run only when "
        f"{database.name} is created. Apply any that you add later yourself, or set a `release_command` that does."
    )
    database.warn("manual-migrations", message, paths[-1])
    return [(paths[0], script)]


def _candidate_files(files: RepoFiles) -> list[str]:
    return [
        p
        for p in files.find_by_suffix((".sql",), depth=_MAX_DEPTH)
        if not _NOT_INITIAL_SCHEMA.search(p) and not is_auxiliary_dir(dirname(files.strip_base(p)))
    ]


def _adapt_for_mysql(text: str) -> str:
    text = re.sub(
        r"(?i)\bCREATE TABLE (?!IF NOT EXISTS)", "CREATE TABLE IF NOT EXISTS ", _ADMIN_STATEMENTS.sub("", text)
    )
    return "SET FOREIGN_KEY_CHECKS = 0;\n" + re.sub(r"(?im)^(\s{0,9})INSERT INTO\b", r"\1INSERT IGNORE INTO", text)


def _adapt_for_postgres(text: str) -> str:
    return "\\set ON_ERROR_STOP off\n" + _ADMIN_STATEMENTS.sub("", text)
