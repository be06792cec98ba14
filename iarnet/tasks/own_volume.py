"""The state transitions of the own volume of a task or a claim (decision 0317). Pure."""

from iarnet.models.own_volume import (
    CHECKPOINT_VOLUME,
    HOME_VOLUME,
    KEPT_CHECKPOINTS,
    Checkpoint,
    OwnVolume,
    OwnVolumeLocation,
)
from iarnet.models.task import Task
from iarnet.scheduling.queue.task_lifecycle import will_retry


def find_own_volume(task: Task) -> OwnVolumeLocation | None:
    """Return the volume that has a task's checkpoints or a claim's home directory, or None if there is none."""
    return task.own_volume.current if task.own_volume and task.state != "succeeded" else None


def list_kept_volumes(task: Task) -> tuple[OwnVolumeLocation, ...]:
    """Return the volumes of a task that must not be deleted."""
    if not task.own_volume:
        return ()
    held = (each for each in task.attempts if each.holds_outputs or (each.was_given_up and each.is_retained))
    mounted = (OwnVolumeLocation(provider_id=each.provider_id, key=each.volume) for each in held if each.volume)
    return (*(() if task.state == "succeeded" else task.own_volume.locations), *mounted)


def needs_own_volume(task: Task) -> bool:
    """Return whether the attempts of a task get a volume."""
    spec = task.spec
    return not task.job and spec.type == "container" and bool(task.claim or spec.retries or spec.checkpoint_target)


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
    if not (key := task.attempts[-1].volume):
        return task
    state = get_volume_state(task)
    if state.pending and state.pending.key == key:
        state = state.promote(keeps_previous=True).model_copy(update={"checkpoints": ()})
    state = state.model_copy(update={"is_copied": False, "failed_on": (), "copy_problem": ""})
    return task.model_copy(update={"own_volume": state})


def mount_filled_volume(task: Task, note: str, *, keeps_previous: bool) -> Task:
    """Return the task whose pending volume has received the files, and is mounted by its last attempt."""
    state = get_volume_state(task).promote(keeps_previous=keeps_previous)
    assert state.current
    return task.model_copy(update={"own_volume": state}).update_attempt(volume=state.current.key, volume_note=note)


def record_failed_transfer(task: Task, message: str) -> Task:
    """Return the task after its files could not be brought to the provider of its last attempt."""
    failed_on = tuple(dict.fromkeys((*get_volume_state(task).failed_on, task.attempts[-1].provider_id)))
    return update_volume_state(task, pending=None, failed_on=failed_on).model_copy(update={"message": message})


def needs_final_copy(task: Task) -> bool:
    """Return whether the volume of a decided attempt is to be copied for the next one."""
    attempt = task.attempts[-1]
    has_files = task.spec.checkpoint_target and attempt.volume and attempt.started_at and attempt.outcome != "lost"
    return bool(has_files and (task.claim or will_retry(task)))


def record_checkpoint(task: Task, number: int, checkpoint: Checkpoint | None, *, is_final: bool) -> Task:
    """Return the task with a copy of attempt `number`, unless that is superseded. None confirms the newest copy."""
    if _is_superseded(task, number):
        return task
    checkpoints = (*get_volume_state(task).checkpoints, *filter(None, [checkpoint]))[-KEPT_CHECKPOINTS:]
    return update_volume_state(task, checkpoints=checkpoints, is_copied=is_final, copy_problem="")


def record_copy_problem(task: Task, number: int, problem: str) -> Task:
    """Return the task with the reason why a copy of attempt `number` has failed, unless that is superseded."""
    return task if _is_superseded(task, number) else update_volume_state(task, copy_problem=problem)


def record_saved_volume(task: Task, volume: OwnVolumeLocation) -> Task:
    """Return the task without one of its volumes, whose files the node now has."""
    state = get_volume_state(task)
    return update_volume_state(
        task,
        current=None if state.current == volume else state.current,
        abandoned=tuple(each for each in state.abandoned if each != volume),
        saved=tuple(dict.fromkeys((*state.saved, volume.key))),
        copy_problem="",
    )


def _is_superseded(task: Task, number: int) -> bool:
    """Return whether an attempt was given up, or a later one has received a volume."""
    newest = next((each for each in reversed(task.attempts) if each.volume), None)
    current = find_own_volume(task)
    if not (newest and current):
        return True
    return (newest.number, newest.volume) != (number, current.key) or newest.outcome == "lost"
