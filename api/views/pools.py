"""Resolves the members of a pool, and describes its capacity and users."""

from collections.abc import Sequence

from api.context import ApiContext
from api.schemas.pools import PoolBody, PoolMember, PoolStatus
from iarnet.errors import Conflict, InvalidInput, NotFound
from iarnet.models.pool import Pool, PoolNode
from iarnet.models.provider import ProviderState
from iarnet.scheduling.placement.capacity import free_resources
from iarnet.scheduling.placement.pools import sum_pool_capacity
from iarnet.store.base import Store


async def resolve_pool(
    context: ApiContext, name: str, body: PoolBody, actor: str, previous: Pool | None = None
) -> Pool:
    """Return the pool that a request describes. The members of `previous` may stay although they are unknown now.

    Raises:
        InvalidInput: It has no member.
        NotFound: A node or a provider is unknown.
        Conflict: Several nodes have a name.
    """
    if not (body.nodes or body.providers):
        raise InvalidInput("A pool needs a member.", where="nodes", hint="Name at least one node or provider.")
    states = await context.store.providers.list_states()
    providers = {*(state.info.id for state in states), *(previous.providers if previous else ())}
    if unknown := [id for id in body.providers if id not in providers]:
        hint = "List providers with `iarnet providers ls`."
        raise NotFound(f"Provider {unknown[0]!r} not found.", where="providers", hint=hint)
    known, former = await _list_nodes(context, states), previous.nodes if previous else ()
    return Pool(
        name=name,
        description=body.description,
        nodes=tuple(dict.fromkeys(_find_node(key, known, former) for key in body.nodes)),
        providers=tuple(dict.fromkeys(body.providers)),
        actor=actor,
        updated_at=context.clock(),
    )


def describe_pool(pool: Pool, states: Sequence[ProviderState]) -> PoolStatus:
    """Return a pool with those of all providers' states that it contains."""
    members = [state for state in states if pool.contains(state.info) and not state.info.adopted_origin_id]
    capacity = sum_pool_capacity(members)
    ids, counted = {state.info.id for state in members}, {state.info.id for state in capacity.machines}
    absent_nodes = [node.name for node in pool.nodes if not any(node.owns(state.info) for state in members)]
    return PoolStatus(
        **dict(pool),
        members=tuple(
            PoolMember(
                provider_id=state.info.id,
                node=state.info.node_name,
                status=state.status,
                is_counted=state.info.id in counted,
                total_resources=state.capacity.total,
                free_resources=free_resources(state),
            )
            for state in members
        ),
        missing=(*absent_nodes, *(id for id in pool.providers if id not in ids)),
        total_resources=capacity.total,
        free_resources=capacity.free,
    )


async def list_pool_apps(store: Store, pool: str) -> list[tuple[str, str]]:
    """Return the application and the name of each component of a current revision that requires a pool."""
    revisions = [await store.revisions.get(app.name, app.revision) for app in await store.apps.list()]
    return [
        (revision.app, component.name)
        for revision in revisions
        if revision
        for component in revision.components
        if component.placement and component.placement.pool == pool
    ]


async def _list_nodes(context: ApiContext, states: Sequence[ProviderState]) -> list[PoolNode]:
    """Return this node, its verified peers, and the other nodes on its store."""
    own = PoolNode(id=context.membership.node_id if context.membership else "", name=context.node)
    peers = (peer.info for peer in await context.store.peers.list_peers(context.node) if peer.verified)
    nodes = [own, *(PoolNode(id=peer.id, name=peer.name) for peer in peers if peer.id != own.id)]
    homes = {state.info.home for state in states} - {"", *(node.name for node in nodes)}
    return [*nodes, *(PoolNode(id="", name=home) for home in sorted(homes))]


def _find_node(key: str, known: Sequence[PoolNode], former: Sequence[PoolNode]) -> PoolNode:
    for nodes in (known, former):
        found = [node for node in nodes if node.id == key] or [node for node in nodes if node.name == key]
        if len(found) > 1:
            hint = f"Use an ID: {', '.join(node.id for node in found[:10])}."
            raise Conflict(f"{len(found)} nodes are named {key!r}.", where="nodes", hint=hint)
        if found:
            return found[0]
    raise NotFound(f"Node {key!r} not found.", where="nodes", hint="List the members with `iarnet network peers ls`.")
