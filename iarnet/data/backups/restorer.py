"""Restoring a backup into scratch volumes, verifying it there, and replacing an application's volumes with those."""

from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import aclosing
from dataclasses import dataclass, replace

from iarnet.data.backups.dumps import load_dump
from iarnet.data.backups.inventory import DataInstance, list_users, load_data_instances, map_volume_paths
from iarnet.data.backups.restic import ResticRepository
from iarnet.data.backups.restore_plan import list_safety_targets, rename_volume, require_reachable_members
from iarnet.data.backups.scratch import build_scratch_spec, build_server_spec, derive_scratch_key
from iarnet.data.backups.targets import BackupTargets
from iarnet.data.backups.verification import judge_files
from iarnet.data.resource_types.templates import render_single_server
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.data.resources.replication import await_members
from iarnet.data.resources.replication_monitor import ReplicationMonitor
from iarnet.data.volumes.lifecycle import VolumeHelpers
from iarnet.data.volumes.mounts import copy_verified
from iarnet.errors import BackupError, Conflict, IarnetError, ImageUnavailable, InstanceFailed, ProviderRefused
from iarnet.models.backup import (
    BackupPart,
    ReplacementInput,
    ReplacementPlan,
    Restore,
    RestoreCheck,
    RestoreUnit,
    StagedVolume,
    VolumeLocation,
)
from iarnet.models.backup_target import NO_TARGET
from iarnet.models.change_lock import change_workflow_id
from iarnet.models.component import EnvVar, HealthCheck
from iarnet.models.instance import InstanceSpec
from iarnet.models.volume import VolumeRecord
from iarnet.models.volume_helper import HelperVolume, SqliteReport, VolumeHelper
from iarnet.providers.base import ImageSource, Provider, Providers
from iarnet.providers.capabilities import deliver_image, get_image_store, list_spec_volume_paths, require_exec
from iarnet.runtime import fault_injection
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Store
from iarnet.store.named_volumes import list_incomplete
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
    images: ImageSource
    helpers: VolumeHelpers
    targets: BackupTargets
    catalog: ResourceCatalog
    firewall: FirewallController
    replication: ReplicationMonitor
    attach_logs: Callable[[IarnetError, Provider, InstanceSpec], Awaitable[None]]

    async def load_holders(self, restore: Restore) -> list[DataInstance]:
        """Return the holders of the application's data. One that is not deployed has the volumes it would get."""
        deployments, parts = self.store.deployments, (await self.store.backups.get(restore.backup_id)).parts
        deployment = await deployments.find_by_run(restore.run_id) if restore.starts_app else None
        plan = await deployments.get_plan(deployment.id) if deployment else None
        holders = await load_data_instances(self.store, self.catalog, restore.app, plan)
        return [
            h if h.is_deployed or not h.spec.image else await self._add_volumes(restore, h, parts) for h in holders
        ]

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
            unused = [] if restore.verify_only else [part.volume for part in parts]
            notes = [f"{key} was not restored, because {unit.component} no longer mounts it." for key in unused]
            await self._record_check(restore, RestoreCheck(component=unit.component, level="checksum"), notes)
            return []
        if not (holder := next((h for h in await self.load_holders(restore) if h.spec.name == unit.instance), None)):
            message = f"The instance {unit.instance} no longer exists."
            raise Conflict(message, where=unit.instance, hint=f"Check `iarnet status {restore.app}`.")
        paths = map_volume_paths(holder.spec, await self._list_image_paths(holder) or ())
        parts = [rename_volume(part, holder) for part in parts]
        files = [part for part in parts if part.volume]
        dump = next((part for part in parts if not part.volume), None)
        has_paths = {*holder.keys} <= {*paths.values()}
        if dump and not has_paths:
            message = f"Provider {unit.provider_id} does not know where {unit.component} mounts its volumes."
            raise ProviderRefused(message, where=unit.instance, hint="Declare the volumes of its image.")
        await self._prepare_scratch(restore, holder)
        level, notes = judge_files(restore, await self._extract(restore, holder, repository, files))
        if dump or (unit.checks_health and has_paths):
            await self._run_scratch_instance(restore, holder, paths, repository, parts)
            # A process that merely keeps running may never have opened its data.
            if level != "damaged" and (dump or (holder.spec.health and holder.spec.health.type != "none")):
                level = "health"
        if backup.has_member_files and not restore.verify_only:
            is_primary = backup.resource and backup.resource.primary == unit.component
            role = "which was last seen as the primary" if is_primary else "which may have lacked the latest writes"
            notes.append(f"The data is that of {unit.component}, {role}. --component selects another member's.")
        if backup.status == "partial":
            notes.append(f"Backup {backup.id} is partial. {backup.failure.message if backup.failure else ''}".strip())
        check = RestoreCheck(component=unit.component, level=level)
        await self._record_check(restore, check, (*notes, *_list_notes(restore, holder, parts)))
        return [] if restore.verify_only else await self._list_staged(restore, holder, paths, parts)

    async def plan_replacement(self, restore: Restore, staged: Sequence[StagedVolume]) -> ReplacementPlan:
        """Find out what the volumes hold now, and who uses them. Members that get no data are emptied."""
        app, epoch = restore.app, (await self.store.apps.get(restore.app)).epoch
        restore = await self.store.backups.update_restore(restore.id, lambda r: r.model_copy(update={"epoch": epoch}))
        incomplete, volumes = await list_incomplete(self.store, app), []
        members = [each for each in await self.load_holders(restore) if each.is_member]
        require_reachable_members(app, members)
        for volume in (*staged, *await self._stage_empty_volumes(restore, members, staged)):
            await self.helpers.end_transfers(app, volume.provider_id, {volume.key})
            exists = volume.key in await self.helpers.list_volume_keys(app, volume.provider_id)
            state = "missing" if not exists else "incomplete" if volume.location in incomplete else "present"
            volumes.append(volume.model_copy(update={"earlier_data": state}))
        present = [volume for volume in volumes if volume.earlier_data == "present"]
        await self._record_volumes(restore, present)  # the store of a new node does not know them
        holders = await load_data_instances(self.store, self.catalog, app)
        paused = list_users(holders, {(volume.provider_id, volume.key) for volume in volumes})
        if members:
            # The primary stops last, so that no other member takes writes that its volume lacks.
            primary = (await self.replication.check(app)).last_primary
            paused = tuple(sorted(paused, key=lambda each: each.component != primary))
        return ReplacementPlan(
            replacement=ReplacementInput(restore_id=restore.id, volumes=tuple(volumes)),
            paused=paused,
            has_members=bool(members),
            safety_targets=await list_safety_targets(self.store, restore) if present else (),
        )

    async def replace(self, restore: Restore, volumes: Sequence[StagedVolume]) -> None:
        """Overwrite volumes that are not in use with their scratch volumes, and compare the checksums."""
        present = {volume.key for volume in volumes if volume.earlier_data == "present"}
        if restore.safety_backup != NO_TARGET and (unsaved := present - (await self._list_saved(restore)).keys()):
            message = f"The safety backup lacks {min(unsaved)}."
            raise BackupError(message, where=restore.app, hint="Restore the backup again.")
        locations = tuple(volume.location for volume in volumes)
        await self.store.backups.begin_overwrite(restore.id, locations)
        await self._record_volumes(restore, volumes)
        for volume in volumes:
            helper = _build_helper(restore, volume.provider_id, [volume.scratch_key], volume.storage_bytes)
            mounts = (*helper.volumes, HelperVolume(key=volume.key, path=volume.path))
            async with self.helpers.open(helper.model_copy(update={"volumes": mounts})) as mounted:
                copied = await copy_verified(mounted.select(volume.scratch_key), mounted.select(volume.key))
            if copied.sha256 != volume.sha256:
                message = f"The restored copy of {volume.key} changed after its verification."
                raise BackupError(message, where=volume.provider_id, hint="Restore the backup again.")
            fault_injection.crash_if_fault_armed("backup.replaced")
        await self._end_overwrite(restore, locations)

    async def await_members(self, restore: Restore) -> str:
        """Wait until all members have the restored data, and accept writes.

        Returns:
            An empty string, or what is still missing although a member already serves the restored data.

        Raises:
            InstanceFailed: No member serves it.
        """
        template = self.catalog.get_type_of(await self.store.resources.get(restore.app)).replication
        assert template, "it has members"
        instances = await self.store.instances.list(app=restore.app)
        mounted = {(each.provider_id, key) for each in instances for key in each.volumes}
        # On other volumes, they would form a healthy cluster without the data.
        if not any((each.provider_id, each.key) in mounted for each in restore.replaced_volumes):
            message = f"No member of {restore.app} mounts the restored data."
            raise BackupError(message, where=restore.app, hint="Restore the backup again.")
        reason = await await_members(self.store, self.providers, restore.app, template)
        report = (await self.replication.check(restore.app)).replication
        if not reason or (report and len(report.missing) < len(report.members)):
            return reason
        message = f"The members of {restore.app} have not formed a cluster. {reason}"
        error = InstanceFailed(message, where=restore.app, hint=f"See `iarnet logs {restore.app}`.")
        founder = min(instances, key=lambda each: each.component)
        if spec := await self.store.instances.get_spec(founder.name):
            await self.attach_logs(error, self.providers.get(founder.provider_id), spec)
        raise error

    async def check_safety_backup(self, restore: Restore) -> None:
        """Read the backup of the data that is about to be replaced. Raises `BackupCorrupt`."""
        backup = await self.store.backups.get(restore.previous_backup_id or "")
        repository = await self.targets.open_for_reading(backup)
        for part in backup.parts:
            await repository.check(part.stream)

    async def revert(self, restore: Restore, volumes: Sequence[StagedVolume]) -> None:
        """Write the safety backup back to volumes that are not in use, and delete those that the restore created."""
        if not (restore.incomplete_volumes or restore.replaced_volumes):
            return
        await self.store.backups.begin_overwrite(restore.id, [volume.location for volume in volumes])
        # A full disk may be why the restore has failed.
        await self.remove_scratch(restore)
        saved = await self._list_saved(restore)
        for volume in volumes:
            if volume.earlier_data == "missing":
                await self.helpers.delete_volumes(restore.app, volume.provider_id, {volume.key})
            elif volume.earlier_data == "present":
                backup = await self.store.backups.get(restore.previous_backup_id or "")
                data = (await self.targets.open_for_reading(backup)).read(saved[volume.key].stream)
                helper = _build_helper(restore, volume.provider_id, [volume.key])
                async with aclosing(data), self.helpers.open(helper) as mounted:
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

    async def add_note(self, restore: Restore, note: str) -> None:
        """Add a warning to a restore, unless it has it."""
        redact = await self.secrets.load_app_redactor(restore.app)
        note = redact(note)
        await self.store.backups.update_restore(
            restore.id, lambda r: r.model_copy(update={"notes": tuple(dict.fromkeys((*r.notes, note)))})
        )

    async def _end_overwrite(self, restore: Restore, replaced: tuple[VolumeLocation, ...]) -> None:
        def change(stored: Restore) -> Restore:
            stored.require_running()
            return stored.model_copy(update={"incomplete_volumes": (), "replaced_volumes": replaced})

        await self.store.backups.update_restore(restore.id, change)

    async def _list_saved(self, restore: Restore) -> dict[str, BackupPart]:
        if not restore.previous_backup_id:
            return {}
        (backup := await self.store.backups.get(restore.previous_backup_id)).require_complete()
        return {part.volume: part for part in backup.parts}

    async def _record_volumes(self, restore: Restore, volumes: Iterable[StagedVolume]) -> None:
        """Record where volumes are, so that every later plan places their components there."""
        records = [VolumeRecord(app=restore.app, epoch=restore.epoch, **dict(each.location)) for each in volumes]
        await self.store.volumes.record(records)

    async def _add_volumes(self, restore: Restore, holder: DataInstance, parts: Sequence[BackupPart]) -> DataInstance:
        """Give a holder that is not deployed the volumes of its spec and its image, whether or not they exist."""
        spec, provider = holder.spec, self.providers.get(holder.instance.provider_id)
        is_named = any(part.component == spec.component or spec.can_mount(part.volume) for part in parts)
        if not (is_named or holder.is_replicable):
            return holder
        if holder.is_server:
            try:
                await deliver_image(provider, self.images, spec.image, spec.image_pin, spec.project)
            except ImageUnavailable as error:
                # Only a deployment builds an image.
                await self.add_note(restore, f"No scratch instance of {spec.component} can start. {error.message}")
                holder = replace(holder, is_server=False, commands=None)
        image_paths = await self._list_image_paths(holder)
        keys = [*map_volume_paths(spec, image_paths or ()).values()]
        if image_paths is None:
            keys += [*holder.instance.volumes, *(part.volume for part in parts if spec.can_mount(part.volume))]
        return holder.with_volumes(keys)

    async def _stage_empty_volumes(
        self, restore: Restore, members: Sequence[DataInstance], staged: Sequence[StagedVolume]
    ) -> list[StagedVolume]:
        """Return an empty scratch volume for each existing volume of the members that get no data."""
        found, filled = [], {volume.key for volume in staged}
        for member in (each for each in members if filled.isdisjoint(each.keys)):
            provider_id, paths = member.instance.provider_id, map_volume_paths(member.spec, ())
            existing = await self.helpers.list_volume_keys(restore.app, provider_id)
            await self._prepare_scratch(restore, member)
            for key in (key for key in member.keys if key in existing):
                scratch = derive_scratch_key(restore.scratch_component, key)
                async with self.helpers.open(_build_helper(restore, provider_id, [scratch])) as mounted:
                    checksum = await mounted.select(scratch).compute_checksum()
                path = next((path for path in paths if paths[path] == key), "")
                found.append(
                    StagedVolume(
                        provider_id=provider_id, key=key, scratch_key=scratch, sha256=checksum.sha256, path=path
                    )
                )
        return found

    async def _list_image_paths(self, holder: DataInstance) -> list[str] | None:
        images = get_image_store(self.providers.get(holder.instance.provider_id))
        return await list_spec_volume_paths(images, holder.spec) if images and holder.spec.image else None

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
    ) -> dict[str, SqliteReport]:
        """Extract archives into scratch volumes, and return the state of the databases in each."""
        reports = {}
        for part in parts:
            key = derive_scratch_key(restore.scratch_component, part.volume)
            helper = _build_helper(restore, holder.instance.provider_id, [key], holder.spec.resources.storage_bytes)
            async with (
                self.helpers.open(helper, holder.spec) as mounted,
                aclosing(repository.read(part.stream)) as data,
            ):
                await mounted.import_archive(key, data)
                reports[part.volume] = await mounted.check_sqlite(key)
        return reports

    async def _run_scratch_instance(
        self,
        restore: Restore,
        holder: DataInstance,
        paths: Mapping[str, str],
        repository: ResticRepository,
        parts: Sequence[BackupPart],
        *,
        with_settings: bool = True,
    ) -> None:
        """Start a copy of the instance, load the dump if there is one, check its health, and remove it.

        If the server does not start with the settings in the dump, the dump is loaded again without them.
        """
        provider, component = self.providers.get(holder.instance.provider_id), restore.scratch_component
        keys = [derive_scratch_key(component, key) for key in holder.keys]
        # As a helper, it is neither healed nor taken for an orphan, and is removed after a crash.
        helper = _build_helper(restore, provider.info.id, keys).model_copy(update={"purpose": "scratch"})
        epoch, filled = (await self.store.apps.get(restore.app)).epoch, [part.volume for part in parts]
        spec = build_scratch_spec(holder.spec, paths, filled, name=helper.name, component=component, epoch=epoch)
        if holder.is_member:
            resource = await self.store.resources.get(restore.app)
            server = render_single_server(self.catalog.get_type_of(resource), resource.name, resource.settings)
            spec = build_server_spec(spec, server)
        dump, is_loaded = next((part for part in parts if not part.volume), None), False
        if with_settings:
            flag = EnvVar(name="IARNET_RESTORE_SETTINGS" if dump else "IARNET_RESTORE_FILES", value="1")
            spec = spec.model_copy(update={"env": (*spec.env, flag)})
        await self.store.volume_helpers.record(helper)
        try:
            await self.firewall.prepare_start(provider, holder.spec)
            await provider.wait_ready(spec, "healthy", await provider.deploy(spec))
            fault_injection.crash_if_fault_armed("backup.scratch-started")
            if holder.commands and dump:
                await _wait_for_port(provider, spec)
                async with aclosing(repository.read(dump.stream)) as data:
                    warnings = await load_dump(require_exec(provider), spec, holder.commands.restore, data)
                for warning in warnings:
                    await self.add_note(restore, warning)
                # The second start shows that the volumes hold the data.
                await _stop_cleanly(provider, spec)
                is_loaded = True
                await provider.wait_ready(spec, "healthy", await provider.restart(spec.name))
            elif holder.rotate and _has_other_secrets(holder, parts):
                await self._set_password(restore, holder, spec)
            await _stop_cleanly(provider, spec)
        except InstanceFailed as error:
            await self.attach_logs(error, provider, spec)
            if is_loaded and with_settings:
                await self._prepare_scratch(restore, holder)
                await self._extract(restore, holder, repository, [part for part in parts if part.volume])
                await self._run_scratch_instance(restore, holder, paths, repository, parts, with_settings=False)
                note = f"{holder.spec.component} gets default settings, because it does not start with the backup's:"
                await self.add_note(restore, " ".join((note, error.message, *error.log[-3:])))
                return
            raise BackupError(
                f"A scratch instance of {holder.spec.component} did not become healthy: {error.message}",
                where=restore.app,
                hint="Check that the component's version and settings match those at the time of the backup.",
                log=error.log,
            ) from error
        await self.helpers.remove(helper)

    async def _set_password(self, restore: Restore, holder: DataInstance, spec: InstanceSpec) -> None:
        """Replace the password in the files of a scratch instance with the one that the clients have now."""

        async def send_line() -> AsyncIterator[bytes]:
            yield b"\n"

        runner = require_exec(self.providers.get(holder.instance.provider_id))
        try:
            await load_dump(runner, spec, holder.rotate or (), send_line())
        except BackupError as error:
            # The command may not suit a server that its user has configured, whose password may well be the same.
            if not await self.store.resources.find(spec.app):
                await self.add_note(restore, _describe_old_passwords(restore, holder))
                return
            message = f"The files in the backup have another password than {spec.app}, and it cannot be changed."
            hint = "Restore a backup that holds a dump, or read this one with restic."
            raise BackupError(message, where=spec.app, hint=hint, log=error.log) from error

    async def _list_staged(
        self, restore: Restore, holder: DataInstance, paths: Mapping[str, str], parts: Sequence[BackupPart]
    ) -> list[StagedVolume]:
        """Return the extracted volumes, and after a dump, those in which the server has stored anything."""
        provider_id = holder.instance.provider_id
        existing = await self.helpers.list_volume_keys(restore.app, provider_id)
        files = [part.volume for part in parts if part.volume]
        wanted = files if len(files) == len(parts) else holder.keys
        keys = {derive_scratch_key(restore.scratch_component, key): key for key in wanted}
        keys = {scratch: key for scratch, key in keys.items() if key in files or scratch in existing}
        staged = []
        if keys:
            helper = _build_helper(restore, provider_id, keys).model_copy(update={"writable": False})
            async with self.helpers.open(helper) as mounted:
                for scratch, key in keys.items():
                    checksum = await mounted.select(scratch).compute_checksum()
                    if key in files or checksum.size_bytes:
                        place = {"provider_id": provider_id, "key": key, "scratch_key": scratch}
                        path = next((path for path in paths if paths[path] == key), "")
                        claim = {"path": path, "storage_bytes": holder.spec.resources.storage_bytes}
                        staged.append(StagedVolume.model_validate({"sha256": checksum.sha256, **place, **claim}))
        if len(staged) < len(parts):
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


def _describe_old_passwords(restore: Restore, holder: DataInstance) -> str:
    return (
        f"The files of {holder.spec.component} hold the passwords from the time of the backup. If it refuses its "
        f"clients, create a copy that has those, with `iarnet backups restore {restore.backup_id} --as NEW_NAME`."
    )


def _list_notes(restore: Restore, holder: DataInstance, parts: Sequence[BackupPart]) -> list[str]:
    files = [part for part in parts if part.volume]
    notes = [f"Files in {part.volume} changed while the backup was made." for part in files if not part.is_consistent]
    # The types without a dump command take their password from the environment at every start.
    if holder.commands and not holder.rotate and len(files) == len(parts) and _has_other_secrets(holder, files):
        notes.append(_describe_old_passwords(restore, holder))
    return notes
