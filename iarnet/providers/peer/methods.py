"""The methods of a peer's provider: their names, payloads and timeouts, and what the owner runs for each.

`PeerProvider` and the dispatcher both work from this table. `docs/peer-providers.md` describes the wire format.
"""

from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import dataclass
from typing import Annotated, Any, Generic, Literal, TypeVar

from pydantic import Field

from iarnet.models.base import AppName, Value
from iarnet.models.component import HealthCheck
from iarnet.models.container import MAX_STOP_GRACE_PERIOD_S
from iarnet.models.devices import DeviceGrants, DeviceNeeds
from iarnet.models.edge import DependencyCondition
from iarnet.models.firewall import EgressPolicy
from iarnet.models.image import IMAGE_NAME_PATTERN
from iarnet.models.instance import Instance, InstanceSpec, ListeningSocket, LogLine, LogQuery, ProbeResult
from iarnet.models.peer_workloads import MAX_PEER_TASKS
from iarnet.models.preemption import Priority
from iarnet.models.project import DEFAULT_PROJECT, ProjectName
from iarnet.models.provider import ProviderCapabilities, ProviderEvent, ProviderHealth, UsageSample
from iarnet.models.reconciliation import ManagedObject
from iarnet.models.resources import Capacity, Resources
from iarnet.models.retention import StoredImage
from iarnet.models.sharing import CAPACITY_WAIT_S
from iarnet.models.task import TaskId
from iarnet.models.traffic import AppNetwork
from iarnet.models.written_files import Directories, FileQuery, FileScan, SavedFilesId
from iarnet.network.base import CALL_TIMEOUT_S
from iarnet.providers import capabilities
from iarnet.providers.peer.base import ProviderScope

Arguments = TypeVar("Arguments", bound=Value)
Result = TypeVar("Result")

EXECUTE = "provider.execute"
CONNECT = "provider.connect"
ENSURE_IMAGE = "provider.ensure_image"
DEPLOY_WITH_FILES = "provider.deploy_with_files"
EXPORT_OUTPUTS = "provider.export_outputs"
EXPORT_FILES = "provider.export_files"

MAX_LISTED_IMAGES = 1000

_STOP_TIMEOUT_S = MAX_STOP_GRACE_PERIOD_S + 120
# The limit of the activities that make these calls.
_START_TIMEOUT_S = 1800.0

InstanceName = Annotated[str, Field(pattern=r"^[a-z0-9][a-z0-9-]{0,120}$")]
_ImageName = Annotated[str, Field(pattern=IMAGE_NAME_PATTERN, max_length=512)]
_Epoch = Annotated[int, Field(ge=0)]
_VolumeKey = Annotated[str, Field(pattern=r"^[a-z0-9][a-z0-9-]*/[A-Za-z0-9_.-]+$", max_length=255)]


class NoArguments(Value):
    """The payload of a method without arguments."""


class InstanceArguments(Value):
    """Names an instance."""

    name: InstanceName


class ImageArguments(Value):
    """Names an image."""

    image: _ImageName


class ImageListArguments(Value):
    """Names images."""

    images: tuple[_ImageName, ...] = Field(max_length=MAX_LISTED_IMAGES)


class DeployArguments(Value):
    """The unchanged spec, and the values of the secrets that it refers to, by name."""

    spec: InstanceSpec
    secrets: dict[str, str] = Field(default={}, repr=False)


class DemandArguments(Value):
    """The resources and the devices that a task needs, and its priority."""

    resources: Resources
    devices: DeviceNeeds = DeviceNeeds()
    priority: Priority = 0


class CapacityArguments(DemandArguments):
    """`count` tasks that are to fit together."""

    count: int = Field(default=1, ge=1, le=MAX_PEER_TASKS + 1)


class ReservationResult(Value):
    """The devices that the owner has picked."""

    devices: DeviceGrants = ()


class TaskArguments(InstanceArguments, DemandArguments):
    """The instance of a task, which does not exist yet, its resources, and the most that it pays per hour."""

    max_price: float | None = None


class ReservationArguments(TaskArguments):
    """A task to reserve for, and whether the work of borrowers may preempt it."""

    preemptible: bool = True


