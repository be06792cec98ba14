"""Git LFS content from local repositories, and from Git and LFS servers on loopback."""

import base64
import getpass
import hashlib
import io
import json
import os
import shlex
import shutil
import subprocess
import tarfile
import threading
from collections.abc import AsyncIterator, Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from iarnet.errors import AccessDenied, InvalidUrl, RepositoryNotFound, SourceError, SourceTooLarge
from iarnet.models.source import GitSource
from iarnet.runtime.ssrf_guard import HostAllowlist
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from iarnet.sources.git import GitFetchLimits, GitSourceStore
from tests.integration.sources.test_git import Repo, create_tls_context, git_scope, import_commit, permissive_store
from tests.support.providers.sshd import Sshd, make_key

CONTENT = bytes(2048)
OID = hashlib.sha256(CONTENT).hexdigest()
POINTER = f"version https://git-lfs.github.com/spec/v1\noid sha256:{OID}\nsize {len(CONTENT)}\n"
TOKEN = "lfs-token-0123456789"
BASIC = f"Basic {base64.b64encode(f'x-access-token:{TOKEN}'.encode()).decode()}"


class Server(ThreadingHTTPServer):
    """Serves the repositories in `root` and the LFS batch API, and records each path and `Authorization` header."""

    def __init__(self, root: Path) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.root, self.origin = root, f"http://127.0.0.1:{self.server_port}"
        self.requests: list[tuple[str, str | None]] = []
        self.content: bytes | None = CONTENT
        self.required: str | None = None
        self.redirect = ""


class Handler(BaseHTTPRequestHandler):
    server: Server

    def do_GET(self) -> None:
        server, body = self.server, self.rfile.read(int(self.headers.get("Content-Length", 0)))
        server.requests.append((self.path, self.headers["Authorization"]))
        if server.required and self.headers["Authorization"] != server.required:
            self.respond(401)
        elif self.path.endswith("/info/lfs/objects/batch"):
            download = {"actions": {"download": {"href": f"{server.origin}/content?signature=hidden"}}}
            result = download if server.content else {"error": {"code": 404, "message": "not found"}}
            self.respond(200, json.dumps({"objects": [o | result for o in json.loads(body)["objects"]]}).encode())
        elif self.path.startswith("/content") and server.redirect:
            self.respond(302, Location=server.redirect)
        elif self.path.startswith("/content"):
            self.respond(200, server.content or b"")
        else:
            self.serve_git(body)

    def do_POST(self) -> None:
        self.do_GET()

    def serve_git(self, body: bytes) -> None:
        path, _, query = self.path.partition("?")
        env = {
            **{"PATH": os.environ["PATH"], "GIT_PROJECT_ROOT": str(self.server.root), "GIT_HTTP_EXPORT_ALL": "1"},
            **{"PATH_INFO": path, "QUERY_STRING": query, "REQUEST_METHOD": self.command, "GIT_PROTOCOL": "version=2"},
            "CONTENT_TYPE": self.headers.get("Content-Type", ""),
        }
        output = subprocess.run(["git", "http-backend"], input=body, env=env, capture_output=True, check=True).stdout
        head, _, content = output.partition(b"\r\n\r\n")
        self.respond(200, content, **dict(line.split(": ", 1) for line in head.decode().splitlines()))

    def respond(self, status: int, body: bytes = b"", **headers: str) -> None:
        self.send_response(status)
        for name, value in (headers | {"Content-Length": str(len(body))}).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass


@contextmanager
def run_server(root: Path, ca_bundle: Path | None = None) -> Iterator[Server]:
    with Server(root) as server:
        if ca_bundle:
            server.socket = create_tls_context(ca_bundle).wrap_socket(server.socket, server_side=True)
            server.origin = server.origin.replace("http:", "https:")
        threading.Thread(target=server.serve_forever, args=(0.02,)).start()
        try:
            yield server
        finally:
            server.shutdown()


@pytest.fixture
def server(tmp_path: Path) -> Iterator[Server]:
    with run_server(tmp_path) as made:
        yield made


@pytest.fixture
def tls_server(tmp_path: Path) -> Iterator[Server]:
    with run_server(tmp_path, tmp_path / "ca.pem") as made:
        yield made


@pytest.fixture
def repo(tmp_path: Path) -> Repo:
    made = Repo(tmp_path / "site")
    made.write(**{".gitattributes": "*.png filter=lfs diff=lfs merge=lfs -text\n", "img/photo.png": POINTER})
    made.commit()
    return made


