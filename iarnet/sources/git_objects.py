"""Reading of trees and blobs from the object database of a bare repository, without a work tree."""

import posixpath
import subprocess
import threading
import weakref
from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from pathlib import Path
from typing import IO, TYPE_CHECKING, Any, cast

from iarnet.errors import NotFound, PrerequisiteMissing, SourceError, SourceTooLarge
from iarnet.sources import ls_tree
from iarnet.sources.git_errors import classify_local_git_error
from iarnet.sources.ls_tree import TreeEntry

if TYPE_CHECKING:
    from git import Repo

LFS_DIRECTORY = "lfs"
"""The directory of a bare repository that holds Git LFS content, in files named after the blobs of the pointers."""

_SHA_BYTES = 20
_TIMEOUT_S, _FILE_TIMEOUT_S = 60.0, 900.0
_MAX_LISTING_BYTES = 256 << 20
_CHUNK_BYTES = 256 * 1024
_BATCH_THRESHOLD = 16


class GitObjectReader:
    """Thread-safe access to one repository's objects through a long-lived `git cat-file` process."""

    def __init__(self, repository: Path, *, git: str, env: dict[str, str]) -> None:
        self.repository = repository
        self._git, self._env = git, env
        self._repo = _open_repo(repository, env)
        self._lock = threading.Lock()
        # GitPython's objects form reference cycles. Without this, its processes would live until the next garbage
        # collection.
        self._finalizer = weakref.finalize(self, self._repo.close)

    @cached_property
    def lfs_blobs(self) -> frozenset[str]:
        """The SHAs of the Git LFS pointers whose content is stored."""
        return frozenset(path.name for path in (self.repository / LFS_DIRECTORY).glob("*"))

    def find_lfs_content(self, sha: str) -> Path | None:
        """Return the file with the content that a blob points to, or None if it is not a Git LFS pointer."""
        return self.repository / LFS_DIRECTORY / sha if sha in self.lfs_blobs else None

    def object_type(self, sha: str) -> str | None:
        """Return the object type (`commit`, `tree`, `blob` or `tag`), or None if the object is missing."""
        with self._lock:
            try:
                return cast(bytes, self._repo.odb.info(bytes.fromhex(sha)).type).decode()
            except ValueError:
                return None

    def read(self, sha: str) -> bytes:
        """Return the full contents of an object."""
        with self._lock:
            return cast(bytes, self._repo.odb.stream(bytes.fromhex(sha)).read())

    def read_prefix(self, sha: str, length: int) -> bytes:
        """Return at most the first `length` bytes of a blob without reading the rest."""
        if self._size(sha) <= length:
            return self.read(sha)
        with self._stream("cat-file", "blob", sha) as out:
            return out.read(length)

    def read_chunks(self, item: TreeEntry) -> Iterator[bytes]:
        """Yield a file's contents without loading a large file into memory at once."""
        if item.size <= _CHUNK_BYTES:
            yield self.read(item.sha)
            return
        with self._stream("cat-file", "blob", item.sha) as out:
            while chunk := out.read(_CHUNK_BYTES):
                yield chunk

    def resolve_tree(self, sha: str) -> str | None:
        """Resolve a commit or tree to a tree SHA. Return None for a missing object or another type."""
        kind = self.object_type(sha)
        if kind == "commit":
            return self.read(sha).split(b"\n", 1)[0].removeprefix(b"tree ").decode()
        return sha if kind == "tree" else None

    def find_directory(self, tree: str, path: str) -> str | None:
        """Return the SHA of the directory at `path`, descending into submodules, or None if there is none."""
        found: str | None = tree
        for part in _path_segments(path):
            child = self.list_directory(found).get(part) if found else None
            found = self.resolve_tree(child.sha) if child and (child.is_directory or child.is_submodule) else None
        return found

    def list_directory(self, tree: str) -> dict[str, TreeEntry]:
        """Map the names in a tree to their entries, without sizes."""
        raw, offset, found = self.read(tree), 0, {}
        while offset < len(raw):
            end = raw.index(b"\0", offset)
            mode, _, name = raw[offset:end].decode("utf-8", "surrogateescape").partition(" ")
            offset = end + 1 + _SHA_BYTES
            found[name] = TreeEntry(mode.zfill(6), raw[end + 1 : offset].hex(), 0, name)
        return found

    def read_output(self, limit: int, *args: str) -> bytes:
        """Return the first `limit` bytes of a Git command's output, and stop the command. Raises `SourceError`."""
        with self._stream(*args) as out:
            return out.read(limit)

    def run(self, *args: str, stdin: bytes, env: Mapping[str, str] | None = None) -> bytes:
        """Run a Git command with additional environment variables and return its output. Raises `SourceError`."""
        return self._execute(args, {**self._env, **(env or {})}, _TIMEOUT_S, input=stdin, stdout=subprocess.PIPE)

    def run_on_files(self, *args: str, stdin: IO[bytes], stdout: IO[bytes] | int = subprocess.DEVNULL) -> None:
        """Run a Git command on all of `stdin`, for data that may not fit in memory. Raises `SourceError`."""
        stdin.flush()
        stdin.seek(0)
        self._execute(args, self._env, _FILE_TIMEOUT_S, stdin=stdin, stdout=stdout)

    def list_entries(self, tree: str, *, limit: int) -> list[TreeEntry]:
        """List all files, symlinks and submodules, sorted by path and including fetched submodules' contents.

        This is slower than `index_files` because Git looks up each size separately. Raises `SourceTooLarge`.
        """
        found = self._listings(tree, limit, "-l")
        return sorted(
            (i for prefix, lines in found for i in ls_tree.parse_ls_tree_entries(lines, prefix)), key=lambda i: i.path
        )

    def index_files(self, tree: str, *, limit: int) -> dict[str, str]:
        """Map each regular file's path to its listing line, in no particular order. Raises `SourceTooLarge`."""
        found: dict[str, str] = {}
        for prefix, lines in self._listings(tree, limit):
            found |= ls_tree.index_regular_files(lines, prefix)
        return found

    def sizes(self, shas: Sequence[str]) -> list[int]:
        """Return the sizes of existing objects, using one Git call for a large batch."""
        if len(shas) < _BATCH_THRESHOLD:
            return [self._size(sha) for sha in shas]
        return [_parse_size(line) for line in self._batch("--batch-check=%(objectsize)", shas).splitlines()]

    def read_many(self, shas: Sequence[str]) -> list[bytes]:
        """Read existing objects that fit in memory together, using one Git call for a large batch."""
        if len(shas) < _BATCH_THRESHOLD:
            return [self.read(sha) for sha in shas]
        out, offset, found = self._batch("--batch=%(objectsize)", shas), 0, []
        for _ in shas:
            start = out.index(b"\n", offset) + 1
            end = start + _parse_size(out[offset:start])
            found.append(out[start:end])
            offset = end + 1
        return found

    def _size(self, sha: str) -> int:
        with self._lock:
            return cast(int, self._repo.odb.info(bytes.fromhex(sha)).size)

    def close(self) -> None:
        """Stop the background Git processes."""
        with self._lock:
            self._finalizer()

    def _listings(self, tree: str, limit: int, *options: str, prefix: str = "") -> list[tuple[str, list[str]]]:
        """Return (path prefix, lines) for the tree and for each fetched submodule."""
        lines = ls_tree.split_ls_tree_output(
            self._read_listing(limit, "ls-tree", "-r", "-z", "--full-tree", *options, tree)
        )
        found = [(prefix, lines)]
        for line in ls_tree.submodule_lines(lines):
            meta, _, path = line.partition("\t")
            inner = self.resolve_tree(meta.split()[2])
            if inner:
                lines.remove(line)
                remaining = limit - sum(len(known) for _, known in found)
                found += self._listings(inner, remaining, *options, prefix=f"{prefix}{path}/")
        return found

    def _read_listing(self, limit: int, *args: str) -> bytes:
        """Read NUL-terminated lines within limits: a small but deeply nested tree can expand enormously."""
        chunks: list[bytes] = []
        lines = length = 0
        with self._stream(*args) as out:
            while chunk := out.read(_CHUNK_BYTES):
                chunks.append(chunk)
                lines += chunk.count(b"\0")
                length += len(chunk)
                if lines > limit or length > _MAX_LISTING_BYTES:
                    raise SourceTooLarge(
                        f"The repository has more than {limit:,} files.",
                        hint="Remove generated files from the repository.",
                    )
        return b"".join(chunks)

    def _execute(self, args: Sequence[str], env: Mapping[str, str], timeout_s: float, **streams: Any) -> bytes:
        try:
            result = subprocess.run(
                [self._git, *args],
                env=env,
                cwd="/",
                stderr=subprocess.PIPE,
                timeout=timeout_s,
                check=False,
                **streams,
            )
        except subprocess.TimeoutExpired as error:
            raise _unreadable_error() from error
        if result.returncode:
            raise classify_local_git_error(args[0], result.stderr.decode("utf-8", "replace"))
        return result.stdout or b""

    def _batch(self, batch_option: str, shas: Sequence[str]) -> bytes:
        argv = [self._git, "cat-file", "--buffer", batch_option]
        stdin = "".join(f"{sha}\n" for sha in shas).encode()
        try:
            result = subprocess.run(
                argv, input=stdin, env=self._env, capture_output=True, timeout=_TIMEOUT_S, check=True
            )
        except subprocess.SubprocessError as error:
            raise _unreadable_error() from error
        return result.stdout

    def _stream(self, *args: str) -> "_GitOutput":
        return _GitOutput([self._git, *args], self._env)


