"""The replicas of this node's model servers."""

from collections.abc import Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from typing import Any

from iarnet.errors import ServiceUnavailable
from iarnet.inference.base import EngineResponse
from iarnet.models.inference import InferenceRoute, ModelReplica


class ReplicaPool:
    """Implements `LocalReplicas`."""

    def list_replicas(self) -> Sequence[ModelReplica]:
        """Return all replicas as of their latest checks. See `LocalReplicas`."""
        return ()

    def is_offered(self, model: str) -> bool:
        """Return whether members may call a model. See `LocalReplicas`."""
        return False

    def send(
        self, replica: ModelReplica, route: InferenceRoute, request: Mapping[str, Any]
    ) -> AbstractAsyncContextManager[EngineResponse]:
        """Post a request to a replica. See `LocalReplicas`."""
        raise ServiceUnavailable(f"{replica.server} is not ready.", where=replica.server, hint="Try again.")
