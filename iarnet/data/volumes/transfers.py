"""The rules of transfers between clients and volumes. A transfer yields to a move or a restore (decision 0320)."""

from iarnet.data.backups.fence import describe_incomplete
from iarnet.data.volumes.moves import load_move_state
from iarnet.errors import ChangeInProgress, Conflict, NotFound, VolumeUnavailable
from iarnet.models.volume_transfer import TransferRequest
from iarnet.models.workload import TASK_APP
from iarnet.planning.data_location import find_data_locations, is_volume_of
from iarnet.store.base import Store
from iarnet.tasks.own_volume import find_own_volume, get_volume_state


async def plan_app_transfer(store: Store, app: str, key: str, *, writable: bool) -> TransferRequest:
    """Return the transfer for the copy of an application's volume that is in use, or else was used last.

    Raises:
        NotFound: The volume does not exist.
        ChangeInProgress: The application is being moved or restored.
        VolumeUnavailable: The volume's provider is unavailable.
        Conflict: The volume must not be written.
    """
    records = [each for each in await store.volumes.list(app) if each.key == key]
    if not records:
        name = f"{app}/{key}"
        raise NotFound(f"Volume {name!r} not found.", where=name, hint="List volumes with `iarnet volumes ls`.")
    await _require_no_replacement(store, app)
    if writable:
        await _require_writable(store, app, key)
    used = await _list_used_providers(store, app, key) if len(records) > 1 else set()
    provider_id = max(records, key=lambda each: (each.provider_id in used, each.epoch)).provider_id
    return await _build_request(store, app, key, provider_id, writable=writable)


async def plan_task_transfer(store: Store, task_id: str, volume: str = "", *, writable: bool) -> TransferRequest:
    """Return the transfer for the own volume of a task or claim. Raises like `plan_app_transfer`.

    `volume`, such as `home-1`, selects one that a failover has left.
    """
    task, key = await store.tasks.get(task_id), f"{task_id}/{volume}"
    if earlier := next((each for each in get_volume_state(task).abandoned if each.key == key), None):
        return await _build_request(store, TASK_APP, key, earlier.provider_id, writable=writable)
    found, saved = find_own_volume(task), get_volume_state(task).saved
    if key in saved or (saved and not found):
        hint = f"Run `iarnet tasks download {task_id} --checkpoints`."
        raise NotFound(f"The volume of {task_id} was saved from its idle cloud machine.", where=task_id, hint=hint)
    if found is None:
        hint = "A claim has one once it has started. A task with retries has one until it succeeds."
        raise NotFound(f"{task_id} has no volume.", where=task_id, hint=hint)
    if volume and found.key != key:
        raise NotFound(f"{task_id} has no volume {volume!r}.", where="volume", hint="See `iarnet volumes ls`.")
    if writable and get_volume_state(task).pending and task.state == "starting":
        hint = "Repeat the copy when it runs."
        raise ChangeInProgress(f"{task_id} is moving to another provider.", where=task_id, hint=hint)
    return await _build_request(store, TASK_APP, found.key, found.provider_id, writable=writable)


async def _require_no_replacement(store: Store, app: str) -> None:
    is_moving = any(each.status == "running" for each in await store.moves.list_moves(app, only_open=True))
    restores = await store.backups.list_restores(app=app, is_open=True)
    if is_moving or any(each.status == "running" and not each.verify_only for each in restores):
        action, hint = "moved" if is_moving else "restored", "Repeat the copy when that has ended."
        raise ChangeInProgress(f"{app} is being {action}.", where=app, hint=hint)


async def _require_writable(store: Store, app: str, key: str) -> None:
    # An instance mounts the file itself, so it would not see a new one, and a link in its place would be followed.
    if key.partition("/")[2].startswith("file."):
        hint = "Change the file with `iarnet exec`."
        raise Conflict(f"Volume {app}/{key} is a single file, which a copy cannot replace.", where=key, hint=hint)
    if error := await describe_incomplete(store, app):
        raise error
    if resource := await store.resources.find(app):
        resource.require_writable()


async def _list_used_providers(store: Store, app: str, key: str) -> set[str]:
    try:
        state = await load_move_state(store, app)
    except NotFound:
        return set()
    records = [each for each in state.volumes if each.key == key]
    users = [each for each in (state.revision.components if state.revision else ()) if is_volume_of(each, key)]
    found = (find_data_locations(each, records, state.instances, state.active) for each in users)
    return {record.provider_id for locations in found for record in locations.values()}


async def _build_request(store: Store, app: str, key: str, provider_id: str, *, writable: bool) -> TransferRequest:
    state = next((each for each in await store.providers.list_states() if each.info.id == provider_id), None)
    if state is None or state.status != "active":
        message = f"The volume is on provider {provider_id}, which is unavailable."
        raise VolumeUnavailable(message, where=provider_id, hint="Restore the provider, then repeat the copy.")
    return TransferRequest(app=app, key=key, provider_id=provider_id, writable=writable, node=state.info.home)
