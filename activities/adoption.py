"""The activity of the `AdoptApp` workflow."""

from temporalio import activity

from activities.heartbeat import auto_heartbeat
from iarnet.federation.adoption.adoption import AdoptionService
from iarnet.models.control import AdoptInput, AdoptResult


class AdoptionActivities:
    """Activities that move the control of an application to this node."""

    def __init__(self, adoption: AdoptionService) -> None:
        self._adoption = adoption

    @activity.defn
    async def adopt_app(self, adopt: AdoptInput) -> AdoptResult:
        """Store the application's recorded state, and announce this node as its controller. Idempotent."""
        async with auto_heartbeat():
            run_id = activity.info().workflow_run_id or ""
            return await self._adoption.adopt(adopt.request, actor=adopt.actor, run_id=run_id)
