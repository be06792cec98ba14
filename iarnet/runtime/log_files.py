"""The files to which the node's child processes append their output."""

import os
from pathlib import Path

_MAX_LOG_BYTES = 8 << 20
_TAIL_BYTES = 20_000
_TAIL_LINES = 10


def truncate_log(path: Path) -> None:
    """Empty the log if it is too large. This is safe for a process that appends to it. Raises `OSError`."""
    if path.exists() and path.stat().st_size > _MAX_LOG_BYTES:
        os.truncate(path, 0)


def read_log_tail(path: Path) -> tuple[str, ...]:
    """Return the last lines of a log. An unreadable log yields none, and must not prevent a restart."""
    try:
        with path.open("rb") as file:
            file.seek(max(0, file.seek(0, os.SEEK_END) - _TAIL_BYTES))
            return tuple(file.read().decode(errors="replace").splitlines()[-_TAIL_LINES:])
    except OSError:
        return ()
