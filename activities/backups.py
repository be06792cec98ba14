"""Activities that make backups, apply their schedules, and stop instances for them."""

from temporalio import activity

from activities.change_starter import require_current_data
from activities.forced_kill import record_forced_kill
from activities.heartbeat import auto_heartbeat
from activities.instance_locks import InstanceLocks
from iarnet.data.backups.backup_plan import apply_plan, plan_backup
from iarnet.data.backups.bound_resources import plan_resource_backups
from iarnet.data.backups.inventory import load_data_instances
from iarnet.data.backups.plans import build_backup
from iarnet.data.backups.records import finish_backup
from iarnet.data.backups.retention import select_expired
from iarnet.data.backups.snapshots import Snapshotter
from iarnet.data.backups.verification import select_due_backup
from iarnet.data.backups.writer import BackupWriter
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.errors import BackupError, Conflict, NotFound
from iarnet.models.app import AppEvent
from iarnet.models.backup import (
    BackupPlan,
    BackupRequest,
    BackupResult,
    BeginBackupInput,
    FinishInput,
    PauseInput,
    RestoreRequest,
    SavePartInput,
    Snapshot,
)
from iarnet.monitoring.expected_events import ExpectEvents
from iarnet.providers.base import Providers
from iarnet.runtime import fault_injection
from iarnet.store.base import Clock, Store
from iarnet.tasks.job_containers import stop_job_runs
from iarnet.traffic.gateway.base import Gateways


class BackupActivities:
    """Activities of `BackupApp` and `ScheduledBackup`."""

    def __init__(
        self,
        store: Store,
        providers: Providers,
        writer: BackupWriter,
        catalog: ResourceCatalog,
        clock: Clock,
    ) -> None:
        self._store = store
        self._providers = providers
        self._writer = writer
        self._catalog = catalog
        self._clock = clock
        # An attempt that has timed out may still run when the next one starts.
        self._locks = InstanceLocks()

    @activity.defn
    async def begin_backup(self, begin: BeginBackupInput) -> BackupPlan:
        """Check a request, record its backup, and return its parts."""
        if begin.request.cause in ("schedule", "binding"):  # an outdated volume would displace good backups
            await require_current_data(self._store, self._providers, begin.request.app, self._clock)
        run_id = activity.info().workflow_run_id or ""
        backup = await build_backup(self._store, begin.request, run_id=run_id, actor=begin.actor, now=self._clock())
        instances = await load_data_instances(self._store, self._catalog, backup.app)
        resources = await plan_resource_backups(self._store, backup, begin.request)
        plan = plan_backup(backup.id, instances, begin.request, resources)
        await self._store.backups.add(apply_plan(backup, plan, instances))
        return plan

    @activity.defn
    async def check_backup_target(self, backup_id: str) -> None:
        """Open a backup's target, so that no component is stopped for a backup that cannot be stored."""
        async with auto_heartbeat():
            await self._writer.open_target(await self._store.backups.get(backup_id))

    @activity.defn
    async def save_dump(self, part: SavePartInput) -> bool:
        """Store a dump. Return False if the volumes that it covers must be copied instead."""
        async with auto_heartbeat(), self._locks.get(part.backup_id):
            return await self._writer.save_dump(await self._store.backups.get(part.backup_id), part.source)

    @activity.defn
    async def save_backup_part(self, part: SavePartInput) -> None:
        """Store a volume whose instances are stopped."""
        async with auto_heartbeat(), self._locks.get(part.backup_id):
            await self._writer.save_part(await self._store.backups.get(part.backup_id), part.source)

    @activity.defn
    async def finish_backup(self, finish: FinishInput) -> BackupResult:
        """Record the result of a backup. Raises `BackupError` if the store contradicts its success."""
        backup = await finish_backup(self._store, finish.id, finish.failure, self._clock())
        if backup.failure and not finish.failure:
            raise BackupError(backup.failure.message, where=backup.app, hint=backup.failure.hint)
        return BackupResult(id=backup.id, app=backup.app, target=backup.target, size_bytes=backup.size_bytes)

    @activity.defn
    async def plan_scheduled_backup(self, app: str) -> BackupRequest | None:
        """Return the request that an application's schedule makes, or None if it has no enabled schedule."""
        for schedule in await self._store.backup_policies.list_schedules(app=app):
            if schedule.enabled:
                return BackupRequest(app=app, target=schedule.target, cause="schedule")
        return None

    @activity.defn
    async def plan_scheduled_verification(self, app: str) -> RestoreRequest | None:
        """Return the verification that is due by an application's schedule, or None."""
        for schedule in await self._store.backup_policies.list_schedules(app=app):
            backups = await self._store.backups.list_backups(frozenset({schedule.project}), app=app)
            if backup := select_due_backup([each for each in backups if not each.is_imported], schedule):
                return RestoreRequest(app=app, backup_id=backup.id, verify_only=True)
        return None

    @activity.defn
    async def report_missed_backup(self, missed: AppEvent) -> None:
        """Record that a scheduled backup or verification did not succeed."""
        await self._store.events.add(missed)

    @activity.defn
    async def expire_backups(self, app: str) -> None:
        """Mark the backups that an application's retention no longer keeps. One that is in use waits a turn."""
        for schedule in await self._store.backup_policies.list_schedules(app=app):
            for backup in select_expired(await self._store.backups.list_backups(app=app), schedule.retention):
                try:
                    await self._store.backups.begin_deletion(backup.id)
                except (Conflict, NotFound) as error:
                    activity.logger.info("backup %s not expired: %s", backup.id, error.message)


