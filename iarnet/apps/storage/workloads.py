"""This node's own instances, tasks and claims, as the storage guard sees them."""

from functools import partial

from iarnet.models.app import AppEvent
from iarnet.models.instance import Instance
from iarnet.models.task import ACTIVE_STATES
from iarnet.providers.base import StorageControl
from iarnet.providers.storage import StorageWorkload
from iarnet.scheduling.queue.task_lifecycle import record_storage_stop
from iarnet.store.base import Clock, Store


async def list_own_workloads(store: Store, clock: Clock, provider: StorageControl) -> list[StorageWorkload]:
    """List the workloads on a provider that run, or that healing may start again."""

    async def stop_instance(instance: Instance) -> None:
        await store.instances.record(instance)
        await announce_storage_stop(store, clock, instance)

    async def stop_task(task_id: str, instance: Instance) -> None:
        await store.tasks.update(task_id, lambda task: record_storage_stop(task, instance))

    records = await store.instances.list_records() if provider.info.runs_containers else []
    instances = [
        StorageWorkload(provider, each.instance.name, each.resources.storage_bytes, stop_instance)
        for each in records
        if each.instance.provider_id == provider.info.id and not each.is_complete
    ]
    tasks = [
        StorageWorkload(provider, attempt.instance, task.spec.resources.storage_bytes, partial(stop_task, task.id))
        for task in await store.tasks.list_tasks(ACTIVE_STATES)
        if task.kind != "allocation" and (attempt := task.active_attempt) and attempt.provider_id == provider.info.id
    ]
    return instances + tasks


async def announce_storage_stop(store: Store, clock: Clock, instance: Instance) -> None:
    """Add the event that tells the owner of a stopped instance why, and what to do."""
    await store.events.add(
        AppEvent(
            time=clock(),
            app=instance.app,
            component=instance.component,
            instance=instance.name,
            kind="instance.storage-stopped",
            message=" ".join(instance.explain_storage_stop()),
        )
    )
