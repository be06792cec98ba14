"""Planning of an application's networking on each of its providers, with one strategy per kind of networking.

A provider that runs part of an application serves all of its components. Its gateway forwards the traffic for
instances on other providers through tunnels. So does a provider that only publishes a component's ports, or that
runs another application which may connect to this one, and so does each witness (decision 0301).
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Protocol

from iarnet.apps.prepare.entry_providers import (
    EntryProviderSelector,
    IsReachable,
    has_forwardable_port,
    unpublish_host_specific_ports,
)
from iarnet.apps.prepare.host_ports import HostPortAllocator
from iarnet.apps.prepare.snapshot import AppStateSnapshot
from iarnet.errors import InsufficientCapacity, PortTaken, ProviderRefused
from iarnet.models.app import Revision
from iarnet.models.component import Component
from iarnet.models.domains import Domain
from iarnet.models.instance import InstanceSpec
from iarnet.models.lease import HostPort
from iarnet.models.placement import Placement
from iarnet.models.plan import WARNING_PREFIX, KeptInstance, Operation
from iarnet.models.provider import LOCAL_PROVIDER_ID, NetworkingKind, ProviderCapabilities
from iarnet.models.traffic import PENDING_PUBLIC_HOST
from iarnet.planning.bindings import GetServiceHost, insert_addresses, map_addresses
from iarnet.planning.desired_state import build_instance_specs
from iarnet.planning.firewall import (
    build_obstacle_error,
    find_rule_obstacle,
    unfiltered_egress_notes,
    unmatched_rule_notes,
)
from iarnet.planning.gateway_ports import (
    GatewayPortsDiff,
    add_gateway_listener_operations,
    assign_gateway_ports,
    find_components_with_stale_addresses,
    find_gateway_obstacle,
)
from iarnet.planning.native_ports import (
    adapt_published_ports,
    assign_load_balancer_ports,
    assign_native_ports,
    check_native_names,
    describe_port_changes,
    reject_routes,
)
from iarnet.planning.network_size import assign_network_sizes
from iarnet.planning.publish_policy import data_exposure_warnings
from iarnet.planning.remote_names import check_remote_names
from iarnet.planning.route_resolution import broken_route_notes
from iarnet.providers.base import Providers
from iarnet.providers.capabilities import require_host_ports, require_native_services

HostPortsByProvider = Mapping[str, Mapping[str, int]]
"""The host port for each ledger key, by provider ID."""


@dataclass(frozen=True)
class NetworkingRequest:
    """The change whose networking is planned.

    Attributes:
        scope: The components that the change deploys; None means all.
        owner: The installation's owner label.
        public_urls: Returns a component's HTTPS URLs by port.
        dry_run: Choose host ports without claiming them.
        controller_ids: This node's own providers, which may publish the ports of components that run elsewhere.
        domains: The application's domains.
        entry_providers: The provider whose host is each component's address. The planner sets it.
        public_hosts: The host of published ports on each provider that has native services. The planner sets it.
        client_providers: The providers that serve the application only for other applications, or for its
            domains. The planner sets it.
        ingress_providers: The providers that publish all of the application's ports. The planner sets it.
    """

    revision: Revision
    placement: Placement
    snapshot: AppStateSnapshot
    scope: Collection[str] | None
    owner: str
    epoch: int
    public_urls: Callable[[Component], Mapping[int, str]] | None = None
    dry_run: bool = False
    rolling_back: bool = False
    controller_ids: Sequence[str] = ()
    domains: Sequence[Domain] = ()
    entry_providers: Mapping[str, str] = field(default_factory=dict)
    public_hosts: Mapping[str, str] = field(default_factory=dict)
    client_providers: Collection[str] = ()
    ingress_providers: Collection[str] = ()

    @cached_property
    def components_by_provider(self) -> dict[str, set[str]]:
        """The components on each provider after the change, including those outside its scope.

        An entry, client or ingress provider is listed even if nothing runs on it.
        """
        serving = (*self.entry_providers.values(), *self.client_providers, *self.ingress_providers)
        found: dict[str, set[str]] = {id: set() for id in serving}
        found |= {id: {*self.placement.list_components(id)} for id in self.placement.provider_ids}
        unfinished, active = {spec.name for spec in self.snapshot.specs}, self.snapshot.active
        untouched = [i for i in self.snapshot.actual if i.name in unfinished and not self.includes(i.component)]
        # An instance on a lost provider stays on record after it was replaced.
        reachable = {i.component for i in untouched if i.provider_id in active}
        for instance in untouched:
            if instance.provider_id in active or instance.component not in reachable:
                found.setdefault(instance.provider_id, set()).add(instance.component)
        # A component without instances is at home wherever one of its backends is.
        for component in (c for c in self.revision.components if c.is_address_only):
            for names in (names for names in found.values() if names & component.served_by):
                names.add(component.name)
        return dict(sorted(found.items()))

    @property
    def is_split(self) -> bool:
        """Whether the application is served on several providers after the change."""
        return len(self.components_by_provider) > 1

    @property
    def forwarded(self) -> dict[str, str]:
        """The entry providers that run no replica of their component, by component."""
        return {name: id for name, id in self.entry_providers.items() if name not in self.components_by_provider[id]}

    def includes(self, component: str) -> bool:
        """Return whether the change deploys the component."""
        return self.scope is None or component in self.scope

    def list_placed(self, provider_id: str) -> set[str]:
        """Return the change's components that have a replica on a provider, or one of their backends.

        An address follows a backend to a new provider even if the change does not deploy it.
        """
        local = self.components_by_provider.get(provider_id, ())
        kept = {
            port.component for port in self.snapshot.served_ports(provider_id) if not self.includes(port.component)
        }
        addresses = {c.name for c in self.revision.components if c.is_address_only and c.name in local}
        return {*self.placement.list_components(provider_id), *(addresses - kept)}

    def get_capabilities(self, provider_id: str) -> ProviderCapabilities:
        """Return a provider's last observed capabilities."""
        return self.snapshot.states[provider_id].info.capabilities

    def build_specs(
        self,
        provider_id: str,
        component: Component,
        host_ports: HostPortsByProvider,
        served: Mapping[str, int],
        get_service_host: GetServiceHost | None = None,
    ) -> list[InstanceSpec]:
        """Build the specs of the component's replicas on one provider, as `build_instance_specs` does.

        A gateway binds the host ports of a served component, so its specs use them only for public URLs, which name
        the entry provider. In a cluster, `get_service_host` locates the bound resources.
        """
        entry = self.entry_providers.get(component.name, provider_id) if component.name in served else provider_id
        info = self.snapshot.states[entry].info
        host = info.link_host
        if entry in self.public_hosts:
            host = self.public_hosts[entry] or info.host
        if host == PENDING_PUBLIC_HOST and entry != provider_id:
            entry, host = provider_id, self.snapshot.states[provider_id].info.host  # only its provider can insert it
        specs = build_instance_specs(
            self.revision, component, host_ports[entry], self.owner, self.epoch, served, self.public_urls, host
        )
        addresses = map_addresses(self.revision, get_service_host)
        specs = [insert_addresses(spec, addresses) for spec in specs]
        if component.singleton and self.snapshot.states[provider_id].info.capabilities.self_healing:
            specs = [spec.model_copy(update={"singleton": True}) for spec in specs]
        return [spec for spec in specs if self.placement.get_provider_id(spec.component, spec.replica) == provider_id]


