"""The status of managed resources, derived from their applications, health checks and allocations."""

import asyncio
from collections.abc import Sequence
from typing import NamedTuple

from api.context import ApiContext
from api.schemas.resources import ManagedResourceView, ResourceStatus, ResourceTypeView
from api.views.apps import AppView, load_app_views
from api.views.replication import load_replication_report
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.errors import NotFound
from iarnet.models.app import AppStatus
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.replication import ReplicationReport
from iarnet.scheduling.queue.allocation_lifecycle import derive_status

_STATUS_OF_APP: dict[AppStatus, ResourceStatus] = {
    "idle": "pending",
    "importing": "pending",
    "deploying": "deploying",
    "running": "ready",
    "degraded": "unhealthy",
    "stopping": "stopped",
    "stopped": "stopped",
    "failed": "failed",
    "deleting": "deleting",
    "unknown": "unhealthy",
}


class _State(NamedTuple):
    status: ResourceStatus
    message: str = ""
    provider_id: str = ""


async def load_resource_views(context: ApiContext, resources: Sequence[ManagedResource]) -> list[ManagedResourceView]:
    """Return the views of resources, in the same order."""
    store, names = context.store, {each.name for each in resources if each.kind == "template"}
    projects = frozenset(each.project for each in resources)
    apps = [app for app in await store.apps.list(projects) if app.name in names] if names else []
    app_views = {view.name: view for view in await load_app_views(store, apps)}
    bindings = await store.resource_bindings.list_bindings()
    restores = await store.backups.list_restores(projects, is_open=True) if names else []
    restoring = {each.app for each in restores if each.status == "running" and not each.verify_only}
    by_name = {app.name: app for app in apps}
    reports = await asyncio.gather(*(load_replication_report(context, r, by_name.get(r.name)) for r in resources))
    views = []
    for resource, report in zip(resources, reports, strict=True):
        if resource.kind == "capacity":
            state = await _describe_capacity(context, resource)
        elif resource.kind == "template":
            state = _describe_app(resource, app_views.get(resource.name))
            state = _describe_members(state, report) if report else state
            state = state._replace(status="restoring", message="") if resource.name in restoring else state
        else:
            state = _describe_health(resource)
        views.append(
            ManagedResourceView(
                id=resource.name,
                config=resource.settings,
                **resource.model_dump(include={"project", "type", "kind", "url", "allocation_id", "created_at"}),
                **(state._replace(status="deleting", message="") if resource.is_deleting else state)._asdict(),
                bound_apps=tuple(binding.app for binding in bindings if binding.resource == resource.name),
                is_configured=bool(resource.configured_by),
                model=resource.model,
                preparation=resource.preparation,
                replication=report,
                created_by=resource.actor,
            )
        )
    return views


def list_type_views(catalog: ResourceCatalog) -> list[ResourceTypeView]:
    """Return the views of all types, ordered by name."""
    return [
        ResourceTypeView(
            name=name,
            kind=catalog.get_kind(name),
            description=each.description,
            settings=each.settings,
            variables=tuple(each.binding.env),
            has_data=bool(each.volumes),
            is_mounted=each.binding.mount is not None,
            can_rotate=each.has_password,
            is_engine=each.engine is not None,
        )
        for name, each in sorted(catalog.types.items())
    ]


def _describe_app(resource: ManagedResource, app: AppView | None) -> _State:
    provider_id = next((i.provider_id for c in app.components for i in c.instances), "") if app else ""
    if resource.preparation:
        return _State("deploying", resource.preparation.describe(), provider_id)
    if app is None:
        return _State("pending", f"If it stays undeployed, run `iarnet resources set {resource.name}`.")
    status = _STATUS_OF_APP[app.status]
    if resource.is_upgrading:
        message = f"It is being upgraded. If that has stopped, run `iarnet resources set {resource.name}`."
        return _State("deploying", message, provider_id)
    failure = app.deployment.failure if app.deployment else None
    if status == "ready" and any(each.state != "running" for each in app.components if each.replicas):
        status = "unhealthy"
    if status == "stopped" and failure and not app.revision:
        status = "failed"
    if status == "unhealthy":
        return _State(status, f"Its server is not running. See `iarnet status {resource.name}`.", provider_id)
    return _State(status, failure.message if failure and status == "failed" else "", provider_id)


def _describe_members(state: _State, report: ReplicationReport) -> _State:
    """Return the state of a replicated resource, given the one that its instances amount to."""
    provider_id = next((each.provider_id for each in report.members if each.role == "primary"), state.provider_id)
    if state.status not in ("ready", "unhealthy", "failed"):
        return state._replace(provider_id=provider_id)
    if problem := report.describe_problem():
        return _State("degraded" if report.accepts_writes or report.is_stale else "unhealthy", problem, provider_id)
    if state.status == "unhealthy":
        return _State("degraded", "The node does not see all its instances running.", provider_id)
    return state._replace(provider_id=provider_id)


def _describe_health(resource: ManagedResource) -> _State:
    if resource.health is None:
        return _State("pending" if resource.url else "deploying")
    if resource.health.is_healthy:
        return _State("ready")
    return _State("unhealthy" if resource.url else "failed", resource.health.message)


async def _describe_capacity(context: ApiContext, resource: ManagedResource) -> _State:
    ended = _State("failed", "Its allocation has ended. Delete the resource, and create it again.")
    try:
        allocation = await context.store.tasks.get(resource.allocation_id)
    except NotFound:
        return ended
    status = derive_status(allocation, context.clock())
    if status == "active" and allocation.active_attempt:
        return _State("ready", provider_id=allocation.active_attempt.provider_id)
    return _State("pending", allocation.message) if status == "pending" else ended
