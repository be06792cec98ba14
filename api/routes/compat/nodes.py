"""The `/peer/nodes` and `/api/discovery/nodes` routes of the unversioned compatibility API."""

from collections.abc import Sequence
from datetime import datetime
from typing import Literal

from fastapi import Response
from pydantic import Field

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import require
from api.router import Router
from api.routes import peers
from api.views.peers import list_nodes
from iarnet.config.sections import SocketAddress, parse_address
from iarnet.errors import Conflict, NodeUnreachable
from iarnet.models.base import Timestamp, Value
from iarnet.models.devices import Device
from iarnet.models.network import LIVE_STATUSES, NodeInfo, NodeMode, Peer, PeerStatus
from iarnet.models.peer_feed import DiscoveredProviderStatus, describe_discovered_provider
from iarnet.models.resources import MIB

router = Router(tags=["compat"])

CompatHealth = Literal["healthy", "suspect", "unhealthy"]
_HEALTH: dict[PeerStatus, CompatHealth] = {"alive": "healthy", "suspect": "suspect"}
# The number comes from a peer, and must not decide the size of a response.
_MAX_LISTED_GPUS = 64


class CompatPeerProvider(Value):
    """A provider of a peer."""

    id: str = Field(examples=["local-docker"])
    type: str = Field(examples=["docker"])
    status: DiscoveredProviderStatus


class CompatPeer(Value):
    """A peer. `address` is empty if it accepts no connections. Only an active or suspect peer has providers."""

    address: str = Field(examples=["192.168.1.100:50051"])
    status: Literal["active", "suspect", "dead", "left", "revoked"]
    last_seen: Timestamp
    providers: list[CompatPeerProvider]
    id: str
    name: str
    verified: bool


class CompatPeerList(Value):
    """The other nodes. `hint` says how unverified peers become members, if there are any."""

    nodes: list[CompatPeer]
    hint: str = ""


class CompatGpu(Value):
    """A GPU of a node. Of an unverified peer's, only `index` is known.

    `allocated` is the granted fraction, from 0 to 1. `utilization` is also from 0 to 1, and only `/status` has it.
    """

    index: int
    id: str | None = Field(default=None, examples=["gpu0"])
    name: str | None = Field(default=None, examples=["NVIDIA A100-SXM4-40GB"])
    memory_mb: int | None = None
    health: Literal["healthy", "unhealthy"] | None = None
    allocated: float | None = None
    utilization: float | None = None


class CompatNodeResources(Value):
    """Resources of a node. Memory is in MiB, and `current_load` is from 0 to 1."""

    cpu_cores: int
    total_memory_mb: int
    available_memory_mb: int
    gpus: list[CompatGpu]
    supported_models: list[str]
    current_load: float


class CompatNode(Value):
    """A node. `address` and `port` are those of its peer service, or empty and 0 if it accepts no connections."""

    id: str
    name: str
    address: str = Field(examples=["192.168.1.100"])
    port: int
    mode: NodeMode
    resources: CompatNodeResources
    allow_remote_access: bool
    last_seen: Timestamp
    status: Literal["Online", "Offline"]
    health: CompatHealth
    region: str
    datacenter: str
    verified: bool


class CompatNodeList(Value):
    """The nodes that allow remote access."""

    nodes: list[CompatNode]


@router.get(
    "/peer/nodes",
    operation_id="compatPeers",
    summary="List peers",
    responses=error_responses(Conflict),
    dependencies=[require("peer.read", "peer")],
)
async def list_peers(context: ContextDep) -> CompatPeerList:
    """Return the other nodes that this node knows, with their providers."""
    found = await peers.list_peers(context)
    return CompatPeerList(nodes=[_to_compat_peer(peer) for peer in found.peers], hint=found.hint)


@router.post(
    "/peer/nodes",
    operation_id="compatAddPeer",
    summary="Add a peer",
    status_code=201,
    responses=error_responses(Conflict, NodeUnreachable),
    dependencies=[require("peer.manage", "peer")],
)
async def add_peer(body: peers.PeerAddressBody, context: ContextDep, response: Response) -> CompatPeer:
    """Contact a node now, and again after every restart. This grants no trust."""
    return _to_compat_peer(await peers.add_peer(body, context, response))


@router.get(
    "/api/discovery/nodes",
    operation_id="compatDiscoveredNodes",
    summary="List nodes that allow remote access",
    responses=error_responses(Conflict),
    dependencies=[require("peer.read", "peer")],
)
async def list_discovered_nodes(context: ContextDep) -> CompatNodeList:
    """Return this node and its peers, except those that are revoked or do not allow remote access."""
    nodes = [node for node in await list_nodes(context) if node.info.allow_remote_access and node.status != "revoked"]
    return CompatNodeList(nodes=[_to_compat_node(node) for node in nodes])


def describe_node_resources(info: NodeInfo, gpus: Sequence[Device]) -> CompatNodeResources:
    """Return a node's resources. `gpus` have their grants in `used_millis`; without any, they are only counted."""
    listed = [
        CompatGpu(
            index=index,
            id=gpu.id,
            name=gpu.model,
            memory_mb=gpu.memory_bytes // MIB,
            health=gpu.health,
            allocated=gpu.used_millis / 1000,
            utilization=gpu.utilization,
        )
        for index, gpu in enumerate(gpus[:_MAX_LISTED_GPUS])
    ]
    return CompatNodeResources(
        cpu_cores=info.resources.cpu_millis // 1000,
        total_memory_mb=info.resources.memory_bytes // MIB,
        available_memory_mb=info.load.available_memory_bytes // MIB,
        gpus=listed or [CompatGpu(index=n) for n in range(min(info.resources.gpu_millis // 1000, _MAX_LISTED_GPUS))],
        supported_models=list(info.supported_models),
        current_load=info.load.cpu,
    )


def _to_compat_peer(peer: Peer) -> CompatPeer:
    offered = peer.info.providers if peer.status in LIVE_STATUSES else ()
    return CompatPeer(
        address=peer.info.address,
        status="active" if peer.status == "alive" else peer.status,
        last_seen=_truncate_to_seconds(peer.last_seen),
        providers=[
            CompatPeerProvider(id=each.id, type=each.type, status=describe_discovered_provider(peer, each).status)
            for each in offered
        ],
        id=peer.info.id,
        name=peer.info.name,
        verified=peer.verified,
    )


def _to_compat_node(node: Peer) -> CompatNode:
    info, address = node.info, _split_address(node.info.address)
    return CompatNode(
        id=info.id,
        name=info.name,
        address=address.host,
        port=address.port,
        mode=info.mode,
        resources=describe_node_resources(info, info.gpus),
        allow_remote_access=info.allow_remote_access,
        last_seen=_truncate_to_seconds(node.last_seen),
        status="Online" if node.status in LIVE_STATUSES else "Offline",
        health=_HEALTH.get(node.status, "unhealthy"),
        region=info.region,
        datacenter=info.datacenter,
        verified=node.verified,
    )


def _split_address(text: str) -> SocketAddress:
    try:
        return parse_address(text)
    except ValueError:
        return SocketAddress("", 0)


def _truncate_to_seconds(time: datetime) -> datetime:
    return time.replace(microsecond=0)
