"""Activities that verify and restore backups."""

import hashlib

from temporalio import activity

from activities.heartbeat import auto_heartbeat
from activities.instance_locks import InstanceLocks
from iarnet.apps.recreation.recreator import needs_recreation
from iarnet.data.backups.bound_resources import describe_kept_resources
from iarnet.data.backups.inventory import load_data_instances
from iarnet.data.backups.newer_jobs import (
    PendingRelease,
    describe_older_code,
    find_pending_release,
    list_data_users,
    list_newer_jobs,
)
from iarnet.data.backups.plans import build_backup, check_restore
from iarnet.data.backups.records import finish_restore
from iarnet.data.backups.restore_plan import (
    describe_fewer_replicas,
    match_parts,
    plan_safety_backup,
    plan_start,
    require_same_data_directory,
)
from iarnet.data.backups.restorer import Restorer
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.errors import IarnetError
from iarnet.models.backup import (
    Backup,
    BackupPlan,
    BackupRequest,
    BeginRestoreInput,
    FinishInput,
    ReplacementInput,
    ReplacementPlan,
    Restore,
    RestorePlan,
    RestoreRequest,
    RestoreResult,
    RestoreStep,
    RestoreUnit,
    SafetyBackupInput,
    StagedVolume,
    StageUnitInput,
    derive_record_id,
)
from iarnet.models.workflow_io import ChangeRequest
from iarnet.store.base import Clock, Store


