"""Upgrades a database to the current schema, and refuses schemas that this version cannot use (decision 0346)."""

import os
import re
import sqlite3
from contextlib import closing, suppress
from pathlib import Path

from sqlalchemy import Connection, inspect, text

from iarnet.errors import InvalidConfig
from iarnet.store.database import format_database_url

BASELINE_REVISION = "1000"
"""The schema of version 0.1. Lower numbers belong to pre-release versions."""

HEAD_REVISION = "1000"
"""The newest revision in `migrations/versions`."""

_ADVISORY_LOCK_KEY = 0x1A12_4E7  # arbitrary, but must be the same in every version
_REVISION = re.compile(r"(?P<number>\d{4})(?:_from_(?P<base>\d{4})\w*)?", re.ASCII)
_SELECT_REVISION = "SELECT version_num FROM alembic_version"
_NEXT_STEPS = {
    "database": (
        "Stop its applications with the version that wrote it, then set database_url to an empty database.",
        "Install that version again, or set database_url to another database.",
    ),
    "data directory": (
        "Stop its applications with the version that wrote it, then move the directory aside or choose another one "
        "with --data-dir.",
        "Install that version again, or choose another directory with --data-dir.",
    ),
    "backup": (
        "Restore it with the version that wrote it, or choose another backup with --id.",
        "Install that version to restore it, or choose an older backup with --id.",
    ),
}
"""What to do with each kind of data from a pre-release version, and from a newer one."""


def upgrade_schema(connection: Connection) -> None:
    """Migrate the schema atomically, in the connection's transaction.

    If several processes open the database concurrently, one migrates and the others wait: on SQLite because of BEGIN
    IMMEDIATE, on PostgreSQL because of an advisory lock. A compatible newer schema is left as it is.

    Raises:
        InvalidConfig: See `require_supported_schema`.
    """
    if connection.dialect.name == "postgresql":
        connection.execute(text("SELECT pg_advisory_xact_lock(:key)"), {"key": _ADVISORY_LOCK_KEY})
    if revision := read_schema_revision(connection):
        require_supported_schema(revision, "database", where=format_database_url(connection.engine.url))
        if _parse_number(revision) >= _parse_number(HEAD_REVISION):
            return
    # Imported lazily: the schema is almost always current, and importing Alembic takes longer than this check.
    from iarnet.store.alembic_runner import run_migrations

    run_migrations(connection)


def read_schema_revision(connection: Connection) -> str | None:
    """Return the revision of the database's schema, or None if it has none."""
    if not inspect(connection).has_table("alembic_version"):
        return None
    found: str | None = connection.scalar(text(_SELECT_REVISION))
    return found


def require_supported_schema(revision: str, subject: str, *, where: str, allow_newer: bool = True) -> None:
    """Check that this version can use a schema, if necessary after migrating it.

    Args:
        revision: The ID of the schema.
        subject: See `build_version_error`.
        where: The path or URL to report.
        allow_newer: Accept a newer schema that only adds to one of this version, as `1002_from_1000` does to `1000`.

    Raises:
        InvalidConfig: The schema is from a pre-release version, a newer version or another program.
    """
    if not (match := _REVISION.fullmatch(revision)):
        raise InvalidConfig(
            f"The {subject} does not belong to IARNet: its schema is {revision!r:.40}.",
            where=where,
            hint=f"Nothing was changed. Choose another {subject}.",
        )
    supported = range(_parse_number(BASELINE_REVISION), _parse_number(HEAD_REVISION) + 1)
    number, base = int(match["number"]), int(match["base"] or 0)
    if number < supported.start:
        raise build_version_error(subject, f"schema {revision}", is_newer=False, where=where)
    if number not in supported and not (allow_newer and base in supported):
        detail = f"schema {revision}; this version supports up to {HEAD_REVISION}"
        raise build_version_error(subject, detail, is_newer=True, where=where)


def require_supported_file(file: Path, subject: str, *, where: str, allow_newer: bool = True) -> None:
    """Apply `require_supported_schema` to a SQLite file without writing to it. A missing or unreadable one passes.

    An ordinary connection would create the write-ahead log, or merge it into the file. An immutable one ignores the
    log (https://sqlite.org/uri.html), so a read-only one follows if there is a log. It may rebuild the log's index.
    """
    if not os.path.isfile(file := Path(os.path.realpath(file))):
        return
    for options in ("immutable=1", *(("mode=ro",) if os.path.exists(f"{file}-wal") else ())):
        # Whoever opens the database next reports why it cannot be read, and checks its schema again.
        with suppress(sqlite3.Error), closing(sqlite3.connect(f"{file.as_uri()}?{options}", uri=True)) as database:
            for (revision,) in database.execute(_SELECT_REVISION).fetchall():
                require_supported_schema(str(revision), subject, where=where, allow_newer=allow_newer)


def build_version_error(subject: str, detail: str, *, is_newer: bool, where: str) -> InvalidConfig:
    """Return the error for a `database`, `data directory` or `backup` from a newer or a pre-release version."""
    message = f"The {subject} was written by a {'newer' if is_newer else 'pre-release'} version of IARNet ({detail})"
    return InvalidConfig(
        f"{message}." if is_newer else f"{message} and cannot be upgraded.",
        where=where,
        hint=f"Nothing was changed. {_NEXT_STEPS[subject][is_newer]}",
    )


def _parse_number(revision: str) -> int:
    return int(revision.partition("_")[0])
