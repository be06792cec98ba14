"""The `/api/gpu-claims` routes and the agent's `/api/v1/containers` route of the compatibility API."""

from typing import Annotated

from fastapi import Body, Query

from api.errors import error_responses
from api.permissions import PrincipalDep, ProjectDep, VisibleProjectsDep, require
from api.router import Router
from api.routes.claims import MAX_LISTED_CLAIMS, ClaimsDep
from api.routes.tasks import authorize_removal
from api.schemas.compat_claim import (
    CompatClaim,
    CompatClaimSpec,
    CompatContainer,
    CompatContainerSpec,
    to_compat_claim,
)
from iarnet.errors import (
    Conflict,
    ImageUnavailable,
    InsufficientCapacity,
    NotFound,
    PortTaken,
    ProviderRefused,
    QuotaExceeded,
)
from iarnet.models.task import TaskId

router = Router(tags=["compat"])

_RUN = [require("task.run", "task")]
_READ = [require("task.read", "task")]
_EXAMPLE = {"image": "busybox:stable", "gpuCount": 1, "command": ["sleep", "86400"]}


@router.post(
    "/api/gpu-claims",
    operation_id="compatCreateGpuClaim",
    summary="Create a GPU claim",
    status_code=202,
    responses=error_responses(InsufficientCapacity, QuotaExceeded, PortTaken),
    dependencies=_RUN,
)
async def create_claim(
    body: Annotated[CompatClaimSpec, Body(examples=[_EXAMPLE])],
    claims: ClaimsDep,
    principal: PrincipalDep,
    project: ProjectDep,
) -> CompatClaim:
    """Store a claim in the phase `Pending`. One that can never fit is refused."""
    return to_compat_claim(await claims.create(body.to_spec(), principal.name, project=project))


@router.get(
    "/api/gpu-claims",
    operation_id="compatListGpuClaims",
    summary="List GPU claims",
    responses=error_responses(Conflict),
    dependencies=_READ,
)
async def list_claims(claims: ClaimsDep, projects: VisibleProjectsDep) -> list[CompatClaim]:
    """Return the newest 1,000 claims, newest first."""
    return [to_compat_claim(claim) for claim in await claims.list_claims(MAX_LISTED_CLAIMS, projects=projects)]


@router.get(
    "/api/gpu-claims/{claim_id}",
    operation_id="compatGetGpuClaim",
    summary="Get a GPU claim",
    responses=error_responses(NotFound, Conflict),
    dependencies=_READ,
)
async def get_claim(claim_id: TaskId, claims: ClaimsDep) -> CompatClaim:
    """Return a claim with its status."""
    return to_compat_claim(await claims.get(claim_id))


@router.delete(
    "/api/gpu-claims/{claim_id}",
    operation_id="compatDeleteGpuClaim",
    summary="Delete a GPU claim",
    status_code=204,
    responses=error_responses(NotFound, Conflict),
    dependencies=[require("task.manage", "task")],
)
async def delete_claim(claim_id: TaskId, claims: ClaimsDep, principal: PrincipalDep) -> None:
    """Stop a claim, and delete it with its home directory. If it still runs 30 s after its grace period: 409.

    Another user's claim also needs `app.exec`.
    """
    await authorize_removal(claims.tasks, principal, (await claims.get(claim_id)).id)
    await claims.remove(claim_id)


@router.post(
    "/api/v1/containers",
    operation_id="compatCreateContainer",
    summary="Start a container on this node",
    status_code=201,
    responses=error_responses(InsufficientCapacity, Conflict, ImageUnavailable, ProviderRefused),
    dependencies=_RUN,
)
async def create_container(
    body: Annotated[CompatContainerSpec, Body(examples=[_EXAMPLE])],
    claims: ClaimsDep,
    principal: PrincipalDep,
    project: ProjectDep,
    timeout_s: Annotated[float, Query(ge=0, le=1800, description="Time in which the container must start.")] = 300,
) -> CompatContainer:
    """Create a claim on this node's own engine, and respond once it runs. It does not wait for capacity."""
    claim = await claims.start_here(body.to_container(), principal.name, timeout_s, project)
    return CompatContainer(container_id=claim.status.container_id, claim_id=claim.id)
