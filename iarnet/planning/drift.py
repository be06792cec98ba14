"""Drift detection: compares the store with a provider's resources and decides how to correct each difference.

An application is evaluated only while it is *settled*: no change is running, and none started or ended while the
provider was queried. Resources of other owners are never passed in.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property

from iarnet.models.app import App
from iarnet.models.instance import Instance
from iarnet.models.lease import HostPort, Lease
from iarnet.models.reconciliation import DriftFinding, ManagedObject
from iarnet.models.traffic import Endpoint, Service
from iarnet.models.volume_helper import is_volume_helper
from iarnet.models.workload import is_job_instance
from iarnet.planning.failover import has_successor

_DEPLOYED_STATUSES = ("running", "degraded", "failed")
CHANGING_STATUSES = ("deploying", "stopping", "deleting")
"""Application statuses that mean a change is running or was interrupted."""

_NOT_RUNNING_STATES = ("pending", "lost", "removed")


@dataclass(frozen=True)
class StoreSnapshot:
    """The store's contents, read after the provider listed its resources.

    Attributes:
        provider_id: The provider being reconciled. Leases, ports, services and endpoints are limited to it.
        before: The applications as read before the provider was queried.
        apps: The applications as read afterwards.
        abandoned: Applications in a changing status that have no running change workflow.
        rows: Instance records of all providers.
        jobs: Names of instances that are expected to exit.
        ports: The application that has claimed each host port.
        active: IDs of the reachable providers.
        providers: IDs of all providers.
        published: Applications for which this provider keeps its listeners without any instance.
        secrets: Applications that have generated secrets.
        apps_with_volumes: Applications with volumes on any provider, or None if that cannot be determined now.
        helpers: Names of the recorded volume helpers, and of the instances of running jobs.
        staged: The application and name of each component of which a rollout runs two revisions.
    """

    provider_id: str
    before: Mapping[str, App]
    apps: Mapping[str, App]
    abandoned: Collection[str] = ()
    rows: Sequence[Instance] = ()
    jobs: Collection[str] = ()
    leases: Sequence[Lease] = ()
    ports: Mapping[HostPort, str] = field(default_factory=dict)
    services: Sequence[Service] = ()
    endpoints: Sequence[Endpoint] = ()
    active: Collection[str] = ()
    providers: Collection[str] = ()
    published: Collection[str] = ()
    secrets: Collection[str] = ()
    apps_with_volumes: Collection[str] | None = None
    helpers: Collection[str] = ()
    staged: Collection[tuple[str, str]] = ()

    def is_settled(self, app: str) -> bool:
        """Return whether no change to the application was running while the provider was queried."""
        current, earlier = self.apps.get(app), self.before.get(app)
        if current is None or earlier is None:
            return current is earlier
        return current.epoch == earlier.epoch and not {current.status, earlier.status} & set(CHANGING_STATUSES)

    def should_run(self, app: str) -> bool:
        """Return whether the application is deployed and is supposed to be running."""
        found = self.apps.get(app)
        return found is not None and found.status in _DEPLOYED_STATUSES and found.revision > 0

    # Cached, because there may be thousands of rows.

    @cached_property
    def local_rows(self) -> dict[str, Instance]:
        """Instance records of this provider, by name."""
        return {row.name: row for row in self.rows if row.provider_id == self.provider_id}

    @cached_property
    def on_other_providers(self) -> set[tuple[str, str]]:
        """Name and provider-assigned ID of each instance recorded for another provider."""
        return {(row.name, row.id) for row in self.rows if row.provider_id != self.provider_id}

    @cached_property
    def apps_here(self) -> set[str]:
        """Applications that have instance records on this provider."""
        return {row.app for row in self.local_rows.values()}

    @cached_property
    def apps_with_rows(self) -> set[str]:
        """Applications that have instance records on any provider."""
        return {row.app for row in self.rows}

    @cached_property
    def recorded_replicas(self) -> set[tuple[str, str, int]]:
        """The (application, component, replica) of every instance record, on any provider."""
        return {(row.app, row.component, row.replica) for row in self.rows}


def detect_drift(
    stored: StoreSnapshot, resources: Sequence[ManagedObject], *, remove_volumes: bool = False
) -> tuple[DriftFinding, ...]:
    """Return the findings in the order in which to correct them.

    An application that is not settled gets a single finding: wait for its change, or heal if the change was
    interrupted.
    """
    found = list(_all_findings(stored, resources, remove_volumes))
    unsettled = {f.app for f in found if f.app and not stored.is_settled(f.app)} | {*stored.abandoned}
    return (
        *(_unsettled_finding(stored, app) for app in sorted(unsettled)),
        *(f for f in found if f.app not in unsettled),
    )


def _unsettled_finding(stored: StoreSnapshot, app: str) -> DriftFinding:
    if app in stored.abandoned:
        return _finding("application", app, app, "heal", "its change was interrupted")
    return _finding("application", app, app, "wait", "a change is in progress")


def _all_findings(
    stored: StoreSnapshot, resources: Sequence[ManagedObject], remove_volumes: bool
) -> Iterator[DriftFinding]:
    instances = [b for b in resources if b.kind == "instance"]
    # Traffic comes first, so that an instance is drained before it is removed.
    yield from _traffic_findings(stored, [b.instance for b in instances if b.instance and not b.misnamed])
    yield from _instance_findings(stored, instances)
    yield from _missing_findings(stored, {b.name for b in instances if not b.misnamed})
    yield from _duplicate_findings(stored, {b.name for b in instances})
    yield from _network_findings(stored, resources)
    yield from _gateway_findings(stored, resources)
    yield from _volume_findings(stored, resources, remove_volumes)
    yield from _ledger_findings(stored)
    yield from _secret_findings(stored)


def _instance_findings(stored: StoreSnapshot, resources: Iterable[ManagedObject]) -> Iterator[DriftFinding]:
    for resource in resources:
        instance = resource.instance
        if instance is None or _is_recorded_elsewhere(stored, instance) or resource.name in stored.helpers:
            continue
        if is_volume_helper(resource.name):
            yield _resource_finding(resource, "remove", "no move or backup uses this helper")
        elif is_job_instance(resource.name):
            yield _resource_finding(resource, "remove", "its job has ended")
        elif _is_sole_unrecorded(stored, resource, instance):
            yield _resource_finding(resource, "heal", f"no recorded instance of {resource.app} covers this replica")
        elif reason := _removal_reason(stored, resource, instance):
            yield _resource_finding(resource, "remove", reason)
        elif stored.apps[resource.app].status == "stopped":
            yield _resource_finding(resource, "stop", f"{resource.app} is stopped")
        elif instance.state == "running" and stored.local_rows[resource.name].state in _NOT_RUNNING_STATES:
            yield _resource_finding(
                resource, "adopt", f"running, but recorded as {stored.local_rows[resource.name].state}"
            )


def _is_sole_unrecorded(stored: StoreSnapshot, resource: ManagedObject, instance: Instance) -> bool:
    """Check whether an unrecorded instance is the only one for its replica.

    Its record was deleted when the provider was considered lost. A change adopts it, or removes it if it is not
    needed.
    """
    is_only_replica = (instance.app, instance.component, instance.replica) not in stored.recorded_replicas
    return is_only_replica and stored.should_run(resource.app) and not resource.misnamed


def _removal_reason(stored: StoreSnapshot, resource: ManagedObject, instance: Instance) -> str:
    """Return why the instance should be removed, or "" if it should stay."""
    row = stored.local_rows.get(resource.name)
    if resource.app not in stored.apps:
        return f"{resource.app} was deleted"
    if resource.misnamed:
        return "its name does not match its labels"
    if row is None:
        return f"no deployment of {resource.app} requested it on this provider"
    if row.app != resource.app or row.spec_hash != instance.spec_hash:
        return f"its spec hash is {instance.spec_hash}, but {row.app} expects {row.spec_hash}"
    return ""


def _is_recorded_elsewhere(stored: StoreSnapshot, instance: Instance) -> bool:
    """Check whether the instance is recorded under another provider ID, as one engine may be connected twice."""
    return (instance.name, instance.id) in stored.on_other_providers


def _missing_findings(stored: StoreSnapshot, present: Collection[str]) -> Iterator[DriftFinding]:
    """Yield findings for recorded instances that the provider does not have. Finished jobs are exempt."""
    for row in stored.local_rows.values():
        if row.name in present or (row.name in stored.jobs and row.state == "exited"):
            continue
        if stored.should_run(row.app):
            yield _finding("instance", row.name, row.app, "heal", "missing from the provider")
        else:
            yield _finding(
                "instance", row.name, row.app, "forget", f"missing from the provider, and {row.app} is not running"
            )


def _duplicate_findings(stored: StoreSnapshot, present: Collection[str]) -> Iterator[DriftFinding]:
    """Yield findings for duplicate replicas on reachable providers, left by an interrupted migration or change."""
    by_replica: dict[tuple[str, str, int], list[Instance]] = defaultdict(list)
    for row in stored.rows:
        if (
            row.provider_id in stored.active
            and stored.should_run(row.app)
            and stored.apps[row.app].status != "failed"
            and (row.app, row.component) not in stored.staged
        ):
            by_replica[row.app, row.component, row.replica].append(row)
    for row in stored.local_rows.values():
        others = [other for other in by_replica[row.app, row.component, row.replica] if other is not row]
        if others and row.name in present:
            reason = f"duplicate of {others[0].name} on {others[0].provider_id}"
            yield _finding("instance", row.name, row.app, "heal", reason)


def _traffic_findings(stored: StoreSnapshot, instances: Iterable[Instance]) -> Iterator[DriftFinding]:
    names = {row.name for row in stored.rows}
    routed = {endpoint.instance for endpoint in stored.endpoints}
    proxied = {(service.app, service.component) for service in stored.services}
    for endpoint in stored.endpoints:
        # An endpoint without a revision is an external server that a user added.
        if endpoint.revision is not None and endpoint.instance not in names:
            yield _finding("endpoint", endpoint.instance, endpoint.app, "forget", "its instance does not exist")
    for app in sorted({service.app for service in stored.services}):
        if reason := _unused_listener_reason(stored, app):
            yield _finding("service", app, app, "close", reason)
    for instance in instances:
        wanted = (
            instance.state == "running" and instance.name in stored.local_rows and stored.should_run(instance.app)
        )
        if not wanted or (instance.app, instance.component) not in proxied or instance.name in routed:
            continue
        # An instance that was replaced while this provider was lost must not share traffic with its successor.
        if not has_successor(stored.local_rows[instance.name], [r for r in stored.rows if r.app == instance.app]):
            yield _finding("endpoint", instance.name, instance.app, "admit", "running, but receives no traffic")


def _unused_listener_reason(stored: StoreSnapshot, app: str) -> str:
    """Return why the application's listeners here are unused, or "". A failed one keeps those of its instances."""
    found = stored.apps.get(app)
    if found is None or found.status == "stopped":
        return f"{app} {'is stopped' if found else 'was deleted'}"
    if app in stored.apps_here or (app in stored.published and app in stored.apps_with_rows):
        return ""
    if not stored.should_run(app):
        return f"{app} is not running"
    return f"{app} runs on another provider" if app in stored.apps_with_rows else ""


