"""Builders of peers, and a network without I/O."""

from datetime import UTC, datetime
from typing import Any

from iarnet.errors import IarnetError, NodeUnreachable
from iarnet.models.network import AdvertisedProvider, NodeInfo, Peer
from iarnet.models.resources import GIB, Resources
from iarnet.network.addresses import parse_peer_address
from iarnet.store.base import Store

LAST_SEEN = datetime(2025, 3, 30, 1, 30, tzinfo=UTC)


def build_provider(id: str = "local-docker", **values: Any) -> AdvertisedProvider:
    total = Resources(cpu_millis=4000, memory_bytes=8 * GIB)
    return AdvertisedProvider(**{"id": id, "type": "docker", "total": total, "available": total} | values)


def build_peer(name: str, **values: Any) -> Peer:
    """Return a live member with the ID `id-NAME` and one provider. `values` are fields of `Peer` or `NodeInfo`."""
    info = {"id": f"id-{name}", "name": name, "address": "127.0.0.1:50051", "providers": (build_provider(),)}
    info |= {key: values.pop(key) for key in list(values) if key in NodeInfo.model_fields}
    return Peer(**{"info": NodeInfo(**info), "status": "alive", "last_seen": LAST_SEEN} | values)


class StaticNetwork:
    """A `NetworkControl` for tests of routes and commands. Only the peers in `rtts_s` answer, by ID."""

    def __init__(self, store: Store, node: str = "here") -> None:
        self.info = build_peer(node, address="127.0.0.1:1").info
        self.rtts_s: dict[str, float] = {}
        self.listeners: dict[str, Peer | IarnetError] = {}
        self._store = store

    async def describe_node(self) -> NodeInfo:
        return self.info

    async def add_peer(self, address: str) -> Peer:
        found = self.listeners.get(str(parse_peer_address(address)), NodeUnreachable(f"{address} does not answer."))
        if isinstance(found, IarnetError):
            raise found
        await self._store.peers.record(self.info.name, [found])
        await self._store.peers.add_address(self.info.name, address, found.info.id)
        return found

    async def ping(self, node_id: str) -> float:
        if node_id not in self.rtts_s:
            raise NodeUnreachable("The peer did not answer.", hint="Check its network.")
        return self.rtts_s[node_id]
