"""Following a run reports its end without delay."""

import asyncio
from typing import Any, cast

from temporalio.client import Client

from api.runs.status import RunEnd, WorkflowRunMonitor
from iarnet.store.base import Store


class RunEndingOnQuery:
    """Fake Temporal client, empty store, and run that ends when it is queried."""

    deployments = property(lambda self: self)

    def __init__(self) -> None:
        self._queried = asyncio.Event()

    def get_workflow_handle(self, id: str, *, run_id: str) -> "RunEndingOnQuery":
        return self

    async def result(self) -> str:
        await self._queried.wait()
        return "done"

    async def query(self, name: str, **options: Any) -> None:
        self._queried.set()
        await asyncio.Event().wait()

    async def find_by_run(self, run_id: str) -> None: ...


async def test_does_not_wait_for_query_that_races_with_run_end() -> None:
    run = RunEndingOnQuery()
    runs = WorkflowRunMonitor(client=cast(Client, run), store=cast(Store, run))
    async with asyncio.timeout(10):
        updates = [each async for each in runs.follow("change.shop", "1")]
    assert [each.result for each in updates if isinstance(each, RunEnd)] == ["done"]
    assert len(updates) == 1
