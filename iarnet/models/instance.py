"""Instances: running replicas of a component on a provider."""

from typing import Literal, NamedTuple

from pydantic import Field

from iarnet.models.base import AppName, ComponentName, Timestamp, Value
from iarnet.models.component import Component, ComponentKind, EnvVar, HealthCheck, ImageVolumes, SharedMount, Volume
from iarnet.models.container import ContainerFile, ContainerOptions, HostName
from iarnet.models.devices import MAX_PROBLEM_LENGTH, DeviceGrants, DeviceNeeds
from iarnet.models.gang import MAX_GANG_SIZE, GangNetwork
from iarnet.models.hashing import compute_hash
from iarnet.models.image_pin import ImagePin, select_image_reference
from iarnet.models.listen_address import HostIp
from iarnet.models.preemption import Preemption, Priority
from iarnet.models.problem import Problem
from iarnet.models.project import DEFAULT_PROJECT, ProjectName
from iarnet.models.resources import GIB, MIB, Capacity, Resources
from iarnet.models.task_volumes import HostMount
from iarnet.models.virtual_machine import VmOptions
from iarnet.models.volume import build_volume_key, parse_image_volume_key
from iarnet.models.volume_helper import is_volume_helper
from iarnet.models.workload import WorkloadType, is_task_app, is_task_instance

_MEMORY_BURST_FACTOR, _MIN_MEMORY_BURST_BYTES = 4, 2 * GIB


class PortBinding(Value):
    """A container port. `host_port` is set if it is published, and `host_ip` if only on one address."""

    port: int = Field(ge=1, le=65535)
    protocol: Literal["tcp", "udp"] = "tcp"
    host_port: int | None = Field(default=None, ge=1, le=65535)
    host_ip: HostIp = None