@dataclass(frozen=True)
class ProviderNetworkPlan:
    """The specs of the instances that a change wants on one provider, its gateway's ports, and notes for the user.

    `stale_components` must be replaced for a reason that is specific to the kind of networking.
    """

    specs: tuple[InstanceSpec, ...]
    ports: GatewayPortsDiff
    notes: tuple[str, ...] = ()
    stale_components: Collection[str] = ()


class Networking(Protocol):
    """A way in which the instances on a provider reach each other and are published."""

    async def allocate_ports(
        self, request: NetworkingRequest, provider_id: str, chosen: HostPortsByProvider, /
    ) -> tuple[dict[str, int], list[str]]:
        """Claim the host ports on one provider, and return them by ledger key, with notes for the user.

        `chosen` are the ports that the change has claimed on other providers so far.

        Raises:
            PortTaken: A required host port is in use.
        """
        ...

    async def plan(
        self, request: NetworkingRequest, provider_id: str, host_ports: HostPortsByProvider
    ) -> ProviderNetworkPlan:
        """Plan the application's networking on one provider, given the host ports on each provider.

        Raises:
            ProviderRefused: The provider cannot reach a component, or cannot make it reachable.
        """
        ...


@dataclass(frozen=True)
class NetworkPlan:
    """An application's networking on all of its providers.

    `stale_components` must be replaced, because their instances would not resolve another component's name.
    `warnings` explain which providers were left out; the planner adds them to `notes` at the end.
    """

    request: NetworkingRequest
    providers: Mapping[str, ProviderNetworkPlan]
    stale_components: Collection[str]
    notes: tuple[str, ...]
    warnings: tuple[str, ...] = ()

    def add_operations(
        self, operations: Sequence[Operation], kept: Sequence[KeptInstance], *, reroutes: bool = False
    ) -> tuple[Operation, ...]:
        """Add the operations that open and close listeners, and those that release the providers being vacated."""
        snapshot = self.request.snapshot
        used = {i.provider_id for i in snapshot.actual} | {service.provider_id for service in snapshot.services}
        vacated = sorted((used & snapshot.active) - {*self.providers})
        port_diffs = {id: GatewayPortsDiff(snapshot.served_ports(id)) for id in vacated}
        port_diffs |= {
            id: replace(self._add_admits(id, kept), reroutes=reroutes)
            for id in self.providers
            if id in snapshot.active
        }
        releases = (release for id in vacated if (release := self._plan_release(id, operations)))
        operations = add_gateway_listener_operations((*operations, *releases), port_diffs, snapshot.actual)
        return assign_network_sizes(operations, kept)

    def is_served_here(self, component: str) -> bool:
        """Return whether a component can be reached through the gateway of the node's own machine."""
        states = self.request.snapshot.states
        # The mesh connects that gateway to peers for every domain.
        reached = (plan for id, plan in self.providers.items() if id == LOCAL_PROVIDER_ID or states[id].info.node_id)
        return any(port.component == component for plan in reached for port in plan.ports.after)

    def _add_admits(self, provider_id: str, kept: Sequence[KeptInstance]) -> GatewayPortsDiff:
        """Return a provider's port diff with the kept instances that are not yet admitted."""
        ports = self.providers[provider_id].ports
        proxied = {port.component for port in ports.after}
        local = (k.instance for k in kept if k.provider_id == provider_id and k.component in proxied)
        return replace(ports, admits=tuple(name for name in local if name not in self.request.snapshot.admitted))

    def _plan_release(self, provider_id: str, operations: Sequence[Operation]) -> Operation | None:
        """Plan the removal of the application's network, unless an instance stays in it. Volumes are kept."""
        removals = {op.instance: op.id for op in operations if op.kind == "remove" and op.provider_id == provider_id}
        if any(i.provider_id == provider_id and i.name not in removals for i in self.request.snapshot.actual):
            return None
        return Operation(
            id=f"release.{provider_id}",
            kind="release",
            provider_id=provider_id,
            after=tuple(removals.values()),
            reason="no instances left on this provider",
        )


