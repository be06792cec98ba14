"""Temporal Schedules match what is wanted, whoever wrote them last, and are not updated without need."""

import asyncio
from datetime import timedelta

import pytest
from temporalio.client import (
    Client,
    ScheduleCalendarSpec,
    ScheduleIntervalSpec,
    SchedulePolicy,
    ScheduleRange,
    ScheduleSpec,
)

from iarnet.models.retention import PruneRequest
from workers.temporal.schedules import ScheduledWorkflow, ScheduleMirror

RARELY = timedelta(days=36500)
INTERVAL = ScheduleSpec(intervals=[ScheduleIntervalSpec(RARELY, timedelta())])
LEAP_DAY = ScheduleCalendarSpec(
    minute=[ScheduleRange(0, 0), ScheduleRange(5, 7)],
    day_of_month=[ScheduleRange(29, 29)],
    month=[ScheduleRange(2, 2)],
)
CALENDAR = ScheduleSpec(calendars=[LEAP_DAY], time_zone_name="Europe/Paris")


def build(spec: ScheduleSpec) -> ScheduledWorkflow:
    return ScheduledWorkflow("Prune", PruneRequest(), spec, SchedulePolicy())


@pytest.mark.parametrize(("id", "spec"), [("interval", INTERVAL), ("calendar", CALENDAR), ("manual", ScheduleSpec())])
async def test_restart_does_not_update_an_equal_schedule(client: Client, id: str, spec: ScheduleSpec) -> None:
    for _ in range(2):
        await ScheduleMirror(client, id).apply({id: build(spec)})
    handle = client.get_schedule_handle(id)
    assert (await handle.describe()).info.last_updated_at is None
    await handle.delete()


async def test_changes_by_another_process_are_undone(client: Client) -> None:
    async def read_zones() -> dict[str, str | None]:
        listed = [each async for each in await client.list_schedules() if each.id.startswith("mirrored")]
        return {e.id: e.schedule.spec.time_zone_name for e in listed if e.schedule and not e.schedule.state.paused}

    async def converge(mirror: ScheduleMirror, specs: dict[str, ScheduleSpec]) -> None:
        expected = {id: spec.time_zone_name for id, spec in specs.items()} | {"mirrored-by-others": None}
        async with asyncio.timeout(60):
            while await read_zones() != expected:
                await mirror.apply({id: build(spec) for id, spec in specs.items()})
                await asyncio.sleep(0.1)

    first, second = (ScheduleMirror(client, r"mirrored\..*", max_age_s=0) for _ in range(2))
    await ScheduleMirror(client, "mirrored-by-others").apply({"mirrored-by-others": build(INTERVAL)})
    wanted = dict.fromkeys(("mirrored.changed", "mirrored.deleted", "mirrored.paused"), CALENDAR)
    await converge(first, wanted)
    await converge(second, {"mirrored.changed": INTERVAL, "mirrored.added": INTERVAL, "mirrored.paused": CALENDAR})
    await client.get_schedule_handle("mirrored.paused").pause()
    await converge(first, wanted)
