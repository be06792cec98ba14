"""The Git source store: one bare repository per application."""

import asyncio
import base64
import re
import shutil
import tempfile
from collections.abc import AsyncIterable, AsyncIterator, Awaitable, Callable, Collection
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, closing, suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import IO
from weakref import WeakValueDictionary

from pydantic import TypeAdapter, ValidationError

from iarnet.errors import (
    IarnetError,
    InvalidInput,
    NotFound,
    PrerequisiteMissing,
    RefNotFound,
    SourceError,
    SourceTooLarge,
)
from iarnet.models.base import AppName
from iarnet.models.source import GitSource, RemoteRefs, SourceSnapshot
from iarnet.runtime.ssrf_guard import HostAllowlist
from iarnet.runtime.tracing import trace_methods
from iarnet.secrets.base import SecretStore
from iarnet.sources.base import CredentialLimit, UploadRepository
from iarnet.sources.commit_archive import read_commit_archive, write_commit_archive
from iarnet.sources.declarations import build_declaration_objects, compute_declaration_commit
from iarnet.sources.fetch_rollback import GitFetchRollback
from iarnet.sources.generated_commits import GitObject
from iarnet.sources.git_env import GitExecutableConfig, build_git_env
from iarnet.sources.git_errors import classify_local_git_error
from iarnet.sources.git_objects import GitObjectReader, GitTree
from iarnet.sources.lfs import LfsPointer, fetch_lfs_content, list_lfs_pointers, prune_lfs_content, read_lfs_url
from iarnet.sources.refs import candidate_ref_names, find_commit
from iarnet.sources.remote import GitRemote, GitRemoteConnector, GitUrlPolicy
from iarnet.sources.reproducible_tar import tar_stream
from iarnet.sources.submodules import list_submodule_urls, parse_gitmodules, resolve_submodule_url
from iarnet.sources.subprocess_runner import run_process
from iarnet.sources.uploads import restore_upload, write_upload_pack
from iarnet.sources.url import is_full_sha, validate_ref

_APP_NAME: TypeAdapter[str] = TypeAdapter(AppName)
_FETCH_DEPTHS = (1, 50, 1000, None)
_SUBMODULE_ENTRY = re.compile(rb"(?:^|\0)160000 commit ([0-9a-f]+)")
_MAX_NESTING, _MAX_SUBMODULES = 5, 100
SourceLookup = Callable[[str, str], Awaitable[SourceSnapshot | None]]
"""Looks up the import record of an application's tree, whichever worker imported it."""
LimitLookup = Callable[[str], Awaitable[CredentialLimit | None]]
_MAX_MESSAGE, _MAX_AUTHOR = 1000, 200


@dataclass(frozen=True)
class GitFetchLimits:
    """Limits on fetching a repository.

    Attributes:
        bytes: Applies separately to the data that one fetch transfers and to the total size of a commit's files.
        files: Maximum number of files in a commit.
        time_s: Timeout of one fetch.
    """

    bytes: int = 1 << 30
    files: int = 200_000
    time_s: float = 300.0


