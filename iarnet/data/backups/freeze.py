"""Keeping the writers of volumes frozen while their files are read."""

import asyncio
import time
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from math import inf

import structlog

from iarnet.errors import IarnetError
from iarnet.providers.base import Provider
from iarnet.providers.capabilities import require_freezing

_LEASE_S, _RENEWAL_INTERVAL_S = 15.0, 3.0

log = structlog.get_logger()


@dataclass
class Freeze:
    """The outcome of `freeze_instances`, which is complete after its block.

    Attributes:
        has_held: All instances were frozen for the whole block.
        duration_s: The time from the first request to the last thaw.
    """

    has_held: bool = True
    duration_s: float = 0.0


@asynccontextmanager
async def freeze_instances(provider: Provider, names: Sequence[str], limit_s: float = inf) -> AsyncIterator[Freeze]:
    """Freeze instances for the block, but no longer than about `limit_s`. The block also runs if that fails."""
    freeze, has_ended, started = Freeze(), asyncio.Event(), time.monotonic()

    async def request(name: str, duration_s: float) -> bool:
        try:
            return await require_freezing(provider).freeze(name, duration_s)
        except IarnetError as error:
            log.warning("freeze request failed", instance=name, problem=error.message)
            freeze.has_held = False
            return False

    async def request_all(duration_s: float) -> bool:
        return all(await asyncio.gather(*(request(name, duration_s) for name in names)))

    async def hold() -> None:
        await frozen
        while freeze.has_held:
            with suppress(TimeoutError):
                async with asyncio.timeout(_RENEWAL_INTERVAL_S):
                    await has_ended.wait()
                break
            freeze.has_held = time.monotonic() - started < limit_s and await request_all(_LEASE_S)
        freeze.has_held &= await request_all(0)
        freeze.duration_s = time.monotonic() - started

    if not names:
        yield freeze
        return
    # No request is ever cancelled, because a late one would freeze an instance again after its thaw.
    frozen = asyncio.create_task(request_all(_LEASE_S))
    holder = asyncio.create_task(hold())
    try:
        await asyncio.shield(frozen)
        yield freeze
    finally:
        has_ended.set()
        await asyncio.shield(holder)
