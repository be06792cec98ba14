"""The input of one pass over the task queue."""

from typing import NamedTuple

from iarnet.models.base import Value
from iarnet.models.devices import NO_DEVICE_NEEDS, DeviceNeeds
from iarnet.models.lease import Lease
from iarnet.models.provider import ProviderState
from iarnet.models.resources import Resources
from iarnet.models.scheduling import PlacementContext
from iarnet.models.task import Task


class ProviderRefusal(NamedTuple):
    """A provider currently takes no task that needs at least `resources` and, if they are set, these `devices`."""

    provider_id: str
    reason: str
    resources: Resources = Resources()
    devices: DeviceNeeds = NO_DEVICE_NEEDS

    def covers(self, resources: Resources, devices: DeviceNeeds) -> bool:
        """Return whether a task with these needs would be refused too."""
        return self.resources.minus(resources) == Resources() and self.devices in (NO_DEVICE_NEEDS, devices)


class QueueSnapshot(Value):
    """Everything that decides which queued tasks start. Equal snapshots yield equal decisions.

    Attributes:
        queued: The tasks that wait for capacity, in the order of their submission.
        active: The tasks that hold capacity, including those for which a peer is being asked.
        providers: The providers that this node can assign tasks to, with their reservations.
        max_concurrent: The most tasks that may be active.
        refusals: What providers have refused, and have not had room for since.
        borrowed: The ledger's entries for the tasks of other nodes that have not exited.
        deferred: The reason for each queued task that must wait for its turn in a group, by task ID.
        context: The node's policy, and what else the choice of a provider depends on.
    """

    queued: tuple[Task, ...] = ()
    active: tuple[Task, ...] = ()
    providers: tuple[ProviderState, ...] = ()
    max_concurrent: int
    refusals: tuple[ProviderRefusal, ...] = ()
    borrowed: tuple[Lease, ...] = ()
    deferred: dict[str, str] = {}
    context: PlacementContext = PlacementContext()
