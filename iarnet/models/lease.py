"""Leases on a provider's resources."""

from typing import Literal

from iarnet.models.base import Timestamp, Value
from iarnet.models.resources import Resources

HostPort = tuple[int, str]
"""A host port number and its transport, `tcp` or `udp`. Each transport has its own port space."""


class Lease(Value):
    """Resources allocated to an instance.

    A `reserved` lease counts until `expires_at`, which is evaluated on read. An `active` lease counts until it is
    released.
    """

    id: str
    provider_id: str
    app: str
    component: str
    instance: str
    resources: Resources
    state: Literal["reserved", "active"]
    epoch: int = 0
    expires_at: Timestamp | None = None
