"""Rollouts, of which an application has at most one open."""

import pytest

from iarnet.errors import NotFound
from iarnet.models.source import GitSource
from iarnet.store.sql import SqlStore
from tests.support.rollouts import START, build_rollout


@pytest.fixture(autouse=True)
async def shop(store: SqlStore) -> None:
    await store.apps.create("shop", GitSource(url="https://example.org/shop.git"))


async def test_newer_rollout_supersedes_the_open_one(store: SqlStore) -> None:
    await store.rollouts.start(build_rollout())
    newer = build_rollout(id="shop.3", revision=3, status="starting")
    await store.rollouts.start(newer)
    await store.rollouts.start(newer)
    assert await store.rollouts.get_open("shop") == newer
    assert [each.status for each in await store.rollouts.list_rollouts("shop")] == ["starting", "superseded"]
    assert [event.kind for event in await store.events.list("shop")] == ["rollout.superseded"]
    assert await store.rollouts.list_rollouts(projects=frozenset({"other"})) == []


async def test_closed_rollout_does_not_change(store: SqlStore) -> None:
    await store.rollouts.start(build_rollout())
    closed = await store.rollouts.update("shop.2", lambda r: r.with_status("rolled-back", "errors", START))
    assert await store.rollouts.update("shop.2", lambda r: r.with_status("promoting", "", START)) == closed
    assert await store.rollouts.get_open("shop") is None
    assert [event.kind for event in await store.events.list("shop")] == ["rollout.rolled-back"]


async def test_rollouts_are_deleted_with_their_application(store: SqlStore) -> None:
    await store.rollouts.start(build_rollout())
    await store.apps.delete("shop")
    with pytest.raises(NotFound):
        await store.rollouts.get("shop.2")