class RestoreActivities:
    """Activities of `RestoreBackup`."""

    def __init__(self, store: Store, restorer: Restorer, catalog: ResourceCatalog, clock: Clock) -> None:
        self._store = store
        self._restorer = restorer
        self._catalog = catalog
        self._clock = clock
        # An attempt that has timed out may still run when the next step starts.
        self._locks = InstanceLocks()

    @activity.defn
    async def begin_restore(self, begin: BeginRestoreInput) -> RestorePlan:
        """Check a request and record its restore."""
        request, run_id = begin.request, activity.info().workflow_run_id or ""
        backup = await check_restore(self._store, request)
        # The restore of an upgrade is already part of a deployment.
        may_start = not (request.verify_only or await self._store.deployments.find_by_run(run_id))
        is_missing = may_start and await needs_recreation(self._store, backup, request.app)
        in_place = may_start and not is_missing
        deployment = await plan_start(self._store, self._catalog, backup, request) if in_place else None
        kept = await describe_kept_resources(self._store, backup, request) if in_place else ()
        newer = await list_newer_jobs(self._store, backup) if in_place and backup.app == request.app else []
        older = await describe_older_code(self._store, backup) if in_place and backup.app == request.app else []
        pending = await self._list_pending_releases(backup, request.app) if in_place else []
        # Only the restored application is started, and a change would end a rollout.
        due = {p.app: p for p in pending if (p.is_running or p.app == request.app) and not p.has_rollout}
        if own := due.get(request.app):
            deployment = own.build_request()
        restore = Restore(
            id=derive_record_id(run_id),
            backup_id=request.backup_id,
            app=request.app,
            verify_only=request.verify_only,
            starts_app=is_missing or deployment is not None,
            notes=(
                *kept,
                *(await describe_fewer_replicas(self._store, backup, request.app) if may_start else ()),
                *older,
                *(each.note for each in newer),
                *(p.describe(will_run=p.app in due) for p in pending),
            ),
            safety_backup=request.safety_backup,
            allow_damaged=request.allow_damaged,
            step="deploying" if is_missing or deployment else "verifying",
            actor=begin.actor,
            run_id=run_id,
            created_at=self._clock(),
        )
        await self._store.backups.add_restore(restore)
        parts = request.select_parts(backup).values()
        return RestorePlan(
            id=restore.id,
            is_missing=is_missing,
            deployment=deployment,
            components=tuple(sorted({part.component for part in parts})),
            is_resource=backup.resource is not None,
            is_stopped=not await self._store.instances.list(app=request.app),
            skipped_jobs=next((each.names for each in newer if each.app == request.app), ()),
            schema_hint=" ".join(each.note for each in newer),
            clients=tuple(name for name in due if name != request.app),
        )

    @activity.defn
    async def plan_client_release(self, request: RestoreRequest) -> ChangeRequest | None:
        """Return the change with which `request.app` migrates a restored resource, unless it no longer needs one."""
        backup = await self._store.backups.get(request.backup_id)
        pending = await find_pending_release(self._store, backup, request.app)
        return pending.build_request() if pending and pending.is_running and not pending.has_rollout else None

    @activity.defn
    async def plan_restore(self, request: RestoreRequest) -> list[RestoreUnit]:
        """Match the parts of the backup with the holders of the application's data."""
        async with auto_heartbeat():
            restore = await self._enter(derive_record_id(activity.info().workflow_run_id or ""), "verifying")
            backup = await check_restore(self._store, request)
            if not request.verify_only:
                await require_same_data_directory(self._store, self._catalog, backup, request.app)
            return match_parts(backup, request, await self._restorer.load_holders(restore))

    @activity.defn
    async def stage_restore(self, stage: StageUnitInput) -> list[StagedVolume]:
        """Restore a unit into scratch volumes and verify it."""
        async with auto_heartbeat(), self._locks.get(stage.restore_id):
            return await self._restorer.stage(await self._enter(stage.restore_id, "verifying"), stage.unit)

    @activity.defn
    async def plan_replacement(self, replacement: ReplacementInput) -> ReplacementPlan:
        """Return the instances to stop and the volumes to save before the replacement."""
        async with auto_heartbeat():
            restore = await self._enter(replacement.restore_id, "saving")
            return await self._restorer.plan_replacement(restore, replacement.volumes)

    @activity.defn
    async def begin_safety_backup(self, begin: SafetyBackupInput) -> BackupPlan:
        """Record a backup of the data to be replaced, and return its parts. The first has the restore's ID."""
        restore = await self._store.backups.get_restore(begin.replacement.restore_id)
        request = BackupRequest(app=restore.app, target=begin.target, cause="restore")
        backup = await build_backup(
            self._store, request, run_id=restore.run_id, actor=restore.actor, now=self._clock()
        )
        id = backup.id
        if begin.problem:
            id = derive_record_id(hashlib.sha256(f"{id} {begin.target}".encode()).hexdigest())
            await self._restorer.add_note(restore, f"{begin.problem} The safety backup goes to {begin.target}.")
        holders = await load_data_instances(self._store, self._catalog, restore.app)
        plan = plan_safety_backup(id, holders, begin.replacement.volumes)
        await self._store.backups.add(backup.model_copy(update={"id": id, "planned_parts": len(plan.sources)}))
        await self._store.backups.update_restore(
            restore.id, lambda r: r.model_copy(update={"previous_backup_id": id})
        )
        return plan

    @activity.defn
    async def check_safety_backup(self, restore_id: str) -> None:
        """Read the backup of the volumes that are to be replaced."""
        async with auto_heartbeat():
            await self._restorer.check_safety_backup(await self._store.backups.get_restore(restore_id))

    @activity.defn
    async def replace_volumes(self, replacement: ReplacementInput) -> None:
        """Overwrite the application's volumes with the verified ones."""
        async with auto_heartbeat(), self._locks.get(replacement.restore_id):
            await self._restorer.replace(await self._enter(replacement.restore_id, "replacing"), replacement.volumes)
            await self._enter(replacement.restore_id, "starting")

    @activity.defn
    async def await_restored_members(self, restore_id: str) -> str:
        """Wait until the members have formed a cluster around the data. Returns as `Restorer.await_members`."""
        async with auto_heartbeat():
            return await self._restorer.await_members(await self._store.backups.get_restore(restore_id))

    @activity.defn
    async def revert_volumes(self, replacement: ReplacementInput) -> None:
        """Put the earlier data back into the application's volumes."""
        async with auto_heartbeat(), self._locks.get(replacement.restore_id):
            await self._restorer.revert(await self._enter(replacement.restore_id, "reverting"), replacement.volumes)

    @activity.defn
    async def remove_scratch(self, restore_id: str) -> None:
        """Remove a restore's scratch instances and volumes. What cannot be removed now is left to the janitor."""
        async with auto_heartbeat(), self._locks.get(restore_id):
            try:
                await self._restorer.remove_scratch(await self._store.backups.get_restore(restore_id))
            except IarnetError as error:
                activity.logger.warning("scratch volumes not removed: %s", error.message)

    @activity.defn
    async def finish_restore(self, finish: FinishInput) -> RestoreResult:
        """Record the result of a restore."""
        restore = await finish_restore(self._store, finish.id, finish.failure, self._clock())
        return RestoreResult(
            id=restore.id, previous_backup_id=restore.previous_backup_id, notes=restore.notes, failure=restore.failure
        )

    async def _list_pending_releases(self, backup: Backup, app: str) -> list[PendingRelease]:
        names = await list_data_users(self._store, backup) if backup.app == app else [app]
        return [each for name in names if (each := await find_pending_release(self._store, backup, name))]

    async def _enter(self, id: str, step: RestoreStep) -> Restore:
        return await self._store.backups.update_restore(id, lambda stored: stored.model_copy(update={"step": step}))
