"""Members exchange usage records over mTLS, and a borrower distrusts what it receives."""

import json
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from iarnet.errors import InvalidInput, ProviderRefused
from iarnet.models.cost import MAX_PAGE_RECORDS
from iarnet.models.lease import Lease
from iarnet.models.network import Member
from iarnet.models.resources import Resources
from iarnet.monitoring.metering.record_exchange import METHOD, RecordExchange
from iarnet.store.base import Store
from tests.contract.store.builders import ManualClock
from tests.contract.store.test_owner_records import build_record
from tests.support.monitoring.usage_records import HOUR, PLENTY, build_peer_lease, lend, report, save_provider
from tests.support.network.members import RunningMember, create_members
from tests.support.stores import new_store


class Side(NamedTuple):
    member: RunningMember
    store: Store
    exchange: RecordExchange


class Pair(NamedTuple):
    owner: Side
    borrower: Side
    clock: ManualClock

    async def fetch(self) -> bool:
        return await self.borrower.exchange.fetch(self.borrower.member.id, self.owner.member.id)


@pytest.fixture
async def pair(tmp_path: Path) -> AsyncIterator[Pair]:
    clock, sides = ManualClock(), []
    async with create_members() as members:
        for name in ("owner", "borrower"):
            member, store = await members.add(name), await new_store(tmp_path / f"{name}.db", clock)
            sides.append(Side(member, store, RecordExchange(store, member.calls, name, clock)))
        yield Pair(*sides, clock)
    for side in sides:
        await side.store.aclose()


async def test_borrower_gets_all_pages_of_only_its_records(pair: Pair) -> None:
    owner, borrower, clock = pair
    owner.exchange.register(owner.member.methods)
    owner.member.allow_remote_access = False
    await save_provider(owner.store, clock.now)
    await lend(owner.store, build_peer_lease("someone-else", clock.now), "foreign", 1000)
    last = await lend(owner.store, lease := build_peer_lease(borrower.member.id, clock.now), "last")
    fields = {"provider_id": "box", "app": lease.ledger_app, "component": "web", "state": "active"}
    names = [f"i{number}" for number in range(MAX_PAGE_RECORDS + 1)]
    entries = [Lease(id=name, instance=name, resources=Resources(cpu_millis=1000), **fields) for name in names]
    await owner.store.ledger.reserve(entries, {"box": PLENTY})
    clock.advance(HOUR)
    await owner.store.ledger.release(names)

    for has_ended in (False, True):
        assert await pair.fetch() == has_ended
        (row,) = (await report(borrower.store, clock.now, "peer")).rows
        assert row.owner_usage.cost == len(names) + 1
        await owner.store.ledger.release([last])
    with pytest.raises(InvalidInput):
        await borrower.member.calls.call(owner.member.id, METHOD, b'{"after": 0, "peer_id": "someone-else"}')


async def test_invalid_records_are_not_stored(pair: Pair) -> None:
    valid = build_record(pair.clock, 1).model_dump()
    changes: list[dict[str, Any]] = [
        *({"core_price": price} for price in (-1, 1e300, float("nan"))),
        *({"end_ms": end_ms} for end_ms in (0, 2**63)),
        {"cpu_millis": 2**63},
        {"number": None},
        {"workload": "=1+1"},
        {"instance": "a\x1b[2J"},
    ]
    pages = [{"final": [valid | change]} for change in changes]
    pages += [{"final": [valid, valid]}, {"open": [valid]}, []]
    pages.append({"final": [valid | {"number": number + 1} for number in range(MAX_PAGE_RECORDS + 1)]})
    replies = iter([*pages, {"final": [valid | {"project": "default"}]}])

    async def lie(caller: Member, provider_id: str, payload: bytes) -> bytes:
        return json.dumps(next(replies)).encode()

    pair.owner.member.methods.add_call(METHOD, lie)
    for _ in pages:
        with pytest.raises(ProviderRefused, match="invalid usage records"):
            await pair.fetch()
    assert (await report(pair.borrower.store, pair.clock.now, "lease")).rows == []
    assert await pair.fetch()
    assert [row.project for row in (await report(pair.borrower.store, pair.clock.now, "lease")).rows] == [None]