class NetworkPlanner:
    """Plans an application's networking, with the strategy for each provider's kind of networking."""

    def __init__(self, providers: Providers, ports: HostPortAllocator, is_reachable: IsReachable) -> None:
        self._is_reachable = is_reachable
        self._native = NativeNetworking(providers, ports)
        self._strategies: dict[NetworkingKind, Networking] = {
            "gateway": GatewayNetworking(providers, ports),
            "direct": DirectNetworking(providers, ports),
            "native": self._native,
        }

    async def plan(
        self, request: NetworkingRequest, clients: Collection[str] = (), ingress: Collection[str] = ()
    ) -> NetworkPlan:
        """Plan the networking on every provider that runs part of the application, and claim its host ports.

        `clients` are the reachable providers of the applications that may connect to this one. `ingress` are
        those that serve its domains and publish its ports even without a replica, as far as they can.

        Raises:
            PortTaken: A required host port is in use.
            ProviderRefused: The application is split, and its components could not reach each other. Or it is a
                resource, and a bound application would lose its connection.
        """
        selector = EntryProviderSelector(
            request.snapshot, request.components_by_provider, request.controller_ids, self._is_reachable
        )
        entries = await selector.select(request.revision.components, request.scope)
        plan = await self._plan_with_entries(replace(request, entry_providers=entries), clients)
        return await self._add_ingress(plan, ingress)

    async def _add_ingress(self, plan: NetworkPlan, provider_ids: Collection[str]) -> NetworkPlan:
        """Add the providers one by one. One that can't publish a port still serves, and none fails the change."""
        request, notes = plan.request, list(plan.warnings)
        served = {service.provider_id for service in request.snapshot.services}
        for id in sorted(provider_ids) if any(each.ports.after for each in plan.providers.values()) else ():
            if request.rolling_back and id not in served:
                continue  # it may be why the change has failed
            attempts = {
                "published": replace(plan.request, ingress_providers=(*plan.request.ingress_providers, id)),
                "served": replace(plan.request, client_providers=(*plan.request.client_providers, id)),
            }
            for loss, extended in attempts.items():
                try:
                    plan = await self._plan(extended)
                    break
                except (PortTaken, ProviderRefused, InsufficientCapacity) as error:
                    notes.append(f"{WARNING_PREFIX}{request.revision.app} is not {loss} on {id}: {error.message}")
        return replace(plan, notes=(*plan.notes, *notes))

    async def _plan_with_entries(self, request: NetworkingRequest, clients: Collection[str]) -> NetworkPlan:
        entries = request.entry_providers
        try:
            return await self._plan_with_clients(request, clients)
        except (PortTaken, ProviderRefused) as error:
            if not (forwarded := request.forwarded):
                raise
            # A better address is no reason to refuse a deployment, and certainly not a failover.
            entries = {name: id for name, id in entries.items() if name not in forwarded}
            plan = await self._plan_with_clients(replace(request, entry_providers=entries), clients)
            notes = (
                f"{WARNING_PREFIX}{name} is not published on {id}: {error.message}" for name, id in forwarded.items()
            )
            return replace(plan, warnings=(*plan.warnings, *notes))

    async def _plan_with_clients(self, request: NetworkingRequest, clients: Collection[str]) -> NetworkPlan:
        """Add the client providers one by one, so that one which is refused does not cut off the others."""
        snapshot, app = request.snapshot, request.revision.app
        plan = await self._plan(request)
        served = {service.provider_id for service in snapshot.services}
        is_bound = any(rule.is_binding for rule in snapshot.firewall_rules)
        notes = []
        for id in sorted({*clients} - {*plan.providers}) if plan.providers else ():
            if request.rolling_back and id not in served:
                continue  # it may be why the change has failed
            try:
                extended = replace(request, client_providers=(*plan.request.client_providers, id))
                plan = await self._plan(extended)
            except ProviderRefused as error:
                if is_bound and id in served and not request.rolling_back and _changes_providers(request):
                    message = f"The bound applications on {id} would lose their connection: {error.message}"
                    raise ProviderRefused(message, where=error.where, hint=error.hint) from error
                notes.append(f"{WARNING_PREFIX}applications on {id} cannot reach {app}: {error.message}")
        return replace(plan, warnings=tuple(notes))

    async def _plan(self, request: NetworkingRequest) -> NetworkPlan:
        _require_tunnels(request)
        request = replace(request, public_hosts=await self._native.find_public_hosts(request))
        strategies = {
            id: self._strategies[request.get_capabilities(id).networking] for id in request.components_by_provider
        }
        host_ports: dict[str, dict[str, int]] = {}
        notes: list[str] = []
        for id, strategy in strategies.items():
            host_ports[id], port_notes = await strategy.allocate_ports(request, id, host_ports)
            notes += port_notes
        plans = {id: await strategy.plan(request, id, host_ports) for id, strategy in strategies.items()}
        _require_firewall(request, plans)
        notes += unmatched_rule_notes(request.snapshot.firewall_rules, request.revision.components)
        stale = {name for plan in plans.values() for name in plan.stale_components}
        notes += [note for plan in plans.values() for note in plan.notes]
        for id, plan in plans.items():
            running = _list_running_specs(request.snapshot, id)
            if plan.specs and id in request.snapshot.active:
                info, is_preview = request.snapshot.states[id].info, request.snapshot.is_preview
                notes += unfiltered_egress_notes(info, is_preview=is_preview, is_new=not running)
            stale |= find_components_with_stale_addresses(running, plan.specs, request.revision.components)
            if request.is_split:
                local = request.components_by_provider[id]
                unresolved, warnings = check_remote_names(request.revision, local, running, request.scope)
                stale |= unresolved
                notes += warnings
        return NetworkPlan(request, plans, stale, tuple(dict.fromkeys(notes)))


