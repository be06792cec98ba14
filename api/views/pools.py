"""Resolves the members of a pool, and describes its capacity and users."""

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from fractions import Fraction

from api.access import authorize
from api.context import ApiContext
from api.credentials import assign_credentials
from api.schemas.pools import PoolBody, PoolMember, PoolStatus
from iarnet.errors import Conflict, InvalidInput, NotFound, ProviderError
from iarnet.models.access import Principal, Resource
from iarnet.models.cost import Period, UsageFilter, UsageSum, get_month, round_amount, to_milliseconds
from iarnet.models.credential import CredentialScope
from iarnet.models.pool import Pool, PoolNode
from iarnet.models.provider import ProviderState
from iarnet.providers.cloud.machines import destroy_orphans
from iarnet.providers.cloud.vendor import CloudVendor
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
    if not (body.nodes or body.providers or body.cloud):
        hint = "Name at least one node or provider, or a cloud vendor."
        raise InvalidInput("A pool needs a member.", where="nodes", hint=hint)
    states = await context.store.providers.list_states()
    providers = {*(state.info.id for state in states), *(previous.providers if previous else ())}
    if unknown := [id for id in body.providers if id not in providers]:
        hint = "List providers with `iarnet providers ls`."
        raise NotFound(f"Provider {unknown[0]!r} not found.", where="providers", hint=hint)
    known, former = await _list_nodes(context), previous.nodes if previous else ()
    return Pool(
        name=name,
        description=body.description,
        nodes=tuple(dict.fromkeys(_find_node(key, known, former) for key in body.nodes)),
        providers=tuple(dict.fromkeys(body.providers)),
        cloud=body.cloud,
        actor=actor,
        updated_at=context.clock(),
    )


@asynccontextmanager
async def check_cloud(
    context: ApiContext, principal: Principal, pool: Pool, previous: Pool | None = None
) -> AsyncIterator[Pool]:
    """Check changed cloud settings with the vendor, and yield the pool with its machine type for storing.

    The maximum, the price and the timeouts can be changed while the vendor is unavailable.

    Raises:
        Forbidden: The principal is no administrator, or the secret is a credential for another purpose.
        Conflict: The pool would lose its machines.
        ProviderError: The vendor rejects the credential, or does not answer.
        NotFound: The secret, the region, the size, the image or the subnet does not exist.
    """
    old, new = previous.cloud if previous else None, pool.cloud
    if old != new:
        # The node sends a stored secret to the endpoint, and the machines cost money.
        authorize(principal, "node.manage_secrets", Resource(kind="node"))
    if previous and old and (not new or new.location != old.location):
        await require_no_instances(context, previous)
    if not new or (previous and old and old.request == new.request):
        yield pool.model_copy(update={"machine_type": previous.machine_type if previous and new else None})
        return
    if await context.secrets.get_version(new.credential) is None:
        hint = f"Store ACCESS_KEY_ID:SECRET_ACCESS_KEY with `iarnet env secrets set {new.credential}`."
        raise NotFound(f"Secret {new.credential!r} not found.", where="cloud.credential", hint=hint)
    async with assign_credentials(context, [new.credential], CredentialScope(purpose="node"), f"pool {pool.name}"):
        vendor = CloudVendor(pool.name, new, context.secrets, context.owner)
        visible = {each.id for each in await vendor.list_instances()}
        running = [each for each in previous.machines if each.state == "ready"] if previous else []
        if lost := [each.name for each in running if each.instance_id not in visible]:
            hint = "Use a credential of the same account."
            raise Conflict(f"The credential does not see machine {lost[0]}.", where="cloud.credential", hint=hint)
        yield pool.model_copy(update={"machine_type": await vendor.describe_type()})


async def require_no_instances(context: ApiContext, pool: Pool) -> None:
    """Raise `Conflict` if a pool has machines. Destroy its orphans, which nothing would look for afterwards."""
    if not pool.machines:
        # A closed account must not make the pool permanent.
        with suppress(ProviderError, NotFound, InvalidInput):
            await destroy_orphans(context.store, context.secrets, context.owner, pool)
    (await context.store.pools.get(pool.name)).require_no_machines()


async def describe_pools(context: ApiContext, pools: Sequence[Pool]) -> list[PoolStatus]:
    """Return pools with their providers, and the cost of their machines."""
    states, now_ms = await context.store.providers.list_states(), to_milliseconds(context.clock())
    month = UsageFilter(period=Period(get_month(now_ms).start_ms, now_ms))
    usage = await context.store.costs.sum_usage(month, "machine") if any(pool.cloud for pool in pools) else ()
    return [_describe_pool(pool, states, usage) for pool in pools]


def _describe_pool(pool: Pool, states: Sequence[ProviderState], usage: Sequence[UsageSum]) -> PoolStatus:
    costs = (each.rate.measure(each.duration_ms).cost for each in usage if each.key.title == pool.name)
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
        monthly_cost=round_amount(sum(costs, Fraction())),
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


async def _list_nodes(context: ApiContext) -> list[PoolNode]:
    """Return this node and its verified peers."""
    own = PoolNode(id=context.membership.node_id if context.membership else "", name=context.node)
    peers = (peer.info for peer in await context.store.peers.list_peers(context.node) if peer.verified)
    return [own, *(PoolNode(id=peer.id, name=peer.name) for peer in peers if peer.id != own.id)]


def _find_node(key: str, known: Sequence[PoolNode], former: Sequence[PoolNode]) -> PoolNode:
    for nodes in (known, former):
        found = [node for node in nodes if node.id == key] or [node for node in nodes if node.name == key]
        if len(found) > 1:
            hint = f"Use an ID: {', '.join(node.id for node in found[:10])}."
            raise Conflict(f"{len(found)} nodes are named {key!r}.", where="nodes", hint=hint)
        if found:
            return found[0]
    raise NotFound(f"Node {key!r} not found.", where="nodes", hint="List the members with `iarnet network peers ls`.")
