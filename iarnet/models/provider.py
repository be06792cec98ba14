"""Providers: the backends that run instances."""

from typing import Annotated, Literal

from pydantic import BeforeValidator, Field

from iarnet.models.base import Timestamp, Value, require_number
from iarnet.models.devices import DeviceGrant
from iarnet.models.firewall import FirewallRuleKind
from iarnet.models.instance import Instance
from iarnet.models.resources import Capacity, ProviderLimits, Resources
from iarnet.models.scheduler import ProviderAttributes, StrictAttributes
from iarnet.models.sharing import split_remote_id
from iarnet.models.task_volumes import MAX_HOST_DIRECTORIES, HostDirectory
from iarnet.models.workload import WorkloadType

ProviderType = Literal["docker", "kubernetes", "process", "qemu", "vm", "peer", "memory"]
"""`qemu` starts virtual machines. `vm` is an existing machine, whose Docker engine is reached over SSH."""
ProviderOrigin = Literal["internal", "external", "discovered"]
ProviderStatus = Literal["active", "unreachable", "draining"]
NetworkingKind = Literal["gateway", "direct", "native"]
ProviderEventKind = Literal[
    "started", "died", "removed", "oom", "unhealthy", "healthy", "crash-loop", "unavailable", "recovered"
]
"""The last three come from the monitor of a self-healing provider, not from the provider itself."""

ADOPTED_NAME_SUFFIX = ", for adopted applications"
LOCAL_PROVIDER_ID = "local-docker"
"""ID of the Docker provider on the node's own machine."""

LOCAL_PROCESS_ID = "local-process"
"""ID of the provider of processes on the node's own machine."""

LOCAL_VM_ID = "local-vm"
"""ID of the provider of virtual machines on the node's own machine."""

LOCAL_CLUSTER_ID = "local-kubernetes"
"""ID of the Kubernetes provider for the node's own cluster."""

MACHINE_POOL_LABEL = "cloud-pool"
"""The label of a cloud machine's provider that names the pool which has created it."""

RELAY_SCHEME = "process"
"""The scheme in the URL of an engine that the leader reaches through another process of the node."""

ENGINE_ID_KEY = "engine_id"
"""The key of `ProviderRegistration.config` under which a node with several processes records a Docker engine's ID."""

_Port = Annotated[int, Field(ge=1, le=65535)]


