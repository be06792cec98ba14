"""Moves: components that change their provider on request, together with their volumes."""

from typing import Annotated, Literal

from pydantic import Field, StringConstraints

from iarnet.errors import NotFound
from iarnet.models.access import UNKNOWN_ACTOR
from iarnet.models.base import AppName, ComponentName, Timestamp, Value, WorkflowRequest
from iarnet.models.deployment import Deployment, DeploymentFailure
from iarnet.models.volume_helper import HelperVolume, VolumeChecksum

MOVE_WORKFLOW = "MoveComponents"
"""The workflow type. Its ID is `change.{app}`, and its result a `ChangeResult`."""

MoveId = Annotated[str, StringConstraints(pattern=r"^[0-9a-f]{12}$"), Field(examples=["5d41402abc4b"])]
MoveStatus = Literal["running", "awaiting-confirmation", "completed", "failed", "cancelled"]
MoveStep = Literal["preparing", "copying", "stopping", "synchronizing", "verifying", "starting"]


class MoveRequest(WorkflowRequest):
    """Input of `MoveComponents`. The components that share a volume with one of `components` move too."""

    app: AppName
    components: tuple[ComponentName, ...] = Field(min_length=1, max_length=100)
    to: str = Field(pattern=r"^[^\x00-\x1f\x7f]{1,255}$", description="The ID of the target provider.")


class MovePlan(Value):
    """The components and volumes of a move. Without `volumes`, the components are replaced as in any deployment.

    Attributes:
        components: The requested components, and those that share volumes with them.
        source: The provider that has the volumes or, without any, one that runs the components.
        storage_bytes: The size of each volume on a cluster, or 0 for the provider's default.
    """

    components: tuple[str, ...] = Field(examples=[["db"]])
    source: str = Field(examples=["local-docker"])
    target: str = Field(examples=["cluster"])
    volumes: tuple[HelperVolume, ...] = Field(default=(), examples=[[{"key": "db/data", "path": "/var/lib/data"}]])
    storage_bytes: int = 0


class PlacementChange(Value):
    """The values that a move replaced in order to add its target to `placement.provider`.

    Attributes:
        revision: The copy of `previous_revision` that allows the target.
        previous_overrides: The earlier value of each override that the move set, or null if there was none.
    """

    revision: int
    previous_revision: int
    previous_overrides: dict[str, str | None]


class Move(Value):
    """One run of `MoveComponents`.

    Attributes:
        step: The step that is running, or at which the move ended.
        is_switched: The application's data is on the target. Until then, the source is the only writable copy.
        spare_copy: The provider with the copy that is not in use: the target until the switch, and then the source.
            It is empty before there is one, and once it is deleted.
        keeps_spare_copy: An instance has used that copy, so only a confirmation deletes it.
        placement_change: It is reverted if the move fails or is cancelled, unless the data stays on the target.
        size_bytes: The disk space that the volumes occupied when the move started.
        copied_bytes: The bytes transferred so far.
        checksum: What both copies had when the components were stopped.
        downtime_s: The time from stopping the components until they were healthy on the target.
    """

    id: MoveId
    app: AppName
    plan: MovePlan
    actor: str = UNKNOWN_ACTOR
    run_id: str = Field(description="The run of the workflow `change.APP`.")
    deployment_id: str = ""
    status: MoveStatus = "running"
    step: MoveStep = "preparing"
    is_switched: bool = False
    spare_copy: str = ""
    keeps_spare_copy: bool = False
    placement_change: PlacementChange | None = None
    size_bytes: int = 0
    copied_bytes: int = 0
    checksum: VolumeChecksum | None = None
    downtime_s: float | None = None
    failure: DeploymentFailure | None = None
    started_at: Timestamp
    finished_at: Timestamp | None = None

    @property
    def keys(self) -> set[str]:
        """The keys of its volumes."""
        return {volume.key for volume in self.plan.volumes}


class OpenMoveInput(Value):
    """Input that checks a request and records its move."""

    request: MoveRequest
    run_id: str
    actor: str


class MoveStepInput(Value):
    """Input of a step. `deployment` has the epoch that fences it. `checksum` is what the copy must have."""

    move_id: MoveId
    deployment: Deployment
    checksum: VolumeChecksum | None = None


class FinishMoveInput(Value):
    """Input that records the end of a move."""

    move_id: MoveId
    outcome: Literal["succeeded", "failed", "cancelled"]
    failure: DeploymentFailure | None = None
    downtime_s: float | None = None


def derive_move_id(run_id: str) -> str:
    """Return the ID of the move of a workflow run: the random end of the run's UUID."""
    return run_id[-12:]


def build_unknown_move_error(id: str) -> NotFound:
    """Return the error for a move that does not exist."""
    return NotFound(f"Move {id} not found.", where=id, hint="List the moves with `iarnet volumes moves ls`.")
