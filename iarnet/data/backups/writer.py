"""Writing the parts of a backup to its target."""

from collections.abc import AsyncGenerator
from contextlib import AsyncExitStack, aclosing

from iarnet.data.backups.dumps import stream_dump
from iarnet.data.backups.inventory import DataInstance, load_data_instances
from iarnet.data.backups.restic import ResticRepository
from iarnet.data.backups.targets import BackupTargets
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.data.volumes.lifecycle import VolumeHelpers
from iarnet.data.volumes.mounts import MountedVolumes
from iarnet.errors import BackupError, Conflict
from iarnet.models.backup import Backup, BackupPart, PartSource
from iarnet.models.change_lock import change_workflow_id
from iarnet.models.volume_helper import HelperVolume, VolumeHelper
from iarnet.providers.base import Providers
from iarnet.providers.capabilities import require_exec
from iarnet.runtime import fault_injection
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
    ) -> None:
        self._store = store
        self._providers = providers
        self._helpers = helpers
        self._targets = targets
        self._catalog = catalog
        self._node = node

    async def open_target(self, backup: Backup) -> ResticRepository:
        """Open a backup's repository, and record it before anything is written there."""
        repository, id = await self._targets.open_for_writing(backup.project, backup.target)
        if backup.repository_id not in ("", id):
            message = f"The backup target {backup.target} was replaced during the backup."
            raise BackupError(message, where=backup.target, hint="Make a new backup.")
        place = {"repository_id": id, "node": self._node}
        await self._store.backups.update(backup.id, lambda stored: stored.model_copy(update=place))
        return repository

    async def save_part(self, backup: Backup, source: PartSource) -> None:
        """Store a part and add it to the backup, unless it is there.

        Raises:
            Conflict: The instance is gone, or a volume changed although its instances were stopped.
            IarnetError: The data could not be read or stored.
        """
        if any((part.component, part.volume) == (source.component, source.volume) for part in backup.parts):
            return
        holder = await find_data_instance(self._store, self._catalog, backup.app, source.instance)
        repository = await self.open_target(backup)
        changed: list[str] = []
        async with AsyncExitStack() as stack:
            if source.volume:
                mounted = await stack.enter_async_context(self._helpers.open(_build_helper(backup, source)))
                path, data = f"{source.volume.replace('/', '.')}.tar", _export(mounted, source, changed)
            else:
                assert holder.commands, "the lock keeps the instance as it was planned"
                runner = require_exec(self._providers.get(source.provider_id))
                path, data = f"{source.component}.dump", stream_dump(runner, holder.spec, holder.commands.dump)
            async with aclosing(data):
                stream = await repository.write(f"{backup.app}.{path}", data, [backup.tag, f"app={backup.app}"])
        fault_injection.crash_if_fault_armed("backup.written")
        part = BackupPart(
            component=source.component,
            volume=source.volume,
            is_consistent=not changed,
            secret_versions=holder.spec.secret_versions,
            stream=stream,
        )
        await self._store.backups.update(backup.id, lambda stored: _add_part(stored, part))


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


async def _export(mounted: MountedVolumes, source: PartSource, changed: list[str]) -> AsyncGenerator[bytes, None]:
    """Stream a volume. If it is in use and its files change meanwhile, append its key to `changed`."""
    has_started = False
    try:
        async with aclosing(mounted.export_archive(source.volume, allow_changes=False)) as chunks:
            async for chunk in chunks:
                has_started = True
                yield chunk
    except Conflict:
        # Before the first chunk, a conflict means that the helper does not run.
        if source.is_stopped or not has_started:
            raise
        changed.append(source.volume)


def _add_part(backup: Backup, part: BackupPart) -> Backup:
    parts = (*(each for each in backup.parts if each.stream.path != part.stream.path), part)
    return backup.model_copy(update={"parts": parts, "size_bytes": sum(each.stream.size_bytes for each in parts)})