class ProviderCapabilities(Value):
    """The features that a provider supports. The protocols are those of `iarnet.providers.base`.

    Attributes:
        workloads: The kinds of workload that it runs.
        disk_limit: How a task's disk limit is enforced: by the platform (`native`), by periodic calls of
            `DiskMeasurement` (`measured`), or not at all (`none`).
        task_files: It implements `TaskFiles`.
        written_files: It implements `WrittenFiles`.
        task_idle_timeout_s: How long it keeps what tasks share after the last one, if that is slow to create again.
        shared_volumes: An instance can mount a volume of another application.
        host_directories: The directories of its machine that tasks and claims may mount.
        usage: It measures the CPU and memory usage of instances.
        publish_ports: It implements `HostPorts`.
        image_store: It implements `ImageStore`.
        image_delivery: How the node's images reach it: by `transfer`, through a `registry`, or not at all (`none`)
            because it has no registry. Unless by transfer, it implements `RegistryImages`.
        app_networks: It implements `AppNetworks`.
        exec: It implements `Exec`.
        freezing: It implements `Freezing`.
        port_inspection: It implements `PortInspection`.
        port_forwarding: It implements `PortForwarding`.
        container_options: The fields of `ContainerOptions` that a component may set; null means all.
        gateway: A gateway serves its instances. Requires `app_networks` and `publish_ports`.
        native_services: It implements `NativeServices`: the platform's own services carry its traffic.
        cert_manager: With `native_services`, the platform obtains the ACME certificates of domains.
        tunnels: Its gateway exchanges traffic with those of other providers, so an application can span them.
        overlays: Its containers can share a gang with those of other providers.
        firewall: The kinds of firewall rule that it enforces. Without `native_services`, it then implements
            `NetworkLookup` and, for `deny-egress`, `EgressControl`.
        self_healing: The platform probes and restarts instances by itself; see `Instance.is_restarting`.
        builds: It belongs to a peer that builds images for other members; see `PeerBuilds`.
        host_port_range: The first and last host port that may be published, if a peer's owner sets them.
        lowest_port: The lowest port that the gateway may bind.
    """

    workloads: tuple[WorkloadType, ...] = ("container",)
    disk_limit: Literal["none", "measured", "native"] = "none"
    task_files: bool = False
    written_files: bool = False
    task_idle_timeout_s: float = 0.0
    volumes: bool = True
    shared_volumes: bool = True
    host_directories: tuple[HostDirectory, ...] = Field(default=(), max_length=MAX_HOST_DIRECTORIES)
    publish_ports: bool = True
    gpu: bool = False
    logs: bool = True
    usage: bool = True
    image_store: bool = True
    image_delivery: Literal["transfer", "registry", "none"] = "transfer"
    app_networks: bool = True
    exec: bool = True
    freezing: bool = False
    port_inspection: bool = True
    port_forwarding: bool = False
    container_options: tuple[str, ...] | None = None
    gateway: bool = False
    native_services: bool = False
    cert_manager: bool = False
    tunnels: bool = False
    overlays: bool = True
    firewall: tuple[FirewallRuleKind, ...] = ()
    self_healing: bool = False
    builds: bool = False
    host_port_range: tuple[_Port, _Port] | None = None
    lowest_port: int = 1

    @property
    def filters_egress(self) -> bool:
        """Whether it keeps containers from metadata addresses, and previews from private networks."""
        return "deny-egress" in self.firewall

    @property
    def has_proxy(self) -> bool:
        """Whether Envoy can carry its traffic: its gateway or, in a cluster, an application's gateway pod.

        Staged rollouts, routes, weights, external endpoints, `limits`, `ejection`, `session_affinity` and scaling by
        requests need that.
        """
        return self.tunnels if self.native_services else self.gateway

    @property
    def networking(self) -> NetworkingKind:
        """How the provider's instances reach each other and are published."""
        if self.native_services:
            return "native"
        return "gateway" if self.gateway else "direct"


