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


def migrate(connection: Connection, to: str = "head") -> None:
    """To this revision, in the connection's transaction.

    A database of a newer version stays as it is when this one can work with it: `0009_from_0007` has only added to
    what programs of 0007 know. Raises `InvalidConfig` for any other.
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