class _HostNetworking(ABC):
    """Networking that publishes on the ports of the provider's host.

    A provider can gain or lose its gateway, so both kinds plan the change from the listeners that exist.
    """

    def __init__(self, providers: Providers, ports: HostPortAllocator) -> None:
        self._providers = providers
        self._ports = ports

    async def allocate_ports(
        self, request: NetworkingRequest, provider_id: str, chosen: HostPortsByProvider
    ) -> tuple[dict[str, int], list[str]]:
        """Claim host ports for the components that are placed here or have their entry here."""
        app, snapshot = request.revision.app, request.snapshot
        if provider_id not in snapshot.active:
            claims = await self._ports.list_claims(app)
            return {key: port for (holder, key), (port, _) in claims.items() if holder == provider_id}, []
        return await self._ports.allocate(
            app,
            self._list_published(request, provider_id),
            self._providers.get(provider_id),
            snapshot.host_ports(provider_id),
            request.dry_run,
            snapshot.untouched_components(request.scope),
            has_domains=bool(request.domains),
            preferred=await self._list_shared_ports(request, chosen) if request.revision.witnesses else None,
        )

    async def _list_shared_ports(self, request: NetworkingRequest, chosen: HostPortsByProvider) -> dict[str, int]:
        """Return the number that each port has elsewhere. All addresses of a DNS name must answer on the same one."""
        claims = await self._ports.list_claims(request.revision.app)
        planned = {key: port for ports in reversed([*chosen.values()]) for key, port in ports.items()}
        return planned | {key: port for (_, key), (port, _) in sorted(claims.items(), reverse=True)}

    async def plan(
        self, request: NetworkingRequest, provider_id: str, host_ports: HostPortsByProvider
    ) -> ProviderNetworkPlan:
        """Assign the service addresses, and build the specs of the instances placed here."""
        components, own_ports = self._list_published(request, provider_id), host_ports[provider_id]
        proxied = self._select_proxied(request, provider_id, host_ports)
        ports, gateway_notes = await self._diff_ports(request, provider_id, proxied, own_ports)
        served = {port.component: port.address_index for port in ports.after}
        return ProviderNetworkPlan(
            specs=tuple(spec for c in components for spec in request.build_specs(provider_id, c, host_ports, served)),
            ports=ports,
            notes=(
                *data_exposure_warnings(components, own_ports),
                *gateway_notes,
                *broken_route_notes(request.snapshot.routes, ports.before, ports.after),
            ),
        )

    @abstractmethod
    def _select_proxied(
        self, request: NetworkingRequest, provider_id: str, host_ports: HostPortsByProvider
    ) -> list[Component]:
        """Return the components to put behind the provider's gateway."""

    def _list_published(self, request: NetworkingRequest, provider_id: str) -> list[Component]:
        """Return the change's components that are placed here or have their entry here, with their host addresses."""
        placed = request.list_placed(provider_id)
        return [
            self._ports.policy.resolve_addresses(c if c.name in placed else unpublish_host_specific_ports(c))
            for c in _list_placed_or_forwarded(request, provider_id)
        ]

    async def _diff_ports(
        self,
        request: NetworkingRequest,
        provider_id: str,
        proxied: Sequence[Component],
        host_ports: Mapping[str, int],
    ) -> tuple[GatewayPortsDiff, list[str]]:
        """Return the gateway's ports before and after the change, and notes. Ports outside the scope are kept."""
        before = request.snapshot.served_ports(provider_id)
        lowest = request.get_capabilities(provider_id).lowest_port
        foreign = await self._find_foreign_ports(request.snapshot, provider_id, proxied)
        if request.is_split and provider_id in request.snapshot.active:
            _require_all_served(request, provider_id, proxied, host_ports, foreign)
        running = _list_running_specs(request.snapshot, provider_id)
        resolved = {name: index for spec in running for name, index in spec.gateway_hosts.items()}
        ports, notes = assign_gateway_ports(proxied, host_ports, before, lowest, foreign, resolved)
        untouched = (port for port in before if not request.includes(port.component))
        imported = frozenset({c.name for c in proxied} - request.components_by_provider[provider_id])
        return GatewayPortsDiff(before, (*untouched, *ports), imported=imported), notes

    async def _find_foreign_ports(
        self, snapshot: AppStateSnapshot, provider_id: str, components: Sequence[Component]
    ) -> set[HostPort]:
        """Return the wanted ports that a foreign process has bound on all addresses of the provider's host."""
        served = {(port.port, port.transport) for port in snapshot.served_ports(provider_id)}
        wanted = {(port.port, port.transport) for component in components for port in component.ports} - served
        if not wanted or provider_id not in snapshot.active:
            return set()
        host = require_host_ports(self._providers.get(provider_id))
        return {host_port for host_port in wanted if not await host.is_host_port_free(*host_port, published=False)}


