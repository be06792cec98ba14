"""The node's data directory: private to its user, and locked by one process at a time."""

import fcntl
import os
import re
import secrets
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from iarnet.errors import AlreadyExists, InvalidConfig

DATA_FORMAT = 3
"""Version of the files in a data directory, Temporal's histories included. It is kept in the file `format`.

Lower numbers belong to pre-release versions. A version that raises it must convert directories of format 3.
"""


@contextmanager
def lock_data_directory(directory: Path) -> Iterator[None]:
    """Lock the data directory for this process, creating it if necessary.

    Raises:
        InvalidConfig: The directory is from a pre-release or a newer version. It is left untouched.
        AlreadyExists: Another node holds the lock.
    """
    require_data_format(directory)
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    if not (directory / "format").exists():
        # The rename keeps a crash from leaving an empty marker.
        draft = directory / f"format.{os.getpid()}"
        draft.write_text(f"{DATA_FORMAT}\n")
        draft.replace(directory / "format")
    path = directory / "node.lock"
    with path.open("a+") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            pid = path.read_text().strip() or "unknown"
            raise AlreadyExists(
                f"A node is already running on {directory} (process {pid}).",
                where=str(directory),
                hint="Use that node, stop it, or choose another data_dir.",
            ) from None
        file.truncate(0)
        file.write(str(os.getpid()))
        file.flush()
        yield


def find_lock_holder(directory: Path) -> int | None:
    """Return the ID of the process that has locked the directory, 0 if it has not written it yet, or None."""
    try:
        with (directory / "node.lock").open() as file:
            try:
                fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
            except BlockingIOError:
                return int(file.read() or 0)
    except FileNotFoundError:
        pass
    return None


def read_or_create_token(path: Path) -> str:
    """Return the API token, generating it with mode 0600 on first use."""
    if not path.exists():
        handle = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
        with os.fdopen(handle, "w") as file:
            file.write(secrets.token_urlsafe(32))
    return path.read_text().strip()


def require_data_format(directory: Path) -> None:
    """Check that this version can use a data directory and the SQLite store in it. Nothing is written.

    Raises:
        InvalidConfig: A pre-release or a newer version has used it, or its `format` file is damaged.
    """
    # Imported lazily: the commands that only look for the lock's holder need no SQLAlchemy.
    from iarnet.store.schema_upgrade import build_version_error, require_supported_file

    marker, where = directory / "format", str(directory)
    if marker.exists() or (directory / "node.lock").exists():
        found = marker.read_text(errors="replace").strip() if marker.exists() else "0"
        if not re.fullmatch(r"[0-9]{1,9}", found):
            hint = "Nothing was changed. Choose another directory with --data-dir, or restore a backup into one."
            raise InvalidConfig("The data directory's format is not a number.", where=str(marker), hint=hint)
        if int(found) != DATA_FORMAT:
            detail = f"format {found}, not {DATA_FORMAT}"
            raise build_version_error("data directory", detail, is_newer=int(found) > DATA_FORMAT, where=where)
    require_supported_file(directory / "iarnet.db", "data directory", where=where)