def add_local_content(repo: Repo) -> None:
    repo.put(f".git/lfs/objects/{OID[:2]}/{OID[2:4]}/{OID}", CONTENT)


async def create_store(tmp_path: Path, credential: str = TOKEN, url: str = "", **options: object) -> GitSourceStore:
    secrets = EncryptedSecretStore.open(MemoryCiphertextStore(), tmp_path / "key")
    await secrets.put("credentials/git", credential, git_scope(url))
    return permissive_store(tmp_path, secrets=secrets, allow_file=True, **options)


async def read_archived(sources: GitSourceStore, tree: str, name: str = "img/photo.png") -> bytes:
    archive = io.BytesIO(b"".join([chunk async for chunk in sources.archive("shop", tree)]))
    with tarfile.open(fileobj=archive) as tar:
        file = tar.extractfile(name)
        assert file
        return file.read()


async def test_content_replaces_the_pointer_in_archives_and_trees(tmp_path: Path, repo: Repo, server: Server) -> None:
    """Case git-lfs."""
    sources, server.required = await create_store(tmp_path, url=server.origin), BASIC
    _, tree = await import_commit(sources, f"{server.origin}/site", credential="git")
    assert await read_archived(sources, tree) == CONTENT
    opened = await sources.tree("shop", tree)
    assert opened.read("img/photo.png") == CONTENT
    assert (opened.read_all(["img/photo.png"]), opened.sizes(["img/photo.png"])) == ([CONTENT], [len(CONTENT)])
    opened.close()

    repo.commit("the same picture")
    await import_commit(sources, f"{server.origin}/site", credential="git")
    assert [path for path, _ in server.requests if "lfs" in path] == ["/site.git/info/lfs/objects/batch"]


async def test_local_repository_needs_the_content(tmp_path: Path, repo: Repo) -> None:
    """Case git-lfs, without the content."""
    sources = await create_store(tmp_path)
    with pytest.raises(RepositoryNotFound, match=r"LFS content of img/photo\.png") as error:
        await import_commit(sources, repo.url)
    assert "git lfs fetch" in error.value.hint

    add_local_content(repo)
    _, tree = await import_commit(sources, repo.url)
    assert await read_archived(sources, tree) == CONTENT


async def test_a_file_without_the_attribute_is_not_a_pointer(tmp_path: Path, repo: Repo) -> None:
    repo.git("mv", "img/photo.png", "sample.txt")
    repo.commit()
    sources = await create_store(tmp_path)
    _, tree = await import_commit(sources, repo.url)
    assert await read_archived(sources, tree, "sample.txt") == POINTER.encode()


@pytest.mark.parametrize(
    ("content", "message"), [(None, "does not have it"), (b"x" * 2048, "SHA-256"), (bytes(2049), "larger than")]
)
async def test_rejects_missing_or_different_content(
    tmp_path: Path, repo: Repo, server: Server, content: bytes | None, message: str
) -> None:
    server.content = content
    with pytest.raises(RepositoryNotFound, match=message) as error:
        await import_commit(await create_store(tmp_path), f"{server.origin}/site")
    assert error.value.where == "img/photo.png"
    assert "hidden" not in str(error.value.details())
    assert list(tmp_path.glob("sources/shop.git/lfs*/*")) == []


async def test_size_limit_applies_before_any_download(tmp_path: Path, repo: Repo, server: Server) -> None:
    sources = permissive_store(tmp_path, limits=GitFetchLimits(bytes=2000))
    with pytest.raises(SourceTooLarge):
        await import_commit(sources, f"{server.origin}/site")
    assert not [path for path, _ in server.requests if "lfs" in path]


async def test_credential_reaches_no_other_origin(tmp_path: Path, repo: Repo, server: Server) -> None:
    with run_server(tmp_path) as other:
        server.required, server.redirect = BASIC, f"{other.origin}/content"
        sources = await create_store(tmp_path, url=server.origin)
        await import_commit(sources, f"{server.origin}/site", credential="git")
        assert other.requests == [("/content", None)]

        other.required = BASIC
        repo.put(".lfsconfig", f"[lfs]\nurl = {other.origin}/info/lfs\n")
        repo.commit()
        with pytest.raises(AccessDenied):
            await import_commit(sources, f"{server.origin}/site", app="other", credential="git")
        assert other.requests[1:] == [("/info/lfs/objects/batch", None)]


