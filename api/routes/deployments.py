"""Routes for an application's deployment history, revisions and instances."""

import asyncio
from typing import Annotated

from fastapi import Path, Query
from pydantic import Field

from api.deps import ContextDep, RunsDep
from api.errors import error_responses
from api.permissions import MayConfigureDep, VisibleProjectsDep, require
from api.router import Router
from api.schemas.requests import MAX_ID
from api.views.configuration_masks import mask_change, mask_plan, mask_revision
from iarnet.errors import NotFound
from iarnet.models.app import Revision
from iarnet.models.base import AppName, ComponentName, PlainText, Value
from iarnet.models.deployment import Deployment, DeploymentStatus
from iarnet.models.instance import Instance
from iarnet.models.plan import ChangeCause, Plan
from iarnet.monitoring.lost_providers import load_reported_records
from iarnet.planning.revision_diff import RevisionChange, diff_revisions
from iarnet.store.base import Store

router = Router(prefix="/api/v1", tags=["deployments"], responses=error_responses(NotFound))


class DeploymentList(Value):
    """List of deployments, newest first."""

    deployments: list[Deployment]


class DeploymentBuildLog(Value):
    """Output of a deployment's build. Only a component's last build is kept: `replaced` means that it is gone."""

    lines: tuple[str, ...] = Field(default=(), examples=[["Step 1/5 : FROM node:20-slim"]])
    replaced: bool = False


class InstanceList(Value):
    """List of instances."""

    instances: list[Instance]


class RevisionView(Revision):
    """A revision. `runs` is true if it is running now; `has_run` if it was ever deployed successfully."""

    runs: bool
    has_run: bool


class RevisionList(Value):
    """List of revisions, newest first."""

    revisions: list[RevisionView]


class RevisionDiff(Value):
    """The configuration changes between two revisions."""

    changes: list[RevisionChange]


@router.get(
    "/apps/{app}/deployments",
    operation_id="listDeployments",
    summary="List deployments",
    dependencies=[require("app.read", "app")],
)
async def list_deployments(
    app: AppName,
    context: ContextDep,
    *,
    limit: int = Query(50, ge=1, le=1000),
    before: int = Query(MAX_ID, ge=1, le=MAX_ID, description="Return only deployments with a lower number."),
    status: DeploymentStatus | None = None,
    cause: ChangeCause | None = None,
) -> DeploymentList:
    """Return an application's deployments, newest first, even after the application is deleted."""
    found = await context.store.deployments.list(app, limit=limit, before=before, status=status, cause=cause)
    if not found:
        await context.store.apps.get(app)
    return DeploymentList(deployments=found)


@router.get(
    "/deployments",
    operation_id="listRecentDeployments",
    summary="List the deployments of all applications",
    dependencies=[require("app.read", "deployment")],
)
async def list_recent_deployments(
    context: ContextDep,
    runs: RunsDep,
    projects: VisibleProjectsDep,
    status: Annotated[tuple[DeploymentStatus, ...], Query(description="Repeat it to match any of several.")] = (),
    limit: int = Query(50, ge=1, le=1000),
) -> DeploymentList:
    """Return the deployments of all existing applications, most recently started first."""
    found = await context.store.deployments.list_recent(statuses=status, limit=limit, projects=projects)
    return DeploymentList(deployments=await asyncio.gather(*map(runs.with_live_progress, found)))


@router.get(
    "/deployments/{deployment_id}",
    operation_id="getDeployment",
    summary="Get a deployment",
    dependencies=[require("app.read", "deployment")],
)
async def get_deployment(deployment_id: PlainText, context: ContextDep, runs: RunsDep) -> Deployment:
    """Return a deployment's status, progress, timeline and failure."""
    return await runs.with_live_progress(await context.store.deployments.get(deployment_id))