class PreemptArguments(TaskArguments):
    """A task to make room for. Its victims learn its ID."""

    task_id: TaskId


class HoldArguments(InstanceArguments):
    """An allocation, and how long from now it is to last. Zero releases it."""

    duration_s: float = Field(ge=0)


class FreezeArguments(InstanceArguments):
    """The arguments of `Freezing.freeze`."""

    duration_s: float = Field(ge=0, le=60)


class WaitArguments(Value):
    """The arguments of `Provider.wait_ready`."""

    spec: InstanceSpec
    condition: DependencyCondition


class RemoveArguments(InstanceArguments):
    """The arguments of `Provider.remove`."""

    epoch: _Epoch


class ScanArguments(InstanceArguments):
    """The arguments of `WrittenFiles.scan_files`."""

    query: FileQuery = FileQuery()


class OutputArguments(InstanceArguments):
    """The arguments of `TaskFiles.export_outputs`."""

    offset: int = Field(default=0, ge=0)


class ExportArguments(InstanceArguments):
    """The arguments of `WrittenFiles.export_files`."""

    include: Directories = ()


class KeepArguments(RemoveArguments):
    """The arguments of `WrittenFiles.keep_container`."""

    id: SavedFilesId


class ReleaseArguments(Value):
    """The arguments of `Provider.release`."""

    app: AppName
    epoch: _Epoch
    volumes: tuple[_VolumeKey, ...] = ()


class RemoveObjectArguments(Value):
    """The arguments of `Provider.remove_managed_object`."""

    resource: ManagedObject
    epoch: _Epoch


class ListArguments(Value):
    """Selects one application, or all."""

    app: AppName | None = None


class ProbeArguments(InstanceArguments):
    """The arguments of `Provider.probe`."""

    check: HealthCheck


class NetworkArguments(Value):
    """The arguments of `AppNetworks.ensure_network` and `NetworkLookup.find_network`."""

    app: AppName
    address_count: int = Field(default=1, ge=0, le=65536)
    network_size: int = Field(default=0, ge=0, le=65536)
    project: ProjectName = DEFAULT_PROJECT


class AppArguments(Value):
    """Names an application."""

    app: AppName


class EgressArguments(AppArguments):
    """The arguments of `EgressControl.restrict_egress`."""

    policy: EgressPolicy | None = None


class PortArguments(Value):
    """The arguments of `HostPorts.is_host_port_free`."""

    port: int = Field(ge=1, le=65535)
    protocol: Literal["tcp", "udp"] = "tcp"
    published: bool = True


class LogArguments(InstanceArguments):
    """The arguments of `Provider.logs`."""

    query: LogQuery = LogQuery()


class ExecuteArguments(InstanceArguments):
    """The arguments of `Exec.execute`."""

    command: tuple[str, ...] = Field(min_length=1)
    stdin: bool = False
    tty: bool = False


class ConnectArguments(InstanceArguments):
    """The arguments of `PortForwarding.connect`."""

    port: int = Field(ge=1, le=65535)


class HealthReport(Value):
    """The result of a health check, with what it found out about the provider."""

    health: ProviderHealth
    architecture: str
    capabilities: ProviderCapabilities


@dataclass(frozen=True)
class Call(Generic[Arguments, Result]):
    """A method with one result, whose type is `result`."""

    name: str
    arguments: type[Arguments]
    result: Any
    run: Callable[[ProviderScope, Arguments], Awaitable[Result]]
    timeout_s: float = CALL_TIMEOUT_S


@dataclass(frozen=True)
class Feed(Generic[Arguments, Result]):
    """A method that streams results."""

    name: str
    arguments: type[Arguments]
    result: type[Result]
    run: Callable[[ProviderScope, Arguments], AsyncIterator[Result]]


async def _reserve_task(scope: ProviderScope, arguments: ReservationArguments) -> ReservationResult:
    devices = await scope.reserve_task(
        arguments.name,
        arguments.resources,
        arguments.devices,
        arguments.max_price,
        priority=arguments.priority,
        preemptible=arguments.preemptible,
    )
    return ReservationResult(devices=devices)