class InstanceSpec(Value):
    """Everything that a provider needs to run one replica.

    `name` has the form `iarnet-shop-web-r{revision}-{replica}`. `aliases` are the instance's host names on the app's
    network. `gateway_hosts` maps the host names that it reaches through the gateway to their address index (see
    `ServedPort`). `network_size` is the peak number of concurrent instances of the app, including this one.
    `secret_versions` holds the version of each secret by name, so that a rotation changes the hash. `singleton` is
    set only for a platform that replaces instances by itself, which must then never run two at the same time.
    With `task_files`, the instance has the directories of `TaskFiles`, which are staged before it is deployed.
    With `workdir_outputs`, its outputs include the files that it writes below its working directory.
    `workload` tells how to interpret `image` and `command`; only tasks are anything but containers. Every port of
    a task is published, and the provider allocates the host ports that are not set. `allocation` tells a peer
    from which of the borrower's allocations a task takes its resources. A peer refuses to create an instance for
    which it quotes more than `max_price`. `devices` are those that the ledger has granted; the owner of a peer's
    provider replaces them with its own choice for `device_needs`.
    `priority`, `preemptible` and `is_claim` are those of a task, for the ledger of a peer. `project` selects the
    registry credential, and the network of a task. `mounts` are the volumes of resources or their copies, and
    `host_mounts` the offered directories of the provider's machine. `image_app` is the application that built
    `image`, if that is not `app`. `gang` connects a task to the other members of its gang.
    `image_pin` identifies the content of `image`, whose tag may have moved since.
    With `memory_burst`, the ledger grants it `memory_headroom_bytes` above its reservation, as it grants `devices`.
    """

    name: str = Field(pattern=r"^[a-z0-9][a-z0-9-]{0,120}$")
    app: AppName
    component: ComponentName
    kind: ComponentKind
    owner: str
    revision: int = Field(ge=1)
    replica: int = Field(ge=0)
    epoch: int = Field(ge=0)
    image: str
    image_pin: ImagePin | None = None
    entrypoint: tuple[str, ...] | None = None
    command: tuple[str, ...] | None = None
    env: tuple[EnvVar, ...] = ()
    ports: tuple[PortBinding, ...] = ()
    volumes: tuple[Volume, ...] = ()
    image_volumes: ImageVolumes = ImageVolumes()
    mounts: tuple[SharedMount, ...] = ()
    host_mounts: tuple[HostMount, ...] = Field(default=(), exclude_if=lambda mounts: not mounts)
    resources: Resources = Resources()
    memory_burst: bool = Field(default=False, exclude_if=lambda is_on: not is_on)
    memory_headroom_bytes: int = Field(default=0, ge=0, exclude_if=lambda size: not size)
    device_needs: DeviceNeeds = DeviceNeeds()
    devices: DeviceGrants = ()
    health: HealthCheck | None = None
    user: str | None = None
    capabilities: tuple[str, ...] = ()
    working_dir: str | None = None
    aliases: tuple[str, ...] = ()
    gateway_hosts: dict[HostName, int] = {}
    network_size: int = Field(default=0, ge=0)
    files: tuple[ContainerFile, ...] = ()
    container: ContainerOptions = ContainerOptions()
    secret_versions: dict[str, str] = {}
    singleton: bool = False
    gang: GangNetwork | None = Field(default=None, exclude_if=lambda network: network is None)
    workload: WorkloadType = "container"
    task_files: bool = False
    workdir_outputs: bool = Field(default=False, exclude_if=lambda is_on: not is_on)
    allocation: str | None = Field(default=None, pattern=r"^[a-z0-9][a-z0-9-]{0,120}$")
    vm: VmOptions = VmOptions()
    max_price: float | None = Field(default=None, ge=0)
    priority: Priority = 0
    preemptible: bool = True
    is_claim: bool = False
    project: ProjectName = DEFAULT_PROJECT
    image_app: AppName | None = Field(default=None, exclude_if=lambda app: app is None)

    @property
    def spec_hash(self) -> str:
        """A hash that changes exactly when a running instance must be replaced.

        `name`, `revision`, `epoch`, `owner` and `network_size` identify the deployment, not the workload, and are
        excluded. So is `gateway_hosts`: a component added later is found by its alias, and a served one keeps its
        address. `max_price` applies only when an instance is created, and the ledger grants `devices` and
        `memory_headroom_bytes` to each instance.
        """
        return compute_hash(self)

    @property
    def image_reference(self) -> str:
        """The name under which a peer or a cluster fetches the image."""
        return select_image_reference(self.image, self.image_pin)

    @property
    def restart_after_s(self) -> float:
        """How long the instance may be unready before it is restarted. A restart makes a busy database slower."""
        if self.health and self.health.restart_after_s is not None:
            return self.health.restart_after_s
        has_data = self.kind in ("database", "cache", "queue") or any(each.is_exclusive for each in self.volumes)
        return 300.0 if has_data else 0.0

    def can_mount(self, key: str) -> bool:
        """Return whether a volume key is that of a declared volume or of one of the replica's image volumes."""
        named = {*(build_volume_key(self.component, v) for v in self.volumes), *self.image_volumes.keys.values()}
        replica = (self.image_volumes.owner or self.component, self.replica)
        return key in named or parse_image_volume_key(key) == replica

    def is_completed_by(self, instance: "Instance") -> bool:
        """Return whether the instance must not run again: it has done its work, or a task has exited in any way."""
        is_task = self.kind == "job" and is_task_instance(self.app, self.name)
        return (is_task and instance.state == "exited") or instance.is_complete(self)

    @property
    def network_project(self) -> str:
        """The project whose task network the instance joins. An application has one network, whatever its project."""
        return self.project if is_task_app(self.app) else DEFAULT_PROJECT

    @property
    def cpu_limit_millis(self) -> int:
        """The most CPU that the instance may use. A task is held to its request, and a component can burst."""
        if is_task_app(self.app) and not is_volume_helper(self.name):
            return self.resources.cpu_millis
        return self.resources.get_cpu_limit(self.container.cpu_limit_millis)

    @property
    def memory_limit_bytes(self) -> int:
        """The most memory that the instance may use, or 0 if it has no limit."""
        return self.resources.memory_bytes + self.memory_headroom_bytes

    def request_memory_headroom(self, capacity: Capacity) -> int:
        """Return the headroom in bytes to ask the ledger for. It is at most half of the provider's memory."""
        reserved = self.resources.memory_bytes
        if not (self.memory_burst and reserved) or capacity.counts_memory_limits:
            return 0
        wanted = max(_MEMORY_BURST_FACTOR * reserved, _MIN_MEMORY_BURST_BYTES) - reserved
        half = capacity.total.memory_bytes // 2 // MIB * MIB
        return wanted if "memory_bytes" in capacity.unknown else min(wanted, half)


