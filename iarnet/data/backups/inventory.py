"""The instances of an application that hold data, according to the store."""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass

from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.models.activity_io import RestartInput
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.resource_type import BackupCommands
from iarnet.models.volume import build_volume_key, parse_image_volume_key
from iarnet.providers.container_inputs import list_volume_mounts, normalize_path
from iarnet.store.base import Store

_SERVER_KINDS = ("database", "cache", "queue")


@dataclass(frozen=True)
class DataInstance:
    """An instance that mounts volumes of its application.

    Attributes:
        keys: The volumes that it can write, except those that the build fills with code.
        commands: Set if it is its component's only instance, and its type has them.
        is_server: It stores data for others, so it can run in isolation, and its files are consistent only at rest.
        rotate: For a resource whose files hold its password, the command that sets it.
    """

    instance: Instance
    spec: InstanceSpec
    keys: tuple[str, ...]
    commands: BackupCommands | None = None
    is_server: bool = False
    rotate: tuple[str, ...] | None = None


async def load_data_instances(store: Store, catalog: ResourceCatalog, app: str) -> list[DataInstance]:
    """Return the instances with volumes, those with dump commands and other servers first.

    Raises:
        PrerequisiteMissing: The application is a resource whose type is not loaded.
    """
    from iarnet.data.resource_types.catalog import find_type_by_image

    resource = await store.resources.find(app)
    instances = await store.instances.list(app=app)
    found = []
    for instance in instances:
        if not (instance.volumes and (spec := await store.instances.get_spec(instance.name))):
            continue
        kind = catalog.get_type_of(resource) if resource else find_type_by_image(spec.image)
        is_single = sum(each.component == instance.component for each in instances) == 1
        # A worker with a database's image is usually a client, such as a script that runs `psql`.
        is_server = not (kind and kind.binding.mount) if resource else spec.kind in _SERVER_KINDS
        commands = kind.backup if kind and is_single and (resource or is_server) else None
        rotate = kind.rotate if kind and resource else None
        found.append(DataInstance(instance, spec, _list_data_keys(instance, spec), commands, is_server, rotate))
    return sorted(found, key=lambda each: (not each.commands, not each.is_server, each.instance.name))


def list_users(instances: Sequence[DataInstance], volumes: Collection[tuple[str, str]]) -> tuple[RestartInput, ...]:
    """Return the instances that mount any of the volumes, given by provider and key. Jobs have already ended."""
    return tuple(
        RestartInput(app=i.app, component=i.component, instance=i.name, provider_id=i.provider_id, reason="paused")
        for i in (
            each.instance
            for each in instances
            if each.spec.kind != "job" and not each.instance.is_complete(each.spec)
        )
        if any((i.provider_id, key) in volumes for key in i.volumes)
    )


def map_volume_paths(spec: InstanceSpec, image_paths: Iterable[str]) -> dict[str, str]:
    """Return the key of the volume at each path of an instance, given the `VOLUME` paths of its image."""
    return {mount.path: mount.key for mount in list_volume_mounts(spec, (*image_paths, *spec.image_volumes.keys))}


def _list_data_keys(instance: Instance, spec: InstanceSpec) -> tuple[str, ...]:
    declared = {build_volume_key(spec.component, volume) for volume in spec.volumes if not volume.read_only}
    code_paths = {normalize_path(path) for path in spec.container.code_volumes}
    code = {key for path, key in map_volume_paths(spec, code_paths).items() if path in code_paths}
    of_image = {key for key in instance.volumes if parse_image_volume_key(key)} | {*spec.image_volumes.keys.values()}
    return tuple(sorted((declared | (of_image - code)) & {*instance.volumes}))
