"""Routes that report the availability of applications."""

from typing import Annotated

from fastapi import Query

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import VisibleProjectsDep, require
from api.router import Router
from api.views.availability import AvailabilityList, AvailabilityReport, build_availability_report, list_availability
from iarnet.errors import NotFound
from iarnet.models.availability import AvailabilityWindow
from iarnet.models.base import AppName

router = Router(prefix="/api/v1", tags=["usage"])

_WindowQuery = Annotated[AvailabilityWindow, Query(description="How far back to look.")]


@router.get(
    "/availability",
    operation_id="listAvailability",
    summary="List the availability of all applications",
    responses=error_responses(),
    dependencies=[require("app.read", "app")],
)
async def list_app_availability(
    context: ContextDep, projects: VisibleProjectsDep, window: _WindowQuery = "24h"
) -> AvailabilityList:
    """Return every application's availability by time and by requests."""
    apps = await context.store.apps.list(projects=projects)
    return AvailabilityList(apps=await list_availability(context.store, apps, window, context.clock()))


@router.get(
    "/apps/{app}/availability",
    operation_id="getAppAvailability",
    summary="Get an application's availability",
    responses=error_responses(NotFound),
    dependencies=[require("app.read", "app")],
)
async def get_app_availability(app: AppName, context: ContextDep, window: _WindowQuery = "24h") -> AvailabilityReport:
    """Return an application's availability by time and by requests, in total and period by period."""
    return await build_availability_report(context.store, await context.store.apps.get(app), window, context.clock())
