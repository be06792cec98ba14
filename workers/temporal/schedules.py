"""Mirrors the schedules of backups, jobs and pruning as Temporal Schedules (decision 0256)."""

import re
from collections.abc import Mapping
from contextlib import suppress
from datetime import timedelta
from typing import NamedTuple

from temporalio.client import (
    Client,
    Schedule,
    ScheduleActionStartWorkflow,
    ScheduleAlreadyRunningError,
    ScheduleOverlapPolicy,
    SchedulePolicy,
    ScheduleSpec,
    ScheduleUpdate,
    ScheduleUpdateInput,
)
from temporalio.service import RPCError, RPCStatusCode

from activities.options import SHARED_TASK_QUEUE, WORKFLOW_TASK_TIMEOUT
from iarnet.models.base import Value
from iarnet.runtime.local_health import loop_time

_RPC_TIMEOUT = timedelta(seconds=10)


class ScheduledWorkflow(NamedTuple):
    """A workflow type with its input and its times. Under one ID, the rest changes only together with `spec`."""

    kind: str
    request: Value
    spec: ScheduleSpec
    policy: SchedulePolicy


class ScheduleMirror:
    """Owns the Temporal Schedules whose whole ID matches the regular expression `id_pattern`.

    A user or another process may have changed them, so it compares with the server, not only with its own writes.
    For `max_age_s` after a comparison, applying the same schedules again costs no request.
    """

    def __init__(self, client: Client, id_pattern: str, max_age_s: float = 20.0) -> None:
        self._client = client
        self._id_pattern = re.compile(id_pattern)
        self._max_age_s = max_age_s
        self._applied: dict[str, object] = {}
        self._valid_until = 0.0

    async def apply(self, schedules: Mapping[str, ScheduledWorkflow]) -> None:
        """Create, update, unpause and delete Temporal Schedules so that they match, by ID. Raises `RPCError`."""
        wanted = {id: _normalize_times(each.spec) for id, each in schedules.items()}
        if wanted == self._applied and loop_time() < self._valid_until:
            return
        self._valid_until = 0.0
        listed = {
            each.id: _normalize_times(each.schedule.spec)
            if each.schedule and not each.schedule.state.paused
            else None
            async for each in await self._client.list_schedules(rpc_timeout=_RPC_TIMEOUT)
            if self._id_pattern.fullmatch(each.id)
        }
        # The list lags behind recent writes, so those count too.
        for id in (listed.keys() | self._applied.keys()) - wanted.keys():
            await self._delete(id)
        for id, times in wanted.items():
            if listed.get(id) != times or self._applied.get(id) != times:
                await self._write(id, schedules[id])
        self._applied, self._valid_until = wanted, loop_time() + self._max_age_s

    async def trigger(self, id: str) -> None:
        """Start a Schedule's workflow now, or once the running one has ended. Raises `RPCError`."""
        handle = self._client.get_schedule_handle(id)
        await handle.trigger(overlap=ScheduleOverlapPolicy.BUFFER_ONE, rpc_timeout=_RPC_TIMEOUT)

    async def _write(self, id: str, wanted: ScheduledWorkflow) -> None:
        action = ScheduleActionStartWorkflow(
            wanted.kind,
            wanted.request,
            id=f"{id}.run",
            task_queue=SHARED_TASK_QUEUE,
            task_timeout=WORKFLOW_TASK_TIMEOUT,
        )
        schedule = Schedule(action=action, spec=wanted.spec, policy=wanted.policy)

        def plan_update(current: ScheduleUpdateInput) -> ScheduleUpdate | None:
            # An update makes Temporal skip what it has missed, so an equal schedule is left alone.
            found = current.description.schedule
            is_equal = _normalize_times(found.spec) == _normalize_times(wanted.spec) and not found.state.paused
            return None if is_equal else ScheduleUpdate(schedule)

        with suppress(ScheduleAlreadyRunningError):
            await self._client.create_schedule(id, schedule, rpc_timeout=_RPC_TIMEOUT)
            return
        await self._client.get_schedule_handle(id).update(plan_update, rpc_timeout=_RPC_TIMEOUT)

    async def _delete(self, id: str) -> None:
        try:
            await self._client.get_schedule_handle(id).delete(rpc_timeout=_RPC_TIMEOUT)
        except RPCError as error:
            if error.status != RPCStatusCode.NOT_FOUND:
                raise


def _normalize_times(spec: ScheduleSpec) -> object:
    """Return the recurring times of a spec, in a form that is equal before and after the server has stored it."""
    intervals = [(each.every, each.offset or timedelta()) for each in spec.intervals]
    calendars = [
        [
            tuple(ranges)
            for ranges in (each.second, each.minute, each.hour, each.day_of_month, each.month, each.day_of_week)
        ]
        for each in spec.calendars
    ]
    return intervals, calendars, spec.time_zone_name or ""
