"""Creating commits from edited files, and exporting them as a patch. Every call blocks."""

import base64
import posixpath
import re
import tempfile
from collections.abc import Mapping
from datetime import UTC, datetime
from pathlib import Path

from iarnet.errors import InvalidInput, NotFound, SourceTooLarge
from iarnet.models.code import MAX_TEXT_BYTES, EditCommit
from iarnet.models.source import SourceEdit, SourceSnapshot
from iarnet.sources.base import CommitRequest
from iarnet.sources.code_paths import is_protected_path, split_path
from iarnet.sources.code_reader import DIFF_OPTIONS, find_entry, read_complete_output, read_entry
from iarnet.sources.git_objects import GitObjectReader
from iarnet.sources.ls_tree import TreeEntry

MAX_PACK_BYTES = 512 * 1024
"""Limit on the compressed size of all edits since the upstream commit. They are part of a control record."""

_REGULAR_FILE, _DELETION = "100644", f"0 {'0' * 40}"
_UPSTREAM_HINT = "Make this change in the Git repository instead."
_READ_ONLY = {
    "binary": "a binary file",
    "not-utf-8": "not UTF-8 text",
    "too-large": f"larger than {MAX_TEXT_BYTES:,} bytes",
    "symlink": "a symbolic link",
    "submodule": "a submodule",
    "protected": "a protected file",
}
_MIME_HEADER = re.compile(rb"^(MIME-Version|Content-Type|Content-Transfer-Encoding): .*\n", re.MULTILINE)
_QUOTED_PRINTABLE = (
    b"MIME-Version: 1.0\nContent-Type: text/plain; charset=UTF-8\nContent-Transfer-Encoding: quoted-printable\n"
)


def create_commit(objects: GitObjectReader, parent: SourceSnapshot, request: CommitRequest) -> SourceSnapshot:
    """Create a commit in a temporary object directory, and return a snapshot that carries its objects.

    The repository is not changed, so a commit that is refused later leaves nothing behind.

    Raises:
        InvalidInput: A path or a file can't be written, or nothing changes.
        NotFound: A file to delete does not exist.
        SourceTooLarge: The edits exceed `MAX_PACK_BYTES`.
    """
    _check_files(request.files)
    paths = {path: _join_subdir(parent, path) for path in request.files}
    modes = {path: _find_mode(objects, parent, paths[path], text) for path, text in request.files.items()}
    base = parent.edit.base if parent.edit else parent.commit
    with tempfile.TemporaryDirectory(prefix="iarnet-edit-") as directory:
        env = _create_scratch_env(Path(directory), objects.repository) | _build_identity_env(request)

        def git(*args: str, stdin: str = "") -> str:
            return objects.run(*args, stdin=stdin.encode(), env=env).decode().strip()

        def store(path: str, text: str | None) -> str:
            if text is None:
                return _DELETION
            return f"{modes[path]} {git('hash-object', '-w', '--no-filters', '--stdin', stdin=text)}"

        entries = "".join(f"{store(path, text)}\t{paths[path]}\0" for path, text in request.files.items())
        git("read-tree", parent.tree)
        before = git("write-tree")
        git("update-index", "-z", "--index-info", stdin=entries)
        if (tree := git("write-tree")) == before:
            raise InvalidInput("The files are unchanged.", where="files", hint="Change a file before saving.")
        if parent.git.subdir and not git("ls-tree", tree, "--", _join_subdir(parent, "")):
            hint = "Keep at least one file."
            raise InvalidInput("The application's directory would be empty.", where="files", hint=hint)
        commit = git("commit-tree", "-p", parent.commit, tree, stdin=f"{request.message}\n")
        wanted = f"{commit}\n^{base}\n".encode()
        pack = objects.run("pack-objects", "-q", "--revs", "--thin", "--stdout", stdin=wanted, env=env)
    if len(pack) > MAX_PACK_BYTES:
        hint = "Download the patch, apply it to the Git repository, and discard the edits."
        raise SourceTooLarge(f"The edits exceed {MAX_PACK_BYTES:,} bytes, compressed.", where="files", hint=hint)
    return SourceSnapshot(
        app=parent.app,
        git=parent.git,
        commit=commit,
        tree=tree,
        message=request.message,
        author=f"{request.author} <{request.email}>",
        fetched_at=request.time,
        edit=SourceEdit(base=base, pack=base64.b64encode(pack).decode()),
    )


