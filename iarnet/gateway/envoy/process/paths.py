"""Where the files and sockets of one Envoy are."""

import os
import stat
import tempfile
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path
from secrets import token_hex

from iarnet.errors import PrerequisiteMissing

# What a socket's address has room for is 107 bytes; the longest name of ours is `admin.sock`.
_SOCKET_BYTES = 107 - len("/admin.sock")


@dataclass(frozen=True)
class Place:
    """Where the files of one Envoy are: its record, bootstrap and log, and the sockets that only we may use."""

    directory: Path
    sockets: Path

    @property
    def ads(self) -> Path:
        return self.sockets / "ads.sock"

    @property
    def admin(self) -> Path:
        return self.sockets / "admin.sock"

    @property
    def record(self) -> Path:
        return self.directory / "process.json"

    @property
    def bootstrap(self) -> Path:
        return self.directory / "envoy.json"

    @property
    def journal(self) -> Path:
        """Of what its health checks find."""
        return self.directory / "health.log"

    @property
    def log(self) -> Path:
        return self.directory / "envoy.log"

    @property
    def access_log(self) -> Path:
        return self.directory / "access.log"


def place(directory: Path) -> Place:
    """The sockets are in a folder in it, or, when that path is too long for them, in one derived from it.

    Raises `PrerequisiteMissing` when somebody else holds that.
    """
    directory = directory.absolute()
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    directory.chmod(0o700)
    sockets = directory / _mark(directory / "mark")
    if len(os.fsencode(sockets)) > _SOCKET_BYTES:
        digest = sha256(os.fsencode(sockets)).hexdigest()[:16]
        sockets = Path(tempfile.gettempdir()) / f"iarnet-{os.getuid()}-{digest}"
    sockets.mkdir(mode=0o700, exist_ok=True)
    _ours(sockets)
    return Place(directory, sockets)


def _mark(file: Path) -> str:
    """Lost with the directory: an Envoy that outlives it goes on asking for its configuration at the old path."""
    if not file.exists():
        file.write_text(token_hex(3))
    return file.read_text()


def _ours(directory: Path) -> None:
    found = directory.lstat()
    if not stat.S_ISDIR(found.st_mode) or found.st_uid != os.getuid() or found.st_mode & 0o077:
        raise PrerequisiteMissing(
            f"{directory} is not a directory that only this user may use.",
            where=str(directory),
            hint="Remove it, or choose a data directory with a shorter path.",
        )
