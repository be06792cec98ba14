"""Listing and export of the files in a container's writable layer (decision 0263). Blocking."""

import os
import posixpath
import re
import stat
import tarfile
from collections.abc import Callable, Collection, Iterator
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Any

import docker

from iarnet.errors import ProviderError
from iarnet.models.written_files import FileQuery, FileScan, is_within
from iarnet.providers.docker.container_archive import ContainerArchive
from iarnet.providers.docker.container_spec import FILES_LABEL
from iarnet.providers.docker_engine.raw_requests import send_engine_request
from iarnet.providers.file_archive import CHUNK_BYTES, END_OF_ARCHIVE
from iarnet.providers.written_paths import (
    HEADER_BYTES,
    is_covered,
    is_data,
    is_ignored,
    is_ignored_below,
    list_ancestors,
    select_directories,
    summarize_files,
)

_DELETED = 2
# The engine mounts the container for each request about a path, which takes 10 to 50 ms.
_MAX_REQUESTS = 32
_MAX_PATHS = 1_000_000
_UNDECODABLE = re.compile("[\udc80-\udcff]")
_REPLACEMENT = "\ufffd"


@dataclass(frozen=True)
class WrittenPaths:
    """The result of a scan, with the files, links and empty directories to save, and the container's mount points."""

    scan: FileScan
    paths: Collection[str] = ()
    mounts: Collection[str] = ()


def scan_container(client: docker.APIClient, id: str, query: FileQuery, *, is_local: bool) -> WrittenPaths:
    """Find what a container has written. This takes one request if that is nothing, or if its layer is readable."""
    container = send_engine_request(client, "GET", f"/containers/{id}/json", params={"size": "true"}).json()
    layer_bytes = container.get("SizeRw", -1)
    is_gone = container["State"]["Status"] in ("removing", "dead")
    if is_gone or (0 <= layer_bytes <= query.above_bytes and not query.include):
        return WrittenPaths(FileScan())
    mounts, excluded = _list_foreign_paths(container)

    def is_wanted(path: str) -> bool:
        return not (is_ignored(path, query.include) or any(is_within(path, each) for each in excluded))

    sizes = _read_layer(container, is_wanted) if is_local else None
    if sizes is None:
        sizes = _request_changes(client, id, is_wanted, query)
    read_header = partial(ContainerArchive(client, id).read_start, size=HEADER_BYTES)
    scan, paths = summarize_files(sizes, query.include, read_header, max(layer_bytes, 0))
    return WrittenPaths(scan, paths, mounts)


def scan_directory(
    client: docker.APIClient, container: dict[str, Any], root: str, skipped: Collection[str], *, is_local: bool
) -> WrittenPaths:
    """Find all that an inspected container has written below `root`, except for caches and the paths in `skipped`."""
    mounts, excluded = _list_foreign_paths(container)
    excluded += [each for each in skipped if not is_within(root, each)]

    def is_wanted(path: str) -> bool:
        if not is_within(path, root):
            return is_within(root, path)
        return not (is_ignored_below(path, root) or any(is_within(path, each) for each in excluded))

    sizes = _read_layer(container, is_wanted) if is_local else None
    if sizes is None:
        sizes = _request_changes(client, container["Id"], is_wanted, FileQuery())
    return WrittenPaths(FileScan(), [path for path in sizes if not is_within(root, path)], mounts)


class LayerExport:
    """A tar archive of the written paths of a stopped container and of their parents, as a `BlockingStream`.

    Names are relative to `root`.
    """

    def __init__(self, client: docker.APIClient, id: str, written: WrittenPaths, root: str = "/") -> None:
        self._root = root
        self._files = ContainerArchive(client, id)
        self._written = written
        self._wanted: set[str] = set()
        self._is_closed = False

    def __iter__(self) -> Iterator[bytes]:
        buffer = bytearray()
        try:
            for part in self._generate_parts():
                if self._is_closed:
                    return
                buffer += part
                if len(buffer) >= CHUNK_BYTES:
                    yield bytes(buffer)
                    buffer.clear()
        except (tarfile.TarError, RecursionError) as error:
            hint = "See the log of the Docker engine."
            raise ProviderError(f"The files could not be archived: {error}.", hint=hint) from error
        yield bytes(buffer) + END_OF_ARCHIVE

    def close(self) -> None:
        """End the export at the next entry or chunk."""
        self._is_closed = True

    def _generate_parts(self) -> Iterator[bytes]:
        paths = self._written.paths
        parents = {each for path in paths for each in list_ancestors(path) if not is_within(self._root, each)}
        self._wanted = {*paths, *parents}
        roots = _select_roots("", paths, self._written.mounts)
        for parent in sorted(parents & {each for root in roots for each in list_ancestors(root)}):
            yield _encode_header(self._files.stat(parent), posixpath.relpath(parent, self._root))
        missing = {*self._written.paths}
        for root in roots:
            yield from self._copy_tree(root, missing)
        # The engine leaves out what it cannot read, without an error. Sockets are never archived.
        for path in missing:
            if self._files.measure_file(path):
                raise ProviderError(f"The engine did not export {path!r}.", hint="See the log of the Docker engine.")

    def _copy_tree(self, root: str, missing: set[str]) -> Iterator[bytes]:
        parent, unlinked = posixpath.dirname(root), []
        with self._files.stream(root) as archive:
            for member in archive:
                path = posixpath.join(parent, member.name)
                target = posixpath.join(parent, member.linkname)
                if _decode(path) not in self._wanted or member.isdev():
                    yield b""
                elif member.islnk() and _decode(target) not in self._wanted:
                    unlinked.append(path)
                else:
                    missing.discard(_decode(path))
                    member.linkname = posixpath.relpath(target, self._root) if member.islnk() else member.linkname
                    yield from copy_member(archive, member, posixpath.relpath(path, self._root))
        # Requested alone, a hard link to an ignored file comes with its content.
        for path in unlinked:
            yield from self._copy_tree(path, missing)


