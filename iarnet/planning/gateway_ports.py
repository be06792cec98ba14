"""Planning of gateway listeners: opened before their instances start, and closed after the last one is removed."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import count

from iarnet.models.component import Component, HealthCheck, Port
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.plan import Operation
from iarnet.models.traffic import ServedPort
from iarnet.planning.desired_state import port_ledger_key
from iarnet.planning.port_handover import (
    OptionalHostPort,
    PortHandover,
    filter_in_dependency_order,
    transitive_dependencies,
)
from iarnet.planning.workload_bounds import clamp_health_check


@dataclass(frozen=True)
class GatewayPortsDiff:
    """The ports that one provider's gateway serves before and after a change.

    `admits` names instances that the change keeps but that still have to be admitted to traffic. `imported` names
    the components in `after` that run only on other providers. Without `shares_host_ports`, each component has host
    ports of its own, so none is ever handed over. With `reroutes`, the gateway must apply new routes before any
    instance starts.
    """

    before: tuple[ServedPort, ...] = ()
    after: tuple[ServedPort, ...] = ()
    admits: tuple[str, ...] = ()
    imported: frozenset[str] = frozenset()
    shares_host_ports: bool = True
    reroutes: bool = False


def assign_gateway_ports(
    components: Sequence[Component],
    host_ports: Mapping[str, int],
    before: Sequence[ServedPort],
    lowest_port: int,
    foreign_ports: Collection[OptionalHostPort] = (),
    resolved: Mapping[str, int] | None = None,
) -> tuple[tuple[ServedPort, ...], list[str]]:
    """Give each of `components` its own service address, and list the ports that the gateway serves there.

    Components that are already served keep their address. A component with a port that the gateway cannot bind is
    left out and reached directly.

    Args:
        components: The components to put behind the gateway.
        host_ports: The allocated host port for each ledger key.
        before: The application's currently served ports. Addresses that this change gives up are not yet free.
        lowest_port: The lowest port that the gateway may bind.
        foreign_ports: Ports that another process has bound on all addresses.
        resolved: The address index that running instances resolve each name to. A component that returns gets its
            former address, and no other component does.

    Returns:
        The served ports, and a note for each component that is left out.
    """
    resolved = resolved or {}
    indexes = {port.component: port.address_index for port in before}
    used = {*indexes.values(), *resolved.values()}
    unused = (index for index in count() if index not in used)
    found: list[ServedPort] = []
    notes: list[str] = []
    for component in (c for c in components if c.kind != "job" and c.ports):
        if obstacle := find_gateway_obstacle(component, host_ports, lowest_port, foreign_ports):
            notes.append(f"{component.name} is reached directly, not through the gateway: {obstacle}")
            continue
        if component.name not in indexes:
            former = resolved.get(component.name)
            indexes[component.name] = next(unused) if former is None or former in indexes.values() else former
        wanted = (_to_served_port(component, port, host_ports) for port in component.ports)
        found += [port.model_copy(update={"address_index": indexes[component.name]}) for port in wanted]
    return tuple(found), notes


def find_gateway_obstacle(
    component: Component, host_ports: Mapping[str, int], lowest_port: int, foreign_ports: Collection[OptionalHostPort]
) -> str:
    """Return why the gateway cannot serve the component, or "". The arguments are those of `assign_gateway_ports`."""
    wanted = [_to_served_port(component, port, host_ports) for port in component.ports]
    low = [number for port in wanted for number in (port.port, port.host_port) if number and number < lowest_port]
    if low:
        return f"this node lacks the privileges to bind port {low[0]}"
    if occupied := [port.port for port in wanted if _port_and_transport(port) in foreign_ports]:
        return f"another process on the host has bound port {occupied[0]} on all addresses"
    return ""


def find_components_with_stale_addresses(
    running: Iterable[InstanceSpec], desired: Iterable[InstanceSpec], components: Sequence[Component]
) -> set[str]:
    """Return the components whose `running` instances resolve another component's name to an outdated address.

    An instance learns service addresses only when it is created, so these must be replaced.
    """
    owners = {name: c.name for c in components for name in (*c.aliases, c.name)}
    wanted = {spec.component: spec.gateway_hosts for spec in desired}
    return {
        spec.component
        for spec in running
        if spec.component in wanted
        for name, index in spec.gateway_hosts.items()
        if owners.get(name, spec.component) != spec.component and wanted[spec.component].get(name) != index
    }


def add_gateway_listener_operations(
    operations: Sequence[Operation], port_diffs: Mapping[str, GatewayPortsDiff], actual: Sequence[Instance] = ()
) -> tuple[Operation, ...]:
    """Add the `serve` operations that open and close gateway listeners to a plan.

    They are ordered so that a starting instance finds its dependencies' addresses open, no instance is removed before
    the kept ones receive traffic, and a host port is free before its next holder binds it. Traffic crosses
    providers, so every gateway opens before any instance starts or stops, and closes after the last one has.
    """
    plan = list(operations)
    for provider_id, each in sorted(port_diffs.items()):
        local = [instance for instance in actual if instance.provider_id == provider_id]
        plan = _ListenerPlanner(plan, provider_id, each, local).plan()
    return tuple(plan)


class _ListenerPlanner:
    """Plans one provider's `serve` operations. Each carries the full set of listeners, so they form a chain."""

    def __init__(
        self, plan: list[Operation], provider_id: str, port_diff: GatewayPortsDiff, actual: Sequence[Instance]
    ) -> None:
        self._plan = plan
        self._provider_id = provider_id
        self._port_diff = port_diff
        self._listeners = port_diff.before
        self._last: tuple[str, ...] = ()
        local = [op for op in plan if op.provider_id == provider_id]
        self._handover = PortHandover(
            port_diff.before,
            _keep_backends(_keep_departing_host_ports(port_diff, local), port_diff.before),
            local,
            actual,
            is_shared=port_diff.shares_host_ports,
        )

    def plan(self) -> list[Operation]:
        self._open()
        for deploy in filter_in_dependency_order(self._plan, lambda op: self._is_local(op, "deploy")):
            self._release_to_instance(deploy)
        self._reassign()
        self._take_from_instances()
        self._close()
        return self._plan

    def _open(self) -> None:
        first = self._handover.initial_listeners()
        if set(first) != set(self._listeners) or self._port_diff.admits or self._port_diff.reroutes:
            open_op = self._serve_operation("serve", first, "create routes", admits=self._port_diff.admits)
            waiting = (
                _add_dependency(op, open_op.id) if op.kind in ("deploy", "remove") else op for op in self._plan
            )
            self._plan = [open_op, *waiting]

    def _release_to_instance(self, deploy: Operation) -> None:
        """Release the gateway's host ports just before the instance that binds them starts."""
        if host_ports := self._handover.ports_released_for(deploy.id):
            reason = f"{_describe_ports(host_ports)} moves from the gateway to {deploy.component}"
            position = next(n for n, op in enumerate(self._plan) if op.id == deploy.id)
            remaining = self._handover.unpublish(self._listeners, host_ports)
            release = self._serve_operation(
                "yield", remaining, reason, deploy.component, after=self._plan[position].after
            )
            self._plan[position : position + 1] = [release, _add_dependency(self._plan[position], release.id)]

    def _reassign(self) -> None:
        """Move host ports between components, after the new holder is ready and before the old one is removed."""
        if set(passed := self._handover.reassigned_listeners()) == set(self._listeners):
            return
        pairs = self._handover.reassignments()
        deploying = [op.id for op in self._plan if self._is_local(op, "deploy", "ready") and op.component in pairs]
        committed = [op.id for op in self._plan if op.kind == "commit"]
        reassign = self._serve_operation("pass", passed, "reassign host ports", after=tuple(committed or deploying))
        needed = transitive_dependencies(reassign, self._plan)

        def must_wait(op: Operation) -> bool:
            return self._is_local(op, "remove") and op.component in {*pairs.values()} and op.id not in needed

        self._plan = [_add_dependency(op, reassign.id) if must_wait(op) else op for op in self._plan] + [reassign]

    def _take_from_instances(self) -> None:
        """Bind host ports at the gateway after the instances that held them are removed."""
        if set(last := self._handover.final_listeners()) != set(self._listeners):
            freed = self._handover.awaited_removals()
            reason = f"{_describe_ports(freed.values())} moves to the gateway"
            self._plan.append(self._serve_operation("take", last, reason, after=tuple(sorted(freed))))

    def _close(self) -> None:
        if set(self._port_diff.after) != set(self._listeners):
            after = tuple(
                op.id for op in self._plan if op.kind in ("deploy", "ready", "remove") or self._is_local(op, "serve")
            )
            self._last = ()
            close_op = self._serve_operation("close", self._port_diff.after, "remove unused routes", after=after)
            releases = [op for op in self._plan if self._is_local(op, "release")]
            others = [op for op in self._plan if op not in releases]
            self._plan = [*others, close_op, *(_add_dependency(op, close_op.id) for op in releases)]

    def _serve_operation(
        self, step: str, serves: tuple[ServedPort, ...], reason: str, component: str = "", **fields: tuple[str, ...]
    ) -> Operation:
        id = ".".join(filter(None, (step, self._provider_id, component)))
        after = tuple(dict.fromkeys((*self._last, *fields.pop("after", ()))))
        self._listeners, self._last = serves, (id,)
        return Operation(
            id=id, kind="serve", provider_id=self._provider_id, serves=serves, after=after, reason=reason, **fields
        )

    def _is_local(self, operation: Operation, *kinds: str) -> bool:
        return operation.provider_id == self._provider_id and operation.kind in kinds