class _GitOutput:
    """A context manager that yields a Git process's stdout and kills the process on exit.

    Raises `SourceError` if the process failed on its own.
    """

    def __init__(self, argv: list[str], env: dict[str, str]) -> None:
        self._process = subprocess.Popen(argv, env=env, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        self._timer = threading.Timer(_TIMEOUT_S, self._process.kill)

    def __enter__(self) -> IO[bytes]:
        self._timer.start()
        return cast(IO[bytes], self._process.stdout)

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        out = cast(IO[bytes], self._process.stdout)
        at_end = kind is None and not out.read(1)
        self._timer.cancel()
        if not at_end:
            self._process.kill()
        out.close()
        if self._process.wait() != 0 and at_end:
            raise _unreadable_error()


class GitTree:
    """A `SourceTree` backed by a Git tree object. `close` or garbage collection stops its processes.

    Files that are stored in Git LFS have their content and its size. Only `list_entries` describes their pointers.
    """

    def __init__(self, objects: GitObjectReader, tree: str, *, limit: int) -> None:
        self.hash = tree
        self.objects, self._limit = objects, limit

    def paths(self) -> list[str]:
        """Return the sorted paths of all regular files, including those of fetched submodules."""
        return sorted(self._files)

    def sizes(self, paths: Sequence[str]) -> list[int]:
        """Return the sizes in bytes of the given files."""
        shas = self._shas(paths)
        stored = zip(map(self.objects.find_lfs_content, shas), self.objects.sizes(shas), strict=True)
        return [content.stat().st_size if content else size for content, size in stored]

    def read(self, path: str, limit: int = 1_000_000) -> bytes | None:
        """Return the first `limit` bytes of a file, or None if it does not exist."""
        line = self._files.get("/".join(_path_segments(path)))
        if line is None:
            return None
        if content := self.objects.find_lfs_content(ls_tree.blob_sha(line)):
            with content.open("rb") as file:
                return file.read(limit)
        return self.objects.read_prefix(ls_tree.blob_sha(line), limit)

    def read_all(self, paths: Sequence[str]) -> list[bytes]:
        """Read the given files in one batch."""
        shas = self._shas(paths)
        stored = zip(map(self.objects.find_lfs_content, shas), self.objects.read_many(shas), strict=True)
        return [content.read_bytes() if content else blob for content, blob in stored]

    def subtree(self, path: str) -> "GitTree":
        """Return the directory at `path` as a tree that shares this one's processes. Raises `NotFound`."""
        found = self.objects.find_directory(self.hash, path)
        if found is None:
            raise NotFound(
                f"The repository has no directory {path!r}.",
                where=path,
                hint="Check the subdirectory and build context paths.",
            )
        return self if found == self.hash else GitTree(self.objects, found, limit=self._limit)

    def list_entries(self) -> list[TreeEntry]:
        """List all entries, including symlinks and submodules, sorted by path."""
        return self.objects.list_entries(self.hash, limit=self._limit)

    def close(self) -> None:
        """Stop the Git processes of this tree and its subtrees."""
        self.objects.close()

    def _shas(self, paths: Sequence[str]) -> list[str]:
        return [ls_tree.blob_sha(self._files[path]) for path in paths]

    @cached_property
    def _files(self) -> dict[str, str]:
        return self.objects.index_files(self.hash, limit=self._limit)


def _open_repo(repository: Path, env: dict[str, str]) -> "Repo":
    # Imported lazily: importing GitPython fails if git is not installed.
    try:
        from git import Repo
    except ImportError as error:
        raise PrerequisiteMissing("git is not installed.", where="git", hint="Install git 2.37 or newer.") from error
    if not repository.is_dir():
        raise NotFound("The application's repository has not been fetched on this node.", hint="Import it first.")
    repo = Repo(repository)
    repo.git.update_environment(**env)
    return repo


def _path_segments(path: str) -> list[str]:
    return [part for part in posixpath.normpath(path or ".").split("/") if part not in ("", ".")]


def _parse_size(line: bytes) -> int:
    """Parse an object size. Git prints `missing` in its place for an unknown object."""
    try:
        return int(line)
    except ValueError:
        raise _unreadable_error() from None


def _unreadable_error() -> SourceError:
    return SourceError("Failed to read the Git objects of this commit.", hint="Import the repository again.")
