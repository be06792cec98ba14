"""Dependencies that the host process injects into the API.

This module does not import FastAPI, because the process builds the context before it loads the web server.
"""

from collections import Counter
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, TypeVar

from temporalio.client import Client

from api.rate_limits import RateLimiter
from api.temporal_health import TemporalHealth
from api.views.measurement_cache import MeasurementCache
from iarnet.access.audit.log import AuditLog
from iarnet.access.identity.services import IdentityServices
from iarnet.analysis.service.base import ManifestAnalyzer
from iarnet.config.auth import AuthSettings
from iarnet.config.sections import TemporalSettings
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.errors import Conflict
from iarnet.federation.adoption.adoption import AdoptionService
from iarnet.federation.forwarded_requests import ApiForwarding
from iarnet.federation.groups.service import GroupService
from iarnet.federation.sharing.leases import LeaseService
from iarnet.inference.services import InferenceServices
from iarnet.models.analysis import Analysis
from iarnet.models.node_process import ProcessTable
from iarnet.models.provider import ProviderHealth, ProviderInspection, ProviderRegistration
from iarnet.models.scheduler import PolicyName
from iarnet.models.source import GitSource, RemoteRefs
from iarnet.models.upload import UploadLimits
from iarnet.models.workflow_io import ReplayReport
from iarnet.monitoring.alerts.sender import NotificationSender
from iarnet.monitoring.host_monitor import HostMonitor
from iarnet.monitoring.node_log.log_buffer import LogBuffer
from iarnet.network.base import NetworkControl
from iarnet.providers.base import ImageCatalog, Providers
from iarnet.providers.registries.client import RegistryClient
from iarnet.runtime.controllers import ControllerRunner
from iarnet.secrets.base import SecretStore
from iarnet.sources.base import CodeRepository
from iarnet.store.base import Store
from iarnet.tasks.service import TaskService
from iarnet.traffic.domain_servers import DomainServerLookup
from iarnet.traffic.gateway.base import Gateway
from iarnet.traffic.published_ports import PublishedPortChecker
from iarnet.traffic.service_registry.registry import ServiceRegistry

if TYPE_CHECKING:
    from iarnet.network.membership.service import Membership

_T = TypeVar("_T")


