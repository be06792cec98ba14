"""Pools: named sets of nodes and providers to which workloads can be restricted (decision 0155)."""

from collections.abc import Sequence
from datetime import datetime

from iarnet.errors import Conflict, NotFound
from iarnet.models.base import Timestamp, Value
from iarnet.models.cloud import CloudProblem, CloudSettings, MachineType, PoolMachine
from iarnet.models.provider import ProviderInfo


class PoolNode(Value):
    """A node in a pool. `id` is empty for a node of this installation whose ID is not known."""

    id: str
    name: str

    def owns(self, provider: ProviderInfo) -> bool:
        """Return whether a provider is this node's. A peer is matched by its ID, because it chooses its own name."""
        return provider.node_id == self.id if provider.node_id else provider.home == self.name


class Pool(Value):
    """A pool. It contains the `providers`, all current and future providers of the `nodes`, and its `machines`.

    Attributes:
        cloud: If set, it creates machines while work waits for capacity.
        machine_type: What the next machine would have.
        machines: Oldest first.
        kept_instances: Instances that it has created but has no record of. They hold volumes, and are left running.
    """

    name: str
    description: str = ""
    nodes: tuple[PoolNode, ...] = ()
    providers: tuple[str, ...] = ()
    cloud: CloudSettings | None = None
    machine_type: MachineType | None = None
    machines: tuple[PoolMachine, ...] = ()
    problem: CloudProblem | None = None
    kept_instances: tuple[str, ...] = ()
    actor: str
    updated_at: Timestamp

    @property
    def max_machines(self) -> int:
        """The most machines that it may have."""
        return self.cloud.max_machines if self.cloud else 0

    def contains(self, provider: ProviderInfo) -> bool:
        """Return whether a provider is in the pool."""
        is_named = provider.id in self.providers or self.find_machine(provider.id) is not None
        return is_named or any(node.owns(provider) for node in self.nodes)

    def find_machine(self, name: str) -> PoolMachine | None:
        """Return the machine with a name, if there is one."""
        return next((each for each in self.machines if each.name == name), None)

    def is_surplus(self, name: str) -> bool:
        """Return whether a machine is beyond the maximum. Those with volumes stay first, and then the oldest."""
        ranked = sorted((each for each in self.machines if each.state != "stopping"), key=lambda m: not m.has_volumes)
        return any(each.name == name for each in ranked[self.max_machines :])

    def with_new_machines(self, names: Sequence[str], now: datetime) -> "Pool":
        """Return the pool with as many of these machines as its maximum allows."""
        if not (self.cloud and self.machine_type):
            return self
        added = (
            PoolMachine(
                name=name, size=self.cloud.size, type=self.machine_type, price=self.cloud.price, changed_at=now
            )
            for name in names[: max(0, self.max_machines - len(self.machines))]
        )
        return self.model_copy(update={"machines": (*self.machines, *added)})

    def with_machine(self, machine: PoolMachine) -> "Pool":
        """Return the pool with the record of a machine replaced, if it still has one."""
        machines = tuple(machine if each.name == machine.name else each for each in self.machines)
        return self.model_copy(update={"machines": machines})

    def without_machine(self, name: str) -> "Pool":
        """Return the pool without the record of a machine."""
        return self.model_copy(update={"machines": tuple(each for each in self.machines if each.name != name)})

    def apply(self, edited: "Pool") -> "Pool":
        """Return `edited` with this pool's machines. Raises `Conflict` if it could no longer reach them."""
        if not (self.cloud and edited.cloud and self.cloud.location == edited.cloud.location):
            self.require_no_machines()
            return edited
        kept = ["machines", "kept_instances", *(["problem", "machine_type"] if self.cloud == edited.cloud else [])]
        return edited.model_copy(update={name: getattr(self, name) for name in kept})

    def require_no_machines(self) -> None:
        """Raise `Conflict` if the pool has machines, which nothing else would destroy."""
        if names := [*(each.name for each in self.machines), *self.kept_instances]:
            hint = (
                f"Run `iarnet providers pools set {self.name} --max-machines 0`, and wait until they are destroyed. "
                f"`iarnet providers pools show {self.name}` says what keeps one."
            )
            raise Conflict(f"Pool {self.name} has machines: {', '.join(names)}.", where=self.name, hint=hint)


def build_unknown_pool_error(name: str, where: str = "placement.pool") -> NotFound:
    """Return the error for a pool that does not exist."""
    hint = (
        "List pools with `iarnet providers pools ls`, "
        f"or create it with `iarnet providers pools create {name} --node NODE`."
    )
    return NotFound(f"Pool {name!r} not found.", where=where, hint=hint)
