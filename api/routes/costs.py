"""Routes that report metered usage and its cost, and advise on savings."""

import asyncio
from typing import Annotated

from fastapi import Depends, Query, Response
from pydantic import AwareDatetime

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import PrincipalDep, SelectedProjectDep, VisibleProjectsDep, require
from api.router import Router
from api.views.model_usage import flush_model_usage
from iarnet.errors import NotFound
from iarnet.models.base import PlainText, Value
from iarnet.models.cost import CostGrouping, UsageFilter
from iarnet.monitoring.metering.advice import CostAdviceList, list_advice
from iarnet.monitoring.metering.csv_export import format_csv
from iarnet.monitoring.metering.reports import (
    CostReport,
    OwnerUsageRecord,
    build_report,
    describe_record,
    resolve_period,
)

router = Router(prefix="/api/v1/costs", tags=["costs"])

_READ = [require("cost.read", "project")]
_ERRORS = error_responses(NotFound)
_CSV_TYPE = "text/csv"
_GROUPING_HELP = (
    "`application` has one row for all of a project's tasks, claims or allocations, and `task` a row for each. "
    "`project` adds each project's statement to the report. "
    "`peer` and `lease` cover only work on peers and for peers, with the owner's figures. "
    "`model` lists the requests and tokens of AI models in `models`."
)

GroupingQuery = Annotated[CostGrouping, Query(description=_GROUPING_HELP)]
LimitQuery = Annotated[int, Query(ge=1, le=10_000, description="The most rows to return.")]


class OwnerUsageRecordList(Value):
    """Owners' records, newest first. With `is_truncated`, the period has older ones."""

    records: list[OwnerUsageRecord]
    is_truncated: bool


async def get_usage_filter(
    context: ContextDep,
    principal: PrincipalDep,
    projects: VisibleProjectsDep,
    selected: SelectedProjectDep,
    start: Annotated[
        AwareDatetime | None, Query(description="Defaults to the start of the month (UTC) in which the period ends.")
    ] = None,
    end: Annotated[AwareDatetime | None, Query(description="Not included. Defaults to now.")] = None,
) -> UsageFilter:
    """Select the requested records that the caller may see. Work for peers has no project, and needs `lease.read`."""
    includes_lent = not selected and principal.is_allowed("lease.read")
    period = resolve_period(start, end, context.clock())
    return UsageFilter(period=period, projects=projects, includes_lent=includes_lent)


UsageFilterDep = Annotated[UsageFilter, Depends(get_usage_filter)]


@router.get("", operation_id="getCostReport", summary="Get a cost report", responses=_ERRORS, dependencies=_READ)
async def get_cost_report(
    context: ContextDep, selection: UsageFilterDep, by: GroupingQuery = "application", limit: LimitQuery = 1000
) -> CostReport:
    """Return the reserved resource-hours of a period and their cost, for the caller's projects."""
    if by == "model":
        await flush_model_usage(context)
    return await build_report(context.store.costs, selection, by, limit)


@router.get(
    "/export",
    operation_id="exportCostReport",
    summary="Export a cost report as CSV",
    response_class=Response,
    responses={200: {"content": {_CSV_TYPE: {"schema": {"type": "string"}}}}, **_ERRORS},
    dependencies=_READ,
)
async def export_cost_report(
    context: ContextDep, selection: UsageFilterDep, by: GroupingQuery = "application"
) -> Response:
    """Return all rows of a report. Text that a spreadsheet could evaluate is escaped."""
    if by == "model":
        await flush_model_usage(context)
    report = await build_report(context.store.costs, selection, by)
    headers = {
        "Content-Disposition": f'attachment; filename="costs-by-{by}-{report.start:%Y-%m-%d}.csv"',
        "X-Content-Type-Options": "nosniff",
    }
    return Response(await asyncio.to_thread(format_csv, report), media_type=_CSV_TYPE, headers=headers)


@router.get(
    "/records",
    operation_id="listOwnerUsageRecords",
    summary="List the usage records of peer leases",
    responses=_ERRORS,
    dependencies=_READ,
)
async def list_owner_usage_records(
    context: ContextDep,
    selection: UsageFilterDep,
    peer: Annotated[PlainText | None, Query(description="A peer's name or ID.")] = None,
    limit: LimitQuery = 100,
) -> OwnerUsageRecordList:
    """Return this node's records of its borrowers' work, and its copies of owners' records of its own work."""
    records = await context.store.costs.list_peer_records(selection, peer, limit + 1)
    return OwnerUsageRecordList(records=[*map(describe_record, records[:limit])], is_truncated=len(records) > limit)


@router.get(
    "/advice",
    operation_id="listCostAdvice",
    summary="List idle and oversized applications",
    responses=_ERRORS,
    dependencies=_READ,
)
async def list_cost_advice(context: ContextDep, projects: VisibleProjectsDep) -> CostAdviceList:
    """Compare the reservations of running applications with their usage in the last seven days."""
    return await list_advice(context.store, projects, context.clock())
