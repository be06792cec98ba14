"""Preparing a data directory for a restore, and dealing with what the backed-up node has left on this machine."""

import asyncio
import fcntl
from contextlib import suppress
from pathlib import Path

from iarnet.data.backups.node_archive import WORK_DIR_PREFIX
from iarnet.errors import Conflict
from iarnet.runtime.process_lookup import find_process_by_argument
from iarnet.traffic.gateway.envoy.process.local import take_over_envoy
from iarnet.traffic.gateway.envoy.process.paths import EnvoyPaths, prepare_envoy_paths
from workers.temporal.embedded_server import stop_temporal_server

# None of these holds state of a node. `backups` may have been copied back first.
_TOLERATED = ("config.yaml", "backups", "lost+found", "format", "node.lock")
_ENVOY_DIRECTORIES = ("gateway", "relay", "services")


def require_empty_directory(directory: Path) -> None:
    """Raise `Conflict` if a data directory holds anything of a node."""
    entries = (each for each in (directory.iterdir() if directory.exists() else ()) if each.name not in _TOLERATED)
    found = (each.name for each in entries if not each.is_dir() or any(each.iterdir()))
    if name := min((each for each in found if not each.startswith(WORK_DIR_PREFIX)), default=""):
        raise Conflict(
            f"The data directory is not empty: it has {name}. A restore overwrites nothing.",
            where=str(directory),
            hint="Move it aside, or choose another one with --data-dir.",
        )


def require_stopped_node(previous: Path) -> None:
    """Raise `Conflict` if a node is running in the data directory from which a backup was taken."""
    with suppress(FileNotFoundError, PermissionError), (previous / "node.lock").open() as file:
        try:
            fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            raise Conflict(
                "The node of this backup is still running. Two copies would remove each other's containers.",
                where=str(previous),
                hint="Stop it first.",
            ) from None


async def take_over_processes(previous: Path, directory: Path) -> None:
    """Stop the Temporal server that has outlived the node in `previous`, and pass its proxies to the restored node.

    The proxies keep serving until that node starts, and needs their ports.
    """
    await stop_temporal_server(previous)
    for name in _ENVOY_DIRECTORIES:
        bootstrap = EnvoyPaths(previous / name, previous / name).bootstrap
        if process := await asyncio.to_thread(find_process_by_argument, str(bootstrap)):
            take_over_envoy(prepare_envoy_paths(directory / name), process)
