"""Stretches the short timeouts that Temporal enforces by the node's slowdown.

Timeouts that were always long would delay the takeover from a dead worker. Replay does not compare timeouts, so a
workflow's commands stay deterministic.
"""

import asyncio
from collections.abc import Callable
from datetime import timedelta
from typing import Any

from temporalio import client, worker, workflow

from iarnet.runtime.local_health import get_slowdown

# A starved server loses some tasks on their way to the worker, and each loss costs a whole timeout.
_MAX_STRETCHED = timedelta(seconds=40)
_DEFAULT_TASK_TIMEOUT = timedelta(seconds=10)  # Temporal's own

_Stretch = Callable[[timedelta | None], timedelta | None]


class AdaptiveTimeoutInterceptor(client.Interceptor, worker.Interceptor):
    """Applies to a client and its workers. Create it on the node's event loop; workflows run on other threads."""

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()

    def intercept_client(self, next: client.OutboundInterceptor) -> client.OutboundInterceptor:
        """Stretch the deadlines of calls, and the workflow task timeout of new runs."""
        return _ClientOutbound(next, self._stretch)

    def workflow_interceptor_class(
        self, input: worker.WorkflowInterceptorClassInput
    ) -> type[worker.WorkflowInboundInterceptor]:
        """Return the interceptor that stretches the timeouts of activities and child workflows."""
        stretch = self._stretch

        class Inbound(worker.WorkflowInboundInterceptor):
            def init(self, outbound: worker.WorkflowOutboundInterceptor) -> None:
                super().init(_WorkflowOutbound(outbound, stretch))

        return Inbound

    def _stretch(self, timeout: timedelta | None) -> timedelta | None:
        return timeout and max(timeout, min(timeout * get_slowdown(self._loop), _MAX_STRETCHED))


class _ClientOutbound(client.OutboundInterceptor):
    def __init__(self, next: client.OutboundInterceptor, stretch: _Stretch) -> None:
        super().__init__(next)
        self._stretch = stretch

    async def start_workflow(self, input: client.StartWorkflowInput) -> client.WorkflowHandle[Any, Any]:
        input.task_timeout = self._stretch(input.task_timeout or _DEFAULT_TASK_TIMEOUT)
        input.rpc_timeout = self._stretch(input.rpc_timeout)
        return await super().start_workflow(input)

    async def describe_workflow(self, input: client.DescribeWorkflowInput) -> client.WorkflowExecutionDescription:
        input.rpc_timeout = self._stretch(input.rpc_timeout)
        return await super().describe_workflow(input)

    async def query_workflow(self, input: client.QueryWorkflowInput) -> Any:
        input.rpc_timeout = self._stretch(input.rpc_timeout)
        return await super().query_workflow(input)

    async def cancel_workflow(self, input: client.CancelWorkflowInput) -> None:
        input.rpc_timeout = self._stretch(input.rpc_timeout)
        await super().cancel_workflow(input)


class _WorkflowOutbound(worker.WorkflowOutboundInterceptor):
    def __init__(self, next: worker.WorkflowOutboundInterceptor, stretch: _Stretch) -> None:
        super().__init__(next)
        self._stretch = stretch

    def start_activity(self, input: worker.StartActivityInput) -> workflow.ActivityHandle[Any]:
        input.schedule_to_start_timeout = self._stretch(input.schedule_to_start_timeout)
        input.start_to_close_timeout = self._stretch(input.start_to_close_timeout)
        return super().start_activity(input)

    def start_local_activity(self, input: worker.StartLocalActivityInput) -> workflow.ActivityHandle[Any]:
        input.schedule_to_close_timeout = self._stretch(input.schedule_to_close_timeout)
        input.start_to_close_timeout = self._stretch(input.start_to_close_timeout)
        return super().start_local_activity(input)

    async def start_child_workflow(
        self, input: worker.StartChildWorkflowInput
    ) -> workflow.ChildWorkflowHandle[Any, Any]:
        input.task_timeout = self._stretch(input.task_timeout)
        return await super().start_child_workflow(input)
