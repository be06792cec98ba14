"""Restoring a backup into scratch volumes, verifying it there, and replacing an application's volumes with those."""

from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import aclosing
from dataclasses import dataclass

from iarnet.data.backups.dumps import load_dump
from iarnet.data.backups.inventory import DataInstance, map_volume_paths
from iarnet.data.backups.restic import ResticRepository
from iarnet.data.backups.scratch import build_scratch_spec, derive_scratch_key
from iarnet.data.backups.targets import BackupTargets
from iarnet.data.backups.writer import find_data_instance
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.data.volumes.lifecycle import VolumeHelpers
from iarnet.data.volumes.mounts import copy_verified
from iarnet.errors import BackupError, IarnetError, InstanceFailed, ProviderRefused
from iarnet.models.backup import BackupPart, Restore, RestoreCheck, RestoreUnit, StagedVolume, VolumeLocation
from iarnet.models.change_lock import change_workflow_id
from iarnet.models.component import HealthCheck
from iarnet.models.instance import InstanceSpec
from iarnet.models.resource_type import PASSWORD_SECRET
from iarnet.models.volume_helper import HelperVolume, VolumeHelper
from iarnet.providers.base import Provider, Providers
from iarnet.providers.capabilities import get_image_store, list_spec_volume_paths, require_exec
from iarnet.runtime import fault_injection
from iarnet.secrets.base import SecretStore, app_secret_prefix
from iarnet.store.base import Store
from iarnet.traffic.firewall.controller import FirewallController


