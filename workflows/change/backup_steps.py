"""The steps that save the groups of a backup (decision 0259)."""

from activities.backups import BackupActivities, SnapshotActivities
from iarnet.errors import BackupTargetFull, BackupTargetUnavailable, Cancelled, WrongBackupKey
from iarnet.models.backup import BackupPlan, SavePartInput, Snapshot, SourceGroup
from iarnet.models.deployment import DeploymentFailure
from workflows.change.data_steps import DataSteps, capture_failure
from workflows.runtime.cancellation import raise_if_cancelled, shield_from_cancel

# After one of these, no other group can succeed.
_FATAL_CODES = tuple(each.__name__ for each in (Cancelled, BackupTargetFull, BackupTargetUnavailable, WrongBackupKey))


class BackupSteps:
    """The steps of one backup. `not_resumed` tells why an instance that they stopped did not start again."""

    def __init__(self, steps: DataSteps) -> None:
        self._steps = steps
        self.not_resumed: DeploymentFailure | None = None

    async def save_groups(self, plan: BackupPlan) -> DeploymentFailure | None:
        """Save every group that can be saved. Return the last failure, with the components that are missing."""
        failure, missing = None, list[str]()
        for group in plan.groups:
            if not (failure and failure.code in _FATAL_CODES):
                if not (problem := await capture_failure(self._save_group(plan.id, group))):
                    continue
                failure = problem
            missing += [each.component for each in (*group.dumps, *group.volumes)]
        if failure and len(plan.groups) > 1:
            message = f"{failure.message.removesuffix('.')}. Data of {', '.join(sorted({*missing}))} is missing."
            return failure.model_copy(update={"message": message})
        return failure

    async def _save_group(self, id: str, group: SourceGroup) -> None:
        dumped = []
        for dump in group.dumps:
            raise_if_cancelled()
            part = SavePartInput(backup_id=id, source=dump)
            if await self._steps.execute(BackupActivities.save_dump, part, f"{dump.component}: save a dump"):
                dumped.append(dump)
        if sources := group.list_uncovered(dumped):
            try:
                await self._save_volumes(Snapshot(backup_id=id, sources=sources))
            finally:
                await shield_from_cancel(self._clean_up(id))

    async def _save_volumes(self, snapshot: Snapshot) -> None:
        execute, name = self._steps.execute, snapshot.sources[0].component
        raise_if_cancelled()
        snapshot = await execute(SnapshotActivities.prepare_snapshot, snapshot, f"{name}: copy the volumes")
        raise_if_cancelled()
        if snapshot.to_stop:
            await self._steps.pause(snapshot.to_stop)
        if snapshot.has_scratch and not snapshot.is_consistent:
            snapshot = await execute(SnapshotActivities.complete_snapshot, snapshot, f"{name}: copy the changes")
            await shield_from_cancel(self._resume())
        raise_if_cancelled()
        await execute(SnapshotActivities.upload_snapshot, snapshot, f"{name}: save the volumes")

    async def _clean_up(self, id: str) -> None:
        await self._resume()
        await capture_failure(self._steps.execute(SnapshotActivities.remove_snapshot, id, "remove scratch volumes"))

    async def _resume(self) -> None:
        self.not_resumed = await capture_failure(self._steps.resume()) or self.not_resumed
