"""Activities that apply the settings in `iarnet.yaml`."""

from temporalio import activity

from activities.heartbeat import auto_heartbeat
from iarnet.apps.settings.applier import SettingsApplier
from iarnet.models.activity_io import ApplySettingsInput


class SettingsActivities:
    """Activities that run on the controlling node, because they refresh its gateways."""

    def __init__(self, applier: SettingsApplier) -> None:
        self._applier = applier

    @activity.defn
    async def apply_settings(self, request: ApplySettingsInput) -> None:
        """Store planned changes. Idempotent."""
        async with auto_heartbeat():
            await self._applier.apply(request)

    @activity.defn
    async def revert_settings(self, request: ApplySettingsInput) -> None:
        """Take back changes that may have been stored. Idempotent."""
        async with auto_heartbeat():
            await self._applier.revert(request)
