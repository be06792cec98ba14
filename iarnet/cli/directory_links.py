"""Which directory an application was uploaded from. Only the client records it, so no node can ask for another."""

import os
from contextlib import suppress
from hashlib import sha256
from pathlib import Path

from iarnet.cli.checkout import read_small_file
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession
from iarnet.config import locations

DIRECTORY_URL_PREFIX = "upload:directory/"


def has_directory_links(session: CliSession) -> bool:
    """Return whether this user has ever uploaded a directory."""
    return os.path.isdir(_locate_link(session, "", "").parent)


def find_linked_directory(session: CliSession, app: schemas.AppView) -> Path | None:
    """Return the directory of an application, if its latest upload came from this user on this machine."""
    url = app["git"]["url"]
    path = url.startswith(DIRECTORY_URL_PREFIX) and read_small_file(_locate_link(session, app["name"], url))
    return Path(path) if path else None


def link_directory(session: CliSession, app: str, url: str, directory: Path) -> None:
    """Record an application's directory. Without a writable home directory, commands need the name instead."""
    with suppress(OSError):
        file = _locate_link(session, app, url)
        file.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        file.write_bytes(os.fsencode(directory))


def _locate_link(session: CliSession, app: str, url: str) -> Path:
    name = sha256(f"{app} {url}".encode()).hexdigest()[:32]
    return locations.get_contexts_file(session.environ).parent / "directories" / name
