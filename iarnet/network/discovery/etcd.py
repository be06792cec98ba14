"""Discovery by etcd, through the JSON gateway of its v3 API.

Each node has the key `{prefix}{node ID}`, whose value is its `host:port`. The gateway encodes bytes as Base64 and
64-bit integers as strings, and omits default values.
"""

import math
from base64 import b64encode
from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing
from typing import Any, TypeVar

from pydantic import Base64Bytes, BaseModel, Field

from iarnet.config.discovery import EtcdDiscoverySettings
from iarnet.errors import DiscoveryFailed
from iarnet.models.network import NodeInfo
from iarnet.network.addresses import MAX_ADDRESS_LENGTH
from iarnet.network.discovery.base import EXPIRY_INTERVALS, MAX_CANDIDATES
from iarnet.network.discovery.registry_client import RegistryClient

_KEY = "discovery.etcd"
_Model = TypeVar("_Model", bound=BaseModel)


class _Header(BaseModel):
    revision: int = 0


class _Entry(BaseModel):
    key: str
    value: Base64Bytes = b""

    @property
    def address(self) -> str:
        return self.value[: MAX_ADDRESS_LENGTH + 1].decode(errors="replace")


class _Response(BaseModel):
    header: _Header


class _Range(_Response):
    kvs: list[_Entry] = Field(default=[], fail_fast=True)


class _Event(BaseModel):
    type: str = "PUT"
    kv: _Entry


class _Changes(BaseModel):
    canceled: bool = False
    events: list[_Event] = Field(default=[], fail_fast=True)


class _WatchMessage(BaseModel):
    result: _Changes = _Changes(canceled=True)  # an error has no result


class _Lease(BaseModel):
    ID: int
    TTL: int = 0


class _KeepAlive(BaseModel):
    result: _Lease


class _Token(BaseModel):
    token: str


class EtcdSource:
    """Lists the keys under the prefix, and watches them from that revision on."""

    name = _KEY

    def __init__(self, settings: EtcdDiscoverySettings) -> None:
        self._session = _Session(settings)
        # The prefix ends with "/", and "0" is the next character.
        self._range = {"key": _encode(settings.prefix), "range_end": _encode(settings.prefix[:-1] + "0")}

    async def watch_addresses(self) -> AsyncGenerator[Sequence[str], None]:
        """Yield the values of up to `MAX_CANDIDATES` keys."""
        client = self._session.client
        while True:
            listed = await self._session.call("/v3/kv/range", self._range | {"limit": MAX_CANDIDATES}, _Range)
            addresses = {entry.key: entry.address for entry in listed.kvs}
            request = {"create_request": self._range | {"start_revision": listed.header.revision + 1}}
            # The first message confirms the watch. Yield only then, so that a refused watch is a failure.
            async with aclosing(client.stream_lines("/v3/watch", request)) as batches:
                async for lines in batches:
                    for line in lines:
                        changes = client.parse(_WatchMessage, line).result
                        if changes.canceled:
                            raise client.create_error("cancelled the watch")
                        _apply_events(addresses, changes.events)
                    yield list(addresses.values())


class EtcdRegistration:
    """A key that is attached to a lease."""

    name = _KEY

    def __init__(self, settings: EtcdDiscoverySettings, interval_s: float) -> None:
        self._session = _Session(settings)
        self._prefix = settings.prefix
        self._ttl_s = math.ceil(EXPIRY_INTERVALS * interval_s)
        self._lease_id = 0

    async def renew(self, node: NodeInfo) -> None:
        """Keep the lease alive or get a new one, and write the key unless it is up to date."""
        if not await self._keep_lease_alive():
            self._lease_id = (await self._session.call("/v3/lease/grant", {"TTL": self._ttl_s}, _Lease)).ID
        key, value, lease = _encode(self._prefix + node.id), _encode(node.address), str(self._lease_id)
        # An unconditional write would wake the watches of all nodes at every renewal.
        transaction = {
            "compare": [
                {"key": key, "target": "VALUE", "value": value},
                {"key": key, "target": "LEASE", "lease": lease},
            ],
            "failure": [{"request_put": {"key": key, "value": value, "lease": lease}}],
        }
        await self._session.call("/v3/kv/txn", transaction, _Response)

    async def remove(self) -> None:
        """Revoke the lease, which deletes the key. If that fails, it is left to expire."""
        lease_id, self._lease_id = self._lease_id, 0
        if lease_id:
            await self._session.call("/v3/lease/revoke", {"ID": str(lease_id)}, _Response)

    async def _keep_lease_alive(self) -> bool:
        if not self._lease_id:
            return False
        renewed = await self._session.call("/v3/lease/keepalive", {"ID": str(self._lease_id)}, _KeepAlive)
        return renewed.result.TTL > 0


class _Session:
    """Calls the first endpoint that works, and logs in if there is a user."""

    def __init__(self, settings: EtcdDiscoverySettings) -> None:
        self.client = RegistryClient(_KEY, settings.endpoints, settings.tls)
        self._settings = settings

    async def call(self, path: str, body: dict[str, Any], model: type[_Model]) -> _Model:
        # A token expires, so the first failure may only mean that a new one is needed.
        for _ in range(len(self._settings.endpoints) - 1 + ("Authorization" in self.client.headers)):
            try:
                return await self._call_endpoint(path, body, model)
            except DiscoveryFailed:
                continue
        return await self._call_endpoint(path, body, model)

    async def _call_endpoint(self, path: str, body: dict[str, Any], model: type[_Model]) -> _Model:
        try:
            if self._settings.password and "Authorization" not in self.client.headers:
                user = {"name": self._settings.username, "password": self._settings.password.get_secret_value()}
                self.client.headers["Authorization"] = (await self._post("/v3/auth/authenticate", user, _Token)).token
            return await self._post(path, body, model)
        except DiscoveryFailed:
            self.client.headers.pop("Authorization", None)
            raise

    async def _post(self, path: str, body: dict[str, Any], model: type[_Model]) -> _Model:
        content, _ = await self.client.request("POST", path, body)
        return self.client.parse(model, content)


def _apply_events(addresses: dict[str, str], events: list[_Event]) -> None:
    for event in events:
        if event.type == "DELETE":
            addresses.pop(event.kv.key, None)
        elif event.kv.key in addresses or len(addresses) < MAX_CANDIDATES:
            addresses[event.kv.key] = event.kv.address


def _encode(text: str) -> str:
    return b64encode(text.encode()).decode()