InstanceState = Literal["pending", "created", "running", "exited", "lost", "removed", "unknown"]
"""`unknown` is never stored. The API reports it for an instance whose provider is unreachable."""


class Instance(Value):
    """An instance as reported by its provider. `id` is the provider's ID; `address` is the internal IP address.

    `undeclared_ports` are missing from its spec, but its image exposes them or it was seen listening on them.
    `bridge` is the host's interface in the network of `address`, if the provider has one.
    `volumes` holds the keys of the volumes that it mounts, including image volumes (see `iarnet.models.volume`).
    `is_restarting` means that it does not run now, but that its platform will start it without being asked.
    `exceeded_disk_limit` means that its platform has ended it for that reason, whatever its exit code.
    `storage_stop` says why it was killed to keep its disk from filling up. Only a user starts it again.
    `devices` are those that it has, and `device_problem`, which only `inspect` reports, says that one has failed.
    `unreached_ranks`, which only `inspect` reports, are the members of its gang's overlay that have never answered.
    `preemption` says for which work the owner of a peer's provider stops it.
    `notes` are for the user, and only the result of deploying the instance has any.
    `memory_limit_bytes` and `cpu_limit_millis` are the limits that its provider enforces, or 0 if not reported.
    `problems` holds the latest of each kind that was observed, also before a restart. Only a stored instance has any.
    """

    name: str
    app: AppName
    component: ComponentName
    replica: int = 0
    revision: int = 1
    epoch: int = 0
    provider_id: str
    spec_hash: str
    id: str = ""
    state: InstanceState
    image: str = ""
    address: str | None = None
    bridge: str = ""
    ports: tuple[PortBinding, ...] = ()
    undeclared_ports: tuple[PortBinding, ...] = ()
    volumes: tuple[str, ...] = ()
    devices: DeviceGrants = ()
    device_problem: str = Field(default="", max_length=2 * MAX_PROBLEM_LENGTH)
    unreached_ranks: tuple[int, ...] = Field(default=(), max_length=MAX_GANG_SIZE)
    exit_code: int | None = None
    oom_killed: bool = False
    memory_limit_bytes: int = Field(default=0, ge=0, le=2**63)
    cpu_limit_millis: int = Field(default=0, ge=0, le=2**63)
    exceeded_disk_limit: bool = False
    storage_stop: str = Field(default="", max_length=200)
    is_restarting: bool = False
    preemption: Preemption | None = None
    started_at: Timestamp | None = None
    finished_at: Timestamp | None = None
    message: str = ""
    notes: tuple[str, ...] = ()
    problems: tuple[Problem, ...] = ()

    @property
    def image_volumes(self) -> tuple[str, ...]:
        """The keys of the volumes that only the image declares."""
        return tuple(key for key in self.volumes if parse_image_volume_key(key))

    def is_complete(self, workload: Component | InstanceSpec) -> bool:
        """Return whether it has exited with code 0 as a job or as a one-off service (`restart: on-failure`)."""
        is_one_off = workload.container.restart == "on-failure" and not self.is_restarting
        return self.state == "exited" and self.exit_code == 0 and (workload.kind == "job" or is_one_off)

    @property
    def exit_description(self) -> str:
        """A phrase that describes how the instance exited."""
        if self.storage_stop:
            return f"was stopped: {self.storage_stop}"
        if self.oom_killed:
            return "ran out of memory and was killed"
        if self.was_killed:
            return f"was killed (exit code {self.exit_code}), possibly because it ran out of memory"
        return f"exited with code {self.exit_code}"

    def explain_storage_stop(self) -> tuple[str, str]:
        """Return the message and the hint for the owner of an instance with a `storage_stop`."""
        return (
            f"{self.component} {self.exit_description}. Its data is kept, and automatic changes are paused.",
            f"Fix what it writes, raise its `storage` or free disk space. "
            f"Then deploy, or run `iarnet apps restart {self.app}`.",
        )

    def inherit_storage_stop(self, known: "Instance | None") -> "Instance":
        """Return the instance with the `storage_stop` of an earlier state, unless it has been started since."""
        if known and known.storage_stop and self.started_at in (None, known.started_at) and self.id in ("", known.id):
            return self.model_copy(update={"storage_stop": known.storage_stop, "started_at": known.started_at})
        return self

    @property
    def was_killed(self) -> bool:
        """Whether SIGKILL (128 + 9) ended the instance. An engine may report the exit before the OOM kill."""
        return self.oom_killed or self.exit_code == 137

    @property
    def was_interrupted(self) -> bool:
        """Whether an external SIGTERM or SIGKILL (128 + 15 or 9) ended the instance, as far as is known."""
        return self.exit_code in (137, 143) and not self.oom_killed