@dataclass(frozen=True, kw_only=True)
class Restorer:
    """The steps of a restore. Each can be repeated. The caller holds the application's lock.

    Attributes:
        attach_logs: Adds an instance's last log lines to an error.
    """

    store: Store
    secrets: SecretStore
    providers: Providers
    helpers: VolumeHelpers
    targets: BackupTargets
    catalog: ResourceCatalog
    firewall: FirewallController
    attach_logs: Callable[[IarnetError, Provider, InstanceSpec], Awaitable[None]]

    async def stage(self, restore: Restore, unit: RestoreUnit) -> list[StagedVolume]:
        """Verify a unit without touching the application's volumes. Return what is to replace them, if anything.

        Raises:
            BackupCorrupt: A part is missing or damaged.
            BackupError: The scratch instance rejected the data, or did not become healthy.
            InsufficientCapacity: The provider has no space for the scratch volumes.
        """
        backup = await self.store.backups.get(restore.backup_id)
        repository = await self.targets.open_for_reading(backup)
        parts = [backup.parts[index] for index in unit.parts]
        if not unit.instance:
            for part in parts:
                await repository.check(part.stream)
            await self._record_check(restore, RestoreCheck(component=unit.component, level="checksum"))
            return []
        holder = await find_data_instance(self.store, self.catalog, restore.app, unit.instance)
        paths = await self._map_paths(holder)
        files = [part for part in parts if part.volume]
        dump = None if files else parts[0]
        has_paths = {*holder.keys} <= {*paths.values()}
        if dump and not has_paths:
            message = f"Provider {unit.provider_id} does not know where {unit.component} mounts its volumes."
            raise ProviderRefused(message, where=unit.instance, hint="Declare the volumes of its image.")
        await self._prepare_scratch(restore, holder)
        await self._extract(restore, holder, repository, files)
        is_started = bool(dump) or (unit.checks_health and has_paths)
        if is_started:
            await self._run_scratch_instance(restore, holder, paths, repository, parts)
        check = RestoreCheck(component=unit.component, level="health" if is_started else "files")
        await self._record_check(restore, check, _list_notes(holder, files))
        return [] if restore.verify_only else await self._list_staged(restore, holder, files)

    async def replace(self, restore: Restore, volumes: Sequence[StagedVolume]) -> None:
        """Overwrite volumes that are not in use with their scratch volumes, and compare the checksums."""
        (await self.store.backups.get(restore.previous_backup_id or "")).require_complete()
        locations = tuple(volume.location for volume in volumes)
        await self.store.backups.begin_overwrite(restore.id, locations)
        for volume in volumes:
            helper = _build_helper(restore, volume.provider_id, [volume.scratch_key, volume.key])
            async with self.helpers.open(helper) as mounted:
                copied = await copy_verified(mounted.select(volume.scratch_key), mounted.select(volume.key))
            if copied.sha256 != volume.sha256:
                message = f"The restored copy of {volume.key} changed after its verification."
                raise BackupError(message, where=volume.provider_id, hint="Restore the backup again.")
            fault_injection.crash_if_fault_armed("backup.replaced")
        await self._end_overwrite(restore, locations)

    async def check_previous_backup(self, restore: Restore) -> None:
        """Read the backup of the data that is about to be replaced. Raises `BackupCorrupt`."""
        backup = await self.store.backups.get(restore.previous_backup_id or "")
        repository = await self.targets.open_for_reading(backup)
        for part in backup.parts:
            await repository.check(part.stream)

    async def revert(self, restore: Restore, volumes: Sequence[StagedVolume]) -> None:
        """Write the data from before the restore back to volumes that are not in use."""
        backup = await self.store.backups.get(restore.previous_backup_id or "")
        backup.require_complete()
        repository = await self.targets.open_for_reading(backup)
        await self.store.backups.begin_overwrite(restore.id, [volume.location for volume in volumes])
        # A full disk may be why the restore has failed.
        await self.remove_scratch(restore)
        streams = {part.volume: part.stream for part in backup.parts}
        for volume in volumes:
            helper = _build_helper(restore, volume.provider_id, [volume.key])
            async with self.helpers.open(helper) as mounted, aclosing(repository.read(streams[volume.key])) as data:
                await mounted.import_archive(volume.key, data)
        await self._end_overwrite(restore, ())

    async def remove_scratch(self, restore: Restore) -> None:
        """Remove the helpers, scratch instances and scratch volumes of a restore."""
        await self._remove_helpers(restore)
        for provider_id in restore.scratch_providers:
            keys = await self.helpers.list_volume_keys(restore.app, provider_id)
            scratch = {key for key in keys if key.startswith(f"{restore.scratch_component}/")}
            await self.helpers.delete_volumes(restore.app, provider_id, scratch)
        await self.store.backups.update_restore(restore.id, lambda r: r.model_copy(update={"scratch_providers": ()}))

    async def _end_overwrite(self, restore: Restore, replaced: tuple[VolumeLocation, ...]) -> None:
        def change(stored: Restore) -> Restore:
            stored.require_running()
            return stored.model_copy(update={"incomplete_volumes": (), "replaced_volumes": replaced})

        await self.store.backups.update_restore(restore.id, change)

    async def _map_paths(self, holder: DataInstance) -> dict[str, str]:
        images = get_image_store(self.providers.get(holder.instance.provider_id))
        image_paths = await list_spec_volume_paths(images, holder.spec) if images else None
        return map_volume_paths(holder.spec, image_paths or ())

    async def _prepare_scratch(self, restore: Restore, holder: DataInstance) -> None:
        """Record the provider for the cleanup, and remove what an earlier attempt has left there."""
        provider_id = holder.instance.provider_id
        await self.store.backups.update_restore(
            restore.id,
            lambda r: r.model_copy(update={"scratch_providers": tuple(sorted({*r.scratch_providers, provider_id}))}),
        )
        await self._remove_helpers(restore)
        # A dump needs empty volumes, whereas extracting an archive empties its volume.
        if holder.commands:
            keys = {derive_scratch_key(restore.scratch_component, key) for key in holder.keys}
            await self.helpers.delete_volumes(restore.app, provider_id, keys)

    async def _remove_helpers(self, restore: Restore) -> None:
        for helper in await self.store.volume_helpers.list_helpers():
            if helper.run_id == restore.run_id:
                await self.helpers.remove(helper)

    async def _extract(
        self, restore: Restore, holder: DataInstance, repository: ResticRepository, parts: Iterable[BackupPart]
    ) -> None:
        for part in parts:
            key = derive_scratch_key(restore.scratch_component, part.volume)
            helper = _build_helper(restore, holder.instance.provider_id, [key], holder.spec.resources.storage_bytes)
            async with self.helpers.open(helper) as mounted, aclosing(repository.read(part.stream)) as data:
                await mounted.import_archive(key, data)

    async def _run_scratch_instance(
        self,
        restore: Restore,
        holder: DataInstance,
        paths: Mapping[str, str],
        repository: ResticRepository,
        parts: Sequence[BackupPart],
    ) -> None:
        """Start a copy of the instance, load the dump if there is one, check its health, and remove it."""
        provider, component = self.providers.get(holder.instance.provider_id), restore.scratch_component
        keys = [derive_scratch_key(component, key) for key in holder.keys]
        # As a helper, it is neither healed nor taken for an orphan, and is removed after a crash.
        helper = _build_helper(restore, provider.info.id, keys).model_copy(update={"purpose": "scratch"})
        epoch, filled = (await self.store.apps.get(restore.app)).epoch, [part.volume for part in parts]
        spec = build_scratch_spec(holder.spec, paths, filled, name=helper.name, component=component, epoch=epoch)
        await self.store.volume_helpers.record(helper)
        try:
            await self.firewall.prepare_start(provider, holder.spec)
            await provider.wait_ready(spec, "healthy", await provider.deploy(spec))
            fault_injection.crash_if_fault_armed("backup.scratch-started")
            if holder.commands and not parts[0].volume:
                await _wait_for_port(provider, spec)
                async with aclosing(repository.read(parts[0].stream)) as data:
                    await load_dump(require_exec(provider), spec, holder.commands.restore, data)
                # The second start shows that the volumes hold the data.
                await _stop_cleanly(provider, spec)
                await provider.wait_ready(spec, "healthy", await provider.restart(spec.name))
            elif holder.rotate and _has_other_secrets(holder, parts):
                await self._set_password(provider, spec, holder.rotate)
            await _stop_cleanly(provider, spec)
        except InstanceFailed as error:
            await self.attach_logs(error, provider, spec)
            raise BackupError(
                f"A scratch instance of {holder.spec.component} did not become healthy: {error.message}",
                where=restore.app,
                hint="Check that the component's version and settings match those at the time of the backup.",
                log=error.log,
            ) from error
        await self.helpers.remove(helper)

    async def _set_password(self, provider: Provider, spec: InstanceSpec, command: Sequence[str]) -> None:
        """Replace the password in restored files with the one that the resource's clients have now."""

        async def read_password() -> AsyncIterator[bytes]:
            yield f"{await self.secrets.get(f'{app_secret_prefix(spec.app)}/{PASSWORD_SECRET}')}\n".encode()

        try:
            await load_dump(require_exec(provider), spec, command, read_password())
        except BackupError as error:
            message = f"The files in the backup have another password than {spec.app}, and it cannot be changed."
            hint = "Restore a backup that holds a dump, or read this one with restic."
            raise BackupError(message, where=spec.app, hint=hint, log=error.log) from error

    async def _list_staged(
        self, restore: Restore, holder: DataInstance, files: Sequence[BackupPart]
    ) -> list[StagedVolume]:
        """Return the extracted volumes, or after a dump, those in which the server has stored anything."""
        provider_id = holder.instance.provider_id
        existing = await self.helpers.list_volume_keys(restore.app, provider_id)
        wanted = [part.volume for part in files] or holder.keys
        keys = {derive_scratch_key(restore.scratch_component, key): key for key in wanted}
        keys = {scratch: key for scratch, key in keys.items() if files or scratch in existing}
        staged = []
        if keys:
            helper = _build_helper(restore, provider_id, keys).model_copy(update={"writable": False})
            async with self.helpers.open(helper) as mounted:
                for scratch, key in keys.items():
                    checksum = await mounted.select(scratch).compute_checksum()
                    if files or checksum.size_bytes:
                        place = {"provider_id": provider_id, "key": key, "scratch_key": scratch}
                        staged.append(StagedVolume(sha256=checksum.sha256, **place))
        if not staged:
            message = f"{holder.spec.component} does not keep its data in a volume."
            raise BackupError(message, where=restore.app, hint="Mount a volume where it stores its data.")
        return staged

    async def _record_check(self, restore: Restore, check: RestoreCheck, notes: Iterable[str] = ()) -> None:
        def change(stored: Restore) -> Restore:
            checks, all_notes = dict.fromkeys((*stored.checks, check)), dict.fromkeys((*stored.notes, *new_notes))
            return stored.model_copy(update={"checks": tuple(checks), "notes": tuple(all_notes)})

        new_notes = tuple(notes)
        await self.store.backups.update_restore(restore.id, change)