class GatewayNetworking(_HostNetworking):
    """Names resolve to the service addresses of the provider's gateway, which also binds the host ports."""

    def _select_proxied(
        self, request: NetworkingRequest, provider_id: str, host_ports: HostPortsByProvider
    ) -> list[Component]:
        placed = self._list_published(request, provider_id)
        if request.is_split:
            served = {port.component for port in request.snapshot.served_ports(provider_id)}
            local = {*request.components_by_provider[provider_id], *(c.name for c in placed)}
            remote = (c for c in request.revision.components if c.name not in local)
            return [*placed, *(c for c in remote if request.includes(c.name) or c.name not in served)]
        if not request.rolling_back:
            return placed
        # A rollback does not replace the instances that ran before the provider got its gateway.
        return [
            c
            for c in placed
            if _runs_proxied(request, provider_id, c, host_ports)
            or not _runs_unchanged(request, provider_id, c, host_ports, {})
        ]


class DirectNetworking(_HostNetworking):
    """The platform resolves names to instances, and the first replica of a component binds its host ports."""

    def _select_proxied(
        self, request: NetworkingRequest, provider_id: str, host_ports: HostPortsByProvider
    ) -> list[Component]:
        placed = self._list_published(request, provider_id)
        # A rollback does not replace the instances that ran before the provider lost its gateway.
        return [c for c in placed if request.rolling_back and _runs_proxied(request, provider_id, c, host_ports)]


