"""Prepares the named volumes of attempts, and keeps the cached copies that read-only mounts use (decision 0315)."""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from datetime import timedelta
from secrets import token_hex
from weakref import WeakValueDictionary

import structlog

from iarnet.data.volumes.lifecycle import VolumeHelpers
from iarnet.data.volumes.mounts import (
    MountedVolumes,
    index_target,
    require_equal_checksums,
    send_changes,
    track_progress,
)
from iarnet.errors import (
    IarnetError,
    InsufficientCapacity,
    ProviderError,
    ProviderUnavailable,
    StoreUnavailable,
    VolumeFull,
)
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.names import NAMED_VOLUME_KEY
from iarnet.models.provider import ProviderState
from iarnet.models.quantity import format_size
from iarnet.models.resources import MIB
from iarnet.models.task import ACTIVE_STATES, Task, TaskLogLine
from iarnet.models.task_volumes import COPY_COMPONENT, VolumeCopy, VolumeStatus
from iarnet.models.volume_helper import CopyResult, HelperVolume, VolumeHelper, VolumeScan
from iarnet.models.workload import TASK_APP, TASK_EPOCH
from iarnet.providers.base import AdmissionControl, Provider
from iarnet.runtime import fault_injection
from iarnet.runtime.controllers import IDLE_S, Controller
from iarnet.scheduling.placement.volumes import describe_mount_problem, find_volume_obstacle
from iarnet.scheduling.queue.task_lifecycle import build_task_instance
from iarnet.store.base import Clock, Store
from iarnet.store.named_volumes import load_volume_status, require_named_volume
from iarnet.tasks.base import TaskPolicy

_RETENTION = timedelta(days=1)
_CLEANUP_INTERVAL_S = 5.0
_MAX_PASSES = 3
# For the file system of a cluster's claim, and for directories, which a measurement leaves out.
_SPARE_BYTES = 64 * MIB

log = structlog.get_logger()


@dataclass(frozen=True)
class _Request:
    """An attempt that needs a copy of `volume` on `provider`."""

    task: Task
    provider: Provider
    volume: ManagedResource
    status: VolumeStatus

    @property
    def provider_id(self) -> str:
        return self.provider.info.id

    def build_helper(self, app: str, provider_id: str, key: str) -> VolumeHelper:
        volumes, purpose = (HelperVolume(key=key),), f"copy {self.volume.name} for {self.task.id}"
        return VolumeHelper(
            app=app,
            provider_id=provider_id,
            volumes=volumes,
            workflow_id=self.task.workflow_id,
            run_id="",
            purpose=purpose,
        )


