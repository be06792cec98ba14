"""Records the events of an activity once, however often Temporal executes it."""

from typing import Any

from temporalio import activity
from temporalio.worker import ActivityInboundInterceptor, ExecuteActivityInput, Interceptor

from iarnet.store.event_keys import deduplicate_events


class EventDeduplicationInterceptor(Interceptor):
    """Treats the attempts of an activity as one step, and likewise a run's local activities of one type."""

    def intercept_activity(self, next: ActivityInboundInterceptor) -> ActivityInboundInterceptor:
        """Wrap an activity's execution in `deduplicate_events`."""
        return _ActivityInbound(next)


class _ActivityInbound(ActivityInboundInterceptor):
    async def execute_activity(self, input: ExecuteActivityInput) -> Any:
        info = activity.info()
        # A local activity's ID is not stable: a repeated workflow task may reach it by another path.
        step = info.activity_type if info.is_local else info.activity_id
        with deduplicate_events(f"{info.workflow_run_id}/{step}"):
            return await super().execute_activity(input)
