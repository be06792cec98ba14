"""Recovery from a predecessor or successor that was not stopped, but paused or cut off."""

import asyncio
from datetime import timedelta
from typing import Any

from temporalio import activity
from temporalio.api.enums.v1 import TaskQueueType
from temporalio.api.taskqueue.v1 import TaskQueue
from temporalio.api.workflowservice.v1 import DescribeTaskQueueRequest
from temporalio.client import Client
from temporalio.exceptions import ApplicationError
from temporalio.service import RPCError
from temporalio.worker import ActivityInboundInterceptor, ExecuteActivityInput, Interceptor

from activities.options import LOCAL_RETRY_THRESHOLD, SHARED_TASK_QUEUE
from iarnet.errors import StoreUnavailable
from iarnet.runtime.controllers import IDLE_S, Controller
from iarnet.runtime.fence import Fence
from iarnet.runtime.local_health import loop_time
from workers.process.leadership import Leadership
from workers.recovery.stale_activities import StaleActivityRecovery, parse_worker_epoch

_CHECK_INTERVAL_S = 2.0
_LONG_POLL_S = 70.0
"""Temporal hands tasks to the open polls of a silent worker until these expire."""
_CONFIRM_TIMEOUT_S = 5.0


class ActivityFenceInterceptor(Interceptor):
    """Starts activities only under a current lease, and leaves those of a former leader to its successor."""

    def __init__(self, fence: Fence) -> None:
        self._fence = fence

    def intercept_activity(self, next: ActivityInboundInterceptor) -> ActivityInboundInterceptor:
        """Wrap an activity's execution with both checks."""
        return _FencedActivity(next, self._fence)


def create_sweep_controller(client: Client, fence: Fence) -> Controller:
    """Return the controller that recovers the activities which the former leader's open polls still receive."""
    recovery, deadline = StaleActivityRecovery(client), loop_time() + _LONG_POLL_S

    async def sweep() -> float | None:
        if loop_time() > deadline:
            return IDLE_S
        await fence.confirm()
        await recovery.recover([run for run in await recovery.list_open_runs() if run.workflow_type != "HealthWatch"])
        return None

    return Controller("takeover", sweep, interval_s=_CHECK_INTERVAL_S, expected_errors=(RPCError,))


def create_successor_controller(client: Client, leadership: Leadership, fence: Fence) -> Controller:
    """Return the controller through which a leader that cannot reach the database learns of its successor.

    Its workers would otherwise go on taking tasks that they cannot execute.
    """
    request = DescribeTaskQueueRequest(
        namespace=client.namespace,
        task_queue=TaskQueue(name=SHARED_TASK_QUEUE),
        task_queue_type=TaskQueueType.TASK_QUEUE_TYPE_WORKFLOW,
    )

    async def check() -> None:
        if fence.is_current:
            return
        found = await client.workflow_service.describe_task_queue(request, timeout=timedelta(seconds=5))
        if any(parse_worker_epoch(each.identity) > fence.epoch for each in found.pollers) and not fence.is_current:
            leadership.depose(fence.epoch)

    return Controller("successor", check, interval_s=_CHECK_INTERVAL_S, expected_errors=(RPCError,))


class _FencedActivity(ActivityInboundInterceptor):
    def __init__(self, next: ActivityInboundInterceptor, fence: Fence) -> None:
        super().__init__(next)
        self._fence = fence

    async def execute_activity(self, input: ExecuteActivityInput) -> Any:
        try:
            # Bounded, because Temporal may time this attempt out and start the next.
            async with asyncio.timeout(_CONFIRM_TIMEOUT_S):
                await self._fence.confirm()
        except (StoreUnavailable, TimeoutError):
            raise self._build_error() from None
        try:
            result = await super().execute_activity(input)
        except Exception:
            if not self._fence.is_closed:
                raise
        # The activity may have mistaken a refusal for a fault of its application or provider.
        if self._fence.is_closed:
            raise self._build_error()
        return result

    def _build_error(self) -> ApplicationError:
        # After a longer delay, a local activity is retried by whichever worker then has the workflow.
        leaves_worker = self._fence.is_closed and activity.info().is_local
        delay = LOCAL_RETRY_THRESHOLD + timedelta(seconds=0.1) if leaves_worker else None
        message = "The process could not confirm that it leads the node."
        return ApplicationError(message, type="StoreUnavailable", next_retry_delay=delay)
