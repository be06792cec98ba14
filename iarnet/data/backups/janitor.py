"""Background work for backups: deleting their data, and cleaning up after runs that were terminated."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass

import structlog

from iarnet.data.backups.records import finish_backup, finish_restore
from iarnet.data.backups.restorer import Restorer
from iarnet.data.backups.targets import BackupTargets
from iarnet.data.volumes.lifecycle import IsRunOpen
from iarnet.errors import IarnetError, NotFound
from iarnet.models.backup import Backup, Restore
from iarnet.models.change_lock import change_workflow_id
from iarnet.models.deployment import DeploymentFailure
from iarnet.models.retention import MAX_PRUNED_ITEMS, PruneProblem, PurgeReport
from iarnet.runtime.controllers import IDLE_S, Controller
from iarnet.store.base import Clock, Store

_INTERVAL_S = 5.0

log = structlog.get_logger()


@dataclass(kw_only=True)
class BackupJanitor:
    """Carries out what the store says is left to do."""

    store: Store
    targets: BackupTargets
    restorer: Restorer
    is_open: IsRunOpen
    clock: Clock

    @property
    def controller(self) -> Controller:
        """The controller that cleans up after terminated runs."""
        return Controller("abandoned-backups", self.close_abandoned, interval_s=_INTERVAL_S, wake_on={"backup"})

    async def close_abandoned(self) -> float | None:
        """Fail the backups and restores whose runs have ended, and remove scratch volumes that are left."""
        backups = await self.store.backups.list_backups(status="running")
        for backup in backups:
            if not await self.is_open(change_workflow_id(backup.app), backup.run_id):
                await finish_backup(self.store, backup.id, _describe_termination(None), self.clock())
        restores = await self.store.backups.list_restores(is_open=True)
        unsettled = [each for each in restores if each.status == "running" or each.scratch_providers]
        for restore in unsettled:
            if await self.is_open(change_workflow_id(restore.app), restore.run_id):
                continue
            await finish_restore(self.store, restore.id, _describe_termination(restore), self.clock())
            known = {state.info.id for state in await self.store.providers.list_states()}
            providers = tuple(id for id in restore.scratch_providers if id in known)
            try:
                await self.restorer.remove_scratch(restore.model_copy(update={"scratch_providers": providers}))
            except IarnetError as error:
                log.debug("scratch volumes not removed", restore=restore.id, problem=error.message)
        return None if backups or unsettled else IDLE_S

    async def select_purgeable(self, backups: Sequence[Backup]) -> list[Backup]:
        """Return the deleted `backups` that have no data, or whose target is idle."""
        busy = {
            key for key in {(each.project, each.target) for each in backups} if await is_target_busy(self.store, *key)
        }
        return [each for each in backups if not each.repository_id or (each.project, each.target) not in busy]

    async def purge_deleted(self, node: str, *, dry_run: bool) -> PurgeReport:
        """Remove the data of the backups with the status `deleting`, and then their records. Report it as `node`."""
        groups: dict[tuple[str, str, str], list[Backup]] = defaultdict(list)
        # A target that has failed before may take long to fail again, so it comes last.
        for backup in sorted(await self.store.backups.list_backups(status="deleting"), key=lambda b: bool(b.failure)):
            groups[backup.project, backup.target, backup.repository_id].append(backup)
        ids: list[str] = []
        problems = []
        for (_, target, _), group in groups.items():
            backups = await self.select_purgeable(group)
            try:
                if backups and not dry_run:
                    await self._purge(backups)
                ids += [each.id for each in backups]
            except IarnetError as error:
                await self._record_failure(backups, error)
                problems.append(PruneProblem(code=error.code, where=target, message=error.message, hint=error.hint))
        listed, omitted = ids[:MAX_PRUNED_ITEMS], ids[MAX_PRUNED_ITEMS:]
        return PurgeReport(node=node, backups=tuple(listed), omitted=len(omitted), problems=tuple(problems))

    async def _purge(self, backups: Sequence[Backup]) -> None:
        if backups[0].repository_id:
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


async def is_target_busy(store: Store, project: str, target: str) -> bool:
    """Check for work that would have to wait for a target's exclusive lock, perhaps with a component stopped."""
    projects = frozenset({project})
    running = await store.backups.list_backups(projects, status="running")
    restores = await store.backups.list_restores(projects, is_open=True)
    return any(each.target == target for each in running) or any(each.status == "running" for each in restores)


def _describe_termination(restore: Restore | None) -> DeploymentFailure:
    message, hint = "The workflow was terminated.", "Start it again."
    if restore and restore.replaced_volumes:
        message = "The workflow was terminated after it had replaced all of the data."
        hint = f"Check `iarnet status {restore.app}`."
        if restore.previous_backup_id:
            hint = f"To undo the restore, run `iarnet backups restore {restore.previous_backup_id}`."
    return DeploymentFailure(code="Cancelled", message=message, hint=hint)
