"""The background work of a node for scheduled backups."""

import time

from temporalio.client import Client

from iarnet.models.backup_schedule import build_nightly_schedule
from iarnet.runtime.controllers import Controller
from iarnet.store.base import Store
from workers.temporal.backup_schedules import TemporalBackupSchedules

_INTERVAL_S = 5.0
_FULL_SYNC_INTERVAL_S = 600.0


class BackupScheduleSync:
    """Matches Temporal Schedules to the stored ones. With `is_nightly`, it adds one for each new resource."""

    def __init__(self, store: Store, client: Client, *, is_nightly: bool) -> None:
        self.controller = Controller("backup-schedules", self._sync_schedules, scope="store", interval_s=_INTERVAL_S)
        self._store = store
        self._is_nightly = is_nightly
        self._schedules = TemporalBackupSchedules(client)
        self._synced_at = time.monotonic()

    async def _sync_schedules(self) -> None:
        policies = self._store.backup_policies
        schedules = await policies.list_schedules()
        known = {schedule.app for schedule in schedules}
        for resource in await self._store.resources.list_resources() if self._is_nightly else ():
            is_new = resource.kind == "template" and resource.name not in known and not resource.is_deleting
            if is_new and any(each.volumes for each in await self._store.instances.list(app=resource.name)):
                nightly = build_nightly_schedule(resource.name, resource.project)
                schedules.append(await policies.save_schedule(nightly, replace=False))
        if time.monotonic() - self._synced_at > _FULL_SYNC_INTERVAL_S:
            self._synced_at = time.monotonic()
            self._schedules.forget()
        await self._schedules.apply(schedules)
