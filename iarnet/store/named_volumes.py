"""Reads where volumes are, whether they are complete, and which tasks and claims mount them (decision 0315)."""

from collections.abc import Iterable, Sequence
from contextlib import suppress

from iarnet.errors import Conflict, InvalidInput, NotFound
from iarnet.models.backup import Restore, VolumeLocation
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.names import NAMED_VOLUME_TYPE
from iarnet.models.own_volume import OwnVolumeLocation
from iarnet.models.provider import ProviderState
from iarnet.models.resource_type import RESOURCE_COMPONENT
from iarnet.models.task import ACTIVE_STATES, Task
from iarnet.models.task_volumes import TaskVolume, VolumeStatus, build_mounted_error
from iarnet.models.workload import TASK_APP
from iarnet.planning.data_location import find_data_locations
from iarnet.planning.unconfirmed_volumes import select_unconfirmed_volumes
from iarnet.store.base import Store


async def require_named_volume(store: Store, project: str, name: str) -> ManagedResource:
    """Return the resource of a project's named volume.

    Raises:
        NotFound: The project has no resource of that name. Another project's is reported in the same words.
        InvalidInput: The resource is of another type.
        Conflict: It is being deleted, or belongs to a preview.
    """
    resource = await store.resources.find(name)
    if resource is None or resource.project != project:
        hint = f"List volumes with `iarnet volumes ls`, or run `iarnet volumes create {name}`."
        raise NotFound(f"Project {project} has no volume {name!r}.", where="volumes", hint=hint)
    if (resource.kind, resource.type) != ("template", NAMED_VOLUME_TYPE):
        hint = "Mount a volume that `iarnet volumes create` has made."
        raise InvalidInput(f"{name} is a resource of the type {resource.type}.", where="volumes", hint=hint)
    resource.require_bindable("")
    return resource


async def load_volume_status(
    store: Store, resource: ManagedResource, states: Iterable[ProviderState]
) -> VolumeStatus:
    """Return the location of a named volume and its copies, and why it cannot be mounted now."""
    name = resource.name
    try:
        id = await find_volume_provider(store, name)
    except NotFound:
        id = None
    if id is None:
        return VolumeStatus(obstacle=f"has no storage yet (see `iarnet resources show {name}`)")
    state = next((each for each in states if each.info.id == id), None)
    copies = [each for each in await store.volumes.list_copies() if each.volume == name and each.completed_at]
    own = sorted(
        (each for each in copies if each.volume_created_at == resource.created_at), key=lambda x: x.is_current
    )
    return VolumeStatus(
        provider_id=id,
        obstacle=await _find_obstacle(store, name),
        is_reachable=state is not None and state.status != "unreachable",
        copies={each.provider_id: each.is_current for each in own},
    )


async def load_volume_statuses(
    store: Store, tasks: Iterable[Task], states: Sequence[ProviderState]
) -> dict[str, dict[str, VolumeStatus]]:
    """Return the status of each existing volume that tasks mount, by project and name."""
    found: dict[str, dict[str, VolumeStatus]] = {}
    for project, name in {(task.project, each.name) for task in tasks for each in task.spec.volumes if each.name}:
        if (resource := await store.resources.find(name)) and resource.project == project:
            found.setdefault(project, {})[name] = await load_volume_status(store, resource, states)
    return found


async def list_volume_users(store: Store, name: str) -> list[Task]:
    """Return the active tasks and claims that have a volume itself open. One that runs on a copy does not."""
    return [
        task
        for task in await store.tasks.list_tasks(ACTIVE_STATES)
        if find_mount(task, name) and name not in task.attempts[-1].volume_copies
    ]


async def require_unmounted(store: Store, name: str) -> None:
    """Raise `Conflict` if an active task or claim has a volume open."""
    if users := await list_volume_users(store, name):
        raise build_mounted_error(name, [task.id for task in users])