@trace_methods("git", "resolve", "fetch")
class GitSourceStore:
    """A `SourceStore` that runs `git` with an isolated configuration.

    Args:
        directory: Holds the repositories. Nothing else may use it.
        allowlist: The only private hosts to allow, whatever `allow_private_hosts` is.
        protected_directories: Directories that submodules must not refer to, in addition to `directory`.
        recall: Finds trees that another worker imported, which are then fetched on first read.
        find_limit: Finds the limit on an application's use of its credential, if it has one.
        uploads: Has the commits of the sources that are uploads.
        ca_bundle: CA certificates for HTTPS.
        proxy: HTTP proxy. It resolves hostnames, so it also decides which hosts they may resolve to.

    Raises:
        PrerequisiteMissing: Git is not installed.
    """

    def __init__(
        self,
        directory: Path,
        *,
        allow_file: bool = False,
        allow_http: bool = False,
        allow_private_hosts: bool = False,
        allowlist: HostAllowlist | None = None,
        protected_directories: tuple[Path, ...] = (),
        limits: GitFetchLimits | None = None,
        secrets: SecretStore | None = None,
        recall: SourceLookup | None = None,
        find_limit: LimitLookup | None = None,
        uploads: UploadRepository | None = None,
        ca_bundle: Path | None = None,
        proxy: str | None = None,
        git: str = "git",
        ssh: str = "ssh",
    ) -> None:
        self._directory, self._limits = directory.absolute(), limits or GitFetchLimits()
        home, keys = self._directory / ".home", self._directory / ".keys"
        for path in (self._directory, home, keys):
            path.mkdir(mode=0o700, parents=True, exist_ok=True)
        self._program = GitExecutableConfig(_find_program(git), shutil.which(ssh) or "", home, ca_bundle, proxy)
        self._remotes = GitRemoteConnector(
            self._program,
            GitUrlPolicy(allow_file, allow_http, allow_private_hosts, allowlist),
            keys,
            secrets,
            (self._directory, *protected_directories),
        )
        self._recall = recall
        self._uploads = uploads
        self._find_limit = find_limit
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
        self._source_cache: dict[tuple[str, GitSource, str], SourceSnapshot] = {}

    async def resolve(self, git: GitSource) -> str:
        """Resolve the ref to a commit. A branch wins over a tag of the same name; a full SHA is used as is."""
        if git.declaration:
            return compute_declaration_commit(git)
        if git.is_upload and is_full_sha(git.ref):
            return git.ref.lower()
        _require_repository(git)
        ref = validate_ref(git.ref)
        async with self._timeout(), self._remotes.open(git.url, git.credential) as remote:
            return ref.lower() if is_full_sha(ref) else await find_commit(remote, ref)

    async def list_refs(self, git: GitSource) -> RemoteRefs:
        """List the repository's branches and tags without fetching it."""
        _require_repository(git)
        async with self._timeout(), self._remotes.open(git.url, git.credential) as remote:
            return await remote.list_branches_and_tags()

    async def fetch(self, app: str, git: GitSource, commit: str) -> SourceSnapshot:
        """Fetch a commit, its submodules and LFS content unless they are already stored, and return its metadata."""
        if not is_full_sha(commit):
            raise InvalidInput(f"{commit!r} is not a commit SHA.", hint="Specify all 40 hexadecimal digits.")
        repository = self._repository(app)
        async with self._lock(app):
            is_fetched = _marker_ref(repository, commit).exists()
            if is_fetched and (cached := self._source_cache.get((app, git, commit))):
                return cached
            if not is_fetched and git.declaration:
                await self._write_declaration(repository, git, commit)
            elif not is_fetched and git.is_upload and self._uploads:
                await self._write_upload(self._uploads, app, commit)
            elif not is_fetched:
                remotes = replace(self._remotes, credential_urls=await self._list_credential_urls(app, git))
                async with self._timeout(), remotes.open(git.url, git.credential) as remote:
                    await self._fetch_with_submodules(repository, remote, validate_ref(git.ref) or "HEAD", commit)
            source = self._source_cache[app, git, commit] = await self._describe(app, git, commit)
            return source

    async def tree(self, app: str, tree: str) -> GitTree:
        """Open a tree, fetching it first if another worker imported it. Raises `NotFound`."""
        try:
            return await self._open_tree(app, tree)
        except NotFound:
            source = await self._recall(app, tree) if self._recall else None
            if source is None:
                raise
        await self.restore(source)
        return await self._open_tree(app, tree)

    async def restore(self, source: SourceSnapshot) -> None:
        """Make sure that a recorded commit is on disk. An edit is unpacked on top of its upstream commit."""
        repository = self._repository(source.app)
        marker = f"refs/iarnet{'-edits' if source.edit else ''}/{source.commit}"
        if (repository / marker).exists():
            return
        if source.edit is None:
            await self.fetch(source.app, source.git, source.commit)
            return
        try:
            await self.fetch(source.app, source.git, source.edit.base)
        except IarnetError as error:
            message = f"The edit {source.commit[:12]} needs commit {source.edit.base[:12]} of the Git repository."
            hint = f"Make that commit available to this node, or replace the edits with `iarnet deploy {source.app}`."
            raise type(error)(f"{message} {error.message}", where=error.where, hint=hint, log=error.log) from error
        # The lock keeps the rollback of a failed fetch from deleting this pack.
        async with self._lock(source.app):
            await asyncio.to_thread(self._add_pack, repository, base64.b64decode(source.edit.pack))
            await self._git("update-ref", marker, source.commit, repository=repository)

    async def export_commit(self, source: SourceSnapshot, target: IO[bytes]) -> None:
        """Write the commits that pruning would keep for this one. See `CommitArchiving`."""
        repository, commit = self._repository(source.app), source.edit.base if source.edit else source.commit
        await self.fetch(source.app, source.git, commit)
        async with self._lock(source.app):
            commits = _list_fetched_commits(repository) - await self._list_expired_commits(repository, [commit])
            with closing(await asyncio.to_thread(self._objects, repository)) as objects:
                await asyncio.to_thread(write_commit_archive, objects, commits, target)

    async def import_commit(self, source: SourceSnapshot, archive: AsyncIterable[bytes]) -> None:
        """Unpack an archive, within the limits of a fetch. See `CommitArchiving`."""
        repository, commit = self._repository(source.app), source.edit.base if source.edit else source.commit
        async with self._lock(source.app):
            await self._init(repository)
            with GitFetchRollback(repository), tempfile.TemporaryFile(dir=repository) as file:
                async for chunk in archive:
                    await asyncio.to_thread(file.write, chunk)
                    if file.tell() > 2 * self._limits.bytes:  # the pack and the LFS content
                        raise _too_large(self._limits.bytes)
                file.seek(0)
                with closing(await asyncio.to_thread(self._objects, repository)) as objects:
                    commits = await asyncio.to_thread(read_commit_archive, objects, file)
                await asyncio.to_thread(self._check_size, repository, commit)
                if source.git.is_upload and self._uploads:
                    with closing(await asyncio.to_thread(self._commit_tree, repository, commit)) as tree:
                        await restore_upload(self._uploads, source.app, commit, tree)
                for sha in commits:
                    await self._git("update-ref", f"refs/iarnet/{sha}", sha, repository=repository)

    def open_objects(self, app: str) -> GitObjectReader:
        """Open an application's object database, which the caller closes. This blocks. Raises `NotFound`."""
        return self._objects(self._repository(app))

    async def archive(self, app: str, tree: str, path: str = ".") -> AsyncIterator[bytes]:
        """Stream the directory at `path` as a reproducible tar archive."""
        root_tree = await self.tree(app, tree)
        # A single thread orders cleanup after the chunk in progress, so an abandoned stream also ends its git
        # process.
        thread, run_in = ThreadPoolExecutor(1), asyncio.get_running_loop().run_in_executor
        try:
            chunks = await run_in(thread, lambda: tar_stream(root_tree.subtree(path)))
            try:
                while chunk := await run_in(thread, next, chunks, b""):
                    yield chunk
            finally:
                await run_in(thread, chunks.close)
        finally:
            await run_in(thread, root_tree.close)
            thread.shutdown()

    async def delete_app_sources(self, app: str) -> None:
        """Delete the application's bare repository and its cached metadata."""
        repository = self._repository(app)
        async with self._lock(app):
            self._source_cache = {key: s for key, s in self._source_cache.items() if key[0] != app}
            if repository.exists():
                await asyncio.to_thread(shutil.rmtree, repository)

    async def prune_commits(self, app: str, keep: Collection[str], *, dry_run: bool) -> int:
        """Delete the refs of the other commits, and repack without their objects. See `CommitPruning`."""
        repository = self._repository(app)
        async with self._lock(app):
            expired = await self._list_expired_commits(repository, keep)
            if dry_run or not expired:
                return len(expired)
            self._source_cache = {key: s for key, s in self._source_cache.items() if key[0] != app}
            for commit in expired:
                _marker_ref(repository, commit).unlink()
            # Not `git gc`, which would pack the refs whose files mark commits as fetched.
            await self._git("repack", "-a", "-d", "-n", "-q", "--no-write-bitmap-index", repository=repository)
            await self._git("prune", repository=repository)
            await asyncio.to_thread(self._prune_lfs_content, repository)
            return len(expired)

    def _prune_lfs_content(self, repository: Path) -> None:
        objects = self._objects(repository)
        try:
            prune_lfs_content(objects)
        finally:
            objects.close()

    async def _list_expired_commits(self, repository: Path, keep: Collection[str]) -> set[str]:
        expired = await asyncio.to_thread(_list_fetched_commits, repository)
        pending = expired & {*keep}
        expired -= pending
        while pending and expired:
            listing = await self._git("ls-tree", "-r", "-z", pending.pop(), repository=repository)
            submodules = {sha.decode() for sha in _SUBMODULE_ENTRY.findall(listing)} & expired
            pending |= submodules
            expired -= submodules
        return expired

    # Fetching

    async def _list_credential_urls(self, app: str, git: GitSource) -> tuple[str, ...] | None:
        limit = await self._find_limit(app) if self._find_limit and git.credential else None
        if limit is None:
            return None
        urls = [git.url, *limit.urls]
        if trusted := limit.trusted:
            # A force push may have removed that commit, which must not block a fetch that needs nothing else.
            with suppress(RefNotFound):
                await self.restore(trusted)
                with closing(await self._open_tree(trusted.app, trusted.tree)) as tree:
                    urls += await asyncio.to_thread(list_submodule_urls, tree.read, trusted.git.url)
                    urls.append(await asyncio.to_thread(read_lfs_url, tree.objects, trusted.commit))
        return tuple(urls)

    async def _init(self, repository: Path) -> None:
        await self._git("init", "-q", "--bare", "--template=", "--initial-branch=main", "--", str(repository))

    async def _write_declaration(self, repository: Path, git: GitSource, commit: str) -> None:
        await self._init(repository)
        await asyncio.to_thread(self._add_objects, repository, build_declaration_objects(git))
        await self._git("update-ref", f"refs/iarnet/{commit}", commit, repository=repository)

    async def _write_upload(self, uploads: UploadRepository, app: str, commit: str) -> None:
        await self._init(repository := self._repository(app))
        with GitFetchRollback(repository), tempfile.TemporaryFile(dir=repository) as pack:
            await write_upload_pack(uploads, app, commit, pack)
            with closing(await asyncio.to_thread(self._objects, repository)) as objects:
                # Unlike `index-pack`, this skips the objects of earlier uploads.
                await asyncio.to_thread(objects.run_on_files, "unpack-objects", "-q", "--strict", stdin=pack)
            await asyncio.to_thread(self._check_size, repository, commit)
            await self._git("update-ref", f"refs/iarnet/{commit}", commit, repository=repository)

    def _add_objects(self, repository: Path, contents: list[GitObject]) -> None:
        objects = self._objects(repository)
        try:
            for kind, content in contents:
                objects.run("hash-object", "-w", "-t", kind, "--stdin", stdin=content)
        finally:
            objects.close()

    async def _fetch_with_submodules(self, repository: Path, remote: GitRemote, ref: str, commit: str) -> None:
        await self._init(repository)
        with GitFetchRollback(repository):
            await self._fetch_commit(repository, remote, ref, commit)
            fetched = [commit, *await self._fetch_submodules(repository, remote, commit)]
            await asyncio.to_thread(self._check_size, repository, commit)
            for sha in reversed(fetched):
                await self._git("update-ref", f"refs/iarnet/{sha}", sha, repository=repository)

    async def _fetch_commit(self, repository: Path, remote: GitRemote, ref: str, commit: str) -> None:
        """Fetch a commit by SHA or, if the server refuses that, by deepening its ref until it appears."""
        watch = self._size_guard(repository)
        if not await remote.fetch(repository, f"+{commit}:{GitFetchRollback.REFS}/{commit}", depth=1, watch=watch):
            await self._deepen_until_found(repository, remote, ref, commit, watch)
        if await asyncio.to_thread(self._object_type, repository, commit) != "commit":
            raise RefNotFound(f"{commit[:12]} is not a commit.", hint="Specify a branch, tag or commit.")
        pointers, url = await asyncio.to_thread(self._list_missing_lfs_content, repository, commit)
        if pointers:
            await fetch_lfs_content(remote, url, pointers, repository)

    def _list_missing_lfs_content(self, repository: Path, commit: str) -> tuple[list[LfsPointer], str]:
        """Return the pointers without content, and the LFS server if the commit names one."""
        tree = self._commit_tree(repository, commit)
        try:
            missing = [pointer for pointer in list_lfs_pointers(tree) if pointer.blob not in tree.objects.lfs_blobs]
            if not missing:
                return [], ""
            if sum(pointer.size for pointer in missing) > self._limits.bytes:
                raise _too_large(self._limits.bytes)
            return missing, read_lfs_url(tree.objects, commit)
        finally:
            tree.close()

    async def _deepen_until_found(
        self, repository: Path, remote: GitRemote, ref: str, commit: str, watch: Callable[[], None]
    ) -> None:
        names = list(await remote.list_refs(*candidate_ref_names(ref))) if ref else []
        specs = [f"+{name}:{GitFetchRollback.REFS}/{n}" for n, name in enumerate(names) if not name.endswith("^{}")]
        specs = specs or [f"+refs/heads/*:{GitFetchRollback.REFS}/*"]
        for depth in _FETCH_DEPTHS:
            await remote.fetch(repository, *specs, depth=depth, watch=watch)
            if await asyncio.to_thread(self._object_type, repository, commit):
                return
        hint = "A force push may have removed it. Specify a branch to use its latest commit."
        raise RefNotFound(f"The repository has no commit {commit[:12]}.", hint=hint)

    async def _fetch_submodules(self, repository: Path, remote: GitRemote, commit: str, depth: int = 0) -> list[str]:
        """Fetch submodules recursively and return their commits."""
        missing = await asyncio.to_thread(self._missing_submodules, repository, commit)
        if (missing and depth == _MAX_NESTING) or len(missing) > _MAX_SUBMODULES:
            limits = f"{_MAX_SUBMODULES} submodules or more than {_MAX_NESTING} levels of nested submodules"
            raise SourceError(f"The repository has more than {limits}.", hint="Remove some submodules.")
        fetched = []
        for path, (sha, declared_url) in missing.items():
            try:
                url = resolve_submodule_url(remote.url, declared_url)
                async with remote.open_submodule(url) as inner:
                    await self._fetch_commit(repository, inner, "", sha)
                    fetched += [sha, *await self._fetch_submodules(repository, inner, sha, depth + 1)]
            except IarnetError as error:
                raise type(error)(
                    f"Submodule {path}: {error.message}", where=error.where, hint=error.hint, log=error.log
                ) from error
        return fetched

    def _missing_submodules(self, repository: Path, commit: str) -> dict[str, tuple[str, str]]:
        """Map the path of each unfetched submodule to its commit and URL."""
        tree = self._commit_tree(repository, commit)
        try:
            links = {item.path: item.sha for item in tree.list_entries() if item.is_submodule}
            urls = parse_gitmodules((tree.read(".gitmodules") or b"").decode("utf-8", "replace")) if links else {}
            return {path: (sha, urls[path]) for path, sha in links.items() if path in urls}
        finally:
            tree.close()

    def _check_size(self, repository: Path, commit: str) -> None:
        tree = self._commit_tree(repository, commit)
        try:
            stored = ((tree.objects.find_lfs_content(item.sha), item.size) for item in tree.list_entries())
            if sum(content.stat().st_size if content else size for content, size in stored) > self._limits.bytes:
                raise _too_large(self._limits.bytes)
        finally:
            tree.close()

    def _add_pack(self, repository: Path, pack: bytes) -> None:
        objects = self._objects(repository)
        try:
            objects.run("index-pack", "--stdin", "--fix-thin", "--strict", stdin=pack)
        finally:
            objects.close()

    def _size_guard(self, repository: Path) -> Callable[[], None]:
        before = _pack_bytes(repository)

        def watch() -> None:
            if _pack_bytes(repository) - before > self._limits.bytes:
                raise _too_large(self._limits.bytes)

        return watch

    # Reading

    async def _describe(self, app: str, git: GitSource, commit: str) -> SourceSnapshot:
        repository = self._repository(app)
        show = ("log", "-1", "--no-show-signature", "--format=%T%x00%an <%ae>%x00%B", commit)
        out = (await self._git(*show, repository=repository)).decode("utf-8", "replace")
        tree, author, message = out.split("\0", 2)
        if git.subdir:
            root_tree = await self.tree(app, tree)
            try:
                await asyncio.to_thread(root_tree.subtree, git.subdir)
            finally:
                root_tree.close()
        return SourceSnapshot(
            app=app,
            git=git,
            commit=commit,
            tree=tree,
            message=message.strip()[:_MAX_MESSAGE],
            author=author[:_MAX_AUTHOR],
            fetched_at=datetime.fromtimestamp(_marker_ref(repository, commit).stat().st_mtime, UTC),
        )

    async def _open_tree(self, app: str, tree: str) -> GitTree:
        # Not returned from the thread: asyncio would keep the result, and its git process, alive until the next
        # garbage collection.
        found: list[GitTree] = []
        await asyncio.to_thread(lambda: found.append(self._open_tree_blocking(app, tree)))
        return found.pop()

    def _open_tree_blocking(self, app: str, tree: str) -> GitTree:
        objects = self._objects(self._repository(app))
        if is_full_sha(tree) and objects.object_type(tree) == "tree":
            return GitTree(objects, tree, limit=self._limits.files)
        objects.close()
        raise NotFound(
            f"Tree {tree[:12]} of {app} not found on this node.", where=app, hint="Import the application again."
        )

    def _commit_tree(self, repository: Path, commit: str) -> GitTree:
        objects = self._objects(repository)
        return GitTree(objects, objects.resolve_tree(commit) or "", limit=self._limits.files)

    def _object_type(self, repository: Path, sha: str) -> str | None:
        objects = self._objects(repository)
        try:
            return objects.object_type(sha)
        finally:
            objects.close()

    def _objects(self, repository: Path) -> GitObjectReader:
        return GitObjectReader(
            repository, git=self._program.git, env=build_git_env(self._program, repository=repository)
        )

    def _repository(self, app: str) -> Path:
        try:
            return self._directory / f"{_APP_NAME.validate_python(app)}.git"
        except ValidationError:
            raise InvalidInput(f"{app!r} is not a valid application name.", where="app") from None

    async def _git(self, *args: str, repository: Path | None = None) -> bytes:
        result = await run_process(
            [self._program.git, *args], env=build_git_env(self._program, repository=repository)
        )
        if result.returncode:
            raise classify_local_git_error(args[0], result.stderr)
        return result.stdout

    def _lock(self, app: str) -> asyncio.Lock:
        return self._locks.setdefault(app, asyncio.Lock())

    @asynccontextmanager
    async def _timeout(self) -> AsyncIterator[None]:
        try:
            async with asyncio.timeout(self._limits.time_s):
                yield
        except TimeoutError as error:
            raise SourceError(
                f"Fetching the repository timed out after {self._limits.time_s:g} s.",
                hint="Check the network, or raise git.timeout_s.",
            ) from error


