"""The Git source store against real repositories and a smart HTTP server on loopback."""

import asyncio
import base64
import hashlib
import io
import os
import ssl
import subprocess
import tarfile
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from ipaddress import ip_address
from pathlib import Path

import psutil
import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import NameOID

from iarnet.errors import (
    AccessDenied,
    Forbidden,
    InvalidInput,
    InvalidUrl,
    NotFound,
    RefNotFound,
    RepositoryNotFound,
    SourceError,
    SourceTooLarge,
)
from iarnet.models.credential import CredentialScope
from iarnet.models.source import GitSource, SourceSnapshot
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from iarnet.sources.base import CredentialLimit
from iarnet.sources.git import GitFetchLimits, GitSourceStore
from iarnet.sources.git_env import GitExecutableConfig
from iarnet.sources.remote import GitRemoteConnector, GitUrlPolicy

TOKEN = "ghp_verysecret1234567890"


def git_scope(*urls: str) -> CredentialScope:
    return CredentialScope(purpose="git", urls=urls)


class Repo:
    """A repository with a work tree, manipulated with the Git CLI."""

    def __init__(self, path: Path, *options: str) -> None:
        self.path = path
        path.mkdir(parents=True)
        self.git("init", "-q", "-b", "main", *options)

    def git(self, *args: str, stdin: bytes = b"") -> str:
        env = {
            "PATH": os.environ["PATH"],
            "HOME": "/nonexistent",
            "GIT_AUTHOR_NAME": "Ada",
            "GIT_AUTHOR_EMAIL": "ada@example.org",
            "GIT_COMMITTER_NAME": "Ada",
            "GIT_COMMITTER_EMAIL": "ada@example.org",
            "GIT_CONFIG_NOSYSTEM": "1",
            "GIT_ALLOW_PROTOCOL": "file",
        }
        result = subprocess.run(["git", *args], cwd=self.path, env=env, input=stdin, check=True, capture_output=True)
        return result.stdout.decode().strip()

    def write(self, **files: str | bytes) -> None:
        for name, content in files.items():
            self.put(name, content)

    def put(self, name: str, content: str | bytes, mode: int = 0o644) -> None:
        path = self.path / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content.encode() if isinstance(content, str) else content)
        path.chmod(mode)

    def commit(self, message: str = "change") -> str:
        self.git("add", "-A")
        self.git("commit", "-q", "--allow-empty", "-m", message)
        return self.git("rev-parse", "HEAD")

    @property
    def url(self) -> str:
        return f"file://{self.path}"


@pytest.fixture
def repo(tmp_path: Path) -> Repo:
    repo = Repo(tmp_path / "repo")
    repo.put("web/app.py", "print('hello')\n")
    repo.put("run.sh", "#!/bin/sh\n", mode=0o755)
    repo.commit("first")
    return repo


@pytest.fixture
def sources(tmp_path: Path) -> GitSourceStore:
    return GitSourceStore(tmp_path / "sources", allow_file=True)


ListProcesses = Callable[[], set[psutil.Process]]


@pytest.fixture
def git_processes() -> ListProcesses:
    """Return a function that lists the running Git processes that the current test started.

    A tree that an earlier test of this worker left open keeps its processes until it is garbage-collected.
    """
    earlier = _list_git_processes()
    return lambda: _list_git_processes() - earlier


def _list_git_processes() -> set[psutil.Process]:
    found = set()
    for child in psutil.Process().children(recursive=True):
        with suppress(psutil.NoSuchProcess):
            if child.status() != psutil.STATUS_ZOMBIE and child.name().startswith("git"):
                found.add(child)
    return found


def permissive_store(tmp_path: Path, **options: object) -> GitSourceStore:
    return GitSourceStore(tmp_path / "sources", allow_http=True, allow_private_hosts=True, **options)  # type: ignore[arg-type]


async def import_commit(
    sources: GitSourceStore, url: str, ref: str = "", app: str = "shop", **options: str
) -> tuple[str, str]:
    git = GitSource(url=url, ref=ref, **options)
    commit = await sources.resolve(git)
    return commit, (await sources.fetch(app, git, commit)).tree


# Rejected input


@pytest.mark.parametrize(
    "url",
    ["--upload-pack=touch /tmp/x", "-oProxyCommand=x", "ext::sh -c touch% x", "git@-oProxyCommand=x:y", "git://h/p"],
)
async def test_rejects_urls_that_could_run_commands(sources: GitSourceStore, url: str) -> None:
    with pytest.raises(InvalidUrl):
        await sources.resolve(GitSource(url=url))


@pytest.mark.parametrize("ref", ["--upload-pack=x", "-x", "a..b", "a b", "x:refs/heads/main", "a\nb"])
async def test_rejects_refs_that_are_options_or_refspecs(sources: GitSourceStore, repo: Repo, ref: str) -> None:
    with pytest.raises(InvalidInput):
        await sources.resolve(GitSource(url=repo.url, ref=ref))


async def test_rejects_local_repositories_unless_allowed(tmp_path: Path, repo: Repo) -> None:
    restricted = GitSourceStore(tmp_path / "other")
    for url in (repo.url, str(repo.path)):
        with pytest.raises(InvalidUrl, match="Local repositories"):
            await restricted.resolve(GitSource(url=url))


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost", "2130706433", "0x7f.1", "[::1]", "169.254.169.254"])
async def test_rejects_private_hosts_unless_allowed(tmp_path: Path, host: str) -> None:
    restricted = GitSourceStore(tmp_path / "other")
    for url in (f"https://{host}/a.git", f"ssh://git@{host}/a.git"):
        with pytest.raises(InvalidUrl, match="metadata" if host.startswith("169.") else "private"):
            await restricted.resolve(GitSource(url=url))


