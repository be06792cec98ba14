"""The file in which a node publishes its API address, locked for as long as the node listens there.

A crash or power loss leaves the file behind, and any local user can then bind the port. The kernel releases the lock
with the process, so clients send the token only to an address whose file is locked.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path


@contextmanager
def publish_address(path: Path, url: str) -> Iterator[None]:
    """Write `url` to `path` and lock the file for the duration of the block. The port must already be bound."""
    import fcntl

    # Renaming a new file keeps a stale address from ever appearing locked.
    draft = path.with_name(f"{path.name}.new")
    with draft.open("w") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        file.write(url)
        file.flush()
        draft.replace(path)
        try:
            yield
        finally:
            path.unlink(missing_ok=True)


def read_live_address(path: Path) -> str:
    """Return the URL that a running node published in `path`, or "" if the file is missing or stale.

    Raises:
        OSError: The file exists but cannot be read.
    """
    try:
        with path.open() as file:
            import fcntl  # only here, because a client on Windows has neither the module nor the file

            try:
                fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
            except BlockingIOError:
                return file.read().strip()
            return ""
    except FileNotFoundError:
        return ""