async def _check_health(scope: ProviderScope, _: NoArguments) -> HealthReport:
    health, info = await scope.provider.check_health(), scope.provider.info
    return HealthReport(health=health, architecture=info.architecture, capabilities=info.capabilities)


async def _list_listeners(scope: ProviderScope, arguments: InstanceArguments) -> tuple[ListeningSocket, ...] | None:
    inspection = capabilities.get_port_inspection(scope.provider)
    return await inspection.list_listeners(arguments.name) if inspection else None


async def _list_image_volume_paths(scope: ProviderScope, arguments: ImageArguments) -> list[str] | None:
    images = capabilities.get_image_store(scope.provider)
    return await images.list_image_volume_paths(arguments.image) if images else None


def _assign_owner(scope: ProviderScope, spec: InstanceSpec) -> InstanceSpec:
    return spec.model_copy(update={"owner": scope.owner})


CHECK_HEALTH = Call("provider.check_health", NoArguments, HealthReport, _check_health, 10.0)
CAPACITY = Call("provider.capacity", NoArguments, Capacity, lambda s, _: s.provider.capacity(), 120.0)
USAGE = Call("provider.usage", NoArguments, list[UsageSample], lambda s, _: s.provider.usage(s.owner), 120.0)
DEPLOY = Call(
    "provider.deploy",
    DeployArguments,
    Instance,
    lambda s, a: s.deploy(_assign_owner(s, a.spec), a.secrets),
    _START_TIMEOUT_S,
)
WAIT_READY = Call(
    "provider.wait_ready",
    WaitArguments,
    Instance,
    lambda s, a: s.provider.wait_ready(_assign_owner(s, a.spec), a.condition),
    _START_TIMEOUT_S,
)
STOP = Call("provider.stop", InstanceArguments, bool, lambda s, a: s.provider.stop(a.name), _STOP_TIMEOUT_S)
FREEZE = Call(
    "provider.freeze",
    FreezeArguments,
    bool,
    lambda s, a: capabilities.require_freezing(s.provider).freeze(a.name, a.duration_s),
)
RESTART = Call(
    "provider.restart", InstanceArguments, Instance, lambda s, a: s.provider.restart(a.name), _STOP_TIMEOUT_S
)
REMOVE = Call(
    "provider.remove", RemoveArguments, bool, lambda s, a: s.provider.remove(a.name, a.epoch), _STOP_TIMEOUT_S
)
RELEASE = Call(
    "provider.release", ReleaseArguments, None, lambda s, a: s.provider.release(a.app, a.epoch, a.volumes), 120.0
)
INSPECT = Call("provider.inspect", InstanceArguments, Instance | None, lambda s, a: s.provider.inspect(a.name))
LIST_INSTANCES = Call(
    "provider.list_instances", ListArguments, list[Instance], lambda s, a: s.provider.list_instances(s.owner, a.app)
)
LIST_MANAGED_OBJECTS = Call(
    "provider.list_managed_objects",
    NoArguments,
    list[ManagedObject],
    lambda s, _: s.provider.list_managed_objects(s.owner),
)
REMOVE_MANAGED_OBJECT = Call(
    "provider.remove_managed_object",
    RemoveObjectArguments,
    None,
    lambda s, a: s.provider.remove_managed_object(a.resource, a.epoch),
    _STOP_TIMEOUT_S,
)
MEASURE_VOLUMES = Call(
    "provider.measure_volumes", NoArguments, dict[str, int], lambda s, _: s.provider.measure_volumes(s.owner), 120.0
)
MEASURE_DISK = Call(
    "provider.measure_disk",
    InstanceArguments,
    int,
    lambda s, a: capabilities.require_disk_measurement(s.provider).measure_disk(a.name),
    120.0,
)
SCAN_FILES = Call(
    "provider.scan_files",
    ScanArguments,
    FileScan,
    lambda s, a: capabilities.require_written_files(s.provider).scan_files(a.name, a.query),
    _STOP_TIMEOUT_S,
)
KEEP_CONTAINER = Call(
    "provider.keep_container",
    KeepArguments,
    None,
    lambda s, a: capabilities.require_written_files(s.provider).keep_container(a.name, a.epoch, a.id),
    _STOP_TIMEOUT_S,
)
PROBE = Call("provider.probe", ProbeArguments, ProbeResult, lambda s, a: s.provider.probe(a.name, a.check))
LIST_LISTENERS = Call(
    "provider.list_listeners", InstanceArguments, tuple[ListeningSocket, ...] | None, _list_listeners
)
LIST_IMAGE_VOLUME_PATHS = Call(
    "provider.list_image_volume_paths", ImageArguments, list[str] | None, _list_image_volume_paths
)
LIST_OWN_IMAGES = Call(
    "provider.list_own_images",
    ImageListArguments,
    list[StoredImage],
    lambda s, a: capabilities.require_image_removal(s.provider).list_own_images(a.images),
    120.0,
)
REMOVE_IMAGE = Call(
    "provider.remove_image",
    ImageArguments,
    bool,
    lambda s, a: capabilities.require_image_removal(s.provider).remove_image(a.image),
    120.0,
)
ENSURE_NETWORK = Call(
    "provider.ensure_network",
    NetworkArguments,
    AppNetwork,
    lambda s, a: capabilities.require_app_networks(s.provider).ensure_network(
        a.app, a.address_count, a.network_size, a.project
    ),
    120.0,
)
FIND_NETWORK = Call(
    "provider.find_network",
    NetworkArguments,
    AppNetwork | None,
    lambda s, a: capabilities.require_network_lookup(s.provider).find_network(a.app, a.project),
)
RESTRICT_EGRESS = Call(
    "provider.restrict_egress",
    EgressArguments,
    None,
    lambda s, a: capabilities.require_egress_control(s.provider).restrict_egress(a.app, a.policy),
    120.0,
)
IS_HOST_PORT_FREE = Call(
    "provider.is_host_port_free",
    PortArguments,
    bool,
    lambda s, a: capabilities.require_host_ports(s.provider).is_host_port_free(
        a.port, a.protocol, published=a.published
    ),
)
HOLD_ALLOCATION = Call(
    "provider.hold_allocation", HoldArguments, float, lambda s, a: s.hold_allocation(a.name, a.duration_s), 15.0
)
RESERVE_TASK = Call("provider.reserve_task", ReservationArguments, ReservationResult, _reserve_task, 15.0)
WAIT_FOR_CAPACITY = Call(
    "provider.wait_for_capacity",
    CapacityArguments,
    None,
    lambda s, a: s.wait_for_capacity(a.resources, a.devices, priority=a.priority, count=a.count),
    CAPACITY_WAIT_S + 10,
)
PREEMPT = Call(
    "provider.preempt",
    PreemptArguments,
    bool,
    lambda s, a: s.preempt(a.name, a.resources, a.devices, a.max_price, priority=a.priority, task_id=a.task_id),
    15.0,
)
LOGS = Feed("provider.logs", LogArguments, LogLine, lambda s, a: s.provider.logs(a.name, a.query))
EVENTS = Feed("provider.events", NoArguments, ProviderEvent, lambda s, _: s.provider.events(s.owner))

CALLS: tuple[Call[Any, Any], ...] = (
    *(RESERVE_TASK, HOLD_ALLOCATION, WAIT_FOR_CAPACITY, PREEMPT, FREEZE),
    *(SCAN_FILES, KEEP_CONTAINER),
    *(CHECK_HEALTH, CAPACITY, USAGE, DEPLOY, WAIT_READY, STOP, RESTART, REMOVE, RELEASE, INSPECT, LIST_INSTANCES),
    *(LIST_MANAGED_OBJECTS, REMOVE_MANAGED_OBJECT, MEASURE_VOLUMES, MEASURE_DISK, PROBE, LIST_LISTENERS),
    *(LIST_IMAGE_VOLUME_PATHS, ENSURE_NETWORK, FIND_NETWORK, RESTRICT_EGRESS, IS_HOST_PORT_FREE),
    *(LIST_OWN_IMAGES, REMOVE_IMAGE),
)
FEEDS: tuple[Feed[Any, Any], ...] = (LOGS, EVENTS)
