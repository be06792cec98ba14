"""Routes that create, list, release and remove GPU claims."""

from typing import Annotated

from fastapi import APIRouter, Body, Depends, Query

from api.errors import error_responses
from api.idempotency import IdempotencyKeyDep
from api.permissions import PrincipalDep, ProjectDep, VisibleProjectsDep, require
from api.routes.tasks import TasksDep, authorize_specs
from api.secret_scope import SecretScopeDep
from api.validation.git_sources import resolve_task_source
from iarnet.errors import AlreadyExists, Conflict, InsufficientCapacity, NotFound, PortTaken, QuotaExceeded
from iarnet.models.base import Value
from iarnet.models.claim import Claim, ClaimSubmission
from iarnet.models.task import TaskId
from iarnet.tasks.claims import ClaimService

router = APIRouter(prefix="/api/v1/claims", tags=["claims"])

MAX_LISTED_CLAIMS = 1000

_READ = [require("task.read", "task")]
_MANAGE = [require("task.manage", "task")]
_EXAMPLE = {
    "spec": {
        "container": {"image": "busybox:stable", "command": ["httpd", "-f", "-p", "8888"]},
        "ports": [{"port": 8888}],
        "ttl_s": 28800,
    }
}


class ClaimList(Value):
    """List of claims."""

    claims: list[Claim]


async def _get_claim_service(tasks: TasksDep) -> ClaimService:
    return ClaimService(tasks)


ClaimsDep = Annotated[ClaimService, Depends(_get_claim_service)]


@router.post(
    "",
    operation_id="createClaim",
    summary="Create a claim",
    status_code=202,
    responses=error_responses(NotFound, AlreadyExists, InsufficientCapacity, QuotaExceeded, PortTaken),
    dependencies=[require("task.run", "task")],
)
async def create_claim(
    submission: Annotated[ClaimSubmission, Body(examples=[_EXAMPLE])],
    claims: ClaimsDep,
    principal: PrincipalDep,
    project: ProjectDep,
    key: IdempotencyKeyDep,
    scope: SecretScopeDep,
) -> Claim:
    """Queue a container that is kept running until it is released. One that can never fit is refused."""
    authorize_specs(principal, [submission.spec.container], project)
    container = await resolve_task_source(scope, submission.spec.container)
    spec = submission.spec.model_copy(update={"container": container})
    return await claims.create(spec, principal.name, key, project=project)


@router.get(
    "", operation_id="listClaims", summary="List claims", responses=error_responses(Conflict), dependencies=_READ
)
async def list_claims(
    claims: ClaimsDep,
    projects: VisibleProjectsDep,
    finished: Annotated[bool | None, Query(description="Only claims that are, or are not, in a final phase.")] = None,
    limit: Annotated[int, Query(ge=1, le=MAX_LISTED_CLAIMS)] = MAX_LISTED_CLAIMS,
) -> ClaimList:
    """Return claims, newest first. Their change notices have the kind `task`."""
    return ClaimList(claims=await claims.list_claims(limit, is_finished=finished, projects=projects))


@router.get(
    "/{claim_id}",
    operation_id="getClaim",
    summary="Get a claim",
    responses=error_responses(NotFound, Conflict),
    dependencies=_READ,
)
async def get_claim(claim_id: TaskId, claims: ClaimsDep) -> Claim:
    """Return a claim. The output of its containers is at `/api/v1/tasks/{task_id}/logs`, under the same ID."""
    return await claims.get(claim_id)


@router.post(
    "/{claim_id}/release",
    operation_id="releaseClaim",
    summary="Release a claim",
    status_code=202,
    responses=error_responses(NotFound, Conflict),
    dependencies=_MANAGE,
)
async def release_claim(claim_id: TaskId, claims: ClaimsDep) -> Claim:
    """Stop and remove its container, and free its capacity. The claim and its output stay for `tasks.retention`."""
    return await claims.release(claim_id)


@router.delete(
    "/{claim_id}",
    operation_id="removeClaim",
    summary="Remove a claim",
    status_code=204,
    responses=error_responses(NotFound, Conflict),
    dependencies=_MANAGE,
)
async def remove_claim(claim_id: TaskId, claims: ClaimsDep) -> None:
    """Release a claim, wait for it, and delete it. If it has not ended 30 s after its grace period: 409."""
    await claims.remove(claim_id)
