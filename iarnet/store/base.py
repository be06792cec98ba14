"""The interface of the node's persistent store, implemented by one SQL schema on SQLite and PostgreSQL.

Every call is one transaction. All methods raise `StoreUnavailable` (retryable) if the database does not respond.
Methods that write data of an app raise `NotFound` if the app was deleted.
"""

from collections.abc import AsyncGenerator, Callable
from datetime import datetime, timedelta
from typing import Protocol

from iarnet.models.change_notice import ChangeBatch
from iarnet.secrets.base import SecretUsage
from iarnet.sources.base import UploadRepository
from iarnet.store.interfaces.alerts import AlertRepository, ReceiverRepository
from iarnet.store.interfaces.app_logs import AppLogRepository
from iarnet.store.interfaces.apps import AppDetailsRepository, AppRepository, EventRepository
from iarnet.store.interfaces.audit import AuditRepository
from iarnet.store.interfaces.autoscalers import AutoscalerRepository
from iarnet.store.interfaces.availability import AvailabilityRepository
from iarnet.store.interfaces.backups import BackupPolicyRepository, BackupRepository
from iarnet.store.interfaces.costs import CostRepository
from iarnet.store.interfaces.deployments import DeploymentRepository, RevisionRepository
from iarnet.store.interfaces.environments import EnvironmentRepository
from iarnet.store.interfaces.firewall import FirewallRepository
from iarnet.store.interfaces.groups import GroupRepository
from iarnet.store.interfaces.history import HistoryRepository
from iarnet.store.interfaces.idempotency_keys import IdempotencyRepository
from iarnet.store.interfaces.installation import InstallationRepository
from iarnet.store.interfaces.instances import InstanceRepository, UsageRepository, VolumeRepository
from iarnet.store.interfaces.jobs import JobRepository
from iarnet.store.interfaces.managed_resources import ManagedResourceRepository
from iarnet.store.interfaces.moves import MoveRepository, VolumeHelperRepository
from iarnet.store.interfaces.peers import ControlRepository, PeerLeaseRepository, PeerRepository
from iarnet.store.interfaces.placements import (
    PlacementRepository,
    PoolRepository,
    ResourceLedger,
    SchedulerRepository,
)
from iarnet.store.interfaces.processes import ProcessRepository
from iarnet.store.interfaces.projects import ProjectRepository, RoleBindingRepository
from iarnet.store.interfaces.providers import ProviderRepository
from iarnet.store.interfaces.pushes import PushRepository
from iarnet.store.interfaces.quotas import QuotaRepository
from iarnet.store.interfaces.resource_bindings import ResourceBindingRepository
from iarnet.store.interfaces.rollouts import RolloutRepository
from iarnet.store.interfaces.saved_files import SavedFileRepository
from iarnet.store.interfaces.secrets import SecretRepository
from iarnet.store.interfaces.services import ServiceRepository
from iarnet.store.interfaces.tasks import (
    TaskFileRepository,
    TaskLogRepository,
    TaskRepository,
    TaskTemplateRepository,
)
from iarnet.store.interfaces.traffic import DomainRepository, TrafficRepository
from iarnet.store.interfaces.users import AccessChanges, CredentialRepository, UserRepository

Clock = Callable[[], datetime]

MAX_CLOCK_SKEW = timedelta(minutes=1)
"""A timestamp further in the future was written before a clock was set back, and does not count as the newest."""


