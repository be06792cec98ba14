"""Running the migrations that a database lacks."""

from pathlib import Path

from alembic import command
from alembic.config import Config
from alembic.runtime.migration import MigrationContext
from alembic.script import ScriptDirectory
from sqlalchemy import Connection

from iarnet.errors import InvalidConfig
from iarnet.store.database import location

MIGRATIONS = Path(__file__).parent / "migrations"
_SINCE = "_from_"
# Schemas below this one come from development builds, whose stored documents use other field names.
_FIRST_SUPPORTED = "0100"


def migrate(connection: Connection, to: str = "head") -> None:
    """Upgrade the schema to the given revision, in the connection's transaction.

    A newer schema is left as it is if this version can use it: `0102_from_0100` only adds to `0100`.

    Raises:
        InvalidConfig: The schema is newer and incompatible, or older than the first supported one.
    """
    config = Config()
    config.set_main_option("script_location", str(MIGRATIONS).replace("%", "%%"))
    config.attributes["connection"] = connection
    if not _is_newer(connection, ScriptDirectory.from_config(config)):
        command.upgrade(config, to)


def _is_newer(connection: Connection, scripts: ScriptDirectory) -> bool:
    current = MigrationContext.configure(connection).get_current_revision()
    known = {script.revision for script in scripts.walk_revisions()}
    if current is None or current in known:
        return False
    if _number(current) < _FIRST_SUPPORTED:
        raise InvalidConfig(
            f"The database was written by an earlier development build (schema {current}) and cannot be upgraded.",
            where=location(connection.engine.url),
            hint="The database was not changed. Set database_url to a new database, or run the earlier build.",
        )
    if _number(current.partition(_SINCE)[2]) in map(_number, known):
        return True
    raise InvalidConfig(
        f"the database was written by a newer version: its schema is {current}, "
        f"this version knows up to {scripts.get_current_head()}",
        where=location(connection.engine.url),
        hint="install that newer version here, or point database_url to another database",
    )


def _number(revision: str) -> str:
    return revision.partition(_SINCE)[0]
