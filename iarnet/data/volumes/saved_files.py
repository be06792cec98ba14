"""Saving, restoring and deleting the files that instances have written outside their volumes (decision 0263)."""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import aclosing, asynccontextmanager, suppress
from dataclasses import dataclass
from datetime import timedelta
from typing import IO, NamedTuple

from iarnet.data.volumes.lifecycle import VolumeHelpers
from iarnet.data.volumes.mounts import MountedVolumes
from iarnet.errors import IarnetError, InvalidInput, NotFound, ProviderRefused, StaleEpoch
from iarnet.models.app import AppEvent
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.plan import WARNING_PREFIX
from iarnet.models.quantity import format_size
from iarnet.models.retention import RetentionPolicy
from iarnet.models.volume import VolumeRecord, build_volume_key
from iarnet.models.volume_helper import HelperVolume, VolumeHelper
from iarnet.models.written_files import (
    AUTO_VOLUMES_FIELD,
    FileHandling,
    FileQuery,
    FileScan,
    SavedFiles,
    build_kept_name,
    derive_saved_files_id,
    is_within,
)
from iarnet.planning.written_files import (
    ALL_DATA,
    describe_pending_data,
    describe_saved_files,
    describe_written_files,
    find_volume,
)
from iarnet.providers.base import Providers, WrittenFiles
from iarnet.providers.capabilities import get_file_reader, get_written_files, require_written_files
from iarnet.providers.file_archive import CHUNK_BYTES, open_spool
from iarnet.providers.pod_files import PodFiles
from iarnet.providers.written_paths import is_covered
from iarnet.store.base import Clock, Store

_EXPORT_TIMEOUT_S = 120.0
_FULL_ARCHIVES_PER_APP = 10
_POD_SCAN_TIMEOUT_S = 30.0
_POD_EXPORT_ATTEMPTS = 3


class SaveResult(NamedTuple):
    """Whether the instance had to be killed, whether its container must stay, and a warning for the user."""

    was_killed: bool = False
    is_kept: bool = False
    note: str = ""


