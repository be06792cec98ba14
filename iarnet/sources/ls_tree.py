"""Parsing of `git ls-tree -r -z` output.

A repository may have 200,000 files, so checks run on the whole output instead of per line where possible.
"""

import re
from collections.abc import Iterable
from typing import NamedTuple

from iarnet.errors import SourceError

_FILE, _LINK, _SUBMODULE, _DIRECTORY = "100", "120000", "160000", "040000"
_SHA_OFFSET = len("100644 blob ")
_PATH_OFFSET = _SHA_OFFSET + 40 + 1
_ILLEGAL_SEGMENTS = ("..", ".", ".git", "")
_SUSPECT = (re.compile(r"\.(?:[gG][iI][tT]|\.)?[/\0]"), re.compile(r"/[/\0]"), re.compile(r"\t[/\0]"))
"""Prefilters for illegal path segments. Each starts with a literal, which makes the search fast."""


class TreeEntry(NamedTuple):
    """A file, symlink, submodule or directory in a Git tree.

    `path` holds bytes that are not UTF-8 as surrogates. `size` is 0 if the listing has no sizes.
    """

    mode: str
    sha: str
    size: int
    path: str

    @property
    def is_directory(self) -> bool:
        """Whether the entry is a directory. Recursive listings have none."""
        return self.mode == _DIRECTORY

    @property
    def is_link(self) -> bool:
        """Whether the entry is a symbolic link."""
        return self.mode == _LINK

    @property
    def is_submodule(self) -> bool:
        """Whether the entry is a submodule (gitlink)."""
        return self.mode == _SUBMODULE

    @property
    def executable(self) -> bool:
        """Whether the entry is an executable file."""
        return self.mode == "100755"


def split_ls_tree_output(raw: bytes) -> list[str]:
    """Split raw output into lines of the form `<mode> <type> <sha><TAB><path>`.

    Raises:
        SourceError: A path has a segment such as `..` or `.git`. Only a crafted tree can contain one, and it would
            allow path traversal in a tar archive.
    """
    text = raw.decode("utf-8", "surrogateescape")
    found = text.split("\0")[:-1]
    if any(suspect.search(text) for suspect in _SUSPECT):
        for line in found:
            path = line.partition("\t")[2]
            if not {part.lower() for part in path.split("/")}.isdisjoint(_ILLEGAL_SEGMENTS):
                raise SourceError(
                    "The repository contains an illegal file path.",
                    where=repr(path),
                    hint="Remove the path from the repository's history.",
                )
    return found


def parse_ls_tree_entries(listing: Iterable[str], prefix: str) -> list[TreeEntry]:
    """Parse listing lines, with or without sizes (`-l`), and prepend `prefix` to each path."""
    found: list[TreeEntry] = []
    for line in listing:
        meta, _, path = line.partition("\t")
        mode, _, sha, *size = meta.split()
        found.append(TreeEntry(mode, sha, int(size[0]) if size and size[0] != "-" else 0, prefix + path))
    return found


def index_regular_files(listing: Iterable[str], prefix: str) -> dict[str, str]:
    """Map the path of each regular file with a UTF-8 name to its line. `listing` must not have sizes."""
    found = {prefix + line[_PATH_OFFSET:]: line for line in listing if line.startswith(_FILE)}
    return found if _is_utf8("".join(found)) else {path: line for path, line in found.items() if _is_utf8(path)}


def blob_sha(line: str) -> str:
    """Return the blob SHA in a regular file's line."""
    return line[_SHA_OFFSET : _PATH_OFFSET - 1]


def submodule_lines(listing: Iterable[str]) -> list[str]:
    """Return the lines that describe submodules."""
    return [line for line in listing if line.startswith(_SUBMODULE)]


def _is_utf8(path: str) -> bool:
    try:
        path.encode()
    except UnicodeEncodeError:
        return False
    return True
