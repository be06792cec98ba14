"""Components: the units of deployment that analysis detects and a revision records."""

import posixpath
from typing import Annotated, Literal, Self

from pydantic import Field, StringConstraints, model_validator

from iarnet.models.base import STRICT_NUMBER, AppName, ComponentName, Value
from iarnet.models.container import ContainerFile, ContainerOptions, ContainerPath, HostName
from iarnet.models.image_pin import ImagePin, PullPolicy
from iarnet.models.job import MAX_SCHEDULES_PER_COMPONENT, JobSchedule
from iarnet.models.listen_address import HostIp
from iarnet.models.release_phase import ReleasePhase
from iarnet.models.resources import MIB, Resources
from iarnet.models.rollout_strategy import RolloutStrategy
from iarnet.models.scheduler import MAX_PRICE, FailureDomain, PolicyName, Spread
from iarnet.models.source_rewrite import SourceRewrite

ComponentKind = Literal["web", "api", "worker", "database", "cache", "queue", "job", "static"]
SessionAffinity = Literal["cookie", "client-ip"]
"""How the gateway keeps a client on one instance: by a cookie that it sets, or by a hash of the client's address."""

EnvName = Annotated[str, StringConstraints(pattern=r"^[A-Za-z_][A-Za-z0-9_.-]*$", max_length=256)]