@dataclass(frozen=True)
class FileSaver:
    """Saves the written files of instances on this node's providers, and copies them into volumes."""

    store: Store
    providers: Providers
    helpers: VolumeHelpers
    policy: RetentionPolicy
    clock: Clock

    async def save(
        self, instance: Instance, epoch: int, handling: FileHandling | None = None, deployment_id: str = ""
    ) -> SaveResult:
        """Stop an instance and save its files, so that its name can be removed. Idempotent.

        If they cannot be archived, the container is kept under another name. After an error, it must not be removed.
        A pod's files end with it, so they are saved while it still runs.
        """
        files, handling = get_file_reader(self.providers.get(instance.provider_id)), handling or FileHandling()
        if files is None or handling.discard:
            return SaveResult()
        try:
            if isinstance(files, PodFiles):
                scan = await _scan_pod(files, instance, handling)
            else:
                scan = await _scan(files, instance.name, FileQuery(include=handling.restore, stop_epoch=epoch))
        except NotFound:
            return SaveResult()
        if not (scan.directories or scan.problem):
            return SaveResult(scan.was_killed)
        carried = scan.select_data(handling.carry)
        saved = self._build_record(instance, scan, deployment_id)
        saved = saved.model_copy(update={"carried": carried, "pending": tuple(carried)})
        if isinstance(files, PodFiles):
            if problem := await self._archive_pod(files, saved, handling):
                return SaveResult(note=problem)
        elif problem := scan.problem or await self._archive(files, saved, handling.restore):
            saved = saved.model_copy(update={"storage": "container"})
            await self.store.saved_files.put(saved)
            try:
                await files.keep_container(instance.name, epoch, saved.id)
            except NotFound:
                await self.store.saved_files.delete(saved.id)
                return SaveResult(scan.was_killed)
        left = tuple(each for each in scan.list_remaining(handling.carry) if not is_covered(each, handling.restore))
        shown = saved.model_copy(update={"directories": left})
        note = (
            describe_saved_files(shown, is_final=handling.is_final, problem=problem) if left or scan.problem else ""
        )
        if carried:
            event = " ".join(filter(None, (note, describe_pending_data(saved))))
            note = event if handling.carry == ALL_DATA else note
        else:
            event = describe_saved_files(saved, is_final=handling.is_final, problem=problem)
        await self._add_event(saved, event)
        return SaveResult(scan.was_killed, bool(problem), note)

    async def prepare(self, provider_id: str, handling: FileHandling | None) -> None:
        """Get the image that copies data into volumes, while the instance still serves. Raises `ImageUnavailable`."""
        if handling and (handling.restore or handling.carry not in ((), ALL_DATA)):
            await self.helpers.ensure_image(provider_id)

    @asynccontextmanager
    async def guard_adoption(self, provider_id: str, spec: InstanceSpec, deployment_id: str) -> AsyncIterator[None]:
        """Archive a stopped instance's files for a block that starts it, in case the provider replaces it instead."""
        provider, name, saved = self.providers.get(provider_id), spec.name, None
        files = get_written_files(provider)
        if files and (before := await provider.inspect(name)) and before.state == "exited":
            scan = await _scan(files, name, FileQuery())
            saved = self._build_record(before, scan, deployment_id) if scan.directories else None
            if scan.problem or (saved and await self._archive(files, saved, ())):
                saved = None
                await self._start_or_keep(before, spec, deployment_id)
        yield
        if saved and (after := await provider.inspect(name)):
            if derive_saved_files_id(after.app, provider_id, after.id) == saved.id:
                await self.store.saved_files.delete(saved.id)
            else:
                await self._add_event(saved, describe_saved_files(saved, is_final=False))

    async def restore(
        self, spec: InstanceSpec, provider_id: str, handling: FileHandling, *, workflow_id: str, run_id: str
    ) -> list[str]:
        """Copy a component's saved files into the volumes of its next instance, and return warnings. Idempotent.

        The newest version of a file gets its name, unless the volume has one. Other versions are set aside.

        Raises:
            InvalidInput: A directory is not in a writable volume.
            IarnetError: As `VolumeHelpers.start` and `AgentCall.run`.
        """
        if await self.providers.get(provider_id).inspect(spec.name):
            return []  # an earlier attempt has got further, and the instance uses the volume
        notes: list[str] = []
        pending = (
            path
            for each in await self._list_records(spec)
            for path in each.pending
            if is_covered(each.carried[path], handling.carry)
        )
        for directory in dict.fromkeys((*handling.restore, *pending)):
            is_requested = directory in handling.restore
            volume = find_volume(spec.volumes, directory)
            if volume is None or volume.read_only or volume.seed == "file":
                message = f"{directory} is not in a writable volume of {spec.component}."
                raise InvalidInput(message, where=directory, hint="Choose another directory.")
            key = build_volume_key(spec.component, volume)
            helper = VolumeHelper(
                app=spec.app,
                provider_id=provider_id,
                volumes=(HelperVolume(key=key, path=volume.path),),
                workflow_id=workflow_id,
                run_id=run_id,
                purpose=f"files of {spec.component}",
                writable=True,
            )
            records = await self._list_records(spec)
            sources = [
                each for each in records if (_has(each, directory) if is_requested else directory in each.pending)
            ]
            if sources:
                async with self.helpers.open(helper, spec) as mounted:
                    await self.store.volumes.record([VolumeRecord(app=spec.app, key=key, provider_id=provider_id)])
                    notes += [
                        await self._merge(mounted, each, directory, is_requested=is_requested) for each in sources
                    ]
            elif is_requested:
                notes.append(f"{spec.component} has no written or saved files in {directory}.")
        return [WARNING_PREFIX + note for note in notes if note]

    async def _list_records(self, spec: InstanceSpec) -> list[SavedFiles]:
        records = await self.store.saved_files.list(spec.app)
        return [each for each in records if each.component == spec.component and each.is_available]

    async def _start_or_keep(self, stopped: Instance, spec: InstanceSpec, deployment_id: str) -> None:
        """Leave the provider no container to replace, because its files have no other copy."""
        if spec.is_completed_by(stopped):
            return
        if spec.kind != "job" and spec.devices in ((), stopped.devices):
            with suppress(NotFound):  # its network is gone
                await self.providers.get(stopped.provider_id).restart(stopped.name)
                return
        await self.save(stopped, spec.epoch, deployment_id=deployment_id)

    async def _merge(self, mounted: MountedVolumes, saved: SavedFiles, directory: str, *, is_requested: bool) -> str:
        include = (directory,) if is_requested else ()
        try:
            async with aclosing(read_saved_files(self.store, self.providers, saved, include)) as chunks:
                conflicts = await mounted.merge_archive(directory, chunks, source=saved.id)
        except NotFound:
            return f"The saved files of {saved.instance} no longer exist."
        restored = tuple(each for each in saved.directories if each in saved.restored or is_within(each, directory))
        pending = tuple(each for each in saved.pending if not is_within(each, directory))
        await self.store.saved_files.update(saved.model_copy(update={"restored": restored, "pending": pending}))
        return conflicts and f"Some files of {saved.instance} differ from newer ones. They are in {conflicts}."

    def _build_record(self, instance: Instance, scan: FileScan, deployment_id: str) -> SavedFiles:
        return SavedFiles(
            id=derive_saved_files_id(instance.app, instance.provider_id, instance.id),
            app=instance.app,
            component=instance.component,
            instance=instance.name,
            provider_id=instance.provider_id,
            deployment_id=deployment_id,
            storage="archive",
            directories=scan.directories,
            size_bytes=scan.size_bytes,
            saved_at=self.clock(),
            expires_at=self.clock() + timedelta(days=self.policy.saved_files_days),
        )

    async def _archive_pod(self, files: PodFiles, saved: SavedFiles, handling: FileHandling) -> str:
        """Archive a running pod's files. Return a warning if they are lost, or "".

        Raises:
            ProviderRefused: Files that the next instance is to get could not be saved.
        """
        for _ in range(_POD_EXPORT_ATTEMPTS):  # the program may write while they are read
            if not (problem := await self._archive(files, saved, handling.restore)):
                return ""
        subject = f"{describe_written_files(saved.component, saved.directories, saved.size_bytes)} {problem}"
        if saved.carried or handling.restore:
            raise ProviderRefused(
                f"{subject}, so the instance keeps running.",
                where=saved.instance,
                component=saved.component,
                hint="Try again when it is idle, or raise the node's `retention.saved_files_bytes`. To give up the "
                f"files, run `iarnet deploy {saved.app} --set {saved.component}.{AUTO_VOLUMES_FIELD}=false "
                "--keep-containers`.",
            )
        await self._add_event(saved, note := f"{WARNING_PREFIX}{subject}, so they are deleted with the pod.")
        return note

    async def _archive(self, files: WrittenFiles | PodFiles, saved: SavedFiles, include: tuple[str, ...]) -> str:
        """Store an archive of the files. Return why that is impossible, or ""."""
        limit = self.policy.saved_files_bytes
        too_large = f"They exceed {format_size(limit)}B"
        if saved.size_bytes > limit:
            return too_large
        others = [each for each in await self.store.saved_files.list(saved.app) if each.id != saved.id]
        if sum(each.size_bytes for each in others if each.storage == "archive") >= _FULL_ARCHIVES_PER_APP * limit:
            return f"{saved.app} already has {format_size(_FULL_ARCHIVES_PER_APP * limit)}B of saved files"
        try:
            with open_spool() as spool:
                export = aclosing(files.export_files(saved.instance, include))
                async with asyncio.timeout(_EXPORT_TIMEOUT_S), export as chunks:
                    async for chunk in chunks:
                        # The reported size lacks the headers, and may come from a peer.
                        if spool.tell() + len(chunk) > limit:
                            return too_large
                        await asyncio.to_thread(spool.write, chunk)
                stored = saved.model_copy(update={"size_bytes": spool.tell()})
                await self.store.saved_files.put(stored, _read_spool(spool))
        except TimeoutError:
            return f"Saving them took more than {_EXPORT_TIMEOUT_S:g} s"
        except (IarnetError, OSError) as error:
            return f"Saving them failed ({error.message if isinstance(error, IarnetError) else error.strerror})"
        return ""

    async def _add_event(self, saved: SavedFiles, note: str) -> None:
        subject = {"app": saved.app, "component": saved.component, "instance": saved.instance}
        event = {"time": self.clock(), "kind": "files.saved", "message": note.removeprefix(WARNING_PREFIX)}
        await self.store.events.add(AppEvent.model_validate(subject | event))