class NativeNetworking:
    """The platform's own services resolve names, balance connections and publish ports (decision 0121)."""

    def __init__(self, providers: Providers, ports: HostPortAllocator) -> None:
        self._providers = providers
        self._ports = ports

    async def find_public_hosts(self, request: NetworkingRequest) -> dict[str, str]:
        """Return the host of published ports on each of the request's providers that have native services."""
        hosts = {}
        for id in (id for id in request.components_by_provider if request.get_capabilities(id).native_services):
            if id in request.snapshot.active:
                hosts[id] = await require_native_services(self._providers.get(id)).get_public_host()
            elif request.get_capabilities(id).host_port_range:
                known = (s.public_host for s in request.snapshot.services if s.provider_id == id)
                hosts[id] = next(filter(None, known), "")
            else:
                hosts[id] = PENDING_PUBLIC_HOST
        return hosts

    async def allocate_ports(
        self, request: NetworkingRequest, provider_id: str, _chosen: HostPortsByProvider, /
    ) -> tuple[dict[str, int], list[str]]:
        """Claim node ports, or choose the ports of load balancers, which need no claim."""
        app, snapshot = request.revision.app, request.snapshot
        port_range = request.get_capabilities(provider_id).host_port_range
        requested = _list_placed_or_forwarded(request, provider_id)
        if provider_id in snapshot.active and not request.get_capabilities(provider_id).has_proxy:
            reject_routes(provider_id, snapshot.routes)
        adapted = [adapt_published_ports(c, provider_id, port_range, f"{request.owner}/{app}") for c in requested]
        if not port_range:
            chosen = assign_load_balancer_ports(adapted)
        elif provider_id in snapshot.active:
            provider, bound = self._providers.get(provider_id), snapshot.host_ports(provider_id)
            untouched = snapshot.untouched_components(request.scope)
            chosen, _ = await self._ports.allocate(app, adapted, provider, bound, request.dry_run, untouched)
        else:
            claims = await self._ports.list_claims(app)
            return {key: port for (holder, key), (port, _) in claims.items() if holder == provider_id}, []
        notes = [*describe_port_changes(requested, chosen), *data_exposure_warnings(adapted, chosen)]
        if chosen and not request.public_hosts[provider_id]:
            notes.append(
                f"{WARNING_PREFIX}the addresses of the nodes of {provider_id} are unknown, so published ports are "
                "shown with that of its API server; set the provider's `node_address`"
            )
        return chosen, notes

    async def plan(
        self, request: NetworkingRequest, provider_id: str, host_ports: HostPortsByProvider
    ) -> ProviderNetworkPlan:
        """Serve all components that have ports, including those on other providers, and build the local specs."""
        revision, snapshot = request.revision, request.snapshot
        before, running = snapshot.served_ports(provider_id), _list_running_specs(snapshot, provider_id)
        placed, local = _list_placed_or_forwarded(request, provider_id), request.components_by_provider[provider_id]
        handled = {
            *local,
            *(c.name for c in placed),
            *(p.component for p in before if not request.includes(p.component)),
        }
        remote = [c for c in revision.components if request.is_split and c.name not in handled]
        resolved = {index for spec in running for index in spec.gateway_hosts.values()}
        ports = assign_native_ports([*placed, *remote], host_ports[provider_id], before, resolved)
        after = (*(port for port in before if not request.includes(port.component)), *ports)
        served = {port.component: port.address_index for port in after}
        stale, warnings = self._check_names(request, provider_id, served, running)
        is_shared = request.get_capabilities(provider_id).host_port_range is not None
        imported = frozenset({c.name for c in (*placed, *remote)} - local)

        def get_host(app: str, component: str) -> str:
            return require_native_services(self._providers.get(provider_id)).get_service_host(app, component)

        return ProviderNetworkPlan(
            specs=tuple(s for c in placed for s in request.build_specs(provider_id, c, host_ports, served, get_host)),
            ports=GatewayPortsDiff(before, after, imported=imported, shares_host_ports=is_shared),
            notes=tuple(warnings),
            stale_components=stale,
        )

    def _check_names(
        self, request: NetworkingRequest, provider_id: str, served: Collection[str], running: Sequence[InstanceSpec]
    ) -> tuple[set[str], list[str]]:
        if provider_id not in request.snapshot.active:
            return set(), []
        revision, services = request.revision, require_native_services(self._providers.get(provider_id))
        in_dns = {c.name for c in revision.components if services.resolves_name(revision.app, c.name)}
        return check_native_names(revision, served, in_dns, running, request.scope)