def _keep_departing_host_ports(port_diff: GatewayPortsDiff, local: Sequence[Operation]) -> tuple[ServedPort, ...]:
    """Return the new ports, with the host ports of components that move away unless another holder needs them.

    Such a component stays published here until the listeners are closed, by when it is ready elsewhere.
    """
    needed = {(port.host_port, port.transport) for port in port_diff.after}
    needed |= {(port.host_port, port.protocol) for op in local if op.spec for port in op.spec.ports}
    departing = {
        (port.component, *_port_and_transport(port)): {"host_port": port.host_port, "host_ip": port.host_ip}
        for port in port_diff.before
        if port.host_port and port.component in port_diff.imported and (port.host_port, port.transport) not in needed
    }
    return tuple(
        port.model_copy(update=departing.get((port.component, *_port_and_transport(port))))
        for port in port_diff.after
    )


def _keep_backends(after: Sequence[ServedPort], before: Sequence[ServedPort]) -> tuple[ServedPort, ...]:
    """Return the new ports with the backends that they lose, which serve until the listeners are closed."""
    former = {(port.component, *_port_and_transport(port)): port.backends for port in before}

    def keep(port: ServedPort) -> ServedPort:
        if (old := former.get((port.component, *_port_and_transport(port)))) is None:
            return port
        components = tuple(dict.fromkeys((*(port.backends or old).components, *old.components)))
        return port.model_copy(
            update={"backends": (port.backends or old).model_copy(update={"components": components})}
        )

    return tuple(map(keep, after))


