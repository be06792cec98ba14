"""Gives each attempt the files that the previous one has left in the task's own volume (decision 0317)."""

from dataclasses import dataclass

from iarnet.models.task import Task
from iarnet.models.volume import VolumeRecord
from iarnet.models.workload import TASK_APP, TASK_EPOCH
from iarnet.providers.base import Provider
from iarnet.store.base import Store
from iarnet.tasks.own_volume import add_pending_volume, find_own_volume, get_volume_state


@dataclass(kw_only=True)
class OwnVolumeKeeper:
    """Prepares the own volumes of the attempts on this node's providers."""

    store: Store

    async def prepare(self, task: Task, provider: Provider) -> Task:
        """Return the task with the volume of its starting attempt."""
        if (current := find_own_volume(task)) and current.provider_id == provider.info.id:
            for each in task.attempts[:-1]:
                if each.outcome == "lost" and each.volume == current.key:
                    await provider.remove(each.instance, TASK_EPOCH)
            return await self.store.tasks.update(task.id, lambda stored: stored.update_attempt(volume=current.key))
        task = await self.store.tasks.update(task.id, add_pending_volume)
        pending = get_volume_state(task).pending
        assert pending
        await self.store.volumes.record([VolumeRecord(app=TASK_APP, **dict(pending))])
        return await self.store.tasks.update(task.id, lambda stored: stored.update_attempt(volume=pending.key))
