"""Routes that read and set the node's placement policy."""

from typing import Annotated

from fastapi import Body
from pydantic import Field

from api.context import ApiContext
from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import require
from api.router import Router
from iarnet.models.base import Value
from iarnet.models.scheduler import PolicyName
from iarnet.scheduling.placement.policies import PLACEMENT_POLICIES

router = Router(prefix="/api/v1/scheduler", tags=["providers"])


class PolicyDescription(Value):
    """A placement policy, with the weight of each of its scorers."""

    name: PolicyName
    description: str
    weights: dict[str, float]


class SchedulerStatus(Value):
    """The node's placement policy.

    Attributes:
        policy: The one in effect.
        configured_policy: The setting `scheduler.policy`.
        is_overridden: A policy that was set through the API replaces the configured one, also after a restart.
        policies: All that can be selected.
    """

    policy: PolicyName = Field(examples=["least-loaded"])
    configured_policy: PolicyName
    is_overridden: bool
    policies: list[PolicyDescription]


class PolicyBody(Value):
    """The policy to use."""

    policy: PolicyName


@router.get(
    "",
    operation_id="getScheduler",
    summary="Get the placement policy",
    responses=error_responses(),
    dependencies=[require("provider.read", "provider")],
)
async def get_scheduler(context: ContextDep) -> SchedulerStatus:
    """Return the node's placement policy, and all that can be selected."""
    stored, _ = await context.store.scheduler.read(context.node)
    return _describe(context, stored)


@router.put(
    "/policy",
    operation_id="setSchedulerPolicy",
    summary="Set the placement policy",
    responses=error_responses(),
    dependencies=[require("provider.manage", "provider")],
)
async def set_policy(
    body: Annotated[PolicyBody, Body(examples=[{"policy": "least-loaded"}])], context: ContextDep
) -> SchedulerStatus:
    """Use a policy for all further placements of this node, also after a restart. Nothing that runs is moved."""
    await context.store.scheduler.set_policy(context.node, body.policy)
    return _describe(context, body.policy)


@router.delete(
    "/policy",
    operation_id="resetSchedulerPolicy",
    summary="Reset the placement policy",
    responses=error_responses(),
    dependencies=[require("provider.manage", "provider")],
)
async def reset_policy(context: ContextDep) -> SchedulerStatus:
    """Return to the policy of the setting `scheduler.policy`."""
    await context.store.scheduler.set_policy(context.node, None)
    return _describe(context, None)


def _describe(context: ApiContext, stored: PolicyName | None) -> SchedulerStatus:
    return SchedulerStatus(
        policy=stored or context.configured_policy,
        configured_policy=context.configured_policy,
        is_overridden=stored is not None,
        policies=[
            PolicyDescription(name=name, description=policy.description, weights=dict(policy.weights))
            for name, policy in PLACEMENT_POLICIES.items()
        ],
    )