async def test_reports_unresolvable_host(sources: GitSourceStore) -> None:
    with pytest.raises(SourceError, match="Cannot resolve host"):
        await sources.resolve(GitSource(url="https://nowhere.invalid/a.git"))


async def test_reports_missing_repository_and_missing_ref(
    sources: GitSourceStore, repo: Repo, tmp_path: Path
) -> None:
    with pytest.raises(RepositoryNotFound):
        await sources.resolve(GitSource(url=f"file://{tmp_path}/nothing"))
    (tmp_path / "my app").mkdir()
    with pytest.raises(RepositoryNotFound, match="not a Git repository") as plain:
        await sources.resolve(GitSource(url=f"file://{tmp_path}/my app"))
    assert f"git -C '{tmp_path}/my app' init" in plain.value.hint
    with pytest.raises(RepositoryNotFound) as part:
        await sources.resolve(GitSource(url=f"{repo.url}/web"))
    assert f"iarnet deploy {repo.path} --subdir web" in part.value.hint
    repo.git("branch", "feature/login")
    with pytest.raises(RefNotFound) as error:
        await sources.resolve(GitSource(url=repo.url, ref="feature/logn"))
    assert "feature/login" in error.value.hint


async def test_an_empty_repository(sources: GitSourceStore, tmp_path: Path) -> None:
    with pytest.raises(RefNotFound, match="empty"):
        await sources.resolve(GitSource(url=Repo(tmp_path / "empty").url))


async def test_rejects_sha256_repository(sources: GitSourceStore, tmp_path: Path) -> None:
    repo = Repo(tmp_path / "other", "--object-format=sha256")
    repo.commit()
    with pytest.raises(InvalidUrl, match="SHA-256"):
        await sources.resolve(GitSource(url=repo.url))


async def test_fetch_of_missing_commit_leaves_nothing_behind(
    sources: GitSourceStore, repo: Repo, tmp_path: Path
) -> None:
    await import_commit(sources, repo.url)
    before = snapshot(tmp_path / "sources")
    with pytest.raises(RefNotFound):
        await sources.fetch("shop", GitSource(url=repo.url), "ab" * 20)
    assert snapshot(tmp_path / "sources") == before


async def test_rejects_object_that_is_not_a_commit(sources: GitSourceStore, repo: Repo) -> None:
    blob = repo.git("rev-parse", "HEAD:run.sh")
    with pytest.raises(RefNotFound):
        await sources.fetch("shop", GitSource(url=repo.url), blob)


async def test_nothing_is_read_before_it_is_fetched(sources: GitSourceStore, repo: Repo) -> None:
    with pytest.raises(NotFound):
        await sources.tree("shop", "ab" * 20)
    await import_commit(sources, repo.url)
    with pytest.raises(NotFound):
        await sources.tree("shop", "ab" * 20)
    with pytest.raises(InvalidInput):
        await sources.tree("../shop", "ab" * 20)


# Refs


async def test_fetches_tree_imported_by_another_worker_on_read(
    sources: GitSourceStore, repo: Repo, tmp_path: Path
) -> None:
    git = GitSource(url=repo.url)
    source = await sources.fetch("shop", git, await sources.resolve(git))

    async def recall(app: str, tree: str) -> SourceSnapshot | None:
        return source if (app, tree) == ("shop", source.tree) else None

    other = GitSourceStore(tmp_path / "other", allow_file=True, recall=recall)
    archived = [chunk async for chunk in other.archive("shop", source.tree)]
    assert archived == [chunk async for chunk in sources.archive("shop", source.tree)]
    with pytest.raises(NotFound):
        await other.tree("shop", "f" * 40)


async def test_branch_tag_annotated_tag_and_commit(sources: GitSourceStore, repo: Repo) -> None:
    first = repo.git("rev-parse", "HEAD")
    repo.git("tag", "light")
    repo.git("tag", "-a", "v1", "-m", "one")
    repo.git("checkout", "-q", "-b", "next")
    repo.put("web/app.py", "print('next')\n")
    second = repo.commit("second")
    repo.git("checkout", "-q", "main")
    for ref, commit in {
        "": first,
        "light": first,
        "v1": first,
        "next": second,
        second: second,
        second[:9]: second,
    }.items():
        assert (await import_commit(sources, repo.url, ref))[0] == commit
    for ref in ("refs/tags/v1", "refs/heads/main", "HEAD"):
        assert await sources.resolve(GitSource(url=repo.url, ref=ref)) == first


async def test_fetch_returns_commit_metadata(sources: GitSourceStore, repo: Repo) -> None:
    commit = repo.commit("Sell apples\n\nAnd pears.")
    git = GitSource(url=repo.url)
    source = await sources.fetch("shop", git, commit)
    assert source.commit == commit
    assert source.tree == repo.git("rev-parse", "HEAD^{tree}")
    assert source.message == "Sell apples\n\nAnd pears."
    assert source.author == "Ada <ada@example.org>"
    assert await sources.fetch("shop", git, commit) == source


async def test_a_subdir_must_exist(sources: GitSourceStore, repo: Repo) -> None:
    await import_commit(sources, repo.url, subdir="web")
    with pytest.raises(NotFound, match="api"):
        await import_commit(sources, repo.url, subdir="api")


