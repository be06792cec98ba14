"""The backups of a node: their activities, and the background work for schedules and deletions."""

import time
from collections.abc import Sequence
from functools import partial
from typing import Any

from temporalio.client import Client

from activities.backups import BackupActivities
from activities.open_runs import is_run_open
from activities.restores import RestoreActivities
from activities.startup.failure_logs import attach_failure_logs
from iarnet.config.settings import Settings
from iarnet.data.backups.janitor import BackupJanitor
from iarnet.data.backups.restorer import Restorer
from iarnet.data.backups.targets import BackupTargets
from iarnet.data.backups.writer import BackupWriter
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.data.volumes.lifecycle import VolumeHelpers
from iarnet.models.backup_schedule import build_nightly_schedule
from iarnet.providers.base import Providers
from iarnet.runtime.controllers import Controller
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock, Store
from iarnet.traffic.firewall.controller import FirewallController
from workers.temporal.backup_schedules import TemporalBackupSchedules

_INTERVAL_S = 5.0
_FULL_SYNC_INTERVAL_S = 600.0


class NodeBackups:
    """Connects backups to a node's adapters. `shared` and `node_local` are their activities."""

    def __init__(
        self,
        settings: Settings,
        client: Client,
        *,
        store: Store,
        secrets: SecretStore,
        providers: Providers,
        helpers: VolumeHelpers,
        firewall: FirewallController,
        catalog: ResourceCatalog,
        clock: Clock,
    ) -> None:
        self._store = store
        self._is_nightly = settings.backups.nightly
        self._schedules = TemporalBackupSchedules(client)
        self._synced_at = time.monotonic()
        node, work_dir = settings.node_name, settings.data_dir / "restic"
        targets = BackupTargets(
            store, secrets, directory=settings.backup_dir, work_dir=work_dir, program=settings.backups.restic
        )
        restorer = Restorer(
            store=store,
            secrets=secrets,
            providers=providers,
            helpers=helpers,
            targets=targets,
            catalog=catalog,
            firewall=firewall,
            attach_logs=attach_failure_logs,
        )
        self._janitor = BackupJanitor(
            store=store, targets=targets, restorer=restorer, is_open=partial(is_run_open, client), clock=clock
        )
        writer = BackupWriter(store, providers, helpers, targets, catalog, node)
        backups = BackupActivities(store, targets, writer, catalog, clock)
        restores = RestoreActivities(store, restorer, catalog, clock)
        self.shared: Sequence[Any] = (
            *(backups.begin_backup, backups.finish_backup, backups.expire_backups),
            *(backups.plan_scheduled_backup, backups.report_missed_backup),
            *(restores.begin_restore, restores.plan_restore, restores.begin_previous_backup, restores.finish_restore),
        )
        self.node_local: Sequence[Any] = (
            *(backups.check_backup_target, backups.save_backup_part, backups.open_backup_target),
            *(restores.stage_restore, restores.check_previous_backup, restores.remove_scratch),
            *(restores.replace_volumes, restores.revert_volumes),
        )

    @property
    def controllers(self) -> tuple[Controller, ...]:
        """The controllers of schedules and deletions. A long deletion does not delay the rest."""
        return (
            Controller("backup-schedules", self._sync_schedules, scope="store", interval_s=_INTERVAL_S),
            Controller("abandoned-backups", self._janitor.close_abandoned, scope="process", interval_s=_INTERVAL_S),
            Controller("deleted-backups", self._janitor.purge_deleted, scope="process", interval_s=_INTERVAL_S),
        )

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
