"""Views of the peers that this node knows: the listing, health checks and the topology."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress

from pydantic import Field

from api.context import ApiContext, require_leader
from iarnet.errors import Conflict, IarnetError, NotFound
from iarnet.models.base import Value
from iarnet.models.network import LIVE_STATUSES, NodeInfo, NodeLoad, Peer, PeerStatus
from iarnet.network.base import NetworkControl

MAX_PROBED_PEERS = 64

_MEMBERSHIP_HINT = (
    "Unverified peers are not members of a network, so nothing runs on them. To make them members, run "
    "`iarnet network create` on one node, `iarnet network tokens create` there for each other node, and "
    "`iarnet network join TOKEN` on the others."
)


class PeerList(Value):
    """The other nodes that this node knows. All text that describes a peer was written by that peer.

    `added_addresses` are those that users added. `hint` says how unverified peers become members, if there are any.
    """

    peers: list[Peer]
    added_addresses: list[str]
    hint: str = ""


class PeerHealth(Value):
    """Result of probing a node now.

    `status`, `active_allocations` and `load` are the last known values. If the node did not answer,
    `response_time_ms` is null and `problem` says why.
    """

    id: str
    name: str = Field(examples=["rack-2"])
    status: PeerStatus
    reachable: bool
    response_time_ms: float | None = Field(default=None, examples=[1.4])
    active_allocations: int
    load: NodeLoad
    problem: str = ""
    hint: str = ""


class TopologyNode(Value):
    """A node of the topology."""

    id: str
    name: str = Field(examples=["rack-2"])
    address: str
    region: str
    datacenter: str
    status: PeerStatus
    verified: bool


class TopologyLink(Value):
    """The path between two nodes, by ID. `rtt_s` is the last measured round-trip time, or null."""

    source: str
    target: str
    is_connected: bool
    rtt_s: float | None = Field(examples=[0.0014])


class Topology(Value):
    """The network as seen from the node `observer`, which has a link to each live peer."""

    observer: str
    nodes: list[TopologyNode]
    links: list[TopologyLink]


def require_network(context: ApiContext) -> NetworkControl:
    """Return the node's network. Raises as `require_leader`."""
    return require_leader(context.network)


async def list_peers(context: ApiContext) -> PeerList:
    """Return the peers of this node. Raises like `require_network`."""
    require_network(context)
    peers = await context.store.peers.list_peers(context.node)
    has_unverified = any(not peer.verified and peer.status in LIVE_STATUSES for peer in peers)
    return PeerList(
        peers=peers,
        added_addresses=[*await context.store.peers.list_addresses(context.node)],
        hint=_MEMBERSHIP_HINT if has_unverified else "",
    )


async def list_nodes(context: ApiContext) -> list[Peer]:
    """Return this node, followed by its peers. Raises like `require_network`."""
    info = await require_network(context).describe_node()
    this_node = Peer(info=info, status="alive", last_seen=context.clock())
    # A running clone of this node is a peer with the same ID.
    return [this_node, *(p for p in await context.store.peers.list_peers(context.node) if p.info.id != info.id)]


def find_peer(peers: Sequence[Peer], key: str) -> Peer:
    """Return the peer with this ID, or else the only one with this name or address.

    Raises:
        NotFound: No peer matches.
        Conflict: Several peers have the name or address.
    """
    found = [peer for peer in peers if peer.info.id == key]
    found = found or [peer for peer in peers if key in (peer.info.name, peer.info.address)]
    if not found:
        raise NotFound(f"Peer {key!r} not found.", where=key, hint="List peers with `iarnet network peers`.")
    if len(found) > 1:
        choices = ", ".join(f"{peer.info.id!r} ({peer.status})" for peer in found[:10])
        raise Conflict(f"{len(found)} nodes match {key!r}.", where=key, hint=f"Use an ID: {choices}.")
    return found[0]


async def check_health(context: ApiContext, key: str) -> PeerHealth:
    """Probe a peer, or describe this node. Raises like `require_network` and `find_peer`."""
    nodes = await list_nodes(context)
    node = find_peer(nodes, key)
    try:
        rtt_s = 0.0 if node is nodes[0] else await require_network(context).ping(node.info.id)
    except IarnetError as error:
        health = _describe_health(node.info, node.status, None)
        return health.model_copy(update={"problem": error.message, "hint": error.hint})
    return _describe_health(node.info, node.status, rtt_s)


async def describe_topology(context: ApiContext, *, probe: bool) -> Topology:
    """Return the topology. With `probe`, measure up to `MAX_PROBED_PEERS` peers now, the unmeasured ones first."""
    this_node, *peers = await list_nodes(context)
    live = [peer for peer in peers if peer.status in LIVE_STATUSES]
    rtts = {peer.info.id: peer.rtt_s for peer in live}
    if probe:
        probed = sorted(rtts, key=lambda node_id: rtts[node_id] is not None)[:MAX_PROBED_PEERS]
        measured = await asyncio.gather(*(_try_ping(require_network(context), node_id) for node_id in probed))
        rtts.update(zip(probed, measured, strict=True))
    observer = this_node.info.id
    return Topology(
        observer=observer,
        nodes=[_describe_topology_node(node) for node in (this_node, *peers)],
        links=[
            TopologyLink(
                source=observer, target=peer.info.id, is_connected=peer.is_connected, rtt_s=rtts[peer.info.id]
            )
            for peer in live
        ],
    )


def _describe_health(info: NodeInfo, status: PeerStatus, rtt_s: float | None) -> PeerHealth:
    return PeerHealth(
        id=info.id,
        name=info.name,
        status=status,
        reachable=rtt_s is not None,
        response_time_ms=None if rtt_s is None else round(rtt_s * 1000, 3),
        active_allocations=info.load.active_allocations,
        load=info.load,
    )


async def _try_ping(network: NetworkControl, node_id: str) -> float | None:
    with suppress(IarnetError):
        return await network.ping(node_id)
    return None


def _describe_topology_node(node: Peer) -> TopologyNode:
    fields = node.info.model_dump(include={"id", "name", "address", "region", "datacenter"})
    return TopologyNode(**fields, status=node.status, verified=node.verified)
