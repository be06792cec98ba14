"""Allocations: capacity that is held without an instance (decision 0154)."""

from iarnet.models.base import Timestamp, Value

MAX_ALLOCATION_S = 365 * 86400

ALLOCATION_IMAGE = "scratch"
"""The image in an allocation's spec. It is Docker's name for the empty image, and is never pulled or started."""

_NAME_PREFIX = "iarnet-allocation-"


class AllocationTerms(Value):
    """The timeout, duration and expiry of a row of the kind `allocation`.

    Attributes:
        requester_id: On whose behalf it was requested, if the request says so. It is not verified.
        task_type: The requester's description of the work. It does not affect placement.
        timeout_s: How long it may wait for capacity, each time that it has to.
        duration_s: How long it lasts from its first assignment.
        waiting_since: When it was requested, or last lost its capacity.
        granted_at: When its capacity was first confirmed. From then on, a move does not change `expires_at`.
        renew_until: The expiry of a renewal that the owner has yet to confirm.
    """

    request_id: str
    requester_id: str = ""
    task_type: str = ""
    preferred_models: tuple[str, ...] = ()
    timeout_s: float
    duration_s: float
    waiting_since: Timestamp
    granted_at: Timestamp | None = None
    expires_at: Timestamp | None = None
    renew_until: Timestamp | None = None


def build_allocation_name(allocation_id: str) -> str:
    """Return an allocation's name in the ledger.

    It is the same for every attempt, so an allocation that returns to an owner takes over what it left there.
    """
    return f"{_NAME_PREFIX}{allocation_id}"


def is_allocation_name(name: str) -> bool:
    """Return whether a name within the application of tasks stands for an allocation."""
    return name.startswith(_NAME_PREFIX)
