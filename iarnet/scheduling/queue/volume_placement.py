"""How the own volume of a task or a claim affects where its next attempt runs, and whether it leaves a lost host."""

from collections.abc import Collection, Iterator, Mapping

from iarnet.models.provider import ProviderState
from iarnet.models.task import Task
from iarnet.models.task_volumes import VolumeStatus
from iarnet.scheduling.placement.volumes import find_volume_obstacle


def get_volume_provider(task: Task) -> str:
    """Return the ID of the provider that has a task's own volume, or ""."""
    return task.own_volume.current.provider_id if task.own_volume and task.own_volume.current else ""


def list_preferred_exclusions(task: Task, providers: Collection[ProviderState]) -> Iterator[frozenset[str]]:
    """Yield the providers to leave out in each try to place a task. The last try leaves out none."""
    if task.own_volume and (holder := get_volume_provider(task)):
        yield frozenset(state.info.id for state in providers if state.info.id != holder)
        if task.own_volume.failed_on:
            yield frozenset(task.own_volume.failed_on)
    yield frozenset()


def find_home_obstacle(task: Task, providers: Collection[ProviderState]) -> str:
    """Return why a queued claim must wait for the provider of its home directory, or ""."""
    if not (task.claim and _is_sole(task)):
        return ""
    holder = get_volume_provider(task)
    is_reachable = any(state.info.id == holder and state.status != "unreachable" for state in providers)
    return "" if is_reachable else describe_lost_home(holder)


def describe_lost_home(provider_id: str) -> str:
    """Return why a claim waits for an unreachable provider."""
    return f"Its home directory exists only on {provider_id}, so it waits for that provider to return."


def find_failover_obstacle(task: Task, volumes: Mapping[str, VolumeStatus] = {}) -> str:
    """Return why a task or a claim stays on its unreachable provider, or "". `volumes` has its named volumes."""
    provider_id = task.attempts[-1].provider_id
    # No other provider can use the copy of a volume that is cached on this one.
    remaining = {
        name: status.model_copy(update={"copies": {id: x for id, x in status.copies.items() if id != provider_id}})
        for name, status in volumes.items()
    }
    if obstacle := find_volume_obstacle(task.spec.volumes, remaining):
        return f"It cannot move, because the volume {obstacle}."
    if task.claim:
        return describe_lost_home(get_volume_provider(task)) if _is_sole(task) else ""
    if task.job or not task.spec.failover or len(task.attempts) > task.spec.retries:
        return "Stop the task to give up on it."
    return ""


def _is_sole(task: Task) -> bool:
    return bool(task.own_volume and task.own_volume.current and not task.own_volume.checkpoints)
