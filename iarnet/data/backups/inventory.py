"""The holders of an application's data, derived from its volumes, its revision and the instances that exist."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace

from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.errors import NotFound
from iarnet.models.activity_io import RestartInput
from iarnet.models.app import App, Revision
from iarnet.models.component import Volume
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.plan import Plan
from iarnet.models.resource_type import RESOURCE_COMPONENT, BackupCommands, ResourceType
from iarnet.models.volume import VolumeRecord, build_image_volume_key, build_volume_key
from iarnet.planning.bindings import insert_addresses, map_addresses
from iarnet.planning.data_location import find_data_locations
from iarnet.planning.desired_state import build_instance_specs, format_instance_name
from iarnet.planning.failover import has_successor
from iarnet.providers.container_inputs import list_volume_mounts, normalize_path
from iarnet.store.base import Store

_SERVER_KINDS = ("database", "cache", "queue")


@dataclass(frozen=True)
class DataInstance:
    """An instance that mounts volumes of its application, or that would if it were deployed.

    Attributes:
        instance: Its state is `removed` if it is not deployed.
        spec: For a deleted application, it has only the volume, and no image.
        commands: Set if it is its component's only instance, and its type has them.
        is_server: It stores data for others, so it can run in isolation, and its files are consistent only at rest.
        rotate: For a server whose files hold its password, the command that sets the one in its environment. It
            waits for a line on stdin.
        has_failed: It has crashed or did not start, so its data may be damaged.
        is_lost: Its provider is unreachable.
        is_replicable: It belongs to a resource whose type supports replicas, so it can take the files of any member.
    """

    instance: Instance
    spec: InstanceSpec
    commands: BackupCommands | None = None
    is_server: bool = False
    rotate: tuple[str, ...] | None = None
    has_failed: bool = False
    is_lost: bool = False
    is_replicable: bool = False

    @property
    def is_member(self) -> bool:
        """Whether it is a member of a replicated resource."""
        return self.is_replicable and self.spec.component != RESOURCE_COMPONENT

    @property
    def dump_component(self) -> str:
        """The component that its dump is stored for. All members share one, which is also that of a single server."""
        return RESOURCE_COMPONENT if self.is_member else self.spec.component

    @property
    def keys(self) -> tuple[str, ...]:
        """The volumes that it can write, except those that the build fills with code."""
        spec, mounted = self.spec, {*self.instance.volumes}
        declared = {build_volume_key(spec.component, volume) for volume in spec.volumes if not volume.read_only}
        code_paths = {normalize_path(path) for path in spec.container.code_volumes}
        code = {key for path, key in map_volume_paths(spec, code_paths).items() if path in code_paths}
        of_image = {*self.instance.image_volumes, *spec.image_volumes.keys.values()}
        return tuple(sorted((declared | (of_image - code)) & mounted))

    @property
    def is_deployed(self) -> bool:
        """Whether the instance exists, in any state."""
        return self.instance.state != "removed"

    @property
    def is_running(self) -> bool:
        """Whether the instance was running when it was last seen."""
        return self.instance.state == "running"

    def with_volumes(self, keys: Iterable[str]) -> "DataInstance":
        """Return a copy that mounts these volumes."""
        return replace(self, instance=self.instance.model_copy(update={"volumes": tuple(sorted({*keys}))}))


async def load_data_instances(
    store: Store, catalog: ResourceCatalog, app: str, plan: Plan | None = None
) -> list[DataInstance]:
    """Return the holders of an application's volumes, those with dump commands and other servers first.

    The application may be stopped or deleted. The instances that `plan` deploys take the place of their
    predecessors, and are returned even if they have no volume yet.

    Raises:
        PrerequisiteMissing: The application is a resource whose type is not loaded.
    """
    records, owner = await store.volumes.list(app), await store.installation.get_or_create_owner("")
    try:
        stored = await store.apps.get(app)
    except NotFound:
        newest = {record.key: record for record in sorted(records, key=lambda record: record.epoch)}
        return [_build_leftover(newest[key], number, owner) for number, key in enumerate(sorted(newest))]
    planned = [
        _build_undeployed(op.spec.model_copy(update={"project": stored.project}), op.provider_id, records)
        for op in (plan.operations if plan else ())
        if op.kind == "deploy" and op.spec
    ]
    lost = {state.info.id for state in await store.providers.list_states() if state.status == "unreachable"}
    found = _add_missing(planned, await _load_deployed(store, app, records, lost))
    if revision := await find_last_revision(store, stored):
        found = _add_missing(found, _derive_from_revision(stored, revision, records, owner))
    resource = await store.resources.find(app)
    resource_type = catalog.get_type_of(resource) if resource else None
    holders = [_classify(each, found, resource_type) for each in found if each.instance.volumes or each in planned]
    holders = [replace(each, is_lost=each.instance.provider_id in lost) for each in holders]
    return sorted(holders, key=lambda each: (not each.commands, not each.is_server, each.instance.name))


async def find_last_revision(store: Store, app: App) -> Revision | None:
    """Return the revision that runs or ran last, or else the one that was tried last."""
    if app.revision:
        return await store.revisions.get(app.name, app.revision)
    return next(iter(await store.revisions.list(app.name, limit=1)), None)


def list_users(instances: Sequence[DataInstance], volumes: Collection[tuple[str, str]]) -> tuple[RestartInput, ...]:
    """Return the deployed instances that mount any of the volumes, given by provider and key. Jobs have ended."""
    return tuple(
        RestartInput(app=i.app, component=i.component, instance=i.name, provider_id=i.provider_id, reason="paused")
        for i in (
            each.instance
            for each in instances
            if each.is_deployed and each.spec.kind != "job" and not each.instance.is_complete(each.spec)
        )
        if any((i.provider_id, key) in volumes for key in i.volumes)
    )


def map_volume_paths(spec: InstanceSpec, image_paths: Iterable[str]) -> dict[str, str]:
    """Return the key of the volume at each path of an instance, given the `VOLUME` paths of its image."""
    return {mount.path: mount.key for mount in list_volume_mounts(spec, (*image_paths, *spec.image_volumes.keys))}


async def _load_deployed(
    store: Store, app: str, records: Sequence[VolumeRecord], lost: Collection[str]
) -> list[DataInstance]:
    found, instances = [], await store.instances.list(app=app)
    # A forced change has abandoned the data of the instances that it replaced.
    for instance in (i for i in instances if i.provider_id not in lost or not has_successor(i, instances)):
        if spec := await store.instances.get_spec(instance.name):
            has_failed = instance.state != "running" and not instance.is_complete(spec)
            holder = DataInstance(instance, spec, has_failed=has_failed)
            if has_failed and not instance.volumes:  # one that is pending or lost reports none
                holder = holder.with_volumes(_list_recorded_keys(spec, instance.provider_id, records))
            found.append(holder)
    return found


def _derive_from_revision(
    app: App, revision: Revision, records: Sequence[VolumeRecord], owner: str
) -> Iterator[DataInstance]:
    for component in (each for each in revision.components if not each.is_address_only):
        scaled = component.model_copy(update={"replicas": max(1, component.replicas)})
        has_failed = bool(component.replicas) and app.status in ("failed", "degraded")
        for replica, record in find_data_locations(scaled, records, (), ()).items():
            spec = build_instance_specs(revision, scaled, {}, owner, app.epoch)[replica]
            spec = insert_addresses(spec, map_addresses(revision)).model_copy(update={"project": app.project})
            yield replace(_build_undeployed(spec, record.provider_id, records), has_failed=has_failed)


def _add_missing(found: Sequence[DataInstance], others: Iterable[DataInstance]) -> list[DataInstance]:
    replicas = {(each.spec.component, each.spec.replica) for each in found}
    return [*found, *(each for each in others if (each.spec.component, each.spec.replica) not in replicas)]


def _build_leftover(record: VolumeRecord, number: int, owner: str) -> DataInstance:
    component = record.key.partition("/")[0].replace("_", "-")
    spec = InstanceSpec(
        name=format_instance_name(record.app, component, 1, number),
        app=record.app,
        component=component,
        kind="worker",
        owner=owner,
        revision=1,
        replica=0,
        epoch=record.epoch,
        image="",
        volumes=(Volume(name="data", key=record.key, path="/data"),),
    )
    return _build_undeployed(spec, record.provider_id, [record])


def _build_undeployed(spec: InstanceSpec, provider_id: str, records: Sequence[VolumeRecord]) -> DataInstance:
    instance = Instance(
        **spec.model_dump(include={"name", "app", "component", "replica", "revision", "epoch", "image"}),
        provider_id=provider_id,
        spec_hash=spec.spec_hash,
        state="removed",
        volumes=_list_recorded_keys(spec, provider_id, records),
    )
    return DataInstance(instance, spec)


def _list_recorded_keys(spec: InstanceSpec, provider_id: str, records: Iterable[VolumeRecord]) -> tuple[str, ...]:
    """Return a spec's volumes on a provider, without image volumes at paths that now hold code or another mount."""
    owner, named = spec.image_volumes.owner or spec.component, {*map_volume_paths(spec, ()).values()}
    covered = (*(volume.path for volume in spec.volumes), *spec.container.tmpfs)
    unused = {build_image_volume_key(owner, spec.replica, path) for path in covered}
    # The key of a code volume ends with a digest of its image.
    code = {build_image_volume_key(owner, spec.replica, p).rpartition("-")[0] for p in spec.container.code_volumes}
    keys = (record.key for record in records if record.provider_id == provider_id and spec.can_mount(record.key))
    return tuple(key for key in keys if key in named or not (key in unused or key.rpartition("-")[0] in code))


def _classify(holder: DataInstance, found: Sequence[DataInstance], resource: ResourceType | None) -> DataInstance:
    from iarnet.data.resource_types.catalog import find_type_by_image

    spec = holder.spec
    kind = resource or find_type_by_image(spec.image)
    is_single = sum(each.spec.component == spec.component for each in found) == 1
    # A worker with a database's image is usually a client, such as a script that runs `psql`.
    is_server = not resource.binding.mount if resource else spec.kind in _SERVER_KINDS
    commands = kind.backup if kind and is_single and (resource or is_server) else None
    rotate = _build_rotation(kind, spec) if kind and commands else None
    is_replicable = bool(resource and resource.replication)
    return replace(holder, commands=commands, is_server=is_server, rotate=rotate, is_replicable=is_replicable)


def _build_rotation(kind: ResourceType, spec: InstanceSpec) -> tuple[str, ...] | None:
    names = (kind.component or {}).get("secrets")
    name = next((env.name for env in spec.env if env.is_set and isinstance(names, dict) and env.name in names), None)
    return ("sh", "-c", 'read -r _; printenv "$0" | "$@"', name, *kind.rotate) if name and kind.rotate else None
