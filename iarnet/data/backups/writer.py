"""Writing the parts of a backup to its target."""

from collections.abc import AsyncGenerator, AsyncIterable
from contextlib import aclosing
from functools import reduce

from iarnet.data.backups.dumps import stream_dump
from iarnet.data.backups.inventory import DataInstance, load_data_instances
from iarnet.data.backups.omissions import describe_omissions
from iarnet.data.backups.restic import ResticRepository
from iarnet.data.backups.targets import BackupTargets
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.data.resources.replication import ask_members, select_member
from iarnet.data.volumes.lifecycle import VolumeHelpers
from iarnet.errors import BackupError, Conflict, IarnetError, ProviderUnavailable
from iarnet.models.backup import Backup, BackupPart, PartSource
from iarnet.models.change_lock import change_workflow_id
from iarnet.models.volume_helper import HelperVolume, VolumeHelper
from iarnet.providers.base import Providers
from iarnet.providers.capabilities import require_exec
from iarnet.runtime import fault_injection
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Store


class BackupWriter:
    """Streams dumps and volumes from the providers of `node` into restic. The caller holds the application's lock."""

    def __init__(
        self,
        store: Store,
        providers: Providers,
        helpers: VolumeHelpers,
        targets: BackupTargets,
        catalog: ResourceCatalog,
        node: str,
        secrets: SecretStore,
    ) -> None:
        self._store = store
        self._providers = providers
        self._helpers = helpers
        self._targets = targets
        self._catalog = catalog
        self._node = node
        self._secrets = secrets

    async def open_target(self, backup: Backup) -> ResticRepository:
        """Open a backup's repository, and record it before anything is written there."""
        repository, id = await self._targets.open_for_writing(backup.project, backup.target)
        if backup.repository_id not in ("", id):
            message = f"The backup target {backup.target} was replaced during the backup."
            raise BackupError(message, where=backup.target, hint="Make a new backup.")
        place = {"repository_id": id, "node": self._node}
        await self._store.backups.update(backup.id, lambda stored: stored.model_copy(update=place))
        return repository

    async def save_dump(self, backup: Backup, source: PartSource) -> bool:
        """Store a dump and add it to the backup. Return False if it failed, so that its volumes must be copied.

        Raises:
            IarnetError: The target or the provider failed, or a dump for which files are no substitute: that of
                an upgrade, or of a replicated resource.
        """
        if source.component in backup.fallbacks or _has_part(backup, source):
            return _has_part(backup, source)
        holder = await find_data_instance(self._store, self._catalog, backup.app, source.instance)
        if holder.is_member:
            holder = await self._select_member(backup)
        repository = await self.open_target(backup)
        errors: list[IarnetError] = []
        try:
            async with aclosing(self._dump(holder, errors)) as data:
                part = await write_part(repository, backup, source, holder, data)
        except IarnetError as error:
            if not errors or isinstance(error, ProviderUnavailable) or backup.cause == "upgrade" or holder.is_member:
                raise
            reason = self._secrets.get_redactor(backup.project)(" ".join(error.log[-2:]) or error.message)
            await self._store.backups.update(backup.id, lambda stored: _add_fallback(stored, source, reason))
            return False
        await self._store.backups.update(backup.id, lambda stored: stored.with_parts(part))
        return True

    async def save_part(self, backup: Backup, source: PartSource) -> None:
        """Store a volume whose instances are stopped and add it to the backup, unless it is there.

        Raises:
            Conflict: The instance is gone, or the volume changed.
            IarnetError: The data could not be read or stored.
        """
        if _has_part(backup, source):
            return
        holder = await find_data_instance(self._store, self._catalog, backup.app, source.instance)
        repository = await self.open_target(backup)
        async with (
            self._helpers.open(_build_helper(backup, source)) as mounted,
            aclosing(mounted.export_archive(source.volume, allow_changes=False)) as data,
        ):
            part = await write_part(repository, backup, source, holder, data)
        await self._store.backups.update(backup.id, lambda stored: stored.with_parts(part))

    async def note_omissions(self, backup: Backup) -> None:
        """Add a warning to the running backup of an application for each kind of its data that no backup holds."""
        if backup.status == "running" and not backup.resource:
            holders = await load_data_instances(self._store, self._catalog, backup.app)
            notes = await describe_omissions(self._store, self._providers, backup.app, holders)
            await self._store.backups.update(backup.id, lambda stored: reduce(Backup.with_note, notes, stored))

    async def _select_member(self, backup: Backup) -> DataInstance:
        """Return the primary. Without one, a backup is needed most, so return the best other member and say so."""
        app, template = backup.app, self._catalog.get_type_of(await self._store.resources.get(backup.app)).replication
        assert template, "it has members"
        members, status = await ask_members(self._store, self._providers, app, template)
        member = select_member(app, members, status)
        if not (status.has_quorum and status.primary and status.primary.name == member.component):
            note = f"No primary was reachable, so the dump is from {member.component}. It may lack the latest writes."
            await self._store.backups.update(backup.id, lambda stored: stored.with_note(note))
        return await find_data_instance(self._store, self._catalog, app, member.name)

    async def _dump(self, holder: DataInstance, errors: list[IarnetError]) -> AsyncGenerator[bytes, None]:
        """Stream a dump. Its error is also appended to `errors`, which tells it from one of the target."""
        assert holder.commands, "the lock keeps the instance as it was planned"
        runner = require_exec(self._providers.get(holder.instance.provider_id))
        try:
            async with aclosing(stream_dump(runner, holder.spec, holder.commands.dump)) as chunks:
                async for chunk in chunks:
                    yield chunk
        except IarnetError as error:
            errors.append(error)
            raise


