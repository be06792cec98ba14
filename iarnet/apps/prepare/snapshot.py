"""Snapshot of an application's actual state, taken before planning."""

import asyncio
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace

from iarnet.models.app import JobHistory, Revision
from iarnet.models.autoscaler import ScalingPolicy
from iarnet.models.deployment import Deployment
from iarnet.models.domains import Domain
from iarnet.models.firewall import FirewallRule
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.lease import HostPort
from iarnet.models.problem import Problem
from iarnet.models.provider import ProviderState
from iarnet.models.traffic import Route, ServedPort, Service
from iarnet.models.volume import VolumeRecord
from iarnet.models.volume_helper import is_volume_helper
from iarnet.models.workload import is_job_instance
from iarnet.monitoring.waiting_components import load_takeover
from iarnet.planning.failover import Takeover, WaitingComponent, find_waiting_components
from iarnet.planning.requirements import AppFeatures
from iarnet.providers.base import Provider, Providers
from iarnet.providers.egress_rules import is_preview
from iarnet.scheduling.placement.aliases import list_provider_aliases
from iarnet.store.base import Store
from iarnet.traffic.published_ports import load_entry_providers

# Other endpoints were draining when their change ended. If their instances are kept, they are admitted again.
_ADMITTED_STATES = ("active", "suspended")
_RECENT_CHANGES = 10


@dataclass(frozen=True)
class AppStateSnapshot:
    """The state of an application and of all providers.

    Attributes:
        states: The states of the providers that the application may use, by ID, including reserved capacity.
        actual: The application's instances.
        previous: The currently deployed revision, if any.
        last_successful_epoch: Epoch of the last change that succeeded.
        services: The application's gateway services.
        admitted: Instances that the gateways route to, including suspended ones.
        suspended: Admitted instances that get no traffic until they are healthy again.
        routes: User-defined routes.
        firewall_rules: The application's firewall rules.
        autoscalers: The scaling policy of each autoscaled component.
        new_resources: The resources that the change has yet to create.
        volumes: The application's volumes on all providers.
        specs: The specs of the instances in `actual`, except jobs that have exited.
        used: IDs of the providers that may have something of the application. No other provider is asked.
        former: For an application without instances, IDs of the providers on which it last ran.
        entry_providers: The entry provider of each published component after the last successful change.
        aliases: For an adopted application, provider IDs by the names that its placement constraints may use.
        completed_jobs: The versions of each job that have run.
        problems: The result of the last smoke test.
        adopter_id: For an adopted application, the ID of this node.
        takeover: For an adopted application, which components are known not to run elsewhere.
    """

    states: dict[str, ProviderState]
    actual: tuple[Instance, ...]
    previous: Revision | None
    last_successful_epoch: int
    services: tuple[Service, ...]
    admitted: frozenset[str]
    suspended: frozenset[str] = frozenset()
    routes: tuple[Route, ...] = ()
    firewall_rules: tuple[FirewallRule, ...] = ()
    domains: tuple[Domain, ...] = ()
    autoscalers: Mapping[str, ScalingPolicy] = field(default_factory=dict)
    new_resources: tuple[str, ...] = ()
    is_preview: bool = False
    volumes: tuple[VolumeRecord, ...] = ()
    specs: tuple[InstanceSpec, ...] = ()
    used: frozenset[str] = frozenset()
    former: frozenset[str] = frozenset()
    entry_providers: Mapping[str, str] = field(default_factory=dict)
    aliases: Mapping[str, str] = field(default_factory=dict)
    completed_jobs: Mapping[str, JobHistory] = field(default_factory=dict)
    problems: tuple[Problem, ...] = ()
    adopter_id: str = ""
    takeover: Takeover | None = None

    @property
    def features(self) -> AppFeatures:
        """The configuration that constrains the application's placement."""
        return AppFeatures(self.autoscalers, self.routes, self.domains, self.firewall_rules, self.is_preview)

    @property
    def active(self) -> set[str]:
        """IDs of the active providers."""
        return {s.info.id for s in self.states.values() if s.status == "active"}

    @property
    def unreachable(self) -> set[str]:
        """IDs of the inactive providers on which the application has instances."""
        return {i.provider_id for i in self.actual} - self.active

    def list_waiting(self, revision: Revision, usable: Collection[str]) -> list[WaitingComponent]:
        """Return the components of a revision that must not start anywhere while only `usable` providers respond."""
        revoked = {id for id, state in self.states.items() if state.info.is_revoked}
        found = find_waiting_components(revision, self.actual, self.volumes, usable, self.previous, revoked)
        unlocated = self.takeover.find_waiting(revision, self.actual, self.volumes) if self.takeover else []
        return found + [each for each in unlocated if all(each.component != other.component for other in found)]

    def untouched_components(self, scope: Collection[str] | None) -> set[str]:
        """Return the components that have instances and are outside `scope`. None means all are in scope."""
        return set() if scope is None else {i.component for i in self.actual} - {*scope}

    def host_ports(self, provider_id: str) -> set[HostPort]:
        """Return the host ports that the application has bound on a provider, directly or through the gateway."""
        local = [port for i in self.actual if i.provider_id == provider_id for port in i.ports]
        direct = {(port.host_port, port.protocol) for port in local if port.host_port}
        return direct | {(p.host_port, p.transport) for p in self.served_ports(provider_id) if p.host_port}

    def served_ports(self, provider_id: str) -> tuple[ServedPort, ...]:
        """Return the ports that a provider's gateway currently serves for the application."""
        local = [service for service in self.services if service.provider_id == provider_id]
        return tuple(ServedPort(**service.model_dump(include=set(ServedPort.model_fields))) for service in local)


