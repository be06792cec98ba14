"""Snapshot of an application's actual state, taken before planning."""

import asyncio
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Protocol

from iarnet.models.app import Revision
from iarnet.models.component import Component
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.lease import HostPort
from iarnet.models.plan import KeptInstance
from iarnet.models.provider import ProviderState
from iarnet.models.traffic import Route, ServedPort, Service
from iarnet.models.volume import VolumeRecord
from iarnet.planning.gateway_ports import GatewayPortsDiff, assign_gateway_ports
from iarnet.planning.route_resolution import RouteResolver
from iarnet.providers.base import Providers
from iarnet.store.base import Store

# Other endpoints were draining when their change ended. If their instances are kept, they are admitted again.
_ADMITTED_STATES = ("active", "suspended")


class InstanceSpecFactory(Protocol):
    """Builds the instance specs of a component."""

    def __call__(self, component: Component, *, served: Mapping[str, int] | None = None) -> list[InstanceSpec]:
        """Return one spec per replica. `served` maps the components behind the gateway to their address indexes."""


@dataclass(frozen=True)
class AppStateSnapshot:
    """The state of an application and of all providers.

    Attributes:
        states: Provider states by ID, including reserved capacity.
        actual: The application's instances.
        previous: The currently deployed revision, if any.
        last_successful_epoch: Epoch of the last change that succeeded.
        services: The application's gateway services.
        admitted: Instances that the gateways route to, including suspended ones.
        suspended: Admitted instances that get no traffic until they are healthy again.
        routes: User-defined routes.
        volumes: The application's volumes on all providers.
        specs: The specs of the instances in `actual`, except jobs that have exited.
    """

    states: dict[str, ProviderState]
    actual: tuple[Instance, ...]
    previous: Revision | None
    last_successful_epoch: int
    services: tuple[Service, ...]
    admitted: frozenset[str]
    suspended: frozenset[str] = frozenset()
    routes: tuple[Route, ...] = ()
    volumes: tuple[VolumeRecord, ...] = ()
    specs: tuple[InstanceSpec, ...] = ()

    @property
    def active(self) -> set[str]:
        """IDs of the active providers."""
        return {s.info.id for s in self.states.values() if s.status == "active"}

    @property
    def unreachable(self) -> set[str]:
        """IDs of the inactive providers on which the application has instances."""
        return {i.provider_id for i in self.actual} - self.active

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

    def proxied_components(
        self, provider_id: str, components: Sequence[Component], specs: InstanceSpecFactory, *, rolling_back: bool
    ) -> list[Component]:
        """Return the components to put behind the provider's gateway.

        In a rollback, components that the reverted change did not reach keep their current mode, direct or proxied.
        """
        has_gateway = self.states[provider_id].info.capabilities.gateway
        if not rolling_back:
            return list(components) if has_gateway else []
        served = {port.component for port in self.served_ports(provider_id)}

        def is_proxied(c: Component) -> bool:
            stays_proxied = c.name in served and self._all_running(specs(c, served={c.name: 0}), provider_id)
            return stays_proxied or (has_gateway and not self._all_running(specs(c), provider_id))

        return [component for component in components if is_proxied(component)]

    def diff_gateway_ports(
        self,
        provider_id: str,
        components: Sequence[Component],
        host_ports: Mapping[str, int],
        scope: set[str] | None,
        held: Collection[HostPort] = (),
    ) -> tuple[GatewayPortsDiff, list[str]]:
        """Return the gateway ports before and after the change, and notes for the plan.

        Ports of components outside `scope` are preserved.
        """
        untouched = self._untouched_ports(provider_id, scope)
        lowest = self.states[provider_id].info.capabilities.lowest_port
        resolved = {name: index for spec in self.specs for name, index in spec.gateway_hosts.items()}
        ports, notes = assign_gateway_ports(components, host_ports, untouched.before, lowest, held, resolved)
        found = replace(untouched, after=(*untouched.after, *ports))
        return found, [*notes, *self._broken_route_notes(found)]

    def complete_port_diffs(
        self, port_diffs: Mapping[str, GatewayPortsDiff], kept: Sequence[KeptInstance], scope: set[str] | None
    ) -> dict[str, GatewayPortsDiff]:
        """Extend `port_diffs` with kept instances that are not yet admitted, and with the providers being vacated."""
        vacated = {service.provider_id for service in self.services} - {*port_diffs, *self.unreachable}
        found = {provider_id: self._untouched_ports(provider_id, scope) for provider_id in vacated}
        for provider_id, each in port_diffs.items():
            proxied = {port.component for port in each.after}
            unadmitted = [k for k in kept if k.provider_id == provider_id and k.instance not in self.admitted]
            found[provider_id] = replace(each, admits=tuple(k.instance for k in unadmitted if k.component in proxied))
        return found

    def _all_running(self, specs: Iterable[InstanceSpec], provider_id: str) -> bool:
        """Check whether every spec has a matching running instance, from any revision."""
        running = (i for i in self.actual if i.provider_id == provider_id and i.state == "running")
        existing = {(i.component, i.replica, i.spec_hash) for i in running}
        return all((spec.component, spec.replica, spec.spec_hash) in existing for spec in specs)

    def _broken_route_notes(self, port_diff: GatewayPortsDiff) -> list[str]:
        """Return notes about routes whose backends the change removes."""
        before, after = RouteResolver(port_diff.before), RouteResolver(port_diff.after)
        notes_by_route = [
            (route.id, before.resolve(route).notes, after.resolve(route).notes) for route in self.routes
        ]
        return [
            f"route {id}: {note}"
            for id, old_notes, new_notes in notes_by_route
            for note in new_notes
            if note not in old_notes
        ]

    def _untouched_ports(self, provider_id: str, scope: set[str] | None) -> GatewayPortsDiff:
        """Return the port diff that keeps only the ports of components outside `scope`."""
        before = self.served_ports(provider_id)
        return GatewayPortsDiff(before, tuple(p for p in before if scope is not None and p.component not in scope))


