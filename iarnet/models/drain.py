"""Drains: the moves that empty a provider, and what they leave on it."""

from typing import Annotated, Literal

from pydantic import Field

from iarnet.models.base import AppName, Value, WorkflowRequest
from iarnet.models.deployment import DeploymentFailure
from iarnet.models.move import MovePlan, MoveRequest, MoveStep

REQUEST_MEMO_KEY, COMPLETED_MEMO_KEY = "request", "completed"
"""A drain's memo has its input and the number of its finished moves. Unlike a query, reading it needs no worker."""

DrainStatus = Literal["running", "succeeded", "failed", "cancelled"]
DrainMoves = Annotated[tuple[MoveRequest, ...], Field(max_length=1000)]


class DrainMove(Value):
    """The move that takes all of one application off the provider."""

    app: AppName
    plan: MovePlan


class DrainRemainder(Value):
    """Work that a drain does not move. A `lease` is the work of another node."""

    kind: Literal["application", "task", "claim", "allocation", "lease"]
    name: str = Field(examples=["shop"])
    reason: str = Field(examples=["shop is stopped."])
    hint: str = ""


class DrainPlan(Value):
    """The plan of a drain. The provider is drained once it has neither `moves` nor `remaining` work.

    Attributes:
        unused_volumes: Volumes on the provider that no component uses, such as the sources of unconfirmed moves.
    """

    provider_id: str = Field(examples=["rack-2"])
    moves: tuple[DrainMove, ...]
    remaining: tuple[DrainRemainder, ...]
    unused_volumes: tuple[str, ...] = Field(examples=[["shop/db/data"]])


class DrainRequest(WorkflowRequest):
    """Input of `DrainProvider`: the moves of a confirmed plan, in order."""

    provider_id: str
    moves: DrainMoves


class DrainMoveProgress(MoveRequest):
    """The state of one move of a drain. A running one has no `step` while it waits for another change."""

    status: Literal["pending", DrainStatus] = "pending"
    step: MoveStep | None = None


class Drain(Value):
    """One run of `DrainProvider`. It has succeeded once all its moves have; a new plan shows what is left."""

    provider_id: str = Field(examples=["rack-2"])
    run_id: str = Field(description="The run of the workflow `drain.PROVIDER`.")
    status: DrainStatus
    moves: tuple[DrainMoveProgress, ...]
    failure: DeploymentFailure | None = None


def drain_workflow_id(provider_id: str) -> str:
    """Return the workflow ID of a provider's drains, of which one runs at a time."""
    return f"drain.{provider_id}"
