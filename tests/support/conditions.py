"""Waiting for a condition on the event loop."""

import asyncio
from collections.abc import Callable


async def wait_until(condition: Callable[[], object], within_s: float = 60) -> None:
    async with asyncio.timeout(within_s):
        while not condition():  # noqa: ASYNC110
            await asyncio.sleep(0.005)
