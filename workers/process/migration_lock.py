"""The files through which `iarnet node migrate` and a running node cooperate; see decision 0345.

The command holds a lock on a file that has the node's process ID. A node that finds its ID there when it stops waits
for the lock and starts again. The kernel releases the lock, so that also happens if the command is killed.
"""

import fcntl
import json
import os
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

from iarnet.config.settings import LoadedSettings
from iarnet.errors import Conflict
from iarnet.runtime.address_file import publish_address, read_live_address

_LOCK_NAME, _SOURCE_NAME = "migration.lock", "config_source"


class ConfigSource(NamedTuple):
    """A node's configuration file, and the variables and flags that override it, by key."""

    file: str
    overrides: dict[str, str]


def describe_config_source(loaded: LoadedSettings, file: Path) -> ConfigSource:
    """Return the source of settings that were loaded with `file`."""
    overrides = {key: each.name for key, each in loaded.origins.items() if each.source in ("environment", "flag")}
    return ConfigSource(str(file.resolve()), overrides)


def publish_config_source(loaded: LoadedSettings, file: Path) -> AbstractContextManager[None]:
    """Record the source of the node's settings for the duration of the block."""
    return publish_address(loaded.settings.data_dir / _SOURCE_NAME, json.dumps(describe_config_source(loaded, file)))


def read_config_source(directory: Path) -> ConfigSource | None:
    """Return the record of the node that runs in a data directory, or None."""
    text = read_live_address(directory / _SOURCE_NAME)
    return ConfigSource(*json.loads(text)) if text else None


@contextmanager
def lock_migration(directory: Path) -> Iterator[Callable[[int], None]]:
    """Hold the lock, and yield a function that asks the node with a process ID to start again after the block.

    Raises:
        Conflict: Another migration is running.
    """
    with (directory / _LOCK_NAME).open("a") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            hint = "Wait for `iarnet node migrate` to finish, or interrupt it."
            raise Conflict("The node's store is being moved.", where=str(directory), hint=hint) from None

        def request_restart(pid: int) -> None:
            file.truncate(0)
            print(pid, file=file, flush=True)

        yield request_restart


def require_no_migration(directory: Path) -> None:
    """Raise `Conflict` while a migration is running."""
    if (directory / _LOCK_NAME).exists():
        with lock_migration(directory):
            pass


def wait_for_migration(directory: Path) -> bool:
    """Return whether a migration has stopped this process's node, and if so, wait until it has ended."""
    with suppress(FileNotFoundError), (directory / _LOCK_NAME).open("r+") as file:
        if file.read().strip() == str(os.getpid()):
            print("The node starts again when `iarnet node migrate` has ended.", flush=True)
            fcntl.flock(file, fcntl.LOCK_EX)
            file.truncate(0)
            return True
    return False
