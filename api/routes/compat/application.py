"""The `/application` routes of the unversioned compatibility API."""

import asyncio

from fastapi import Query, Response
from pydantic import Field

from api.deps import ContextDep, RunsDep, StarterDep
from api.errors import error_responses
from api.permissions import VisibleProjectsDep, require
from api.router import Router
from api.routes.app_analysis import load_latest_analysis
from api.routes.apps import create_and_import_app, start_app_deletion
from api.routes.logs import read_log_tail
from api.runs.starter import RunAccepted
from api.schemas import compat
from api.schemas.requests import derive_name
from api.secret_scope import SecretScopeDep
from api.validation.git_sources import resolve_git_source
from api.validation.reference_checks import check_components_exist
from api.validation.resource_apps import ORDINARY_APP
from api.views.app_list import list_ordinary_apps
from api.views.apps import load_app_view, load_app_views
from api.views.logs import LogSelection
from api.views.traffic_stats import load_app_view_with_traffic
from iarnet.errors import (
    AlreadyExists,
    ChangeInProgress,
    InvalidUrl,
    NotFound,
    NothingToRun,
    PrerequisiteMissing,
)
from iarnet.models.analysis import Analysis
from iarnet.models.base import AppName, ComponentName, Value
from iarnet.models.workflow_io import AnalyzeRequest, AnalyzeResult, ChangeRequest, ImportAppResult, ImportRequest

router = Router(prefix="/application/apps", tags=["compat"])

_ANALYSIS_TIMEOUT_S = 300.0


class DeployComponentsBody(Value):
    """Components to deploy, together with their dependencies. Empty means all."""

    components: tuple[ComponentName, ...] = Field(default=(), max_length=1000, examples=[["frontend", "backend"]])


@router.get(
    "",
    operation_id="compatApps",
    summary="List applications",
    responses=error_responses(),
    dependencies=[require("app.read", "app")],
)
async def list_apps(context: ContextDep, projects: VisibleProjectsDep) -> compat.CompatAppList:
    """Return a summary of every application."""
    views = await load_app_views(context.store, await list_ordinary_apps(context.store, projects))
    return compat.CompatAppList(applications=[compat.to_compat_app(view) for view in views])


@router.post(
    "",
    operation_id="compatCreateApp",
    summary="Create an application",
    status_code=202,
    responses=error_responses(InvalidUrl, AlreadyExists, PrerequisiteMissing),
    dependencies=[require("app.create", "app")],
)
async def create_app(
    body: compat.CompatAppBody, context: ContextDep, scope: SecretScopeDep, starter: StarterDep, response: Response
) -> compat.CompatAppCreated:
    """Create an application and start importing its repository."""
    git = await resolve_git_source(scope, body.git_url, body.branch)
    app, run = await create_and_import_app(
        context,
        starter,
        derive_name(body.name, body.git_url),
        git,
        body.name,
        principal=scope.principal,
        project=scope.project,
    )
    response.headers["Location"] = f"/application/apps/{app.name}"
    summary = compat.to_compat_app(await load_app_view(context, app.name))
    return compat.CompatAppCreated(**summary.model_dump(), **run.model_dump())


@router.get(
    "/{app}",
    operation_id="compatApp",
    summary="Get an application",
    responses=error_responses(NotFound),
    dependencies=[require("app.read", "app")],
)
async def get_app(app: AppName, context: ContextDep) -> compat.CompatAppDetails:
    """Return an application's components, dependency graph and metrics."""
    return compat.to_compat_app_details(await load_app_view_with_traffic(context, app))


@router.delete(
    "/{app}",
    operation_id="compatDeleteApp",
    summary="Delete an application",
    status_code=202,
    responses=error_responses(NotFound, ChangeInProgress, PrerequisiteMissing),
    dependencies=[require("app.delete", "app"), require("volume.delete", "app")],
)
async def delete_app(app: AppName, context: ContextDep, starter: StarterDep) -> RunAccepted:
    """Start deleting an application and its volumes."""
    return await start_app_deletion(context.store, starter, app, keep_data=False)