class Store(Protocol):
    """The repositories of one database."""

    @property
    def projects(self) -> ProjectRepository:
        """Projects, and the projects of application names."""

    @property
    def quotas(self) -> QuotaRepository:
        """The quotas of projects."""

    @property
    def role_bindings(self) -> RoleBindingRepository:
        """The roles of users and groups."""

    @property
    def apps(self) -> AppRepository:
        """Applications."""

    @property
    def app_details(self) -> AppDetailsRepository:
        """The current records of many applications at once."""

    @property
    def alerts(self) -> AlertRepository:
        """Alerts, their rules and silences."""

    @property
    def alert_receivers(self) -> ReceiverRepository:
        """The receivers of alerts, and their queues."""

    @property
    def audit(self) -> AuditRepository:
        """The audit log."""

    @property
    def deployments(self) -> DeploymentRepository:
        """Deployments with their plans and requests."""

    @property
    def revisions(self) -> RevisionRepository:
        """Revisions, source snapshots and analyses."""

    @property
    def pushes(self) -> PushRepository:
        """The triggers and deliveries of deploy on push."""

    @property
    def history(self) -> HistoryRepository:
        """The past of applications, for retention."""

    @property
    def events(self) -> EventRepository:
        """Application events and build logs."""

    @property
    def instances(self) -> InstanceRepository:
        """Instance specs and states."""

    @property
    def usage(self) -> UsageRepository:
        """Current and past usage."""

    @property
    def autoscalers(self) -> AutoscalerRepository:
        """Autoscalers of components."""

    @property
    def backups(self) -> BackupRepository:
        """Backups and their restores."""

    @property
    def backup_policies(self) -> BackupPolicyRepository:
        """Backup targets and schedules."""

    @property
    def idempotency_keys(self) -> IdempotencyRepository:
        """The requests that had an idempotency key."""

    @property
    def jobs(self) -> JobRepository:
        """The states of scheduled jobs, and the runs of jobs."""

    @property
    def moves(self) -> MoveRepository:
        """Moves of components."""

    @property
    def rollouts(self) -> RolloutRepository:
        """Rollouts of new revisions."""

    @property
    def saved_files(self) -> SavedFileRepository:
        """The files that removed instances had written outside their volumes."""

    @property
    def volume_helpers(self) -> VolumeHelperRepository:
        """The instances through which the node reaches volumes."""

    @property
    def volumes(self) -> VolumeRepository:
        """Volume locations."""

    @property
    def providers(self) -> ProviderRepository:
        """Provider registrations and states."""

    @property
    def scheduler(self) -> SchedulerRepository:
        """Placement policies and the order of placements."""
        ...

    @property
    def peers(self) -> PeerRepository:
        """Peers, their providers and the feed of their changes."""

    @property
    def ledger(self) -> ResourceLedger:
        """Resource leases and host port claims."""

    @property
    def tasks(self) -> TaskRepository:
        """Tasks and their queue."""

    @property
    def pools(self) -> PoolRepository:
        """Named sets of nodes and providers."""
        ...

    @property
    def placements(self) -> PlacementRepository:
        """The placement decisions of attempts."""

    @property
    def task_templates(self) -> TaskTemplateRepository:
        """Stored task specs with parameters."""
        ...

    @property
    def app_logs(self) -> AppLogRepository:
        """The retained log lines of applications."""

    @property
    def availability(self) -> AvailabilityRepository:
        """The observed availability of applications."""

    @property
    def task_logs(self) -> TaskLogRepository:
        """The output of tasks."""

    @property
    def uploads(self) -> UploadRepository:
        """Uploaded source code."""
        ...

    @property
    def task_files(self) -> TaskFileRepository:
        """The input and output files of tasks."""

    @property
    def groups(self) -> GroupRepository:
        """Swarm groups."""

    @property
    def costs(self) -> CostRepository:
        """Usage records."""

    @property
    def peer_leases(self) -> PeerLeaseRepository:
        """Leases granted to other members."""

    @property
    def controls(self) -> ControlRepository:
        """The controllers of applications that run on peers."""

    @property
    def traffic(self) -> TrafficRepository:
        """Services, endpoints and routes."""

    @property
    def resources(self) -> ManagedResourceRepository:
        """Databases, stores and capacity that are resources of their own."""

    @property
    def environments(self) -> EnvironmentRepository:
        """The environments and previews of applications."""

    @property
    def resource_bindings(self) -> ResourceBindingRepository:
        """The bindings of resources to applications."""

    @property
    def firewall(self) -> FirewallRepository:
        """Firewall rules and their states."""

    @property
    def services(self) -> ServiceRepository:
        """External services, and the configurations and keys of services."""

    @property
    def domains(self) -> DomainRepository:
        """Domains, certificates and ACME challenges."""

    @property
    def users(self) -> UserRepository:
        """Users."""

    @property
    def credentials(self) -> CredentialRepository:
        """Sessions, API tokens and signing keys."""

    @property
    def access_changes(self) -> AccessChanges:
        """The writes of this process that may change somebody's access."""

    @property
    def installation(self) -> InstallationRepository:
        """The installation's identity."""

    @property
    def processes(self) -> ProcessRepository:
        """The node's processes, and the lease of its leader."""

    @property
    def secrets(self) -> SecretRepository:
        """Encrypted secret values."""

    @property
    def secret_usage(self) -> SecretUsage:
        """The projects and workloads in whose output a secret can appear."""

    def watch_changes(self) -> AsyncGenerator[ChangeBatch, None]:
        """Yield None once the watch is established, then the subjects of the writes that any process commits.

        A subject may be reported although nothing differs. Measurements of peers and secrets are not reported.
        """
        ...

    async def aclose(self) -> None:
        """Close the database connections."""
