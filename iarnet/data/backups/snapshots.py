"""Saving volumes as they were at one point in time, while programs write to them (decision 0259)."""

import time
from collections.abc import AsyncIterator, Sequence
from contextlib import aclosing, asynccontextmanager
from dataclasses import dataclass
from math import inf

from iarnet.data.backups.backup_plan import saves_when_stopped
from iarnet.data.backups.freeze import Freeze, freeze_instances
from iarnet.data.backups.inventory import list_users, load_data_instances
from iarnet.data.backups.restic import ResticRepository
from iarnet.data.backups.scratch import derive_scratch_key
from iarnet.data.backups.writer import BackupWriter, find_data_instance, write_part
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.data.volumes.lifecycle import VolumeHelpers
from iarnet.data.volumes.mounts import MountedVolumes
from iarnet.errors import IarnetError, ImageUnavailable, NotFound, ProviderUnavailable
from iarnet.models.backup import Backup, BackupPart, Snapshot
from iarnet.models.change_lock import change_workflow_id
from iarnet.models.instance import Instance
from iarnet.models.volume_helper import HelperVolume, VolumeHelper, is_volume_helper
from iarnet.providers.base import Providers
from iarnet.runtime import fault_injection
from iarnet.store.base import Store
from iarnet.store.named_volumes import find_mount, list_volume_users

# After a longer live pass, a second one takes over what has changed meanwhile.
_LONG_PASS_S = 10.0
_FROZEN_ATTEMPTS = 3
# A slow target must not keep an application frozen.
_MAX_FROZEN_UPLOAD_S = 60.0


