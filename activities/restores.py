"""Activities that verify and restore backups."""

from temporalio import activity

from activities.heartbeat import auto_heartbeat
from activities.instance_locks import InstanceLocks
from iarnet.data.backups.fence import list_incomplete
from iarnet.data.backups.inventory import load_data_instances
from iarnet.data.backups.plans import build_backup, check_restore, plan_previous_backup, plan_restore
from iarnet.data.backups.records import finish_restore
from iarnet.data.backups.restorer import Restorer
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.data.resources.creation import build_deploy_request
from iarnet.errors import IarnetError, NotFound
from iarnet.models.backup import (
    BackupPlan,
    BackupRequest,
    BeginRestoreInput,
    FinishInput,
    ReplacementInput,
    Restore,
    RestorePlan,
    RestoreRequest,
    RestoreResult,
    RestoreStep,
    RestoreUnit,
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
        await check_restore(self._store, request)
        deployment = None if request.verify_only else await self._find_first_deployment(request.app)
        restore = Restore(
            id=derive_record_id(run_id),
            backup_id=request.backup_id,
            app=request.app,
            verify_only=request.verify_only,
            is_new=deployment is not None and not await self._store.volumes.list(request.app),
            step="deploying" if deployment else "verifying",
            actor=begin.actor,
            run_id=run_id,
            created_at=self._clock(),
        )
        await self._store.backups.add_restore(restore)
        return RestorePlan(id=restore.id, deployment=deployment)

    @activity.defn
    async def plan_restore(self, request: RestoreRequest) -> list[RestoreUnit]:
        """Match the parts of the backup with the application's instances."""
        return [*await plan_restore(self._store, self._catalog, request)]

    @activity.defn
    async def stage_restore(self, stage: StageUnitInput) -> list[StagedVolume]:
        """Restore a unit into scratch volumes and verify it."""
        async with auto_heartbeat(), self._locks.get(stage.restore_id):
            return await self._restorer.stage(await self._enter(stage.restore_id, "verifying"), stage.unit)

    @activity.defn
    async def begin_previous_backup(self, replacement: ReplacementInput) -> BackupPlan:
        """Record the backup of the volumes that are to be replaced, and return its parts. It has the restore's ID."""
        restore = await self._enter(replacement.restore_id, "saving")
        request = BackupRequest(app=restore.app, cause="restore")
        backup = await build_backup(
            self._store, request, run_id=restore.run_id, actor=restore.actor, now=self._clock()
        )
        instances = await load_data_instances(self._store, self._catalog, restore.app)
        await self._store.backups.add(backup.model_copy(update={"planned_parts": len(replacement.volumes)}))
        locations = {volume.location for volume in replacement.volumes}
        incomplete = locations.intersection(await list_incomplete(self._store, restore.app))
        is_new = restore.is_new or incomplete == locations
        notes = [f"Backup {backup.id} has incomplete data of {each.key}." for each in incomplete if not is_new]
        update = {
            "previous_backup_id": backup.id,
            "epoch": (await self._store.apps.get(restore.app)).epoch,
            "is_new": is_new,
            "notes": tuple(dict.fromkeys((*restore.notes, *sorted(notes)))),
        }
        await self._store.backups.update_restore(restore.id, lambda stored: stored.model_copy(update=update))
        return plan_previous_backup(backup.id, instances, replacement.volumes)

    @activity.defn
    async def check_previous_backup(self, restore_id: str) -> None:
        """Read the backup of the volumes that are to be replaced."""
        async with auto_heartbeat():
            await self._restorer.check_previous_backup(await self._store.backups.get_restore(restore_id))

    @activity.defn
    async def replace_volumes(self, replacement: ReplacementInput) -> None:
        """Overwrite the application's volumes with the verified ones."""
        async with auto_heartbeat(), self._locks.get(replacement.restore_id):
            await self._restorer.replace(await self._enter(replacement.restore_id, "replacing"), replacement.volumes)
            await self._enter(replacement.restore_id, "starting")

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
        return RestoreResult(id=restore.id, previous_backup_id=restore.previous_backup_id, failure=restore.failure)

    async def _find_first_deployment(self, name: str) -> ChangeRequest | None:
        """Return the deployment of a resource that has never run, or None for anything else."""
        if (resource := await self._store.resources.find(name)) is None:
            return None
        try:
            has_run = (await self._store.apps.get(name)).revision > 0
        except NotFound:
            has_run = False
        return None if has_run else build_deploy_request(self._catalog.get_type_of(resource), resource)

    async def _enter(self, id: str, step: RestoreStep) -> Restore:
        return await self._store.backups.update_restore(id, lambda stored: stored.model_copy(update={"step": step}))
