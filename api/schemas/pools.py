"""Request and response bodies of the routes for pools."""

from decimal import Decimal
from typing import Annotated

from pydantic import Field, StringConstraints

from api.schemas.requests import NameOrTitle
from iarnet.models.base import Value
from iarnet.models.cloud import CloudSettings
from iarnet.models.pool import Pool
from iarnet.models.provider import ProviderStatus
from iarnet.models.resources import Resources

_Reference = Annotated[str, StringConstraints(pattern=r"^[^\x00-\x1f]+$", max_length=253)]


class PoolBody(Value):
    """The members of a pool. `nodes` are names or IDs, and `providers` are IDs.

    A pool needs a member, or `cloud`. Only an administrator may set, change or remove `cloud`.
    """

    description: Annotated[str, StringConstraints(pattern=r"^[^\x00-\x1f]*$", max_length=200)] = ""
    nodes: tuple[_Reference, ...] = Field(default=(), max_length=1000)
    providers: tuple[_Reference, ...] = Field(default=(), max_length=1000)
    cloud: CloudSettings | None = None


class CreatePoolBody(PoolBody):
    """A new pool."""

    name: NameOrTitle


class PoolMember(Value):
    """A provider in a pool. It is not counted while it is inactive, or if another one stands for its machine."""

    provider_id: str
    node: str
    status: ProviderStatus
    is_counted: bool
    total_resources: Resources
    free_resources: Resources


class PoolStatus(Pool):
    """A pool with its current providers and their summed capacity.

    Attributes:
        missing: The nodes and providers of the pool that currently offer nothing to this node.
        total_resources: The sum over the counted members. A peer counts with the share that it offers.
        monthly_cost: What its machines have cost in this calendar month (UTC), including destroyed ones.
    """

    members: tuple[PoolMember, ...]
    missing: tuple[str, ...]
    total_resources: Resources
    free_resources: Resources
    monthly_cost: Decimal = Field(examples=["12.500000"])


class PoolList(Value):
    """List of pools."""

    pools: list[PoolStatus]
