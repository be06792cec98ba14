"""Interfaces of the node's persistent store, implemented by one SQL schema on SQLite and PostgreSQL.

Every call is one transaction. All methods raise `StoreUnavailable` (retryable) if the database does not respond.
Methods that write data of an app raise `NotFound` if the app was deleted.
"""

import sys
from collections.abc import AsyncGenerator, AsyncIterable, Callable, Collection, Mapping, Sequence
from datetime import datetime, timedelta
from typing import Protocol

from iarnet.models.activity_io import BeginChangeInput
from iarnet.models.analysis import Analysis
from iarnet.models.app import App, AppEvent, AppOverrides, AppStatus, Revision
from iarnet.models.app_details import AppDetails
from iarnet.models.app_traffic import AppMesh, AppTraffic, BorrowedTraffic
from iarnet.models.change_notice import ChangeBatch
from iarnet.models.control import AppState, ControlEntry
from iarnet.models.deployment import Deployment, DeploymentFailure, DeploymentProgress, DeploymentStatus
from iarnet.models.devices import DeviceGrant
from iarnet.models.domains import AcmeChallenge, Certificate, Domain
from iarnet.models.explanation import PlacementRecord
from iarnet.models.host import HostUsage
from iarnet.models.instance import Instance, InstanceRecord, InstanceSpec
from iarnet.models.lease import HostPort, Lease
from iarnet.models.network import Peer
from iarnet.models.peer_feed import DiscoveredProvider, PeerChangeBatch, PeerTableSize
from iarnet.models.plan import ChangeCause, Plan
from iarnet.models.pool import Pool
from iarnet.models.preemption import Preemption
from iarnet.models.project import DEFAULT_PROJECT, ProjectFilter
from iarnet.models.provider import ProviderRegistration, ProviderState
from iarnet.models.resources import Resources
from iarnet.models.scheduler import PolicyName
from iarnet.models.sharing import PeerLease, Scope
from iarnet.models.source import GitSource, SourceSnapshot
from iarnet.models.task import Task, TaskKind, TaskLogLine, TaskState
from iarnet.models.task_files import FileSet
from iarnet.models.task_queue import TaskAssignment
from iarnet.models.task_template import TaskTemplate
from iarnet.models.traffic import Endpoint, EndpointState, Route, Service
from iarnet.models.usage import UsagePoint, UsageReport
from iarnet.models.volume import VolumeRecord
from iarnet.models.workflow_io import ChangeRequest
from iarnet.store.alert_repository import AlertRepository, ReceiverRepository
from iarnet.store.app_log_repository import AppLogRepository
from iarnet.store.audit_repository import AuditRepository
from iarnet.store.autoscaler_repository import AutoscalerRepository
from iarnet.store.availability_repository import AvailabilityRepository
from iarnet.store.backup_repository import BackupPolicyRepository, BackupRepository
from iarnet.store.cost_repository import CostRepository
from iarnet.store.environment_repository import EnvironmentRepository
from iarnet.store.firewall_repository import FirewallRepository
from iarnet.store.group_repository import GroupRepository
from iarnet.store.history_repository import HistoryRepository
from iarnet.store.idempotency_repository import IdempotencyRepository
from iarnet.store.job_repository import JobRepository
from iarnet.store.move_repository import MoveRepository, VolumeHelperRepository
from iarnet.store.project_repository import ProjectRepository, RoleBindingRepository
from iarnet.store.push_repository import PushRepository
from iarnet.store.quota_repository import QuotaRepository
from iarnet.store.resource_binding_repository import ResourceBindingRepository
from iarnet.store.resource_repository import ManagedResourceRepository
from iarnet.store.rollout_repository import RolloutRepository
from iarnet.store.service_repository import ServiceRepository
from iarnet.store.user_repository import AccessChanges, CredentialRepository, UserRepository

Clock = Callable[[], datetime]

MAX_CLOCK_SKEW = timedelta(minutes=1)
"""A timestamp further in the future was written before a clock was set back, and does not count as the newest."""