async def write_part(
    repository: ResticRepository, backup: Backup, source: PartSource, holder: DataInstance, data: AsyncIterable[bytes]
) -> BackupPart:
    """Store the data of a part, without adding it to its backup. Raises as `ResticRepository.write`."""
    path = f"{source.volume.replace('/', '.')}.tar" if source.volume else f"{source.component}.dump"
    stream = await repository.write(f"{backup.app}.{path}", data, [backup.tag, f"app={backup.app}"])
    fault_injection.crash_if_fault_armed("backup.written")
    versions = holder.spec.secret_versions
    return BackupPart(component=source.component, volume=source.volume, secret_versions=versions, stream=stream)


async def find_data_instance(store: Store, catalog: ResourceCatalog, app: str, name: str) -> DataInstance:
    """Return an instance that a plan names. Raises `Conflict` if it no longer exists."""
    for each in await load_data_instances(store, catalog, app):
        if each.instance.name == name:
            return each
    raise Conflict(f"The instance {name} no longer exists.", where=name, hint=f"Check `iarnet status {app}`.")


def _build_helper(backup: Backup, source: PartSource) -> VolumeHelper:
    return VolumeHelper(
        app=backup.app,
        provider_id=source.provider_id,
        volumes=(HelperVolume(key=source.volume),),
        workflow_id=change_workflow_id(backup.app),
        run_id=backup.run_id,
        purpose="backup",
    )


def _has_part(backup: Backup, source: PartSource) -> bool:
    return any((part.component, part.volume) == (source.component, source.volume) for part in backup.parts)


def _add_fallback(backup: Backup, dump: PartSource, reason: str) -> Backup:
    """Plan the volumes that a dump covers in its place."""
    if dump.component in backup.fallbacks:
        return backup
    note = f"The dump of {dump.component} failed, so its volumes were copied instead: {reason}"
    planned = backup.planned_parts - 1 + len(dump.covers)
    update = {"fallbacks": (*backup.fallbacks, dump.component), "planned_parts": planned}
    return backup.with_note(note).model_copy(update=update)