async def test_fetches_new_commit_without_history(sources: GitSourceStore, repo: Repo, tmp_path: Path) -> None:
    _, tree = await import_commit(sources, repo.url)
    for n in range(3):
        repo.put("web/app.py", f"print({n})\n")
        last = repo.commit(f"{n}")
    _, newest = await import_commit(sources, repo.url)
    assert (await sources.tree("shop", newest)).read("web/app.py") == b"print(2)\n"
    assert (await sources.tree("shop", tree)).read("web/app.py") == b"print('hello')\n"
    assert await sources.fetch("shop", GitSource(url=repo.url), last)
    with pytest.raises(NotFound):
        await sources.tree("shop", repo.git("rev-parse", "HEAD~1^{tree}"))


# Reading


async def test_a_tree_is_read_without_links(sources: GitSourceStore, repo: Repo) -> None:
    (repo.path / "passwd").symlink_to("/etc/passwd")
    (repo.path / "app").symlink_to("web/app.py")
    repo.put("ünï côde.txt", "x")
    repo.put("big.txt", "0123456789" * 200)
    repo.commit()
    _, hash = await import_commit(sources, repo.url)
    tree = await sources.tree("shop", hash)
    paths = ["big.txt", "run.sh", "web/app.py", "ünï côde.txt"]
    assert tree.paths() == paths
    assert tree.sizes(paths) == [2000, 10, 15, 1]
    assert tree.read_all(paths[1:]) == [b"#!/bin/sh\n", b"print('hello')\n", b"x"]
    assert [item.path for item in tree.list_entries() if item.executable] == ["run.sh"]
    for path in ("passwd", "app", "web", "../run.sh", "/etc/passwd", "", "no"):
        assert tree.read(path) is None, path
    assert tree.read("big.txt", limit=12) == b"012345678901"
    assert tree.read("./web/../run.sh") == b"#!/bin/sh\n"
    web = tree.subtree("web")
    assert web.read("app.py") == b"print('hello')\n"
    assert web.hash == repo.git("rev-parse", "HEAD:web")
    assert tree.subtree(".").hash == tree.hash
    for path in ("run.sh", "nothing", "web/app.py", "app"):
        with pytest.raises(NotFound):
            tree.subtree(path)
    tree.close()


async def test_reading_leaves_no_process(sources: GitSourceStore, repo: Repo, git_processes: ListProcesses) -> None:
    _, hash = await import_commit(sources, repo.url)
    tree = await sources.tree("shop", hash)
    tree.read("run.sh")
    assert git_processes()
    tree.close()
    assert not git_processes()
    tree = await sources.tree("shop", hash)
    tree.subtree("web").read("app.py")
    del tree
    assert not git_processes()


async def test_several_threads_may_read_one_tree(sources: GitSourceStore, repo: Repo) -> None:
    for n in range(50):
        repo.put(f"f{n}", f"{n}\n" * (n + 1))
    repo.commit()
    _, hash = await import_commit(sources, repo.url)
    tree = await sources.tree("shop", hash)
    read = await asyncio.gather(*(asyncio.to_thread(tree.read, f"f{n % 50}") for n in range(200)))
    assert read == [(f"{n % 50}\n" * (n % 50 + 1)).encode() for n in range(200)]
    paths = [f"f{n}" for n in range(50)]
    assert tree.read_all(paths) == read[:50]
    assert tree.sizes(paths) == [len(content or b"") for content in read[:50]]
    tree.close()


async def test_an_archive_is_reproducible_and_stays_inside(
    sources: GitSourceStore, repo: Repo, tmp_path: Path, git_processes: ListProcesses
) -> None:
    (repo.path / "passwd").symlink_to("/etc/passwd")
    (repo.path / "up").symlink_to("../../etc/passwd")
    (repo.path / "web/run").symlink_to("../run.sh")
    repo.put("large.bin", os.urandom(3_000_000))
    repo.put("a/" + "long/" * 40 + "name", "x")
    repo.commit()
    _, hash = await import_commit(sources, repo.url)
    first = await read_archive(sources, hash)
    other = GitSourceStore(tmp_path / "other", allow_file=True)
    await import_commit(other, repo.url)
    assert first == await read_archive(other, hash)
    with tarfile.open(fileobj=io.BytesIO(first)) as tar:
        members = {m.name: m for m in tar}
        content = tar.extractfile("large.bin")
        assert content is not None
        assert content.read() == (repo.path / "large.bin").read_bytes()
    assert "passwd" not in members
    assert "up" not in members
    assert members["web/run"].linkname == "../run.sh"
    assert members["run.sh"].mode == 0o755
    assert members["web"].isdir()
    assert {(m.mtime, m.uid, m.gid, m.uname) for m in members.values()} == {(0, 0, 0, "")}
    assert not git_processes()


async def test_archives_subdirectory(sources: GitSourceStore, repo: Repo) -> None:
    _, hash = await import_commit(sources, repo.url)
    with tarfile.open(fileobj=io.BytesIO(await read_archive(sources, hash, "web"))) as tar:
        assert tar.getnames() == ["app.py"]


async def test_abandoned_archive_leaves_no_process(
    sources: GitSourceStore, repo: Repo, git_processes: ListProcesses
) -> None:
    repo.put("large.bin", os.urandom(9_000_000))
    repo.commit()
    _, hash = await import_commit(sources, repo.url)
    chunks = sources.archive("shop", hash)
    assert len(await anext(chunks)) > 500_000
    await chunks.aclose()  # type: ignore[attr-defined]
    assert not git_processes()


