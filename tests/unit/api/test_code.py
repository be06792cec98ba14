"""The file, diff and edit routes on real Git repositories."""

import asyncio
import os
import shutil
import subprocess
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import httpx
import pytest
from fastapi import FastAPI
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from api.context import ApiContext
from iarnet.models.app import Revision
from iarnet.models.code import MAX_TEXT_BYTES
from iarnet.models.source import GitSource, SourceSnapshot
from iarnet.sources import code_reader
from iarnet.sources.code_repository import GitCodeRepository
from iarnet.sources.git import GitSourceStore
from tests.support.node.repository import Repository, repository

APP = "/api/v1/apps/site"
FILES = {
    "web/index.html": b"<h1>one</h1>\n",
    "dos.txt": b"\xef\xbb\xbfa=1\r\nb\r\n",
    "run.sh": b"echo one\n",
    "--output=x": b"option\n",
    "logo.png": b"\x89PNG\0\1",
    "latin.txt": b"caf\xe9\n",
    "huge.txt": b"a" + "é".encode() * MAX_TEXT_BYTES,
    os.fsdecode(b"name-\xff"): b"",
}
ESCAPES = ["../x", "/etc/passwd", "web/../run.sh", "./run.sh", "web//index.html", "web/", "a\0b"]
GIT_PATHS = [".git/config", "web/.GIT/x", ".git", "git~1/config", ".git ./x", ".g\u200cit/config", ".git::$DATA/x"]


@dataclass
class Site:
    client: httpx.AsyncClient
    context: ApiContext
    sources: GitSourceStore
    upstream: Repository
    workspace: Path
    base: str = ""

    async def import_upstream(self, subdir: str = "") -> SourceSnapshot:
        git = GitSource(url=self.upstream.url, subdir=subdir)
        source = await self.sources.fetch("site", git, await self.sources.resolve(git))
        await self.context.store.revisions.save_source(source.model_copy(update={"fetched_at": self.context.clock()}))
        return source

    async def get(self, route: str, **query: Any) -> Any:
        return (await self.client.get(f"{APP}/{route}", params=query)).json()

    async def save(self, files: dict[str, str | None], parent: str = "", message: str = "Edit") -> Any:
        edits = [{"path": path, "text": text} for path, text in files.items()]
        body = {"parent": parent or self.base, "message": message, "files": edits}
        return (await self.client.post(f"{APP}/edits", json=body)).json()

    async def apply_patch(self) -> str:
        """Apply the edits to the upstream repository, and return the resulting tree."""
        run_git(self.upstream, "am", stdin=(await self.client.get(f"{APP}/edits/patch")).content)
        return run_git(self.upstream, "rev-parse", "HEAD^{tree}")


def run_git(upstream: Repository, *args: str, stdin: bytes = b"") -> str:
    argv = ["git", "-c", "user.name=tests", "-c", "user.email=tests@example.com", *args]
    return (
        subprocess.run(argv, cwd=upstream.path, input=stdin, capture_output=True, check=True).stdout.decode().strip()
    )


def create_upstream(directory: Path) -> Repository:
    upstream = repository(directory, web__first="")
    for path, data in FILES.items():
        (directory / path).write_bytes(data)
    (directory / "run.sh").chmod(0o755)
    (directory / "passwd").symlink_to("/etc/passwd")
    (directory / "link").symlink_to("web")
    (directory / "vendor").mkdir()
    run_git(upstream, "update-index", "--add", "--cacheinfo", f"160000,{'1' * 40},vendor")
    upstream.commit()
    return upstream


@pytest.fixture
async def site(app: FastAPI, api_context: ApiContext, client: httpx.AsyncClient, tmp_path: Path) -> Site:
    upstream, workspace = create_upstream(tmp_path / "upstream"), tmp_path / "workspaces"
    sources = GitSourceStore(workspace, allow_file=True, recall=api_context.store.revisions.find_source_by_tree)
    app.state.context = context = replace(api_context, code=GitCodeRepository(sources))
    await context.store.apps.create("site", GitSource(url=upstream.url))
    found = Site(client, context, sources, upstream, workspace)
    found.base = (await found.import_upstream()).commit
    return found


