"""Contract of the event repository: events and build logs."""

import asyncio

from iarnet.models.app import AppEvent
from iarnet.store.event_keys import deduplicate_events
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


async def test_concurrent_executions_of_a_step_record_each_event_once(store: SqlStore, clock: ManualClock) -> None:
    async def execute(step: str, *messages: str) -> list[AppEvent]:
        clock.advance(1)
        with deduplicate_events(step):
            return [
                await store.events.add(AppEvent(time=clock.now, app="shop", kind="k", message=m)) for m in messages
            ]

    results = await asyncio.gather(*(execute("first", "a", "a") for _ in range(5)))
    assert results == [await store.events.list()] * 5
    await execute("first", "b", "a", "a")
    await execute("second", "a")
    assert [event.message for event in await store.events.list()] == ["a", "a", "b", "a"]


async def test_tasks_that_outlive_their_step_record_every_event(store: SqlStore, clock: ManualClock) -> None:
    for _ in range(2):
        with deduplicate_events("step"):
            task = asyncio.create_task(store.events.add(AppEvent(time=clock.now, app="shop", kind="k", message="a")))
        await task
    assert len(await store.events.list()) == 2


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
