"""Access to the files of a container through the engine's archive API. Blocking; the container need not run."""

import base64
import hashlib
import io
import json
import tarfile
import tempfile
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from typing import IO, Any

import docker

from iarnet.providers.docker.file_merge import DIRECTORY
from iarnet.providers.docker_engine.raw_requests import send_engine_request

ArchiveEntry = tuple[tarfile.TarInfo, IO[bytes] | None]

_CHUNK_BYTES = 1 << 20
_MODE_DIRECTORY = 1 << 31  # the engine reports modes as Go's `fs.FileMode`
_MODE_TYPE = 0x8F280000  # `fs.ModeType`


class ContainerArchive:
    """Reads and writes the files of one container, including those in its volumes."""

    def __init__(self, client: docker.APIClient, container: str) -> None:
        self._client = client
        self._url = f"/containers/{container}/archive"

    def resolve(self, path: str) -> str | None:
        """Return the path, or its target if it is a symbolic link. Return None if it does not exist."""
        status = self._stat(path)
        return (status["linkTarget"] or path) if status else None

    def is_directory(self, path: str) -> bool:
        """Return whether the path is a directory. A symbolic link to one is not."""
        status = self._stat(path)
        return bool(status and status["mode"] & _MODE_DIRECTORY)

    def measure_file(self, path: str) -> int:
        """Return the size of a regular file in bytes, or 0 for anything else."""
        status = self._stat(path)
        return int(status["size"]) if status and not status["mode"] & _MODE_TYPE else 0

    def _stat(self, path: str) -> dict[str, Any] | None:
        try:
            response = send_engine_request(self._client, "HEAD", self._url, params={"path": path})
        except docker.errors.NotFound:
            return None
        return dict(json.loads(base64.b64decode(response.headers["X-Docker-Container-Path-Stat"])))

    @contextmanager
    def download(self, path: str | None) -> Iterator[tarfile.TarFile]:
        """Yield a seekable archive of `path`, whose first member is `path` itself. It is empty if that is missing."""
        with tempfile.TemporaryFile() as spool:
            if path and self.resolve(path):
                with send_engine_request(self._client, "GET", self._url, params={"path": path}, stream=True) as got:
                    spool.writelines(got.iter_content(_CHUNK_BYTES))
            else:
                spool.write(bytes(tarfile.RECORDSIZE))
            spool.seek(0)
            with tarfile.open(fileobj=spool, mode="r:") as archive:
                yield archive

    def is_empty(self, directory: str) -> bool:
        """Return whether a directory has no entries, without reading them all."""
        with self.stream(directory) as archive:
            archive.next()
            return archive.next() is None

    def stat(self, path: str) -> tarfile.TarInfo:
        """Return the type, mode and owner of an existing path."""
        with self.stream(path) as archive:
            return next(iter(archive))

    @contextmanager
    def stream(self, path: str) -> Iterator[tarfile.TarFile]:
        """Yield an archive of an existing path, which can be read once and in order."""
        with (
            send_engine_request(self._client, "GET", self._url, params={"path": path}, stream=True) as got,
            tarfile.open(fileobj=got.raw, mode="r|*") as archive,
        ):
            yield archive

    def read_file(self, path: str, limit: int = -1) -> bytes | None:
        """Return the content of a regular file, at most `limit` bytes of it, or None."""
        with self.download(path) as archive:
            member = archive.next()
            content = archive.extractfile(member) if member and member.isreg() else None
            return content.read(limit) if content else None

    def read_start(self, path: str, size: int) -> bytes:
        """Return the first bytes of a regular file without downloading the rest, or none for anything else."""
        with suppress(docker.errors.NotFound, tarfile.TarError), self.stream(path) as archive:
            if (member := archive.next()) and member.isreg() and (content := archive.extractfile(member)):
                return content.read(size)
        return b""

    def upload(self, directory: str, entries: Iterable[ArchiveEntry]) -> None:
        """Extract the entries into `directory`. Each replaces what has its name, but directories are merged."""
        with tempfile.TemporaryFile() as spool:
            with tarfile.open(fileobj=spool, mode="w") as archive:
                for member, content in entries:
                    archive.addfile(member, content)
            spool.seek(0)
            send_engine_request(self._client, "PUT", self._url, params={"path": directory}, data=spool)


def create_file_entry(name: str, content: bytes, mode: int = 0o600) -> ArchiveEntry:
    """Return an entry for a regular file that belongs to root."""
    member = tarfile.TarInfo(name)
    member.size, member.mode = len(content), mode
    return member, io.BytesIO(content)


def copy_entry(archive: tarfile.TarFile, member: tarfile.TarInfo, name: str) -> ArchiveEntry:
    """Return a member under another name. A hard link becomes a regular file, since its target may not be copied."""
    source = archive.getmember(member.linkname) if member.islnk() else member
    entry = tarfile.TarInfo(name)
    for attribute in ("type", "size", "mode", "uid", "gid", "mtime", "linkname"):
        setattr(entry, attribute, getattr(source, attribute))
    return entry, archive.extractfile(source) if source.isreg() else None


def compute_version(archive: tarfile.TarFile, member: tarfile.TarInfo) -> str:
    """Return the version of a member, as `iarnet.providers.docker.file_merge` defines it."""
    if member.isdir():
        return f"{DIRECTORY}:"
    content = archive.extractfile(member) if member.isreg() or member.islnk() else None
    digest = hashlib.sha256(b"" if content else member.type + member.linkname.encode(errors="surrogateescape"))
    while content and (chunk := content.read(_CHUNK_BYTES)):
        digest.update(chunk)
    return f"{digest.hexdigest()}:{member.mode:o}"
