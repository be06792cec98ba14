"""Background work for backups: deleting their data, and cleaning up after runs that were terminated."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta

import structlog

from iarnet.data.backups.records import finish_backup, finish_restore
from iarnet.data.backups.restorer import Restorer
from iarnet.data.backups.targets import BackupTargets
from iarnet.data.volumes.lifecycle import IsRunOpen
from iarnet.errors import IarnetError, NotFound
from iarnet.models.backup import Backup, Restore
from iarnet.models.change_lock import change_workflow_id
from iarnet.models.deployment import DeploymentFailure
from iarnet.store.base import Clock, Store

_RETRY_DELAY = timedelta(minutes=10)

log = structlog.get_logger()


@dataclass(kw_only=True)
class BackupJanitor:
    """Carries out what the store says is left to do. Every node that shares the store runs one."""

    store: Store
    targets: BackupTargets
    restorer: Restorer
    is_open: IsRunOpen
    clock: Clock
    _retry_at: dict[str, datetime] = field(default_factory=dict)

    async def close_abandoned(self) -> None:
        """Fail the backups and restores whose runs have ended, and remove scratch volumes that are left."""
        for backup in await self.store.backups.list_backups(status="running"):
            if not await self.is_open(change_workflow_id(backup.app), backup.run_id):
                await finish_backup(self.store, backup.id, _describe_termination(None), self.clock())
        for restore in await self.store.backups.list_restores(is_open=True):
            is_settled = restore.status != "running" and not restore.scratch_providers
            if is_settled or await self.is_open(change_workflow_id(restore.app), restore.run_id):
                continue
            await finish_restore(self.store, restore.id, _describe_termination(restore), self.clock())
            known = {state.info.id for state in await self.store.providers.list_states()}
            providers = tuple(id for id in restore.scratch_providers if id in known)
            try:
                await self.restorer.remove_scratch(restore.model_copy(update={"scratch_providers": providers}))
            except IarnetError as error:
                log.debug("scratch volumes not removed", restore=restore.id, problem=error.message)

    async def purge_deleted(self) -> None:
        """Remove the data of the backups with the status `deleting`, and then their records."""
        groups: dict[tuple[str, str, str], list[Backup]] = defaultdict(list)
        for backup in await self.store.backups.list_backups(status="deleting"):
            if not backup.repository_id:
                await self.store.backups.delete(backup.id)
            elif not backup.failure or self._retry_at.get(backup.repository_id, self.clock()) <= self.clock():
                groups[backup.project, backup.target, backup.repository_id].append(backup)
        for (project, target, repository_id), backups in groups.items():
            if await self._is_busy(project, target):
                continue
            try:
                await self._purge(backups)
            except IarnetError as error:
                self._retry_at[repository_id] = self.clock() + _RETRY_DELAY
                await self._record_failure(backups, error)

    async def _is_busy(self, project: str, target: str) -> bool:
        """Check for work that would have to wait for the exclusive lock, perhaps with a component stopped."""
        projects = frozenset({project})
        running = await self.store.backups.list_backups(projects, status="running")
        restores = await self.store.backups.list_restores(projects, is_open=True)
        return any(each.target == target for each in running) or any(each.status == "running" for each in restores)

    async def _purge(self, backups: Sequence[Backup]) -> None:
        repository = await self.targets.open_for_reading(backups[0])
        # The tags also find the snapshots of attempts that were interrupted.
        await repository.delete(await repository.list_snapshots([backup.tag for backup in backups]))
        for backup in backups:
            await self.store.backups.delete(backup.id)

    async def _record_failure(self, backups: Sequence[Backup], error: IarnetError) -> None:
        log.warning("backups not deleted", target=backups[0].target, problem=error.message)
        update = {"failure": DeploymentFailure.model_validate(error.details())}
        for backup in backups:
            try:
                await self.store.backups.update(backup.id, lambda stored: stored.model_copy(update=update))
            except NotFound:
                continue  # another node, which has the directory, has deleted it


def _describe_termination(restore: Restore | None) -> DeploymentFailure:
    message, hint = "The workflow was terminated.", "Start it again."
    if restore and restore.replaced_volumes:
        message = "The workflow was terminated after it had replaced all of the data."
        hint = f"To undo the restore, run `iarnet backups restore {restore.previous_backup_id}`."
    return DeploymentFailure(code="Cancelled", message=message, hint=hint)
