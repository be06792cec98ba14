"""Simulate the schemas of other versions, and check that their files stay untouched."""

import hashlib
import shutil
import sqlite3
from collections.abc import Iterator
from contextlib import aclosing, closing, contextmanager
from pathlib import Path

import pytest

from iarnet.store import alembic_runner, schema_upgrade
from iarnet.store.factory import open_database

ADD_COLUMN = "op.add_column('apps', sa.Column('added', sa.Text, nullable=False, server_default='x'))"

_SCRIPT = """import sqlalchemy as sa
from alembic import op

revision, down_revision = {revision!r}, {head!r}


def upgrade():
    {statement}
"""


def render_migration(statement: str, *, is_compatible: bool = True) -> tuple[str, str]:
    """Return the revision and the script of a further migration, which runs a line of Python."""
    head = schema_upgrade.HEAD_REVISION
    revision = f"{int(head[:4]) + 1}" + (f"_from_{head[:4]}" if is_compatible else "")
    return revision, _SCRIPT.format(revision=revision, head=head, statement=statement)


@contextmanager
def add_migration(directory: Path, statement: str) -> Iterator[str]:
    """Give this process one more migration, which runs a line of Python, and yield its compatible revision."""
    revision, script = render_migration(statement)
    copy = shutil.copytree(alembic_runner.MIGRATIONS_DIR, directory / "migrations")
    (copy / "versions" / "added.py").write_text(script)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(alembic_runner, "MIGRATIONS_DIR", copy)
        patch.setattr(schema_upgrade, "HEAD_REVISION", revision)
        yield revision


async def read_revision(url: str) -> str | None:
    """Return the revision of a database without migrating it."""
    async with aclosing(open_database(url)) as database:
        return await database.read(schema_upgrade.read_schema_revision)


def set_revision(file: Path, revision: str, journal_mode: str) -> None:
    """Relabel the schema of a SQLite file, and leave the file in a journal mode."""
    with closing(sqlite3.connect(file, isolation_level=None)) as database:
        database.execute(f"PRAGMA journal_mode = {journal_mode}")
        database.execute("UPDATE alembic_version SET version_num = ?", (revision,))


def hash_directory(directory: Path) -> dict[str, str]:
    """Return the modification time and the content's hash of a directory and its entries, by relative path."""
    return {
        str(each.relative_to(directory)): f"{each.stat().st_mtime_ns} "
        + (hashlib.sha256(each.read_bytes()).hexdigest() if each.is_file() else "")
        for each in (directory, *directory.rglob("*"))
    }
