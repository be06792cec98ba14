"""Routes that list, add, check and forget this node's peers, and describe the topology."""

from typing import Annotated
from urllib.parse import quote

from fastapi import Response
from pydantic import Field

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import require
from api.router import Router
from api.views import peers as views
from iarnet.errors import Conflict, Forbidden, NodeUnreachable, NotFound, Unauthorized
from iarnet.models.base import PlainText, Value
from iarnet.models.network import LIVE_STATUSES, Peer

router = Router(prefix="/api/v1", tags=["peers"])


class PeerAddressBody(Value):
    """The `host:port` of another node's peer service."""

    address: Annotated[PlainText, Field(examples=["rack-2:50051"])]


class PeerForgotten(Value):
    """The added `addresses` that were forgotten. A peer that is running stays listed, which `is_listed` reports."""

    addresses: list[str] = Field(examples=[["rack-2:50051"]])
    is_listed: bool


@router.get(
    "/peers",
    operation_id="listPeers",
    summary="List peers",
    responses=error_responses(Conflict),
    dependencies=[require("peer.read", "peer")],
)
async def list_peers(context: ContextDep) -> views.PeerList:
    """Return the other nodes that this node knows, sorted by name."""
    return await views.list_peers(context)


@router.post(
    "/peers",
    operation_id="addPeer",
    summary="Add a peer",
    status_code=201,
    responses=error_responses(Conflict, NodeUnreachable),
    dependencies=[require("peer.manage", "peer")],
)
async def add_peer(body: PeerAddressBody, context: ContextDep, response: Response) -> Peer:
    """Contact a node now, and again after every restart. This grants no trust."""
    try:
        peer = await views.require_network(context).add_peer(body.address)
    except (Unauthorized, Forbidden) as error:
        # The nodes refused each other. The statuses 401 and 403 would blame the caller's token.
        raise Conflict(error.message, where=error.where, hint=error.hint) from error
    response.headers["Location"] = f"/api/v1/peers/{quote(peer.info.id, safe='')}"
    return peer


@router.get(
    "/peers/{peer}",
    operation_id="getPeer",
    summary="Get a peer",
    responses=error_responses(NotFound, Conflict),
    dependencies=[require("peer.read", "peer")],
)
async def get_peer(peer: PlainText, context: ContextDep) -> Peer:
    """Return a peer by its ID, name or address."""
    return views.find_peer((await views.list_peers(context)).peers, peer)


@router.delete(
    "/peers/{peer}",
    operation_id="forgetPeer",
    summary="Forget a peer",
    responses=error_responses(NotFound, Conflict),
    dependencies=[require("peer.manage", "peer")],
)
async def forget_peer(peer: PlainText, context: ContextDep) -> PeerForgotten:
    """Forget the addresses that were added for a peer, and the peer itself unless it is running.

    This revokes nothing: the peer is listed again if it returns.
    """
    repository, known = context.store.peers, (await views.list_peers(context)).peers
    added = await repository.list_addresses(context.node)
    if peer in added:
        found = next((each for each in known if each.info.id == added[peer]), None)
        addresses = [peer]
    else:
        found = views.find_peer(known, peer)
        addresses = [address for address, peer_id in added.items() if peer_id == found.info.id]
    is_live = found is not None and found.status in LIVE_STATUSES
    if is_live and not addresses:
        raise Conflict(
            f"Peer {peer!r} is running and was not added by address, so it would be discovered again.",
            where=peer,
            hint="Stop that node first, or exclude a member with `iarnet network revoke`.",
        )
    for address in addresses:
        await repository.delete_address(context.node, address)
    if found and not is_live:
        await repository.record(context.node, [], [found.info.id])
    return PeerForgotten(addresses=addresses, is_listed=is_live)


@router.get(
    "/peers/{peer}/health",
    operation_id="checkPeer",
    summary="Check a node's health",
    responses=error_responses(NotFound, Conflict),
    dependencies=[require("peer.read", "peer")],
)
async def check_peer(peer: PlainText, context: ContextDep) -> views.PeerHealth:
    """Probe a peer now and return its response time and load. For this node itself, the response time is 0."""
    return await views.check_health(context, peer)


@router.get(
    "/topology",
    operation_id="getTopology",
    summary="Get the topology",
    responses=error_responses(Conflict),
    dependencies=[require("peer.read", "peer")],
)
async def get_topology(context: ContextDep, probe: bool = False) -> views.Topology:
    """Return all nodes and this node's round-trip times to them. With `probe`, measure up to 64 of them now."""
    return await views.describe_topology(context, probe=probe)
