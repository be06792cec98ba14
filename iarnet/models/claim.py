"""GPU claims: containers that hold devices and are kept running until they are stopped."""

from typing import Annotated, Literal, Self

from pydantic import Field, model_validator

from iarnet.models.base import STRICT_NUMBER, Timestamp, Value, WorkflowRequest
from iarnet.models.claim_state import ClaimEndpoint, ClaimOptions
from iarnet.models.devices import DeviceGrant
from iarnet.models.own_volume import OwnVolume
from iarnet.models.project import DEFAULT_PROJECT, ProjectName
from iarnet.models.task import TaskAttempt, TaskError, TaskId, TaskSpec

ClaimPhase = Literal["Pending", "Scheduled", "Running", "Stopping", "Stopped", "Failed"]
"""`Pending` waits for capacity, and `Scheduled` holds it. `Stopped` and `Failed` last until a start."""

CONTAINER_FIELDS = frozenset(
    {"name", "image", "command", "entrypoint", "env", "secrets", "working_dir", "user", "stop_grace_period_s"}
    | {"source", "shm_bytes", "pids_limit", "options", "volumes", "models"}
    | {"resources", "devices", "placement", "priority", "preemptible", "allocation"}
    | {"checkpoint_target", "checkpoint_interval_s"}
)
"""The fields of a `TaskSpec` that apply to a claim."""


class ClaimSpec(ClaimOptions):
    """The description of a claim.

    Attributes:
        container: As for a task of type `container`, without the fields for timeouts, retries, arrays, dependencies,
            files and cleanup.
    """

    container: Annotated[TaskSpec, Field(examples=[{"image": "busybox:stable", "command": ["sleep", "86400"]}])]

    @property
    def options(self) -> ClaimOptions:
        """The spec without its container."""
        return ClaimOptions(**{name: getattr(self, name) for name in ClaimOptions.model_fields})

    @model_validator(mode="after")
    def _require_applicable_fields(self) -> Self:
        for name, field in TaskSpec.model_fields.items():
            if name not in CONTAINER_FIELDS and getattr(self.container, name) != field.default:
                raise ValueError(f"container.{name} does not apply to a claim")
        if self.container.placement.spread:
            raise ValueError("container.placement.spread does not apply to a claim")
        return self


class ClaimSubmission(Value):
    """A new claim."""

    spec: ClaimSpec


class ClaimChanges(Value):
    """The changes with which a claim starts again. They last.

    Attributes:
        storage_bytes: The new disk limit. Zero means no limit, and null keeps the current one.
    """

    storage_bytes: Annotated[int, Field(ge=0, le=2**53), STRICT_NUMBER] | None = Field(default=None, examples=[2**34])


class ClaimStatus(Value):
    """The observed state of a claim.

    Attributes:
        reason: Why it waits, was restarted, is about to be stopped or has stopped.
        error: Set exactly in the phase `Failed`.
        node_name: The node that holds its capacity; empty while there is none. Likewise `provider_id` and `devices`.
        container_id: The provider's ID of the running container; empty while there is none.
        restarts: How often its container was replaced since it was started, for any reason.
        idle_s: The measured time since it was last active. Null without an idle timeout.
    """

    phase: ClaimPhase
    reason: str = ""
    error: TaskError | None = None
    node_name: str = ""
    provider_id: str = ""
    container_id: str = ""
    devices: tuple[DeviceGrant, ...] = ()
    endpoints: tuple[ClaimEndpoint, ...] = ()
    restarts: int = 0
    idle_s: float | None = None


class Claim(Value):
    """A claim. `attempts` are its last ten containers, oldest first. `finished_at` is when it stopped or failed."""

    id: TaskId
    project: ProjectName = DEFAULT_PROJECT
    actor: str
    spec: ClaimSpec
    status: ClaimStatus
    attempts: tuple[TaskAttempt, ...] = ()
    own_volume: OwnVolume | None = None
    created_at: Timestamp
    expires_at: Timestamp | None = None
    finished_at: Timestamp | None = None


class GpuClaimRequest(WorkflowRequest):
    """Input of `GpuClaim`. With `spec`, the workflow creates the claim under this ID; otherwise it must exist."""

    id: TaskId
    spec: ClaimSpec | None = None


class SubmitClaimInput(Value):
    """Input of the activity that creates a claim."""

    id: TaskId
    spec: ClaimSpec
    actor: str