async def require_unneeded(store: Store, resource: ManagedResource) -> None:
    """Raise `Conflict` if a resource is a volume that unfinished work or a retained container mounts."""
    if resource.type != NAMED_VOLUME_TYPE:
        return
    users = [task for task in await store.tasks.list_tasks() if find_mount(task, resource.name)]
    if ids := [task.id for task in users if not task.is_finished]:
        raise build_mounted_error(resource.name, ids)
    if ids := [task.id for task in users if any(each.is_retained for each in task.attempts)]:
        message = f"Volume {resource.name} is mounted by the retained container of {ids[0]}."
        raise Conflict(message, where=resource.name, hint=f"Run `iarnet tasks rm {ids[0]}` first.")


async def list_absent_owners(store: Store, provider_id: str) -> dict[str, Task]:
    """Return the tasks and claims whose files are on a provider where they do not run, by the key of the volume."""
    found = {}
    for record in (each for each in await store.volumes.list(TASK_APP) if each.provider_id == provider_id):
        with suppress(NotFound):
            task = await store.tasks.get(record.key.partition("/")[0])
            current = task.own_volume.current if task.own_volume and task.state != "succeeded" else None
            is_present = task.active_attempt and task.active_attempt.provider_id == provider_id
            if current == OwnVolumeLocation(provider_id=provider_id, key=record.key) and not is_present:
                found[record.key] = task
    return found


async def list_leftover_checkpoints(store: Store, provider_id: str) -> list[tuple[Task, OwnVolumeLocation]]:
    """Return the checkpoint volumes on a provider that are kept but that no attempt will mount, with their tasks."""
    found = []
    for record in (each for each in await store.volumes.list(TASK_APP) if each.provider_id == provider_id):
        with suppress(NotFound):
            task = await store.tasks.get(record.key.partition("/")[0])
            if (state := task.own_volume) and not task.claim and task.state != "succeeded":
                volume = OwnVolumeLocation(provider_id=provider_id, key=record.key)
                if volume in state.abandoned or (volume == state.current and task.is_finished):
                    found.append((task, volume))
    return found


def find_mount(task: Task, name: str) -> TaskVolume | None:
    """Return a task's mount of a named volume, or None."""
    return next((each for each in task.spec.volumes if each.name == name), None)


async def find_volume_provider(store: Store, resource: str) -> str | None:
    """Return the ID of the provider that has the current data of a resource, or None if it has none."""
    app = await store.apps.get(resource)
    revision = await store.revisions.get(resource, app.revision)
    if revision is None or (component := revision.get_component(RESOURCE_COMPONENT)) is None:
        return None
    records, instances = await store.volumes.list(resource), await store.instances.list(app=resource)
    found = find_data_locations(component, records, instances, {each.provider_id for each in instances})
    return found[0].provider_id if found else None


async def list_incomplete(store: Store, app: str) -> dict[VolumeLocation, Restore]:
    """Return an application's partly overwritten volumes, each with the first restore that left it so."""
    found: dict[VolumeLocation, Restore] = {}
    repaired: set[VolumeLocation] = set()
    for restore in await store.backups.list_restores(app=app, is_open=True):
        found |= {volume: restore for volume in restore.incomplete_volumes if volume not in repaired}
        repaired.update(restore.replaced_volumes)
    return found


async def _find_obstacle(store: Store, name: str) -> str:
    if any(move.status == "running" for move in await store.moves.list_moves(name, only_open=True)):
        return "is being moved"
    restores = await store.backups.list_restores(app=name, is_open=True)
    if any(each.status == "running" and not each.verify_only for each in restores):
        return "is being restored"
    if restores and await list_incomplete(store, name):
        return f"has incomplete data after a restore (see `iarnet backups ls {name}`)"
    if select_unconfirmed_volumes(await store.volumes.list(name)):
        return f"may have moved since the node's backup (run `iarnet volumes confirm -a {name}`)"
    return ""