class AppRepository(Protocol):
    """Storage of applications."""

    async def create(
        self,
        name: str,
        git: GitSource,
        title: str = "",
        description: str = "",
        *,
        project: str | None = None,
        take_from: ProjectFilter = frozenset(),
    ) -> App:
        """Create an app, or return the existing one with this name and repository unchanged.

        Without `project`, the app is in the project of its name, or in `default`. A name leaves another project only
        if that one is in `take_from` and nothing but history remains under the name. That history is deleted.

        Raises:
            AlreadyExists: The name belongs to another project, or to an app from another repository.
            NotFound: The project does not exist.
            InvalidInput: The name is invalid.
        """
        ...

    async def get(self, name: str) -> App:
        """Return an app, or raise `NotFound`."""
        ...

    async def list(self, projects: ProjectFilter = None) -> list[App]:
        """Return the apps of the projects, sorted by name."""

    async def set_status(self, name: str, status: AppStatus, epoch: int | None = None) -> None:
        """Set an app's status. With `epoch`, raise `StaleEpoch` if a newer change has started."""
        ...

    async def set_running(self, name: str, revision: int, commit: str, epoch: int) -> None:
        """Mark an app as running a revision, or raise `StaleEpoch` if a newer change has started."""
        ...

    async def set_revision(self, name: str, revision: int, epoch: int, commit: str = "") -> None:
        """Replace an app's revision, and its commit if one is given. Keep its status. Raises like `set_running`."""
        ...

    async def set_overrides(self, name: str, overrides: AppOverrides) -> None:
        """Replace an app's overrides."""

    async def set_git(self, name: str, git: GitSource) -> None:
        """Replace an app's Git source."""

    async def set_description(self, name: str, *, title: str | None, description: str | None) -> None:
        """Replace an app's title and description. None keeps the stored text."""

    async def delete(self, name: str) -> None:
        """Delete an app and all its records except events, deployments, volumes and secrets.

        A later app with the same name continues its deployment numbers and epochs.
        """
        ...

    async def discard(self, app: App, run_id: str = "") -> bool:
        """Delete an app if it is unused, and return whether it was deleted.

        An app is unused if it still equals `app`, has no imported commit, and no run other than `run_id` is deploying
        it.
        """
        ...


class AppDetailsRepository(Protocol):
    """Read access to the current records of applications."""

    async def load(self, apps: Sequence[App], local_provider_id: str) -> list[AppDetails]:
        """Return the records of each app, in order, without a query for each.

        Plans are read only for apps with a service on another provider than `local_provider_id`.
        """
        ...


class DeploymentRepository(Protocol):
    """Storage of deployments with their plans and requests. Writes are idempotent."""

    async def begin(self, begin: BeginChangeInput) -> Deployment:
        """Increment the app's epoch and record a deployment. The same `run_id` returns the same deployment.

        If `begin.git` is set, the app is created as by `AppRepository.create`. The app's status is set according to
        the cause. An older deployment that is still running is marked as failed, because its workflow was terminated.

        Raises:
            NotFound: The app does not exist and `begin.git` is not set.
            AlreadyExists: The name belongs to an app from another repository.
        """
        ...

    async def finish(
        self,
        deployment_id: str,
        status: DeploymentStatus,
        progress: DeploymentProgress,
        failure: DeploymentFailure | None,
    ) -> None:
        """Record the result of a deployment. Repeating the call with the same status has no effect.

        A successful deletion also deletes the app, as `AppRepository.delete` does.

        Raises:
            StaleEpoch: A newer deployment has started.
        """
        ...

    async def get(self, deployment_id: str) -> Deployment:
        """Return a deployment, or raise `NotFound`."""
        ...

    async def find_by_run(self, run_id: str) -> Deployment | None:
        """Return the deployment that a workflow run started, or None."""
        ...

    async def list(
        self,
        app: str,
        limit: int = 50,
        *,
        before: int | None = None,
        status: DeploymentStatus | None = None,
        cause: ChangeCause | None = None,
        skip_autoscaling: bool = False,
    ) -> list[Deployment]:
        """Return an app's deployments, newest first. `before` selects those with a lower number."""
        ...

    async def list_running(self) -> Sequence[Deployment]:
        """Return the running deployments of all apps."""
        ...

    async def list_recent(
        self, *, statuses: Sequence[DeploymentStatus] = (), limit: int = 50, projects: ProjectFilter = None
    ) -> Sequence[Deployment]:
        """Return the deployments of all existing apps, most recently started first. No `statuses` means any."""
        ...

    async def get_last_successful_epoch(self, app: str) -> int:
        """Return the epoch of the app's last successful change, or 0 if there is none."""
        ...

    async def get_deployed_revisions(self, app: str) -> set[int]:
        """Return the numbers of all revisions that were ever deployed successfully."""
        ...

    async def save_plan(self, deployment_id: str, plan: Plan) -> None:
        """Store a deployment's plan and target revision, or raise `NotFound`."""

    async def get_plan(self, deployment_id: str) -> Plan | None:
        """Return a deployment's plan, or None if none is stored."""

    async def get_request(self, deployment_id: str) -> ChangeRequest | None:
        """Return the request that started a deployment, or None if none is stored."""
        ...


