"""Interfaces between the parts of inference: this node's replicas, the router and the meter."""

from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass
from typing import Any, Protocol

from iarnet.models.inference import InferenceRoute, ModelCaller, ModelReplica, TokenUsage
from iarnet.models.managed_resource import ManagedResource


@dataclass(frozen=True)
class EngineResponse:
    """A response whose headers have arrived. `body` raises `ServiceError` if the connection is lost."""

    status: int
    content_type: str
    body: AsyncIterator[bytes]


class LocalReplicas(Protocol):
    """The replicas of the model servers that this node controls."""

    def list_replicas(self) -> Sequence[ModelReplica]:
        """Return all replicas as of their latest checks, with their current open requests. Performs no I/O."""

    def is_offered(self, model: str) -> bool:
        """Return whether members may call a model: `agent.supported_models` is empty, or lists it."""

    def send(
        self, replica: ModelReplica, route: InferenceRoute, request: Mapping[str, Any]
    ) -> AbstractAsyncContextManager[EngineResponse]:
        """Post a request with the server's key and its own name for the model, and count it as open for the block.

        The block is entered when the headers have arrived. There is no deadline, and leaving the block closes the
        connection of an unfinished response, which cancels the generation.

        Raises:
            ServiceUnavailable: The server did not accept the connection, or closed it before its headers.
        """


class ServerChecks(Protocol):
    """Checks of one model server on demand."""

    async def require_answer(self, resource: ManagedResource) -> None:
        """Send a request to a server that is still being prepared. Raises `NotReady` unless it is answered."""

    async def refresh(self, name: str) -> None:
        """Read the servers from the store, and check one of them now."""


class TokenMeter(Protocol):
    """Counts tokens, and enforces the limits on their rate."""

    async def admit(self, caller: ModelCaller, model: str) -> None:
        """Count a request that is about to be sent. Raises `TooManyRequests` if the caller has exceeded a limit."""

    def record(self, caller: ModelCaller, model: str, owner: str, usage: TokenUsage) -> None:
        """Add the tokens of a request that the node named `owner` has answered. Never waits and never raises."""