async def test_delete_removes_repository(sources: GitSourceStore, repo: Repo, tmp_path: Path) -> None:
    _, hash = await import_commit(sources, repo.url)
    await sources.delete_app_sources("shop")
    await sources.delete_app_sources("shop")
    assert not (tmp_path / "sources/shop.git").exists()
    with pytest.raises(NotFound):
        await sources.tree("shop", hash)


# Limits


async def test_too_many_bytes(tmp_path: Path, repo: Repo) -> None:
    sources = GitSourceStore(tmp_path / "small", allow_file=True, limits=GitFetchLimits(bytes=500_000))
    await import_commit(sources, repo.url)
    before = snapshot(tmp_path / "small")
    repo.put("noise", os.urandom(2_000_000))
    repo.commit()
    with pytest.raises(SourceTooLarge):
        await import_commit(sources, repo.url)
    assert snapshot(tmp_path / "small") == before
    (repo.path / "noise").unlink()
    repo.commit()
    await import_commit(sources, repo.url)


async def test_size_limit_applies_to_uncompressed_files(tmp_path: Path, repo: Repo) -> None:
    sources = GitSourceStore(tmp_path / "small", allow_file=True, limits=GitFetchLimits(bytes=500_000))
    repo.put("zeros", b"\0" * 5_000_000)
    repo.commit()
    with pytest.raises(SourceTooLarge):
        await import_commit(sources, repo.url)


async def test_too_many_files(tmp_path: Path, repo: Repo) -> None:
    sources = GitSourceStore(tmp_path / "small", allow_file=True, limits=GitFetchLimits(files=10))
    for n in range(10):
        repo.put(f"f{n}", "")
    repo.commit()
    with pytest.raises(SourceTooLarge, match="10 files"):
        await import_commit(sources, repo.url)


# Submodules


@pytest.fixture
def nested(repo: Repo, tmp_path: Path) -> Repo:
    """Add a submodule with a relative URL to `repo`; the submodule has a submodule of its own."""
    inner = Repo(tmp_path / "inner")
    inner.put("deep.txt", "deep\n")
    inner.commit()
    library = Repo(tmp_path / "library")
    library.put("lib.py", "lib\n")
    library.git("submodule", "--quiet", "add", "../inner", "inner")
    library.commit()
    repo.git("submodule", "--quiet", "add", "../library", "vendor/library")
    repo.commit()
    return repo


async def test_submodules_are_part_of_the_tree(sources: GitSourceStore, nested: Repo) -> None:
    _, hash = await import_commit(sources, nested.url)
    tree = await sources.tree("shop", hash)
    assert {"vendor/library/lib.py", "vendor/library/inner/deep.txt"} <= set(tree.paths())
    assert tree.read("vendor/library/inner/deep.txt") == b"deep\n"
    assert tree.subtree("vendor/library").read("lib.py") == b"lib\n"
    assert tree.subtree("vendor/library/inner").read("deep.txt") == b"deep\n"
    tree.close()
    with tarfile.open(fileobj=io.BytesIO(await read_archive(sources, hash))) as tar:
        assert "vendor/library/inner/deep.txt" in tar.getnames()


@pytest.mark.parametrize("url", ["ext::sh -c touch% x", "-x", "https://127.0.0.1/a.git", "../../../../../../x"])
async def test_url_policy_applies_to_submodules(
    sources: GitSourceStore, nested: Repo, tmp_path: Path, url: str
) -> None:
    nested.git("config", "-f", ".gitmodules", "submodule.vendor/library.url", url)
    nested.commit()
    with pytest.raises((InvalidUrl, RepositoryNotFound, SourceError)) as error:
        await import_commit(sources, nested.url)
    assert "vendor/library" in error.value.message or "gitmodules" in str(error.value.log)
    assert not list((tmp_path / "sources/shop.git/objects/pack").iterdir())


async def test_pruning_keeps_the_submodules_of_kept_commits(sources: GitSourceStore, nested: Repo) -> None:
    _, old_tree = await import_commit(sources, nested.url)
    nested.git("rm", "-q", "-f", "--cached", ".gitmodules")
    nested.git("commit", "-q", "-m", "without submodules")
    _, dropped_tree = await import_commit(sources, nested.url)
    nested.git("reset", "-q", "--hard", "HEAD~")
    kept = await sources.resolve(GitSource(url=nested.url))
    assert await sources.prune_commits("shop", {kept}, dry_run=False) == 1
    with pytest.raises(NotFound):
        await sources.tree("shop", dropped_tree)
    with tarfile.open(fileobj=io.BytesIO(await read_archive(sources, old_tree))) as tar:
        assert "vendor/library/inner/deep.txt" in tar.getnames()
    assert await sources.prune_commits("shop", (), dry_run=True) == 3


async def test_skips_submodule_without_url(sources: GitSourceStore, nested: Repo) -> None:
    nested.git("rm", "-q", "-f", ".gitmodules")
    nested.git("commit", "-q", "-m", "forgotten")
    _, hash = await import_commit(sources, nested.url)
    tree = await sources.tree("shop", hash)
    assert not [path for path in tree.paths() if path.startswith("vendor")]
    assert await read_archive(sources, hash)
    tree.close()


# Over http


@dataclass
class GitHttpServer:
    """A smart HTTP server for the repositories in a directory. The fields change how it responds."""

    root: Path
    password: str = ""
    redirect: str = ""
    stall: threading.Event | None = None
    old_protocol: bool = False
    request_received: threading.Event = field(default_factory=threading.Event)
    requests: list[tuple[str, str | None]] = field(default_factory=list)
    port: int = 0

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}"


