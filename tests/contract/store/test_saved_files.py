"""The saved files of removed instances."""

from collections.abc import AsyncIterator
from datetime import UTC, datetime

import pytest

from iarnet.errors import AlreadyExists, NotFound
from iarnet.models.source import GitSource
from iarnet.models.written_files import SavedFiles
from iarnet.store.sql import SqlStore

SAVED = SavedFiles(
    id="a" * 16,
    app="shop",
    component="web",
    instance="iarnet-shop-web-r1-0",
    provider_id="local",
    storage="archive",
    directories=("/app/uploads",),
    size_bytes=2,
    saved_at=datetime(2026, 1, 1, tzinfo=UTC),
    expires_at=datetime(2026, 1, 8, tzinfo=UTC),
)


async def stream(*chunks: bytes | None) -> AsyncIterator[bytes]:
    for chunk in chunks:
        if chunk is None:
            raise ConnectionError
        yield chunk


async def test_interrupted_archive_is_never_read_as_complete(store: SqlStore) -> None:
    with pytest.raises(ConnectionError):
        await store.saved_files.put(SAVED, stream(b"x", None))
    assert [each.is_available for each in await store.saved_files.list()] == [False]
    with pytest.raises(NotFound):
        _ = [chunk async for chunk in store.saved_files.read_archive(SAVED.id)]
    await store.saved_files.put(SAVED, stream(b"a", b"", b"b"))
    assert [chunk async for chunk in store.saved_files.read_archive(SAVED.id)] == [b"a", b"b"]
    assert (await store.saved_files.list("shop"), await store.saved_files.list("blog")) == ([SAVED], [])


async def test_another_project_gets_the_name_only_without_saved_files(store: SqlStore) -> None:
    git = GitSource(url="https://example.com/shop.git")
    await store.projects.create("other")
    await store.saved_files.put(SAVED, stream(b"a"))
    with pytest.raises(AlreadyExists):
        await store.apps.create("shop", git, project="other")
    await store.saved_files.delete(SAVED.id)
    await store.apps.create("shop", git, project="other")
    with pytest.raises(NotFound):
        await anext(store.saved_files.read_archive(SAVED.id))