UNPRIVILEGED_CAPABILITIES = frozenset(
    {"CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "KILL", "NET_BIND_SERVICE", "SETGID", "SETUID"}
)
"""Linux capabilities that a repository may request. Images need them to chown files and drop privileges.

Any other capability may allow a container escape, so only a user's override can grant it.
"""
TASK_CAPABILITIES = UNPRIVILEGED_CAPABILITIES | {"AUDIT_WRITE", "SYS_CHROOT"}
"""The Linux capabilities of tasks and claims. The other two are Docker's defaults too, and sshd needs them."""


BROWSER_ENV_PREFIXES = (
    "NEXT_PUBLIC_",
    "VITE_",
    "REACT_APP_",
    "NUXT_PUBLIC_",
    "PUBLIC_",
    "VUE_APP_",
    "GATSBY_",
    "NG_APP_",
)
"""Prefixes of environment variables that front-end builds embed in assets. They cannot be set at run time."""


_CheckPath = Annotated[str, StringConstraints(pattern=r"^/[!-~]*$", max_length=255)]


class PortBackends(Value):
    """The instances of other components that serve a TCP port, selected by their role.

    Each gateway requests `check_path` from `check_port` of every instance of `components`. It opens connections to
    `port` of those that respond with 200, and closes its connections to one that no longer does. While none does,
    it uses those that pass `fallback_path`. A failed role check says nothing about an instance's health.
    """

    components: tuple[ComponentName, ...] = Field(min_length=1, max_length=16)
    port: int = Field(ge=1, le=65535)
    check_port: int = Field(ge=1, le=65535)
    check_path: _CheckPath
    fallback_path: _CheckPath | None = None

    @property
    def paths(self) -> tuple[str, ...]:
        """The paths of the role checks, in order of preference."""
        return (self.check_path, self.fallback_path) if self.fallback_path else (self.check_path,)


class Port(Value):
    """A port that a component listens on.

    `publish` exposes it outside the app's network. `auto` allocates a free host port and keeps it. `prefer` uses
    `host_port` if it is free and another port otherwise. `exact` uses `host_port` or fails. `host_ip` limits a
    published port to one address of the host. `backends` is set only for the address of a replicated resource.
    """

    port: int = Field(ge=1, le=65535)
    protocol: Literal["http", "grpc", "websocket", "tcp", "udp"] = "http"
    publish: Literal["no", "auto", "prefer", "exact"] = "no"
    host_port: int | None = Field(default=None, ge=1, le=65535)
    host_ip: HostIp = None
    backends: PortBackends | None = Field(default=None, exclude_if=lambda backends: backends is None)

    @property
    def transport(self) -> Literal["tcp", "udp"]:
        """The transport protocol of the port."""
        return "udp" if self.protocol == "udp" else "tcp"


HEALTH_CHECK_HOST = "localhost"
"""`Host` header of HTTP health checks. Frameworks with a host allowlist accept it and reject others with 400."""


class HealthCheck(Value):
    """Readiness and liveness check of an instance. `retries` consecutive failures make it unready.

    It is restarted once it has been unready for `restart_after_s`: by default 300 if it holds data, and otherwise 0.
    The type `grpc` uses the grpc.health.v1 protocol, for one `service` or for the whole server. A check that is
    `startup_only` runs until the instance is ready, and a TCP check of the same port replaces it afterward.
    """

    type: Literal["http", "grpc", "tcp", "command", "none"] = "tcp"
    path: str = "/"
    service: str | None = Field(default=None, pattern=r"^[A-Za-z0-9_.-]{0,255}$")
    port: int | None = None
    command: tuple[str, ...] = ()
    interval_s: float = Field(default=10.0, gt=0)
    timeout_s: float = Field(default=5.0, gt=0)
    start_period_s: float = Field(default=120.0, gt=0)
    retries: int = Field(default=3, ge=1)
    restart_after_s: float | None = Field(default=None, ge=0, le=86_400, exclude_if=lambda seconds: seconds is None)
    startup_only: bool = Field(default=False, exclude_if=lambda is_set: not is_set)

    @model_validator(mode="after")
    def _require_port_check(self) -> Self:
        if self.startup_only and self.type != "http":
            raise ValueError("startup_only applies only to a health check of type http")
        return self

    @property
    def periodic(self) -> "HealthCheck":
        """The check that runs at intervals once the instance is ready."""
        return self.model_copy(update={"type": "tcp", "startup_only": False}) if self.startup_only else self

    @property
    def min_failure_status(self) -> int:
        """The lowest HTTP status that fails the check.

        The path `/` is often only a guess, so only server errors fail there: a healthy application without a home
        page, or with a login, responds with 404 or 401.
        """
        return 500 if self.path == "/" else 400


class CircuitBreakerLimits(Value):
    """Concurrency limits that the gateway enforces for each port of a component. Null means unlimited.

    Excess requests are rejected immediately with 503, and excess connections are closed. `pending` limits requests
    that wait for one of the `connections`. `retries` limits requests that are being retried, including those waiting
    for a replacement instance.
    """

    connections: int | None = Field(default=None, ge=1, le=1_000_000)
    pending: int | None = Field(default=None, ge=1, le=1_000_000)
    requests: int | None = Field(default=None, ge=1, le=1_000_000)
    retries: int | None = Field(default=None, ge=1, le=1_000_000)


class OutlierDetection(Value):
    """Temporary ejection of failing instances from load balancing.

    An instance that returns `after` consecutive 5xx responses receives no requests for `for_s` seconds. At most
    `percent` percent of the instances are ejected at a time, because the rest must carry the load.
    """

    after: int = Field(default=5, ge=1, le=1_000_000)
    for_s: float = Field(default=30.0, ge=1, le=86_400)
    percent: int = Field(default=50, ge=1, le=50)


class EnvVar(Value):
    """An environment variable. `{secret}` in `value` is replaced with the stored secret that `secret` names.

    A variable with neither `value` nor `secret` is read by the code but not set. `required` means that the component
    cannot start without it.
    """

    name: EnvName
    value: str | None = None
    secret: str | None = None
    required: bool = False

    @property
    def is_set(self) -> bool:
        """Whether it has a value or a secret."""
        return self.value is not None or self.secret is not None


class Volume(Value):
    """A named directory that outlives its instances.

    `name` is unique within the component. `owner_component` is set if the volume belongs to another component.

    `seed` is set if the volume replaces a writable bind mount: the image's directory or single file at `path` is
    merged into it before an instance starts. With `concurrent`, an instance and its successor may use it at the same
    time. Planning sets `key` if the data is stored under an earlier name (see `iarnet.models.volume`).
    """

    name: ComponentName
    path: str = Field(pattern=r"^/")
    read_only: bool = False
    owner_component: ComponentName | None = None
    seed: Literal["directory", "file"] | None = None
    concurrent: bool = False
    key: str | None = None

    @property
    def is_exclusive(self) -> bool:
        """Whether an instance that mounts it must stop before its successor starts."""
        return not (self.read_only or self.concurrent)


class SharedMount(Value):
    """The volume `key` of the resource `resource`, which a binding or a task mounts at `path`."""

    resource: AppName
    key: str
    path: ContainerPath
    read_only: bool = False


class ImageVolumes(Value):
    """Where the data of a component's image volumes is stored, if not under the component's name. Set by planning.

    `owner` replaces that name in their keys. `keys` maps paths to the formerly declared volumes that replica 0 keeps.
    """

    owner: str | None = None
    keys: dict[str, str] = {}


class BuildSpec(Value):
    """How to build a component's image from the repository directory `context`.

    `dockerfile` is the path of a Dockerfile in the repository; `dockerfile_inline` is the text of a generated one,
    or with `is_custom`, of one that the repository provides, possibly with changes.
    `overlay` lists pairs of a repository path and an image path to copy on top of the built image. Directories are
    merged with existing content. Planning sets `nonce` to give the image a new name when a rebuild is requested.

    `secrets` are mounted into the steps that use them, and are not stored in the image. Planning records the version
    of each stored one in `secret_versions`, by the name in the build, so that a new value gives a new image.
    """

    context: str = "."
    dockerfile: str | None = None
    dockerfile_inline: str | None = None
    is_custom: bool = Field(default=False, exclude_if=lambda is_custom: not is_custom)
    target: str | None = None
    args: dict[str, str] = {}
    secrets: tuple[EnvVar, ...] = Field(default=(), exclude_if=lambda secrets: not secrets)
    overlay: tuple[tuple[str, str], ...] = ()
    nonce: str = Field(default="", exclude_if=lambda nonce: not nonce)
    secret_versions: dict[str, str] = Field(default={}, exclude_if=lambda versions: not versions)

    @property
    def dockerfile_path(self) -> str:
        """The path of the Dockerfile in the repository, which applies unless `dockerfile_inline` is set."""
        return posixpath.normpath(self.dockerfile or posixpath.join(self.context, "Dockerfile"))


_PlacementText = Annotated[str, StringConstraints(pattern=r"^[^\x00-\x1f\x7f]+$", max_length=255)]


class PlacementConstraints(Value):
    """Restrictions and preferences for where a workload runs. An empty field restricts nothing.

    A provider must be one of `providers`, be in one of `regions` and in the `pool`, and have all `labels`.

    Attributes:
        group: Use only the providers of this group's members. Queued work also starts in the order of its leader.
        spread: Distribute the replicas, or the tasks of an array, evenly over failure domains. True means `node`.
        policy: Replaces the node's policy.
        max_price: The most that one instance may cost per hour. Without `policy`, the lowest quote wins.
        affinity: Prefer providers with these labels (`KEY=VALUE`), and nodes that run these workloads (the name or
            ID of a task, `APP` or `APP/COMPONENT`).
        anti_affinity: Never use providers with these labels, or nodes that run these workloads.
        data: Prefer providers that have these datasets, AI models or volumes (`APP/COMPONENT/VOLUME`).
    """

    providers: tuple[_PlacementText, ...] = Field(default=(), max_length=64)
    regions: tuple[_PlacementText, ...] = Field(default=(), max_length=64)
    labels: dict[_PlacementText, _PlacementText] = Field(default={}, max_length=32)
    pool: ComponentName | None = None
    group: ComponentName | None = None
    spread: Spread = False
    policy: PolicyName | None = None
    max_price: Annotated[float, Field(ge=0, le=MAX_PRICE), STRICT_NUMBER] | None = None
    affinity: tuple[_PlacementText, ...] = Field(default=(), max_length=32)
    anti_affinity: tuple[_PlacementText, ...] = Field(default=(), max_length=32)
    data: tuple[_PlacementText, ...] = Field(default=(), max_length=32)

    @property
    def spread_domain(self) -> FailureDomain | None:
        """The kind of failure domain to spread over, if any."""
        return "node" if self.spread is True else self.spread or None


class QuorumMember(Value):
    """Marks a component as one member of a cluster that needs a majority, such as a replicated database.

    The members of one `group` run on different machines. They start together, and are stopped, replaced and moved one
    at a time. Each command runs in a member's instance, and exits with a nonzero status and a reason if it fails.

    Attributes:
        status: Prints a `ReplicationStatus` as JSON.
        wait: Succeeds once the cluster accepts writes and all members are current, or those appended to it.
        step_down: Succeeds once the others can continue without this member.
        leave: Like `step_down`, and then removes this member from the cluster permanently.
        promote: Makes this member the primary.
    """

    group: ComponentName
    status: tuple[str, ...]
    wait: tuple[str, ...]
    step_down: tuple[str, ...]
    leave: tuple[str, ...]
    promote: tuple[str, ...]


class Component(Value):
    """A deployable part of an application. Exactly one of `image` and `build` is set.

    `aliases` are additional host names by which other components reach it. `files` are copied into its container.
    A `singleton` never has two instances that run at the same time. Planning sets `image_pin` to what `image` names,
    as often as `pull_policy` asks. `rewrites` lists the changes to its source, which apply if `rewrite_source`.
    With `keep_alive`, the gateway sends several HTTP requests over one connection to an instance.
    With `memory_burst`, the memory in `resources` is only a reservation, which an instance may exceed.
    With `smoke_test`, a deployment requests the first pages of a new image and reads its first log lines.
    `quorum` is set only for the members of a replicated resource.
    """

    name: ComponentName
    kind: ComponentKind
    language: str | None = None
    framework: str | None = None
    root: str = "."
    image: str | None = None
    image_pin: ImagePin | None = Field(default=None, exclude_if=lambda pin: pin is None)
    pull_policy: PullPolicy = Field(default="missing", exclude_if=lambda policy: policy == "missing")
    build: BuildSpec | None = None
    entrypoint: tuple[str, ...] | None = None
    command: tuple[str, ...] | None = None
    start_command: str | None = None
    release: ReleasePhase = Field(default=ReleasePhase(), exclude_if=lambda release: release == ReleasePhase())
    ports: tuple[Port, ...] = ()
    env: tuple[EnvVar, ...] = ()
    health: HealthCheck | None = None
    limits: CircuitBreakerLimits | None = None
    ejection: OutlierDetection | None = None
    session_affinity: SessionAffinity | None = None
    keep_alive: bool = Field(default=False, exclude_if=lambda is_on: not is_on)
    resources: Resources = Resources(cpu_millis=250, memory_bytes=256 * MIB)
    memory_burst: bool = Field(default=False, exclude_if=lambda is_on: not is_on)
    volumes: tuple[Volume, ...] = ()
    image_volumes: ImageVolumes = ImageVolumes()
    replicas: int = Field(default=1, ge=0, le=100)
    singleton: bool = False
    quorum: QuorumMember | None = Field(default=None, exclude_if=lambda member: member is None)
    placement: PlacementConstraints | None = None
    rollout: RolloutStrategy | None = None
    user: str | None = None
    capabilities: tuple[str, ...] = ()
    working_dir: str | None = None
    aliases: tuple[HostName, ...] = ()
    files: tuple[ContainerFile, ...] = ()
    container: ContainerOptions = ContainerOptions()
    schedules: tuple[JobSchedule, ...] = Field(default=(), max_length=MAX_SCHEDULES_PER_COMPONENT)
    rewrites: tuple[SourceRewrite, ...] = Field(default=(), exclude_if=lambda rewrites: not rewrites)
    rewrite_source: bool = Field(default=True, exclude_if=lambda is_on: is_on)
    smoke_test: bool = Field(default=True, exclude_if=lambda is_on: is_on)

    @property
    def privileged_capabilities(self) -> tuple[str, ...]:
        """The requested Linux capabilities that only a user's override can grant."""
        return tuple(name for name in self.capabilities if name not in UNPRIVILEGED_CAPABILITIES)

    @property
    def is_address_only(self) -> bool:
        """Whether the instances of other components serve all its ports, so that it needs none of its own."""
        return bool(self.ports) and all(port.backends for port in self.ports)

    @property
    def served_by(self) -> frozenset[str]:
        """The components whose instances serve its ports: itself and its backends."""
        return frozenset({self.name, *(name for p in self.ports if p.backends for name in p.backends.components)})

    @property
    def rollout_obstacle(self) -> str:
        """Why two revisions of it cannot share its requests, as a predicate; empty if they can."""
        if self.kind in ("job", "database", "cache", "queue"):
            return f"is a {self.kind}"
        if self.singleton:
            return "is a singleton"
        if any(volume.is_exclusive for volume in self.volumes):
            return "has a writable volume"
        if any(port.protocol in ("tcp", "udp") for port in self.ports):
            return "has a TCP or UDP port"
        return "" if self.ports else "has no port"

    @property
    def secret_names(self) -> frozenset[str]:
        """The stored secrets that its environment variables and files refer to."""
        names = (*(variable.secret for variable in self.env), *(file.secret for file in self.files))
        return frozenset(name for name in names if name)

    @property
    def build_secrets(self) -> tuple[EnvVar, ...]:
        """The secrets of its build. Its instances do not receive them."""
        return self.build.secrets if self.build else ()

    @property
    def port(self) -> Port | None:
        """The default port, which is used when a component is referenced without one."""
        return self.ports[0] if self.ports else None