def list_edit_commits(objects: GitObjectReader, head: SourceSnapshot) -> list[EditCommit]:
    """Return the commits between the upstream commit and `head`, newest first."""
    if head.edit is None:
        return []
    log = read_complete_output(objects, "log", "--format=%H%x00%at%x00%an%x00%s", head.commit, f"^{head.edit.base}")
    return [
        EditCommit(commit=commit, time=datetime.fromtimestamp(int(time), UTC), author=author, message=message)
        for commit, time, author, message in (line.decode().split("\0") for line in log.splitlines())
    ]


def format_patch(objects: GitObjectReader, head: SourceSnapshot) -> bytes:
    """Return the edits as a mailbox for `git am`, with paths relative to the repository's root."""
    command = ("format-patch", "-1", "--stdout", "--no-signature", "--no-stat", *DIFF_OPTIONS)
    commits = reversed(list_edit_commits(objects, head))
    return b"".join(_protect_line_endings(read_complete_output(objects, *command, c.commit)) for c in commits)


def _check_files(files: Mapping[str, str | None]) -> None:
    for path, text in files.items():
        names = split_path(path)
        if is_protected_path(path):
            hint = "Use a path without control characters or backslashes. Change submodules in the Git repository."
            raise InvalidInput(f"{path[:200]!r} can't be written.", where="path", hint=hint)
        if any("/".join(names[:depth]) in files for depth in range(1, len(names))):
            hint = "Save them in separate commits."
            raise InvalidInput(f"{path!r} is inside another file of this commit.", where=path, hint=hint)
        if text is not None and ("\0" in text or len(text.encode()) > MAX_TEXT_BYTES):
            message = f"{path!r} is not text of at most {MAX_TEXT_BYTES:,} bytes."
            raise InvalidInput(message, where=path, hint=_UPSTREAM_HINT)


def _join_subdir(source: SourceSnapshot, path: str) -> str:
    return posixpath.normpath(f"./{source.git.subdir}/{path}")


def _find_mode(objects: GitObjectReader, parent: SourceSnapshot, path: str, text: str | None) -> str:
    """Return the mode that a file keeps or gets, after checking that it may be written."""
    entry = find_entry(objects, parent.tree, path)
    if entry is None:
        if text is None:
            hint = f"List the files with `iarnet apps code ls {parent.app}`."
            raise NotFound(f"There is no file {path!r} to delete.", where=path, hint=hint)
        return _REGULAR_FILE
    if problem := _describe_obstacle(objects, entry, path):
        raise InvalidInput(f"{path!r} can't be changed, because {problem}.", where=path, hint=_UPSTREAM_HINT)
    return entry.mode


def _describe_obstacle(objects: GitObjectReader, entry: TreeEntry, path: str) -> str:
    if entry.is_directory:
        return "it is a directory"
    _, _, read_only = read_entry(objects, entry)
    if entry.path != path:
        return f"{entry.path!r} is {_READ_ONLY[read_only] if read_only else 'a file'}"
    return f"it is {_READ_ONLY[read_only]}" if read_only else ""


def _create_scratch_env(directory: Path, repository: Path) -> dict[str, str]:
    """Return the environment in which Git reads the repository's objects but writes only to `directory`."""
    (directory / "objects" / "info").mkdir(parents=True)
    (directory / "objects" / "info" / "alternates").write_bytes(bytes(repository / "objects") + b"\n")
    return {
        "GIT_OBJECT_DIRECTORY": str(directory / "objects"),
        "GIT_INDEX_FILE": str(directory / "index"),
        "GIT_LITERAL_PATHSPECS": "1",
    }


def _build_identity_env(request: CommitRequest) -> dict[str, str]:
    identity = {"NAME": request.author, "EMAIL": request.email, "DATE": f"@{int(request.time.timestamp())} +0000"}
    return {f"GIT_{role}_{key}": value for role in ("AUTHOR", "COMMITTER") for key, value in identity.items()}


def _protect_line_endings(mail: bytes) -> bytes:
    """Encode a mail with carriage returns as quoted-printable (RFC 2045), because `git am` strips raw ones."""
    if b"\r" not in mail:
        return mail
    headers, _, body = mail.partition(b"\n\n")
    encoded = re.sub(rb"[=\r\x80-\xff]", lambda match: b"=%02X" % match[0][0], body)
    return _MIME_HEADER.sub(b"", headers + b"\n") + _QUOTED_PRINTABLE + b"\n" + encoded
