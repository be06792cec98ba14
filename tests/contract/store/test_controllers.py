"""The store wakes controllers, and selects the process that runs them."""

import math
from collections import Counter
from collections.abc import AsyncIterator
from contextlib import aclosing
from functools import partial

import pytest

from iarnet.runtime import controllers
from iarnet.runtime.controllers import Controller, ControllerRunner
from iarnet.store.factory import open_store
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import ManualClock
from tests.support.conditions import wait_until
from tests.support.postgres import execute_sql

on_postgresql = pytest.mark.parametrize("url", ["postgresql"], indirect=True)


@pytest.fixture
async def other(url: str, store: SqlStore, clock: ManualClock) -> AsyncIterator[SqlStore]:
    async with aclosing(await open_store(url, clock)) as opened:
        yield opened


async def test_notice_wakes_the_controllers_of_its_kind(store: SqlStore, monkeypatch: pytest.MonkeyPatch) -> None:
    async def count(kind: str) -> float:
        passes[kind] += 1
        return math.inf

    monkeypatch.setattr("iarnet.store.sqlite._POLL_INTERVAL_S", math.inf)
    passes = Counter[str]()
    both = (
        Controller(k, partial(count, k), scope="process", interval_s=0, wake_on={k}, starts_at_once=True)
        for k in ("peer", "app")
    )
    async with ControllerRunner(store).run(*both):
        # The second pass covers what changed before the watch began.
        await wait_until(lambda: passes == {"peer": 2, "app": 2})
        await store.peers.add_address("here", "127.0.0.1:1", "there")
        await wait_until(lambda: passes["peer"] == 3)
    assert passes["app"] == 2


@on_postgresql
async def test_one_process_runs_it_until_it_fails_there(
    store: SqlStore, other: SqlStore, monkeypatch: pytest.MonkeyPatch
) -> None:
    def create(process: str) -> Controller:
        async def count() -> None:
            passes[process] += 1
            assert process not in broken

        return Controller("demo", count, scope="store", interval_s=0.01)

    monkeypatch.setattr(controllers, "_STANDBY_INTERVAL_S", 0.01)
    passes, broken = Counter[str](), set[str]()
    async with ControllerRunner(store).run(create("first")):
        await wait_until(lambda: passes["first"])
        async with ControllerRunner(other).run(create("second")):
            await wait_until(lambda: passes["first"] >= 40)
            assert passes["second"] == 0
            broken.add("first")
            await wait_until(lambda: passes["second"])


@on_postgresql
async def test_lock_ends_with_its_connection(store: SqlStore, other: SqlStore, postgres: str) -> None:
    assert [await store.try_lock("a"), await other.try_lock("a"), await other.try_lock("b")] == [True, False, True]
    execute_sql(postgres, "SELECT pg_terminate_backend(pid, 10000) FROM pg_locks WHERE locktype = 'advisory'")
    assert [await other.try_lock("a"), await store.try_lock("a")] == [True, False]
