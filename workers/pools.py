"""The Temporal workers of a node, with separate task queues for workflows, operations, watches and builds.

In a single pool, a hundred waiting activities would take all slots and stall the node.
"""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from datetime import timedelta
from typing import Any

from temporalio.client import Client
from temporalio.worker import Worker

from activities.errors import ActivityFailureInterceptor
from activities.event_deduplication import EventDeduplicationInterceptor
from activities.options import SHARED_TASK_QUEUE, build_task_queue, node_task_queue, provider_watch_task_queue
from iarnet.runtime.fence import Fence
from iarnet.secrets.base import SecretStore
from workers.recovery.takeover import ActivityFenceInterceptor
from workers.temporal import versioning
from workflows.registry import WORKFLOWS
from workflows.runtime.interceptor import WorkflowFailureInterceptor
from workflows.unknown_workflow import UnknownWorkflow

_STICKY_TIMEOUT_S = 1.0
# An interrupted activity is retried after the restart, so a clean shutdown need not wait for it.
_SHUTDOWN_GRACE_S = 1.0


@dataclass(frozen=True)
class ActivityGroups:
    """A node's activities, grouped by task queue.

    Attributes:
        shared: Run on the task queue of the workflows, or as local activities.
        node_local: Run on the node's own task queue.
    """

    shared: Sequence[Any] = ()
    node_local: Sequence[Any] = ()
    watches: Sequence[Any] = ()
    builds: Sequence[Any] = ()


def merge_activities(groups: Sequence[ActivityGroups]) -> ActivityGroups:
    """Return the activities of all `groups` together."""
    return ActivityGroups(
        shared=[each for group in groups for each in group.shared],
        node_local=[each for group in groups for each in group.node_local],
        watches=[each for group in groups for each in group.watches],
        builds=[each for group in groups for each in group.builds],
    )


def create_workers(
    client: Client,
    node: str,
    activities: ActivityGroups,
    secrets: SecretStore,
    build_id: str = "",
    fence: Fence | None = None,
) -> list[Worker]:
    """Create the workers of the shared task queue, which runs the workflows, and of this node's own queues.

    The sticky queue timeout is 1 s instead of 10 s, because runs wait for it after a crash. With `build_id`, runs are
    pinned to the version they started on; the node's own queues are never versioned.
    """
    common: dict[str, Any] = {
        "interceptors": [
            *([ActivityFenceInterceptor(fence)] if fence else []),
            ActivityFailureInterceptor(secrets),
            EventDeduplicationInterceptor(),
            WorkflowFailureInterceptor(),
        ],
        "graceful_shutdown_timeout": timedelta(seconds=_SHUTDOWN_GRACE_S),
        "max_heartbeat_throttle_interval": timedelta(seconds=1),
        "default_heartbeat_throttle_interval": timedelta(seconds=1),
    }
    return [
        Worker(
            client,
            task_queue=SHARED_TASK_QUEUE,
            workflows=[*WORKFLOWS, UnknownWorkflow],
            activities=[*activities.shared],
            sticky_queue_schedule_to_start_timeout=timedelta(seconds=_STICKY_TIMEOUT_S),
            max_concurrent_activities=100,
            **common | versioning.workflow_worker_options(build_id),
        ),
        Worker(
            client,
            task_queue=node_task_queue(node),
            activities=[*activities.shared, *activities.node_local],
            max_concurrent_activities=400,
            **common,
            **versioning.unversioned_worker_options(),
        ),
        Worker(
            client,
            task_queue=provider_watch_task_queue(node),
            activities=[*activities.watches],
            max_concurrent_activities=1200,  # includes the most that `tasks.max_concurrent` allows
            **versioning.unversioned_worker_options(),
            **common | {"graceful_shutdown_timeout": timedelta()},  # a watch never finishes on its own
        ),
        Worker(
            client,
            task_queue=build_task_queue(node),
            activities=[*activities.builds],
            max_concurrent_activities=400,
            **common,
            **versioning.unversioned_worker_options(),
        ),
    ]


@asynccontextmanager
async def run_workers(pool: Sequence[Worker], fence: Fence | None = None) -> AsyncIterator[None]:
    """Run the workers for the duration of the block, then shut them down concurrently.

    They also shut down as soon as `fence` closes, so that they take no more of the next leader's tasks.
    """

    async def shut_down(after: Fence | None = None) -> None:
        if after:
            await after.wait_closed()
        await asyncio.gather(*(worker.shutdown() for worker in pool))

    async with AsyncExitStack() as stack:
        for worker in pool:
            await stack.enter_async_context(worker)
        if fence:
            stack.callback(asyncio.create_task(shut_down(fence)).cancel)
        yield
        await shut_down()
