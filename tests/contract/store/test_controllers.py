"""The store wakes controllers."""

import math
from collections import Counter
from functools import partial

import pytest

from iarnet.runtime.controllers import Controller, ControllerRunner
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