@dataclass(frozen=True, kw_only=True)
class ApiContext:
    """Dependencies and node settings that are available to every route.

    Attributes:
        inspect_provider: Connects to a provider once, without registering it.
        refresh_provider: Applies a provider's stored registration and measures it, if this process monitors it.
        replay: Replays a run, given a workflow ID and a run ID (None for the latest run).
        analyze: Analyzes a repository with the given application variables, without importing it.
        analyze_manifest: None if the node uses an external analyzer.
        list_refs: Lists the branches and tags of a repository, without importing it.
        code: Reads and edits source code.
        images: Knows the architectures of images, which a simulated migration needs.
        network: None in a follower, like `membership`, `leases`, `adoption`, `forwarding` and `groups`.
        gateway: None if the gateway is disabled.
        http_port: Port on which the gateway serves domains over HTTP.
        https_port: Port on which the gateway serves domains over HTTPS.
        authority: Returns the internal CA's certificate as PEM.
        temporal_settings: The `temporal` section, with the ports that are bound.
        temporal_ui_socket: The socket of the embedded server's web UI.
        has_tls: The setting `tls.enabled`.
        public_url: The URL of the API for other machines, if it is known.
        load_console_host: With a base domain, returns the console's host, or "" while it has no certificate.
        allowed_hosts: Accepted `Host` names besides loopback, including the listen host.
        shared_git_directory: The setting `git.shared_directory`.
        network_pool: The setting `docker.network_pool`.
        trace_viewer_url: The setting `telemetry.viewer_url`.
        backup_dir: The directory of the backup target `local`.
        host: Measures the machine that this process runs on.
        log: The newest entries of this process's log.
        get_process_table: Returns the node's processes as this one has last read them, or None if it is alone.
        process_id: The ID of this process in that table.
        check_leader: Returns the failing controllers of the leader, or None if it is unreachable. Set if the
            context is not the leader's own.
        rate_limiter: By default, nothing is limited.
        forwarded_connections: The open connections of `iarnet apps port-forward`, by provider ID.
        volume_sizes: Bytes by application, volume key and provider; None if the provider did not report them.
    """

    store: Store
    audit: AuditLog
    temporal: Client
    providers: Providers
    secrets: SecretStore
    registries: RegistryClient
    token: str = field(repr=False)
    node: str
    owner: str
    namespace: str
    clock: Callable[[], datetime]
    add_provider: Callable[[ProviderRegistration], Awaitable[ProviderHealth]]
    inspect_provider: Callable[[ProviderRegistration], Awaitable[ProviderInspection]]
    refresh_provider: Callable[[str], Awaitable[None]]
    remove_provider: Callable[[str], Awaitable[None]]
    replay: Callable[[str, str | None], Awaitable[ReplayReport]]
    analyze: Callable[[GitSource, Mapping[str, str]], Awaitable[Analysis]]
    analyze_manifest: ManifestAnalyzer | None = None
    list_refs: Callable[[GitSource], Awaitable[RemoteRefs]] | None = None
    code: CodeRepository | None = None
    images: ImageCatalog | None = None
    resource_catalog: ResourceCatalog = field(default_factory=ResourceCatalog)
    network: NetworkControl | None = None
    membership: "Membership | None" = None
    leases: LeaseService | None = None
    adoption: AdoptionService | None = None
    forwarding: ApiForwarding | None = None
    tasks: TaskService | None = None
    inference: InferenceServices | None = None
    groups: GroupService | None = None
    gateway: Gateway | None = None
    domain_servers: DomainServerLookup | None = None
    service_registry: ServiceRegistry | None = None
    http_port: int = 80
    https_port: int = 443
    authority: Callable[[], Awaitable[str]] | None = None
    temporal_settings: TemporalSettings = field(default_factory=TemporalSettings)
    temporal_ui_socket: Path | None = None
    has_tls: bool = False
    task_queue: str = "iarnet"
    check_temporal_database: Callable[[], None] | None = None
    public_url: str = ""
    load_console_host: Callable[[], Awaitable[str]] | None = None
    allowed_hosts: tuple[str, ...] = ()
    shared_git_directory: Path | None = None
    upload_limits: UploadLimits = field(default_factory=UploadLimits)
    network_pool: str = "10.210.0.0/16"
    trace_viewer_url: str = ""
    backup_dir: Path = Path("backups")
    region: str = "default"
    datacenter: str = "dc1"
    configured_policy: PolicyName = "default"
    auth: AuthSettings = field(default_factory=AuthSettings)
    host: HostMonitor = field(default_factory=HostMonitor)
    controllers: ControllerRunner = field(default_factory=ControllerRunner)
    log: LogBuffer = field(default_factory=LogBuffer)
    get_process_table: Callable[[], ProcessTable | None] = lambda: None
    process_id: str = ""
    check_leader: Callable[[], Awaitable[tuple[str, ...] | None]] | None = None
    rate_limiter: RateLimiter = field(default_factory=RateLimiter)
    port_checker: PublishedPortChecker = field(default_factory=PublishedPortChecker)
    forwarded_connections: Counter[str] = field(default_factory=Counter)
    volume_sizes: MeasurementCache[tuple[str, str, str], int | None] = field(default_factory=MeasurementCache)

    @cached_property
    def services(self) -> ServiceRegistry:
        """The service registry. Unless `service_registry` is set, it has no gateway."""
        return self.service_registry or ServiceRegistry(self.store, self.clock)

    @cached_property
    def temporal_health(self) -> TemporalHealth:
        """The check of whether workflows can start."""
        return TemporalHealth(self.temporal, self.check_temporal_database)

    @cached_property
    def alert_sender(self) -> NotificationSender:
        """The sender that checks and tests receivers."""
        return NotificationSender(self.secrets, self.owner)

    @cached_property
    def identity(self) -> IdentityServices:
        """The services that verify tokens and sign users in."""
        return IdentityServices(self.store, self.secrets, self.clock, self.auth)


def require_leader(dependency: _T | None) -> _T:
    """Return a dependency that only the leader's context has. Raises `Conflict` for None."""
    if dependency is None:
        raise Conflict("Only the node's leader can do this.", where="leader", hint="Use the HTTP API.")
    return dependency