class RevisionRepository(Protocol):
    """Storage of revisions, and of the source snapshots and analyses behind them. Writes are idempotent."""

    async def save_source(self, source: SourceSnapshot) -> None:
        """Store a source snapshot, replacing that of the same commit."""

    async def get_source(self, app: str, commit: str = "") -> SourceSnapshot | None:
        """Return the snapshot of a commit, or that of the latest import if `commit` is empty."""
        ...

    async def get_edit_head(self, app: str) -> SourceSnapshot | None:
        """Return the last commit on the application's branch of edits, or None if there is no branch."""
        ...

    async def append_edit(self, source: SourceSnapshot, parent: str) -> None:
        """Store an edit's snapshot and move the branch to it. Raises `Conflict` if the branch is not at `parent`."""

    async def discard_edits(self, app: str, head: str) -> None:
        """Delete the branch of edits, but not their snapshots. Raises `Conflict` if the branch is not at `head`."""

    async def find_source_by_tree(self, app: str, tree: str) -> SourceSnapshot | None:
        """Return the newest snapshot with this Git tree, or None."""
        ...

    async def save_analysis(self, app: str, analysis: Analysis) -> None:
        """Store an analysis, replacing that of the same tree and variables."""

    async def get_analysis(self, app: str, tree: str, variables_digest: str = "") -> Analysis | None:
        """Return the analysis of a tree with the variables that have this digest, or None."""

    async def list_analyses(self, app: str) -> Sequence[Analysis]:
        """Return the stored analyses of all of an application's trees and variables, in no particular order."""
        ...

    async def save(self, revision: Revision) -> None:
        """Store an immutable revision.

        Raises:
            Conflict: The number already exists with other content, ignoring `created_at`.
        """
        ...

    async def get(self, app: str, number: int) -> Revision | None:
        """Return a revision, or None."""

    async def list(self, app: str, limit: int = sys.maxsize) -> list[Revision]:
        """Return an app's revisions, newest first."""
        ...


class EventRepository(Protocol):
    """Storage of application events and build logs."""

    async def add(self, event: AppEvent) -> AppEvent:
        """Append an event and return it with its ID, which exceeds every ID that a reader may have seen.

        Within `deduplicate_events`, an event that is already recorded is returned instead.
        """
        ...

    async def list_latest(self, per_app: int) -> dict[str, list[AppEvent]]:
        """Return up to `per_app` of the latest events of each existing app, oldest first."""
        ...

    async def list(
        self, app: str | None = None, after: int = 0, limit: int = 200, projects: ProjectFilter = None
    ) -> list[AppEvent]:
        """Return the events with an ID greater than `after`, oldest first. An empty `app` selects node events."""
        ...

    async def list_before(self, app: str, before: int, limit: int) -> Sequence[AppEvent]:
        """Return the events with an ID less than `before`, newest first."""
        ...

    async def save_build_log(self, app: str, component: str, image: str, lines: tuple[str, ...]) -> None:
        """Replace a component's build log with the last 2,000 of these lines."""
        ...

    async def get_last_id(self) -> int:
        """Return the ID of the newest event, or 0."""
        ...

    async def get_build_log(self, app: str, component: str) -> tuple[str, ...]:
        """Return a component's build log, which is empty if none is stored."""
        ...

    async def get_last_build_lines(self, app: str, since: datetime) -> dict[str, str]:
        """Return the last log line, by component, of each build that has written since `since`."""
        ...


class InstanceRepository(Protocol):
    """Storage of each instance's intended spec and last known state.

    The record is written before the provider is called.
    """

    async def record_intent(self, spec: InstanceSpec, provider_id: str, *, lease: str = "") -> None:
        """Record that an instance is about to be created, and activate `lease` in the same transaction.

        Raises:
            StaleEpoch: A newer change of the app has started.
            NotFound: The app was deleted.
            SpecMismatch: The name belongs to another app's instance on this provider.
        """
        ...

    async def get_spec(self, name: str) -> InstanceSpec | None:
        """Return the most recently intended spec of an instance, or None."""
        ...

    async def record(self, instance: Instance) -> None:
        """Store an instance's observed state, unless it is from an older epoch or an earlier start.

        An instance without a record is ignored, so a late event cannot restore a deleted one. A completed job stays
        completed after its container is removed. The instance's volumes are recorded in the same transaction.
        """
        ...

    async def list_records(self, app: str | None = None) -> list[InstanceRecord]:
        """Return the last known states with their restart counts. `record` counts each later start as a restart."""
        ...

    async def list(
        self, app: str | None = None, provider_id: str | None = None, names: Collection[str] | None = None
    ) -> list[Instance]:
        """Return the last known states. An instance is `pending` until its provider reports it."""
        ...

    async def delete(self, name: str, provider_id: str | None = None, *, lease: str = "") -> None:
        """Delete an instance's record, and release `lease` in the same transaction.

        `provider_id` restricts this to one provider; during a migration, the same name exists on two.
        """
        ...