class SnapshotActivities:
    """Activities that save volumes at one point in time."""

    def __init__(self, store: Store, snapshotter: Snapshotter) -> None:
        self._store = store
        self._snapshotter = snapshotter
        # An attempt that has timed out may still run when the next one starts.
        self._locks = InstanceLocks()

    @activity.defn
    async def prepare_snapshot(self, snapshot: Snapshot) -> Snapshot:
        """Copy volumes into scratch volumes while their writers run."""
        async with auto_heartbeat(), self._locks.get(snapshot.backup_id):
            return await self._snapshotter.prepare(await self._store.backups.get(snapshot.backup_id), snapshot)

    @activity.defn
    async def complete_snapshot(self, snapshot: Snapshot) -> Snapshot:
        """Copy the remaining changes while the writers are paused."""
        async with auto_heartbeat(), self._locks.get(snapshot.backup_id):
            return await self._snapshotter.complete(await self._store.backups.get(snapshot.backup_id), snapshot)

    @activity.defn
    async def upload_snapshot(self, snapshot: Snapshot) -> None:
        """Store the volumes in the backup's target."""
        async with auto_heartbeat(), self._locks.get(snapshot.backup_id):
            await self._snapshotter.upload(await self._store.backups.get(snapshot.backup_id), snapshot)

    @activity.defn
    async def remove_snapshot(self, backup_id: str) -> None:
        """Remove a backup's helpers and scratch volumes."""
        async with auto_heartbeat(), self._locks.get(backup_id):
            await self._snapshotter.remove(await self._store.backups.get(backup_id))


class PauseActivities:
    """Activities that stop instances in place. `removal_locks` are the locks under which healing starts them."""

    def __init__(
        self,
        store: Store,
        providers: Providers,
        gateways: Gateways,
        expect_events: ExpectEvents,
        removal_locks: InstanceLocks,
        clock: Clock,
    ) -> None:
        self._store = store
        self._providers = providers
        self._gateways = gateways
        self._expect_events = expect_events
        self._removal_locks = removal_locks
        self._clock = clock

    @activity.defn
    async def pause_instances(self, pause: PauseInput) -> None:
        """Forbid healing to start the instances, then stop them in the reverse order, which is clients first."""
        async with auto_heartbeat():
            await self._store.backups.set_paused(pause.app, [i.instance for i in pause.instances], is_paused=True)
            for target in reversed(pause.instances):
                await stop_job_runs(self._store, pause.app, target.provider_id, self._clock, target.instance)
                provider, name = self._providers.get(target.provider_id), target.instance
                async with self._removal_locks.get(name), self._expect_events(target.provider_id, name, {"died"}):
                    await self._gateways.get(target.provider_id).suspend_endpoint(name)
                    if await provider.inspect(name) is None:
                        continue
                    if await provider.stop(name) and (spec := await self._store.instances.get_spec(name)):
                        await record_forced_kill(self._store, spec, self._clock())
                    if stopped := await provider.inspect(name):
                        await self._store.instances.record(stopped)
            fault_injection.crash_if_fault_armed("backup.paused")

    @activity.defn
    async def unpause_instances(self, pause: PauseInput) -> None:
        """Allow the instances to be started again."""
        await self._store.backups.set_paused(pause.app, [i.instance for i in pause.instances], is_paused=False)
