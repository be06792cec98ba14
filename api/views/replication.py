"""The members of replicated resources, as the views of resources and applications show them."""

import asyncio
from contextlib import suppress

from api.context import ApiContext
from iarnet.data.resources.changes import find_resource_app
from iarnet.data.resources.replication import list_member_names
from iarnet.data.resources.replication_monitor import ReplicationMonitor
from iarnet.errors import NotFound
from iarnet.models.app import App
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.problem import Problem
from iarnet.models.replication import ReplicationReport
from iarnet.models.resource_type import RESOURCE_COMPONENT, ReplicationTemplate
from iarnet.planning.drift import CHANGING_STATUSES

_CHECK_TIMEOUT_S = 8.0


async def load_replication_report(
    context: ApiContext, resource: ManagedResource, app: App | None
) -> ReplicationReport | None:
    """Return the report on a resource's members, or None if it has none that run.

    A problem that was recorded before the last change ended is checked again, because changes restart members.
    """
    monitor = ReplicationMonitor(context.store, context.providers, context.resource_catalog, context.clock)
    if not (app and app.revision and monitor.is_watched(resource)) or app.status == "stopped":
        return None
    report = resource.replication
    count = resource.settings.get("replicas")
    is_doubtful = not report or len(report.members) != count
    is_doubtful = is_doubtful or bool(report and report.checked_at < app.updated_at and report.describe_problem())
    if is_doubtful and app.status not in CHANGING_STATUSES:
        with suppress(TimeoutError, NotFound):
            async with asyncio.timeout(_CHECK_TIMEOUT_S):
                report = (await monitor.check(resource.name)).replication
    return report.mark_if_stale(context.clock()) if report else None


def explain_replication(name: str, report: ReplicationReport) -> tuple[Problem, ...]:
    """Return the problem of a replicated resource, if it has one."""
    if not (message := report.describe_problem()):
        return ()
    if report.is_stale:
        code, remedy = "stale-replication-status", "Check the node with `iarnet doctor`."
    elif report.accepts_writes:
        code, remedy = "member-missing", f"Bring its machine back, or see `iarnet logs {name}`."
    else:
        code, remedy = "writes-refused", f"Bring the missing members' machines back, or see `iarnet logs {name}`."
    return (Problem(code=code, component=RESOURCE_COMPONENT, message=message, remedy=remedy),)


async def find_replication_template(
    context: ApiContext, app: str, component: str | None
) -> ReplicationTemplate | None:
    """Return the `replication` section of a resource's type, if `component` is the address of its members."""
    resource = await context.store.resources.find(app) if component == RESOURCE_COMPONENT else None
    if resource and await find_resource_app(context.store, app) and await list_member_names(context.store, app):
        return context.resource_catalog.get_type_of(resource).replication
    return None
