"""An owner's usage records reach its borrower once, and nobody else. One store plays both sides."""

from datetime import timedelta
from typing import Any

import pytest

from iarnet.errors import PayloadTooLarge
from iarnet.models.cost import OwnerRecord, RecordPage, UsageFilter, to_milliseconds
from iarnet.monitoring.metering.reports import build_report
from iarnet.store import costs
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import ManualClock
from tests.support.monitoring.usage_records import (
    HOUR,
    build_peer_lease,
    lend,
    report,
    reserve,
    save_provider,
    select_all,
)


def build_record(clock: ManualClock, number: int | None, **fields: Any) -> OwnerRecord:
    """Return a record of one core for the last hour, at the price 5."""
    now_ms = to_milliseconds(clock.now)
    names = {"kind": "application", "workload": "shop", "instance": "a", "provider_id": "box"}
    amounts = {"cpu_millis": 1000, "memory_bytes": 0, "storage_bytes": 0, "gpu_millis": 0}
    prices = {"core_price": 5, "memory_price": 0, "gpu_price": 0}
    times = {"start_ms": now_ms - HOUR * 1000, "end_ms": now_ms}
    return OwnerRecord(number=number, **names | amounts | prices | times | fields)


async def test_borrower_reads_only_its_own_records(store: SqlStore, clock: ManualClock) -> None:
    await save_provider(store, clock.now)
    await save_provider(store, clock.now, "theirs", owner="alice")
    alice, bob = build_peer_lease("alice", clock.now), build_peer_lease("bob", clock.now)
    ended = [await lend(store, alice, "a"), await lend(store, alice, "b"), await lend(store, bob, "c"), "borrowed"]
    await lend(store, alice, "expires", expires_at=clock.now + timedelta(hours=2))
    await reserve(store, "borrowed", provider_id="theirs")
    clock.advance(HOUR)
    await store.ledger.release(ended)

    page = await store.costs.read_lent_records("alice", 0)
    assert ([r.instance for r in page.final], [r.instance for r in page.open]) == (["a", "b"], ["expires"])
    assert (page.is_running, page.open[0].end_ms) == (True, to_milliseconds(clock.now))
    clock.advance(5 * HOUR)
    later = await store.costs.read_lent_records("alice", page.final[0].number)
    assert (later.final, later.is_running) == (page.final[1:], False)
    assert later.open[0].end_ms - later.open[0].start_ms == 2 * HOUR * 1000
    assert await store.costs.read_lent_records("carol", 0) == RecordPage()


async def test_repeated_pages_count_once_beside_the_own_figure(store: SqlStore, clock: ManualClock) -> None:
    await save_provider(store, clock.now, "theirs", owner="owner")
    await reserve(store, "a", provider_id="theirs")
    clock.advance(HOUR)
    assert await store.costs.list_owners(to_milliseconds(clock.now)) == {"owner"}
    running, final = RecordPage(open=(build_record(clock, None),)), RecordPage(final=(build_record(clock, 7),))
    for page in (running, running, final, final):
        await store.costs.save_owner_records("me", "owner", page)
        (row,) = (await report(store, clock.now, "lease")).rows
        assert (row.project, row.provider_id, row.peer_name) == ("default", "theirs", "owner")
        assert (row.usage.cost, row.owner_usage.cost, row.owner_fetched_at) == (1, 5, clock.now)
    assert await store.costs.get_last_number("me", "owner") == 7
    assert await store.costs.get_monthly_spend("default") == 1
    await store.ledger.release(["a"])
    assert await store.costs.list_owners(to_milliseconds(clock.now)) == set()


async def test_record_of_an_unknown_instance_belongs_to_no_project(store: SqlStore, clock: ManualClock) -> None:
    await save_provider(store, clock.now, "theirs", owner="owner")
    await reserve(store, "a", provider_id="theirs")
    clock.advance(HOUR)
    await store.costs.save_owner_records("me", "stranger", RecordPage(final=(build_record(clock, 1),)))
    (record,) = await store.costs.list_peer_records(select_all(clock.now), "stranger", 10)
    assert (record.key.project, record.is_final) == ("", True)
    member = UsageFilter(period=select_all(clock.now).period, projects=frozenset({"default"}))
    assert await store.costs.list_peer_records(member, None, 10) == []
    assert [row.owner_usage for row in (await build_report(store.costs, member, "peer")).rows] == [None]


async def test_owner_cannot_fill_the_database(
    store: SqlStore, clock: ManualClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(costs, "SPARE_OWNER_RECORDS", 2)
    records = tuple(build_record(clock, number) for number in (1, 2, 3))
    await store.costs.save_owner_records("me", "owner", RecordPage(final=records[:2]))
    with pytest.raises(PayloadTooLarge):
        await store.costs.save_owner_records("me", "owner", RecordPage(final=records))
    assert await store.costs.get_last_number("me", "owner") == 2
