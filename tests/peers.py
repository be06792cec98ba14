"""Builders of peers for tests."""

from datetime import UTC, datetime
from typing import Any

from iarnet.models.network import AdvertisedProvider, NodeInfo, Peer
from iarnet.models.resources import GIB, Resources

LAST_SEEN = datetime(2025, 3, 30, 1, 30, tzinfo=UTC)


def build_provider(id: str = "local-docker", **values: Any) -> AdvertisedProvider:
    total = Resources(cpu_millis=4000, memory_bytes=8 * GIB)
    return AdvertisedProvider(**{"id": id, "type": "docker", "total": total, "available": total} | values)


def build_peer(name: str, **values: Any) -> Peer:
    """Return a live member with the ID `id-NAME` and one provider. `values` are fields of `Peer` or `NodeInfo`."""
    info = {"id": f"id-{name}", "name": name, "address": "127.0.0.1:50051", "providers": (build_provider(),)}
    info |= {key: values.pop(key) for key in list(values) if key in NodeInfo.model_fields}
    return Peer(**{"info": NodeInfo(**info), "status": "alive", "last_seen": LAST_SEEN} | values)