@pytest.mark.parametrize("target", ["http://127.0.0.1:9/content", "file:///etc/passwd", "http://a:b@example.org/"])
async def test_rejects_redirect_to_forbidden_url(tmp_path: Path, repo: Repo, server: Server, target: str) -> None:
    server.redirect = target
    allowlist = HostAllowlist((f"127.0.0.1:{server.server_port}",))
    with pytest.raises(InvalidUrl, match="LFS content"):
        await import_commit(permissive_store(tmp_path, allowlist=allowlist), f"{server.origin}/site")


async def test_pruning_deletes_unreferenced_content(tmp_path: Path, repo: Repo) -> None:
    add_local_content(repo)
    sources = await create_store(tmp_path)
    await import_commit(sources, repo.url)
    repo.commit("the same picture")
    commit, tree = await import_commit(sources, repo.url)
    await sources.prune_commits("shop", {commit}, dry_run=False)
    assert await read_archived(sources, tree) == CONTENT

    repo.git("rm", "img/photo.png")
    repo.commit()
    commit, _ = await import_commit(sources, repo.url)
    await sources.prune_commits("shop", {commit}, dry_run=False)
    assert list(tmp_path.glob("sources/shop.git/lfs/*")) == []


@pytest.mark.needs("debian-package")
async def test_ssh_server_grants_access(tmp_path: Path, repo: Repo, tls_server: Server) -> None:
    server = tls_server
    grant = json.dumps({"href": f"{server.origin}/info/lfs", "header": {"Authorization": "RemoteAuth granted"}})
    program = tmp_path / "bin" / "git-lfs-authenticate"
    program.parent.mkdir()
    program.write_text(f"#!/bin/sh\necho {shlex.quote(grant)}\n")
    program.chmod(0o755)
    with Sshd(tmp_path / "sshd") as sshd:
        sshd.allow(make_key(tmp_path / "deploy"), programs=program.parent)
        url = f"ssh://{getpass.getuser()}@127.0.0.1:{sshd.port}{repo.path}"
        sources = await create_store(tmp_path, (tmp_path / "deploy").read_text(), url, ca_bundle=tmp_path / "ca.pem")
        _, tree = await import_commit(sources, url, credential="git")
        assert shlex.split(sshd.commands()[-1]) == ["git-lfs-authenticate", str(repo.path), "download"]
    assert server.requests[0] == ("/info/lfs/objects/batch", "RemoteAuth granted")
    assert await read_archived(sources, tree) == CONTENT


async def test_exported_commit_needs_no_server(tmp_path: Path, repo: Repo) -> None:
    async def stream(content: bytes) -> AsyncIterator[bytes]:
        yield content

    (library := Repo(tmp_path / "library")).put("lib.py", "lib")
    library.commit()
    library.commit("with a parent")
    add_local_content(repo)
    repo.git("submodule", "add", "-q", library.url, "vendor")
    old, new = (GitSourceStore(tmp_path / name, allow_file=True) for name in ("old", "new"))
    source = await old.fetch("shop", GitSource(url=repo.url), repo.commit())
    shutil.rmtree(repo.path)
    await old.export_commit(source, archive := io.BytesIO())

    with pytest.raises(SourceError):
        await new.import_commit(source, stream(archive.getvalue().replace(b"PACK", b"JUNK")))
    await new.import_commit(source, stream(archive.getvalue()))
    assert await read_archived(new, source.tree) == CONTENT
    assert await read_archived(new, source.tree, "vendor/lib.py") == b"lib"
    await new.export_commit(source, again := io.BytesIO())
    assert again.getvalue() == archive.getvalue()


@pytest.mark.parametrize("path", ["payroll.git", "site/../payroll.git", "site/%2e%2e/payroll.git"])
async def test_credential_reaches_no_other_repository(tmp_path: Path, repo: Repo, server: Server, path: str) -> None:
    sources, server.required = await create_store(tmp_path, url=f"{server.origin}/site"), BASIC
    repo.put(".lfsconfig", f"[lfs]\nurl = {server.origin}/{path}/info/lfs\n")
    repo.commit()
    with pytest.raises(AccessDenied):
        await import_commit(sources, f"{server.origin}/site", credential="git")
    assert [header for sent, header in server.requests if "payroll" in sent] == [None]
