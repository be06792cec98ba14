"""Whoever follows a run hears of its end at once."""

import asyncio
from typing import Any, cast

from temporalio.client import Client

from api.runs.status import RunEnd, Runs
from iarnet.store.base import Store


class Ending:
    """Stands for a client of Temporal, a run that ends as it is asked what it does, and a store that knows none."""

    facts = property(lambda self: self)

    def __init__(self) -> None:
        self._asked = asyncio.Event()

    def get_workflow_handle(self, id: str, *, run_id: str) -> "Ending":
        return self

    async def result(self) -> str:
        await self._asked.wait()
        return "done"

    async def query(self, name: str, **given: Any) -> None:
        self._asked.set()
        await asyncio.Event().wait()

    async def run(self, run_id: str) -> None: ...


async def test_a_question_that_meets_the_end_is_not_waited_for() -> None:
    run = Ending()
    runs = Runs(client=cast(Client, run), store=cast(Store, run))
    async with asyncio.timeout(10):
        told = [each async for each in runs.follow("change.shop", "1")]
    assert [each.result for each in told if isinstance(each, RunEnd)] == ["done"]
    assert len(told) == 1
