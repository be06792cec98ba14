"""The compatibility route that reports the status and usage of all applications."""

from typing import Annotated

from fastapi import Query

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import VisibleProjectsDep, require
from api.router import Router
from api.views.app_status import ApplicationStatus, load_app_statuses

router = Router(tags=["compat"])


@router.get(
    "/api/status",
    operation_id="compatApplicationStatuses",
    summary="List the status of all applications",
    response_model_exclude_none=True,
    responses=error_responses(),
    dependencies=[require("app.read", "app")],
)
async def list_app_statuses(
    context: ContextDep,
    projects: VisibleProjectsDep,
    logs: Annotated[int, Query(ge=0, le=50, description="The number of recent events for each application.")] = 5,
) -> list[ApplicationStatus]:
    """Return the status, uptime, usage and health of every application, as last recorded.

    Volumes are measured in the background, at most every 5 minutes. Storage is absent until that has finished.
    The applications that run resources are left out.
    """
    return await load_app_statuses(context, events_per_app=logs, projects=projects)
