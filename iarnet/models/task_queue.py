"""The input of one pass over the task queue."""

from typing import NamedTuple

from iarnet.models.base import Value
from iarnet.models.devices import NO_DEVICE_NEEDS, DeviceGrant, DeviceNeeds
from iarnet.models.explanation import PlacementDecision
from iarnet.models.gang import MachineRoute
from iarnet.models.lease import Lease
from iarnet.models.pool import Pool
from iarnet.models.preemption import MAX_PRIORITY
from iarnet.models.provider import ProviderState
from iarnet.models.quota import QuotaAccount
from iarnet.models.resources import Resources
from iarnet.models.scheduler import PlacementContext
from iarnet.models.task import Task, TaskSpec
from iarnet.models.task_volumes import VolumeStatus


class ProviderRefusal(NamedTuple):
    """A provider currently takes no task that needs at least `resources` and, if they are set, these `devices`.

    It may take a higher `priority`, and fewer than `instances` members of a gang.
    """

    provider_id: str
    reason: str
    resources: Resources = Resources()
    devices: DeviceNeeds = NO_DEVICE_NEEDS
    priority: int = MAX_PRIORITY
    instances: int = 1

    def covers(self, spec: TaskSpec, instances: int = 1) -> bool:
        """Return whether this many instances of a task would be refused too."""
        is_as_large = self.resources.minus(spec.resources.to_resources()) == Resources()
        has_devices = self.devices in (NO_DEVICE_NEEDS, spec.devices)
        return is_as_large and has_devices and spec.priority <= self.priority and instances >= self.instances


class TaskAssignment(NamedTuple):
    """A task, its provider, and the reasons. `devices` are those that the owner of a peer's provider has granted.

    `address` is where the other members of a gang reach the provider's machine.
    """

    task_id: str
    provider: ProviderState
    devices: tuple[DeviceGrant, ...] = ()
    decision: PlacementDecision = PlacementDecision()
    address: str = ""


class QueueSnapshot(Value):
    """Everything that decides which queued tasks start. Equal snapshots yield equal decisions.

    Attributes:
        queued: The tasks that wait for capacity, in the order of their submission.
        active: The tasks that hold capacity, including those for which a peer is being asked.
        providers: The providers that this node can assign tasks to, with their reservations.
        max_concurrent: The most tasks that may be active.
        refusals: What providers have refused, and have not had room for since.
        borrowed: The ledger's entries for the tasks of other nodes that have not exited, each with the priority that
            this node allows it.
        nominations: The peer's provider whose owner is preempting for a queued task, by task ID.
        deferred: The reason for each queued task that must wait for its turn in a group or for `routes`, by task ID.
        routes: How the machines of providers are reached, by provider ID. Known only while a gang is queued.
        accounts: The quotas of the tasks' projects, and what else counts against them. A missing one has no limits.
        pools: The pools that create machines.
        volumes: The named volumes that the queued tasks mount, by project and name.
        context: The node's policy, and what else the choice of a provider depends on.
    """

    queued: tuple[Task, ...] = ()
    active: tuple[Task, ...] = ()
    providers: tuple[ProviderState, ...] = ()
    max_concurrent: int
    refusals: tuple[ProviderRefusal, ...] = ()
    borrowed: tuple[Lease, ...] = ()
    nominations: dict[str, str] = {}
    deferred: dict[str, str] = {}
    routes: dict[str, MachineRoute] = {}
    accounts: dict[str, QuotaAccount] = {}
    pools: tuple[Pool, ...] = ()
    volumes: dict[str, dict[str, VolumeStatus]] = {}
    context: PlacementContext = PlacementContext()
