"""Where work can run that mounts named volumes and host directories (decision 0315). Pure."""

from collections.abc import Iterable, Mapping, Sequence

from iarnet.models.names import NAMED_VOLUME_KEY
from iarnet.models.placement import PlacementDemand
from iarnet.models.provider import ProviderInfo, ProviderState
from iarnet.models.scheduler import PlacementContext
from iarnet.models.task_volumes import TaskVolume, VolumeStatus, find_host_directory


def filter_by_volumes(demands: Sequence[PlacementDemand], state: ProviderState) -> str | None:
    """Reject a provider that cannot mount a volume or a host directory, nor get a copy of a read-only volume."""
    for demand in demands:
        for mount, status in demand.mounts:
            if problem := describe_mount_problem(mount, status, state.info):
                return f"{demand.component} {problem}"
    return None


def find_volume_obstacle(mounts: Iterable[TaskVolume], statuses: Mapping[str, VolumeStatus]) -> str:
    """Return why work must wait for one of its volumes wherever it would run, such as "corpus is being moved"."""
    for mount in mounts:
        if (status := statuses.get(mount.name or "")) is None:
            continue
        if status.obstacle:
            return f"{mount.name} {status.obstacle}"
        if not (status.is_reachable or (mount.read_only and status.copies)):
            return f"{mount.name} is on {status.provider_id}, which is unreachable"
    return ""


def list_preferred_data(mounts: Iterable[TaskVolume]) -> tuple[str, ...]:
    """Return the terms of `placement.data` that attract work to its read-only volumes."""
    return tuple(_build_term(mount.name) for mount in mounts if mount.name and mount.read_only)


def add_volume_locations(context: PlacementContext, statuses: Mapping[str, VolumeStatus]) -> PlacementContext:
    """Return a context in which the providers with a named volume, or with a current copy, have its data."""
    volumes = dict(context.volumes)
    for name, status in statuses.items():
        for id in (status.provider_id, *(id for id, is_current in status.copies.items() if is_current)):
            volumes[id] = (*volumes.get(id, ()), _build_term(name))
    return context.model_copy(update={"volumes": volumes})


def describe_mount_problem(mount: TaskVolume, status: VolumeStatus | None, provider: ProviderInfo) -> str:
    """Return why a provider cannot give work one of its mounts, as a predicate of the work, or ""."""
    capabilities, name = provider.capabilities, mount.name
    if mount.host_path:
        is_offered = find_host_directory(capabilities.host_directories, mount.host_path)
        return "" if is_offered else f"mounts the host directory {mount.host_path}, which the provider does not offer"
    if not capabilities.volumes:
        return f"mounts {name}, but the provider does not support volumes"
    if status is None or not status.provider_id:
        return ""
    if not mount.read_only and provider.id != status.provider_id:
        return f"writes to {name}, which is on {status.provider_id}"
    if not (mount.read_only or capabilities.shared_volumes):
        return (
            f"writes to {name}, whose claim is in another namespace than the tasks (mount it with :ro, or move it to "
            "a Docker provider or to a cluster with a shared namespace)"
        )
    if not (status.is_reachable or provider.id == status.provider_id or provider.id in status.copies):
        return f"reads {name}, of which the provider has no copy, and {status.provider_id} is unreachable"
    return ""


def _build_term(name: str) -> str:
    return f"{name}/{NAMED_VOLUME_KEY}"
