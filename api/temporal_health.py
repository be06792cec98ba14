"""Finds out whether workflows can start. Temporal's own health check passes as long as its process runs."""

import asyncio
import time
from collections.abc import Callable
from datetime import timedelta
from uuid import uuid4

import structlog
from temporalio.api.enums.v1 import NamespaceState
from temporalio.api.workflowservice.v1 import DescribeNamespaceRequest
from temporalio.client import Client
from temporalio.service import RPCError

from iarnet.errors import IarnetError
from iarnet.runtime.local_health import get_slowdown

_TIMEOUT = timedelta(seconds=3)
_READ_INTERVAL_S, _WRITE_INTERVAL_S = 1.0, 30.0

log = structlog.get_logger()


class TemporalHealth:
    """Checks on demand. Anyone may ask, so callers share one check per second, and one write per 30 seconds.

    `check_database` is given for the embedded server, and raises `IarnetError`. On an external server, nothing is
    written.
    """

    def __init__(self, client: Client, check_database: Callable[[], None] | None = None) -> None:
        self._client = client
        self._check_database = check_database
        self._lock = asyncio.Lock()
        self._problem = ""
        self._next_read = self._next_write = 0.0

    async def can_start_workflows(self) -> bool:
        """Return whether workflows can start, and log the reason when they no longer can."""
        async with self._lock:
            if time.monotonic() >= self._next_read:
                problem = await self._find_problem()
                if problem and not self._problem:
                    log.warning("workflows cannot start", problem=problem, hint="Run `iarnet doctor`.")
                self._problem, self._next_read = problem, time.monotonic() + _READ_INTERVAL_S
        return not self._problem

    async def _find_problem(self) -> str:
        request = DescribeNamespaceRequest(namespace=self._client.namespace)
        try:
            async with asyncio.timeout(_TIMEOUT.total_seconds()):
                found = await self._client.workflow_service.describe_namespace(
                    request, timeout=_TIMEOUT * get_slowdown()
                )
                if found.namespace_info.state != NamespaceState.NAMESPACE_STATE_REGISTERED:
                    return f"The namespace {request.namespace} is deprecated or deleted."
                if self._check_database:
                    await asyncio.to_thread(self._check_database)
                    await self._start_probe_if_due()
        except (IarnetError, RPCError, RuntimeError, TimeoutError) as error:
            return str(error) or "Temporal did not respond."
        return ""

    async def _start_probe_if_due(self) -> None:
        """Start and end a workflow in the unused namespace, where it clutters no list and expires in a day."""
        if time.monotonic() < self._next_write:
            return
        probe = await Client(self._client.service_client, namespace="default").start_workflow(
            "HealthProbe",
            id=f"health.{uuid4()}",
            task_queue="health",
            # With a delay, no task is queued. The timeout ends the run if the next call fails.
            start_delay=timedelta(minutes=1),
            execution_timeout=_TIMEOUT * get_slowdown(),
            rpc_timeout=_TIMEOUT * get_slowdown(),
        )
        await probe.terminate(reason="The health check has passed.", rpc_timeout=_TIMEOUT * get_slowdown())
        self._next_write = time.monotonic() + _WRITE_INTERVAL_S
