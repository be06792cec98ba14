"""The tokens that models have processed, including those that this process has not stored yet."""

from collections.abc import Sequence

from api.context import ApiContext
from iarnet.models.access import Principal
from iarnet.models.cost import UsageFilter, get_month, to_milliseconds
from iarnet.models.project import ProjectFilter
from iarnet.models.token_usage import ModelUsage


async def flush_model_usage(context: ApiContext) -> None:
    """Store this process's counts, so that a report includes the requests that have just ended."""
    if context.inference:
        await context.inference.meter.flush()


async def list_monthly_usage(
    context: ApiContext, principal: Principal, *, projects: ProjectFilter = None, model: str | None = None
) -> Sequence[ModelUsage]:
    """Return the usage in the current calendar month (UTC) that the caller's cost report has, within `projects`."""
    await flush_model_usage(context)
    selection = UsageFilter(
        period=get_month(to_milliseconds(context.clock())),
        projects=principal.restrict(projects=projects).list_projects("cost.read"),
        includes_lent=projects is None and principal.is_allowed("lease.read"),
    )
    return await context.store.costs.sum_tokens(selection, model)
