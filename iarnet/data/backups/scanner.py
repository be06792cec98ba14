"""Finding the backups that other nodes have stored in a target (decision 0262)."""

import asyncio
from collections import defaultdict
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial

import structlog
from pydantic import ValidationError

from iarnet.data.backups.manifests import MANIFEST_TAG, read_manifest
from iarnet.data.backups.restic import ResticRepository, Snapshot
from iarnet.data.backups.targets import BackupTargets
from iarnet.errors import BackupCorrupt, BackupTooNew, IarnetError
from iarnet.models.access import UNKNOWN_ACTOR
from iarnet.models.backup import Backup
from iarnet.models.backup_target import BackupTarget
from iarnet.models.deployment import DeploymentFailure
from iarnet.runtime.controllers import Controller
from iarnet.runtime.local_health import loop_time
from iarnet.store.base import Store

_INTERVAL_S = 900.0
# Each manifest takes a restic process. Those that are left wait for the next scan.
_READ_BUDGET_S, _CONCURRENT_READS = 120.0, 4
_PASS_TIMEOUT_S = 300.0

log = structlog.get_logger()


@dataclass(frozen=True)
class TargetScanner:
    """Keeps the imported backups in the store equal to those in their targets. It never writes to a target."""

    store: Store
    targets: BackupTargets

    @property
    def controller(self) -> Controller:
        """The controller that scans the targets that users have added."""
        return Controller("backup-targets", self.scan_all, interval_s=_INTERVAL_S)

    async def scan_all(self) -> None:
        """Scan every target that has been opened, and log those that fail."""

        async def scan(target: BackupTarget) -> None:
            try:
                await asyncio.wait_for(self.scan(target, retry=False), _PASS_TIMEOUT_S)
            except (IarnetError, TimeoutError) as error:
                log.warning("backup target not scanned", target=target.name, problem=str(error) or "timeout")

        await asyncio.gather(*(scan(t) for t in await self.store.backup_policies.list_targets() if t.repository_id))

    async def scan(self, target: BackupTarget, *, retry: bool = True) -> None:
        """Record unknown backups, newest first, and forget imported ones that are gone.

        With `retry`, manifests that could not be read before are read again. Raises as `open_for_listing`.
        """
        repository = await self.targets.open_for_listing(target)
        # First, so that a backup which is deleted or imported meanwhile is left alone.
        known = {each.id: each for each in await self.store.backups.list_backups()}
        found: dict[str, list[Backup]] = defaultdict(list)
        for snapshot in await repository.list_tagged(MANIFEST_TAG):
            with suppress(ValidationError):  # another program uses the same tag
                unread = _describe_snapshot(target, snapshot)
                found[unread.id].append(unread)
        for each in known.values():
            is_here = each.is_imported and (each.project, each.target) == (target.project, target.name)
            if is_here and each.id not in found:
                await self.store.backups.forget_imported(each.id)
            elif not (is_here and each.status == "failed" and (retry or each.manifest != found[each.id][0].manifest)):
                found.pop(each.id, None)
        pending, deadline = [*found.values()], loop_time() + _READ_BUDGET_S
        while pending and loop_time() < deadline:
            batch, pending = pending[:_CONCURRENT_READS], pending[_CONCURRENT_READS:]
            for backup in await asyncio.gather(*map(partial(_read_record, repository), batch)):
                await self.store.backups.save_imported(backup)


def _describe_snapshot(target: BackupTarget, snapshot: Snapshot) -> Backup:
    """Return the record of a backup whose manifest is unread. Every version writes these tags."""
    tags = {key: value for key, _, value in (tag.partition("=") for tag in snapshot.tags)}
    return Backup(
        id=tags.get("backup", ""),
        app=tags.get("app", ""),
        project=target.project,
        target=target.name,
        repository_id=target.repository_id,
        manifest=snapshot.id,
        is_imported=True,
        status="failed",
        actor=UNKNOWN_ACTOR,
        run_id="",
        created_at=snapshot.time,
    )


async def _read_record(repository: ResticRepository, attempts: Sequence[Backup]) -> Backup:
    """Return the record in the newest readable manifest. A node that was killed may have left a truncated one."""
    failures = []
    for unread in attempts:
        try:
            manifest = await read_manifest(repository, unread.manifest, unread.id)
        except (BackupCorrupt, BackupTooNew) as error:
            failures.append(DeploymentFailure.model_validate(error.details()))
        else:
            local = {"project", "target", "repository_id", "manifest", "is_imported", "run_id"}
            local |= {"checked_at", "verified_at"}
            return manifest.backup.model_copy(update=unread.model_dump(include=local))
    return attempts[0].model_copy(update={"failure": failures[0]})
