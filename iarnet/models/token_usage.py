"""The requests and tokens that models have processed. See `docs/costs.md`."""

from typing import NamedTuple

from pydantic import Field

from iarnet.models.base import Value

HOUR_MS = 3_600_000


class TokenKey(NamedTuple):
    """The subject of some tokens, in the hour that starts at `hour_ms`. It has either a project or a member."""

    hour_ms: int
    project: str
    model: str
    owner: str
    member: str


class TokenCounts(NamedTuple):
    """The counts of `ModelUsage`."""

    requests: int = 0
    estimated_requests: int = 0
    prompt_tokens: int = 0
    completion_tokens: int = 0

    def add(self, other: "TokenCounts") -> "TokenCounts":
        """Return the sum of both."""
        return TokenCounts(*(mine + theirs for mine, theirs in zip(self, other, strict=True)))


class ModelUsage(Value):
    """The requests that one owner's model has answered, for a project of this node or for a member of the network.

    Attributes:
        owner: The name of the node that has answered.
        project: Null for a member's requests. `NAME (deleted)` for a project that no longer exists.
        member: The name of the node that has called this node's model.
        estimated_requests: Those of `requests` whose tokens are estimated, because the engine did not report them.
    """

    model: str = Field(examples=["HuggingFaceTB/SmolLM2-135M-Instruct"])
    owner: str
    project: str | None
    member: str | None
    requests: int
    estimated_requests: int
    prompt_tokens: int
    completion_tokens: int
