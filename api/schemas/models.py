"""Request and response bodies of the routes for AI models."""

from collections.abc import Sequence
from typing import Annotated, Self, get_args

from pydantic import ConfigDict, Field

from iarnet.models.base import AppName, Value
from iarnet.models.devices import ModelName
from iarnet.models.inference import ModelReplica, ReplicaStatus
from iarnet.models.resource_url import MAX_URL_LENGTH
from iarnet.models.token_usage import ModelUsage

_STATUSES: tuple[ReplicaStatus, ...] = ("ready", *get_args(ReplicaStatus))


class ModelView(Value):
    """An AI model with its replicas on all nodes.

    Attributes:
        status: `ready` if a replica is, or else the status of the one that is closest to that.
        open_requests: The sum over its replicas.
        usage: Its part of the caller's cost report by model, for the current month (UTC).
    """

    name: ModelName = Field(examples=["HuggingFaceTB/SmolLM2-135M-Instruct"])
    status: ReplicaStatus
    open_requests: int
    replicas: list[ModelReplica]
    usage: list[ModelUsage]

    @classmethod
    def from_replicas(cls, replicas: Sequence[ModelReplica], usage: Sequence[ModelUsage]) -> Self:
        """Summarize the replicas of one model. There must be at least one. `usage` may include other models."""
        return cls(
            name=replicas[0].model,
            status=min((each.status for each in replicas), key=_STATUSES.index),
            open_requests=sum(each.open_requests for each in replicas),
            replicas=list(replicas),
            usage=[each for each in usage if each.model == replicas[0].model],
        )


class ModelList(Value):
    """The network's models, ordered by name. `endpoint` is the base URL for OpenAI's clients on this node."""

    models: list[ModelView]
    endpoint: str = Field(examples=["http://localhost:8083/v1"])


class AttachServerBody(Value):
    """An existing OpenAI-compatible server.

    Attributes:
        url: The prefix of its routes. Without a path, `/v1` is appended.
        key: Its API key, which is stored as a secret.
        name: The name of its resource. Defaults to one with its host and port.
    """

    model_config = ConfigDict(json_schema_extra={"examples": [{"url": "http://gpu-1:8000/v1", "name": "gpu-1"}]})

    url: Annotated[str, Field(max_length=MAX_URL_LENGTH)] = Field(repr=False)
    key: Annotated[str, Field(pattern=r"^[!-~]+$", max_length=4096)] | None = Field(default=None, repr=False)
    name: AppName | None = None


class AttachedServer(Value):
    """A server that has been attached.

    Attributes:
        name: The name of its resource.
        shared_models: Those of its models that the members of the network may call.
    """

    name: AppName
    url: str
    replicas: list[ModelReplica]
    shared_models: list[ModelName]