def _build_helper(restore: Restore, provider_id: str, keys: Iterable[str], storage_bytes: int = 0) -> VolumeHelper:
    return VolumeHelper(
        app=restore.app,
        provider_id=provider_id,
        volumes=tuple(HelperVolume(key=key) for key in keys),
        workflow_id=change_workflow_id(restore.app),
        run_id=restore.run_id,
        purpose="restore",
        writable=True,
        storage_bytes=storage_bytes,
    )


async def _wait_for_port(provider: Provider, spec: InstanceSpec) -> None:
    """Wait for the final server. While an image initializes its volume, a temporary one may pass the health check."""
    if port := next((each.port for each in spec.ports if each.protocol == "tcp"), None):
        await provider.wait_ready(spec.model_copy(update={"health": HealthCheck(type="tcp", port=port)}), "healthy")


async def _stop_cleanly(provider: Provider, spec: InstanceSpec) -> None:
    if await provider.stop(spec.name):
        raise InstanceFailed("It did not stop in time, and was killed.", where=spec.name)


def _has_other_secrets(holder: DataInstance, parts: Sequence[BackupPart]) -> bool:
    return any(part.secret_versions != holder.spec.secret_versions for part in parts)


def _list_notes(holder: DataInstance, files: Sequence[BackupPart]) -> list[str]:
    notes = [f"Files in {part.volume} changed while the backup was made." for part in files if not part.is_consistent]
    # The types without a dump command take their password from the environment at every start.
    if holder.commands and not holder.rotate and _has_other_secrets(holder, files):
        notes.append(f"The files of {holder.spec.component} hold the passwords from the time of the backup.")
    return notes