def _network_findings(stored: StoreSnapshot, resources: Sequence[ManagedObject]) -> Iterator[DriftFinding]:
    used = {b.app for b in resources if b.kind == "instance"} | {s.app for s in stored.services} | stored.apps_here
    for network in (b for b in resources if b.kind == "network"):
        if network.app not in stored.apps:
            yield _resource_finding(network, "remove", f"{network.app} was deleted")
        elif network.misnamed:
            yield _resource_finding(network, "remove", "its name does not match its labels")
        elif network.app not in used:
            yield _resource_finding(network, "remove", f"{network.app} has no instances on this provider")


def _volume_findings(
    stored: StoreSnapshot, resources: Sequence[ManagedObject], remove: bool
) -> Iterator[DriftFinding]:
    """Yield findings for the volumes of deleted applications. They are removed only on request."""
    # Kept containers come first, because they mount volumes.
    for volume in (b for kind in ("kept-container", "volume") for b in resources if b.kind == kind):
        if volume.app not in stored.apps:
            yield _resource_finding(
                volume, "remove" if remove else "keep", f"data of the deleted application {volume.app}"
            )


def _gateway_findings(stored: StoreSnapshot, resources: Sequence[ManagedObject]) -> Iterator[DriftFinding]:
    for gateway in (b for b in resources if b.kind == "gateway"):
        if gateway.name not in stored.providers:
            yield _resource_finding(gateway, "remove", f"provider {gateway.name} is no longer registered")