@router.get(
    "/deployments/{deployment_id}/plan",
    operation_id="getDeploymentPlan",
    summary="Get a deployment's plan",
    dependencies=[require("app.read", "deployment")],
)
async def get_deployment_plan(deployment_id: PlainText, context: ContextDep, may_configure: MayConfigureDep) -> Plan:
    """Return the plan that a deployment executed. Its specs are left out without `app.configure`."""
    await context.store.deployments.get(deployment_id)
    plan = await context.store.deployments.get_plan(deployment_id)
    if plan is None:
        hint = "A deployment that fails before planning has no plan."
        raise NotFound(f"Deployment {deployment_id!r} has no plan.", where=deployment_id, hint=hint)
    return plan if may_configure else mask_plan(plan)


@router.get(
    "/deployments/{deployment_id}/builds/{component}",
    operation_id="getDeploymentBuildLog",
    summary="Get a deployment's build log",
    dependencies=[require("logs.read", "deployment")],
)
async def get_deployment_build_log(
    deployment_id: PlainText, component: ComponentName, context: ContextDep
) -> DeploymentBuildLog:
    """Return the output so far of the build that a deployment ran for a component, which is empty if it ran none."""
    deployment, events = await context.store.deployments.get(deployment_id), context.store.events
    if component not in await events.get_last_build_lines(deployment.app, deployment.started_at):
        return DeploymentBuildLog()
    lines = await events.get_build_log(deployment.app, component)
    ended = deployment.finished_at
    if ended and component in await events.get_last_build_lines(deployment.app, ended):
        return DeploymentBuildLog(replaced=True)
    redact = await context.secrets.load_app_redactor(deployment.app)
    return DeploymentBuildLog(lines=tuple(map(redact, lines)))


@router.get(
    "/apps/{app}/instances",
    operation_id="listInstances",
    summary="List instances",
    dependencies=[require("app.read", "app")],
)
async def list_instances(app: AppName, context: ContextDep) -> InstanceList:
    """Return an application's instances."""
    await context.store.apps.get(app)
    return InstanceList(instances=[each.instance for each in await load_reported_records(context.store, app)])


@router.get(
    "/apps/{app}/revisions",
    operation_id="listRevisions",
    summary="List revisions",
    dependencies=[require("app.read", "app")],
)
async def list_revisions(app: AppName, context: ContextDep, may_configure: MayConfigureDep) -> RevisionList:
    """Return an application's revisions, newest first.

    Overrides, variables, commands and files are left out without `app.configure`.
    """
    state = await context.store.apps.get(app)
    running = state.revision if state.status != "stopped" else 0
    deployed = await context.store.deployments.get_deployed_revisions(app)
    found = await context.store.revisions.list(app)
    views = [
        RevisionView(**dict(r), runs=r.number == running, has_run=r.number in {running, *deployed}) for r in found
    ]
    return RevisionList(revisions=views if may_configure else [*map(mask_revision, views)])


@router.get(
    "/apps/{app}/revisions/{number}/changes",
    operation_id="diffRevisions",
    summary="Compare two revisions",
    dependencies=[require("app.read", "app")],
)
async def list_revision_changes(
    app: AppName,
    number: Annotated[int, Path(ge=1, le=MAX_ID)],
    since: Annotated[int, Query(ge=1, le=MAX_ID, description="The revision to compare with.")],
    context: ContextDep,
    may_configure: MayConfigureDep,
) -> RevisionDiff:
    """Return the changes from revision `since` to this one. A secret is reported as changed, without its value."""
    await context.store.apps.get(app)
    before, after = [await _load_revision(context.store, app, each) for each in (since, number)]
    changes = diff_revisions(before, after)
    return RevisionDiff(changes=changes if may_configure else [*map(mask_change, changes)])


async def _load_revision(store: Store, app: str, number: int) -> Revision:
    if (revision := await store.revisions.get(app, number)) is None:
        hint = f"List revisions with `iarnet deployments revisions {app}`."
        raise NotFound(f"Application {app!r} has no revision r{number}.", where=f"{app} r{number}", hint=hint)
    return revision