class GitHandler(BaseHTTPRequestHandler):
    git_server: GitHttpServer

    def do_GET(self) -> None:
        git_server = self.git_server
        git_server.requests.append((self.path, self.headers.get("Authorization")))
        git_server.request_received.set()
        if git_server.stall:
            git_server.stall.wait(60)
            return None
        if git_server.redirect and self.path.startswith("/old"):
            return self._head(301, Location=git_server.redirect + self.path.removeprefix("/old"))
        expected = "Basic " + base64.b64encode(f"x-access-token:{git_server.password}".encode()).decode()
        if git_server.password and self.headers.get("Authorization") != expected:
            return self._head(401, **{"WWW-Authenticate": "Basic realm=x"})
        return self._git()

    do_POST = do_GET

    def _head(self, code: int, **headers: str) -> None:
        self.send_response(code)
        for name, value in headers.items():
            self.send_header(name, value)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def _git(self) -> None:
        path, _, query = self.path.partition("?")
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        env = {
            "PATH": os.environ["PATH"],
            "GIT_PROJECT_ROOT": str(self.git_server.root),
            "GIT_HTTP_EXPORT_ALL": "1",
            "PATH_INFO": path,
            "QUERY_STRING": query,
            "REQUEST_METHOD": self.command,
            "CONTENT_TYPE": self.headers.get("Content-Type", ""),
            "CONTENT_LENGTH": str(len(body)),
            "HTTP_CONTENT_ENCODING": self.headers.get("Content-Encoding", ""),
            "GIT_PROTOCOL": "" if self.git_server.old_protocol else self.headers.get("Git-Protocol", ""),
        }
        out = subprocess.run(["git", "http-backend"], input=body, env=env, capture_output=True, check=False).stdout
        head, _, rest = out.partition(b"\r\n\r\n")
        fields = dict(line.split(": ", 1) for line in head.decode().split("\r\n") if ": " in line)
        self.send_response(int(fields.pop("Status", "200").split()[0]))
        for name, value in fields.items():
            self.send_header(name, value)
        self.send_header("Content-Length", str(len(rest)))
        self.end_headers()
        self.wfile.write(rest)

    def log_message(self, *_: object) -> None:
        pass


@pytest.fixture
def git_server(tmp_path: Path, repo: Repo) -> Iterator[GitHttpServer]:
    yield from _serve(GitHttpServer(tmp_path))


@pytest.fixture
def other_server(tmp_path: Path) -> Iterator[GitHttpServer]:
    yield from _serve(GitHttpServer(tmp_path))


def _serve(git_server: GitHttpServer) -> Iterator[GitHttpServer]:
    handler = type("Handler", (GitHandler,), {"git_server": git_server})
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        git_server.port = server.server_address[1]
        thread = threading.Thread(target=server.serve_forever, daemon=True)
        thread.start()
        yield git_server
        if git_server.stall:
            git_server.stall.set()
        server.shutdown()
        thread.join()


async def test_rejects_http_unless_allowed(sources: GitSourceStore, git_server: GitHttpServer) -> None:
    with pytest.raises(InvalidUrl, match="Plain HTTP"):
        await sources.resolve(GitSource(url=f"{git_server.url}/repo"))
    assert git_server.requests == []


async def test_fetches_over_http(tmp_path: Path, git_server: GitHttpServer, repo: Repo) -> None:
    sources = permissive_store(tmp_path)
    _, hash = await import_commit(sources, f"{git_server.url}/repo/.git")
    assert (await sources.tree("shop", hash)).read("run.sh") == b"#!/bin/sh\n"
    with pytest.raises(RepositoryNotFound):
        await sources.resolve(GitSource(url=f"{git_server.url}/nothing"))


@pytest.mark.parametrize("ref", ["main", "", "first"])
async def test_deepens_ref_if_server_refuses_fetch_by_sha(
    tmp_path: Path, git_server: GitHttpServer, repo: Repo, ref: str
) -> None:
    git_server.old_protocol = True
    first_commit = repo.git("rev-parse", "HEAD")
    repo.git("tag", "first", "HEAD")
    for n in range(60):
        repo.commit(f"{n}")
    sources = permissive_store(tmp_path)
    source = await sources.fetch("shop", GitSource(url=f"{git_server.url}/repo/.git", ref=ref), first_commit)
    assert source.commit == first_commit


async def test_token_authenticates_and_never_leaks(tmp_path: Path, git_server: GitHttpServer, repo: Repo) -> None:
    git_server.password = TOKEN
    secrets = EncryptedSecretStore.open(MemoryCiphertextStore(), tmp_path / "key")
    await secrets.put("credentials/hub", TOKEN, git_scope(git_server.url))
    await secrets.put("credentials/wrong", "ghp_wrong123", git_scope(git_server.url))
    await secrets.put("shop/db/password", TOKEN)
    sources = permissive_store(tmp_path, secrets=secrets)
    url = f"{git_server.url}/repo/.git"
    for credential in (None, "wrong"):
        with pytest.raises(AccessDenied) as denied:
            await import_commit(sources, url, credential=credential)
        assert "ghp_" not in str(denied.value.details())
    with pytest.raises(NotFound):
        await import_commit(sources, url, credential="shop/db/password")
    commit, _ = await import_commit(sources, url, credential="hub")
    assert commit == repo.git("rev-parse", "HEAD")
    await import_commit(sources, url, credential="credentials/hub", app="twin")
    for file in (p for p in (tmp_path / "sources").rglob("*") if p.is_file()):
        assert TOKEN.encode() not in file.read_bytes()
        assert base64.b64encode(f"x-access-token:{TOKEN}".encode()) not in file.read_bytes()


