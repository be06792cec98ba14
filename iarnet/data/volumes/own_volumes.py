"""Gives each attempt the files that the previous one has left, and copies them to a backup target (decision 0317)."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import aclosing, asynccontextmanager, suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import partial

import structlog

from iarnet.data.backups.checkpoints import CheckpointStore
from iarnet.data.backups.freeze import freeze_instances
from iarnet.data.volumes.lifecycle import VolumeHelpers
from iarnet.data.volumes.mounts import MountedVolumes, copy_verified
from iarnet.errors import BackupCorrupt, Conflict, IarnetError, NotFound, StoreUnavailable, VolumeUnavailable
from iarnet.models.cloud import MachineRequest
from iarnet.models.instance import InstanceSpec
from iarnet.models.own_volume import DEFAULT_CHECKPOINT_INTERVAL_S, Checkpoint, OwnVolumeLocation
from iarnet.models.task import Task
from iarnet.models.volume import VolumeRecord
from iarnet.models.volume_helper import HelperVolume, VolumeHelper
from iarnet.models.workload import TASK_APP
from iarnet.providers.base import Providers
from iarnet.runtime.controllers import Controller
from iarnet.runtime.local_health import loop_time
from iarnet.scheduling.queue.task_lifecycle import build_task_instance
from iarnet.scheduling.queue.volume_placement import describe_lost_home
from iarnet.store.base import Clock, Store
from iarnet.store.named_volumes import list_leftover_checkpoints
from iarnet.tasks import own_volume as transitions
from iarnet.tasks.base import TaskPolicy
from iarnet.tasks.files import TaskFileService
from iarnet.tasks.janitor import TaskJanitor
from iarnet.tasks.own_volume import find_own_volume, get_volume_state

_CLEANUP_INTERVAL_S = 30.0
_PAUSE_S, _MAX_PAUSE_WAIT_S = 2.0, 60.0
_MIRROR_ATTEMPTS = 3
_PURPOSE = "own-volume"

log = structlog.get_logger()


@dataclass(kw_only=True)
class OwnVolumeKeeper:
    """Implements `OwnVolumes` for the attempts on this node's providers."""

    store: Store
    providers: Providers
    helpers: VolumeHelpers
    checkpoints: CheckpointStore
    files: TaskFileService
    janitor: TaskJanitor
    policy: TaskPolicy
    clock: Clock
    _open_helpers: set[str] = field(default_factory=set, init=False)
    _may_have_helpers: bool = field(default=True, init=False)

    async def prepare(self, task: Task) -> Task:
        """Mount the current volume, move it, restore its newest copy, or create an empty one, in this order."""
        if (current := find_own_volume(task)) is None:
            return await self._mount_empty(await self._add_volume(task), "")
        is_here = current.provider_id == task.attempts[-1].provider_id
        is_reachable = is_here or await self._is_reachable(current.provider_id)
        try:
            if is_reachable and await self._take_over(task, current):
                return await (self._mount_current(task, current) if is_here else self._move(task, current))
        except IarnetError:
            if is_here or not get_volume_state(task).is_copied:
                raise
        return await self._replace(task, current, is_reachable=is_reachable)

    async def copy_periodically(self, task: Task) -> None:
        """Copy the volume of a running attempt at its interval, until cancelled. Return if it has no target."""
        attempt, interval_s = task.attempts[-1], _get_interval_s(task)
        if not (task.spec.checkpoint_target and attempt.volume and attempt.started_at):
            return
        since = max((attempt.started_at, *(each.time for each in get_volume_state(task).checkpoints)))
        await asyncio.sleep(interval_s - (self.clock() - since).total_seconds())
        while True:
            await self.copy(task, is_running=True)
            await asyncio.sleep(interval_s)

    async def copy(self, task: Task, *, is_running: bool) -> None:
        """Copy the volume of the task's last attempt to its target, if it has changed. A failure is only stored."""
        number = task.attempts[-1].number
        try:
            try:
                checkpoint = await self._write_checkpoint(task, is_running=is_running)
            except (IarnetError, OSError) as error:
                cause = error.message if isinstance(error, IarnetError) else f"{error.strerror}."
                log.warning("checkpoint not copied", task=task.id, problem=cause)
                problem = f"The copy to backup target {task.spec.checkpoint_target} failed. {cause}"
                await self._update(task, partial(transitions.record_copy_problem, number=number, problem=problem))
            else:
                record = partial(transitions.record_checkpoint, number=number, checkpoint=checkpoint)
                await self._update(task, partial(record, is_final=not is_running))
        except (StoreUnavailable, NotFound) as error:
            log.warning("checkpoint not recorded", task=task.id, problem=error.message)

    @property
    def controller(self) -> Controller:
        """The controller that saves the checkpoints on idle machines, and deletes unused copies and helpers."""
        return Controller("task-checkpoints", self._clean_up, interval_s=_CLEANUP_INTERVAL_S)

    async def _is_reachable(self, provider_id: str) -> bool:
        states = await self.store.providers.list_states()
        return any(state.info.id == provider_id and state.status != "unreachable" for state in states)

    async def _take_over(self, task: Task, volume: OwnVolumeLocation) -> bool:
        """Stop the instances that were given up and may still write to a volume. Return whether it exists."""
        for each in task.attempts:
            if each != task.active_attempt and each.exit_code is None and each.volume == volume.key:
                await self.janitor.stop_given_up(task, each, self.providers.get(volume.provider_id))
        if is_present := volume.key in await self.helpers.list_volume_keys(TASK_APP, volume.provider_id):
            await self.store.volumes.confirm([VolumeRecord(app=TASK_APP, **dict(volume))])
        return is_present

    async def _add_volume(self, task: Task) -> Task:
        task = await self._update(task, transitions.add_pending_volume)
        await self.store.volumes.record([VolumeRecord(app=TASK_APP, **dict(_get_pending(task)))])
        return task

    async def _mount_empty(self, task: Task, note: str) -> Task:
        key = _get_pending(task).key
        return await self._update(task, lambda stored: stored.update_attempt(volume=key, volume_note=note))

    async def _mount_current(self, task: Task, volume: OwnVolumeLocation) -> Task:
        note = f"Resumes from its volume on {volume.provider_id}, {self._describe_age(task, volume)}."
        return await self._update(task, lambda stored: stored.update_attempt(volume=volume.key, volume_note=note))

    async def _move(self, task: Task, volume: OwnVolumeLocation) -> Task:
        task = await self._add_volume(task)
        async with self._open(task, volume, "move") as source, self._open_pending(task) as target:
            await copy_verified(source, target)
        note = f"Resumes from its volume, moved from {volume.provider_id}, {self._describe_age(task, volume)}."
        moved = await self._update(task, partial(transitions.mount_filled_volume, note=note, keeps_previous=False))
        self.janitor.schedule_cleanup(volume.provider_id)
        return moved

    async def _replace(self, task: Task, lost: OwnVolumeLocation, *, is_reachable: bool) -> Task:
        """Give the attempt the newest intact copy in place of a volume that cannot be read, or else an empty one."""
        state = get_volume_state(task)
        task = await self._add_volume(task)
        for checkpoint in reversed(state.checkpoints):
            try:
                async with self._open_pending(task) as target:
                    await self.checkpoints.read(task, checkpoint, partial(target.import_archive, target.keys[0]))
            except BackupCorrupt as error:
                log.warning("checkpoint not restored", task=task.id, problem=error.message)
                task = await self._add_volume(task)  # the last one may be half filled
                continue
            note = f"Resumes from the copy of {_format_time(checkpoint.time)} in {task.spec.checkpoint_target}."
            return await self._update(task, partial(transitions.mount_filled_volume, note=note, keeps_previous=True))
        if is_reachable and state.is_copied and await self._take_over(task, lost):
            raise VolumeUnavailable("Its copy is damaged, and its volume cannot be read now.", where=lost.provider_id)
        if task.claim and not is_reachable:
            raise VolumeUnavailable(describe_lost_home(lost.provider_id), where=lost.provider_id)
        cause = "no longer exists" if is_reachable else "is unreachable"
        note = f"Starts empty: its volume on {lost.provider_id} {cause}, and it has no intact copy."
        return await self._mount_empty(task, note)

    async def _write_checkpoint(self, task: Task, *, is_running: bool) -> Checkpoint | None:
        """Return a new copy, or None if the newest one is up to date."""
        attempt, scratch = task.attempts[-1], f"{task.id}/scratch-{task.attempts[-1].number}"
        volume = OwnVolumeLocation(provider_id=attempt.provider_id, key=attempt.volume)
        newest = get_volume_state(await self.store.tasks.get(task.id)).checkpoints[-1:]
        async with self._open(task, volume, "copy", scratch=scratch if is_running else "") as mounted:
            scan = await mounted.select(volume.key).scan()
            if any(each.versions == scan.versions for each in newest):
                return None
            if is_running:
                await self._mirror(task, mounted)
            time = self.clock()
            async with aclosing(mounted.export_archive(mounted.keys[-1], allow_changes=False)) as archive:
                stream = await self.checkpoints.write(task, archive)
        # Otherwise a later write might not change the versions.
        versions = scan.versions if scan.is_idle or not is_running else ""
        return Checkpoint(attempt=attempt.number, time=time, versions=versions, **stream.model_dump(exclude={"path"}))

    async def _mirror(self, task: Task, mounted: MountedVolumes) -> None:
        """Fill the scratch volume with the files of one point in time, if possible between two checkpoints."""
        if (await mounted.mirror()).is_idle:
            return
        attempt, original = task.attempts[-1], mounted.select(mounted.keys[0])
        provider = self.providers.get(attempt.provider_id)
        writers = [attempt.instance] if provider.info.capabilities.freezing else []
        for _ in range(_MIRROR_ATTEMPTS):
            paused_at = await _wait_for_pause(original, min(_get_interval_s(task), _MAX_PAUSE_WAIT_S))
            async with freeze_instances(provider, writers) as freeze:
                is_stable = (await mounted.mirror(is_final=True)).is_stable
            has_resumed = paused_at != (await original.scan()).versions
            if is_stable and (freeze.has_held if writers else not has_resumed):
                return
        raise Conflict("The files kept changing, and the container could not be paused.", where=attempt.provider_id)

    @asynccontextmanager
    async def _open_pending(self, task: Task) -> AsyncIterator[MountedVolumes]:
        writer = build_task_instance(task, self.policy.owner, 0)
        async with self._open(task, _get_pending(task), "fill", writer=writer) as mounted:
            yield mounted

    @asynccontextmanager
    async def _open(
        self,
        task: Task,
        volume: OwnVolumeLocation,
        purpose: str,
        *,
        scratch: str = "",
        writer: InstanceSpec | None = None,
        workflow_id: str = "",
    ) -> AsyncIterator[MountedVolumes]:
        """Run a helper for the block. With a `writer`, it creates the volume.

        It is removed if the workflow ends, which by default is the task's.
        """
        is_cluster = self.providers.get(volume.provider_id).info.capabilities.disk_limit == "native"
        helper = VolumeHelper(
            app=TASK_APP,
            provider_id=volume.provider_id,
            volumes=(
                HelperVolume(key=volume.key),
                *([HelperVolume(key=scratch, is_scratch=True)] if scratch else []),
            ),
            workflow_id=workflow_id or task.workflow_id,
            run_id="",
            purpose=f"{_PURPOSE} {purpose} {volume.key}",
            writable=writer is not None,
            storage_bytes=task.spec.resources.storage_bytes if is_cluster else 0,
        )
        self._open_helpers.add(helper.name)
        try:
            await self.janitor.wait_for_release(volume.provider_id)
            async with self.helpers.open(helper, writer) as mounted:
                yield mounted
        finally:
            self._open_helpers.discard(helper.name)
            self._may_have_helpers = True

    async def _update(self, task: Task, change: Callable[[Task], Task]) -> Task:
        return await self.store.tasks.update(task.id, change)

    def _describe_age(self, task: Task, volume: OwnVolumeLocation) -> str:
        writers = [each for each in task.attempts[:-1] if each.volume == volume.key and each.started_at]
        return (
            f"as of {_format_time(writers[-1].finished_at if writers and writers[-1].finished_at else self.clock())}"
        )

    async def _clean_up(self) -> None:
        if self._may_have_helpers:
            await self._remove_idle_helpers()
        await self._save_from_idle_machines()
        await self.checkpoints.delete_unused()

    async def _save_from_idle_machines(self) -> None:
        for pool in await self.store.pools.list_pools():
            for machine in pool.machines:
                if machine.state != "draining" or not await self._is_reachable(machine.name):
                    continue
                for task, volume in await list_leftover_checkpoints(self.store, machine.name):
                    with suppress(NotFound):  # the task has been removed
                        await self._save(task, volume, MachineRequest(pool=pool.name, name=machine.name))

    async def _save(self, task: Task, volume: OwnVolumeLocation, machine: MachineRequest) -> None:
        """Move a volume from a machine that is about to be destroyed to the node. A failure is only stored."""
        try:
            if not await self._take_over(task, volume):
                await self.store.volumes.delete(TASK_APP, volume.provider_id, [volume.key])
                return
            async with self._open(task, volume, "save", workflow_id=machine.workflow_id) as mounted:
                size_bytes = (await mounted.measure()).used_bytes
                async with aclosing(mounted.export_archive(volume.key, allow_changes=False)) as archive:
                    await self.files.save_volume(task, volume.key, archive, size_bytes)
        except (IarnetError, TimeoutError) as error:
            cause = f"{error.message} {error.hint}".strip() if isinstance(error, IarnetError) else "It has stalled."
            log.warning("checkpoints not saved", task=task.id, problem=cause)
            problem = f"Saving the checkpoints from {volume.provider_id} failed, and is repeated. {cause}"
            await self._update(task, partial(transitions.update_volume_state, copy_problem=problem))
        else:
            await self._update(task, partial(transitions.record_saved_volume, volume=volume))
            self.janitor.schedule_cleanup(volume.provider_id)

    async def _remove_idle_helpers(self) -> None:
        """Remove the helpers that are not in use, which would otherwise stay for as long as their task runs."""
        self._may_have_helpers = False
        for helper in await self.store.volume_helpers.list_helpers():
            if helper.purpose.startswith(_PURPOSE):
                self._may_have_helpers = True
                is_reachable = helper.provider_id in await self.helpers.list_active_providers()
                if is_reachable and helper.name not in self._open_helpers:
                    await self.helpers.try_remove(helper)


async def _wait_for_pause(volume: MountedVolumes, limit_s: float) -> str | None:
    """Return the versions of the files once they have not changed for a moment, or None after the limit."""
    deadline, versions = loop_time() + limit_s, (await volume.scan()).versions
    while loop_time() < deadline:
        await asyncio.sleep(_PAUSE_S)
        if versions == (versions := (await volume.scan()).versions):
            return versions
    return None


def _get_pending(task: Task) -> OwnVolumeLocation:
    pending = get_volume_state(task).pending
    assert pending, "it was added for this attempt"
    return pending


def _get_interval_s(task: Task) -> float:
    return task.spec.checkpoint_interval_s or DEFAULT_CHECKPOINT_INTERVAL_S


def _format_time(time: datetime) -> str:
    return time.astimezone(UTC).strftime("%Y-%m-%d %H:%M:%S UTC")
