"""Routes that create, list, change and delete pools."""

from collections.abc import Sequence
from typing import Annotated

from fastapi import APIRouter, Body, Response

from api.context import ApiContext
from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import PrincipalDep, require
from api.schemas.pools import CreatePoolBody, PoolBody, PoolList, PoolStatus
from api.views.pools import describe_pool, list_pool_apps, resolve_pool
from iarnet.errors import AlreadyExists, Conflict, NotFound
from iarnet.models.base import ComponentName
from iarnet.models.pool import Pool

router = APIRouter(prefix="/api/v1/pools", tags=["pools"])

_READ = [require("provider.read", "provider")]
_MANAGE = [require("provider.manage", "provider")]
_EXAMPLE = {"description": "Machines for training", "nodes": ["rack-1", "rack-2"]}


@router.get("", operation_id="listPools", summary="List pools", responses=error_responses(), dependencies=_READ)
async def list_pools(context: ContextDep) -> PoolList:
    """Return all pools with their summed capacity, ordered by name."""
    return PoolList(pools=await _describe(context, await context.store.pools.list_pools()))


@router.post(
    "",
    operation_id="createPool",
    summary="Create a pool",
    status_code=201,
    responses=error_responses(NotFound, AlreadyExists, Conflict),
    dependencies=_MANAGE,
)
async def create_pool(
    body: Annotated[CreatePoolBody, Body(examples=[{"name": "training", **_EXAMPLE}])],
    context: ContextDep,
    principal: PrincipalDep,
    response: Response,
) -> PoolStatus:
    """Create a pool from nodes and providers that this node knows."""
    pool = await resolve_pool(context, body.name, body, principal.name)
    await context.store.pools.create(pool)
    response.headers["Location"] = f"{router.prefix}/{pool.name}"
    return (await _describe(context, [pool]))[0]


@router.get(
    "/{pool}", operation_id="getPool", summary="Get a pool", responses=error_responses(NotFound), dependencies=_READ
)
async def get_pool(pool: ComponentName, context: ContextDep) -> PoolStatus:
    """Return a pool with its providers and their summed capacity."""
    return (await _describe(context, [await context.store.pools.get(pool)]))[0]


@router.put(
    "/{pool}",
    operation_id="updatePool",
    summary="Change a pool",
    responses=error_responses(NotFound, Conflict),
    dependencies=_MANAGE,
)
async def update_pool(
    pool: ComponentName,
    body: Annotated[PoolBody, Body(examples=[_EXAMPLE])],
    context: ContextDep,
    principal: PrincipalDep,
) -> PoolStatus:
    """Replace a pool's description and members. What already runs is not moved."""
    changed = await resolve_pool(context, pool, body, principal.name, await context.store.pools.get(pool))
    await context.store.pools.replace(changed)
    return (await _describe(context, [changed]))[0]


@router.delete(
    "/{pool}",
    operation_id="deletePool",
    summary="Delete a pool",
    status_code=204,
    responses=error_responses(NotFound, Conflict),
    dependencies=_MANAGE,
)
async def delete_pool(pool: ComponentName, context: ContextDep) -> None:
    """Delete a pool, unless an application or an unfinished task, claim or allocation names it."""
    await context.store.pools.get(pool)
    if users := await list_pool_apps(context.store, pool):
        app, component = users[0]
        raise Conflict(
            f"Pool {pool} is used by {', '.join(map('/'.join, users))}.",
            where=pool,
            hint=f"Run `iarnet deploy {app} --set {component}.placement.pool=any` first.",
        )
    await context.store.pools.delete(pool)


async def _describe(context: ApiContext, pools: Sequence[Pool]) -> list[PoolStatus]:
    states = await context.store.providers.list_states()
    return [describe_pool(pool, states) for pool in pools]