class UsageRepository(Protocol):
    """Storage of each source's latest usage report, and of mean usage in the steps of `RETENTION_S`."""

    async def record(self, report: UsageReport) -> None:
        """Store a report, add it to the steps that it overlaps, and delete what has expired at its time.

        Unlike other methods, this takes several transactions and ignores deleted apps.
        """
        ...

    async def list_reports(self) -> list[UsageReport]:
        """Return the latest report of each source, which may be up to a day old."""
        ...

    async def list_app_history(
        self, app: str, step_s: int, since_s: int, until_s: int | None = None
    ) -> list[UsagePoint]:
        """Return an app's points from the Unix time `since_s` and before `until_s`, oldest first.

        Each node reports its own traffic.
        """
        ...

    async def list_provider_history(self, provider_id: str, step_s: int, since_s: int) -> list[UsagePoint]:
        """Return a provider's points from the Unix time `since_s`, oldest first."""
        ...

    async def record_host(self, node: str, usage: HostUsage) -> None:
        """Add a measurement of a node's host to the steps that it overlaps, and delete what has expired."""
        ...

    async def list_host_history(self, node: str, step_s: int, since_s: int) -> list[UsagePoint]:
        """Return the points of a node's host from the Unix time `since_s`, oldest first."""
        ...


class VolumeRepository(Protocol):
    """Storage of the provider of each volume. A record outlives its instances, its app and its provider."""

    async def record(self, records: Collection[VolumeRecord]) -> None:
        """Store records by app, key and provider. An existing record keeps the higher epoch."""
        ...

    async def confirm(self, records: Collection[VolumeRecord], *, exclusive: bool = False) -> None:
        """Store records as confirmed. `exclusive` also deletes their volumes' other records, atomically."""
        ...

    async def delete(self, app: str, provider_id: str, keys: Collection[str]) -> None:
        """Delete the records of an app's volumes on a provider. Unknown keys are ignored."""
        ...

    async def list(self, app: str | None = None) -> list[VolumeRecord]:
        """Return the records, sorted by app, key and provider."""
        ...


class ProviderRepository(Protocol):
    """Storage of provider registrations and last observed provider states."""

    async def register(self, registration: ProviderRegistration) -> None:
        """Store a registration, or raise `AlreadyExists` if a different one has the same ID."""
        ...

    async def update(self, registration: ProviderRegistration) -> None:
        """Replace the registration with the same ID. Raises `NotFound`."""
        ...

    async def list_creation_times(self) -> dict[str, datetime]:
        """Return when each provider's state was first stored, by ID."""

    async def list_registrations(self) -> list[ProviderRegistration]:
        """Return all registrations, sorted by ID."""

    async def unregister(self, provider_id: str) -> None:
        """Delete a provider's registration and state. Unknown IDs are ignored."""
        ...

    async def set_cordoned(self, provider_id: str, *, is_cordoned: bool) -> None:
        """Add or remove a provider's cordon. It outlives the provider's state, but not its registration."""

    async def save_state(self, state: ProviderState) -> None:
        """Store a provider's state, unless a more recent one is stored."""
        ...

    async def list_states(self) -> list[ProviderState]:
        """Return the last observed state of every provider, sorted by ID. `reserved` is the ledger's current sum."""

    async def claim_home(self, state: ProviderState) -> str:
        """Claim a provider for the node in `state`, and return its owning node. The first claim wins."""
        ...


class SchedulerRepository(Protocol):
    """Storage of the placement policies that were set while running, and of the order of placements."""

    async def read(self, node: str) -> tuple[PolicyName | None, dict[str, datetime]]:
        """Return a node's policy, if set, and when the ledger last added a lease of this node, by provider ID."""
        ...

    async def set_policy(self, node: str, policy: PolicyName | None) -> None:
        """Store a node's policy, or with None, remove it."""