async def load_app_snapshot(store: Store, providers: Providers, owner: str, name: str) -> AppStateSnapshot:
    """Load the snapshot of application `name` from the store and the providers.

    Raises:
        NotFound: The application does not exist.
    """
    app, all_states, volumes, controls = await asyncio.gather(
        store.apps.get(name), _load_provider_states(store), store.volumes.list(name), store.controls.list(name)
    )
    adoption = next((entry for entry in controls if entry.is_adopted_here), None)
    origin_id = adoption.claim.origin_id if adoption else ""
    states = {id: state for id, state in all_states.items() if state.info.adopted_origin_id == origin_id}
    rows, services, deployments = await asyncio.gather(
        store.instances.list(app=name),
        store.traffic.list_services(name),
        store.deployments.list(name, limit=_RECENT_CHANGES),
    )
    used = {*(r.provider_id for r in rows), *(s.provider_id for s in services), *(v.provider_id for v in volumes)}
    # A failed start may leave a volume without a record. A peer's provider cleans up by itself.
    attempted = {row.provider_id for each in deployments if each.progress for row in each.progress.components}
    used |= {id for id in attempted if id in states and not states[id].info.node_id}
    # A lost controller may have started instances after its last record.
    used |= {id for id, state in states.items() if adoption and not state.is_advertised}
    reachable = [
        p for p in providers.all() if p.info.id in used & states.keys() and states[p.info.id].status == "active"
    ]
    (actual, existing), previous, last_epoch, endpoints, features = await asyncio.gather(
        _list_instances(reachable, owner, name, rows),
        store.revisions.get(app.name, app.revision),
        store.deployments.get_last_successful_epoch(name),
        store.traffic.list_endpoints(name),
        load_app_features(store, name),
    )
    takeover = await load_takeover(store, name, existing) if adoption else None
    if takeover and previous and takeover.list_unlocated(previous, volumes):
        # A provider answers only once it refuses the previous controller, so nothing appears there afterward.
        reachable = [providers.get(id) for id, state in states.items() if state.status == "active"]
        actual, existing = await _list_instances(reachable, owner, name, rows)
        takeover = replace(takeover, located=takeover.located | existing)
        used |= {instance.provider_id for instance in actual}
    specs = await asyncio.gather(*(store.instances.get_spec(instance.name) for instance in actual))
    return AppStateSnapshot(
        states=states,
        actual=tuple(actual),
        previous=previous,
        last_successful_epoch=last_epoch,
        services=tuple(services),
        admitted=frozenset(e.instance for e in endpoints if e.state in _ADMITTED_STATES),
        suspended=frozenset(e.instance for e in endpoints if e.state == "suspended"),
        routes=tuple(features.routes),
        domains=tuple(features.domains),
        firewall_rules=tuple(features.firewall_rules),
        autoscalers=features.autoscalers,
        is_preview=features.is_preview,
        volumes=tuple(volumes),
        specs=tuple(s for s, i in zip(specs, actual, strict=True) if s and (s.kind, i.state) != ("job", "exited")),
        used=frozenset(used),
        completed_jobs=app.completed_jobs,
        problems=app.problems,
        takeover=takeover,
        adopter_id=adoption.claim.controller_id if adoption else "",
        former=frozenset() if actual else await _load_former_providers(store, deployments),
        entry_providers=await load_entry_providers(store, name, services),
        aliases=list_provider_aliases([s.info for s in states.values()], adoption.aliases) if adoption else {},
    )


