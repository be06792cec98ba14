"""Routes that report the current and past usage of applications, tasks and providers."""

from typing import Annotated

from fastapi import Query

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import VisibleProjectsDep, require
from api.router import Router
from api.routes.providers import get_provider
from api.views.usage import (
    AppUsage,
    AppUsageList,
    ProviderUsage,
    TaskUsageList,
    UsageGrouping,
    UsageHistory,
    build_app_usage,
    build_history,
    build_provider_usage,
    build_task_usage,
    iterate_app_usage,
    list_step_starts,
    load_current_usage,
)
from iarnet.errors import NotFound
from iarnet.models.base import AppName, PlainText
from iarnet.models.usage import UsageRange
from iarnet.monitoring.lost_providers import load_reported_records

router = Router(prefix="/api/v1", tags=["usage"])

RangeQuery = Annotated[UsageRange, Query(alias="range", description="How far back to look.")]


@router.get(
    "/usage",
    operation_id="listAppUsage",
    summary="List the usage of all applications",
    responses=error_responses(),
    dependencies=[require("app.read", "app")],
)
async def list_app_usage(context: ContextDep, projects: VisibleProjectsDep) -> AppUsageList:
    """Return the current usage of every application."""
    found = iterate_app_usage(context.store, context.clock(), projects)
    return AppUsageList(apps=[usage async for _, _, usage in found])


@router.get(
    "/usage/tasks",
    operation_id="listTaskUsage",
    summary="List the usage of running tasks",
    responses=error_responses(),
    dependencies=[require("task.read", "task")],
)
async def list_task_usage(context: ContextDep, projects: VisibleProjectsDep) -> TaskUsageList:
    """Return the reservation and the current usage of every running task."""
    store, now = context.store, context.clock()
    tasks = await store.tasks.list_tasks(["running"], projects=projects)
    return TaskUsageList(tasks=build_task_usage(tasks, await load_current_usage(store, now), now))


@router.get(
    "/apps/{app}/usage",
    operation_id="getAppUsage",
    summary="Get an application's usage",
    responses=error_responses(NotFound),
    dependencies=[require("app.read", "app")],
)
async def get_app_usage(app: AppName, context: ContextDep) -> AppUsage:
    """Return the current usage of an application and its components, and each instance's uptime and restarts."""
    store, now = context.store, context.clock()
    await store.apps.get(app)
    return build_app_usage(
        app, await load_reported_records(store, app), await load_current_usage(store, now, app), now
    )


@router.get(
    "/apps/{app}/usage/history",
    operation_id="getAppUsageHistory",
    summary="Get an application's usage history",
    responses=error_responses(NotFound),
    dependencies=[require("app.read", "app")],
)
async def get_app_usage_history(
    app: AppName, context: ContextDep, span: RangeQuery = "1h", by: UsageGrouping = "component"
) -> UsageHistory:
    """Return a series for each component or replica. Requests are known only per component."""
    await context.store.apps.get(app)
    starts = list_step_starts(span, context.clock())
    return build_history(await context.store.usage.list_app_history(app, starts.step, starts.start), starts, by)


@router.get(
    "/providers/{provider_id}/usage",
    operation_id="getProviderUsage",
    summary="Get a provider's usage",
    responses=error_responses(NotFound),
    dependencies=[require("provider.read", "provider")],
)
async def get_provider_usage(provider_id: PlainText, context: ContextDep) -> ProviderUsage:
    """Return the current usage of a provider's machine, and of this node's instances on it."""
    await get_provider(provider_id, context)
    return build_provider_usage(provider_id, await context.store.usage.list_reports(), context.clock())


@router.get(
    "/providers/{provider_id}/usage/history",
    operation_id="getProviderUsageHistory",
    summary="Get a provider's usage history",
    responses=error_responses(NotFound),
    dependencies=[require("provider.read", "provider")],
)
async def get_provider_usage_history(
    provider_id: PlainText, context: ContextDep, span: RangeQuery = "1h"
) -> UsageHistory:
    """Return the series `applications` and, if the provider can measure it, `machine`."""
    await get_provider(provider_id, context)
    starts = list_step_starts(span, context.clock())
    return build_history(
        await context.store.usage.list_provider_history(provider_id, starts.step, starts.start), starts
    )
