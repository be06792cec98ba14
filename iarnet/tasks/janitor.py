"""Removes what tasks leave on providers: surplus instances and volumes, and networks once they are idle."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Collection, Iterable
from contextlib import suppress
from weakref import WeakValueDictionary

import structlog

from iarnet.errors import Conflict, IarnetError, NotFound
from iarnet.models.own_volume import OwnVolumeLocation, parse_own_volume_key
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.reconciliation import ManagedObject
from iarnet.models.task import Task, TaskAttempt
from iarnet.models.task_volumes import is_copy_key
from iarnet.models.volume import parse_image_volume_key
from iarnet.models.volume_helper import is_volume_helper
from iarnet.models.workload import TASK_APP, TASK_EPOCH, is_task_app
from iarnet.providers.base import LingeringTasks, Provider, Providers
from iarnet.store.base import Store
from iarnet.tasks.own_volume import list_kept_volumes

# Tasks often follow each other, and a network or namespace takes a while to create again.
_IDLE_DELAY_S = 5.0
_COLLECTION_RETRY_S = 60.0

log = structlog.get_logger()


class TaskJanitor:
    """Cleans up after tasks. Reconciliation repeats a cleanup that a crash or an outage has prevented.

    Attributes:
        save_outputs: Collects the outputs of a given-up attempt whose instance holds capacity, and returns the task.
    """

    def __init__(self, store: Store, providers: Providers, owner: str) -> None:
        self.save_outputs: Callable[[Task, TaskAttempt, Provider], Awaitable[Task]] | None = None
        self._store = store
        self._providers = providers
        self._owner = owner
        self._release_locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
        self._scheduled: dict[str, asyncio.Task[None]] = {}
        self._used_at: dict[str, float] = {}
        self._collection_due_at: dict[str, float] = {}
        self._running: set[asyncio.Task[None]] = set()

    async def wait_for_release(self, provider_id: str) -> None:
        """Wait while a provider's network is being removed. The caller's lease prevents any later removal."""
        async with self._release_locks.setdefault(provider_id, asyncio.Lock()):
            return

    def schedule_cleanup(self, provider_id: str) -> None:
        """Clean a provider up in a few seconds, and release it once its `task_idle_timeout_s` has passed."""
        self._used_at[provider_id] = time.monotonic()
        self._schedule(provider_id)

    def schedule_volume_cleanup(self, task: Task) -> None:
        """Clean up, in a few seconds, every provider on which a task has had a volume or has left outputs."""
        holders = {each.provider_id for each in task.attempts if task.own_volume or each.was_given_up}
        holders |= {each.provider_id for each in task.own_volume.locations} if task.own_volume else set()
        for provider_id in holders:
            self._schedule(provider_id)

    async def stop_given_up(self, task: Task, attempt: TaskAttempt, provider: Provider) -> None:
        """Stop the instance of an attempt whose exit was not seen, and remove it unless it holds outputs.

        Raises:
            ProviderError: The instance may still run.
        """
        # On such a provider, a stopped instance keeps its devices and its volume from other work.
        is_urgent = isinstance(provider, LingeringTasks) and (task.state == "succeeded" or not task.is_finished)
        if is_urgent and attempt.holds_outputs:
            task = await self._try_collection(task, attempt, provider)
        await self.stop_instance(task, attempt, provider)

    async def stop_instance(self, task: Task, attempt: TaskAttempt, provider: Provider) -> None:
        """Stop a retained instance and record its exit code, or remove any other. Raises `ProviderError`."""
        number, name = attempt.number, attempt.instance
        if not ((current := task.find_attempt(number)) and current.is_retained):
            await provider.remove(name, TASK_EPOCH)
        elif current.exit_code is None:
            with suppress(NotFound):  # the instance or the task has been removed
                await provider.stop(name)
                if (found := await provider.inspect(name)) and found.state == "exited":
                    code = found.exit_code
                    await self._store.tasks.update(task.id, lambda each: each.update_attempt(number, exit_code=code))

    async def clean_up(self, provider: Provider) -> None:
        """Remove the objects that no task needs. Raises `ProviderError`."""
        # The provider is read first: an attempt is stored before anything is created for it.
        objects = [each for each in await provider.list_managed_objects(self._owner) if is_task_app(each.app)]
        kept = await self._sweep_own_volumes(provider.info.id, objects)
        if not objects:
            return
        busy: set[str | None] = set()
        for each in sorted(objects, key=lambda each: each.kind != "instance"):
            if each.kind == "network" or is_volume_helper(each.name) or each.name in kept:
                continue
            if is_copy_key(each.name) and any(x.key == each.name for x in await self._store.volumes.list_copies()):
                continue
            if not parse_own_volume_key(each.name) and (task := await self._find_user(each, provider.info.id)):
                busy.add(task.project)
                for attempt in task.attempts:
                    if attempt.was_given_up and attempt.instance == each.name:
                        await self.stop_given_up(task, attempt, provider)
            else:
                with suppress(Conflict):  # a volume of an instance that is being removed
                    await provider.remove_managed_object(each, TASK_EPOCH)
                    if parse_own_volume_key(each.name):
                        await self._store.volumes.delete(TASK_APP, provider.info.id, [each.name])
        async with self._release_locks.setdefault(provider.info.id, asyncio.Lock()):
            if (leases := await self._store.ledger.list_leases(provider.info.id, TASK_APP)) or busy:
                await _remove_idle_networks(provider, objects, busy | {lease.project for lease in leases})
                return
            idle_s = time.monotonic() - self._used_at.get(provider.info.id, float("-inf"))
            if idle_s < provider.info.capabilities.task_idle_timeout_s:
                self._schedule(provider.info.id)
            elif not await provider.list_instances(self._owner, TASK_APP):
                await provider.release(TASK_APP, TASK_EPOCH)

    async def aclose(self) -> None:
        """Cancel the scheduled cleanups."""
        for cleanup in self._running:
            cleanup.cancel()
        await asyncio.gather(*self._running, return_exceptions=True)

    async def _try_collection(self, task: Task, attempt: TaskAttempt, provider: Provider) -> Task:
        """Collect the outputs of a given-up attempt, at most once a minute, and come back until that has worked."""
        now = time.monotonic()
        self._collection_due_at = {name: due for name, due in self._collection_due_at.items() if due > now}
        if self.save_outputs and attempt.instance not in self._collection_due_at:
            task = await self.save_outputs(task, attempt, provider)
            self._collection_due_at[attempt.instance] = time.monotonic() + _COLLECTION_RETRY_S
        if (current := task.find_attempt(attempt.number)) and current.holds_outputs:
            self._schedule(provider.info.id)
        return task

    def _schedule(self, provider_id: str) -> None:
        if provider_id not in self._scheduled:
            cleanup = self._scheduled[provider_id] = asyncio.create_task(self._clean_up_later(provider_id))
            self._running.add(cleanup)
            cleanup.add_done_callback(self._running.discard)

    async def _clean_up_later(self, provider_id: str) -> None:
        await asyncio.sleep(_IDLE_DELAY_S)
        del self._scheduled[provider_id]
        try:
            await self.clean_up(self._providers.get(provider_id))
        except IarnetError as error:
            log.warning("cleaning up after tasks failed", provider=provider_id, problem=error.message)

    async def _sweep_own_volumes(self, provider_id: str, objects: Iterable[ManagedObject]) -> set[str]:
        """Forget the own volumes that are neither present nor needed, and return the keys of the volumes to keep."""
        present = {each.name for each in objects if each.kind == "volume"}
        recorded = {each.key for each in await self._store.volumes.list(TASK_APP) if each.provider_id == provider_id}
        # Each is recorded before it is created. One without a record is newer than the backup of a restored node.
        kept = {*filter(parse_own_volume_key, present - recorded)}
        for key in filter(parse_own_volume_key, recorded):
            with suppress(NotFound):
                task = await self._store.tasks.get(key.partition("/")[0])
                if OwnVolumeLocation(provider_id=provider_id, key=key) in list_kept_volumes(task):
                    kept.add(key)
        if gone := {*filter(parse_own_volume_key, recorded - present - kept)}:
            await self._store.volumes.delete(TASK_APP, provider_id, gone)
        helpers = await self._store.volume_helpers.list_helpers() if present else ()
        return kept | {volume.key for helper in helpers for volume in helper.volumes if volume.is_scratch}

    async def _find_user(self, resource: ManagedObject, provider_id: str) -> Task | None:
        """Return the task that still needs an instance or a volume, or None."""
        # Instances are named `iarnet-task-{id}-{attempt}`, and volumes `{id}/{volume}`.
        is_instance = resource.kind == "instance"
        id = resource.name.removeprefix("iarnet-task-").partition("-" if is_instance else "/")[0]
        try:
            task = await self._store.tasks.get(id)
        except NotFound:
            return None
        users = [each for each in task.attempts if each.is_retained or each == task.active_attempt]
        users = [each for each in users if each.provider_id == provider_id]
        if is_instance:
            users = [each for each in users if each.instance == resource.name]
        elif image_volume := parse_image_volume_key(resource.name):
            # Otherwise each restart of a claim would leave one until the claim ends.
            users = [each for each in users if each.number == image_volume[1]]
        return task if users else None


async def _remove_idle_networks(
    provider: Provider, objects: Iterable[ManagedObject], busy: Collection[str | None]
) -> None:
    """Remove the networks of projects without tasks, which a provider that is never idle would accumulate.

    That of the default project stays: on a cluster, it is the namespace of all tasks.
    """
    for each in objects:
        if each.kind == "network" and each.project not in {DEFAULT_PROJECT, *busy}:
            with suppress(Conflict):  # an instance is being removed
                await provider.remove_managed_object(each, TASK_EPOCH)