@dataclass(kw_only=True)
class VolumeCopies:
    """The copies on this node's providers. Unused ones are deleted from a disk with less than `min_free_bytes`."""

    store: Store
    helpers: VolumeHelpers
    policy: TaskPolicy
    clock: Clock
    min_free_bytes: int

    def __post_init__(self) -> None:
        self._locks: WeakValueDictionary[tuple[str, str], asyncio.Lock] = WeakValueDictionary()

    async def prepare(self, task: Task, provider: Provider) -> Task:
        """Check each named volume of a starting task, and copy it if necessary. See `NamedVolumes.prepare`."""
        for mount in task.spec.volumes:
            if not mount.name or mount.name in task.attempts[-1].volume_copies:
                continue
            volume = await require_named_volume(self.store, task.project, mount.name)
            status = await load_volume_status(self.store, volume, await self.store.providers.list_states())
            # The volume may have changed since the task was placed.
            if obstacle := find_volume_obstacle([mount], {volume.name: status}):
                raise InsufficientCapacity(f"Volume {obstacle}.", where=volume.name)
            if problem := describe_mount_problem(mount, status, provider.info):
                raise InsufficientCapacity(f"The {task.kind} {problem}.", where=volume.name)
            if not mount.read_only:
                await self._mark_outdated(volume.name)
            elif status.provider_id != provider.info.id or not provider.info.capabilities.shared_volumes:
                task = await self._mount_copy(_Request(task, provider, volume, status))
        return task

    @property
    def controller(self) -> Controller:
        """The controller that deletes the copies which are no longer worth their space."""
        return Controller("volume-copies", self.clean_up, interval_s=_CLEANUP_INTERVAL_S, wake_on={"resource"})

    async def clean_up(self) -> float:
        """Delete the unused copies that are a day old, on a full disk, or of a deleted volume. Return the pause."""
        if not (copies := await self.store.volumes.list_copies()):
            return IDLE_S
        states = {state.info.id: state for state in await self.store.providers.list_states()}
        for copy in copies:
            if (state := states.get(copy.provider_id)) is None:  # if the provider returns, the janitor deletes it
                await self.store.volumes.delete_copy(copy.key)
            elif state.status == "active":
                await self._review(copy, state)
        return IDLE_S

    async def _review(self, listed: VolumeCopy, state: ProviderState) -> None:
        if (lock := self._get_lock(listed.volume, listed.provider_id)).locked():
            return
        async with lock:
            copy = next((each for each in await self.store.volumes.list_copies() if each.key == listed.key), None)
            if copy is None:
                return
            if copy.key in await self._list_used_keys():
                await self._save(copy, used_at=self.clock())
                return
            volume = await self.store.resources.find(copy.volume)
            total, free = state.capacity.total.storage_bytes, state.capacity.available.storage_bytes
            if (
                volume is None
                or volume.created_at != copy.volume_created_at
                or self.clock() - copy.used_at > _RETENTION
                or free < min(self.min_free_bytes, total // 10)
            ):
                await self._delete(copy)

    async def _mount_copy(self, request: _Request) -> Task:
        """Select or fill a copy, and record it in the attempt before another attempt can change or delete it."""
        name = request.volume.name
        await self._report(request.task, f"Preparing a copy of volume {name} on {request.provider_id}.")
        async with self._get_lock(name, request.provider_id):
            copy, note = await self._update_copy(request)
            await self._save(copy, used_at=self.clock())
            if note:
                await self._add_note(request.task, note)

            def mount(task: Task) -> Task:
                copies = task.attempts[-1].volume_copies | {name: copy.key}
                return task.update_attempt(volume_copies=copies).model_copy(update={"message": ""})

            return await self.store.tasks.update(request.task.id, mount)

    async def _update_copy(self, request: _Request) -> tuple[VolumeCopy, str]:
        """Return a complete copy, and a note for the task's log if it may differ from the volume."""
        name, source_id = request.volume.name, request.status.provider_id
        copies = await self._list_copies(request)
        complete = sorted((each for each in copies if each.completed_at), key=lambda each: str(each.completed_at))
        async with AsyncExitStack() as stack:
            try:
                if not request.status.is_reachable:
                    raise ProviderUnavailable(f"Provider {source_id} is unreachable.", where=source_id)
                helper = request.build_helper(name, source_id, NAMED_VOLUME_KEY)
                scan = await (source := await stack.enter_async_context(self.helpers.open(helper))).scan()
            except StoreUnavailable:
                raise
            except IarnetError as error:
                if not complete:
                    raise
                made = f"{complete[-1].completed_at:%Y-%m-%d %H:%M:%S} UTC"
                return complete[-1], f"Using the copy of volume {name} from {made}. {error.message}"
            if equal := await _find_equal_copy(source, scan, complete):
                return equal, ""
            used = await self._list_used_keys()
            copy, is_stable = await self._fill(request, source, next((c for c in copies if c.key not in used), None))
        await self._mark_outdated(name, copy.sha256)
        return copy, "" if is_stable else f"Volume {name} kept changing while it was copied."

    async def _fill(
        self, request: _Request, source: MountedVolumes, unused: VolumeCopy | None
    ) -> tuple[VolumeCopy, bool]:
        """Update an unused copy or make a new one. Return it, and whether the source stayed the same meanwhile."""
        size = (await source.measure()).used_bytes
        try:
            return await self._transfer(request, source, unused, size)
        except VolumeFull:
            # A cluster's claim cannot grow, and other copies may take the space.
            if not await self._delete_unused(request.provider_id):
                raise
        return await self._transfer(request, source, None, size)

    async def _transfer(
        self, request: _Request, source: MountedVolumes, unused: VolumeCopy | None, size: int
    ) -> tuple[VolumeCopy, bool]:
        copy = unused or VolumeCopy(
            key=f"{COPY_COMPONENT}/{token_hex(8)}",
            volume=request.volume.name,
            volume_created_at=request.volume.created_at,
            provider_id=request.provider_id,
            used_at=self.clock(),
        )
        is_cluster = isinstance(request.provider, AdmissionControl)
        copy = await self._save(copy, completed_at=None, used_at=self.clock())
        try:
            async with self._open_target(request, copy.key, size) as target:
                space = await target.measure()
                # Other workloads share the disk of an engine, but not a cluster's claim.
                needed = size - space.used_bytes
                if needed + (0 if is_cluster else min(needed, self.min_free_bytes)) > space.free_bytes:
                    raise _build_full_error(request, size)
                scan, sent = await self._send(request, source, target, size)
                require_equal_checksums(sent.checksum, await target.compute_checksum(), request.provider_id)
        except VolumeFull:
            await self._delete(copy)
            if unused:
                return await self._transfer(request, source, None, size)
            raise
        # The checksum that is sent to a helper without root leaves out the owners.
        sha256 = (await source.compute_checksum() if is_cluster else sent.checksum).sha256
        is_stable = (await source.scan()).versions == scan.versions
        versions = scan.versions if is_stable and scan.is_idle else ""
        filled = {"completed_at": self.clock(), "versions": versions, "sha256": sha256 if is_stable else ""}
        return copy.model_copy(update=filled | {"is_current": True}), sent.is_stable

    async def _send(
        self, request: _Request, source: MountedVolumes, target: MountedVolumes, size: int
    ) -> tuple[VolumeScan, CopyResult]:
        """Send what differs, and again if the source has changed meanwhile or the connection was lost."""
        subject, total = f"Copying volume {request.volume.name} to {request.provider_id}", format_size(size)
        await self._report(request.task, f"{subject}: {total}B.")
        async with track_progress(
            lambda count: self._report(request.task, f"{subject}: {format_size(min(count, size))}B of {total}B."),
            lambda: fault_injection.crash_if_fault_armed("volume-copy.transferring"),
        ) as on_progress:
            for remaining in reversed(range(_MAX_PASSES)):
                try:
                    await index_target(source, target)
                    scan, sent = await source.scan(), await send_changes(source, target, on_progress)
                except InsufficientCapacity:
                    raise _build_full_error(request, size) from None
                except ProviderError as error:
                    if not (remaining and error.retryable):
                        raise
                    continue
                if sent.is_stable:
                    break
        return scan, sent

    @asynccontextmanager
    async def _open_target(self, request: _Request, key: str, size: int) -> AsyncIterator[MountedVolumes]:
        task, provider = request.task, request.provider
        claim_bytes = size + size // 10 + _SPARE_BYTES if isinstance(provider, AdmissionControl) else 0
        helper = request.build_helper(TASK_APP, request.provider_id, key)
        helper = helper.model_copy(update={"writable": True, "storage_bytes": claim_bytes})
        reader = build_task_instance(task, self.policy.owner, 0)
        async with AsyncExitStack() as stack:
            try:
                target = await stack.enter_async_context(self.helpers.open(helper, reader))
            except InsufficientCapacity:
                if not provider.info.node_id:
                    raise
                # The task's own reservation may take all that the owner lends. Its deployment reserves again.
                await provider.remove(task.attempts[-1].instance, TASK_EPOCH)
                target = await stack.enter_async_context(self.helpers.open(helper, reader))
            yield target

    async def _list_copies(self, request: _Request) -> list[VolumeCopy]:
        """Return the volume's copies that exist on the provider, and forget those that do not."""
        wanted = request.volume.name, request.volume.created_at, request.provider_id
        recorded = await self.store.volumes.list_copies()
        copies = [each for each in recorded if (each.volume, each.volume_created_at, each.provider_id) == wanted]
        existing = await self.helpers.list_volume_keys(TASK_APP, request.provider_id) if copies else set()
        for missing in (each for each in copies if each.key not in existing):
            await self.store.volumes.delete_copy(missing.key)
        return [each for each in copies if each.key in existing]

    async def _mark_outdated(self, name: str, sha256: str | None = None) -> None:
        """Keep the copies that do not have this checksum from attracting work."""
        for copy in await self.store.volumes.list_copies():
            if copy.volume == name and copy.is_current and copy.sha256 != sha256:
                await self.store.volumes.mark_copy_outdated(copy.key)

    async def _delete_unused(self, provider_id: str) -> bool:
        """Delete the copies on a provider that are neither used nor being prepared. Return whether there were any."""
        deleted = False
        for copy in await self.store.volumes.list_copies():
            if copy.provider_id == provider_id and not (lock := self._get_lock(copy.volume, provider_id)).locked():
                async with lock:
                    deleted |= copy.key not in await self._list_used_keys() and await self._delete(copy)
        return deleted

    async def _delete(self, copy: VolumeCopy) -> bool:
        try:
            await self.helpers.delete_volumes(TASK_APP, copy.provider_id, {copy.key})
        except IarnetError as error:  # a retained container may mount it
            log.info("volume copy not deleted", volume=copy.volume, provider=copy.provider_id, problem=error.message)
            return False
        await self.store.volumes.delete_copy(copy.key)
        return True

    async def _list_used_keys(self) -> set[str]:
        tasks = await self.store.tasks.list_tasks(ACTIVE_STATES)
        return {key for task in tasks for key in task.attempts[-1].volume_copies.values()}

    async def _save(self, copy: VolumeCopy, **changes: object) -> VolumeCopy:
        await self.store.volumes.save_copy(copy := copy.model_copy(update=changes))
        return copy

    async def _report(self, task: Task, message: str) -> None:
        await self.store.tasks.update(task.id, lambda current: current.model_copy(update={"message": message}))

    async def _add_note(self, task: Task, note: str) -> None:
        """Append a line to the task's log. Its time tells the collector that the instance has not written it."""
        attempt, text = task.attempts[-1], f"iarnet: {note}"
        offset = sum(line.offset for line in await self.store.task_logs.read_tail(task.id, 1))
        offset += len(text.encode(errors="replace")) + 1
        line = TaskLogLine(
            offset=offset, attempt=attempt.number, time=attempt.assigned_at, stream="stderr", text=text
        )
        await self.store.task_logs.append(task.id, [line], self.policy.max_log_bytes)

    def _get_lock(self, name: str, provider_id: str) -> asyncio.Lock:
        return self._locks.setdefault((name, provider_id), asyncio.Lock())


async def _find_equal_copy(
    source: MountedVolumes, scan: VolumeScan, copies: Sequence[VolumeCopy]
) -> VolumeCopy | None:
    """Return a copy that equals the source. The source is read only if the times of its files do not prove that."""
    equal = next((each for each in copies if each.versions and each.versions == scan.versions), None)
    if equal or not copies:
        return equal and equal.model_copy(update={"is_current": True})
    sha256 = (await source.compute_checksum()).sha256
    equal = next((each for each in copies if each.sha256 == sha256), None)
    return equal and equal.model_copy(update={"is_current": True, "versions": scan.versions if scan.is_idle else ""})


def _build_full_error(request: _Request, size: int) -> VolumeFull:
    name, id = request.volume.name, request.provider_id
    return VolumeFull(
        f"{id} has no space for a copy of volume {name}, which takes {format_size(size)}B. The volume is unchanged.",
        where=id,
        hint=f"Free up disk space there, or run where the volume is: --provider {request.status.provider_id}.",
    )