class ProviderInfo(Value):
    """Identity of a provider.

    Attributes:
        public_host: The name of its host in links, if that is not `host`.
        home: The name of this node when it last attached or listed the provider.
        machine: Names the host of a provider that shares it with others. Their capacity exists only once.
        node_id: For a peer's provider, the ID of that peer. Empty otherwise.
        remote_id: For a peer's provider, its ID on that peer. Empty otherwise.
        region: The region of the node that owns it, if one is configured.
        datacenter: The datacenter of that node.
        attributes: What its owner declares for the placement policies.
        trusted_with_secrets: Whether instances that use secrets may run on it.
        peer_limit: For a peer's provider, the most that its owner lets this node reserve while it is idle.
        peer_device_limits: For a peer's provider, how many devices of each kind but `gpu` its owner lends this node.
        is_cordoned_by_owner: For a peer's provider, whether its owner has cordoned it.
        is_revoked: For a peer's provider, whether that peer was revoked. The provider is then unreachable for good.
        supported_models: The AI models that have a ready replica on its node.
    """

    id: str = Field(pattern=r"^[a-z0-9][a-z0-9-]{0,62}$")
    name: str
    type: ProviderType
    origin: ProviderOrigin = "internal"
    host: str = "localhost"
    public_host: str = ""
    port: int = 0
    home: str = ""
    machine: str = ""
    node_id: str = ""
    remote_id: str = ""
    region: str = ""
    datacenter: str = ""
    attributes: ProviderAttributes = ProviderAttributes()
    trusted_with_secrets: bool = True
    peer_limit: Resources | None = None
    peer_device_limits: dict[str, int] = {}
    is_cordoned_by_owner: bool = False
    is_revoked: bool = False
    supported_models: tuple[str, ...] = ()
    architecture: str = "amd64"
    labels: dict[str, str] = {}
    capabilities: ProviderCapabilities = ProviderCapabilities()

    @property
    def link_host(self) -> str:
        """The host at which users reach its published ports."""
        return self.public_host or ("localhost" if self.origin == "internal" else self.host)

    @property
    def ledger_key(self) -> str:
        """Equal for the providers whose reservations count against each other. A peer keeps its own ledger."""
        return f"machine/{self.machine}" if self.machine and not self.node_id else self.id

    @property
    def node_name(self) -> str:
        """The name of the node that owns it, for display. A peer's provider is named `{remote_id} on {node}`."""
        if not self.node_id:
            return self.home
        return (self.name.partition(" on ")[2] or self.name).removesuffix(ADOPTED_NAME_SUFFIX)

    @property
    def node_key(self) -> str:
        """Equal for the providers that fail together: those of one peer, or of one of this node's machines."""
        return self.node_id or self.ledger_key

    @property
    def runs_containers(self) -> bool:
        """Whether applications can run on it."""
        return "container" in self.capabilities.workloads

    @property
    def is_cloud_machine(self) -> bool:
        """Whether a pool has created it. It is not lent to peers, whose work would keep it running."""
        return MACHINE_POOL_LABEL in self.labels

    @property
    def is_remote_engine(self) -> bool:
        """Whether it is a registered Docker engine, which builds what the local engine cannot."""
        return self.type in ("docker", "vm") and self.origin != "internal" and not self.node_id

    @property
    def is_peer_builder(self) -> bool:
        """Whether this node may build on it. Its owner must be trusted: it could alter code that gets secrets."""
        return bool(self.node_id and self.capabilities.builds and self.trusted_with_secrets) and not (
            self.adopted_origin_id
        )

    @property
    def adopted_origin_id(self) -> str:
        """The origin whose adopted applications are the only ones to use the provider, or "" for this node's own."""
        return split_remote_id(self.remote_id)[1]

    def is_adopted_part_of(self, other: "ProviderInfo") -> bool:
        """Return whether this provider holds adopted applications on the peer's provider `other`."""
        provider_id, origin_id = split_remote_id(self.remote_id)
        return bool(origin_id) and (self.node_id, provider_id) == (other.node_id, other.remote_id)


def _require_numbers(value: object) -> object:
    """Validate numbers here rather than on each `Resources` field, because placement creates thousands of them."""
    return {key: require_number(one) for key, one in value.items()} if isinstance(value, dict) else value


class ProviderRegistration(Value):
    """Connection details of a provider. It is stored with the names of secrets, never with their values.

    For Docker, use `tcp://host:2376` with `config.ca_cert`, `config.client_cert` and the secret `client_key`, or
    `ssh://user@host` with the secret `ssh_key`, which is also the way to a machine of the type `vm`. For Kubernetes,
    use the secret `kubeconfig`, or `https://host:6443` with the secret `token`, or `config.in_cluster`. A credential
    that is submitted in `config` is moved to a secret.
    """

    id: str = Field(pattern=r"^[a-z0-9][a-z0-9-]{0,62}$", examples=["rack-2"])
    name: str
    type: ProviderType
    url: str = Field(default="", examples=["ssh://me@rack-2"])
    description: str = ""
    location: str = ""
    origin: ProviderOrigin = "external"
    config: dict[str, str] = {}
    secrets: dict[str, str] = {}
    labels: dict[str, str] = {}
    attributes: StrictAttributes = ProviderAttributes()
    limits: Annotated[ProviderLimits | None, BeforeValidator(_require_numbers)] = None

    @property
    def is_relayed(self) -> bool:
        """Whether it is the engine of one of the node's processes, which the leader has registered."""
        return self.url.startswith(f"{RELAY_SCHEME}://")

    @property
    def secret_prefix(self) -> str:
        """The name below which the credentials that were submitted with the registration are stored."""
        return f"credentials/provider-{self.id}"

    @property
    def credential_keys(self) -> list[str]:
        """The credentials that can be replaced: its secrets, and the certificate that belongs to a client key."""
        return sorted({*self.secrets, *({"client_cert"} & self.config.keys())})


