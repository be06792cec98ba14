"""Explanations of placement: why work runs where it does, and why it waits (decision 0161)."""

from typing import Literal

from iarnet.models.base import Timestamp, Value
from iarnet.models.deployment import DeploymentFailure
from iarnet.models.devices import DeviceGrant
from iarnet.models.placement import ProviderRejection, ProviderScore
from iarnet.models.resources import Resources
from iarnet.models.task import TaskKind, TaskState

WorkloadKind = Literal["application", TaskKind]

MAX_DECISIONS_PER_TASK = 25
"""The newest decisions that are kept. A claim has no limit on its attempts."""
MAX_RECORDED_VICTIMS = 32


class DeviceOption(Value):
    """A device of the chosen provider just before the placement. `rejection` says why it could not be granted."""

    device_id: str
    kind: str
    model: str = ""
    memory_bytes: int = 0
    free_millis: int
    rejection: str = ""


class PlacementDecision(Value):
    """The reasons for the choice of a provider.

    Attributes:
        scores: The best eligible providers in order, including the chosen one.
        rejections: The providers that came closest to being eligible.
        device_options: The chosen provider's devices of the requested kinds.
        victims: The work that was preempted for it: task IDs, and the instance names of other nodes' tasks.
    """

    policy: str = ""
    reason: str = ""
    scores: tuple[ProviderScore, ...] = ()
    rejections: tuple[ProviderRejection, ...] = ()
    device_options: tuple[DeviceOption, ...] = ()
    victims: tuple[str, ...] = ()


class PlacementRecord(PlacementDecision):
    """The placement of one attempt of a task, claim or allocation, or of one component in a deployment.

    Attributes:
        id: The ID of the task, claim or allocation, or the application's name.
        name: Its name, if it has one, or the component's.
        attempt: From 1; 0 for an application.
        deployment_id: Empty except for an application.
        provider_ids: Several only for a component whose replicas are apart.
        quote: The price per hour.
        devices: The devices that were granted to an attempt.
    """

    kind: WorkloadKind
    id: str
    name: str = ""
    attempt: int = 0
    deployment_id: str = ""
    decided_at: Timestamp
    provider_ids: tuple[str, ...]
    quote: float = 0.0
    devices: tuple[DeviceGrant, ...] = ()


class QueueEntry(Value):
    """A task, claim or allocation in the queue."""

    id: str
    kind: TaskKind
    name: str = ""
    priority: int
    resources: Resources


class WaitExplanation(Value):
    """Why work has not started, computed from the present state.

    Attributes:
        position: Its place in the queue, from 1. Null if it is not in the queue yet.
        ahead: The first of the entries that are served before it.
        rejections: Why each of the closest providers does not take it.
        remedies: Sentences that say what would let it start.
    """

    reason: str
    position: int | None = None
    queue_length: int = 0
    ahead: tuple[QueueEntry, ...] = ()
    rejections: tuple[ProviderRejection, ...] = ()
    remedies: tuple[str, ...] = ()


class TaskExplanation(Value):
    """The placements of a task, claim or allocation, newest first. `waiting` is set while it waits."""

    id: str
    kind: TaskKind
    name: str = ""
    state: TaskState
    placements: tuple[PlacementRecord, ...] = ()
    waiting: WaitExplanation | None = None


class AppExplanation(Value):
    """The latest placement of each component. `failure` is set if the last deployment found no placement."""

    app: str
    placements: tuple[PlacementRecord, ...] = ()
    failure: DeploymentFailure | None = None
