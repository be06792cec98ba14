"""The node's policy for tasks, and the interface to their workflows."""

from dataclasses import dataclass, field
from typing import Protocol

from iarnet.models.devices import DeviceGrant
from iarnet.models.preemption import DEFAULT_MAX_PEER_PRIORITY
from iarnet.models.provider import ProviderInfo
from iarnet.models.scheduler import PlacementContext
from iarnet.models.task import Task, TaskNotice, TaskSpec
from iarnet.models.task_files import FileStorage
from iarnet.providers.base import Provider


@dataclass(frozen=True, kw_only=True)
class TaskPolicy:
    """The `tasks` settings, and the node that applies them. `owner` labels its instances.

    `placement` has the configured placement policy and the node's location. `max_peer_priority` is
    `sharing.max_priority`, and `max_app_log_bytes` is `logs.max_size`. `leaderless_s` is how long the work of a group
    waits without word from a leader before it starts in this node's own order. No task or claim may publish one
    of the `gateway_ports`.
    """

    node: str
    owner: str
    max_concurrent: int
    timeout_s: float
    cleanup: bool
    max_log_bytes: int
    retention_s: float
    max_app_log_bytes: int = 0
    leaderless_s: float = 30.0
    failover_delay_s: float = 60.0
    gateway_ports: tuple[int, ...] = ()
    max_peer_priority: int = DEFAULT_MAX_PEER_PRIORITY
    files: FileStorage = field(default_factory=FileStorage)
    placement: PlacementContext = field(default_factory=PlacementContext)


class OwnVolumes(Protocol):
    """The checkpoint directories of tasks and the home directories of claims."""

    async def prepare(self, task: Task) -> Task:
        """Return the task with the volume of its starting attempt, which has the newest files that can be read.

        Raises:
            IarnetError: The files exist, but cannot be brought to the attempt's provider now. They are kept.
        """
        ...

    async def copy_periodically(self, task: Task) -> None:
        """Copy the volume of a running attempt at its interval, until cancelled. Return if it has no target."""

    async def copy(self, task: Task, *, is_running: bool) -> None:
        """Copy the volume of the task's last attempt to its target, if it has changed. A failure is only stored."""


class TaskWorkflows(Protocol):
    """The workflows of tasks. All methods raise `ProviderUnavailable` if Temporal does not respond."""

    async def notify(self, task: Task, notice: TaskNotice) -> None:
        """Signal a task's workflow, and start it unless it is running."""

    async def notify_existing(self, workflow_id: str, notice: TaskNotice) -> None:
        """Signal a workflow if it is still running."""

    async def collect_outputs(self, task: Task, actor: str, *, replace: bool) -> None:
        """Start a task's `CollectOutputs` workflow. One that is running is joined, or with `replace`, terminated."""

    async def list_open(self) -> set[str]:
        """Return the IDs of the running workflows. The newest may be missing."""
        ...


class NamedVolumes(Protocol):
    """The named volumes that tasks mount. `iarnet.data` has them."""

    async def prepare(self, task: Task, provider: Provider) -> Task:
        """Return a starting task once its provider has each of its named volumes, or a complete copy. Idempotent.

        Raises:
            InsufficientCapacity: A volume cannot be used now or here, so the task must wait again.
            VolumeFull: The provider has no space for a copy.
            IarnetError: A volume does not exist, or its transfer has failed.
        """
        ...


class TaskReservations(Protocol):
    """The owners of peers' providers. All methods raise the errors of the provider contract."""

    async def reserve(self, provider: ProviderInfo, task: Task) -> tuple[DeviceGrant, ...]:
        """Have resources held for a queued task's next attempt for 60 s, and return its devices. Idempotent.

        Raises:
            InsufficientCapacity: The owner has no room.
            ProviderRefused: The owner's quote exceeds the task's maximum price.
        """
        ...

    async def release(self, provider: ProviderInfo, task: Task) -> None:
        """Give up what `reserve` may hold for a task that has not been assigned."""

    async def wait_for_capacity(self, provider: ProviderInfo, spec: TaskSpec, count: int) -> None:
        """Return once `reserve` may succeed for this many tasks, or after at most half a minute."""

    async def preempt(self, provider: ProviderInfo, task: Task) -> bool:
        """Have lower priorities preempted if a task then fits, and return whether room is being made. Idempotent."""
        ...

    async def hold(self, provider: ProviderInfo, name: str, duration_s: float) -> float:
        """Have an allocation's reservation last for a duration from now, or release it with zero.

        Returns:
            The seconds that the owner grants, which are zero if it no longer has the reservation.
        """
        ...
