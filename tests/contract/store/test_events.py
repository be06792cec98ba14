"""Contract of the event repository: events and build logs."""

import asyncio

from iarnet.models.app import AppEvent
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import (
    GIT,
    ManualClock,
)


async def test_events_are_numbered_in_order(store: SqlStore, clock: ManualClock) -> None:
    def event(n: int) -> AppEvent:
        return AppEvent(time=clock.now, app=("shop", "other")[n % 2], kind="k", message=f"\x00 {n}", data={"n": n})

    added = await asyncio.gather(*(store.events.add(event(n)) for n in range(20)))
    listed = await store.events.list()
    assert listed == sorted(added, key=lambda e: e.id)
    assert [e.id for e in listed] == sorted({e.id for e in listed})
    assert (
        await store.events.list("shop", after=listed[4].id, limit=3) == [e for e in listed[5:] if e.app == "shop"][:3]
    )
    assert await store.events.list(after=listed[-1].id) == []


async def test_a_build_log_keeps_its_last_lines(store: SqlStore) -> None:
    await store.apps.create("shop", GIT)
    assert await store.events.get_build_log("shop", "web") == ()
    await store.events.save_build_log("shop", "web", "old", ("old",))
    await store.events.save_build_log("shop", "web", "new", tuple(f"\x1b[31m{n}\x00" for n in range(2001)))
    log = await store.events.get_build_log("shop", "web")
    assert (len(log), log[0], log[-1]) == (2000, "\x1b[31m1\x00", "\x1b[31m2000\x00")


async def test_last_build_lines_since_timestamp(store: SqlStore, clock: ManualClock) -> None:
    await store.apps.create("shop", GIT)
    await store.events.save_build_log("shop", "api", "old", ("long ago",))
    clock.advance(1)
    await store.events.save_build_log("shop", "web", "new", ("first", "last"))
    assert await store.events.get_last_build_lines("shop", clock.now) == {"web": "last"}
    assert await store.events.get_last_build_lines("other", clock.now) == {}
