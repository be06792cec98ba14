"""Uploads in the store, and the commits that Git makes of them."""

import io
import os
import subprocess
from contextlib import closing
from pathlib import Path

import pytest

from iarnet.errors import InsufficientCapacity, InvalidInput, RefNotFound
from iarnet.models.resources import MIB
from iarnet.models.source import GitSource
from iarnet.models.task import TaskSpec
from iarnet.models.task_source import TaskBuild, TaskSource
from iarnet.models.upload import Upload
from iarnet.scheduling.queue.task_graph import expand_submission
from iarnet.scheduling.queue.task_lifecycle import request_stop
from iarnet.sources.generated_commits import build_commit_objects, describe_file
from iarnet.sources.git import GitSourceStore
from iarnet.sources.uploads import read_blob_chunks
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import ManualClock

# Git sorts the directory `a` between `a.txt` and `a0`.
FILES = {"a.txt": b"same", "a/b/c": b"same", "a0": b"", "d/b/c": b"same", "größe": os.urandom(2 * MIB + 1)}


def describe(files: dict[str, bytes]) -> Upload:
    return Upload(files=tuple(describe_file(*each) for each in files.items()), message="Uploaded files")


async def send(store: SqlStore, files: dict[str, bytes], limit: int = 10 * MIB) -> GitSource:
    upload = describe(files)
    commit = build_commit_objects(upload)[-1].id
    await store.uploads.put("default", commit, upload, limit)
    body = io.BytesIO(b"".join(each.blob.encode() + files[each.path] for each in upload.files))
    await store.uploads.put_chunks("default", read_blob_chunks(body, upload.blob_sizes), limit)
    return GitSource(url="upload:shop", ref=commit)


async def test_upload_is_a_commit_in_its_project_only(store: SqlStore, tmp_path: Path) -> None:
    git, sources = await send(store, FILES), GitSourceStore(tmp_path / "git", uploads=store.uploads)
    await store.apps.create("shop", git)
    source = await sources.fetch("shop", git, await sources.resolve(git))
    with closing(await sources.tree("shop", source.tree)) as tree:
        assert dict(zip(tree.paths(), tree.read_all(tree.paths()), strict=True)) == FILES
    check_repository(tmp_path / "git" / "shop.git")

    await store.projects.create("red")
    await store.apps.create("thief", git, project="red")
    await store.uploads.put("red", git.ref, describe(FILES), MIB)
    assert len(await store.uploads.list_missing("red", describe(FILES))) == 3
    with pytest.raises(RefNotFound):
        await sources.fetch("thief", git, git.ref)


def check_repository(path: Path) -> None:
    subprocess.run(["git", "-C", path, "fsck", "--strict"], check=True)


async def test_partly_stored_blob_is_missing_until_it_is_sent_again(store: SqlStore) -> None:
    with pytest.raises(InsufficientCapacity):
        await send(store, FILES, limit=2 * MIB)
    assert await store.uploads.list_missing("default", describe(FILES)) == [describe(FILES).files[-1].blob]
    await send(store, FILES)
    assert await store.uploads.list_missing("default", describe(FILES)) == []


async def test_only_unused_uploads_and_blobs_expire(store: SqlStore, clock: ManualClock, tmp_path: Path) -> None:
    versions = [{"shared": b"shared", "own": name} for name in (b"imported", b"latest", b"unused", b"recent")]
    imported, latest, _ = [await send(store, files) for files in versions[:3]]
    await store.apps.create("shop", latest)
    sources = GitSourceStore(tmp_path / "git", uploads=store.uploads)
    await store.revisions.save_source(await sources.fetch("shop", imported, imported.ref))
    clock.advance(7200)
    await send(store, versions[3])
    assert [await store.uploads.delete_unused(dry_run=each) for each in (True, False, False)] == [1, 1, 0]
    assert [len(await store.uploads.list_missing("default", describe(each))) for each in versions] == [0, 0, 1, 0]


async def test_uploads_of_unfinished_tasks_and_of_the_newest_one_are_kept(
    store: SqlStore, clock: ManualClock
) -> None:
    versions = [{"train.py": name} for name in (b"waiting", b"superseded", b"newest")]
    commits = [(await send(store, files)).ref for files in versions]
    specs = [TaskSpec(source=TaskSource(url="upload:exp", ref=commit)) for commit in commits]
    rows = zip(expand_submission(specs, "key", "me", clock()), commits, strict=True)
    _, *ended = await store.tasks.submit([row.model_copy(update={"build": TaskBuild(commit=c)}) for row, c in rows])
    for task in ended:
        await store.tasks.update(task.id, lambda current: request_stop(current, clock()))
    clock.advance(7200)
    assert await store.uploads.delete_unused() == 1
    assert [len(await store.uploads.list_missing("default", describe(each))) for each in versions] == [0, 1, 0]


@pytest.mark.parametrize("content", [b"forged", b"hones", b"honest and more"])
def test_content_must_match_its_id(content: bytes) -> None:
    upload = describe({"file": b"honest"})
    with pytest.raises(InvalidInput):
        list(read_blob_chunks(io.BytesIO(upload.files[0].blob.encode() + content), upload.blob_sizes))


@pytest.mark.parametrize("path", ["../out", "/etc/passwd", ".GIT/config", "file/inside", "a//b", "a\0b"])
def test_unsafe_path_is_refused(path: str) -> None:
    with pytest.raises(InvalidInput):
        build_commit_objects(describe({"file": b"", path: b""}))
