"""Resolution of a container's user to numeric IDs, as the engine does it when the container starts. Blocking."""

from typing import NamedTuple

from iarnet.providers.docker.container_archive import ContainerArchive

_MAX_DATABASE_BYTES = 1 << 20


class FileOwner(NamedTuple):
    """A numeric user and group."""

    uid: int = 0
    gid: int = 0


def is_root(user: str) -> bool:
    """Return whether `user`, in the form `USER[:GROUP]`, is root. An empty user is."""
    return user.partition(":")[0] in ("", "0", "root")


def resolve_user(files: ContainerArchive, user: str) -> FileOwner:
    """Return the IDs of `USER[:GROUP]`. A name that the container's `/etc/passwd` or `/etc/group` lacks gives 0."""
    if is_root(user):
        return FileOwner()
    name, _, group = user.partition(":")
    account = _find_entry(files, "/etc/passwd", name)
    uid = _parse_id(account[2] if account else name)
    if not group:
        return FileOwner(uid, _parse_id(account[3]) if account else 0)
    entry = _find_entry(files, "/etc/group", group)
    return FileOwner(uid, _parse_id(entry[2] if entry else group))


def read_home(files: ContainerArchive, user: str) -> str:
    """Return the home directory of `USER[:GROUP]` in the container's `/etc/passwd`, or ""."""
    account = _find_entry(files, "/etc/passwd", user.partition(":")[0]) or []
    return account[5] if len(account) > 5 else ""


def _find_entry(files: ContainerArchive, path: str, key: str) -> list[str] | None:
    """Return the fields of the first line with the name or ID `key`."""
    text = (files.read_file(files.resolve(path) or path, _MAX_DATABASE_BYTES) or b"").decode(errors="replace")
    entries = (line.split(":") for line in text.splitlines())
    return next((fields for fields in entries if len(fields) >= 4 and key in (fields[0], fields[2])), None)


def _parse_id(text: str) -> int:
    return int(text) if text.isascii() and text.isdigit() and len(text) <= 10 else 0
