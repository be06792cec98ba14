"""Reproducible tar archives of Git trees: the same tree always yields the same bytes."""

import io
import posixpath
import tarfile
from collections.abc import Generator, Iterable, Iterator
from pathlib import Path

from iarnet.sources.git_objects import GitObjectReader, GitTree
from iarnet.sources.ls_tree import TreeEntry
from iarnet.sources.symlinks import is_link_inside_tree

_CHUNK_BYTES = 1024 * 1024
_PATH_MAX = 4096
"""`PATH_MAX`, the limit on a symlink's path and target. No system follows longer ones, and resolving them is slow."""


def tar_stream(tree: GitTree) -> Generator[bytes]:
    """Stream a tree as a tar archive in chunks of about 1 MiB.

    Unfetched submodules and symlinks that escape the tree or are too long are omitted.
    """
    objects = tree.objects
    items = [i for i in tree.list_entries() if not i.is_submodule and not _is_too_long(i)]
    links = {i.path: objects.read(i.sha).decode("utf-8", "surrogateescape") for i in items if i.is_link}
    included = [i for i in items if not i.is_link or is_link_inside_tree(links, i.path)]
    return _coalesce(_blocks(included, links, objects))


def tar_header(
    path: str, *, size: int = 0, mode: int = 0o644, kind: bytes = tarfile.REGTYPE, link: str = ""
) -> bytes:
    """Return a tar header without timestamps, owners or other machine-specific fields."""
    info = tarfile.TarInfo(path)
    info.size, info.mode, info.type, info.linkname = size, mode, kind, link
    return info.tobuf(tarfile.GNU_FORMAT, "utf-8", "surrogateescape")


def tar_padding(size: int) -> bytes:
    """Return the zero bytes that pad `size` bytes of content to a whole tar block."""
    return b"\0" * (-size % tarfile.BLOCKSIZE)


TAR_END = b"\0" * tarfile.BLOCKSIZE * 2


def _is_too_long(item: TreeEntry) -> bool:
    return item.is_link and max(item.size, len(item.path)) > _PATH_MAX


def _blocks(items: Iterable[TreeEntry], links: dict[str, str], objects: GitObjectReader) -> Iterator[bytes]:
    directories: set[str] = set()
    for item in items:
        for directory in _new_directories(item.path, directories):
            yield tar_header(directory, mode=0o755, kind=tarfile.DIRTYPE)
        if item.is_link:
            yield tar_header(item.path, mode=0o777, kind=tarfile.SYMTYPE, link=links[item.path])
            continue
        content = objects.find_lfs_content(item.sha)
        size = content.stat().st_size if content else item.size
        yield tar_header(item.path, size=size, mode=0o755 if item.executable else 0o644)
        yield from _read_chunks(content) if content else objects.read_chunks(item)
        yield tar_padding(size)
    yield TAR_END


def _read_chunks(path: Path) -> Iterator[bytes]:
    with path.open("rb") as file:
        while chunk := file.read(_CHUNK_BYTES):
            yield chunk


def _new_directories(path: str, known: set[str]) -> list[str]:
    """Return the parent directories that need a header. Without one, the extractor would choose their mode."""
    found = []
    while (path := posixpath.dirname(path)) and path not in known:
        known.add(path)
        found.append(path)
    return found[::-1]


def _coalesce(blocks: Iterable[bytes]) -> Generator[bytes]:
    buffer = io.BytesIO()
    for block in blocks:
        buffer.write(block)
        if buffer.tell() >= _CHUNK_BYTES:
            yield buffer.getvalue()
            buffer = io.BytesIO()
    yield buffer.getvalue()
