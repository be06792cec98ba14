"""The Git objects of a commit that no repository has, such as an upload. Does no I/O.

Formats: https://git-scm.com/book/en/v2/Git-Internals-Git-Objects and https://git-scm.com/docs/gitformat-pack
"""

import hashlib
from collections.abc import Iterator
from typing import Literal, NamedTuple

from iarnet.errors import InvalidInput, SourceTooLarge
from iarnet.models.upload import MAX_UPLOAD_FILES, Upload, UploadedFile
from iarnet.sources.code_paths import split_path

ObjectType = Literal["commit", "tree", "blob"]

# A constant date makes the commit's ID depend on the content alone, so every worker and adopter derives the same one.
_IDENTITY = "IARNet <iarnet@localhost> 0 +0000"
_DIRECTORY_MODE = "40000"
_PACK_TYPES = {"commit": 1, "tree": 2, "blob": 3}


class GitObject(NamedTuple):
    """An object with its uncompressed content."""

    type: ObjectType
    content: bytes

    @property
    def id(self) -> str:
        """The object's SHA-1, in hexadecimal."""
        digest = begin_object_hash(self.type, len(self.content))
        digest.update(self.content)
        return digest.hexdigest()


def begin_object_hash(type: ObjectType, size: int) -> "hashlib._Hash":
    """Return a hash that gives an object's ID once it has been updated with the content."""
    return hashlib.sha1(f"{type} {size}\0".encode(), usedforsecurity=False)


def describe_file(path: str, content: bytes) -> UploadedFile:
    """Return the entry of a regular file."""
    return UploadedFile(path=path, blob=GitObject("blob", content).id, size_bytes=len(content))


def build_commit_objects(upload: Upload) -> list[GitObject]:
    """Return the distinct trees of an upload, followed by its commit.

    Raises:
        InvalidInput: A path is invalid, is repeated, or names both a file and a directory.
        SourceTooLarge: There are too many directories.
    """
    trees = [*dict.fromkeys(_build_trees(upload))]
    text = f"tree {trees[-1].id}\nauthor {_IDENTITY}\ncommitter {_IDENTITY}\n\n{upload.message}\n"
    return [*trees, GitObject("commit", text.encode())]


def encode_pack_entry_header(type: ObjectType, size: int) -> bytes:
    """Return the bytes that precede an object's compressed content in a pack."""
    header, size = [_PACK_TYPES[type] << 4 | size & 0x0F], size >> 4
    while size:
        header[-1] |= 0x80
        header.append(size & 0x7F)
        size >>= 7
    return bytes(header)


def _build_trees(upload: Upload) -> Iterator[GitObject]:
    """Yield each directory before its parent."""
    directories: dict[str, dict[str, tuple[str, str]]] = {"": {}}

    def add(path: str, mode: str, id: str) -> None:
        ancestor = parent = path.rpartition("/")[0]
        while ancestor not in directories:
            directories[ancestor] = {}
            ancestor = ancestor.rpartition("/")[0]
        if (name := path.rpartition("/")[2]) in directories[parent]:
            raise InvalidInput(f"The upload has {path[:200]!r} twice.", where="files", hint="List each path once.")
        directories[parent][name] = (mode, id)

    for file in upload.files:
        split_path(file.path)
        add(file.path, file.mode, file.blob)
        if len(directories) > MAX_UPLOAD_FILES:
            message = f"The upload has more than {MAX_UPLOAD_FILES:,} directories."
            raise SourceTooLarge(message, where="files", hint="List generated ones in .iarnetignore.")
    for path in sorted(directories, key=len, reverse=True):
        # Git sorts a directory as if its name ended with a slash.
        entries = sorted(directories[path].items(), key=lambda e: e[0] + "/" * (e[1][0] == _DIRECTORY_MODE))
        tree = GitObject("tree", b"".join(f"{mode} {n}\0".encode() + bytes.fromhex(id) for n, (mode, id) in entries))
        if path:
            add(path, _DIRECTORY_MODE, tree.id)
        yield tree