class PeerRepository(Protocol):
    """Storage of what each node knows about its peers. `node` is always the name of the observing node."""

    async def record(self, node: str, changed: Sequence[Peer], removed: Sequence[str] = ()) -> None:
        """Store peers and delete the IDs in `removed`. Repeating the call has no further effect.

        A change of a peer's status, identity or providers is appended to the node's feed; measurements are not.
        Joins, failures, returns, departures and revocations are also recorded as events.
        """
        ...

    async def list_peers(self, node: str) -> list[Peer]:
        """Return the peers, sorted by name and ID. One that is alive but unconfirmed is returned as `suspect`."""
        ...

    async def mark_unconfirmed(self, node: str) -> None:
        """Mark all peers as unconfirmed until they are recorded again. This causes no change and no event."""
        ...

    async def expire_unconfirmed(self, node: str) -> None:
        """Record unconfirmed peers as dead, and delete those that were already gone and not seen for three days."""
        ...

    async def read_changes(self, node: str, after: int, *, limit: int = 200, wait_s: float = 0) -> PeerChangeBatch:
        """Return up to `limit` changes after the number `after`, waiting up to `wait_s` seconds for the first.

        If the next change was pruned, or `after` is ahead of the feed, the batch has `resynchronize` set.
        """
        ...

    async def sync_providers(self, node: str, peer_ids: Collection[str] | None = None) -> PeerTableSize:
        """Update the discovered providers of these peers, or of all. Only a live peer has any."""
        ...

    async def list_providers(self, node: str) -> list[DiscoveredProvider]:
        """Return the discovered providers, sorted by the name and ID of their node and by their own ID."""
        ...

    async def add_address(self, node: str, address: str, peer_id: str = "") -> None:
        """Store a `host:port` that a user added, with the ID of the peer that answered there."""
        ...

    async def list_addresses(self, node: str) -> dict[str, str]:
        """Return the addresses that users added, sorted, each with its peer's ID."""
        ...

    async def delete_address(self, node: str, address: str) -> None:
        """Delete an address that a user added. Unknown addresses are ignored."""
        ...


class ResourceLedger(Protocol):
    """Accounting of provider resources and host ports. It never oversubscribes a provider."""

    async def reserve(
        self, leases: list[Lease], limits: dict[str, Resources], cpu_limited: Collection[str] = ()
    ) -> list[Lease]:
        """Reserve all leases or none, and return them with the devices that they were granted.

        The call is idempotent by lease ID: it replaces an existing lease, keeps it active if it is, and never rejects
        resources or changes devices that the lease already holds.

        Args:
            leases: The leases to reserve.
            limits: The allocatable resources of each provider. Memory, storage and GPU are enforced.
            cpu_limited: The providers on which CPU is enforced too. Elsewhere it can be overcommitted.

        Raises:
            InsufficientCapacity: A provider lacks a resource; the message names both.
            SpecMismatch: A lease ID belongs to another app.
        """
        ...

    async def activate(self, lease_id: str) -> None:
        """Make a lease permanent.

        Raises:
            NotFound: The lease does not exist, or it expired and a later reservation on its provider removed it.
        """
        ...

    async def set_expiry(self, lease_id: str, expires_at: datetime) -> bool:
        """Change when a reserved lease expires. Return False if it is active, has expired or does not exist."""
        ...

    async def release(self, lease_ids: list[str]) -> None:
        """Delete leases. Unknown IDs are ignored."""
        ...

    async def list_leases(self, provider_id: str | None = None, app: str | None = None) -> list[Lease]:
        """Return the leases that have not expired."""
        ...

    async def sum_reserved(self) -> dict[str, Resources]:
        """Return the sum of the leases on each provider. Providers without leases are omitted."""
        ...

    async def claim_port(
        self, provider_id: str, app: str, key: str, host_port: HostPort, released_keys: Collection[str] = ()
    ) -> bool:
        """Claim a host port for `key`, which is `{component}/{port}/{transport}`.

        A key holds one port per provider, so a new claim releases its previous port.

        Returns:
            False if another app holds the port, or another key of this app that is not in `released_keys`.
        """
        ...

    async def list_ports(self, provider_id: str) -> dict[HostPort, tuple[str, str]]:
        """Return the app and key that hold each claimed host port of a provider."""
        ...

    async def list_app_ports(self, app: str) -> dict[tuple[str, str], HostPort]:
        """Return an app's host ports by (provider, key)."""
        ...

    async def release_ports(self, app: str, keep: set[tuple[str, str]] | None = None) -> None:
        """Release an app's host ports, except the (provider, key) pairs in `keep`."""
        ...


