"""Which node `ProviderWatch` follows a provider on, and for how long. The activity is faked."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any

from temporalio import activity
from temporalio.client import Client, WorkflowExecutionStatus, WorkflowHandle
from temporalio.worker import UnsandboxedWorkflowRunner, Worker

from activities.errors import ActivityFailureInterceptor
from activities.heartbeat import auto_heartbeat
from activities.options import SHARED_TASK_QUEUE, provider_watch_task_queue
from iarnet.models.activity_io import FollowProviderInput, ProviderEventBatch
from iarnet.models.provider import ProviderInfo
from iarnet.models.watch_state import ProviderWatchState
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from tests.support.node import harness
from workers.recovery.missing_workflows import ensure_provider_watch
from workflows.registry import WORKFLOWS


class FakeNode:
    """A node whose `follow_provider` fails `failures` times and then runs until cancelled and `may_stop` is set."""

    def __init__(self, name: str, failures: int = 0) -> None:
        self.name = name
        self.followed: list[FollowProviderInput] = []
        self.cancelled = False
        self.may_stop = asyncio.Event()
        self.may_stop.set()
        self._failures = failures

    @activity.defn
    async def follow_provider(self, request: FollowProviderInput) -> None:
        self.followed.append(request)
        if len(self.followed) <= self._failures:
            raise RuntimeError("a bug")
        async with auto_heartbeat():
            try:
                await asyncio.Event().wait()
            finally:
                self.cancelled = True
                await self.may_stop.wait()


@activity.defn
async def list_provider_apps(provider_id: str) -> list[str]:
    return []


@asynccontextmanager
async def run_workers(client: Client, *nodes: FakeNode) -> AsyncIterator[None]:
    failures = ActivityFailureInterceptor(EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32))
    workers = [
        Worker(
            client,
            task_queue=SHARED_TASK_QUEUE,
            workflows=WORKFLOWS,
            activities=[list_provider_apps],
            workflow_runner=UnsandboxedWorkflowRunner(),
        ),
        *(
            Worker(
                client,
                task_queue=provider_watch_task_queue(node.name),
                activities=[node.follow_provider],
                interceptors=[failures],
            )
            for node in nodes
        ),
    ]
    tasks = [asyncio.create_task(worker.run()) for worker in workers]
    try:
        yield
    finally:
        await asyncio.gather(*(worker.shutdown() for worker in workers))
        await asyncio.gather(*tasks)


async def attach_provider(client: Client, home: str, *, added: bool = False) -> WorkflowHandle[Any, Any]:
    """Attach the provider as node `home` would, and return the watch's handle."""
    await ensure_provider_watch(client, ProviderInfo(id="one", name="One", type="memory", home=home), added=added)
    return client.get_workflow_handle("provider.one")


async def state(watch: WorkflowHandle[Any, Any]) -> ProviderWatchState:
    found: ProviderWatchState = await watch.query("state", result_type=ProviderWatchState)
    return found


async def list_signals(watch: WorkflowHandle[Any, Any]) -> list[str]:
    names = [e.workflow_execution_signaled_event_attributes.signal_name async for e in watch.fetch_history_events()]
    return [name for name in names if name]


async def end(watch: WorkflowHandle[Any, Any]) -> None:
    assert (await watch.describe()).status == WorkflowExecutionStatus.RUNNING
    await watch.signal("end")
    await asyncio.wait_for(watch.result(), 30)


async def until(condition: Callable[[], bool]) -> None:
    await asyncio.to_thread(harness.until, condition, "the node follows the provider", 30)


async def test_renamed_node_follows_its_provider_again(client: Client) -> None:
    """No worker polls the task queue of the old name anymore."""
    node = FakeNode("new")
    async with run_workers(client, node):
        watch = await attach_provider(client, "old")
        await state(watch)
        await attach_provider(client, "new")
        await until(lambda: len(node.followed) == 1)
        assert (await state(watch)).home == "new"
        await attach_provider(client, "new")
        await end(watch)
    assert len(node.followed) == 1


async def test_node_restart_does_not_signal_unchanged_watch(client: Client) -> None:
    node = FakeNode("here")
    async with run_workers(client, node):
        watch = await attach_provider(client, "here")
        await until(lambda: len(node.followed) == 1)
        # The first attachment may have signaled too. A query waits until the workflow has processed that signal.
        await state(watch)
        before = await list_signals(watch)
        await attach_provider(client, "here")
        await end(watch)
        assert await list_signals(watch) == [*before, "end"]


async def test_moves_to_new_home_node_with_cursor_and_status(client: Client) -> None:
    old, new = FakeNode("old"), FakeNode("new")
    async with run_workers(client, old, new):
        watch = await attach_provider(client, "old")
        await until(lambda: len(old.followed) == 1)
        await watch.signal("provider_events", ProviderEventBatch(provider_id="one", cursor=5, status="unreachable"))
        await attach_provider(client, "new")
        await until(lambda: old.cancelled and len(new.followed) == 1)
        assert new.followed[0].cursor == 5
        assert (await state(watch)).status == "unreachable"
        await end(watch)


async def test_provider_reattached_during_shutdown_is_watched(client: Client) -> None:
    node = FakeNode("here")
    node.may_stop.clear()
    async with run_workers(client, node):
        watch = await attach_provider(client, "here")
        await until(lambda: len(node.followed) == 1)
        await watch.signal("end")
        await until(lambda: node.cancelled)
        await attach_provider(client, "here", added=True)
        node.may_stop.set()
        await until(lambda: len(node.followed) == 2)
        await end(watch)


async def test_provider_removed_and_reattached_without_workers_is_watched(client: Client) -> None:
    node = FakeNode("here")
    watch = await attach_provider(client, "here")
    await watch.signal("end")
    await attach_provider(client, "here", added=True)
    async with run_workers(client, node):
        await until(lambda: bool(node.followed))
        await end(watch)


async def test_activity_errors_never_end_watch(client: Client) -> None:
    node = FakeNode("here", failures=4)
    async with run_workers(client, node):
        watch = await attach_provider(client, "here")
        await until(lambda: len(node.followed) == 5)
        await end(watch)