async def test_refs_are_listed_under_the_rules_of_an_import(
    tmp_path: Path, git_server: GitHttpServer, repo: Repo
) -> None:
    repo.git("branch", "-m", "trunk")
    repo.git("branch", "feature/cart")
    repo.git("tag", "-a", "-m", "release", "v1")
    git_server.password = TOKEN
    secrets = EncryptedSecretStore.open(MemoryCiphertextStore(), tmp_path / "key")
    await secrets.put("credentials/hub", TOKEN, git_scope(git_server.url))
    sources, url = permissive_store(tmp_path, secrets=secrets), f"{git_server.url}/repo/.git"
    refs = await sources.list_refs(GitSource(url=url, credential="hub"))
    assert (refs.default_branch, refs.branches, refs.tags) == ("trunk", ("feature/cart", "trunk"), ("v1",))
    assert set(refs.heads) == set(refs.branches)
    with pytest.raises(AccessDenied):
        await sources.list_refs(GitSource(url=url))
    with pytest.raises(InvalidUrl):
        await GitSourceStore(tmp_path / "strict", allow_http=True).list_refs(GitSource(url=url))


async def test_a_redirect_is_followed_where_that_is_allowed(
    tmp_path: Path, git_server: GitHttpServer, repo: Repo
) -> None:
    git_server.redirect = "/repo"
    commit, _ = await import_commit(permissive_store(tmp_path), f"{git_server.url}/old/.git")
    assert commit == repo.git("rev-parse", "HEAD")


async def test_token_is_not_sent_to_redirect_target(
    tmp_path: Path, git_server: GitHttpServer, other_server: GitHttpServer, repo: Repo
) -> None:
    git_server.redirect = f"{other_server.url}/repo"
    secrets = EncryptedSecretStore.open(MemoryCiphertextStore(), tmp_path / "key")
    await secrets.put("credentials/hub", TOKEN, git_scope(git_server.url))
    await import_commit(permissive_store(tmp_path, secrets=secrets), f"{git_server.url}/old/.git", credential="hub")
    assert {auth for _, auth in git_server.requests} != {None}
    assert {auth for _, auth in other_server.requests} == {None}