class PeerLeaseRepository(Protocol):
    """The leases that this node has granted to other members. Their resources are in the `ResourceLedger`."""

    async def save(self, lease: PeerLease) -> None:
        """Insert or replace a lease."""

    async def renew(self, scope: Scope, time: datetime, controller_id: str | None = None) -> None:
        """Set `renewed_at` of the leases in a scope, or only of those with this controller."""

    async def delete(self, lease_id: str) -> None:
        """Delete a lease if it exists."""

    async def find(self, lease_id: str) -> PeerLease | None:
        """Return a lease, or None."""

    async def list(self, origin_id: str | None = None, provider_id: str | None = None) -> list[PeerLease]:
        """Return the leases, ordered by ID."""


class ControlRepository(Protocol):
    """Which node controls each application that runs on peers, by origin and name."""

    async def save(self, entry: ControlEntry) -> None:
        """Insert or replace an entry."""

    async def delete(self, origin_id: str, app: str) -> None:
        """Delete an entry if it exists."""

    async def import_app(
        self, entry: ControlEntry, state: AppState, deployment: Deployment, project: str = DEFAULT_PROJECT
    ) -> None:
        """Store an adopted application with its entry, its providers and the record of its adoption, or nothing.

        Raises:
            AlreadyExists: Its name, or that of one of its instances or routes, is in use.
        """

    async def remove_app(self, app: str) -> None:
        """Delete the records of an application that another node controls, including those of its volumes."""

    async def list(self, app: str | None = None) -> list[ControlEntry]:
        """Return the entries, ordered by application and origin."""


class TrafficRepository(Protocol):
    """Storage of services, endpoints and routes. Every write increments the traffic version."""

    async def set_services(self, app: str, provider_id: str, services: Sequence[Service]) -> None:
        """Replace an app's services on a provider, and delete the endpoints that no longer have one.

        Raises:
            NotFound: The app was deleted and `services` is not empty.
        """
        ...

    async def list_services(self, app: str | None = None, provider_id: str | None = None) -> list[Service]:
        """Return the services, sorted by name."""
        ...

    async def put_endpoint(self, endpoint: Endpoint) -> None:
        """Store an endpoint, replacing the one with the same instance and provider."""
        ...

    async def set_endpoint_state(self, instance: str, state: EndpointState, provider_id: str | None = None) -> None:
        """Set the state of an instance's endpoint on one provider, or on all. Unknown instances are ignored."""
        ...

    async def set_endpoint_weight(self, instance: str, weight: int) -> None:
        """Set the weight of an instance's endpoint. Unknown instances are ignored."""
        ...

    async def list_endpoints(self, app: str | None = None, provider_id: str | None = None) -> list[Endpoint]:
        """Return the endpoints, sorted by instance."""
        ...

    async def delete_endpoint(self, instance: str, provider_id: str | None = None) -> None:
        """Delete an instance's endpoint on one provider, or on all. Unknown instances are ignored."""
        ...

    async def put_route(self, route: Route) -> None:
        """Store a route by its ID, or raise `AlreadyExists` if another app uses the ID."""
        ...

    async def list_routes(self, app: str | None = None) -> list[Route]:
        """Return the routes, sorted by ID."""
        ...

    async def delete_route(self, id: str) -> None:
        """Delete a route, or raise `NotFound`."""
        ...

    async def get_app_traffic(self, app: str, provider_id: str) -> AppTraffic:
        """Return the configuration of an app on a provider, whether the app is this node's or borrowed."""
        ...

    async def list_app_traffic(self, provider_id: str) -> dict[str, AppTraffic]:
        """Return the configurations of all apps on a provider, by app name. Empty ones are omitted."""
        ...

    async def is_gateway_used(self, provider_id: str) -> bool:
        """Return whether any app has a service on the provider's gateway."""
        ...

    async def set_mesh(self, app: str, mesh: AppMesh | None) -> None:
        """Store or delete the gateways of an app that spans several. Raises `NotFound` if the app was deleted."""
        ...

    async def list_meshes(self, app: str | None = None) -> dict[str, AppMesh]:
        """Return the gateways of the apps that span several, by app name."""
        ...

    async def put_borrowed(self, borrowed: BorrowedTraffic) -> None:
        """Store the configuration of another node's app, replacing the one with the same name."""
        ...

    async def get_borrowed(self, name: str) -> BorrowedTraffic | None:
        """Return the configuration of another node's app, if it has one."""
        ...

    async def delete_borrowed(self, name: str) -> None:
        """Delete the configuration of another node's app. Unknown names are ignored."""
        ...

    async def get_version(self) -> int:
        """Return the change counter of services, endpoints, routes and domains; 0 before the first write."""
        ...