def read_saved_files(
    store: Store, providers: Providers, saved: SavedFiles, include: tuple[str, ...] = ()
) -> AsyncGenerator[bytes, None]:
    """Stream saved files as an untrusted tar archive. Raises `NotFound`, or as `WrittenFiles.export_files`."""
    if saved.storage != "container":
        return store.saved_files.read_archive(saved.id)
    return require_written_files(providers.get(saved.provider_id)).export_files(build_kept_name(saved.id), include)


async def delete_saved_files(store: Store, providers: Providers, saved: SavedFiles) -> None:
    """Remove the kept container, unless its provider was removed, and then the record. Raises `IarnetError`."""
    if saved.storage == "container" and saved.provider_id in {s.info.id for s in await store.providers.list_states()}:
        await providers.get(saved.provider_id).remove(build_kept_name(saved.id), 0)
    await store.saved_files.delete(saved.id)


async def expire_saved_files(store: Store, saved: SavedFiles) -> None:
    """Delete an archive now, or leave a kept container to the next `Prune` of its provider's node."""
    if saved.storage == "container":
        await store.saved_files.update(saved.model_copy(update={"expires_at": saved.saved_at}))
    else:
        await store.saved_files.delete(saved.id)


async def _scan(files: WrittenFiles, name: str, query: FileQuery) -> FileScan:
    """Turn a permanent error into a problem, so that the change can end by keeping the container."""
    try:
        return await files.scan_files(name, query)
    except IarnetError as error:
        if error.retryable or isinstance(error, NotFound | StaleEpoch):
            raise
        return FileScan(problem=f"Listing them failed ({error.message[:400]})")


async def _scan_pod(files: PodFiles, instance: Instance, handling: FileHandling) -> FileScan:
    """Scan a pod. Unless its files are expected in a volume, a node that does not answer must not block a repair."""
    if instance.state != "running":
        return FileScan()
    scan = files.scan_files(instance.name, FileQuery(include=handling.restore))
    if handling.restore or handling.carry not in ((), ALL_DATA):
        return await scan
    with suppress(IarnetError, TimeoutError):
        return await asyncio.wait_for(scan, _POD_SCAN_TIMEOUT_S)
    return FileScan()


def _has(saved: SavedFiles, directory: str) -> bool:
    overlaps = any(is_within(each, directory) for each in saved.directories)
    return overlaps or not saved.directories or is_covered(directory, saved.directories)


async def _read_spool(spool: IO[bytes]) -> AsyncIterator[bytes]:
    spool.seek(0)
    while chunk := await asyncio.to_thread(spool.read, CHUNK_BYTES):
        yield chunk