class InstanceRecord(NamedTuple):
    """An instance's last known state, what its spec asks for, and the number of its observed restarts."""

    instance: Instance
    kind: ComponentKind
    resources: Resources
    restarts: int
    is_complete: bool = False
    declared_cpu_limit_millis: int = 0

    @property
    def cpu_limit_millis(self) -> int:
        """The most CPU that the instance may use."""
        return self.instance.cpu_limit_millis or self.resources.get_cpu_limit(self.declared_cpu_limit_millis)

    @property
    def memory_limit_bytes(self) -> int:
        """The most memory that the instance may use, or 0 if it has no limit."""
        return self.instance.memory_limit_bytes or self.resources.memory_bytes

    @property
    def should_run(self) -> bool:
        """Whether the instance is expected to keep running, unlike a job or a completed one-off service."""
        return self.kind != "job" and not self.is_complete


class ProbeResult(Value):
    """Result of one health probe.

    Attributes:
        detail: The probe and its response.
        running: False if the instance was not running, so nothing was probed.
        frozen: The instance is frozen for a backup, so the failure says nothing about its health.
        server_error: The application itself responded with an error (HTTP status 500).
    """

    ready: bool
    detail: str = ""
    running: bool = True
    frozen: bool = False
    server_error: bool = False


class OutputChunk(NamedTuple):
    """Bytes that a command wrote to stdout or stderr."""

    stream: Literal["stdout", "stderr"]
    data: bytes


class ExecResult(Value):
    """Result of a command. `output` holds the last 256 KiB of stdout and stderr combined."""

    exit_code: int
    output: str = Field(default="", examples=["No migrations to apply.\n"])


class ListeningSocket(Value):
    """A TCP socket that an instance listens on. `loopback` means that only the instance itself can connect."""

    port: int
    loopback: bool = False


class LogQuery(Value):
    """Options for reading logs. `since` excludes earlier lines, and a `tail` of None selects all that are kept.

    With `progress`, following a task also yields the states of its progress bars, where the provider can read them.
    """

    tail: int | None = Field(default=200, ge=0, le=100_000)
    follow: bool = False
    since: Timestamp | None = None
    progress: bool = False


class LogLine(Value):
    """One line of an instance's output. With `is_progress`, it is unfinished, and the program will redraw it."""

    instance: str
    time: Timestamp | None = None
    stream: Literal["stdout", "stderr"] = "stdout"
    text: str
    is_progress: bool = False


def select_visible_text(line: str) -> str:
    """Return the last state of a line that was redrawn with carriage returns."""
    return line.rstrip("\r").rpartition("\r")[2]