class DomainRepository(Protocol):
    """Storage of domains, certificates and ACME challenges. Every write increments the traffic version."""

    async def put(self, domain: Domain) -> None:
        """Store a domain by its host, or raise `AlreadyExists` if another app uses the host."""
        ...

    async def get(self, host: str) -> Domain:
        """Return a domain, or raise `NotFound`."""
        ...

    async def delete(self, host: str) -> None:
        """Delete a domain with its certificate and challenges, or raise `NotFound`."""
        ...

    async def set_problem(self, host: str, problem: str) -> None:
        """Set a domain's certificate error. Unknown hosts are ignored."""
        ...

    async def put_certificate(self, certificate: Certificate) -> None:
        """Replace a domain's certificate, or raise `NotFound` if the domain was deleted."""
        ...

    async def get_certificate(self, host: str) -> Certificate | None:
        """Return a domain's certificate, or None."""

    async def list_certificates(self) -> list[Certificate]:
        """Return all certificates, sorted by host."""
        ...

    async def put_challenge(self, challenge: AcmeChallenge) -> None:
        """Store a challenge by host and token, or raise `NotFound` if the domain was deleted."""
        ...

    async def list_challenges(self) -> list[AcmeChallenge]:
        """Return all challenges, sorted by host and token."""
        ...

    async def delete_challenges(self, host: str) -> None:
        """Delete a domain's challenges, if it has any."""
        ...

    async def list(self, app: str | None = None) -> list[Domain]:
        """Return the domains, sorted by host."""
        ...


class SecretRepository(Protocol):
    """Storage of encrypted secret values. Only `iarnet.secrets` can decrypt them."""

    async def put(self, name: str, ciphertext: bytes) -> None:
        """Store an encrypted value, replacing the one with the same name."""
        ...

    async def get(self, name: str) -> bytes | None:
        """Return an encrypted value, or None."""

    async def delete(self, prefix: str) -> None:
        """Delete all secrets whose names start with the case-sensitive `prefix`."""
        ...

    async def list_names(self, prefix: str = "") -> list[str]:
        """Return the sorted names that start with `prefix`."""
        ...


class InstallationRepository(Protocol):
    """Storage of the installation's identity."""

    async def get_or_create_owner(self, proposed: str) -> str:
        """Return the owner label of this installation's resources. The first call stores `proposed`."""
        ...

    async def get_restore_time(self) -> datetime | None:
        """Return when the store was last restored from a backup, or None if it never was."""


class TaskRepository(Protocol):
    """Storage of tasks. A task holds a lease in the ledger exactly while it has an active attempt."""

    async def submit(self, tasks: Sequence[Task]) -> list[Task]:
        """Insert queued tasks, blocked or skipped as their dependencies require. Return existing ones unchanged.

        Raises:
            AlreadyExists: A task exists with another fingerprint.
            NotFound: A dependency or a pool does not exist.
        """
        ...

    async def get(self, task_id: str, projects: ProjectFilter = None) -> Task:
        """Return a task, or raise `NotFound`."""
        ...

    async def list_tasks(
        self,
        states: Collection[TaskState] = (),
        limit: int | None = None,
        before: str | None = None,
        search: str = "",
        *,
        kind: TaskKind | None = None,
        projects: ProjectFilter = None,
    ) -> list[Task]:
        """Return the tasks in any of `states` whose ID or name contains `search`, newest first.

        Without `kind`, claims and allocations are included. Raises `NotFound` unless `projects` have `before`.
        """
        ...

    async def count_states(self, kind: TaskKind = "task", projects: ProjectFilter = None) -> dict[TaskState, int]:
        """Return the number of rows of one kind in each state that has any."""
        ...

    async def assign(
        self, task_id: str, provider: ProviderState, max_active: int, devices: tuple[DeviceGrant, ...] = ()
    ) -> bool:
        """Begin an attempt and reserve its capacity. Return False if the task is not queued or has no slot.

        `devices` are those that the owner of a peer's provider has granted. Otherwise the ledger picks them.

        Raises:
            InsufficientCapacity: The provider's ledger has no room.
        """
        ...

    async def assign_all(self, assignments: Sequence[TaskAssignment], max_active: int) -> bool:
        """Assign one task, or all members of a gang by rank, or nothing. Returns and raises as `assign`."""
        ...

    async def preempt(self, victims: Sequence[Lease], preemption: Preemption) -> None:
        """Mark the attempts of this node's tasks, and the leases of borrowers' tasks, in one transaction."""

    async def update(self, task_id: str, change: Callable[[Task], Task]) -> Task:
        """Apply a pure function to a task, and return the result. Raises `NotFound`.

        The same transaction releases the lease of an attempt that has ended, unblocks or skips dependents, and
        applies `settle_gang`.
        """
        ...

    async def set_messages(self, messages: Mapping[str, str]) -> None:
        """Store why tasks wait, by ID, for those that are still queued."""

    async def delete(self, task_id: str) -> Task:
        """Delete a task with its log, and return it. Raises `NotFound`, or `Conflict` if it has not finished."""
        ...

    async def delete_finished(self, before: datetime) -> list[Task]:
        """Delete some of the tasks that finished before a time, and return them."""
        ...

    async def list_notices(self, limit: int) -> list[tuple[Task, int]]:
        """Return the tasks whose workflow has missed a change, each with a receipt. Those that hold capacity lead."""
        ...

    async def clear_notices(self, receipts: Mapping[str, int]) -> None:
        """Record that workflows have been notified, unless their tasks have changed again."""


