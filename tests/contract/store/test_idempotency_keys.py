import asyncio
from contextlib import aclosing
from datetime import timedelta

from iarnet.store.factory import open_store
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import ManualClock

MINUTE = timedelta(minutes=1)


async def test_one_of_concurrent_claims_wins(store: SqlStore, url: str, clock: ManualClock) -> None:
    async with aclosing(await open_store(url, clock)) as other:
        claims = [each.idempotency_keys.claim("key", bytes([n]), MINUTE) for n, each in enumerate([store, other] * 5)]
        assert len(set(await asyncio.gather(*claims))) == 1
        assert await other.idempotency_keys.claim("other", b"own", MINUTE) == b"own"


async def test_changes_apply_only_to_the_expected_record(store: SqlStore) -> None:
    keys = store.idempotency_keys
    await keys.claim("key", b"first", MINUTE)
    await keys.replace("key", b"first", b"done")
    await keys.replace("key", b"first", b"late")
    await keys.release("key", b"first")
    assert await keys.claim("key", b"second", MINUTE) == b"done"
    await keys.release("key", b"done")
    assert await keys.claim("key", b"second", MINUTE) == b"second"


async def test_records_expire(store: SqlStore, clock: ManualClock) -> None:
    keys = store.idempotency_keys
    await keys.claim("key", b"first", MINUTE)
    clock.advance(59)
    assert await keys.claim("key", b"second", MINUTE) == b"first"
    clock.advance(1)
    assert await keys.claim("key", b"third", MINUTE) == b"third"
