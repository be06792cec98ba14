"""Sends the files of a directory that a node does not have yet."""

import io
import os
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path, PurePosixPath
from typing import TYPE_CHECKING

from iarnet.cli.directory_files import (
    ENV_FILES,
    IGNORE_FILE,
    OUTPUT_MARKER,
    DirectoryFiles,
    LocalFile,
    build_read_error,
    list_directory_files,
    read_link,
)
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession
from iarnet.errors import InvalidInput, SourceTooLarge
from iarnet.models.quantity import format_size
from iarnet.sources.generated_commits import begin_object_hash

if TYPE_CHECKING:
    from iarnet.cli.client import ApiClient

_READ_BYTES = 1 << 20
# An interruption loses at most one request.
_REQUEST_BYTES = 8 << 20
_NAMED_PATHS = 5
_DEPLOYED_ENV_FILES = (".env.production", ".env.prod", ".env.staging")


def upload_directory(session: CliSession, client: "ApiClient", root: Path, *, is_task: bool = False) -> str:
    """Upload the code of an application or a task to the client's project, say what is sent, and return its commit.

    Raises:
        InvalidInput: The directory is empty or unreadable, or contains the user's home directory.
        SourceTooLarge: It exceeds the node's limits. Nothing has been sent.
    """
    hint = "Change to the application's directory, or name an application with -a APP."
    hint = "Name the directory that has the code." if is_task else hint
    if Path(session.environ.get("HOME") or Path.home()).resolve().is_relative_to(root):
        raise InvalidInput("Your home directory is never uploaded.", where=str(root), hint=hint)
    selected = list_directory_files(root, session.environ)
    if not selected.files:
        raise InvalidInput("The directory has no files that are not ignored.", where=str(root), hint=hint)
    _check_files(selected, client.get("uploads", "limits"))
    _print_selection(session, selected, "--env-file or --secret" if is_task else "--secret-env-file")
    blobs = {file: _hash_file(root, file) for file in selected.files}
    state = client.post("uploads", body={"files": [file._asdict() | {"blob": id} for file, id in blobs.items()]})
    by_blob = {id: file for file, id in blobs.items()}
    missing = sorted(by_blob[id] for id in state["missing"])
    for batch in _split_requests(missing):
        session.output.print_note(f"Sending {_count(batch)}: {_abbreviate([file.path for file in batch])}")
        content = (part for file in batch for part in _encode_blob(root, file, blobs[file]))
        client.upload("uploads", "content", content=content, commit=state["commit"])
    if not missing:
        session.output.print_note("The node already has every file.")
    return state["commit"]


def list_ignored_inputs(session: CliSession, root: Path) -> set[Path]:
    """Return the topmost ignored paths in a directory that is a task's input, and say how many files they hold.

    Raises:
        InvalidInput: All of its files are ignored, or it is unreadable.
    """
    selected = list_directory_files(root.resolve(), session.environ)
    names = [name for name in selected.ignored if name != OUTPUT_MARKER]
    count = sum(sum(len(files) for _, _, files in os.walk(root / name)) if name[-1] == "/" else 1 for name in names)
    hint = f"To send some of them, add a line such as `!*.csv` to {root / IGNORE_FILE}."
    if count and all(PurePosixPath(file.path).name in (".gitignore", ".gitkeep") for file in selected.files):
        raise InvalidInput(f"All files in {root} are ignored: {_abbreviate(names)}", where=str(root), hint=hint)
    if count:
        left_out = f"Left out {count:,} ignored file{'s' * (count != 1)} of {root}: {_abbreviate(names)}"
        session.output.print_note(f"{left_out}\n{hint}", style="yellow")
    return {root / name for name in selected.ignored}


def _check_files(selected: DirectoryFiles, limits: schemas.UploadLimits) -> None:
    files, where = selected.files, str(selected.root)
    if path := next((f.path for f in files if f.path.encode(errors="ignore").decode() != f.path), None):
        raise InvalidInput(f"The name {path!a} is not UTF-8.", where=where, hint="Rename the file.")
    has_too_many = len(files) > limits["max_files"]
    if not has_too_many and sum(file.size_bytes for file in files) <= limits["max_bytes"]:
        return
    totals: Counter[str] = Counter()
    for file in files:
        totals["".join(file.path.partition("/")[:2])] += 1 if has_too_many else file.size_bytes
    describe = "{:,} files".format if has_too_many else format_size
    largest = ", ".join(f"{path} ({describe(total)})" for path, total in totals.most_common(_NAMED_PATHS))
    limit = describe(limits["max_files"] if has_too_many else limits["max_bytes"])
    raise SourceTooLarge(
        f"The directory has {_count(files)}, and the node accepts {limit}. The largest parts are {largest}.",
        where=where,
        hint=f"List what the code does not need in {IGNORE_FILE}"
        + ("." if has_too_many else ", or raise git.max_upload_size on the node."),
    )


def _print_selection(session: CliSession, selected: DirectoryFiles, env_option: str) -> None:
    note = session.output.print_note
    note(f"Uploading {selected.root}: {_count(selected.files)}.")
    if selected.ignored:
        note(f"Ignored: {_abbreviate(selected.ignored)}")
    if env := next((path for path in selected.ignored if any(map(PurePosixPath(path).match, ENV_FILES))), None):
        note(f"To set the variables of {env}, pass it with {env_option}.")
    if env := next((f.path for f in selected.files if PurePosixPath(f.path).name in _DEPLOYED_ENV_FILES), None):
        note(f"warning: {env} is uploaded. If it has secrets, ignore it, and pass it with {env_option}.")
    if links := selected.outside_links:
        note(f"warning: Links that leave the directory are not sent: {_abbreviate(links)}", style="yellow")


def _hash_file(root: Path, file: LocalFile) -> str:
    digest = begin_object_hash("blob", file.size_bytes)
    for part in _read_file(root, file):
        digest.update(part)
    return digest.hexdigest()


def _encode_blob(root: Path, file: LocalFile, id: str) -> Iterator[bytes]:
    yield id.encode()
    yield from _read_file(root, file)


def _read_file(root: Path, file: LocalFile) -> Iterator[bytes]:
    def open_unless_link(name: str, flags: int) -> int:
        return os.open(name, flags | getattr(os, "O_NOFOLLOW", 0))

    path, is_link = root / file.path, file.mode == "120000"
    try:
        with io.BytesIO(read_link(path)) if is_link else open(path, "rb", opener=open_unless_link) as stream:
            while (part := stream.read(_READ_BYTES)) and stream.tell() <= file.size_bytes:
                yield part
            if stream.tell() != file.size_bytes:
                hint = f"Try again, or list it in {IGNORE_FILE}."
                raise InvalidInput("A file has changed during the upload.", where=str(path), hint=hint)
    except OSError as error:
        raise build_read_error(error) from error


def _split_requests(files: Sequence[LocalFile]) -> Iterator[Sequence[LocalFile]]:
    start = size = 0
    for end, file in enumerate(files, 1):
        size += file.size_bytes
        if size >= _REQUEST_BYTES or end == len(files):
            yield files[start:end]
            start, size = end, 0


def _count(files: Sequence[LocalFile]) -> str:
    return f"{len(files):,} file{'s' * (len(files) != 1)} ({format_size(sum(f.size_bytes for f in files))}B)"


def _abbreviate(paths: Sequence[str]) -> str:
    more = len(paths) - _NAMED_PATHS
    return ", ".join(paths[:_NAMED_PATHS]) + (f" and {more:,} more" if more > 0 else "")
