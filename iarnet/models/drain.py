"""Drains: the moves that empty a provider, and what they leave on it."""

from typing import Literal

from pydantic import Field

from iarnet.models.base import AppName, Value
from iarnet.models.move import MovePlan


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
