"""The token meter on a real store: exact sums, repeated batches and rate limits."""

import asyncio
from collections.abc import Mapping
from typing import Any

import pytest

from iarnet.config.sharing import SharingSettings
from iarnet.errors import StoreUnavailable, TooManyRequests
from iarnet.inference.meter import UsageMeter
from iarnet.models.cost import MAX_TIME_MS, Period, UsageFilter, to_milliseconds
from iarnet.models.inference import ModelCaller, TokenUsage
from iarnet.models.quota import Quota
from iarnet.models.token_usage import HOUR_MS, TokenCounts, TokenKey
from iarnet.runtime.controllers import ControllerRunner
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import ManualClock

LAB, OTHER = ModelCaller(name="ada", project="lab"), ModelCaller(name="bob")
MEMBER = ModelCaller(name="n2", node="n2")
USAGE = TokenUsage(prompt_tokens=3, completion_tokens=4)
ALWAYS = Period(0, MAX_TIME_MS)


@pytest.fixture
async def meter(store: SqlStore, clock: ManualClock) -> UsageMeter:
    await store.projects.create("lab")
    return UsageMeter(store, clock, node="n1", sharing=SharingSettings(requests_per_minute=1))


async def read_sums(store: SqlStore, period: Period = ALWAYS, **selection: Any) -> dict[str | None, tuple[int, ...]]:
    found = await store.costs.sum_tokens(UsageFilter(period=period, **selection))
    return {x.project or x.member: (x.requests, x.prompt_tokens, x.completion_tokens) for x in found}


async def find_wait_s(meter: UsageMeter, caller: ModelCaller) -> int:
    try:
        await meter.admit(caller, "small")
    except TooManyRequests as error:
        return error.retry_after_s
    return 0


async def test_processes_add_up_and_callers_see_their_own(
    meter: UsageMeter, store: SqlStore, clock: ManualClock
) -> None:
    meters = (meter, UsageMeter(store, clock, node="n1", sharing=SharingSettings()))
    for seconds in (0, 0, 3600):
        clock.advance(seconds)
        for each in meters:
            for caller in (LAB, OTHER, MEMBER):
                each.record(caller, "small", "n1", USAGE)
        await asyncio.gather(*(each.flush() for each in meters))
    total, hour_ms = (6, 18, 24), to_milliseconds(clock()) // HOUR_MS * HOUR_MS
    assert await read_sums(store, includes_lent=True) == {"lab": total, "default": total, "n2": total}
    assert await read_sums(store) == {"lab": total, "default": total}
    assert await read_sums(store, Period(0, hour_ms), projects=frozenset({"lab"})) == {"lab": (4, 12, 16)}
    assert await read_sums(store, Period(hour_ms, MAX_TIME_MS), projects=frozenset({"lab"})) == {"lab": (2, 6, 8)}


@pytest.mark.parametrize("has_committed", [False, True])
async def test_failed_write_counts_exactly_once(
    meter: UsageMeter, store: SqlStore, monkeypatch: pytest.MonkeyPatch, has_committed: bool
) -> None:
    add_tokens = store.costs.add_tokens

    async def fail(writer: str, sequence: int, batch: Mapping[TokenKey, TokenCounts]) -> None:
        if has_committed:
            await add_tokens(writer, sequence, batch)
        raise StoreUnavailable("The connection was lost.", where="store", hint="Retry.")

    async with ControllerRunner().run(meter.controller):
        with monkeypatch.context() as patch:
            patch.setattr(store.costs, "add_tokens", fail)
            for _ in range(2):
                meter.record(LAB, "small", "n1", USAGE)
                with pytest.raises(StoreUnavailable):
                    await meter.flush()
    assert await read_sums(store) == {"lab": (2, 6, 8)}


async def test_idle_meter_wakes_for_a_request(meter: UsageMeter, store: SqlStore) -> None:
    assert await meter.controller.reconcile()
    meter.record(LAB, "small", "n1", USAGE)
    assert meter.controller.wakeup.is_set()
    assert await meter.controller.reconcile() is None
    assert await read_sums(store) == {"lab": (1, 3, 4)}


async def test_new_project_inherits_no_tokens(meter: UsageMeter, store: SqlStore) -> None:
    for _ in range(2):
        meter.record(LAB, "small", "n1", USAGE)
        await meter.flush()
        await store.projects.delete("lab")
        meter.record(LAB, "small", "n1", USAGE)
        await meter.flush()
        await store.projects.create("lab")
    assert await read_sums(store) == {"lab (deleted)": (4, 12, 16)}


async def test_requests_are_limited_per_project_and_member(
    meter: UsageMeter, store: SqlStore, clock: ManualClock
) -> None:
    await store.quotas.save("lab", Quota(requests_per_minute=2))
    assert [await find_wait_s(meter, LAB) for _ in range(4)] == [0, 0, 30, 30]
    callers = (OTHER, OTHER, OTHER, MEMBER, MEMBER, ModelCaller(name="n3", node="n3"))
    assert [await find_wait_s(meter, each) for each in callers] == [0, 0, 0, 0, 60, 0]
    clock.advance(30)
    assert [await find_wait_s(meter, LAB) for _ in range(2)] == [0, 30]
    await store.quotas.save("lab", Quota())
    meter.reload_limits("lab")
    assert await find_wait_s(meter, LAB) == 0


async def test_long_request_delays_later_ones(meter: UsageMeter, store: SqlStore, clock: ManualClock) -> None:
    await store.quotas.save("lab", Quota(tokens_per_minute=60, requests_per_minute=1))
    await meter.admit(LAB, "small")
    meter.record(LAB, "small", "n1", TokenUsage(prompt_tokens=100, completion_tokens=79))
    assert await find_wait_s(meter, LAB) == 120
    clock.advance(119)
    assert await find_wait_s(meter, LAB) == 1
    clock.advance(1)
    assert await find_wait_s(meter, LAB) == 0
