"""Activities that write and read the manifests of backups. No manifest leaves an activity."""

from temporalio import activity

from activities.heartbeat import auto_heartbeat
from activities.instance_locks import InstanceLocks
from iarnet.apps.recreation.recreator import AppRecreator
from iarnet.data.backups.bound_resources import list_resource_backups
from iarnet.data.backups.manifests import ManifestWriter, read_manifest
from iarnet.data.backups.records import conclude_backup
from iarnet.data.backups.restore_plan import plan_start
from iarnet.data.backups.scanner import TargetScanner
from iarnet.data.backups.writer import BackupWriter
from iarnet.models.backup import FinishInput, ManifestInput, RestoreRequest
from iarnet.models.backup_target import OpenTargetRequest
from iarnet.models.workflow_io import ChangeRequest
from iarnet.store.base import Clock, Store


class ManifestActivities:
    """Activities of `BackupApp`, `RestoreBackup` and `OpenBackupTarget`."""

    def __init__(
        self,
        store: Store,
        writer: BackupWriter,
        manifests: ManifestWriter,
        scanner: TargetScanner,
        recreator: AppRecreator,
        clock: Clock,
    ) -> None:
        self._store = store
        self._writer = writer
        self._manifests = manifests
        self._scanner = scanner
        self._recreator = recreator
        self._clock = clock
        # An attempt that has timed out may still run when the next one starts.
        self._locks = InstanceLocks()

    @activity.defn
    async def save_manifest(self, finish: FinishInput) -> None:
        """Describe a backup in its target, with the result that it has or will get, unless that is `failed`."""
        async with auto_heartbeat(), self._locks.get(finish.id):
            backups = self._store.backups
            await self._writer.note_omissions(await backups.get(finish.id))
            backup = await conclude_backup(self._store, await backups.get(finish.id), finish.failure, self._clock())
            if backup.status in ("succeeded", "partial") and not backup.manifest:
                snapshot = await self._manifests.write(backup, await self._writer.open_target(backup))
                await backups.update(backup.id, lambda stored: stored.model_copy(update={"manifest": snapshot}))

    @activity.defn
    async def open_backup_target(self, request: OpenTargetRequest) -> None:
        """Record the backups in a target. A new target's repository is first opened or initialized."""
        async with auto_heartbeat():
            policies, key = self._store.backup_policies, (request.project, request.name)
            if not (target := await policies.get_target(*key)).repository_id:
                await policies.set_repository_id(*key, await self._scanner.targets.identify(target))
            await self._scanner.scan(await policies.get_target(*key))

    @activity.defn
    async def prepare_bound_resources(self, step: ManifestInput) -> list[RestoreRequest]:
        """Store the resources that a missing application needs, and return their restores."""
        async with auto_heartbeat(), self._locks.get(step.restore_id):
            restore = await self._store.backups.get_restore(step.restore_id)
            return await self._recreator.prepare_resources(step.request, restore)

    @activity.defn
    async def recreate_app(self, step: ManifestInput) -> ChangeRequest | None:
        """Record a missing application from its manifest, and return the deployment that starts it."""
        async with auto_heartbeat(), self._locks.get(step.restore_id):
            (restore := await self._store.backups.get_restore(step.restore_id)).require_running()
            await self._recreator.recreate(step.request, restore)
            backup = await self._store.backups.get(restore.backup_id)
            return await plan_start(self._store, self._recreator.catalog, backup, step.request)

    @activity.defn
    async def check_manifest(self, step: ManifestInput) -> list[RestoreRequest]:
        """Read a backup's manifest and source, and return the verifications of its bound resources."""
        async with auto_heartbeat():
            if not (backup := await self._store.backups.get(step.request.backup_id)).manifest:
                return []
            repository = await self._scanner.targets.open_for_reading(backup)
            manifest = await read_manifest(repository, backup.manifest, backup.id)
            if manifest.revision and manifest.revision.archive:
                await repository.check(manifest.revision.archive)
            bound = (each for each in await list_resource_backups(self._store, backup) if each.manifest)
            return [RestoreRequest(app=each.app, backup_id=each.id, verify_only=True) for each in bound]

    @activity.defn
    async def add_resource_result(self, restore_id: str, resource_restore_id: str) -> None:
        """Add the checks and the notes of a bound resource's restore to that of its application."""
        bound = await self._store.backups.get_restore(resource_restore_id)
        checks = [check.model_copy(update={"component": bound.app}) for check in bound.checks]
        await self._store.backups.update_restore(
            restore_id,
            lambda r: r.with_notes(bound.notes).model_copy(
                update={"checks": tuple(dict.fromkeys((*r.checks, *checks)))}
            ),
        )