class PoolRepository(Protocol):
    """Storage of pools. The methods that name a pool raise `NotFound` unless it exists."""

    async def create(self, pool: Pool) -> None:
        """Store a new pool, or raise `AlreadyExists`."""

    async def replace(self, pool: Pool) -> None:
        """Replace the pool with this name."""

    async def get(self, name: str) -> Pool:
        """Return a pool."""
        ...

    async def list_pools(self) -> list[Pool]:
        """Return all pools, ordered by name."""
        ...

    async def delete(self, name: str) -> None:
        """Delete a pool. Raises `Conflict` while an unfinished row of the queue names it."""


class PlacementRepository(Protocol):
    """The placement decisions of attempts. `TaskRepository` writes each with its attempt."""

    async def list_for_task(self, task_id: str) -> list[PlacementRecord]:
        """Return the decisions of a task's latest attempts, newest first."""
        ...

    async def list_recent(
        self, kind: TaskKind | None, limit: int, projects: ProjectFilter = None
    ) -> list[PlacementRecord]:
        """Return the newest decisions of one kind or of all, newest first."""
        ...


class TaskTemplateRepository(Protocol):
    """Storage of task templates."""

    async def put(self, template: TaskTemplate) -> None:
        """Create or replace its project's template of this name."""

    async def get(self, name: str, project: str = DEFAULT_PROJECT) -> TaskTemplate:
        """Return a template, or raise `NotFound`."""
        ...

    async def delete(self, name: str, project: str = DEFAULT_PROJECT) -> None:
        """Delete a template if it exists."""

    async def list_templates(self, projects: ProjectFilter = None) -> list[TaskTemplate]:
        """Return the templates of some projects, ordered by name."""
        ...


class TaskLogRepository(Protocol):
    """Storage of the output of tasks."""

    async def append(self, task_id: str, lines: Sequence[TaskLogLine], max_bytes: int) -> None:
        """Add lines, and keep at most the last `max_bytes`, in about `max_bytes / 40` lines or fewer."""

    async def read(self, task_id: str, after: int, limit: int) -> list[TaskLogLine]:
        """Return the first lines whose offset is greater than `after`."""
        ...

    async def read_tail(self, task_id: str, count: int) -> list[TaskLogLine]:
        """Return the last lines, oldest first."""
        ...


class TaskFileRepository(Protocol):
    """Storage of uploads and outputs. Submitting a task refers to its sets, and deleting it ends that."""

    async def put(
        self, file_set: FileSet, content: AsyncIterable[bytes], expires_at: datetime, max_total_bytes: int
    ) -> None:
        """Store a set, which is invisible until it is complete. It replaces one with its ID and another digest.

        Raises:
            InsufficientCapacity: All sets together would exceed `max_total_bytes`.
        """

    async def get(self, id: str, project: str = DEFAULT_PROJECT) -> FileSet:
        """Return the description of a set. Raises `NotFound`."""
        ...

    def read(self, id: str, start: int, size: int) -> AsyncGenerator[bytes, None]:
        """Stream a range of a set's content. Raises `NotFound`."""
        ...

    async def delete_unused(self, now: datetime) -> None:
        """Delete the sets that have expired and that no task refers to."""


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
    def secrets(self) -> SecretRepository:
        """Encrypted secret values."""

    def watch_changes(self) -> AsyncGenerator[ChangeBatch, None]:
        """Yield None once the watch is established, then the subjects of the writes that any process commits.

        A subject may be reported although nothing differs. Measurements of peers and secrets are not reported.
        """
        ...

    async def aclose(self) -> None:
        """Close the database connections."""
