"""Reserves 1 MiB COUNT times concurrently, in a separate process, and prints how many reservations succeeded.

Usage: `reserve_process.py URL NAME COUNT LIMIT_MIB`.
"""

import asyncio
import sys
from datetime import UTC, datetime

from iarnet.errors import InsufficientCapacity
from iarnet.models.lease import Lease
from iarnet.models.resources import MIB, Resources
from iarnet.store.base import Store
from iarnet.store.factory import open_store


async def reserve_many(store: Store, name: str, *, count: int, limit_mib: int) -> int:
    limits = {"box": Resources(memory_bytes=limit_mib * MIB)}

    async def reserve_one(number: int) -> bool:
        try:
            await store.ledger.reserve([_lease(f"{name}-{number}")], limits)
        except InsufficientCapacity:
            return False
        return True

    return sum(await asyncio.gather(*(reserve_one(number) for number in range(count))))


def _lease(name: str) -> Lease:
    return Lease(
        id=name,
        provider_id="box",
        app="shop",
        component="web",
        instance=name,
        resources=Resources(memory_bytes=MIB),
        state="reserved",
    )


async def main(url: str, name: str, count: str, limit_mib: str) -> None:
    store = await open_store(url, lambda: datetime.now(UTC))
    print(await reserve_many(store, name, count=int(count), limit_mib=int(limit_mib)))
    await store.aclose()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
