"""Routes that list, set and delete the autoscalers of an application's components."""

from typing import Annotated

from fastapi import Body
from pydantic import ConfigDict, JsonValue

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import require
from api.router import Router
from api.validation.reference_checks import check_component_exists
from api.validation.resource_apps import ORDINARY_APP
from iarnet.apps.autoscaling.replicas import require_measured_metrics, require_scalable
from iarnet.errors import Conflict, NotFound
from iarnet.models.autoscaler import Autoscaler, AutoscalerStatus, ScalingPolicy
from iarnet.models.base import AppName, ComponentName, Value
from iarnet.store.base import Store

router = Router(prefix="/api/v1/apps/{app}/autoscalers", tags=["changes"])

_POLICY: dict[str, JsonValue] = {"min_replicas": 2, "max_replicas": 10, "cpu_percent": 70}
_SCHEDULE = {"cron": "0 8 * * 1-5", "duration_s": 36_000, "min_replicas": 4, "timezone": "Europe/Berlin"}
_POLICIES = [_POLICY, {"max_replicas": 10, "requests_per_s": 50, "predictive": True, "schedules": [_SCHEDULE]}]
_STATUS: dict[str, JsonValue] = {
    "condition": "active",
    "message": "The CPU usage is 64.0% per replica (target 70%).",
    "replicas": 3,
    "desired_replicas": 3,
    "metrics": {"cpu_percent": 64.0},
    "evaluated_at": "2026-12-24T18:00:00Z",
}


class AutoscalerView(Value):
    """A component's scaling policy, and the result of its latest evaluation."""

    model_config = ConfigDict(
        json_schema_extra={"examples": [{"app": "shop", "component": "web", "policy": _POLICY, "status": _STATUS}]}
    )

    app: AppName
    component: ComponentName
    policy: ScalingPolicy
    status: AutoscalerStatus


class AutoscalerList(Value):
    """Autoscalers, ordered by component."""

    autoscalers: list[AutoscalerView]


@router.get(
    "",
    operation_id="listAutoscalers",
    summary="List autoscalers",
    responses=error_responses(NotFound),
    dependencies=[require("app.read", "app")],
)
async def list_autoscalers(app: AppName, context: ContextDep) -> AutoscalerList:
    """Return the application's autoscalers. They are evaluated every 10 seconds."""
    await context.store.apps.get(app)
    return AutoscalerList(autoscalers=[*map(_describe, await context.store.autoscalers.list_autoscalers(app))])


@router.put(
    "/{component}",
    operation_id="setAutoscaler",
    summary="Autoscale a component",
    responses=error_responses(NotFound, Conflict),
    dependencies=[require("app.operate", "app"), ORDINARY_APP],
)
async def set_autoscaler(
    app: AppName,
    component: ComponentName,
    body: Annotated[ScalingPolicy, Body(examples=_POLICIES)],
    context: ContextDep,
) -> AutoscalerView:
    """Create or replace a component's autoscaler. While it exists, the component cannot be scaled manually."""
    await _check_scalable(context.store, app, component, body)
    return _describe(await context.store.autoscalers.save_policy(app, component, body))


@router.delete(
    "/{component}",
    operation_id="deleteAutoscaler",
    summary="Stop autoscaling a component",
    status_code=204,
    responses=error_responses(NotFound),
    dependencies=[require("app.operate", "app")],
)
async def delete_autoscaler(app: AppName, component: ComponentName, context: ContextDep) -> None:
    """Delete a component's autoscaler. Its replicas stay until it is scaled or the application is deployed."""
    await context.store.apps.get(app)
    await context.store.autoscalers.delete(app, component)


async def _check_scalable(store: Store, app: str, name: str, policy: ScalingPolicy) -> None:
    revision = await store.revisions.get(app, (await store.apps.get(app)).revision)
    if revision is None:
        raise Conflict(f"Application {app!r} has never run.", where=app, hint=f"Run `iarnet deploy {app}` first.")
    check_component_exists(revision, name)
    if component := revision.get_component(name):
        require_scalable(app, component, policy)
    await require_measured_metrics(store, app, name, policy)


def _describe(autoscaler: Autoscaler) -> AutoscalerView:
    return AutoscalerView(
        app=autoscaler.app, component=autoscaler.component, policy=autoscaler.policy, status=autoscaler.state.status
    )