def _list_placed_or_forwarded(request: NetworkingRequest, provider_id: str) -> list[Component]:
    """Return the change's components that are placed on a provider or have their entry there."""
    placed = request.list_placed(provider_id)
    forwarded = {name for name, id in request.forwarded.items() if id == provider_id and request.includes(name)}
    if provider_id in request.ingress_providers:
        served = {port.component for port in request.snapshot.served_ports(provider_id)}
        running = {name for names in request.components_by_provider.values() for name in names}
        published = (c.name for c in request.revision.components if c.name in running and has_forwardable_port(c))
        forwarded |= {name for name in published if request.includes(name) or name not in served}
    return [c for c in request.revision.components if c.name in placed or c.name in forwarded]


def _changes_providers(request: NetworkingRequest) -> bool:
    snapshot = request.snapshot
    return not {*request.placement.provider_ids} <= {service.provider_id for service in snapshot.services} or any(
        i.provider_id not in request.components_by_provider for i in snapshot.actual
    )


def _require_tunnels(request: NetworkingRequest) -> None:
    if not request.is_split:
        return
    # The capabilities of an unreachable provider are unknown, and the change does not touch it.
    for provider_id in sorted(request.components_by_provider.keys() & request.snapshot.active):
        capabilities = request.get_capabilities(provider_id)
        if capabilities.networking == "direct" or not capabilities.tunnels:
            raise _split_error(request, provider_id, "it cannot exchange traffic with other providers")