@router.get(
    "/{app}/components",
    operation_id="compatComponents",
    summary="List components",
    responses=error_responses(NotFound),
    dependencies=[require("app.read", "app")],
)
async def list_components(app: AppName, context: ContextDep) -> compat.CompatComponentList:
    """Return an application's components."""
    found = await load_app_view(context, app)
    return compat.CompatComponentList(components=[compat.to_compat_component(c) for c in found.components])


@router.post(
    "/{app}/analyze",
    operation_id="compatAnalyze",
    summary="Analyze an application",
    responses=error_responses(NotFound, NothingToRun, PrerequisiteMissing),
    dependencies=[require("app.deploy", "app")],
)
async def analyze_app(app: AppName, context: ContextDep, starter: StarterDep, runs: RunsDep) -> compat.CompatAnalysis:
    """Analyze an application and wait up to five minutes for the result."""
    return compat.to_compat_analysis(await _run_analysis(app, context, starter, runs))


@router.post(
    "/{app}/deploy-components",
    operation_id="compatDeployComponents",
    summary="Deploy components",
    status_code=202,
    responses=error_responses(NotFound, NothingToRun, ChangeInProgress, PrerequisiteMissing),
    dependencies=[require("app.deploy", "app"), ORDINARY_APP],
)
async def deploy_components(
    app: AppName, context: ContextDep, starter: StarterDep, runs: RunsDep, body: DeployComponentsBody
) -> RunAccepted:
    """Start deploying components and their dependencies.

    A component that the last analysis did not find is looked up in the latest commit before the request is rejected.
    """
    await context.store.apps.get(app)
    if not set(body.components) <= await _list_analyzed_components(app, context):
        analysis = await _run_analysis(app, context, starter, runs, fetch=True)
        check_components_exist(app, analysis.components, body.components)
    return await starter.change("DeployApp", ChangeRequest(app=app, cause="deploy", components=body.components))


@router.get(
    "/{app}/logs",
    operation_id="compatLogs",
    summary="Get logs",
    responses=error_responses(NotFound),
    dependencies=[require("logs.read", "app")],
)
async def get_logs(
    app: AppName, context: ContextDep, component: ComponentName | None = None, tail: int = Query(200, ge=0, le=10_000)
) -> compat.CompatLogList:
    """Return the last `tail` log lines of each instance."""
    log = await read_log_tail(context, LogSelection(app, component, tail))
    return compat.CompatLogList(logs=[compat.to_compat_log_line(line) for line in log.lines])


async def _list_analyzed_components(app: str, context: ContextDep) -> set[str]:
    try:
        return {component.name for component in (await load_latest_analysis(context.store, app)).components}
    except NotFound:
        return set()


async def _run_analysis(
    app: str, context: ContextDep, starter: StarterDep, runs: RunsDep, *, fetch: bool = False
) -> Analysis:
    """Run the analysis. With `fetch`, or if the application has no source yet, start or join its import first."""
    state = await context.store.apps.get(app)
    source = await context.store.revisions.get_source(app)
    try:
        async with asyncio.timeout(_ANALYSIS_TIMEOUT_S):
            if fetch or source is None:
                run = await starter.import_app(ImportRequest(app=app), state.git.ref)
                commit = (await runs.result(run.workflow_id, run.run_id, ImportAppResult)).commit
            else:
                commit = source.commit
            run = await starter.analyze_app(AnalyzeRequest(app=app, commit=commit))
            await runs.result(run.workflow_id, run.run_id, AnalyzeResult)
    except TimeoutError:
        hint = f"Check again later with `iarnet analyze {app}`."
        raise PrerequisiteMissing(f"The analysis of {app!r} is still running.", where=app, hint=hint) from None
    return await load_latest_analysis(context.store, app)