@dataclass(frozen=True, kw_only=True)
class Snapshotter:
    """The steps of a snapshot. Each can be repeated. The caller holds the application's lock.

    Attributes:
        owner: The installation's owner label.
    """

    store: Store
    providers: Providers
    helpers: VolumeHelpers
    writer: BackupWriter
    catalog: ResourceCatalog
    owner: str

    async def prepare(self, backup: Backup, snapshot: Snapshot) -> Snapshot:
        """Copy volumes that are in use into scratch volumes, if the provider has space. No writer is disturbed."""
        if not backup.repository_id:  # nothing is paused for a backup that cannot be stored
            await self.writer.open_target(backup)
        if not (writers := {each.name for each in await self._list_writers(backup.app, snapshot)}):
            return snapshot
        try:
            is_idle = await self._copy_live(backup, snapshot)
            snapshot = snapshot.model_copy(update={"has_scratch": True, "is_consistent": is_idle})
        except (ProviderUnavailable, ImageUnavailable, NotFound):
            raise
        except IarnetError as error:
            await self.remove(backup)
            note = f"{', '.join(snapshot.keys)} had no scratch copy, which prolongs the pause. {error.message}"
            await self.store.backups.update(backup.id, lambda stored: stored.with_note(note))
        holders = await load_data_instances(self.store, self.catalog, backup.app)
        dumped = {part.component for part in backup.parts if not part.volume}
        unsaved = writers & {
            h.spec.name for h in holders if saves_when_stopped(h.spec) and h.spec.component not in dumped
        }
        if snapshot.is_consistent and not unsaved:
            return snapshot
        names = unsaved if self.providers.get(snapshot.provider_id).info.capabilities.freezing else writers
        users = list_users(holders, {(snapshot.provider_id, key) for key in snapshot.keys})
        to_stop = tuple(each for each in users if each.instance in names)
        return snapshot.model_copy(update={"is_consistent": False, "to_stop": to_stop})

    async def complete(self, backup: Backup, snapshot: Snapshot) -> Snapshot:
        """Bring the scratch volumes up to date, with all writers that still run frozen."""
        mounted, frozen_s = self.helpers.attach(_build_helper(backup, snapshot, has_scratch=True)), 0.0
        for _ in range(_FROZEN_ATTEMPTS):
            async with self._freeze_writers(backup.app, snapshot) as freeze:
                result = await mounted.mirror(is_final=True)
            frozen_s += freeze.duration_s
            if is_consistent := freeze.has_held and result.is_stable:
                break
        return snapshot.model_copy(update={"is_consistent": is_consistent, "frozen_s": frozen_s})

    async def upload(self, backup: Backup, snapshot: Snapshot) -> None:
        """Store the volumes and add all of them to the backup at once, unless they are there."""
        if {*snapshot.keys} <= {part.volume for part in backup.parts}:
            return
        repository = await self.writer.open_target(backup)
        helper = _build_helper(backup, snapshot, has_scratch=snapshot.has_scratch)
        if snapshot.has_scratch:
            scratch = self.helpers.attach(helper).select(*(each.key for each in helper.volumes if each.is_scratch))
            parts = await self._write_archives(backup, snapshot, scratch, repository)
            await scratch.require_mirror()
            is_consistent, frozen_s = snapshot.is_consistent, snapshot.frozen_s
        else:
            mounted = await self.helpers.start(helper)
            async with self._freeze_writers(backup.app, snapshot, _MAX_FROZEN_UPLOAD_S) as freeze:
                before = await mounted.scan()
                parts = await self._write_archives(backup, snapshot, mounted, repository)
                is_stable = (await mounted.scan()).versions == before.versions
            is_consistent, frozen_s = is_stable and (freeze.has_held or before.is_idle), freeze.duration_s
        parts = [part.model_copy(update={"is_consistent": is_consistent, "frozen_s": frozen_s}) for part in parts]
        await self.store.backups.update(backup.id, lambda stored: stored.with_parts(*parts))

    async def remove(self, backup: Backup) -> None:
        """Remove a backup's helpers with their scratch volumes. What is left is removed after the run."""
        for helper in await self.store.volume_helpers.list_helpers():
            if helper.run_id == backup.run_id:
                await self.helpers.try_remove(helper)

    async def _copy_live(self, backup: Backup, snapshot: Snapshot) -> bool:
        """Fill the scratch volumes. Return whether the originals provably did not change meanwhile."""
        holders = await load_data_instances(self.store, self.catalog, backup.app)
        size = max(each.spec.resources.storage_bytes for each in holders if {*each.keys} & {*snapshot.keys})
        helper = _build_helper(backup, snapshot, has_scratch=True).model_copy(update={"storage_bytes": size})
        mounted = await self.helpers.start(helper)
        started = time.monotonic()
        result = await mounted.mirror()
        if not result.is_idle and time.monotonic() - started > _LONG_PASS_S:
            result = await mounted.mirror()
        return result.is_idle

    @asynccontextmanager
    async def _freeze_writers(self, app: str, snapshot: Snapshot, limit_s: float = inf) -> AsyncIterator[Freeze]:
        """Freeze the writers for the block. The freeze has not held if another one has started meanwhile."""
        starts = {each.name: each.started_at for each in await self._list_writers(app, snapshot)}
        async with freeze_instances(self.providers.get(snapshot.provider_id), [*starts], limit_s) as freeze:
            fault_injection.crash_if_fault_armed("backup.frozen")
            yield freeze
        writers = await self._list_writers(app, snapshot)
        freeze.has_held &= all((each.name, each.started_at) in starts.items() for each in writers)

    async def _list_writers(self, app: str, snapshot: Snapshot) -> list[Instance]:
        """Return the running writers of the volumes. The provider is asked, because jobs have no record."""
        provider, keys = self.providers.get(snapshot.provider_id), {*snapshot.keys}
        writable = {h.instance.name: h.keys for h in await load_data_instances(self.store, self.catalog, app)}
        own = await provider.list_instances(self.owner, app)
        writers = [each for each in own if keys.intersection(writable.get(each.name, each.volumes))]
        for client in {b.app for b in await self.store.resource_bindings.list_bindings(resource=app) if b.mount}:
            for each in await provider.list_instances(self.owner, client):
                spec = await self.store.instances.get_spec(each.name)
                if not spec or any(m.resource == app and m.key in keys and not m.read_only for m in spec.mounts):
                    writers.append(each)
        for task in await list_volume_users(self.store, app):
            attempt, mount = task.attempts[-1], find_mount(task, app)
            if mount and not mount.read_only and attempt.provider_id == snapshot.provider_id:
                writers += filter(None, [await provider.inspect(attempt.instance)])
        return [each for each in writers if each.state == "running" and not is_volume_helper(each.name)]

    async def _write_archives(
        self, backup: Backup, snapshot: Snapshot, mounted: MountedVolumes, repository: ResticRepository
    ) -> Sequence[BackupPart]:
        parts = []
        for source, key in zip(snapshot.sources, mounted.keys, strict=True):
            holder = await find_data_instance(self.store, self.catalog, backup.app, source.instance)
            async with aclosing(mounted.export_archive(key, allow_changes=not snapshot.has_scratch)) as data:
                parts.append(await write_part(repository, backup, source, holder, data))
        return parts


def _build_helper(backup: Backup, snapshot: Snapshot, *, has_scratch: bool) -> VolumeHelper:
    scratch = [derive_scratch_key(f"backup-{backup.id}", key) for key in snapshot.keys if has_scratch]
    return VolumeHelper(
        app=backup.app,
        provider_id=snapshot.provider_id,
        volumes=tuple(HelperVolume(key=key, is_scratch=key in scratch) for key in (*snapshot.keys, *scratch)),
        workflow_id=change_workflow_id(backup.app),
        run_id=backup.run_id,
        purpose=f"backup {(scratch or snapshot.keys)[0]}",
    )
