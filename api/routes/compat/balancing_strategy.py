"""The `/api/balancing-strategy` routes of the unversioned compatibility API, which name the placement policy."""

from typing import Annotated, Literal, get_args

from fastapi import Body
from pydantic import Field

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import require
from api.router import Router
from api.routes import scheduler
from iarnet.models.base import Value
from iarnet.models.scheduler import POLICY_NAMES

router = Router(prefix="/api/balancing-strategy", tags=["compat"])

BalancingStrategy = Literal[
    "Default",
    "FirstFit",
    "BinPack",
    "RoundRobin",
    "LeastLoaded",
    "Weighted",
    "Geographic",
    "Random",
    "Performance",
    "Cost",
    "Energy",
]
_POLICIES = {name.title().replace("-", ""): name for name in POLICY_NAMES}
_STRATEGIES = {_POLICIES[strategy]: strategy for strategy in get_args(BalancingStrategy)}


class CompatBalancing(Value):
    """The node's placement policy."""

    strategy: BalancingStrategy = Field(examples=["LeastLoaded"])


@router.get(
    "",
    operation_id="compatGetBalancingStrategy",
    summary="Get the balancing strategy",
    responses=error_responses(),
    dependencies=[require("provider.read", "provider")],
)
async def get_balancing_strategy(context: ContextDep) -> CompatBalancing:
    """Return the node's placement policy."""
    return CompatBalancing(strategy=_STRATEGIES[(await scheduler.get_scheduler(context)).policy])


@router.put(
    "",
    operation_id="compatSetBalancingStrategy",
    summary="Set the balancing strategy",
    responses=error_responses(),
    dependencies=[require("provider.manage", "provider")],
)
async def set_balancing_strategy(
    body: Annotated[CompatBalancing, Body(examples=[{"strategy": "LeastLoaded"}])], context: ContextDep
) -> CompatBalancing:
    """Set the node's placement policy."""
    await scheduler.set_policy(scheduler.PolicyBody(policy=_POLICIES[body.strategy]), context)
    return body
