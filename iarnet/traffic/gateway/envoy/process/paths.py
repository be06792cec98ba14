"""Paths of an Envoy's files and Unix sockets."""

import os
import stat
import tempfile
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path
from secrets import token_hex

from iarnet.errors import PrerequisiteMissing

# A Unix socket path is limited to 107 bytes, and the longest socket name is `admin.sock`.
_MAX_SOCKET_DIR_BYTES = 107 - len("/admin.sock")


@dataclass(frozen=True)
class EnvoyPaths:
    """The paths of one Envoy: PID file, bootstrap and logs in `directory`, and private sockets in `sockets`."""

    directory: Path
    sockets: Path

    @property
    def ads(self) -> Path:
        """The socket on which the node's xDS server listens."""
        return self.sockets / "ads.sock"

    @property
    def admin(self) -> Path:
        """The socket of Envoy's admin API."""
        return self.sockets / "admin.sock"

    @property
    def pid_file(self) -> Path:
        """The JSON file that holds Envoy's PID and start time."""
        return self.directory / "process.json"

    @property
    def bootstrap(self) -> Path:
        """The bootstrap configuration file."""
        return self.directory / "envoy.json"

    @property
    def health_log(self) -> Path:
        """The log of health check events."""
        return self.directory / "health.log"

    @property
    def log(self) -> Path:
        """The file that receives Envoy's stdout and stderr."""
        return self.directory / "envoy.log"

    @property
    def access_log(self) -> Path:
        """The log of failed and sampled requests."""
        return self.directory / "access.log"


def prepare_envoy_paths(directory: Path) -> EnvoyPaths:
    """Create the directories for an Envoy and return its paths.

    The sockets go in a subdirectory, or in the system's temp directory if that path would be too long.

    Raises:
        PrerequisiteMissing: The socket directory is not private to this user.
    """
    directory = directory.absolute()
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    directory.chmod(0o700)
    sockets = directory / _socket_dir_name(directory / "mark")
    if len(os.fsencode(sockets)) > _MAX_SOCKET_DIR_BYTES:
        digest = sha256(os.fsencode(sockets)).hexdigest()[:16]
        sockets = Path(tempfile.gettempdir()) / f"iarnet-{os.getuid()}-{digest}"
    sockets.mkdir(mode=0o700, exist_ok=True)
    _require_private(sockets)
    return EnvoyPaths(directory, sockets)


def _socket_dir_name(file: Path) -> str:
    """Return the random name of the socket directory, creating it on first use.

    The name is lost with the data directory, so an Envoy that outlives it can't connect to a new node's xDS server.
    """
    if not file.exists():
        file.write_text(token_hex(3))
    return file.read_text()


def _require_private(directory: Path) -> None:
    info = directory.lstat()
    if not stat.S_ISDIR(info.st_mode) or info.st_uid != os.getuid() or info.st_mode & 0o077:
        raise PrerequisiteMissing(
            f"{directory} is not a directory that is private to this user.",
            where=str(directory),
            hint="Remove it, or choose a data directory with a shorter path.",
        )
