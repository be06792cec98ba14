"""Routes that create, list, stop, start and remove GPU claims."""

from typing import Annotated

from fastapi import Body, Depends, Query

from api.deps import ContextDep
from api.errors import error_responses
from api.idempotency import IdempotencyKeyDep
from api.model_bindings import require_known_models
from api.permissions import PrincipalDep, ProjectDep, VisibleProjectsDep, require
from api.router import Router
from api.routes.tasks import TasksDep, authorize_removal, authorize_specs
from api.secret_scope import SecretScopeDep
from api.validation.git_sources import resolve_task_source
from iarnet.errors import AlreadyExists, Conflict, InsufficientCapacity, NotFound, PortTaken, QuotaExceeded
from iarnet.models.base import Value
from iarnet.models.claim import Claim, ClaimChanges, ClaimSubmission
from iarnet.models.task import TaskId
from iarnet.tasks.claims import ClaimService

router = Router(prefix="/api/v1/claims", tags=["claims"])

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
    context: ContextDep,
) -> Claim:
    """Queue a container that is kept running until it is stopped. One that can never fit is refused."""
    authorize_specs(principal, [submission.spec.container], project)
    require_known_models(context, submission.spec.container.models)
    container = await resolve_task_source(scope, submission.spec.container)
    spec = submission.spec.model_copy(update={"container": container})
    return await claims.create(spec, principal.name, key, project=project)


@router.get(
    "", operation_id="listClaims", summary="List claims", responses=error_responses(Conflict), dependencies=_READ
)
async def list_claims(
    claims: ClaimsDep,
    projects: VisibleProjectsDep,
    finished: Annotated[
        bool | None, Query(description="Only claims that have, or have not, stopped or failed.")
    ] = None,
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
    "/{claim_id}/stop",
    operation_id="stopClaim",
    summary="Stop a claim",
    status_code=202,
    responses=error_responses(NotFound, Conflict),
    dependencies=_MANAGE,
)
async def stop_claim(claim_id: TaskId, claims: ClaimsDep) -> Claim:
    """Remove its container, and free its capacity. It keeps its home directory, ports and output."""
    return await claims.stop(claim_id)


@router.post(
    "/{claim_id}/start",
    operation_id="startClaim",
    summary="Start a claim again",
    status_code=202,
    responses=error_responses(NotFound, Conflict, InsufficientCapacity, QuotaExceeded),
    dependencies=[*_MANAGE, require("task.run", "task")],
)
async def start_claim(
    claim_id: TaskId, claims: ClaimsDep, principal: PrincipalDep, body: ClaimChanges | None = None
) -> Claim:
    """Queue a stopped or failed claim, with a new TTL. One that waits or runs is unchanged; while it stops: 409."""
    claim = await claims.get(claim_id)
    authorize_specs(principal, [claim.spec.container], claim.project)
    return await claims.start(claim_id, body.storage_bytes if body else None)


@router.delete(
    "/{claim_id}",
    operation_id="removeClaim",
    summary="Remove a claim",
    status_code=204,
    responses=error_responses(NotFound, Conflict),
    dependencies=_MANAGE,
)
async def remove_claim(claim_id: TaskId, claims: ClaimsDep, principal: PrincipalDep) -> None:
    """Stop a claim, and delete it with its home directory. If it still runs 30 s after its grace period: 409.

    Another user's claim also needs `app.exec`.
    """
    await authorize_removal(claims.tasks, principal, (await claims.get(claim_id)).id)
    await claims.remove(claim_id)
