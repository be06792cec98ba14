"""Detects that the embedded server's database is lost or damaged, and sets it aside.

A node without one starts its workflows again from the store, as after a restore. That drops all histories and ends
running changes, so it never happens unasked.
"""

import os
import sqlite3
from contextlib import closing
from datetime import datetime
from pathlib import Path

from iarnet.errors import PrerequisiteMissing

REBUILD_HINT = (
    "Stop the node and run `iarnet node temporal rebuild`. Applications keep running, "
    "but workflow histories are lost."
)

# It is outside the server's directory, so that it survives the loss of that.
_MARKER = "temporal.created"
_SQLITE_HEADER = b"SQLite format 3\0"


def mark_database_created(data_dir: Path) -> None:
    """Record that the node has a database, so that its absence is no longer taken for a first start."""
    (data_dir / _MARKER).touch()


def check_database(data_dir: Path, *, max_scan_bytes: float = 0) -> None:
    """Raise `PrerequisiteMissing` if the database is missing, inaccessible or damaged.

    Of a file that is larger than `max_scan_bytes`, only the header is read.
    """
    file = data_dir.absolute() / "temporal" / "temporal.db"
    if not os.path.exists(data_dir / _MARKER):
        return
    try:
        with file.open("r+b") as content:
            problem = "" if content.read(len(_SQLITE_HEADER)) == _SQLITE_HEADER else "is damaged"
    except FileNotFoundError:
        problem = "is missing"
    except OSError as error:
        message, hint = f"Cannot write Temporal's database: {error.strerror}.", "Check its owner, mode and disk."
        raise PrerequisiteMissing(message, where=str(file), hint=hint) from error
    if problem or (file.stat().st_size <= max_scan_bytes and _is_corrupt(file)):
        message = f"Temporal's database {problem or 'is damaged'}."
        raise PrerequisiteMissing(message, where=str(file), hint=REBUILD_HINT)


def set_database_aside(data_dir: Path, now: datetime) -> Path | None:
    """Move the files of a stopped server's database to a new directory. Return it, or None if there were none."""
    aside = data_dir / "temporal" / f"replaced-{now:%Y%m%dT%H%M%S.%f}"
    # The write-ahead log goes first: after an interruption, it must not be left for a new database.
    files = sorted(aside.parent.glob("temporal.db*"), reverse=True)
    for file in files:
        aside.mkdir(exist_ok=True)
        file.rename(aside / file.name)
    (data_dir / _MARKER).unlink(missing_ok=True)
    return aside if files else None


def _is_corrupt(file: Path) -> bool:
    try:
        with closing(sqlite3.connect(f"{file.as_uri()}?mode=ro", uri=True)) as connection:
            return bool(connection.execute("PRAGMA quick_check(1)").fetchone() != ("ok",))
    except sqlite3.DatabaseError as error:  # a lock or a full disk is no damage
        return error.sqlite_errorname.startswith(("SQLITE_CORRUPT", "SQLITE_NOTADB"))
