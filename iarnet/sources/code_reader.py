"""Listing, reading and comparing the files of commits. Every call blocks.

A user's path is looked up name by name in tree objects. It never reaches a command line or the file system.
"""

import codecs
from collections.abc import Iterator
from itertools import islice

from iarnet.errors import NotFound, SourceTooLarge
from iarnet.models.code import (
    MAX_TEXT_BYTES,
    CommitDiff,
    FileContent,
    FileDifference,
    FileEntry,
    FileKind,
    FileListing,
    ReadOnlyReason,
)
from iarnet.models.source import SourceSnapshot
from iarnet.sources.code_paths import is_protected_path, split_path
from iarnet.sources.git_objects import GitObjectReader
from iarnet.sources.ls_tree import TreeEntry, parse_ls_tree_entries, split_ls_tree_output

MAX_DIFF_FILES = 2000
MAX_UNIFIED_BYTES = 2 << 20
DIFF_OPTIONS = ("--no-renames", "--no-ext-diff", "--no-textconv")

_MAX_OUTPUT_BYTES = 64 << 20
_KINDS: dict[str, FileKind] = {"100755": "executable", "120000": "symlink", "160000": "submodule"}
_ABSENT = "000000"


def list_files(objects: GitObjectReader, source: SourceSnapshot, query: str, limit: int) -> FileListing:
    """List up to `limit` files whose paths contain `query`, ignoring case. A submodule is one entry."""
    lines = split_ls_tree_output(read_complete_output(objects, "ls-tree", "-r", "-z", _find_root(objects, source)))
    readable = [line for line in lines if line.isascii() or _replace_invalid_bytes(line) == line]
    wanted = query.casefold()
    matches = [line for line in readable if wanted in line.partition("\t")[2].casefold()]
    files = (FileEntry(path=e.path, kind=_get_kind(e.mode)) for e in parse_ls_tree_entries(matches[:limit], ""))
    return FileListing(
        commit=source.commit, files=tuple(files), total=len(matches), unlisted=len(lines) - len(readable)
    )


def read_file(objects: GitObjectReader, source: SourceSnapshot, path: str) -> FileContent:
    """Read the beginning of a file. Symlinks are not followed. Raises `InvalidInput` or `NotFound`."""
    entry = find_entry(objects, _find_root(objects, source), path)
    if entry is None or entry.path != path or entry.is_directory:
        hint = f"List the files with `iarnet apps code ls {source.app}`."
        raise NotFound(f"Commit {source.commit[:12]} has no file {path[:200]!r}.", where=path[:200], hint=hint)
    size, text, read_only = read_entry(objects, entry)
    return FileContent(
        commit=source.commit,
        path=path,
        kind=_get_kind(entry.mode),
        size_bytes=size,
        text=text,
        truncated=text is not None and size > MAX_TEXT_BYTES,
        read_only=read_only,
    )


def compare_commits(objects: GitObjectReader, old: SourceSnapshot, new: SourceSnapshot, unified: bool) -> CommitDiff:
    """List the files that differ and, with `unified`, return their diff as text. Raises `SourceTooLarge`."""
    # Git counts no lines in a file above the threshold, so it never loads one.
    command = ("-c", f"core.bigFileThreshold={MAX_TEXT_BYTES}", "diff-tree", "-r", *DIFF_OPTIONS)
    trees = (_find_root(objects, old), _find_root(objects, new))
    fields = read_complete_output(objects, *command, "-z", "--raw", "--numstat", *trees).split(b"\0")[:-1]
    text = objects.read_output(MAX_UNIFIED_BYTES + 1, *command, "--patch", *trees) if unified else b""
    return CommitDiff(
        from_commit=old.commit,
        to_commit=new.commit,
        files=tuple(islice(_parse_differences(fields), MAX_DIFF_FILES)),
        total=len(fields) // 3,
        unified=text[:MAX_UNIFIED_BYTES].decode("utf-8", "replace") if unified else None,
        unified_truncated=len(text) > MAX_UNIFIED_BYTES,
    )


def find_entry(objects: GitObjectReader, tree: str, path: str) -> TreeEntry | None:
    """Return the entry at `path`, or the file, symlink or submodule that is in place of one of its directories."""
    entry, names = None, split_path(path)
    for depth, name in enumerate(names, 1):
        if (child := objects.list_directory(tree).get(name)) is None:
            return None
        entry, tree = child._replace(path="/".join(names[:depth])), child.sha
        if not entry.is_directory:
            break
    return entry


def read_entry(objects: GitObjectReader, entry: TreeEntry) -> tuple[int, str | None, ReadOnlyReason | None]:
    """Return an entry's size in bytes, the beginning of its text, and the reason why it can't be edited."""
    if entry.is_submodule:
        return 0, entry.sha, "submodule"
    size, data = objects.sizes([entry.sha])[0], objects.read_prefix(entry.sha, MAX_TEXT_BYTES)
    if entry.is_link:
        return size, data.decode("utf-8", "replace"), "symlink"
    if b"\0" in data:
        return size, None, "binary"
    try:
        # Truncation may have cut the last character.
        text = codecs.getincrementaldecoder("utf-8")().decode(data, final=size <= MAX_TEXT_BYTES)
    except UnicodeDecodeError:
        return size, data.decode("utf-8", "replace"), "not-utf-8"
    if size > MAX_TEXT_BYTES:
        return size, text, "too-large"
    return size, text, "protected" if is_protected_path(entry.path) else None


def read_complete_output(objects: GitObjectReader, *args: str) -> bytes:
    """Return all output of a Git command. Raises `SourceTooLarge`."""
    output = objects.read_output(_MAX_OUTPUT_BYTES + 1, *args)
    if len(output) > _MAX_OUTPUT_BYTES:
        hint = "Use Git on a clone of the repository."
        raise SourceTooLarge(f"The result is larger than {_MAX_OUTPUT_BYTES:,} bytes.", hint=hint)
    return output


def _find_root(objects: GitObjectReader, source: SourceSnapshot) -> str:
    root = objects.find_directory(source.tree, source.git.subdir)
    if root is None:
        hint = "Import the application again."
        raise NotFound(f"The repository has no directory {source.git.subdir!r}.", where=source.app, hint=hint)
    return root


def _parse_differences(fields: list[bytes]) -> Iterator[FileDifference]:
    """Parse `diff-tree -z --raw --numstat`: the modes and the path of each file, then the counts of each file."""
    count = len(fields) // 3
    for index in range(count):
        old_mode, new_mode = fields[2 * index].decode().removeprefix(":").split()[:2]
        additions, deletions, path = fields[2 * count + index].split(b"\t", 2)
        yield FileDifference(
            path=path.decode("utf-8", "replace"),
            status="added" if old_mode == _ABSENT else "deleted" if new_mode == _ABSENT else "modified",
            old_kind=None if old_mode == _ABSENT else _get_kind(old_mode),
            new_kind=None if new_mode == _ABSENT else _get_kind(new_mode),
            additions=int(additions) if additions.isdigit() else None,
            deletions=int(deletions) if deletions.isdigit() else None,
        )


def _get_kind(mode: str) -> FileKind:
    return _KINDS.get(mode, "file")


def _replace_invalid_bytes(text: str) -> str:
    return text.encode("utf-8", "replace").decode()
