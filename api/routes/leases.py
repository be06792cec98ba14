"""Routes that show and end the leases of other members on this node's providers."""

from typing import Annotated

from fastapi import Depends

from api.context import require_leader
from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import PrincipalDep, require
from api.router import Router
from iarnet.errors import Conflict, NotFound, ProviderError, StoreUnavailable
from iarnet.federation.sharing.leases import LeaseService
from iarnet.models.base import PlainText, Value
from iarnet.models.sharing import PeerLeaseStatus

router = Router(prefix="/api/v1/leases", tags=["leases"])

_ERRORS = error_responses(NotFound, Conflict, ProviderError, StoreUnavailable)
_MANAGE = [require("lease.manage", "lease")]


class LeaseList(Value):
    """List of leases."""

    leases: list[PeerLeaseStatus]


async def _get_leases(context: ContextDep) -> LeaseService:
    return require_leader(context.leases)


_LeasesDep = Annotated[LeaseService, Depends(_get_leases)]


@router.get(
    "",
    operation_id="listLeases",
    summary="List leases",
    responses=error_responses(Conflict, StoreUnavailable),
    dependencies=[require("lease.read", "lease")],
)
async def list_leases(leases: _LeasesDep) -> LeaseList:
    """Return the applications that other members run here, and those that were evicted or have left volumes."""
    return LeaseList(leases=await leases.list_statuses())


@router.put(
    "/{lease_id}/eviction",
    operation_id="evictLease",
    summary="Evict an application",
    responses=_ERRORS,
    dependencies=_MANAGE,
)
async def evict_lease(lease_id: PlainText, leases: _LeasesDep, principal: PrincipalDep) -> PeerLeaseStatus:
    """Remove the application's instances, keep its volumes, and refuse it from now on.

    If `is_cleaned_up` is false after 25 seconds, the removal continues in the background.
    """
    return await leases.evict(lease_id, principal.name)


@router.delete(
    "/{lease_id}/eviction",
    operation_id="readmitLease",
    summary="Readmit an evicted application",
    status_code=204,
    responses=_ERRORS,
    dependencies=_MANAGE,
)
async def readmit_lease(lease_id: PlainText, leases: _LeasesDep, principal: PrincipalDep) -> None:
    """Let the application's controller deploy it here again."""
    await leases.readmit(lease_id, principal.name)


@router.delete(
    "/{lease_id}/volumes",
    operation_id="deleteLeaseVolumes",
    summary="Delete the volumes of an ended lease",
    status_code=204,
    responses=_ERRORS,
    dependencies=[require("volume.delete", "lease")],
)
async def delete_lease_volumes(lease_id: PlainText, leases: _LeasesDep, principal: PrincipalDep) -> None:
    """Delete the volumes with their data. The lease disappears unless it was evicted."""
    await leases.delete_volumes(lease_id, principal.name)
