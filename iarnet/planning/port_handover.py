"""Handover of host ports between instances and the gateway on one provider.

A host port has one holder: an instance, or the gateway on behalf of a component. The next holder waits until the port
is released, and the current one keeps it as long as possible: an instance until it is removed, the gateway until the
new instance is about to start.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from graphlib import TopologicalSorter

from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.plan import Operation
from iarnet.models.traffic import ServedPort

OptionalHostPort = tuple[int | None, str]
"""A host port number and its transport. The number is None for a port that is not published."""


class PortHandover:
    """Computes the gateway's listeners at each stage of a change that moves host ports.

    `before` and `after` are the served ports. `operations` and `actual` must be limited to one provider. Unless
    `is_shared`, components don't compete for host ports.
    """

    def __init__(
        self,
        before: Sequence[ServedPort],
        after: Sequence[ServedPort],
        operations: Sequence[Operation],
        actual: Sequence[Instance],
        *,
        is_shared: bool = True,
    ) -> None:
        self._before = {_service_key(port): port for port in before}
        self._after = {_service_key(port): port for port in after}
        self._leaving = [port for port in before if _service_key(port) not in self._after]
        removals = {op.instance: op.id for op in operations if op.kind == "remove"}
        self._removed_by = {
            host_port: removals[instance.name]
            for instance in actual
            if instance.name in removals
            for host_port in _bound_host_ports(instance)
        }
        self._deployed_by = {
            host_port: op.id
            for op in operations
            if op.kind == "deploy" and op.spec
            for host_port in _bound_host_ports(op.spec)
        }
        self._old_holders = {_host_port(port): _service_key(port) for port in before if port.host_port and is_shared}
        self._new_holders = {_host_port(port): _service_key(port) for port in after if port.host_port and is_shared}

    def initial_listeners(self) -> tuple[ServedPort, ...]:
        """Return the old and new listeners together. Contested host ports stay with their current holder."""
        return (
            *(_with_host_port(port, self._initial_host_port(port)) for port in self._after.values()),
            *self._leaving,
        )

    def final_listeners(self) -> tuple[ServedPort, ...]:
        """Return the new listeners, plus the outgoing ones without the host ports that have moved."""
        return (*self._after.values(), *self.unpublish(self._leaving, {*self._new_holders, *self._deployed_by}))

    def reassigned_listeners(self) -> tuple[ServedPort, ...]:
        """Return the final listeners, without the host ports that old instances still hold."""
        return self.unpublish(self.final_listeners(), {*self._removed_by})

    def ports_released_for(self, operation_id: str) -> set[OptionalHostPort]:
        """Return the host ports that the gateway releases for the deploy operation `operation_id`."""
        return {
            host_port
            for host_port, id in self._deployed_by.items()
            if id == operation_id and host_port in self._old_holders
        }

    def unpublish(self, served: Iterable[ServedPort], host_ports: set[OptionalHostPort]) -> tuple[ServedPort, ...]:
        """Return the `served` ports with the given host ports unpublished."""
        return tuple(_with_host_port(port, None) if _host_port(port) in host_ports else port for port in served)

    def awaited_removals(self) -> dict[str, OptionalHostPort]:
        """Map the ID of each removal that the gateway waits for to the host port that it frees."""
        return {id: host_port for host_port, id in self._removed_by.items() if host_port in self._new_holders}

    def reassignments(self) -> dict[str, str]:
        """Map each component that takes over a gateway host port to the component that had it."""
        both = [
            (self._new_holders[host_port][0], self._old_holders[host_port][0])
            for host_port in self._new_holders.keys() & self._old_holders.keys()
        ]
        return {to: from_ for to, from_ in both if to != from_}

    def _initial_host_port(self, port: ServedPort) -> int | None:
        previous = (
            self._before[_service_key(port)] if _service_key(port) in self._before else _with_host_port(port, None)
        )
        contested = self._is_contested(_host_port(port)) or self._is_contested(_host_port(previous))
        return previous.host_port if contested else port.host_port

    def _is_contested(self, host_port: OptionalHostPort) -> bool:
        to = self._deployed_by.get(host_port) or self._new_holders.get(host_port)
        from_ = self._removed_by.get(host_port) or self._old_holders.get(host_port)
        return bool(to and from_ and to != from_)


def filter_in_dependency_order(
    operations: Sequence[Operation], predicate: Callable[[Operation], bool]
) -> list[Operation]:
    """Return the operations that satisfy `predicate`, in dependency order."""
    by_id: Mapping[str, Operation] = {op.id: op for op in operations}
    order = TopologicalSorter({op.id: op.after for op in operations}).static_order()
    return [by_id[id] for id in order if id in by_id and predicate(by_id[id])]


def transitive_dependencies(operation: Operation, operations: Sequence[Operation]) -> set[str]:
    """Return the IDs of all operations that `operation` transitively depends on."""
    by_id = {op.id: op for op in operations}
    found: set[str] = set()
    stack = [*operation.after]
    while stack:
        if (id := stack.pop()) not in found:
            found.add(id)
            stack += by_id[id].after
    return found


def _service_key(port: ServedPort) -> tuple[str, int, str]:
    return port.component, port.port, port.transport


def _bound_host_ports(instance: Instance | InstanceSpec) -> set[OptionalHostPort]:
    return {(port.host_port, port.protocol) for port in instance.ports if port.host_port}


def _host_port(port: ServedPort) -> OptionalHostPort:
    return port.host_port, port.transport


def _with_host_port(port: ServedPort, host_port: int | None) -> ServedPort:
    return port if port.host_port == host_port else port.model_copy(update={"host_port": host_port})