class MissingPermission(Value):
    """Operations that a platform denies. `feature` is what is unavailable as a result; empty if they are required."""

    resource: str = Field(examples=["deployments.apps"])
    verbs: tuple[str, ...]
    scope: str = Field(examples=["in namespace default"])
    feature: str = ""


class MissingPrerequisite(Value):
    """Something that a machine lacks, and how to provide it."""

    need: str = Field(examples=["Docker Engine"])
    fix: str


class ProviderHealth(Value):
    """Result of a provider's connectivity check. `problem` and `hint` are set if it is unreachable.

    Permissions and prerequisites are checked only when a provider is added or tested.
    """

    reachable: bool
    latency_s: float = 0.0
    version: str = Field(default="", examples=["27.3.1"])
    problem: str = ""
    hint: str = ""
    missing_permissions: tuple[MissingPermission, ...] = ()
    missing_prerequisites: tuple[MissingPrerequisite, ...] = ()

    @property
    def is_incomplete(self) -> bool:
        """Whether the provider responded, but lacks a permission or a prerequisite."""
        return bool(self.missing_permissions or self.missing_prerequisites)


class ProviderInspection(Value):
    """Result of a connection test. `capacity` is the whole machine's or cluster's, or None if it cannot be used."""

    health: ProviderHealth
    capacity: Capacity | None = None


class ProviderState(Value):
    """The last observed state of a provider, which is the input to placement.

    `capacity` is the share that applications may use, after `limits` and the system reserve. `reserved` is the sum of
    the leases, and `managed_usage` the measured usage of the instances that IARNet manages, on all providers with its
    `ledger_key`. With `is_advertised`, the state comes from gossip: the provider is a peer's, this node has nothing
    on it, and nothing monitors it. `pools` names the pools that contain it. `granted` lists the devices that its
    own leases hold.

    `peer_usage` is set only while the queue plans a peer's provider by its limit. It is the part of that limit that
    others were last reported to use.
    """

    info: ProviderInfo
    status: ProviderStatus
    capacity: Capacity
    limits: ProviderLimits = ProviderLimits()
    reserved: Resources = Resources()
    granted: tuple[DeviceGrant, ...] = ()
    managed_usage: Resources = Resources()
    peer_usage: Resources = Resources()
    health: ProviderHealth
    seen_at: Timestamp
    is_advertised: bool = False
    is_cordoned: bool = Field(default=False, description="This node or its owner keeps new work off it.")
    pools: tuple[str, ...] = ()
    groups: tuple[str, ...] = Field(default=(), description="The groups of this node that its owner is in.")


class ProviderEvent(Value):
    """A state change of a managed instance, reported asynchronously by its provider.

    `was_signaled` means that the instance died after the provider sent it a signal, as `docker stop` does.
    """

    provider_id: str
    kind: ProviderEventKind
    instance: Instance
    was_signaled: bool = False


class UsageSample(Value):
    """Resource usage of an instance. `cpu_millis` is averaged since the previous sample.

    The network counters are totals since its start, and null if the provider does not report them.
    `storage_bytes` is from the latest measurement, which is taken less often, and null before the first.
    """

    instance: str
    time: Timestamp
    cpu_millis: int = 0
    memory_bytes: int = 0
    network_rx_bytes: int | None = None
    network_tx_bytes: int | None = None
    storage_bytes: int | None = None
