"""The activity that smoke tests the components of a deployment."""

from collections.abc import Awaitable, Callable

from temporalio import activity

from activities.heartbeat import auto_heartbeat
from iarnet.models.activity_io import SmokeTestInput, SmokeTestResult


class SmokeTestActivities:
    """Activities that look for problems in a running application."""

    def __init__(self, run: Callable[[SmokeTestInput], Awaitable[SmokeTestResult]]) -> None:
        self._run = run

    @activity.defn
    async def run_smoke_test(self, test: SmokeTestInput) -> SmokeTestResult:
        """Request the first pages of the components, and read their logs."""
        async with auto_heartbeat():
            return await self._run(test)
