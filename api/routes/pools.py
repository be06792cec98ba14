"""Routes that create, list, change and delete pools."""

from typing import Annotated

from fastapi import Body, Response

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import PrincipalDep, require
from api.router import Router
from api.schemas.pools import CreatePoolBody, PoolBody, PoolList, PoolStatus
from api.views.pools import check_cloud, describe_pools, list_pool_apps, require_no_instances, resolve_pool
from iarnet.errors import AlreadyExists, Conflict, NotFound, ProviderRefused, ProviderUnavailable
from iarnet.models.base import ComponentName

router = Router(prefix="/api/v1/pools", tags=["pools"])

_READ = [require("provider.read", "provider")]
_MANAGE = [require("provider.manage", "provider")]
_EXAMPLE = {"description": "Machines for training", "nodes": ["rack-1", "rack-2"]}


@router.get("", operation_id="listPools", summary="List pools", responses=error_responses(), dependencies=_READ)
async def list_pools(context: ContextDep) -> PoolList:
    """Return all pools with their summed capacity, ordered by name."""
    return PoolList(pools=await describe_pools(context, await context.store.pools.list_pools()))


@router.post(
    "",
    operation_id="createPool",
    summary="Create a pool",
    status_code=201,
    responses=error_responses(NotFound, AlreadyExists, Conflict, ProviderRefused, ProviderUnavailable),
    dependencies=_MANAGE,
)
async def create_pool(
    body: Annotated[CreatePoolBody, Body(examples=[{"name": "training", **_EXAMPLE}])],
    context: ContextDep,
    principal: PrincipalDep,
    response: Response,
) -> PoolStatus:
    """Create a pool from nodes and providers that this node knows, or from machines that it creates on demand."""
    pool = await resolve_pool(context, body.name, body, principal.name)
    async with check_cloud(context, principal, pool) as pool:
        await context.store.pools.create(pool)
    response.headers["Location"] = f"{router.prefix}/{pool.name}"
    return (await describe_pools(context, [pool]))[0]


@router.get(
    "/{pool}", operation_id="getPool", summary="Get a pool", responses=error_responses(NotFound), dependencies=_READ
)
async def get_pool(pool: ComponentName, context: ContextDep) -> PoolStatus:
    """Return a pool with its providers and their summed capacity."""
    return (await describe_pools(context, [await context.store.pools.get(pool)]))[0]


@router.put(
    "/{pool}",
    operation_id="updatePool",
    summary="Change a pool",
    responses=error_responses(NotFound, Conflict, ProviderRefused, ProviderUnavailable),
    dependencies=_MANAGE,
)
async def update_pool(
    pool: ComponentName,
    body: Annotated[PoolBody, Body(examples=[_EXAMPLE])],
    context: ContextDep,
    principal: PrincipalDep,
) -> PoolStatus:
    """Replace a pool's description, members and cloud settings. What already runs is not moved."""
    previous = await context.store.pools.get(pool)
    changed = await resolve_pool(context, pool, body, principal.name, previous)
    async with check_cloud(context, principal, changed, previous) as changed:
        await context.store.pools.replace(changed)
    return await get_pool(pool, context)


@router.delete(
    "/{pool}",
    operation_id="deletePool",
    summary="Delete a pool",
    status_code=204,
    responses=error_responses(NotFound, Conflict),
    dependencies=_MANAGE,
)
async def delete_pool(pool: ComponentName, context: ContextDep) -> None:
    """Delete a pool, unless it has machines, or an application or unfinished work names it."""
    await require_no_instances(context, await context.store.pools.get(pool))
    if users := await list_pool_apps(context.store, pool):
        app, component = users[0]
        raise Conflict(
            f"Pool {pool} is used by {', '.join(map('/'.join, users))}.",
            where=pool,
            hint=f"Run `iarnet deploy {app} --set {component}.placement.pool=any` first.",
        )
    await context.store.pools.delete(pool)
