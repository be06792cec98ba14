"""Routes that show and set the quotas of projects."""

from typing import Annotated

from fastapi import Body

from api.context import ApiContext
from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import VisibleProjectsDep, require
from api.router import Router
from iarnet.errors import NotFound
from iarnet.models.base import Value
from iarnet.models.project import ProjectName
from iarnet.models.quota import Quota, QuotaStatus

router = Router(prefix="/api/v1", tags=["quotas"])

_READ = [require("quota.read", "project")]
_MANAGE = [require("quota.manage", "project")]
_EXAMPLE = {"cpu_millis": 8000, "memory_bytes": 17179869184, "gpu_millis": 2000, "monthly_spend": 250}


class QuotaList(Value):
    """The quota and use of each project, ordered by project."""

    quotas: list[QuotaStatus]


@router.get(
    "/quotas",
    operation_id="listQuotas",
    summary="List quotas",
    responses=error_responses(NotFound),
    dependencies=_READ,
)
async def list_quotas(context: ContextDep, projects: VisibleProjectsDep) -> QuotaList:
    """Return the limits and the use of the caller's projects, including those without limits."""
    return QuotaList(quotas=await context.store.quotas.list_statuses(projects))


@router.get(
    "/projects/{project}/quota",
    operation_id="getQuota",
    summary="Get a project's quota",
    responses=error_responses(NotFound),
    dependencies=_READ,
)
async def get_quota(project: ProjectName, context: ContextDep) -> QuotaStatus:
    """Return a project's limits and its use."""
    return await context.store.quotas.get_status(project)


@router.put(
    "/projects/{project}/quota",
    operation_id="setQuota",
    summary="Set a project's quota",
    responses=error_responses(NotFound),
    dependencies=_MANAGE,
)
async def set_quota(
    project: ProjectName, quota: Annotated[Quota, Body(examples=[_EXAMPLE])], context: ContextDep
) -> QuotaStatus:
    """Replace all limits of a project. If its use is above one of them, work is stopped after the grace period."""
    await context.store.quotas.save(project, quota)
    _reload_rate_limits(context, project)
    return await context.store.quotas.get_status(project)


@router.delete(
    "/projects/{project}/quota",
    operation_id="deleteQuota",
    summary="Remove a project's quota",
    status_code=204,
    responses=error_responses(NotFound),
    dependencies=_MANAGE,
)
async def delete_quota(project: ProjectName, context: ContextDep) -> None:
    """Remove all limits of a project. It succeeds if there are none."""
    await context.store.quotas.save(project, Quota())
    _reload_rate_limits(context, project)


def _reload_rate_limits(context: ApiContext, project: str) -> None:
    if context.inference:
        context.inference.meter.reload_limits(project)
