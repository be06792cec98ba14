"""Discovery by Consul, through the agent and health endpoints of its HTTP API."""

import asyncio
import math
from collections.abc import AsyncGenerator, Sequence
from contextlib import suppress

from pydantic import BaseModel, Field, RootModel

from iarnet.config.discovery import ConsulDiscoverySettings
from iarnet.config.sections import SocketAddress, parse_address
from iarnet.errors import DiscoveryFailed
from iarnet.models.network import NodeInfo
from iarnet.network.discovery.base import EXPIRY_INTERVALS
from iarnet.network.discovery.registry_client import WATCH_S, RegistryClient

_KEY = "discovery.consul"
_MIN_QUERY_INTERVAL_S = 0.5


class _Endpoint(BaseModel):
    address: str = Field(default="", alias="Address")
    port: int = Field(default=0, alias="Port")


class _Instance(BaseModel):
    node: _Endpoint = Field(alias="Node")
    service: _Endpoint = Field(alias="Service")


class _Instances(RootModel[list[_Instance]]):
    root: list[_Instance] = Field(fail_fast=True)


class ConsulSource:
    """Follows the healthy instances of the service with blocking queries."""

    name = _KEY

    def __init__(self, settings: ConsulDiscoverySettings) -> None:
        self._client = _create_client(settings)
        self._path = f"/v1/health/service/{settings.service_name}"

    async def watch_addresses(self) -> AsyncGenerator[Sequence[str], None]:
        """Yield the instances' addresses. An instance without one has the address of its Consul node."""
        index = "0"
        while True:
            query = {"passing": "true", "index": index, "wait": f"{WATCH_S}s"}
            # The first query returns at once. For the others, Consul adds up to a sixteenth to the wait.
            wait_s = 0 if index == "0" else WATCH_S * 17 / 16
            content, headers = await self._client.request("GET", self._path, query=query, wait_s=wait_s)
            instances = self._client.parse(_Instances, content).root
            yield [str(SocketAddress(i.service.address or i.node.address, i.service.port)) for i in instances]
            # After a restore, the index goes backward; the latest one is valid either way.
            index = headers.get("X-Consul-Index", "0")
            await asyncio.sleep(_MIN_QUERY_INTERVAL_S)


class ConsulRegistration:
    """An instance of the service with a TTL check, which works even if the agent cannot reach this node."""

    name = _KEY

    def __init__(self, settings: ConsulDiscoverySettings, interval_s: float) -> None:
        self._client = _create_client(settings)
        self._service_name = settings.service_name
        self._ttl_s = math.ceil(EXPIRY_INTERVALS * interval_s)
        self._service_id = ""
        self._address = ""

    async def renew(self, node: NodeInfo) -> None:
        """Pass the check, or register if the address has changed or the agent has lost the instance."""
        service_id = f"{self._service_name}-{node.id}"
        if service_id != self._service_id:
            await self.remove()
        elif node.address == self._address:
            # Versions of Consul report an unknown check with different status codes.
            with suppress(DiscoveryFailed):
                await self._client.request("PUT", f"/v1/agent/check/pass/service:{service_id}")
                return
        host, port = parse_address(node.address)
        service = {
            "ID": service_id,
            "Name": self._service_name,
            "Address": host,
            "Port": port,
            "Meta": {"node_id": node.id, "node_name": node.name},
            "Check": {"TTL": f"{self._ttl_s}s", "Status": "passing", "DeregisterCriticalServiceAfter": "1m"},
        }
        # Recorded first, so that a request that is cancelled after it took effect is still undone.
        self._service_id, self._address = service_id, ""
        await self._client.request("PUT", "/v1/agent/service/register", service)
        # The agent keeps the status of a check that exists already, such as one that expired before a restart.
        await self._client.request("PUT", f"/v1/agent/check/pass/service:{service_id}")
        self._address = node.address

    async def remove(self) -> None:
        """Deregister the instance. If that fails, it is left to expire."""
        service_id, self._service_id = self._service_id, ""
        if service_id:
            await self._client.request("PUT", f"/v1/agent/service/deregister/{service_id}")


def _create_client(settings: ConsulDiscoverySettings) -> RegistryClient:
    client = RegistryClient(_KEY, (settings.address,), settings.tls)
    if settings.token:
        client.headers["X-Consul-Token"] = settings.token.get_secret_value()
    return client
