"""The baseline for Temporal's own overhead: a workflow that only calls a no-op activity."""

import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import timedelta
from uuid import uuid4

from temporalio import activity, workflow
from temporalio.client import Client
from temporalio.worker import UnsandboxedWorkflowRunner, Worker

_QUEUE = "bench"


@activity.defn
async def noop() -> None:
    pass


@workflow.defn
class SequentialNoops:
    @workflow.run
    async def run(self, count: int) -> None:
        for _ in range(count):
            await workflow.execute_activity(noop, start_to_close_timeout=timedelta(seconds=10))


@asynccontextmanager
async def run_baseline_worker(client: Client) -> AsyncIterator[None]:
    runner = UnsandboxedWorkflowRunner()
    async with Worker(
        client, task_queue=_QUEUE, workflows=[SequentialNoops], activities=[noop], workflow_runner=runner
    ):
        yield


async def time_noop_activities(client: Client, count: int) -> float:
    """Return the seconds that a workflow takes to run `count` no-op activities in sequence."""
    started_at = time.monotonic()
    await client.execute_workflow(SequentialNoops.run, count, id=f"bench-{uuid4()}", task_queue=_QUEUE)
    return time.monotonic() - started_at