async def test_lists_and_reads_every_kind_of_file(site: Site) -> None:
    listing = await site.get("files")
    kinds = {file["path"]: file["kind"] for file in listing["files"]}
    assert (listing["commit"], listing["total"], listing["unlisted"]) == (site.base, 11, 1)
    assert [kinds[p] for p in ("dos.txt", "run.sh", "link", "vendor")] == [
        "file",
        "executable",
        "symlink",
        "submodule",
    ]
    bounded = await site.get("files", query="WEB/", limit=1)
    assert ([file["path"] for file in bounded["files"]], bounded["total"]) == (["web/first"], 2)
    for path, expected in {
        "dos.txt": ("\ufeffa=1\r\nb\r\n", None, False),
        "--output=x": ("option\n", None, False),
        "logo.png": (None, "binary", False),
        "latin.txt": ("caf\ufffd\n", "not-utf-8", False),
        "huge.txt": ("a" + "é" * (MAX_TEXT_BYTES // 2 - 1), "too-large", True),
        "passwd": ("/etc/passwd", "symlink", False),
        "vendor": ("1" * 40, "submodule", False),
    }.items():
        file = await site.get("files/content", path=path)
        assert (file["text"], file["read_only"], file["truncated"]) == expected, path


async def test_hostile_paths_and_versions_are_refused(site: Site) -> None:
    before = sorted(site.workspace.rglob("*"))
    for path in (*ESCAPES, *GIT_PATHS):
        assert (await site.get("files/content", path=path))["code"] == "InvalidInput", path
        assert (await site.save({path: "x"}))["code"] == "InvalidInput", path
    for path in ("link/index.html", "vendor/x", "run.sh/x", "web"):
        assert (await site.get("files/content", path=path))["code"] == "NotFound", path
        assert (await site.save({path: "x"}))["code"] == "InvalidInput", path
    for path in ("passwd", "vendor", "logo.png", "latin.txt", "huge.txt", ".gitmodules", "a\nb", "..\\x", "n" * 256):
        assert (await site.save({path: "x"}))["code"] == "InvalidInput", path
    for path in ("*", ":(top)run.sh", "HEAD:run.sh"):
        assert (await site.get("files/content", path=path))["code"] == "NotFound", path
    for version in ("--output=/tmp/x", "HEAD", "main", f"{site.base}^", site.base[:12] + "a", "r0", "r1\n"):
        assert (await site.get("files", at=version))["code"] == "InvalidInput", version
        assert (await site.get("diff", **{"from": version}))["code"] == "InvalidInput", version
    for version in (run_git(site.upstream, "rev-parse", "HEAD^"), "r9", "edits"):
        assert (await site.get("files", at=version))["code"] == "NotFound", version
    assert sorted(site.workspace.rglob("*")) == before


async def test_invalid_and_oversized_saves_are_refused(site: Site) -> None:
    assert (await site.save({"run.sh": "echo one\n"}))["detail"] == "The files are unchanged."
    assert (await site.save({"missing": None}))["code"] == "NotFound"
    for files in ({"a": "", "a/b": ""}, {"a": "\0"}, {"a": "x" * (MAX_TEXT_BYTES + 1)}):
        assert (await site.save(dict(files)))["code"] == "InvalidInput"
    for message in ("", " ", "a\n---\ndiff --git a/x b/x"):
        assert (await site.save({"a": ""}, message=message))["code"] == "InvalidInput"
    noise: dict[str, str | None] = {name: os.urandom(MAX_TEXT_BYTES // 2 - 20_000).hex() for name in "ab"}
    first = await site.save({"c": os.urandom(100_000).hex()})
    assert (await site.save(noise, first["commit"]))["code"] == "SourceTooLarge"
    assert (await site.get("edits"))["head"] == first["commit"]


async def test_patch_reproduces_the_edits_with_modes_and_line_endings(site: Site) -> None:
    refs = run_git(site.upstream, "for-each-ref")
    first = await site.save({"dos.txt": "\ufeffa=2\r\nb\r\n", "run.sh": "echo two"}, message="修改 one")
    files = {"web/first": None, "新/-x *.txt": "From here \n", "--output=x": "changed\n"}
    second = await site.save(files, first["commit"], "--amend")
    branch = await site.get("edits")
    assert (branch["head"], branch["base"], branch["commits"]) == (second["commit"], site.base, [second, first])
    assert run_git(site.upstream, "for-each-ref") == refs

    head = await site.context.store.revisions.get_edit_head("site")
    assert head
    assert await site.apply_patch() == head.tree
    assert (site.upstream.path / "dos.txt").read_bytes() == b"\xef\xbb\xbfa=2\r\nb\r\n"
    assert run_git(site.upstream, "ls-files", "-s", "run.sh").startswith("100755")
    assert run_git(site.upstream, "log", "-2", "--format=%an %s") == "local-admin --amend\nlocal-admin 修改 one"


async def test_only_one_of_concurrent_saves_wins(site: Site) -> None:
    parent = site.base
    for _ in ("creates the branch", "moves the branch"):
        results = await asyncio.gather(*(site.save({"run.sh": f"{parent} {n}"}, parent) for n in range(3)))
        assert sorted(result.get("code", "") for result in results) == ["", "Conflict", "Conflict"]
        parent = next(result["commit"] for result in results if "commit" in result)
        assert (await site.get("edits"))["head"] == parent
    assert (await site.client.delete(f"{APP}/edits", params={"head": site.base})).status_code == 409
    assert (await site.client.delete(f"{APP}/edits", params={"head": parent})).status_code == 204
    assert (await site.get("edits"))["commits"] == []
    assert (await site.get("files", at=parent))["commit"] == parent
    events = (await site.get("events"))["events"]
    assert [(e["kind"], e["actor"]) for e in events[-2:]] == [
        ("code-saved", "local-admin"),
        ("code-discarded", "local-admin"),
    ]


async def test_edits_survive_fetches_and_the_loss_of_the_workspace(site: Site) -> None:
    first = await site.save({"run.sh": "echo two\n"})
    second = await site.save({"new.txt": "new\n"}, first["commit"])
    assert (await site.get("files", at="latest"))["commit"] == site.base
    newer = site.upstream.write("run.sh", "echo upstream\n").commit()
    await site.import_upstream()
    assert (await site.get("files/content", path="run.sh", at="edits"))["text"] == "echo two\n"

    shutil.rmtree(site.workspace / "site.git")
    head = await site.context.store.revisions.get_edit_head("site")
    assert head
    tree = await site.sources.tree("site", head.tree)
    assert (tree.read("run.sh"), tree.read("new.txt")) == (b"echo two\n", b"new\n")
    tree.close()
    branch = await site.get("edits")
    assert (branch["commits"], branch["base"], branch["latest"]) == ([second, first], site.base, newer)


async def test_compares_revisions(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    old = await site.import_upstream()
    site.upstream.write("web/index.html", "<h1>two</h1>\n\n").write("a\tb", "x\n").write("huge.txt", "small\n")
    (site.upstream.path / "logo.png").unlink()
    (site.upstream.path / "run.sh").chmod(0o644)
    site.upstream.commit()
    for number, source in enumerate((old, await site.import_upstream()), 1):
        fields = {"commit": source.commit, "tree": source.tree, "created_at": source.fetched_at}
        await site.context.store.revisions.save(Revision(app="site", number=number, components=(), **fields))
    diff = await site.get("diff", unified=True, **{"from": "r1", "to": "2"})
    assert [tuple(file.values()) for file in diff["files"]] == [
        ("a\tb", "added", None, "file", 1, 0),
        ("huge.txt", "modified", "file", "file", None, None),
        ("logo.png", "deleted", "file", None, None, None),
        ("run.sh", "modified", "executable", "file", 0, 0),
        ("web/index.html", "modified", "file", "file", 2, 1),
    ]
    assert "-<h1>one</h1>\n+<h1>two</h1>\n" in diff["unified"]
    monkeypatch.setattr(code_reader, "MAX_DIFF_FILES", 2)
    monkeypatch.setattr(code_reader, "MAX_UNIFIED_BYTES", 10)
    diff = await site.get("diff", unified=True, **{"from": "r1", "to": "r2"})
    assert (len(diff["files"]), diff["total"], diff["unified"], diff["unified_truncated"]) == (
        2,
        5,
        "diff --git",
        True,
    )


async def test_an_application_in_a_subdirectory_sees_only_that(site: Site) -> None:
    await site.import_upstream("web")
    assert [file["path"] for file in (await site.get("files"))["files"]] == ["first", "index.html"]
    assert (await site.get("files/content", path="run.sh"))["code"] == "NotFound"
    assert (await site.save({"first": None, "index.html": None}))["code"] == "InvalidInput"
    await site.save({"index.html": "edited\n"})
    await site.apply_patch()
    assert (site.upstream.path / "web/index.html").read_text() == "edited\n"


NAMES = st.sampled_from(["web", "link", "..", ".git", "-x", ".gitattributes", ":a", '"', "C:"]) | st.text(max_size=4)


@settings(max_examples=15, deadline=None, suppress_health_check=list(HealthCheck))
@given(names=st.lists(NAMES, min_size=1, max_size=3), text=st.text(max_size=20), message=st.text(max_size=10))
async def test_a_save_is_refused_or_read_back_exactly(site: Site, names: list[str], text: str, message: str) -> None:
    path = "/".join(names)
    saved = await site.save({path: text}, message=f"x{message}")
    if "commit" not in saved:
        assert saved["code"] == "InvalidInput"
        return
    await site.client.delete(f"{APP}/edits", params={"head": saved["commit"]})
    assert (await site.get("files/content", path=path, at=saved["commit"]))["text"] == text
