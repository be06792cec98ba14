"""Copies of the own volumes of tasks in backup targets (decision 0317).

A copy is a tar archive in a restic snapshot without a manifest, so it is not a backup that could be listed, imported
or expired. It counts only once its task records it.
"""

import asyncio
from collections import Counter, defaultdict
from collections.abc import AsyncIterable, AsyncIterator, Awaitable, Callable
from contextlib import aclosing, asynccontextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from weakref import WeakValueDictionary

import structlog

from iarnet.data.backups.janitor import is_target_busy
from iarnet.data.backups.restic import Snapshot
from iarnet.data.backups.targets import BackupTargets
from iarnet.errors import IarnetError, NotFound
from iarnet.models.backup import StoredStream
from iarnet.models.backup_target import LOCAL_TARGET
from iarnet.models.own_volume import Checkpoint
from iarnet.models.task import Task
from iarnet.runtime.local_health import loop_time
from iarnet.store.base import Store
from iarnet.tasks.own_volume import get_volume_state

_TASK_TAG = "task="
_FAILURE_PAUSE_S = 900.0
_IDLE_WAIT_S, _IDLE_POLL_S = 10.0, 0.2

_Target = tuple[str, str]
"""A project, and the name of one of its targets."""

log = structlog.get_logger()


@dataclass(kw_only=True)
class CheckpointStore:
    """Writes, reads and deletes the copies of the installation `owner`. Methods raise as `BackupTargets` does."""

    store: Store
    targets: BackupTargets
    owner: str
    _snapshots: dict[_Target, list[Snapshot] | None] = field(default_factory=dict, init=False)
    _has_searched: bool = field(default=False, init=False)
    _paused_until: dict[_Target, float] = field(default_factory=dict, init=False)
    _users: Counter[_Target] = field(default_factory=Counter, init=False)
    _gates: WeakValueDictionary[_Target, asyncio.Lock] = field(default_factory=WeakValueDictionary, init=False)

    async def write(self, task: Task, archive: AsyncIterable[bytes]) -> StoredStream:
        """Store an archive in the task's target."""
        async with self._use(task) as target:
            repository, _ = await self.targets.open_for_writing(*target)
            try:
                return await repository.write(_build_path(task), archive, [self._tag, f"{_TASK_TAG}{task.id}"])
            finally:
                self._snapshots[target] = None

    async def read(
        self, task: Task, checkpoint: Checkpoint, consume: Callable[[AsyncIterable[bytes]], Awaitable[None]]
    ) -> None:
        """Pass the archive of a copy to `consume`. Raises `BackupCorrupt` if it is missing or damaged."""
        stream = StoredStream(path=_build_path(task), **checkpoint.model_dump(include={*StoredStream.model_fields}))
        async with self._use(task) as target:
            repository = await self.targets.open_for_listing(await self.targets.get(*target))
            async with aclosing(repository.read(stream)) as chunks:
                await consume(chunks)

    async def delete_unused(self) -> None:
        """Delete the copies that no task records. A target that fails is logged, and tried again later."""
        if not self._has_searched:  # the previous process may have left some anywhere
            self._snapshots = dict.fromkeys(await self._list_opened_targets()) | self._snapshots
            self._has_searched = True
        for target in [each for each in self._snapshots if self._paused_until.get(each, 0) <= loop_time()]:
            try:
                await self._delete_unused(target)
            except NotFound:
                del self._snapshots[target]
            except IarnetError as error:
                log.warning("checkpoints not deleted", target=target[1], problem=error.message)
                self._paused_until[target] = loop_time() + _FAILURE_PAUSE_S

    @property
    def _tag(self) -> str:
        return f"iarnet-checkpoint={self.owner}"

    @asynccontextmanager
    async def _use(self, task: Task) -> AsyncIterator[_Target]:
        """Keep deletions out of the task's target, because restic does not protect a reader from them."""
        target = task.project, task.spec.checkpoint_target or ""
        async with self._gates.setdefault(target, asyncio.Lock()):
            self._users[target] += 1
        try:
            yield target
        finally:
            self._users[target] -= 1

    async def _list_opened_targets(self) -> list[_Target]:
        added = [(t.project, t.name) for t in await self.store.backup_policies.list_targets() if t.repository_id]
        local = [
            await self.targets.get(each.name, LOCAL_TARGET) for each in await self.store.projects.list_projects()
        ]
        return added + [(t.project, t.name) for t in local if await asyncio.to_thread(Path(t.location).exists)]

    async def _delete_unused(self, target: _Target) -> None:
        if (known := self._snapshots[target]) is not None and not await self._select_unused(known):
            return
        repository = await self.targets.open_for_listing(await self.targets.get(*target))
        self._snapshots[target] = []  # a write from now on resets it
        try:
            found = await repository.list_tagged(self._tag)
        except IarnetError:
            self._snapshots[target] = None
            raise
        if self._snapshots[target] is not None:
            self._snapshots[target] = found
        if not (unused := await self._select_unused(found)) or await is_target_busy(self.store, *target):
            return
        async with self._gates.setdefault(target, asyncio.Lock()):
            deadline = loop_time() + _IDLE_WAIT_S
            while self._users[target] and loop_time() < deadline:  # noqa: ASYNC110 - it is rare, and bounded
                await asyncio.sleep(_IDLE_POLL_S)
            if not self._users[target]:
                self._snapshots[target] = None
                await repository.delete(unused)

    async def _select_unused(self, snapshots: list[Snapshot]) -> list[str]:
        by_task = defaultdict(list)
        for snapshot in snapshots:
            ids = (tag.removeprefix(_TASK_TAG) for tag in snapshot.tags if tag.startswith(_TASK_TAG))
            by_task[next(ids, "")].append(snapshot)
        used = set()
        for task_id, own in by_task.items():
            with suppress(NotFound):
                task = await self.store.tasks.get(task_id)
                used |= {each.id for each in own if _is_used(each, task)}
        return [each.id for each in snapshots if each.id not in used]


def _is_used(snapshot: Snapshot, task: Task) -> bool:
    """Return whether a task records a snapshot, or may be about to."""
    recorded = get_volume_state(task).checkpoints
    is_newest = all(snapshot.time > each.time for each in recorded[-1:])
    return task.state != "succeeded" and (is_newest or any(snapshot.id.startswith(x.snapshot) for x in recorded))


def _build_path(task: Task) -> str:
    return f"task-{task.id}.tar"