def _require_repository(git: GitSource) -> None:
    if git.is_upload:
        hint = "To use a Git repository instead, run `iarnet deploy URL -a APP`."
        raise RefNotFound("Uploaded code has no branches or tags.", where=git.url, hint=hint)


def _find_program(program: str) -> str:
    path = shutil.which(program)
    if path is None:
        raise PrerequisiteMissing(f"{program} is not installed.", where=program, hint="Install git 2.37 or newer.")
    return path


def _marker_ref(repository: Path, commit: str) -> Path:
    """Return the ref file that marks a commit as completely fetched. Its mtime is the fetch time."""
    return repository / "refs" / "iarnet" / commit


def _list_fetched_commits(repository: Path) -> set[str]:
    return {path.name for path in (repository / "refs" / "iarnet").glob("*") if is_full_sha(path.name)}


def _pack_bytes(repository: Path) -> int:
    """Return the total size of complete and incoming packs. Files may disappear during the scan."""
    total = 0
    for path in (repository / "objects" / "pack").glob("*"):
        try:
            total += path.stat().st_size
        except FileNotFoundError:
            continue
    return total


def _too_large(limit: int) -> SourceTooLarge:
    hint = "Store large files outside the repository, or raise git.max_bytes."
    return SourceTooLarge(f"The repository is larger than {limit:,} bytes.", hint=hint)
