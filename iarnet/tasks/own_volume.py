"""The state transitions of the own volume of a task or a claim (decision 0317). Pure."""

from iarnet.models.own_volume import CHECKPOINT_VOLUME, HOME_VOLUME, OwnVolume, OwnVolumeLocation
from iarnet.models.task import Task


def find_own_volume(task: Task) -> OwnVolumeLocation | None:
    """Return the volume that has a task's checkpoints or a claim's home directory, or None if there is none."""
    return task.own_volume.current if task.own_volume and task.state != "succeeded" else None


def list_kept_volumes(task: Task) -> tuple[OwnVolumeLocation, ...]:
    """Return the volumes of a task that must not be deleted."""
    return task.own_volume.locations if task.own_volume and task.state != "succeeded" else ()


def needs_own_volume(task: Task) -> bool:
    """Return whether the attempts of a task get a volume."""
    return not task.job and task.spec.type == "container" and bool(task.claim or task.spec.retries)


def get_volume_state(task: Task) -> OwnVolume:
    """Return the state of a task's own volume, which is empty before its first attempt."""
    return task.own_volume or OwnVolume()


def update_volume_state(task: Task, **changes: object) -> Task:
    """Return the task with fields of its `OwnVolume` replaced."""
    return task.model_copy(update={"own_volume": get_volume_state(task).model_copy(update=changes)})


def add_pending_volume(task: Task) -> Task:
    """Return the task with a new volume on the provider of its last attempt. An earlier pending one is given up."""
    generation = get_volume_state(task).generation + 1
    key = f"{task.id}/{HOME_VOLUME if task.claim else CHECKPOINT_VOLUME}-{generation}"
    pending = OwnVolumeLocation(provider_id=task.attempts[-1].provider_id, key=key)
    return update_volume_state(task, pending=pending, generation=generation)


def drop_pending_volume(task: Task, note: str) -> Task:
    """Return the task whose last attempt runs without a volume after all."""
    return update_volume_state(task, pending=None).update_attempt(volume="", volume_note=note)


def adopt_mounted_volume(task: Task) -> Task:
    """Return the task whose last attempt has started, so that an empty volume which it mounts is now current."""
    state = get_volume_state(task)
    if not (state.pending and state.pending.key == task.attempts[-1].volume):
        return task
    return task.model_copy(update={"own_volume": state.promote(keeps_previous=True)})