def _to_served_port(component: Component, port: Port, host_ports: Mapping[str, int]) -> ServedPort:
    return ServedPort(
        component=component.name,
        port=port.port,
        protocol=port.protocol,
        host_port=host_ports.get(port_ledger_key(component.name, port.port, port.transport)),
        host_ip=port.host_ip,
        health=_health_check_for(component, port),
        limits=component.limits,
        ejection=component.ejection,
        session_affinity=component.session_affinity,
        keep_alive=component.keep_alive,
        backends=port.backends,
    )


def _health_check_for(component: Component, port: Port) -> HealthCheck | None:
    """Return the component's periodic health check if it probes this port."""
    check = clamp_health_check(component.health)
    if check is None or check.type not in ("http", "grpc", "tcp"):
        return None
    probed_port = check.port or next((p.port for p in component.ports if p.transport == "tcp"), None)
    return check.periodic if (probed_port, "tcp") == (port.port, port.transport) else None


def _port_and_transport(port: ServedPort) -> tuple[int, str]:
    return port.port, port.transport


def _describe_ports(host_ports: Iterable[OptionalHostPort]) -> str:
    return f"host port {', '.join(str(number) for number in sorted({number or 0 for number, _ in host_ports}))}"


def _add_dependency(operation: Operation, id: str) -> Operation:
    return operation.model_copy(update={"after": (*operation.after, id)})
