"""The order in which a plan starts and stops the members of a quorum (decision 0340). Pure."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from iarnet.models.component import QuorumMember
from iarnet.models.instance import Instance
from iarnet.models.plan import KeptInstance, Operation, OperationKind
from iarnet.planning.diff import COMMIT_OPERATION_ID

PROMOTE_OPERATION_ID = "promote"
"""ID of the operation that switches over to the member whose volume a single server gets."""


@dataclass(frozen=True)
class Membership:
    """The members before and after a change.

    Attributes:
        commands: Those of the running members, or else of the desired ones.
        desired: The names of the members after the change. Empty if a single server takes their place.
        running: The instances that may stop only after they have stepped down, by member.
        known: The names of the members that all of `running` can resolve.
        predecessors: The names of the instances that hold the data in its other form: the single server's if there
            are `desired` members, and otherwise the members'.
        successor: The member whose volume a single server gets.
        awaits_cluster: The change succeeds only if the cluster ends up writable, even if it stops no member.
    """

    commands: QuorumMember
    desired: tuple[str, ...] = ()
    running: Mapping[str, Instance] = field(default_factory=dict)
    known: frozenset[str] = frozenset()
    predecessors: frozenset[str] = frozenset()
    successor: str = ""
    awaits_cluster: bool = False
    notes: tuple[str, ...] = ()


def order_members(
    operations: Sequence[Operation], kept: Sequence[KeptInstance], membership: Membership
) -> tuple[Operation, ...]:
    """Return the result of `diff_instances` with the operations and the order that keep a cluster writable.

    Members that do not run start together. Then, one at a time, surplus members leave and changed ones are replaced.
    New members join last, because the others learn their names only when they are replaced.

    Before a single server takes over, its member becomes the primary, so that its volume has every commit.
    """
    chain = _Chain(operations, kept, membership)
    if membership.desired:
        chain.change_members()
    else:
        chain.dissolve()
    return _sort(chain.operations.values())


def delay_handover(operations: Sequence[Operation], membership: Membership) -> tuple[Operation, ...]:
    """Order the commands of members after the images and the routes that the rest of a plan has added.

    If the address passes between the members and a single server, the former holder keeps it until the images are in
    place and the switchover has succeeded.
    """
    images = [op.id for op in operations if op.kind in ("build", "pull")]
    routes = [op.id for op in operations if op.kind == "serve" and not op.after]
    promotion = [op.id for op in operations if op.id == PROMOTE_OPERATION_ID]

    def delay(op: Operation) -> Operation:
        if op.kind in ("step-down", "exec"):
            return _add_dependencies(op, images if op.id == PROMOTE_OPERATION_ID else [*images, *routes])
        return _add_dependencies(op, [*images, *promotion]) if membership.predecessors and op.id in routes else op

    return _sort(map(delay, operations))


class _Chain:
    """A plan under construction. Each step runs its operations together, after those of the previous step."""

    def __init__(self, operations: Sequence[Operation], kept: Sequence[KeptInstance], membership: Membership) -> None:
        self.operations = {op.id: op for op in operations}
        self._membership = membership
        self._commands = membership.commands
        self._deploys = {op.component: op for op in operations if op.kind == "deploy"}
        removals = [op for op in operations if op.kind == "remove"]
        running = {(each.name, each.provider_id) for each in membership.running.values()}
        self._stopping = {op.component: op for op in removals if (op.instance, op.provider_id) in running}
        self._predecessors = [op for op in removals if op.instance in membership.predecessors]
        self._up: dict[str, KeptInstance | Operation] = {
            each.component: each for each in kept if each.in_scope and each.component in membership.desired
        }
        self._previous: list[str] = []

    def change_members(self) -> None:
        membership, stopping = self._membership, self._stopping
        starting = [name for name in membership.desired if name in self._deploys and name not in stopping]
        joining = [name for name in starting if membership.running and name not in membership.known]
        replaced = [name for name in membership.desired if name in stopping]
        self._add_step(self._predecessors)
        self._start([name for name in starting if name not in joining])
        if leaving := sorted(stopping.keys() - {*replaced}, reverse=True):
            self._wait("staying", {name: stopping[name] for name in replaced} | self._up)
        elif replaced and self._previous:
            self._wait("started", self._up)
        for name in leaving:
            self._stop(name, self._commands.leave, "leaves the cluster")
        # The reverse of the order in which they started, so that a rollback begins with the member that has failed.
        for name in sorted(replaced, key=lambda name: _get_start_order(membership.running[name]), reverse=True):
            self._stop(name, self._commands.step_down, "steps down")
            if name in self._deploys:
                self._start([name])
                self._wait(name, {name: self._up[name]})
        self._start(joining)
        if membership.awaits_cluster or stopping:
            self._wait("all", self._up)

    def dissolve(self) -> None:
        name = self._membership.successor
        if successor := self._stopping.get(name):
            self._run("exec", PROMOTE_OPERATION_ID, successor, self._commands.promote, "becomes the primary")
        # If it stopped first, the others would elect a primary, and accept commits that it lacks.
        self._add_step([op for op in self._predecessors if op.component != name])
        self._add_step([op for op in self._predecessors if op.component == name])
        self._add_step([*self._deploys.values()])

    def _start(self, names: Sequence[str]) -> None:
        self._add_step([self._deploys[name] for name in names])
        self._up |= {name: self._deploys[name] for name in names}

    def _stop(self, name: str, command: tuple[str, ...], reason: str) -> None:
        self._run("step-down", f"step-down.{name}", self._stopping[name], command, reason)
        self._add_step([self._stopping[name]])

    def _wait(self, step: str, members: Mapping[str, KeptInstance | Operation]) -> None:
        if names := sorted(members):
            reason = f"waits for a primary, and until {', '.join(names)} {'is' if len(names) == 1 else 'are'} current"
            selected = () if (step, tuple(names)) == ("all", self._membership.desired) else names
            self._run("exec", f"wait.{step}", members[names[0]], (*self._commands.wait, *selected), reason)

    def _run(
        self, kind: OperationKind, id: str, target: KeptInstance | Operation, command: tuple[str, ...], reason: str
    ) -> None:
        operation = Operation(
            id=id,
            kind=kind,
            component=target.component,
            provider_id=target.provider_id,
            instance=target.instance,
            command=command,
            reason=reason,
        )
        self._add_step([operation])

    def _add_step(self, operations: Sequence[Operation]) -> None:
        for op in operations:
            own = (id for id in op.after if id != COMMIT_OPERATION_ID)
            self.operations[op.id] = op.model_copy(update={"after": tuple(dict.fromkeys((*own, *self._previous)))})
        self._previous = [op.id for op in operations] or self._previous


def _get_start_order(instance: Instance) -> tuple[int, float, str]:
    return instance.epoch, instance.started_at.timestamp() if instance.started_at else 0.0, instance.component


def _add_dependencies(operation: Operation, ids: Iterable[str]) -> Operation:
    return operation.model_copy(update={"after": tuple(dict.fromkeys((*operation.after, *ids)))})


def _sort(operations: Iterable[Operation]) -> tuple[Operation, ...]:
    """Return the operations in an order that is consistent with `after`, and otherwise unchanged."""
    by_id = {op.id: op for op in operations}
    ordered: dict[str, Operation] = {}

    def visit(op: Operation) -> None:
        if op.id not in ordered:
            for id in op.after:
                visit(by_id[id])
            ordered[op.id] = op

    for op in by_id.values():
        visit(op)
    return tuple(ordered.values())