def _ledger_findings(stored: StoreSnapshot) -> Iterator[DriftFinding]:
    """Yield findings for unused leases and port claims. Selection leases (epoch 0) expire on their own."""
    for lease in stored.leases:
        if lease.app not in stored.apps:
            yield _finding("lease", lease.id, lease.app, "forget", f"{lease.app} was deleted")
        elif lease.instance not in stored.local_rows and (lease.state == "active" or lease.epoch):
            yield _finding("lease", lease.id, lease.app, "forget", "its instance does not exist")
    for app in sorted(set(stored.ports.values()) - stored.apps.keys()):
        held = sorted(host_port for host_port, holder in stored.ports.items() if holder == app)
        ports = ", ".join(f"{port}/{transport}" for port, transport in held)
        yield _finding("port", ports, app, "forget", f"{app} was deleted")


def _secret_findings(stored: StoreSnapshot) -> Iterator[DriftFinding]:
    """Yield findings for generated secrets, which outlive their application only as long as its volumes do."""
    if stored.apps_with_volumes is None:
        return
    for app in sorted(set(stored.secrets) - stored.apps.keys() - set(stored.apps_with_volumes)):
        yield _finding("secret", app, app, "forget", f"{app} was deleted and has no volumes left")


def _resource_finding(resource: ManagedObject, action: str, reason: str) -> DriftFinding:
    kind = "instance" if resource.kind == "kept-container" else resource.kind
    return _finding(kind, resource.name, resource.app, action, reason, resource.id)


def _finding(kind: str, name: str, app: str, action: str, reason: str, id: str = "") -> DriftFinding:
    return DriftFinding.model_validate(
        {"kind": kind, "name": name, "app": app, "action": action, "reason": reason, "id": id}
    )
