"""AI models, their replicas, and the requests to them."""

from typing import Literal

from pydantic import Field

from iarnet.models.base import Value
from iarnet.models.devices import ModelName
from iarnet.models.project import DEFAULT_PROJECT

MAX_SERVER_MODELS = 256
"""The most models that an attached server may list."""

InferenceRoute = Literal["chat/completions", "completions", "embeddings"]
"""The paths below `/v1/` that are forwarded to an engine."""

ReplicaStatus = Literal["starting", "ready", "failing", "stopped", "unreachable", "untrusted"]
"""Only a `ready` replica gets requests. The last two describe another node as this one sees it."""


class ModelReplica(Value):
    """One model on one model server.

    Attributes:
        model: The name by which clients request it.
        node: The name of the node that controls the server, which is the model's *owner*.
        server: The name of the server's resource on that node.
        engine: The type of that resource, such as `ollama`.
        provider: The provider that runs it. Empty for an attached server.
        message: Why it is not ready, with the next step.
        open_requests: The requests of all callers that it is answering.
    """

    model: ModelName
    node: str
    server: str = ""
    engine: str = ""
    provider: str = ""
    status: ReplicaStatus
    message: str = ""
    open_requests: int = Field(default=0, ge=0)


class ModelCaller(Value):
    """The sender of a request: a principal of this node in a project, or with `node`, a member of the network."""

    name: str
    project: str = DEFAULT_PROJECT
    node: str = ""


class TokenUsage(Value):
    """The tokens of one request. They are estimated if it ended before the engine had reported them."""

    prompt_tokens: int = Field(default=0, ge=0)
    completion_tokens: int = Field(default=0, ge=0)
    is_estimated: bool = False


def describe_distrust(node: str) -> str:
    """Return the message of an `untrusted` replica on a node."""
    return f"Prompts go only to trusted nodes. To trust {node}, run `iarnet network trust add {node}`."