@pytest.mark.parametrize("target", ["file:///etc", "http://169.254.169.254/x", "ftp://h/x", "ext::sh"])
async def test_url_policy_applies_to_redirects(
    tmp_path: Path, git_server: GitHttpServer, target: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Loopback is treated as public here, because the test server listens on it."""
    git_server.redirect = target
    monkeypatch.setattr(
        "iarnet.runtime.ssrf_guard.classify_address", lambda ip: "public" if ip.is_loopback else "private"
    )
    sources = GitSourceStore(tmp_path / "strict", allow_http=True, allow_file=True)
    with pytest.raises((InvalidUrl, SourceError)) as error:
        await sources.resolve(GitSource(url=f"{git_server.url}/old/.git"))
    assert not error.value.retryable or "redirect" in error.value.message


async def test_redirect_loop_fails(tmp_path: Path, git_server: GitHttpServer) -> None:
    git_server.redirect = "/old"
    with pytest.raises(SourceError):
        await permissive_store(tmp_path).resolve(GitSource(url=f"{git_server.url}/old/.git"))


async def test_unresponsive_server_times_out(
    tmp_path: Path, git_server: GitHttpServer, git_processes: ListProcesses
) -> None:
    git_server.stall = threading.Event()
    sources = permissive_store(tmp_path, limits=GitFetchLimits(time_s=1.0))
    with pytest.raises(SourceError, match="timed out after 1 s"):
        await sources.resolve(GitSource(url=f"{git_server.url}/repo/.git"))
    assert not git_processes()


async def test_cancellation_kills_git(
    tmp_path: Path, git_server: GitHttpServer, git_processes: ListProcesses
) -> None:
    git_server.stall = threading.Event()
    task = asyncio.create_task(permissive_store(tmp_path).resolve(GitSource(url=f"{git_server.url}/repo/.git")))
    assert await asyncio.to_thread(git_server.request_received.wait, 20)
    assert git_processes()
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    assert not git_processes()


async def test_https_with_custom_ca_bundle(tmp_path: Path, git_server: GitHttpServer, repo: Repo) -> None:
    ca_bundle = tmp_path / "ca.pem"
    with _serve_tls(git_server, ca_bundle) as url:
        with pytest.raises(SourceError) as error:
            await GitSourceStore(tmp_path / "without", allow_private_hosts=True).resolve(GitSource(url=url))
        assert "ca_bundle" in error.value.hint
        sources = GitSourceStore(tmp_path / "with", allow_private_hosts=True, ca_bundle=ca_bundle)
        assert await sources.resolve(GitSource(url=url)) == repo.git("rev-parse", "HEAD")


async def test_connects_to_the_checked_addresses(
    tmp_path: Path, git_server: GitHttpServer, repo: Repo, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def checked(host: str, port: int, *, allow_private: bool, hint: str) -> tuple[str, ...]:
        return ("127.0.0.1",)

    monkeypatch.setattr("iarnet.sources.remote.resolve_host_addresses", checked)
    git = GitSource(url=f"http://name-without-address.invalid:{git_server.port}/repo/.git")
    assert await permissive_store(tmp_path).resolve(git) == repo.git("rev-parse", "HEAD")


async def test_a_token_goes_to_submodules_of_the_same_origin_only(
    tmp_path: Path, git_server: GitHttpServer, other_server: GitHttpServer, repo: Repo
) -> None:
    git_server.password = TOKEN
    for name, host in (("near", git_server), ("far", other_server)):
        library = Repo(tmp_path / name)
        library.put(f"{name}.txt", name)
        library.commit()
        repo.git("submodule", "--quiet", "add", f"../{name}", name)
        repo.git("config", "-f", ".gitmodules", f"submodule.{name}.url", f"{host.url}/{name}/.git")
    repo.commit()
    secrets = EncryptedSecretStore.open(MemoryCiphertextStore(), tmp_path / "key")
    await secrets.put("credentials/hub", TOKEN, git_scope(git_server.url))
    sources = permissive_store(tmp_path, secrets=secrets)
    _, hash = await import_commit(sources, f"{git_server.url}/repo/.git", credential="hub")
    tree = await sources.tree("shop", hash)
    assert (tree.read("near/near.txt"), tree.read("far/far.txt")) == (b"near", b"far")
    tree.close()
    assert {auth for _, auth in other_server.requests} == {None}


async def test_token_reaches_no_other_repository_of_its_server(tmp_path: Path, git_server: GitHttpServer) -> None:
    git_server.password, git_server.redirect = TOKEN, "/repo"
    secrets = EncryptedSecretStore(MemoryCiphertextStore(), bytes(32))
    await secrets.put("credentials/hub", TOKEN, git_scope(f"{git_server.url}/old"))
    sources = permissive_store(tmp_path, secrets=secrets)
    for path, error in (("repo", Forbidden), ("old/../repo", Forbidden), ("old", AccessDenied)):
        with pytest.raises(error):
            await import_commit(sources, f"{git_server.url}/{path}/.git", credential="hub")
    assert {auth for path, auth in git_server.requests if "repo" in path} == {None}


async def test_limited_fetch_uses_the_token_only_for_trusted_submodules(
    tmp_path: Path, git_server: GitHttpServer, repo: Repo
) -> None:
    """Case preview-gets-credentials."""
    git_server.password, commits, limits = TOKEN, [], dict[str, CredentialLimit]()
    for name in ("library", "payroll"):
        (other := Repo(tmp_path / name)).put("file", name)
        other.commit()
        repo.git("submodule", "--quiet", "add", f"../{name}", name)
        commits.append(repo.commit())

    async def find_limit(app: str) -> CredentialLimit | None:
        return limits.get(app)

    secrets = EncryptedSecretStore(MemoryCiphertextStore(), bytes(32))
    await secrets.put("credentials/hub", TOKEN, git_scope(git_server.url))
    sources = permissive_store(tmp_path, secrets=secrets, find_limit=find_limit)
    git = GitSource(url=f"{git_server.url}/repo", credential="hub")
    limits["preview"] = CredentialLimit(trusted=await sources.fetch("shop", git, commits[0]))
    await sources.fetch("preview", git, commits[0])
    with pytest.raises(AccessDenied, match="Submodule payroll"):
        await sources.fetch("preview", git, commits[1])
    assert {auth for path, auth in git_server.requests if "payroll" in path} == {None}


def add_submodule(parent: Repo, url: str, commit: str) -> None:
    parent.put(".gitmodules", f'[submodule "lib"]\n\tpath = lib\n\turl = {url}\n')
    parent.git("add", "-A")
    parent.git("update-index", "--add", "--cacheinfo", f"160000,{commit},lib")
    parent.git("commit", "-q", "-m", "submodule")


@pytest.mark.parametrize(
    "url",
    [
        "file://{root}/sources/other.git",
        "../sources/other",
        "file://{root}/%73ources/other.git",
        "file:///a@[b]{root}/sources/other.git",
        "{root}/link",
    ],
)
async def test_submodule_cannot_read_another_application(
    sources: GitSourceStore, repo: Repo, tmp_path: Path, url: str
) -> None:
    commit, _ = await import_commit(sources, repo.url, app="other")
    (tmp_path / "link.git").symlink_to(tmp_path / "sources/other.git")
    parent = Repo(tmp_path / "parent")
    add_submodule(parent, url.format(root=tmp_path), commit)
    with pytest.raises(InvalidUrl, match=r"Submodule lib: .* data directory"):
        await import_commit(sources, parent.url)


async def test_remote_repository_cannot_have_local_submodule(
    tmp_path: Path, git_server: GitHttpServer, repo: Repo
) -> None:
    add_submodule(Repo(tmp_path / "parent"), repo.url, repo.commit())
    with pytest.raises(InvalidUrl, match="cannot refer to a local one"):
        await import_commit(permissive_store(tmp_path, allow_file=True), f"{git_server.url}/parent/.git")


@pytest.mark.parametrize(
    ("child", "problem"), [("http://1.1.1.1/a.git", "plain HTTP"), ("https://127.0.0.1/a.git", "private host")]
)
async def test_public_https_repository_does_not_inherit_operator_permissions(
    tmp_path: Path, child: str, problem: str
) -> None:
    program = GitExecutableConfig("git", "", tmp_path, None, None)
    connector = GitRemoteConnector(program, GitUrlPolicy(file=True, http=True, private_hosts=True), tmp_path, None)
    async with connector.open(child, None), connector.open("https://1.1.1.1/parent.git", None) as parent:
        with pytest.raises(InvalidUrl, match=problem):
            await parent.child_connector.open(child, None).__aenter__()


async def test_a_fetch_after_a_crash(sources: GitSourceStore, repo: Repo, tmp_path: Path) -> None:
    await import_commit(sources, repo.url)
    store = tmp_path / "sources/shop.git"
    (store / "objects/pack/tmp_pack_x").write_bytes(b"half")
    (store / "shallow.lock").write_text("")
    (store / "refs/iarnet-new").mkdir()
    (store / "refs/iarnet-new/x").write_text("12" * 20 + "\n")
    with (store / "shallow").open("a") as shallow:
        shallow.write("34" * 20 + "\n")
    repo.commit("next")
    await import_commit(sources, repo.url)
    assert not list((store / "objects/pack").glob("tmp_*"))


async def test_concurrent_fetches(sources: GitSourceStore, repo: Repo) -> None:
    commits = [repo.commit(f"{n}") for n in range(3)]
    git = GitSource(url=repo.url)
    found = await asyncio.gather(*(sources.fetch("shop", git, c) for c in commits * 2))
    assert [source.commit for source in found] == commits * 2


async def test_rejects_git_bomb(tmp_path: Path, repo: Repo, git_processes: ListProcesses) -> None:
    """Ten identical entries on each of ten levels: ten billion files in a dozen objects."""
    inner = repo.git("hash-object", "-w", "run.sh")
    kind, mode = "blob", "100644"
    for _ in range(10):
        lines = "".join(f"{mode} {kind} {inner}\tf{n}\n" for n in range(10))
        inner, kind, mode = repo.git("mktree", stdin=lines.encode()), "tree", "040000"
    commit = repo.git("commit-tree", "-m", "bomb", inner)
    repo.git("update-ref", "refs/heads/bomb", commit)
    sources = GitSourceStore(tmp_path / "sources", allow_file=True, limits=GitFetchLimits(files=1000))
    with pytest.raises(SourceTooLarge):
        await import_commit(sources, repo.url, "bomb")
    assert not git_processes()


async def test_rejects_malformed_object(sources: GitSourceStore, repo: Repo) -> None:
    blob = bytes.fromhex(repo.git("rev-parse", "HEAD:run.sh"))
    forged = ("hash-object", "-t", "tree", "-w", "--stdin", "--literally")
    commit = repo.git("commit-tree", "-m", "forged", repo.git(*forged, stdin=b"100644 ..\0" + blob))
    repo.git("update-ref", "refs/heads/forged", commit)
    with pytest.raises(SourceError, match="malformed"):
        await import_commit(sources, repo.url, "forged")


async def test_the_machines_git_configuration_is_not_read(
    tmp_path: Path, repo: Repo, monkeypatch: pytest.MonkeyPatch
) -> None:
    home = tmp_path / "home"
    home.mkdir()
    (home / ".gitconfig").write_text(f'[url "file://{tmp_path}/nothing"]\n  insteadOf = {repo.url}\n')
    monkeypatch.setenv("HOME", str(home))
    monkeypatch.setenv("GIT_CONFIG_COUNT", "1")
    monkeypatch.setenv("GIT_CONFIG_KEY_0", f"url.file://{tmp_path}/nothing.insteadOf")
    monkeypatch.setenv("GIT_CONFIG_VALUE_0", repo.url)
    monkeypatch.setenv("GIT_DIR", str(tmp_path))
    sources = GitSourceStore(tmp_path / "sources", allow_file=True)
    monkeypatch.setenv("GIT_OBJECT_DIRECTORY", str(tmp_path))
    _, hash = await import_commit(sources, f"file://{repo.path}/.git")
    tree = await sources.tree("shop", hash)
    assert tree.read("run.sh") == b"#!/bin/sh\n"
    tree.close()


def create_tls_context(ca_bundle: Path) -> ssl.SSLContext:
    """Return a server context with a self-signed certificate, which is written to `ca_bundle`."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "test")])
    now = datetime.now(UTC)
    certificate = (
        x509.CertificateBuilder()
        .subject_name(name)
        .issuer_name(name)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - timedelta(days=1))
        .not_valid_after(now + timedelta(days=1))
        .add_extension(x509.SubjectAlternativeName([x509.IPAddress(ip_address("127.0.0.1"))]), critical=False)
        .add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
        .sign(key, hashes.SHA256())
    )
    ca_bundle.write_bytes(certificate.public_bytes(Encoding.PEM))
    secret = ca_bundle.with_suffix(".key")
    secret.write_bytes(key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(ca_bundle, secret)
    return context


@contextmanager
def _serve_tls(git_server: GitHttpServer, ca_bundle: Path) -> Iterator[str]:
    """Serve the same repositories over TLS, with a self-signed certificate written to `ca_bundle`."""
    context = create_tls_context(ca_bundle)
    handler = type("Handler", (GitHandler,), {"git_server": git_server})
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        thread = threading.Thread(target=server.serve_forever, daemon=True)
        thread.start()
        yield f"https://127.0.0.1:{server.server_address[1]}/repo/.git"
        server.shutdown()
        thread.join()


def snapshot(directory: Path) -> dict[str, str]:
    """Map each non-empty file to the hash of its content."""
    files = [p for p in sorted(directory.rglob("*")) if p.is_file() and p.stat().st_size]
    return {str(p.relative_to(directory)): hashlib.sha256(p.read_bytes()).hexdigest() for p in files}


async def read_archive(sources: GitSourceStore, tree: str, path: str = ".") -> bytes:
    return b"".join([chunk async for chunk in sources.archive("shop", tree, path)])