def _require_firewall(request: NetworkingRequest, plans: Mapping[str, ProviderNetworkPlan]) -> None:
    """Refuse a provider, including an entry provider, on which a rule that denies something would not hold."""
    for rule in (rule for rule in request.snapshot.firewall_rules if rule.kind != "allow-app"):
        for id in sorted(plans.keys() & request.snapshot.active):
            info, specs = request.snapshot.states[id].info, plans[id].specs
            if obstacle := find_rule_obstacle(rule, info, specs, is_split=request.is_split, domains=request.domains):
                raise build_obstacle_error(rule, id, obstacle)


def _require_all_served(
    request: NetworkingRequest,
    provider_id: str,
    proxied: Sequence[Component],
    host_ports: Mapping[str, int],
    foreign_ports: Collection[HostPort],
) -> None:
    """Refuse a component that would be reached directly, because that works only on its own provider."""
    served = {port.component for port in request.snapshot.served_ports(provider_id)}
    lowest = request.get_capabilities(provider_id).lowest_port
    for component in (c for c in request.revision.components if c.kind != "job" and c.ports):
        name = component.name
        if any(c.name == name for c in proxied):
            obstacle = find_gateway_obstacle(component, host_ports, lowest, foreign_ports)
        else:
            obstacle = "" if name in served else "it is reached directly and is not part of this change"
        if obstacle:
            raise _split_error(request, provider_id, f"its gateway cannot serve {name}: {obstacle}", name)


def _split_error(request: NetworkingRequest, provider_id: str, reason: str, component: str = "") -> ProviderRefused:
    app = request.revision.app
    others = ", ".join(id for id in request.components_by_provider if id != provider_id)
    partial = "" if request.scope is None else f" To deploy all components, run `iarnet deploy {app}`."
    return ProviderRefused(
        f"{app} cannot run on {provider_id} together with {others}, because {reason}.",
        where=provider_id,
        component=component,
        hint=f"Remove the cause on {provider_id}, or place all components on one provider.{partial}",
    )


def _runs_proxied(
    request: NetworkingRequest, provider_id: str, component: Component, host_ports: HostPortsByProvider
) -> bool:
    is_served = any(port.component == component.name for port in request.snapshot.served_ports(provider_id))
    return is_served and _runs_unchanged(request, provider_id, component, host_ports, {component.name: 0})


def _runs_unchanged(
    request: NetworkingRequest,
    provider_id: str,
    component: Component,
    host_ports: HostPortsByProvider,
    served: Mapping[str, int],
) -> bool:
    """Check whether each of the component's specs has a matching running instance, from any revision."""
    running = (i for i in request.snapshot.actual if i.provider_id == provider_id and i.state == "running")
    existing = {(i.component, i.replica, i.spec_hash) for i in running}
    specs = request.build_specs(provider_id, component, host_ports, served)
    return all((spec.component, spec.replica, spec.spec_hash) in existing for spec in specs)


def _list_running_specs(snapshot: AppStateSnapshot, provider_id: str) -> list[InstanceSpec]:
    names = {instance.name for instance in snapshot.actual if instance.provider_id == provider_id}
    return [spec for spec in snapshot.specs if spec.name in names]
