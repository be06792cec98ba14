"""Request and response bodies of the routes for pools."""

from typing import Annotated

from pydantic import Field, StringConstraints

from api.schemas.requests import NameOrTitle
from iarnet.models.base import Value
from iarnet.models.pool import Pool
from iarnet.models.provider import ProviderStatus
from iarnet.models.resources import Resources

_Reference = Annotated[str, StringConstraints(pattern=r"^[^\x00-\x1f]+$", max_length=253)]


class PoolBody(Value):
    """The members of a pool. `nodes` are names or IDs, and `providers` are IDs. At least one member is required."""

    description: Annotated[str, StringConstraints(pattern=r"^[^\x00-\x1f]*$", max_length=200)] = ""
    nodes: tuple[_Reference, ...] = Field(default=(), max_length=1000)
    providers: tuple[_Reference, ...] = Field(default=(), max_length=1000)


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
    """

    members: tuple[PoolMember, ...]
    missing: tuple[str, ...]
    total_resources: Resources
    free_resources: Resources


class PoolList(Value):
    """List of pools."""

    pools: list[PoolStatus]