async def load_app_snapshot(store: Store, providers: Providers, owner: str, name: str) -> AppStateSnapshot:
    """Load the snapshot of application `name` from the store and the providers.

    Raises:
        NotFound: The application does not exist.
    """
    app, states, volumes = await asyncio.gather(
        store.apps.get(name), _load_provider_states(store), store.volumes.list(name)
    )
    actual, previous, last_epoch, services, endpoints, routes = await asyncio.gather(
        _list_instances(store, providers, owner, name, states),
        store.revisions.get(app.name, app.revision),
        store.deployments.get_last_successful_epoch(name),
        store.traffic.list_services(name),
        store.traffic.list_endpoints(name),
        store.traffic.list_routes(name),
    )
    specs = await asyncio.gather(*(store.instances.get_spec(instance.name) for instance in actual))
    return AppStateSnapshot(
        states=states,
        actual=tuple(actual),
        previous=previous,
        last_successful_epoch=last_epoch,
        services=tuple(services),
        admitted=frozenset(e.instance for e in endpoints if e.state in _ADMITTED_STATES),
        suspended=frozenset(e.instance for e in endpoints if e.state == "suspended"),
        routes=tuple(routes),
        volumes=tuple(volumes),
        specs=tuple(s for s, i in zip(specs, actual, strict=True) if s and (s.kind, i.state) != ("job", "exited")),
    )


async def _load_provider_states(store: Store) -> dict[str, ProviderState]:
    return {state.info.id: state for state in await store.providers.list_states()}


async def _list_instances(
    store: Store, providers: Providers, owner: str, app: str, states: dict[str, ProviderState]
) -> list[Instance]:
    """List the instances, from the providers that are reachable and from the store for the others.

    Recorded instances that a provider does not have are included, so that the plan deletes their records. They were
    never created because a change was interrupted, or they disappeared, as finished jobs may. They are listed first,
    so that running instances take precedence in deciding a component's provider.
    """
    local = {p.info.id: p for p in providers.all()}
    reachable = [id for id, state in states.items() if state.status == "active" and id in local]
    found = [instance for id in reachable for instance in await local[id].list_instances(owner, app)]
    existing = {(instance.name, instance.provider_id) for instance in found}
    rows = await store.instances.list(app=app)
    recorded = {(row.name, row.provider_id) for row in rows}
    # An unrecorded instance is marked lost, so the plan either records and adopts it or removes it.
    found = [i if (i.name, i.provider_id) in recorded else i.model_copy(update={"state": "lost"}) for i in found]
    missing = [row for row in rows if row.provider_id in reachable and (row.name, row.provider_id) not in existing]
    return [*map(_mark_lost, missing), *found, *(row for row in rows if row.provider_id not in reachable)]


def _mark_lost(row: Instance) -> Instance:
    """Mark a recorded instance that the provider no longer has as lost, and clear its ports."""
    return row if row.state in ("pending", "exited") else row.model_copy(update={"state": "lost", "ports": ()})
