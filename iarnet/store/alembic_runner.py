"""Applies pending schema migrations with Alembic."""

from pathlib import Path

from alembic import command
from alembic.config import Config
from alembic.runtime.migration import MigrationContext
from alembic.script import ScriptDirectory
from sqlalchemy import Connection

from iarnet.errors import InvalidConfig
from iarnet.store.database import format_database_url

MIGRATIONS_DIR = Path(__file__).parent / "migrations"
_COMPATIBILITY_SEPARATOR = "_from_"
# Schemas below this one come from development builds, whose stored documents use other field names.
_FIRST_SUPPORTED = "0100"


def run_migrations(connection: Connection, to: str = "head") -> None:
    """Upgrade the schema to the given revision, in the connection's transaction.

    A newer schema is left as it is if this version can use it: `0102_from_0100` only adds to `0100`.

    Raises:
        InvalidConfig: The schema is newer and incompatible, or older than the first supported one.
    """
    config = Config()
    config.set_main_option("script_location", str(MIGRATIONS_DIR).replace("%", "%%"))
    config.attributes["connection"] = connection
    if not _is_newer(connection, ScriptDirectory.from_config(config)):
        command.upgrade(config, to)


def _is_newer(connection: Connection, scripts: ScriptDirectory) -> bool:
    current = MigrationContext.configure(connection).get_current_revision()
    known = {script.revision for script in scripts.walk_revisions()}
    if current is None or current in known:
        return False
    if _revision_number(current) < _FIRST_SUPPORTED:
        raise InvalidConfig(
            f"The database was written by an earlier development build (schema {current}) and cannot be upgraded.",
            where=format_database_url(connection.engine.url),
            hint="The database was not changed. Set database_url to a new database, or run the earlier build.",
        )
    if _revision_number(current.partition(_COMPATIBILITY_SEPARATOR)[2]) in map(_revision_number, known):
        return True
    raise InvalidConfig(
        f"The database was written by a newer version of IARNet: its schema is {current}, but this "
        f"version supports up to {scripts.get_current_head()}.",
        where=format_database_url(connection.engine.url),
        hint="Install the newer version, or set database_url to another database.",
    )


def _revision_number(revision: str) -> str:
    return revision.partition(_COMPATIBILITY_SEPARATOR)[0]
