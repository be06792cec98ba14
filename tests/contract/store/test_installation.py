"""Contract of the installation repository."""

import asyncio

from iarnet.store.sql import SqlStore


async def test_first_proposed_owner_wins(store: SqlStore) -> None:
    proposed = [f"here-{n}" for n in range(8)]
    owners = await asyncio.gather(*(store.installation.get_or_create_owner(each) for each in proposed))
    assert len(set(owners)) == 1
    assert owners[0] in proposed
    assert await store.installation.get_or_create_owner("other") == owners[0]