def copy_member(archive: tarfile.TarFile, member: tarfile.TarInfo, name: str) -> Iterator[bytes]:
    """Yield the header, content and padding of an archive's member under another name."""
    yield _encode_header(member, name)
    if member.isreg() and (content := archive.extractfile(member)):
        while chunk := content.read(CHUNK_BYTES):
            yield chunk
        yield bytes(-member.size % tarfile.BLOCKSIZE)


def _list_foreign_paths(container: dict[str, Any]) -> tuple[list[str], list[str]]:
    """Return a container's mount points, and all paths whose content its program has not written to its layer."""
    mounts = [each["Destination"] for each in container["Mounts"] or ()]
    injected = container["Config"]["Labels"].get(FILES_LABEL, "").splitlines()
    return mounts, [*mounts, *(container["HostConfig"].get("Tmpfs") or ()), *injected]


def _read_layer(container: dict[str, Any], is_wanted: Callable[[str], bool]) -> dict[str, int | None] | None:
    """Return the sizes of the leaves in the container's OverlayFS upper directory, or None if that is unreadable.

    Only a regular file has a size. No link is followed, and no file is opened.
    """
    driver = container.get("GraphDriver") or {}
    if driver.get("Name") != "overlay2" or not (upper := (driver.get("Data") or {}).get("UpperDir")):
        return None
    sizes: dict[str, int | None] = {}
    errors: list[OSError] = []
    try:
        for directory, children, files, descriptor in os.fwalk(upper, onerror=errors.append):
            parent = _decode(directory.removeprefix(upper))
            if children or files:
                sizes.pop(parent, None)
            children[:] = [name for name in children if is_wanted(f"{parent}/{name}")]
            for name in (*children, *(name for name in files if is_wanted(f"{parent}/{name}"))):
                with suppress(FileNotFoundError):
                    found = os.lstat(name, dir_fd=descriptor)
                    if not stat.S_ISCHR(found.st_mode):  # which marks a deleted file
                        sizes[f"{parent}/{_decode(name)}"] = found.st_size if stat.S_ISREG(found.st_mode) else 0
            _require_count(len(sizes))
    except (OSError, RecursionError):
        return None
    return None if errors else sizes


def _request_changes(
    client: docker.APIClient, id: str, is_wanted: Callable[[str], bool], query: FileQuery
) -> dict[str, int | None]:
    """Return the sizes of the changed leaves, or None where unknown. The engine reads the whole image for this."""
    changes = send_engine_request(client, "GET", f"/containers/{id}/changes").json() or ()
    _require_count(len(changes))
    leaves = {each["Path"] for each in changes if each["Kind"] != _DELETED}
    leaves -= {posixpath.dirname(each["Path"]) for each in changes}
    sizes: dict[str, int | None] = dict.fromkeys(filter(is_wanted, leaves))
    directories = select_directories(path for path in sizes if is_data(path, query.include))
    candidates = [path for path in sizes if is_covered(path, directories) and _REPLACEMENT not in path]
    if len(candidates) <= _MAX_REQUESTS:
        sizes |= {path: ContainerArchive(client, id).measure_file(path) for path in candidates}
    return sizes


def _require_count(count: int) -> None:
    if count > _MAX_PATHS:
        raise ProviderError(f"The container has written more than {_MAX_PATHS:,} files.", hint="Use a volume.")


def _select_roots(directory: str, paths: Collection[str], mounts: Collection[str]) -> list[str]:
    """Return the paths to request. A whole directory takes one request, but includes the image's files and mounts."""
    children: dict[str, list[str]] = {}
    for path in paths:
        children.setdefault(f"{directory}/{path[len(directory) + 1 :].partition('/')[0]}", []).append(path)
    if directory and any(_REPLACEMENT in child for child in children):
        return [directory]
    roots = [
        root
        for child, below in sorted(children.items())
        for root in ([child] if child in below else _select_roots(child, below, mounts))
    ]
    is_plain = directory and not any(is_within(mount, directory) for mount in mounts)
    return [directory] if is_plain and len(roots) > _MAX_REQUESTS else roots


def _encode_header(member: tarfile.TarInfo, name: str) -> bytes:
    entry = tarfile.TarInfo(name)
    for attribute in ("type", "size", "mode", "uid", "gid", "mtime", "linkname"):
        setattr(entry, attribute, getattr(member, attribute))
    return entry.tobuf(tarfile.GNU_FORMAT, "utf-8")


def _decode(path: str) -> str:
    """Replace the bytes that are not UTF-8, as the engine's JSON does."""
    return _UNDECODABLE.sub(_REPLACEMENT, path)