async def load_app_features(store: Store, name: str) -> AppFeatures:
    """Load the configuration that constrains the placement of application `name`."""
    return AppFeatures(
        autoscalers={each.component: each.policy for each in await store.autoscalers.list_autoscalers(name)},
        routes=await store.traffic.list_routes(name),
        domains=await store.domains.list(name),
        firewall_rules=await store.firewall.list_rules(name),
        is_preview=await is_preview(store, name),
    )


async def _load_provider_states(store: Store) -> dict[str, ProviderState]:
    return {state.info.id: state for state in await store.providers.list_states() if state.info.runs_containers}


async def _load_former_providers(store: Store, deployments: Sequence[Deployment]) -> frozenset[str]:
    """Return the providers on which each component was last placed. `deployments` are ordered newest first."""
    plans = await asyncio.gather(*(store.deployments.get_plan(d.id) for d in deployments if d.status == "succeeded"))
    latest = {a.component: a.provider_ids for plan in reversed(plans) if plan for a in plan.placement.assignments}
    return frozenset(id for ids in latest.values() for id in ids)


async def _list_instances(
    providers: Sequence[Provider], owner: str, app: str, rows: Sequence[Instance]
) -> tuple[list[Instance], set[str]]:
    """List the instances, from `providers` and from the stored `rows` for the other providers.

    Also return the components of which `providers` have an instance.

    Recorded instances that a provider does not have are included, so that the plan deletes their records. They were
    never created because a change was interrupted, or they disappeared, as finished jobs may. They are listed first,
    so that running instances take precedence in deciding a component's provider.
    """
    reachable = {provider.info.id for provider in providers}
    listed = await asyncio.gather(*(provider.list_instances(owner, app) for provider in providers))
    found = [
        i for instances in listed for i in instances if not (is_volume_helper(i.name) or is_job_instance(i.name))
    ]
    existing = {(instance.name, instance.provider_id) for instance in found}
    recorded = {(row.name, row.provider_id) for row in rows}
    # An unrecorded instance is marked lost, so the plan either records and adopts it or removes it.
    # A peer could invent one with a high epoch, so that its outdated copy of a volume counts as the current one.
    lost = {p.info.id: {"state": "lost", "epoch": 0} if p.info.node_id else {"state": "lost"} for p in providers}
    found = [i if (i.name, i.provider_id) in recorded else i.model_copy(update=lost[i.provider_id]) for i in found]
    missing = [row for row in rows if row.provider_id in reachable and (row.name, row.provider_id) not in existing]
    elsewhere = (row for row in rows if row.provider_id not in reachable)
    return [*map(_mark_lost, missing), *found, *elsewhere], {instance.component for instance in found}


def _mark_lost(row: Instance) -> Instance:
    """Mark a recorded instance that the provider no longer has as lost, and clear its ports."""
    return row if row.state in ("pending", "exited") else row.model_copy(update={"state": "lost", "ports": ()})
