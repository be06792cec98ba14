"""Routers in front of fake engines, for tests that set the replicas' statuses and the trust list themselves."""

import json
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import asynccontextmanager
from typing import Any

import httpx

from iarnet.errors import ServiceError, ServiceUnavailable, TooManyRequests
from iarnet.inference.base import EngineResponse
from iarnet.inference.requests import ModelRequest, parse_request
from iarnet.inference.router import ModelRouter
from iarnet.models.inference import InferenceRoute, ModelCaller, ModelReplica, TokenUsage
from iarnet.models.network import Peer
from iarnet.network.base import PeerCalls
from tests.support.inference.fake_engine import FakeEngine

MODEL = "org/small"
ENGINE_MODEL = "engine-name"
"""The name by which the engines know `MODEL`."""


class RoutingNode:
    """A router, and all that it depends on."""

    def __init__(
        self, name: str, http: httpx.AsyncClient, calls: PeerCalls, list_peers: Callable[[], Sequence[Peer]] = tuple
    ) -> None:
        self.name = name
        self.replicas: dict[str, ModelReplica] = {}
        self.untrusted: set[str] = set()
        self.offers_models = True
        self.retry_after_s = 0
        self.records: list[tuple[ModelCaller, str, TokenUsage]] = []
        self._engines: dict[str, FakeEngine] = {}
        self._http = http
        self._list_peers = list_peers
        self.router = ModelRouter(node=name, replicas=self, meter=self, members=self, calls=calls)

    def add_replica(self, server: str, engine: FakeEngine) -> None:
        self._engines[server] = engine
        self.replicas[server] = ModelReplica(model=MODEL, node=self.name, server=server, status="ready")

    def update_replica(self, server: str, **changes: object) -> None:
        self.replicas[server] = self.replicas[server].model_copy(update=changes)

    def list_replicas(self) -> Sequence[ModelReplica]:
        return list(self.replicas.values())

    def is_offered(self, model: str) -> bool:
        return self.offers_models

    @asynccontextmanager
    async def send(
        self, replica: ModelReplica, route: InferenceRoute, request: Mapping[str, Any]
    ) -> AsyncIterator[EngineResponse]:
        server = replica.server
        self.update_replica(server, open_requests=self.replicas[server].open_requests + 1)
        try:
            url, document = f"{self._engines[server].url}/{route}", {**request, "model": ENGINE_MODEL}
            async with self._http.stream("POST", url, json=document) as response:
                yield EngineResponse(response.status_code, response.headers["content-type"], _read_body(response))
        except httpx.TransportError:
            raise ServiceUnavailable("The connection failed.") from None
        finally:
            self.update_replica(server, open_requests=self.replicas[server].open_requests - 1)

    async def admit(self, caller: ModelCaller, model: str) -> None:
        if self.retry_after_s:
            error = TooManyRequests("The limit is exceeded.", hint="Wait.")
            error.retry_after_s = self.retry_after_s
            raise error

    def record(self, caller: ModelCaller, model: str, owner: str, usage: TokenUsage) -> None:
        self.records.append((caller, owner, usage))

    def get_node_id(self) -> str:
        return ""

    def list_peers(self) -> Sequence[Peer]:
        return self._list_peers()

    def is_trusted_with_secrets(self, node_id: str, name: str) -> bool:
        return name not in self.untrusted


def create_http_client() -> httpx.AsyncClient:
    return httpx.AsyncClient(timeout=None, trust_env=False, verify=False, limits=httpx.Limits())


def create_chat_request(**fields: object) -> ModelRequest:
    """Return a request whose prompt has three words."""
    document = {"model": MODEL, "messages": [{"role": "user", "content": "one two three"}], **fields}
    return parse_request("chat/completions", json.dumps(document).encode())


async def _read_body(response: httpx.Response) -> AsyncIterator[bytes]:
    try:
        async for chunk in response.aiter_bytes():
            yield chunk
    except httpx.TransportError:
        raise ServiceError("The connection was lost.", hint="Retry.") from None
