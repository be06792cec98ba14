"""The store wakes controllers."""

import itertools
import math
from collections import Counter
from collections.abc import Collection
from functools import partial

import pytest

from iarnet.runtime.controllers import Controller, ControllerRunner, NoticeCache
from iarnet.store.sql import SqlStore
from tests.support.conditions import wait_until


async def test_notice_wakes_the_controllers_of_its_kind(store: SqlStore, monkeypatch: pytest.MonkeyPatch) -> None:
    async def count(kind: str) -> float:
        passes[kind] += 1
        return math.inf

    monkeypatch.setattr("iarnet.store.sqlite._POLL_INTERVAL_S", math.inf)
    passes = Counter[str]()
    both = (Controller(k, partial(count, k), interval_s=0, wake_on={k}, starts_at_once=True) for k in ("peer", "app"))
    async with ControllerRunner(store).run(*both):
        # The second pass covers what changed before the watch began.
        await wait_until(lambda: passes == {"peer": 2, "app": 2})
        await store.peers.add_address("here", "127.0.0.1:1", "there")
        await wait_until(lambda: passes["peer"] == 3)
    assert passes["app"] == 2


async def test_cache_is_kept_until_a_notice_of_its_kind(store: SqlStore) -> None:
    async def load() -> int:
        return next(loads)

    async def rest() -> float:
        return math.inf

    def forward(batch: Collection[tuple[str, str]] | None) -> None:
        for cache in (peers, apps):
            cache.on_notices(batch)
        batches.append(batch)

    loads, batches = itertools.count(), list[object]()
    peers, apps = NoticeCache(load, {"peer"}), NoticeCache(load, {"app"})
    assert [await peers.get(), await peers.get()] == [0, 1], "nothing is kept without notices"
    async with ControllerRunner(store).run(Controller("demo", rest, interval_s=0, on_notices=forward)):
        await wait_until(lambda: len(batches) == 2)  # the start of the controller, and of the watch
        assert [await peers.get(), await apps.get(), await peers.get()] == [2, 3, 2]
        await store.peers.add_address("here", "127.0.0.1:1", "there")
        await wait_until(lambda: len(batches) == 3)
        assert [await peers.get(), await apps.get(), await apps.get(reload=True)] == [4, 3, 5]
