"""A member's files: PostgreSQL's data directory, and the directory `$PGDATA.member` next to it.

Patroni's configuration stays out of the data directory, so that a single server can use it. That server's command
removes the file `replicated` (see `iarnet/models/postgres_command.py`), which makes the data standalone.
"""

import json
import os
import shutil
from dataclasses import asdict, dataclass
from pathlib import Path

from .report import DataKind


@dataclass(frozen=True)
class Identity:
    """A member's place in a cluster.

    Attributes:
        cluster: A random token that the founder chose.
        peers: The members of etcd when this one joined, including itself.
        id: Its ID in etcd. The founder learns it once etcd runs.
        has_stale_data: Whether the data directory is from before it joined, and must be replaced by a clone.
        applied: The settings that it last stored in etcd.
    """

    cluster: str
    peers: list[str]
    id: str | None = None
    has_stale_data: bool = False
    applied: str = ""


class Volume:
    """The files of one member."""

    def __init__(self, data_directory: Path) -> None:
        self.data = data_directory
        self.state = data_directory.with_name(f"{data_directory.name}.member")
        self.etcd = self.state / "etcd"
        self.config = self.state / "config"
        self._identity = self.state / "identity.json"
        self._replicated = self.state / "replicated"
        self._initializing = self.state / "initializing"

    def prepare(self) -> None:
        """Remove what an earlier container left unfinished. Call it before any server starts."""
        self.config.mkdir(parents=True, exist_ok=True)
        # Its process ID may belong to another program in this container.
        (self.data / "postmaster.pid").unlink(missing_ok=True)
        if self._initializing.exists():
            self.discard_data()
            self._initializing.unlink()
        self.discard_partial_clone()

    @property
    def data_kind(self) -> DataKind:
        """The kind of data in the data directory."""
        if self._replicated.exists():
            # pg_basebackup writes this file last.
            return "copy" if (self.data / "global" / "pg_control").exists() else "none"
        return "standalone" if (self.data / "PG_VERSION").exists() and not self._initializing.exists() else "none"

    def read_identity(self) -> Identity | None:
        """Return the stored identity, if there is one."""
        try:
            return Identity(**json.loads(self._identity.read_text()))
        except FileNotFoundError:
            return None

    def write_identity(self, identity: Identity) -> None:
        """Store the identity durably, and mark the data as the cluster's."""
        write_durably(self._identity, json.dumps(asdict(identity)))
        write_durably(self._replicated, "")

    def discard_identity(self) -> None:
        """Forget the cluster, but keep PostgreSQL's data."""
        self._identity.unlink(missing_ok=True)
        _sync_path(self.state)
        shutil.rmtree(self.etcd, ignore_errors=True)

    def begin_initialization(self) -> None:
        """Record that the data directory holds nothing of value until `finish_initialization`."""
        write_durably(self._initializing, "")

    def finish_initialization(self) -> None:
        """Record that the data directory is complete."""
        self._initializing.unlink(missing_ok=True)
        _sync_path(self.state)

    def remove_replication_files(self) -> None:
        """Remove the traces of a former cluster from the data directory."""
        for name in ("standby.signal", "patroni.dynamic.json"):
            (self.data / name).unlink(missing_ok=True)
        for slot in (self.data / "pg_replslot").glob("member_*"):
            shutil.rmtree(slot)

    def discard_partial_clone(self) -> None:
        """Empty the data directory if a clone was interrupted. Patroni would wait for an operator."""
        if self._replicated.exists() and self.data_kind == "none":
            self.discard_data()

    def discard_data(self) -> None:
        """Empty the data directory. If this is interrupted, what remains counts as a partial clone."""
        (self.data / "global" / "pg_control").unlink(missing_ok=True)
        if self.data.exists():
            shutil.rmtree(self.data)
        self.data.mkdir(mode=0o700)

    def measure_progress(self) -> str:
        """Return a value that changes whenever a table's file is written."""
        size = modified = 0
        for directory, _, names in os.walk(self.data / "base"):
            for name in names:
                try:
                    status = os.stat(os.path.join(directory, name))
                except FileNotFoundError:
                    continue
                size, modified = size + status.st_size, max(modified, status.st_mtime_ns)
        return f"{size}/{modified}"


def write_durably(path: Path, text: str) -> None:
    """Replace a file, so that it has either its old or its new content after a power failure."""
    temporary = path.with_suffix(".new")
    temporary.write_text(text)
    _sync_path(temporary)
    temporary.rename(path)
    _sync_path(path.parent)


def _sync_path(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
